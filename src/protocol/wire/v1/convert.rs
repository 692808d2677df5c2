//! Conversions between version 1 and the model.
//!
//! Upwards is `From`, and loses nothing. Downwards is `into_v1`, which gives `None` for what version 1 cannot express. So a
//! restricted post never becomes a version 1 post, even if a viewer with the wrong scope had let it through.

mod queries;
mod responses;
mod writes;
