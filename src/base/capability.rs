//! The wire versions that this build speaks, and what the newer one adds.
//!
//! A cluster rolls from the last release to the next, so there are two. Code that waits for that upgrade names its reason
//! here. Collections and the fields of posts state the version that introduced them, which is part of the stored format.

/// The wire version of this build, and the highest cluster version that it supports.
pub const VERSION: u16 = 18;
/// The wire version of the last release. Older processes and clients are rejected, and older stores are raised to it.
pub const VERSION_OLDEST: u16 = 17;

/// A restricted post can be for members only, a boost is one command, and copies of a site say which follows are requests.
pub const ONE_AUDIENCE: u16 = 18;
/// The records of a deleted account, and text that no reader can get, are removed.
pub const ENDED_RECORDS: u16 = 18;
/// The search index has the addresses of links that have a text.
pub const SEARCHED_LINKS: u16 = 18;
/// A remote poll can end early, and a job can fetch a remote account again.
pub const LATE_UPDATES: u16 = 18;
/// A duration in a setting may have several parts, and more units.
pub const DURATIONS: u16 = 18;
/// The primary selects posts, notifications and pages of lists, and counts the uses of featured hashtags.
pub const SELECTIONS: u16 = 18;
/// A member is notified of a scheduled post or an e-mail that has failed.
pub const FAILURE_NOTICES: u16 = 18;
/// Staff can list and withdraw warnings, and a report keeps the wording of its rules.
pub const CASE_DETAILS: u16 = 18;
/// Recovery codes can be replaced without a new secret.
pub const NEW_RECOVERY_CODES: u16 = 18;
/// Members log in through an OpenID provider, and staff create accounts.
pub const SINGLE_SIGN_ON: u16 = 18;
/// An author limits who may reply.
pub const REPLY_LIMITS: u16 = 18;
/// The site subscribes to lists of blocked domains.
pub const BLOCKLISTS: u16 = 18;
/// Emoji have categories.
pub const EMOJI_CATEGORIES: u16 = 18;
/// A bulk action disables logins.
pub const BULK_DISABLE: u16 = 18;
/// An account's choices to have no feed, and to post for members only by default.
pub const NARROW_DEFAULTS: u16 = 18;
