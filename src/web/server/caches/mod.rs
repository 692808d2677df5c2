//! A gateway's short-lived copies of accounts, statuses, files and settings.

pub(super) mod account_cache;
pub(crate) mod file_cache;
pub(super) mod site_cache;
pub(super) mod status_cache;
pub(crate) mod translation_cache;
