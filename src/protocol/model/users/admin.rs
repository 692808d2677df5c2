//! Administration: the values of its records, and the filters of its queries.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::model::posts::post::PostId;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// The setting of a site that keeps its public and hashtag timelines from anonymous clients. It is `true` or unset.
pub const HIDE_TIMELINES: &str = "hide_timelines";

/// The settings of a site that hold long texts.
pub const DOCUMENTS: [&str; 3] = ["about", "privacy_policy", "terms_of_service"];

/// What an account may do besides what every user may. A higher role includes the lower one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Handles reports, accounts and invites.
    #[n(0)]
    Moderator,
    /// Also changes the site's settings, its announcements and other accounts' roles.
    #[n(1)]
    Admin,
}

impl Role {
    /// Its name in commands and in the audit log.
    pub fn name(self) -> &'static str {
        match self {
            Self::Moderator => "moderator",
            Self::Admin => "admin",
        }
    }
}

/// The action of an event that only ties an e-mailed invite to its sender. Each attempt has one, so the log omits them.
pub const ISSUE_INVITE: &str = "issue_invite";

/// An entry of the audit log.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Event {
    /// The moderator or admin who acted; `None` for an operator's command.
    #[n(0)]
    pub by: Option<UserId>,
    /// What was done, such as `suspend_account`.
    #[n(1)]
    pub action: String,
    /// The account that it concerns.
    #[n(2)]
    pub account: Option<UserId>,
    /// A reason, or what else it concerns. Every moderator can read it.
    #[n(3)]
    pub detail: Option<String>,
}

impl Event {
    pub fn new(action: &str) -> Self {
        Self { by: None, action: action.to_owned(), account: None, detail: None }
    }

    /// The same event about an account.
    pub fn account(self, user: UserId) -> Self {
        Self { account: Some(user), ..self }
    }

    /// The same event with the start of a text as its detail.
    pub fn detail(self, text: impl AsRef<str>) -> Self {
        let text: String = text.as_ref().chars().take(limits::AUDIT_DETAIL_CHARS_MAX).collect();
        Self { detail: (!text.is_empty()).then_some(text), ..self }
    }
}

/// What moderators did along with a warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum Sanction {
    /// Nothing else.
    #[n(0)]
    None,
    /// They silenced the account.
    #[n(1)]
    Silence,
}

/// A message from the moderators to one account. It does not name the moderator.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Warning {
    /// The account that is warned.
    #[n(0)]
    pub account: UserId,
    /// What else was done.
    #[n(1)]
    pub sanction: Sanction,
    /// The moderator's explanation, which may be empty.
    #[n(2)]
    pub text: String,
}

/// The kind of problem that a report names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum Category {
    #[default]
    #[n(0)]
    Other,
    #[n(1)]
    Spam,
    #[n(2)]
    Legal,
    /// It breaks rules of the site.
    #[n(3)]
    Violation,
}

/// The category of a report, and the rules that a violation breaks.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Classification {
    #[n(0)]
    pub category: Category,
    /// The ids of the rules.
    #[n(1)]
    pub rules: Vec<u32>,
    /// The start of each rule's text, which admins may reword later. Since cluster version 18.
    #[n(2)]
    pub wordings: Option<Vec<String>>,
}

/// A report, as a record of the account that filed it. It never changes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Report {
    /// The reported account.
    #[n(0)]
    pub account: UserId,
    /// Posts of that account, which the reporter could read. Moderators may read them from then on.
    #[n(1)]
    pub posts: Vec<PostId>,
    #[n(2)]
    pub comment: String,
    #[n(3)]
    pub classification: Classification,
}

impl Report {
    /// Rejects a report whose comment, or whose record as a whole, is too long.
    pub fn check_length(&self) -> Result<(), String> {
        let max = limits::REPORT_COMMENT_CHARS_MAX;
        if crate::model::text::graphemes(&self.comment) > max {
            return Err(format!("A comment can have at most {max} characters"));
        }
        if crate::model::tagged::encode(self).len() > limits::RECORD_BYTES_MAX {
            return Err("The report is too long. Shorten the comment, or attach fewer posts".to_owned());
        }
        Ok(())
    }
}

/// What moderators have decided about a report.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Triage {
    /// Who resolved it, and when.
    #[n(0)]
    pub resolved: Option<(UserId, Hlc)>,
    #[n(1)]
    pub assigned: Option<UserId>,
    /// Replaces the reporter's classification.
    #[n(2)]
    pub classification: Option<Classification>,
}

/// A text that admins or gateways store: a setting of the site, an announcement, or the name of a reaction.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Text {
    #[n(0)]
    pub text: String,
}

/// Selects accounts. Deleted ones are never listed.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct AccountFilter {
    #[n(0)]
    pub is_suspended: Option<bool>,
    /// The account has one of these roles.
    #[n(1)]
    pub roles: Option<Vec<Role>>,
    /// The start of the name.
    #[n(2)]
    pub name: Option<String>,
    /// A part of the display name.
    #[n(3)]
    pub display_name: Option<String>,
    /// Since cluster version 10.
    #[n(230)]
    pub is_silenced: Option<bool>,
    /// Since cluster version 17.
    #[n(231)]
    pub is_disabled: Option<bool>,
}

/// Selects reports.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct ReportFilter {
    #[n(0)]
    pub is_resolved: Option<bool>,
    /// The name of the reporter.
    #[n(1)]
    pub by: Option<String>,
    /// The name of the reported account.
    #[n(2)]
    pub about: Option<String>,
}
