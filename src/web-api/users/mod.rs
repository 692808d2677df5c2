//! Accounts and their profiles.

pub(crate) mod accounts;
pub(crate) mod auto_delete;
pub(crate) mod credentials;
pub(crate) mod migration;
pub(crate) mod preferences;
pub(crate) mod profile_extras;
pub(crate) mod standing;
pub(crate) mod suggestions;
