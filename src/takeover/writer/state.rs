//! What the writer remembers of the rows that it has planned.

use std::collections::{BTreeMap, BTreeSet};

use crate::items::{OldId, Post};
use gaggle_base::convert::to_usize;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::former::former_post;
use gaggle_client::v2::remote::RemoteActor;
use gaggle_client::v2::{Collection, ConversationId, FileRef, PostId, Visibility, key_of, tagged};
use gaggle_protocol::model::activity_id::{self, Purpose};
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
    /// Its index in [`Writer::users`].
    number: u32,
    pub(super) is_locked: bool,
}

/// A post that has been planned. The writer keeps one of these for each, so it is small.
#[derive(Clone, Copy)]
pub(super) struct KnownPost {
    /// The number of its author.
    author: u32,
    pub(super) date: Wall,
    pub(super) visibility: Visibility,
    /// Whether it may be hidden from somebody, so that the cluster needs it to admit a reply or a quote.
    pub(super) is_narrow: bool,
}

/// What a post refers to, as far as that was taken, and the date at which it is listed.
pub(super) struct Relations {
    pub(super) parent: Option<PostId>,
    pub(super) quote: Option<PostId>,
    /// Sorted.
    pub(super) recipients: Vec<UserId>,
    pub(super) date: Wall,
    /// Whether its parent or the post that it quotes [is narrow](KnownPost::is_narrow).
    pub(super) has_narrow_target: bool,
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
}

impl Batch {
    pub(crate) fn new(
        files: BTreeMap<String, Result<FileRef, String>>,
        timestamps: BTreeMap<OldId, Hlc>,
        now: Wall,
    ) -> Self {
        Self { files, timestamps, now }
    }
}

#[derive(Default)]
pub(crate) struct Writer {
    /// The base of the site's URIs.
    pub(super) base: String,
    /// The domains that make a handle local.
    pub(super) domains: Vec<String>,
    pub(super) push_keys: Option<Keys>,
    /// When the first pass began. Remote posts count as fetched then, so that they are the same in every pass.
    pub(super) began: Wall,
    pub(crate) batch: Batch,
    /// The posts that wait for a post that they refer to.
    pub(crate) waiting: BTreeSet<OldId>,
    /// Whether all posts have been read, so that only those that wait can still come.
    pub(crate) has_all_posts: bool,
    /// `None` for an account that was not taken.
    pub(super) accounts: BTreeMap<OldId, Option<Account>>,
    /// The first key and the name of each local account.
    pub(super) members: BTreeMap<UserId, (PublicKey, String)>,
    pub(super) staff: BTreeSet<UserId>,
    /// How many follows, blocks and mutes each account has.
    pub(super) counts: BTreeMap<(UserId, Collection), usize>,
    /// The accounts that were taken, by their numbers.
    users: Vec<UserId>,
    /// The remote accounts, without their keys and profiles. Encoded, they take a third of the memory.
    pub(super) actors: BTreeMap<UserId, (PublicKey, Box<[u8]>)>,
    /// By the hashes of their old ids, as are the next three.
    posts: BTreeMap<UserId, KnownPost>,
    /// The hashes of the URIs of the remote posts.
    remote_posts: BTreeMap<UserId, UserId>,
    pub(super) polls: BTreeMap<UserId, KnownPoll>,
    pub(super) messages: BTreeMap<UserId, ConversationId>,
    /// The conversations of each member.
    pub(super) conversations: BTreeMap<UserId, BTreeMap<ConversationId, Attention>>,
}

impl Writer {
    pub(crate) fn new(base: String, domains: Vec<String>, push_keys: Option<Keys>, began: Wall) -> Self {
        Self { base, domains, push_keys, began, ..Self::default() }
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

    /// Remembers an account, which is not locked yet.
    pub(super) fn add_account(&mut self, id: &str, key: PublicKey) -> &mut Account {
        let user = UserId::of(&key);
        let number = u32::try_from(self.users.len()).unwrap_or(u32::MAX);
        self.users.push(user);
        self.accounts.entry(id.to_owned()).or_default().insert(Account { key, user, number, is_locked: false })
    }

    /// The first key and the document of a remote account.
    pub(super) fn actor(&self, user: UserId) -> Option<(PublicKey, RemoteActor)> {
        let (key, actor) = self.actors.get(&user)?;
        Some((*key, tagged::decode(actor).ok()?))
    }

    /// Remembers a post that has got this id in the cluster.
    pub(super) fn add_post(&mut self, post: &Post, id: &PostId, by: Account, with: &Relations) {
        let key = key_of(&post.id);
        let is_narrow = post.visibility.is_restricted() || post.is_local_only || with.has_narrow_target;
        self.posts
            .insert(key, KnownPost { author: by.number, date: with.date, visibility: post.visibility, is_narrow });
        self.remote_posts.extend(activity_id::parse(&id.request).map(|(_, uri)| (key, uri)));
    }

    pub(super) fn post(&self, id: &str) -> Result<(PostId, KnownPost), Skip> {
        let find = || {
            let key = key_of(id);
            let known = *self.posts.get(&key)?;
            let author = *self.users.get(to_usize(known.author))?;
            let remote = self.remote_posts.get(&key).map(|uri| PostId { author, request: Purpose::Activity.id(*uri) });
            Some((remote.or_else(|| former_post(author, id))?, known))
        };
        find().ok_or_else(|| Skip::Omitted(format!("the post {id} was not taken")))
    }
}
