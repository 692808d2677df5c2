//! The limits that leave room for what Mastodon and GoToSocial allow.

/// Characters of a user's name.
pub const NAME_CHARS_MAX: usize = 64;
/// Characters of a name in stored formats before version 17.
pub const SHORT_NAME_CHARS_MAX: usize = 32;
/// Characters of a display name.
pub const WIDE_DISPLAY_NAME_CHARS_MAX: usize = 100;
/// Characters of a bio.
pub const WIDE_ABOUT_CHARS_MAX: usize = 5_000;
/// The highest value of `posts.max_attachments`.
pub const WIDE_ATTACHMENTS_MAX: usize = 16;
/// Characters of an attachment's alt text.
pub const WIDE_DESCRIPTION_CHARS_MAX: usize = 10_000;
/// Bytes of all alt texts of a post: four of the longest.
pub const DESCRIPTIONS_BYTES_MAX: usize = 4 * 4 * WIDE_DESCRIPTION_CHARS_MAX;
/// Bytes of a post's text, its warning and its markup together.
pub const MARKUP_BYTES_MAX: usize = 180 << 10;
/// Bytes of a write request, and of a record's value: all of those, the attachments, a poll and the recipients.
pub const WIDE_BODY_BYTES_MAX: usize = MARKUP_BYTES_MAX + DESCRIPTIONS_BYTES_MAX + (36 << 10);
/// Edits of one post.
pub const WIDE_EDITS_MAX: usize = 100;
/// The accounts that one user follows.
pub const FOLLOWS_MAX: usize = 10_000;
/// The custom emoji of a site.
pub const WIDE_EMOJI_MAX: usize = 5_000;
/// The length of the stored hash of a password, and of a bcrypt hash that a takeover has brought.
pub const PASSWORD_HASH_CHARS: usize = 32;
/// See [`PASSWORD_HASH_CHARS`].
pub const BCRYPT_HASH_CHARS: usize = 60;
