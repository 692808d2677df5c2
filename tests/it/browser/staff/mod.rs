//! The pages of moderators and admins.

pub(super) mod admin;
pub(super) mod bulk;
pub(super) mod config;
pub(super) mod entrance;
pub(super) mod jobs;
pub(super) mod members;
pub(super) mod silence;
pub(super) mod standing;
pub(super) mod waves;
