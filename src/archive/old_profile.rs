//! A profile of another site, in the form that all archive formats are converted to.

use gaggle_client::v2::{Collection, QuotePolicy, ReplyDefaults, Visibility, WebVisibility};

/// A profile on another site.
#[derive(Debug, Default)]
pub(super) struct OldProfile {
    pub(super) display_name: String,
    pub(super) bio: String,
    pub(super) fields: Vec<(String, String)>,
    pub(super) choices: Choices,
    /// The preferences that were turned off.
    pub(super) opt_outs: Vec<&'static str>,
    /// The paths of the avatar and the header in the archive.
    pub(super) pictures: [Option<String>; 2],
}

/// What an account has chosen on another site. The defaults are the widest values.
#[derive(Debug, Default)]
pub(super) struct Choices {
    pub(super) is_locked: bool,
    /// The toggles that hide something, and are on.
    pub(super) toggles: Vec<Collection>,
    pub(super) web_visibility: WebVisibility,
    pub(super) visibility: Visibility,
    pub(super) quote_policy: QuotePolicy,
    pub(super) replies: ReplyDefaults,
    /// The preferences `members_only` and `feed`.
    pub(super) members_only: Option<bool>,
    pub(super) feed: Option<bool>,
}
