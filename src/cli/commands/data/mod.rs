//! Backups, exports, imports and media files.

pub(crate) mod backup;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod import_own;
pub(crate) mod media;
pub(crate) mod mirror;
pub(crate) mod store;
pub(crate) mod takeover;
