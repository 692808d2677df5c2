//! Which streams an entry may concern. Most concern few or none. Whether each may read it is decided afterwards.

use std::collections::{BTreeMap, BTreeSet};

use crate::replica::keys::Timestamp;
use crate::replica::rows::{Rows, Walk};
use crate::social::model::collection::Collection;
use crate::social::model::payload::Kind;
use crate::social::model::query::{Scope, StreamKind};
use crate::social::model::record::RecordKey;
use crate::social::tables::spellings::TagIndex;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, records};
use crate::social::timelines;
use crate::social::viewer::{Filter, Follows, Viewer, mutes};
use gaggle_base::id::{FeedId, UserId};
use gaggle_base::topology::Readers;

/// A stream: whose it is, and what it delivers.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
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
    /// Which posts the reader can handle.
    pub scope: Scope,
}

/// A home stream, by its index, and since when it gets what an author or a hashtag brings.
pub(super) type Listener = (usize, Option<Timestamp>);

/// The streams that are at one cursor, by their indexes.
#[derive(Debug, Default)]
pub(super) struct Subscribers {
    /// Home streams, by account.
    pub(super) homes: BTreeMap<UserId, Vec<usize>>,
    /// Streams with notifications, by account.
    notified: BTreeMap<UserId, Vec<usize>>,
    /// Streams of one list. `None` is the list of all posts.
    others: BTreeMap<Option<Topic>, Vec<(usize, Filter)>>,
}

impl Subscribers {
    pub(super) fn new(streams: &[StreamSubscription], viewers: &[Viewer<'_>]) -> Self {
        let mut all = Self::default();
        for (index, (stream, viewer)) in streams.iter().zip(viewers).enumerate() {
            if stream.kind == StreamKind::Home {
                all.homes.entry(stream.user).or_default().push(index);
            }
            if matches!(stream.kind, StreamKind::Home | StreamKind::Notifications) {
                all.notified.entry(stream.user).or_default().push(index);
                continue;
            }
            // A name that nobody has yet may get an owner.
            let Some((sources, filter)) = stream.kind.posts().and_then(|of| timelines::sources(viewer, &of).ok())
            else {
                continue;
            };
            sources.into_iter().for_each(|source| all.others.entry(source.topic).or_default().push((index, filter)));
        }
        all
    }

    /// All lists that are streamed, except those in home timelines.
    pub(super) fn lists(&self, rows: &dyn Rows) -> impl Iterator<Item = Option<Topic>> {
        let name = |user| names::shown_or_id(rows, user).to_ascii_lowercase();
        let notified = self.notified.keys().flat_map(move |user| [Topic::Inbox(*user), Topic::Mention(name(*user))]);
        self.others.keys().cloned().chain(notified.map(Some))
    }

    /// The streams that an account's item in these lists notifies.
    pub(super) fn notified(&self, view: View<'_>, by: UserId, topics: &[Topic]) -> Vec<usize> {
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
        let subscribed = || records::owners(rows, &[Collection::NotifyOfPosts], &RecordKey::Account(by));
        let users = users.chain(topics.contains(&Topic::By(by)).then(subscribed).unwrap_or_default());
        let users: BTreeSet<UserId> = users.filter(|user| self.notified.contains_key(user)).collect();
        if users.is_empty() {
            return Vec::new();
        }
        let mut silencing = hidden_from(view, by);
        silencing.retain(|user| users.contains(user) && !mutes::keeps_notifications(view, *user, by));
        users.difference(&silencing).filter_map(|user| self.notified.get(user)).flatten().copied().collect()
    }

    /// The streams of single lists that have an account's item of this kind, each with its filter.
    pub(super) fn others(
        &self,
        viewers: &[Viewer<'_>],
        by: UserId,
        kind: Kind,
        topics: &[Topic],
    ) -> Vec<(usize, Filter)> {
        if self.others.is_empty() {
            return Vec::new();
        }
        let lists = (kind == Kind::Post).then_some(None).into_iter().chain(topics.iter().cloned().map(Some));
        let mut found: Vec<(usize, Filter)> =
            lists.filter_map(|list| self.others.get(&list)).flatten().copied().collect();
        // A post may have several spellings of one hashtag.
        found.sort_unstable_by_key(|(index, _)| *index);
        found.dedup();
        let mut hiding = None;
        found.retain(|(index, filter)| {
            let viewer = &viewers[*index];
            let is_muted = filter.omits_muted()
                && hiding.get_or_insert_with(|| hidden_from(viewer.view, by)).contains(&viewer.user);
            !is_muted && (*filter != Filter::Boosts || kind == Kind::Post)
        });
        found
    }

    /// The streams of likes, bookmarks or pins whose account has marked this post.
    pub(super) fn marked(&self, view: View<'_>, post: &RecordKey) -> Vec<usize> {
        let is_marked = |list: &Option<Topic>| matches!(list, Some(Topic::Marked(user, collection)) if view.is_on(*user, *collection, post));
        self.others
            .iter()
            .filter(|(list, _)| is_marked(list))
            .flat_map(|(_, streams)| streams)
            .map(|(index, _)| *index)
            .collect()
    }

    /// The accounts with a home stream whose toggle is on for a key, each with the timestamp since when. It scans the smaller
    /// side: the toggle's owners, or the streams' accounts.
    pub(super) fn homes_on(&self, view: View<'_>, collection: Collection, key: &RecordKey) -> Vec<(UserId, Timestamp)> {
        let (mut candidates, mut scanned) = (Vec::new(), 0);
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

    fn homes_of(&self, user: UserId, since: Option<Timestamp>) -> impl Iterator<Item = Listener> {
        self.homes.get(&user).into_iter().flatten().map(move |index| (*index, since))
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
        let (follows, mut excluded) = (Follows::new(view), hidden_from(view, author));
        excluded.extend(view.accounts_on(author, Collection::Block).into_iter().map(|(user, _)| user).chain([author]));
        let followers = self.homes_on(view, Collection::Follow, &RecordKey::Account(author)).into_iter();
        let followers = followers.filter(|(user, _)| !excluded.contains(user));
        let followers = followers.filter_map(|(user, at)| Some((user, follows.approved_at(user, author, at)?)));
        self.homes_of(author, None)
            .chain(followers.flat_map(|(user, since)| self.homes_of(user, Some(since))))
            .collect()
    }
}

/// The accounts that have muted or blocked an account.
pub(super) fn hidden_from(view: View<'_>, account: UserId) -> BTreeSet<UserId> {
    let mut owners = records::owners(view.rows, &Collection::HIDING, &RecordKey::Account(account));
    let view = view.unbounded();
    owners.retain(|owner| !mutes::has_expired(view, *owner, account) || mutes::hides_posts(view, *owner, account));
    owners
}
