//! The limits of long texts in an imported archive.

/// The longest text that becomes a thread. Twitter allows 25,000 characters.
pub const ARCHIVE_TEXT_BYTES_MAX: usize = 128 << 10;
/// All long tweets of an archive together, which are held in memory.
pub const ARCHIVE_LONG_TWEETS_BYTES_MAX: usize = 64 << 20;
