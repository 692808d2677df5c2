//! What the site and its cluster say about themselves.

pub(crate) mod announcements;
pub(crate) mod cluster;
pub(crate) mod demo;
pub(crate) mod discovery;
pub(crate) mod instance;
pub(crate) mod peers;
pub(crate) mod published_blocks;
