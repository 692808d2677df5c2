//! Which streams an entry may concern. Most concern few or none. Whether each may read it is decided afterwards.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use crate::replica::keys::Timestamp;
use crate::replica::rows::{Rows, Walk};
use crate::social::auth::devices;
use crate::social::blocks;
use crate::social::notifications::site;
use crate::social::tables::spellings::{self, TagIndex};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, records};
use crate::social::timelines;
use crate::social::viewer::{Filter, Follows, Viewer, mutes};
use gaggle_base::error::Refusal;
use gaggle_base::id::{FeedId, UserId};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{Restriction, Visibility};
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::text;

/// A stream: whose it is, and what it delivers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamSubscription {
    /// The stream.
    pub feed: FeedId,
    /// The reader: the hash of a key, or the account that the key acts for.
    pub user: UserId,
    /// The account that it counts against. It ends if its key acts for another one.
    pub account: Option<UserId>,
    /// What it delivers.
    pub kind: StreamKind,
    /// Who may read the site.
    pub readers: Readers,
    /// Whether a gateway reads it for an app, which knows posts only by their timestamps.
    pub(crate) is_for_app: bool,
}

impl StreamSubscription {
    /// Authenticates the stream's key, and finds the lists that it delivers.
    pub(super) fn resolve(&self, view: View<'_>) -> Result<Subscriber, Refusal> {
        // Only a registered account has a home timeline, notifications or messages.
        let is_personal = matches!(
            self.kind,
            StreamKind::Home | StreamKind::Notifications | StreamKind::Direct | StreamKind::List(_)
        );
        let readers = if is_personal { Readers::People } else { self.readers };
        let user = devices::authenticate_reader(view.rows, self.user, readers)?;
        if self.account.is_some_and(|account| account != user) {
            return Err(devices::revoked());
        }
        Ok(self.for_account(view, user))
    }

    /// The stream as this account reads it.
    pub(super) fn for_account(&self, view: View<'_>, user: UserId) -> Subscriber {
        let (lists, filter) = match &self.kind {
            StreamKind::Home | StreamKind::Notifications => (Vec::new(), Filter::Nothing),
            // Not by its stored spellings, to which any post may add.
            StreamKind::Hashtag(tag) => (vec![Some(Topic::Hashtag(text::tag_key(tag)))], Filter::Public),
            StreamKind::Public
            | StreamKind::By(_)
            | StreamKind::Marked(_)
            | StreamKind::Direct
            | StreamKind::List(_) => {
                // A name that nobody has yet may get an owner.
                let viewer = Viewer::new(view, user);
                let found = self.kind.posts().and_then(|of| timelines::sources(&viewer, &of).ok());
                let (sources, filter) = found.unwrap_or((Vec::new(), Filter::Nothing));
                (sources.into_iter().map(|source| source.topic).collect(), filter)
            }
        };
        Subscriber { feed: self.feed, user, kind: self.kind.clone(), lists, filter, is_for_app: self.is_for_app }
    }
}

/// An authenticated stream.
#[derive(Debug)]
pub(super) struct Subscriber {
    pub(super) feed: FeedId,
    user: UserId,
    kind: StreamKind,
    lists: Vec<Option<Topic>>,
    filter: Filter,
    pub(super) is_for_app: bool,
}

/// The number of a stream among its [`Subscribers`].
pub(super) type Slot = u64;

/// A home stream, and since when it gets what an author or a hashtag brings.
pub(super) type Listener = (Slot, Option<Timestamp>);

type ByAccount = BTreeMap<UserId, BTreeSet<Slot>>;

/// The streams that are at one cursor.
#[derive(Debug, Default)]
pub(super) struct Subscribers {
    pub(super) all: BTreeMap<Slot, Subscriber>,
    /// All streams, by account.
    accounts: ByAccount,
    /// Home streams, by account.
    pub(super) homes: ByAccount,
    /// Streams with notifications, by account.
    notified: ByAccount,
    /// Other streams, by list. `None` is the list of all posts, and hashtags are folded.
    others: BTreeMap<Option<Topic>, BTreeSet<Slot>>,
}

impl Subscribers {
    /// Adds a stream, or replaces it.
    pub(super) fn insert(&mut self, slot: Slot, stream: Subscriber) {
        self.remove(slot);
        self.accounts.entry(stream.user).or_default().insert(slot);
        if stream.kind == StreamKind::Home {
            self.homes.entry(stream.user).or_default().insert(slot);
        }
        if matches!(stream.kind, StreamKind::Home | StreamKind::Notifications) {
            self.notified.entry(stream.user).or_default().insert(slot);
        }
        for list in &stream.lists {
            self.others.entry(list.clone()).or_default().insert(slot);
        }
        self.all.insert(slot, stream);
    }

    pub(super) fn remove(&mut self, slot: Slot) {
        let Some(stream) = self.all.remove(&slot) else { return };
        remove_from(&mut self.accounts, &stream.user, slot);
        remove_from(&mut self.homes, &stream.user, slot);
        remove_from(&mut self.notified, &stream.user, slot);
        stream.lists.iter().for_each(|list| remove_from(&mut self.others, list, slot));
    }

    /// The account that reads a stream.
    pub(super) fn user(&self, slot: Slot) -> UserId {
        self.all[&slot].user
    }

    /// All lists that are streamed, except those in home timelines.
    pub(super) fn lists(&self, rows: &dyn Rows) -> BTreeSet<Option<Topic>> {
        let name = |user| names::shown_or_id(rows, user).to_ascii_lowercase();
        let notified = self.notified.keys().flat_map(move |user| [Topic::Inbox(*user), Topic::Mention(name(*user))]);
        let notified = notified.chain((!self.notified.is_empty()).then(|| Topic::Inbox(operator_id())));
        let tags = self.all.values().filter_map(|stream| {
            if let StreamKind::Hashtag(tag) = &stream.kind { Some(spellings::topics(rows, tag)) } else { None }
        });
        self.others.keys().cloned().chain(notified.chain(tags.flatten()).map(Some)).collect()
    }

    /// The streams that an account's item in these lists notifies.
    pub(super) fn notified(&self, view: View<'_>, by: UserId, topics: &[Topic]) -> Vec<Slot> {
        let rows = view.rows;
        if self.notified.is_empty() {
            return Vec::new();
        }
        let users = topics.iter().filter_map(|topic| {
            if let Topic::Mention(name) = topic {
                return names::resolve_name(rows, name).filter(|user| *user != by);
            }
            if let Topic::Inbox(user) = topic { Some(*user) } else { None }
        });
        let users = users.flat_map(|inbox| site::readers(view, inbox));
        let subscribed = || owners_among(rows, Collection::NotifyOfPosts, &RecordKey::Account(by), &self.notified);
        let users = users.chain(topics.contains(&Topic::By(by)).then(subscribed).unwrap_or_default());
        let users: BTreeSet<UserId> = users.filter(|user| self.notified.contains_key(user)).collect();
        if users.is_empty() {
            return Vec::new();
        }
        let mut silencing = self.hiding(view, by);
        silencing.retain(|user| users.contains(user) && !mutes::keeps_notifications(view, *user, by));
        users.difference(&silencing).filter_map(|user| self.notified.get(user)).flatten().copied().collect()
    }

    /// The streams of single lists that have an account's item of this kind, each with its filter.
    pub(super) fn others(&self, view: View<'_>, by: UserId, kind: Kind, topics: &[Topic]) -> Vec<(Slot, Filter)> {
        if self.others.is_empty() {
            return Vec::new();
        }
        let folded = |topic: &Topic| {
            Some(if let Topic::Hashtag(tag) = topic { Topic::Hashtag(text::tag_key(tag)) } else { topic.clone() })
        };
        let lists = (kind == Kind::Post).then_some(None).into_iter().chain(topics.iter().map(folded));
        // A post may have several spellings of one hashtag.
        let slots: BTreeSet<Slot> = lists.filter_map(|list| self.others.get(&list)).flatten().copied().collect();
        let mut found: Vec<_> = slots.into_iter().map(|slot| (slot, self.all[&slot].filter)).collect();
        let mut hiding = None;
        found.retain(|(slot, filter)| {
            let is_muted =
                filter.omits_muted() && hiding.get_or_insert_with(|| self.hiding(view, by)).contains(&self.user(*slot));
            !is_muted && (*filter != Filter::Boosts || kind == Kind::Post)
        });
        found
    }

    /// The streams of likes, bookmarks or pins whose account has marked this post.
    pub(super) fn marked(&self, view: View<'_>, post: &RecordKey) -> Vec<Slot> {
        let is_marked = |list: &Option<Topic>| matches!(list, Some(Topic::Marked(user, collection)) if view.is_on(*user, *collection, post));
        let lists = self.others.range(Some(Topic::Marked(UserId([0; 16]), Collection::Follow))..);
        let lists = lists.take_while(|(list, _)| matches!(list, Some(Topic::Marked(..))));
        lists.filter(|(list, _)| is_marked(list)).flat_map(|(_, streams)| streams).copied().collect()
    }

    /// The accounts with a home stream whose toggle is on for a key, each with the timestamp since when. It scans the smaller
    /// side: the toggle's owners, or the streams' accounts.
    pub(super) fn homes_on(&self, view: View<'_>, collection: Collection, key: &RecordKey) -> Vec<(UserId, Timestamp)> {
        let mut candidates = Vec::new();
        let mut scanned = 0;
        records::each_owner(view.rows, collection, key, &mut |owner| {
            scanned += 1;
            candidates.extend(self.homes.contains_key(&owner).then_some(owner));
            if scanned > self.homes.len() { Walk::Stop } else { Walk::On }
        });
        if scanned > self.homes.len() {
            candidates = self.homes.keys().copied().collect();
        }
        candidates.into_iter().filter_map(|user| Some((user, view.on_since(user, collection, key)?))).collect()
    }

    /// The accounts with a stream that have muted or blocked an account.
    pub(super) fn hiding(&self, view: View<'_>, account: UserId) -> BTreeSet<UserId> {
        let records = blocks::covering(view.rows, account).chain([(Collection::Mute, RecordKey::Account(account))]);
        let all = records.flat_map(|(collection, key)| owners_among(view.rows, collection, &key, &self.accounts));
        all.filter(|owner| mutes::hides_posts(view.unbounded(), *owner, account)).collect()
    }

    /// The streams of the accounts that may be in the audience of a restricted post.
    pub(super) fn restriction(&self, rows: &dyn Rows, author: UserId, restriction: &Restriction) -> Vec<Slot> {
        let mut users: BTreeSet<UserId> = restriction.named().chain([author]).collect();
        if restriction.visibility == Visibility::Private {
            users.extend(owners_among(rows, Collection::Follow, &RecordKey::Account(author), &self.accounts));
        }
        users.iter().filter_map(|user| self.accounts.get(user)).flatten().copied().collect()
    }

    fn homes_of(&self, user: UserId, since: Option<Timestamp>) -> impl Iterator<Item = Listener> {
        self.homes.get(&user).into_iter().flatten().map(move |slot| (*slot, since))
    }

    /// The home streams that follow a hashtag among these lists.
    pub(super) fn tag_listeners(&self, view: View<'_>, topics: &[Topic]) -> Vec<Listener> {
        if self.homes.is_empty() {
            return Vec::new();
        }
        let followed = TagIndex::followed(view.rows);
        let spellings =
            |topic: &Topic| if let Topic::Hashtag(tag) = topic { followed.spellings(tag) } else { Vec::new() };
        let tags = topics.iter().flat_map(spellings).filter_map(|tag| tag.try_into().ok());
        let homes = tags.flat_map(|tag| self.homes_on(view, Collection::FollowTag, &RecordKey::Tag(tag)));
        homes.flat_map(|(user, since)| self.homes_of(user, Some(since))).collect()
    }

    /// The home streams that get what an author posts and boosts.
    pub(super) fn listeners(&self, view: View<'_>, author: UserId) -> Vec<Listener> {
        let followers = self.homes_on(view, Collection::Follow, &RecordKey::Account(author)).into_iter();
        if followers.len() == 0 {
            return self.homes_of(author, None).collect();
        }
        let follows = Follows::new(view);
        let mut excluded = self.hiding(view, author);
        let has_more_blocks = view.count_keys(author, Collection::Block, followers.len()) == followers.len();
        if !has_more_blocks {
            excluded.extend(view.accounts_on(author, Collection::Block).into_iter().map(|(user, _)| user));
        }
        let is_blocked = |user| has_more_blocks && view.is_on(author, Collection::Block, &RecordKey::Account(user));
        let followers = followers.filter(|(user, _)| *user != author && !excluded.contains(user) && !is_blocked(*user));
        let followers = followers.filter_map(|(user, at)| Some((user, follows.approved_at(user, author, at)?)));
        self.homes_of(author, None)
            .chain(followers.flat_map(|(user, since)| self.homes_of(user, Some(since))))
            .collect()
    }
}

fn remove_from<K: Ord>(sets: &mut BTreeMap<K, BTreeSet<Slot>>, key: &K, slot: Slot) {
    if sets.get_mut(key).is_some_and(|set| set.remove(&slot) && set.is_empty()) {
        sets.remove(key);
    }
}

/// The viewers of the streams that one step concerns. None outlives its read transaction, so a block applies at once.
pub(super) struct Viewers<'a> {
    view: View<'a>,
    subscribers: &'a Subscribers,
    used: RefCell<BTreeMap<Slot, Rc<Viewer<'a>>>>,
}

impl<'a> Viewers<'a> {
    pub(super) fn new(view: View<'a>, subscribers: &'a Subscribers) -> Self {
        Self { view, subscribers, used: RefCell::default() }
    }

    pub(super) fn get(&self, slot: Slot) -> Rc<Viewer<'a>> {
        let new = || {
            let stream = &self.subscribers.all[&slot];
            Rc::new(Viewer::new(self.view, stream.user))
        };
        Rc::clone(self.used.borrow_mut().entry(slot).or_insert_with(new))
    }

    /// The streams that must not pass the entries of this step yet, each with the reason.
    pub(super) fn errors(&self) -> BTreeMap<Slot, Refusal> {
        let used = self.used.borrow();
        used.iter().filter_map(|(slot, viewer)| Some((*slot, viewer.check_nothing_skipped().err()?))).collect()
    }
}

/// Those of these accounts whose toggle is on for a key. It scans the smaller side: the toggle's owners, or the accounts.
fn owners_among(rows: &dyn Rows, collection: Collection, key: &RecordKey, accounts: &ByAccount) -> Vec<UserId> {
    let mut found = Vec::new();
    let mut scanned = 0;
    records::each_owner(rows, collection, key, &mut |owner| {
        scanned += 1;
        found.extend(accounts.contains_key(&owner).then_some(owner));
        if scanned > accounts.len() { Walk::Stop } else { Walk::On }
    });
    if scanned > accounts.len() {
        found = accounts.keys().copied().filter(|user| records::is_on(rows, *user, collection, key)).collect();
    }
    found
}
