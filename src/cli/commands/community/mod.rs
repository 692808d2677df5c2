//! Moderation, and what a site shows and shares.

pub(crate) mod admin;
mod blocklists;
pub(crate) mod federation;
pub(crate) mod invite;
pub(crate) mod report;
pub(crate) mod site;
pub(crate) mod wave;
