//! The version 1 protocol: the request and response types of wire versions 1 to 3.
//!
//! These types are released and frozen. Their encoding is positional, so they can gain no field or variant. They convert to
//! and from the model, which may change. A version 1 client would show any post as public, so it gets no restricted post.

mod convert;
pub mod read;
pub mod setting;
pub mod write;
