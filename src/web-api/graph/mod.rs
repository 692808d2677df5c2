//! Follows, mutes and blocks.

pub(crate) mod domain_blocks;
pub(crate) mod follow_requests;
pub(crate) mod relationships;
pub(crate) mod severed;
