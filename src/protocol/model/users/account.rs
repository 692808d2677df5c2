//! Accounts: registrations, devices, profiles and relationships.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use super::admin::Role;
use crate::model::media::files::MediaFiles;
use crate::model::posts::post::Visibility;
use crate::model::remote::{RemoteProfile, VerifiedLink};
use crate::model::tagged::positional;
use gaggle_base::id::{PostText, PublicKey, UserId, UserName};
use gaggle_base::time::{Hlc, Wall};

/// An entry that claims a name for a key. The entry's user is the hash of that key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    /// The account's first key.
    pub key: PublicKey,
    /// The name, in the case in which it was typed.
    pub name: UserName,
}

/// A request to log in under a name. It registers the name the first time, and confirms it afterwards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The name.
    pub name: UserName,
    /// The invite code, if the cluster needs one.
    pub invite: Option<PostText>,
}

/// A key that acts for an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// The hash of the key.
    pub key: UserId,
    /// When it was added.
    pub added: Hlc,
    /// Its label; empty if it has none.
    pub name: String,
}

positional!(Login, Device);

/// An account as a viewer sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Profile {
    /// The permanent id of the account.
    #[n(0)]
    pub user: UserId,
    /// The name, with a suffix if another account claimed it first.
    #[n(1)]
    pub name: String,
    /// The display name; empty if there is none.
    #[n(2)]
    pub display_name: String,
    /// The bio; empty if there is none.
    #[n(3)]
    pub about: String,
    /// The preferences that apps have stored, as JSON. Only gateways receive them.
    #[n(4)]
    pub preferences: String,
    /// The time of the newest post or boost that the viewer may know of.
    #[n(5)]
    pub last_post: Option<Hlc>,
    /// The number of posts that the viewer may know of, without direct messages.
    #[n(6)]
    pub posts: u32,
    /// The number of accounts that it follows.
    #[n(7)]
    pub following: u32,
    /// The number of its followers.
    #[n(8)]
    pub followers: u32,
    /// When it was registered.
    #[n(9)]
    pub since: Hlc,
    /// Whether new followers need its approval.
    #[n(10)]
    pub locked: bool,
    /// The default visibility of new posts. Only in the viewer's own profile, and only if it was set.
    #[n(11)]
    pub default_visibility: Option<Visibility>,
    /// The number of pending follow requests. Zero except in the viewer's own profile.
    #[n(12)]
    pub follow_requests: u32,
    /// The uploaded avatar.
    #[n(13)]
    pub avatar: Option<Box<MediaFiles>>,
    /// The uploaded header picture.
    #[n(14)]
    pub header: Option<Box<MediaFiles>>,
    /// Its role, if it is an admin or a moderator.
    #[n(60)]
    pub role: Option<Role>,
    /// `Some(true)` if it may make itself the admin of a new site. Only in the viewer's own profile.
    #[n(61)]
    pub admin_offer: Option<bool>,
    /// The lowercase names of the accounts that the bio and the profile's fields mention. Never an empty list.
    #[n(20)]
    pub mentions: Option<Vec<String>>,
    /// `Some(true)` if it has opted out of search.
    #[n(21)]
    pub search_opt_out: Option<bool>,
    /// `Some(true)` if it hides its follows and followers.
    #[n(22)]
    pub hides_follows: Option<bool>,
    /// Its picture descriptions and further fields, if it has set any.
    #[n(23)]
    pub extras: Option<Box<ProfileExtras>>,
    /// `Some(true)` if it asks search engines to leave its pages out.
    #[n(24)]
    pub noindex: Option<bool>,
    /// Which of its posts anonymous clients see. Only in the viewer's own profile, and only if it hides some.
    #[n(25)]
    pub web_visibility: Option<super::web_visibility::WebVisibility>,
    /// `Some(true)` if staff have barred its login. Only they get this.
    #[n(231)]
    pub disabled: Option<bool>,
    /// `Some(true)` if moderators have silenced it.
    #[n(230)]
    pub silenced: Option<bool>,
    /// The date of `since`, if that differs from the time in it.
    #[n(150)]
    pub date: Option<Wall>,
    /// Set for an account of another server. Its name is then `name@domain`.
    #[n(240)]
    pub remote: Option<Box<RemoteProfile>>,
    /// The account that it has moved to.
    #[n(241)]
    pub moved: Option<Box<Profile>>,
    /// The pages in the fields of a local account that link back to it.
    #[n(242)]
    pub verified_links: Option<Vec<VerifiedLink>>,
    /// `Some(true)` in the blank profile that a user's own list of followers has for a suspended account.
    #[n(172)]
    pub suspended: Option<bool>,
}

impl Profile {
    /// When it was registered. Unlike the time in `since`, this is correct even if a host's clock was ahead.
    pub fn created_at(&self) -> Wall {
        self.date.unwrap_or(self.since.wall())
    }
}

/// The texts of a profile that do not fit into its preferences.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct ProfileExtras {
    #[n(0)]
    pub avatar_description: String,
    #[n(1)]
    pub header_description: String,
    /// The websites that may credit the account as an author. Only in the viewer's own profile.
    #[n(2)]
    pub attribution_domains: Vec<String>,
    /// The name-value fields after those in the preferences.
    #[n(3)]
    pub fields: Vec<(String, String)>,
}

/// The state of a follow in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(index_only)]
pub enum FollowState {
    /// There is no follow, or a block suspends it.
    #[default]
    #[n(0)]
    None,
    /// The followed account is locked and has not approved it yet.
    #[n(1)]
    Requested,
    /// The follow is in effect.
    #[n(2)]
    Following,
}

/// The relationship between the viewer and another account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Relationship {
    /// The other account.
    #[n(0)]
    pub user: UserId,
    /// The viewer's follow of the other account.
    #[n(1)]
    pub outgoing: FollowState,
    /// The other account's follow of the viewer.
    #[n(2)]
    pub incoming: FollowState,
    /// Whether the viewer has muted it.
    #[n(3)]
    pub muted: bool,
    /// Whether the viewer has blocked it.
    #[n(4)]
    pub blocked: bool,
    /// `Some(true)` if it is suspended or deleted.
    #[n(5)]
    pub suspended: Option<bool>,
    /// `Some(true)` if it has blocked the viewer.
    #[n(6)]
    pub blocked_by: Option<bool>,
}
