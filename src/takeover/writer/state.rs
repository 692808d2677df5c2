//! What the writer remembers of the rows that it has planned.

use std::collections::{BTreeMap, BTreeSet};

use crate::items::OldId;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::former::former_post;
use gaggle_client::v2::remote::RemoteActor;
use gaggle_client::v2::{ConversationId, FileRef, PostId, Visibility, key_of};
use gaggle_protocol::model::activity_id::Purpose;
use gaggle_web::push::Keys;

/// Why a row gets no plan.
pub(crate) enum Skip {
    Omitted(String),
    /// It refers to a post that may come later.
    Later,
}

impl From<&str> for Skip {
    fn from(reason: &str) -> Self {
        Self::Omitted(reason.to_owned())
    }
}

/// An account that has been planned.
#[derive(Clone, Copy)]
pub(super) struct Account {
    pub(super) key: PublicKey,
    pub(super) user: UserId,
    pub(super) is_locked: bool,
}

/// A post that has been planned. The writer keeps one of these for each, so it is small.
#[derive(Clone, Copy)]
pub(super) struct KnownPost {
    pub(super) author: UserId,
    /// The hash of its URI, if it is remote.
    pub(super) remote: Option<UserId>,
    pub(super) date: Wall,
    pub(super) visibility: Visibility,
}

/// A poll that has been planned.
pub(super) struct KnownPoll {
    pub(super) fingerprint: u64,
    pub(super) ends: Option<Wall>,
}

/// What a member has done with a conversation. Of several old ones among the same accounts, the greatest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Attention {
    /// The former server has not listed it.
    Removed,
    Read,
    Unread,
}

/// What was looked up for one batch of rows.
#[derive(Default)]
pub(crate) struct Batch {
    /// The files that the cluster has now, or why they could not be read, by their paths.
    pub(super) files: BTreeMap<String, Result<FileRef, String>>,
    /// The timestamps that posts have got.
    pub(super) timestamps: BTreeMap<OldId, Hlc>,
    /// The cluster's time.
    pub(super) now: Wall,
    /// The level of each post that this batch has planned.
    pub(super) levels: BTreeMap<OldId, usize>,
}

impl Batch {
    pub(crate) fn new(
        files: BTreeMap<String, Result<FileRef, String>>,
        timestamps: BTreeMap<OldId, Hlc>,
        now: Wall,
    ) -> Self {
        Self { files, timestamps, now, levels: BTreeMap::new() }
    }
}

#[derive(Default)]
pub(crate) struct Writer {
    /// The base of the site's URIs.
    pub(super) base: String,
    /// The domains that make a handle local.
    pub(super) domains: Vec<String>,
    pub(super) push_keys: Option<Keys>,
    pub(crate) batch: Batch,
    /// The posts that wait for a post that they refer to.
    pub(crate) waiting: BTreeSet<OldId>,
    /// Whether all posts have been read, so that only those that wait can still come.
    pub(crate) has_all_posts: bool,
    /// `None` for an account that was not taken.
    pub(super) accounts: BTreeMap<OldId, Option<Account>>,
    /// The first key of each local account.
    pub(super) members: BTreeMap<UserId, PublicKey>,
    /// The remote accounts, without their keys and profiles.
    pub(super) actors: BTreeMap<UserId, (PublicKey, RemoteActor)>,
    /// By the hashes of their old ids, as are the next two.
    pub(super) posts: BTreeMap<UserId, KnownPost>,
    pub(super) polls: BTreeMap<UserId, KnownPoll>,
    pub(super) messages: BTreeMap<UserId, ConversationId>,
    /// The conversations of each member.
    pub(super) conversations: BTreeMap<UserId, BTreeMap<ConversationId, Attention>>,
}

impl Writer {
    pub(crate) fn new(base: String, domains: Vec<String>, push_keys: Option<Keys>) -> Self {
        Self { base, domains, push_keys, ..Self::default() }
    }

    /// Whether an account was met before.
    pub(crate) fn knows_account(&self, id: &str) -> bool {
        self.accounts.contains_key(id)
    }

    /// Remembers that an account was met, in case it is not taken.
    pub(crate) fn meet_account(&mut self, id: &str) {
        self.accounts.entry(id.to_owned()).or_default();
    }

    pub(super) fn account(&self, id: &str) -> Result<Account, Skip> {
        self.accounts.get(id).copied().flatten().ok_or_else(|| Skip::Omitted(format!("the account {id} was not taken")))
    }

    pub(super) fn is_local(&self, user: UserId) -> bool {
        self.members.contains_key(&user)
    }

    pub(super) fn post(&self, id: &str) -> Result<(PostId, KnownPost), Skip> {
        let find = || {
            let known = *self.posts.get(&key_of(id))?;
            let remote = known.remote.map(|key| PostId { author: known.author, request: Purpose::Activity.id(key) });
            Some((remote.or_else(|| former_post(known.author, id))?, known))
        };
        find().ok_or_else(|| Skip::Omitted(format!("the post {id} was not taken")))
    }
}
