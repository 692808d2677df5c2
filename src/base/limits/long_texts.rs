//! The limits of long texts. Each is stored whole, in one large entry.

/// The highest value of `posts.max_characters`.
pub const LONG_POST_CHARS_MAX: usize = 10_000;
/// Bytes that a post may have for each character of the site's limit. The emoji of a family is one character of 25 bytes.
pub const BYTES_PER_CHAR_MAX: usize = 32;
/// Bytes of a post's text and warning under any setting, and of each of the site's documents. More is rejected.
pub const LONG_TEXT_BYTES_MAX: usize = 100 << 10;
/// Bytes of an encoded attachment with its alt text, before cluster version 17.
pub const ATTACHMENT_BYTES_MAX: usize = 7 << 10;
/// Bytes of the profile fields and descriptions that are stored beside the preferences. More is rejected.
pub const PROFILE_EXTRAS_BYTES_MAX: usize = 80 << 10;
/// Bytes of a write request and a record's value before version 17: the longest text, four attachments, a poll and the recipients.
pub const LARGE_BODY_BYTES_MAX: usize = LONG_TEXT_BYTES_MAX + 4 * ATTACHMENT_BYTES_MAX + (16 << 10);
/// Bytes of an entry with the largest payload, its ids and its dependencies. A longer entry is invalid.
pub const LARGE_ENTRY_BYTES_MAX: usize = super::wide::WIDE_BODY_BYTES_MAX + (16 << 10);
/// Bytes of a request's frame. A longer frame closes the connection.
pub const REQUEST_FRAME_BYTES_MAX: usize = 404 << 10;
/// Bytes of all edits of one post. They share a row, which a snapshot sends in one frame. Hosts that cannot reach each
/// other all accept edits, so each admits only its share.
pub const EDIT_HISTORY_BYTES_MAX: usize = 3 << 20;
