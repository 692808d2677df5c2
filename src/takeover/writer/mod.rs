//! Turns items into the requests of an import. Nothing here has a side effect.
//!
//! Each request has an id that follows from its row, so a later pass finds what the cluster has of that row.

mod accounts;
mod acts;
mod dispatch;
mod logins;
mod media;
pub(crate) mod plan;
mod posts;
mod reading;
mod remote_posts;
mod staff;
pub(crate) mod state;
mod text;
