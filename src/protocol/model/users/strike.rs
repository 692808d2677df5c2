//! Strikes, which inform a user of what moderators have done, and the appeals against them.

use minicbor::{Decode, Encode};

use crate::model::key::key_of;
use crate::model::posts::post::PostId;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Wall;

/// What moderators have done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Measure {
    #[n(0)]
    Warn,
    #[n(1)]
    Silence,
    #[n(2)]
    Suspend,
    #[n(3)]
    RemovePost,
}

impl Measure {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Warn => "none",
            Self::Silence => "silence",
            Self::Suspend => "suspend",
            Self::RemovePost => "delete_statuses",
        }
    }
}

/// A decision as its subject reads it. It is written after its sanction, and does not name the moderator.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Strike {
    #[n(0)]
    pub account: UserId,
    #[n(1)]
    pub measure: Measure,
    /// The reason, which may be empty.
    #[n(2)]
    pub text: String,
    /// The post that was removed.
    #[n(3)]
    pub post: Option<PostId>,
    /// The base URL for the link in the e-mail, if one is to be sent.
    #[n(4)]
    pub mail: Option<String>,
}

impl Strike {
    /// Earlier releases accept a reason of any length, so a longer one than a post is cut.
    pub fn new(account: UserId, measure: Measure, text: &str) -> Self {
        Self { account, measure, text: text.chars().take(limits::POST_CHARS_MAX).collect(), post: None, mail: None }
    }

    /// The strike for a removed post.
    pub fn of_removal(post: PostId, text: &str) -> Self {
        let strike = Self::new(post.author, Measure::RemovePost, text);
        Self { post: Some(post), ..strike }
    }

    /// The same strike, which is also sent by e-mail if there is a base URL.
    pub fn mailed(self, base: Option<&str>) -> Self {
        Self { mail: base.map(str::to_owned), ..self }
    }

    /// The text of an e-mail about a decision, for a user whose login is disabled or locked.
    pub fn letter_without_login(subject: &str, base: &str) -> String {
        format!(
            "{subject}.\n\nYou cannot log in at present. To object, contact the staff of this site:\n\n{base}/about\n"
        )
    }

    /// The key of a strike. It starts with the account, so that one scan finds that account's strikes.
    pub fn key(account: UserId, seed: impl AsRef<[u8]>) -> UserId {
        let mut key = key_of(seed);
        key.0[..8].copy_from_slice(&account.0[..8]);
        key
    }
}

/// A user's objection, under the key of its strike.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Appeal {
    #[n(0)]
    pub account: UserId,
    #[n(1)]
    pub text: String,
}

/// The outcome of an appeal, under the key of its strike.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Decision {
    #[n(0)]
    pub is_approved: bool,
    /// The base URL for the link in the e-mail.
    #[n(1)]
    pub base: String,
}

/// A strike with what has followed it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct StrikeView {
    #[n(0)]
    pub key: UserId,
    #[n(1)]
    pub strike: Strike,
    #[n(2)]
    pub date: Wall,
    /// The name of its account.
    #[n(3)]
    pub name: String,
    /// Whether its sanction has held ever since. A warning holds until it is withdrawn, or an appeal is approved.
    #[n(4)]
    pub is_in_force: bool,
    /// The text of the removed post, unless that is deleted.
    #[n(5)]
    pub post_text: Option<String>,
    /// The date and the text of the appeal.
    #[n(6)]
    pub appeal: Option<(Wall, String)>,
    /// `None` until an appeal is decided.
    #[n(7)]
    pub is_approved: Option<bool>,
}

impl StrikeView {
    /// Whether its account is suspended because of it.
    pub fn suspends(&self) -> bool {
        self.is_in_force && self.strike.measure == Measure::Suspend
    }
}
