//! Administration: what its queries return, and the keys of the records behind that.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

use super::response::PostView;
use crate::model::record::key_of;
use crate::model::users::account::Profile;
use crate::model::users::admin::{Event, Report, Triage};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;

impl Triage {
    /// The key of the triage of a report. Reporters choose their keys, so those alone may collide.
    pub fn key(reporter: UserId, report: UserId) -> UserId {
        key_of([reporter.0, report.0].concat())
    }
}

/// An announcement with its reactions.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Announcement {
    /// The time of its creation.
    #[n(0)]
    pub id: Hlc,
    #[n(1)]
    pub updated: Hlc,
    #[n(2)]
    pub text: String,
    /// The number of accounts that reacted with each emoji.
    #[n(3)]
    pub reactions: BTreeMap<String, u32>,
}

impl Announcement {
    /// Rejects a further announcement at a site that has so many.
    pub fn check_new(count: usize) -> Result<(), String> {
        let max = limits::ANNOUNCEMENTS_MAX;
        if count < max { Ok(()) } else { Err(format!("A site can have at most {max} announcements. Delete one first")) }
    }

    /// Rejects a further kind of reaction to an announcement that has so many.
    pub fn check_new_reaction(count: usize) -> Result<(), String> {
        let max = limits::ANNOUNCEMENT_REACTIONS_MAX;
        if count < max { Ok(()) } else { Err(format!("An announcement can have at most {max} different reactions")) }
    }

    /// The key of an announcement, and of its dismissals.
    pub fn key(id: Hlc) -> UserId {
        UserId((u128::from(id.0) << 64).to_be_bytes())
    }

    /// The id in the key of an announcement.
    pub fn id_in(key: UserId) -> Hlc {
        Hlc(key.0.first_chunk().copied().map_or(0, u64::from_be_bytes))
    }

    /// The key of a reaction. It starts with the id, so that one scan finds all reactions to an announcement.
    pub fn reaction_key(id: Hlc, name: &str) -> UserId {
        let mut key = key_of(name);
        key.0[..8].copy_from_slice(&id.0.to_be_bytes());
        key
    }
}

/// A rule of the site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rule<'a> {
    /// Derived from the text, so that reordering the rules does not change what a report says.
    pub id: u32,
    pub text: &'a str,
}

/// What admins have written for the whole site.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct SiteInfo {
    /// The settings by name, each with the timestamp of its last change.
    #[n(0)]
    pub settings: BTreeMap<String, (Hlc, String)>,
    /// The oldest first.
    #[n(1)]
    pub announcements: Vec<Announcement>,
}

impl SiteInfo {
    /// The text of a setting, if it is set.
    pub fn get(&self, setting: &str) -> Option<&str> {
        self.settings.get(setting).map(|(_, text)| text.as_str())
    }

    /// The site's name, if it is set.
    pub fn name(&self) -> Option<&str> {
        self.get("name")
    }

    /// The rules: one for each line of their setting.
    pub fn rules(&self) -> impl Iterator<Item = Rule<'_>> {
        // Apps parse the id as a signed 32-bit number.
        let id = |text: &str| key_of(text).0.first_chunk().copied().map_or(0, u32::from_be_bytes) >> 1;
        self.get("rules").unwrap_or_default().lines().map(move |text| Rule { id: id(text), text })
    }
}

/// One page of a list, the newest item first.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Listing<T> {
    #[n(0)]
    pub found: Vec<(Hlc, T)>,
    /// Whether the page ended at a limit, and not at the end of the list.
    #[n(1)]
    pub is_full: bool,
}

/// An account as moderators see it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AccountView {
    #[n(0)]
    pub profile: Profile,
    #[n(1)]
    pub is_suspended: bool,
}

/// A report with everything that it refers to.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ReportView {
    /// The key of its triage.
    #[n(0)]
    pub key: UserId,
    #[n(1)]
    pub report: Report,
    #[n(2)]
    pub triage: Triage,
    #[n(3)]
    pub updated: Hlc,
    #[n(4)]
    pub reporter: AccountView,
    #[n(5)]
    pub target: AccountView,
    #[n(6)]
    pub assigned: Option<AccountView>,
    #[n(7)]
    pub resolved_by: Option<AccountView>,
    /// The posts as they were reported. Without evidence, those that still exist, as they are now.
    #[n(8)]
    pub posts: Vec<ModeratedPost>,
    /// When the evidence expires or has expired; `None` while the report is open.
    #[n(9)]
    pub evidence_expiry: Option<Hlc>,
    /// `Some(true)` if the reporter has sent it to the server of the reported account too.
    #[n(10)]
    pub is_forwarded: Option<bool>,
}

/// A post as moderators see it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ModeratedPost {
    #[n(0)]
    pub post: PostView,
    #[n(1)]
    pub is_removed: bool,
    /// Set if the post is a report's evidence, whose files belong to the operators.
    #[n(2)]
    pub since_report: Option<SinceReport>,
}

/// What has happened to a post since it was reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, serde::Serialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum SinceReport {
    #[n(0)]
    Unchanged,
    #[n(1)]
    Edited,
    #[n(2)]
    Deleted,
}

/// An entry of the audit log with the current names of its accounts.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct EventView {
    #[n(0)]
    pub event: Event,
    #[n(1)]
    pub by: Option<String>,
    #[n(2)]
    pub account: Option<String>,
}
