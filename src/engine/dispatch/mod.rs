//! Routes each request to the feature that handles it: one of the microblog, the hosts or the background tasks.

pub(crate) mod act_order;
pub mod admission;
pub mod commands;
pub(crate) mod features;
pub mod query;
