//! Site notices: the notifications that come from the site itself, for one account or for the staff.

use minicbor::{Decode, Encode};

use super::admin::{Report, Role};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;

/// The time that one group of notifications spans, in microseconds.
pub const GROUP_SPAN_US: u64 = 12 * 3_600 * 1_000_000;

/// A record of the operators. Only its last write is listed, and a tombstone withdraws it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SiteNotice {
    #[n(0)]
    pub to: Addressee,
    #[n(1)]
    pub subject: Subject,
}

/// Who is notified.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Addressee {
    #[n(0)]
    Account(#[n(0)] UserId),
    /// The accounts that have at least this role when they read their notifications.
    #[n(1)]
    Staff(#[n(0)] Role),
}

/// What a notice is about.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Subject {
    /// An account has filed the report with this key.
    #[n(0)]
    Report {
        #[n(0)]
        by: UserId,
        #[n(1)]
        key: UserId,
    },
    /// Somebody has signed up, or has applied to.
    #[n(1)]
    SignUp {
        #[n(0)]
        account: UserId,
        /// The number of sign-ups in this [span](GROUP_SPAN_US) so far.
        #[n(1)]
        count: u32,
    },
    /// Moderators have acted against the addressee.
    #[n(2)]
    Warning {
        /// The API's name for the action, such as `delete_statuses`.
        #[n(0)]
        action: String,
        #[n(1)]
        text: String,
        /// The timestamps of the posts that it concerns.
        #[n(2)]
        posts: Vec<Hlc>,
    },
    /// A block or a suspension has cut follows of the addressee.
    #[n(3)]
    Severed {
        /// `domain_block`, `user_domain_block` or `account_suspension`.
        #[n(0)]
        cause: String,
        /// The domain or the account.
        #[n(1)]
        target: String,
        #[n(2)]
        followers: u32,
        #[n(3)]
        following: u32,
    },
    /// So many new accounts have begun a spam wave.
    #[n(4)]
    Wave {
        #[n(0)]
        accounts: u32,
    },
    /// An account appeals against a sanction.
    #[n(5)]
    Appeal {
        #[n(0)]
        account: UserId,
    },
    /// A scheduled post of the addressee was rejected when it was due. Since cluster version 18, like the next.
    #[n(6)]
    Unpublished,
    /// An e-mail that the addressee has asked for could not be sent.
    #[n(7)]
    Unsent {
        /// The address, if it was an invite. Otherwise it was the confirmation of the addressee's own.
        #[n(0)]
        invitee: Option<String>,
    },
    /// A takeover has narrowed or omitted data of the addressee.
    #[n(8)]
    Narrowed {
        /// One line in English for each kind of change.
        #[n(0)]
        text: String,
    },
}

impl Subject {
    /// The API's name for the type of its notification.
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Report { .. } => "admin.report",
            Self::SignUp { .. } => "admin.sign_up",
            Self::Warning { .. } => "moderation_warning",
            Self::Severed { .. } => "severed_relationships",
            Self::Wave { .. } => "admin.wave",
            Self::Appeal { .. } => "admin.appeal",
            Self::Unpublished => "scheduled_status.failed",
            Self::Unsent { .. } => "email.failed",
            Self::Narrowed { .. } => "takeover.narrowed",
        }
    }
}

/// A notice as its addressee reads it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct NoticeView {
    /// The key of its record.
    #[n(0)]
    pub key: UserId,
    #[n(1)]
    pub subject: Subject,
    /// The name of the account that is reported, signs up or appeals, or the id of a wave's case. Otherwise empty.
    #[n(2)]
    pub about: String,
    /// Whether a sign-up or a report awaits a decision.
    #[n(3)]
    pub is_open: bool,
    /// The report, with its timestamp and those of its posts.
    #[n(4)]
    pub report: Option<(Hlc, Report, Vec<Hlc>)>,
}

impl NoticeView {
    /// A title and a sentence in English, for clients that do not know the type.
    pub fn summary(&self) -> (&'static str, String) {
        let about = &self.about;
        match &self.subject {
            Subject::Report { .. } if self.is_open => ("New report", "A report awaits a decision".to_owned()),
            Subject::Report { .. } => ("New report", "The report is resolved".to_owned()),
            Subject::SignUp { .. } if self.is_open => ("New sign-up", format!("{about} awaits approval")),
            Subject::SignUp { .. } => ("New sign-up", format!("{about} signed up")),
            Subject::Warning { action, text, .. } => match action.as_str() {
                "delete_statuses" => ("The moderators removed a post of yours", text.clone()),
                "silence" => ("The moderators silenced your account", text.clone()),
                "suspend" => ("The moderators suspended your account", text.clone()),
                _ => ("A message from the moderators", text.clone()),
            },
            Subject::Severed { target, followers, following, .. } => {
                ("Follows were cut", format!("{target} (followers: {followers}, followed accounts: {following})"))
            }
            Subject::Wave { accounts } => {
                ("Possible spam wave", format!("New accounts that sent the same unsolicited post so far: {accounts}"))
            }
            Subject::Appeal { .. } => ("New appeal", format!("{about} appeals against a decision")),
            Subject::Unpublished => {
                ("A scheduled post was not published", "It waits among your scheduled posts".to_owned())
            }
            Subject::Narrowed { text } => ("Some of your data changed when this site moved", text.clone()),
            Subject::Unsent { invitee: Some(to) } => {
                ("An invite was not sent", format!("The mail server did not take {to}"))
            }
            Subject::Unsent { invitee: None } => {
                ("Your address could not be confirmed", "The mail server did not take it".to_owned())
            }
        }
    }
}
