//! Timelines, and the other ways to find posts.

pub(crate) mod featured;
pub(crate) mod filters;
pub(crate) mod home;
pub(crate) mod lists;
pub(crate) mod markers;
pub(crate) mod search;
pub(crate) mod tags;
pub(crate) mod timelines;
pub(crate) mod trends;
