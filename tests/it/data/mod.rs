//! Stored data stays whole in backups, exports and mirrors, and leaves when it should.

pub(super) mod backups;
pub(super) mod compaction;
pub(super) mod database;
pub(super) mod formats;
pub(super) mod import_times;
pub(super) mod long_texts;
pub(super) mod private_exports;
pub(super) mod released;
pub(super) mod retention;
pub(super) mod s3;
pub(super) mod slow_backups;
