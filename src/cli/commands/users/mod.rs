//! Profiles and follows.

pub(crate) mod followers;
pub(crate) mod join;
pub(crate) mod leave;
pub(crate) mod list;
pub(crate) mod profile;
