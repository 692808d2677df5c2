//! Exact counts of likes, replies, votes, followers and the like.
//!
//! A count reflects every stored entry, omits suspended accounts, and does not depend on the reader. It comes from the
//! [derived rows](super::tables::derived), or from a scan while those are being built. [`verify`] compares the two.

#[cfg(test)]
mod tests;

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt::Debug;

use crate::replica::keys;
use crate::replica::memory_tables::Tables;
use crate::replica::rows::{Rows, RowsMut, Table, Walk};
use crate::social::moderation::Hidden;
use crate::social::tables::boosts;
use crate::social::tables::derived::{self, Count, Derived, Index};
use crate::social::tables::follows::Follows;
use crate::social::tables::item::Item;
use crate::social::tables::posts::PostRow;
use crate::social::tables::records;
use crate::social::tables::scan::Ids;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::poll::{Poll, Vote};
use gaggle_protocol::model::posts::post::{Post, PostId, Restriction, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::tagged;

/// The counts of a post. Followers-only boosts are not counted, nor are restricted and removed replies and quotes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PostCounts {
    pub(crate) likes: u32,
    pub(crate) boosts: u32,
    pub(crate) replies: u32,
    pub(crate) quotes: u32,
}

/// The counts of an account. A follow is not counted while the followee blocks the follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct AccountCounts {
    /// Public and unlisted posts.
    pub(crate) posts: u32,
    /// Followers-only posts.
    pub(crate) private_posts: u32,
    pub(crate) following: u32,
    pub(crate) followers: u32,
    pub(crate) requests: u32,
}

/// Reads counts in one transaction.
pub(crate) struct Counter<'a> {
    rows: &'a dyn Rows,
    derived: OnceCell<Option<Derived<'a>>>,
    hidden: OnceCell<Hidden<'a>>,
}

impl<'a> Counter<'a> {
    pub(crate) fn new(rows: &'a dyn Rows) -> Self {
        Self { rows, derived: OnceCell::new(), hidden: OnceCell::new() }
    }

    pub(crate) fn post(&self, post: &PostId) -> PostCounts {
        let wanted = [Count::Likes, Count::Boosts, Count::Replies, Count::Quotes];
        let stored = self.derived().map(|derived| derived.counts(Index::Post(post), wanted));
        let [likes, boosts, replies, quotes] = stored.unwrap_or_else(|| self.recount_post(post));
        PostCounts { likes, boosts, replies, quotes }
    }

    pub(crate) fn account(&self, user: UserId) -> AccountCounts {
        let Some(derived) = self.derived() else { return self.recount_account(user) };
        let wanted = [Count::Posts, Count::PrivatePosts, Count::Following, Count::Followers, Count::FollowRequests];
        let [posts, private_posts, following, followers, requests] = derived.counts(Index::Account(user), wanted);
        AccountCounts { posts, private_posts, following, followers, requests }
    }

    /// The followers of an account.
    pub(crate) fn followers(&self, user: UserId) -> u32 {
        let stored = self.derived().map(|derived| derived.number(Index::Account(user), &[Count::Followers as u8]));
        stored.unwrap_or_else(|| self.recount_followers(user).followers)
    }

    /// An author's followers-only posts that name a recipient.
    pub(crate) fn private_posts_to(&self, author: UserId, recipient: UserId) -> u32 {
        if let Some(derived) = self.derived() {
            return derived.number(Index::AddressedCount(author, recipient), &[]);
        }
        let names = |to: Restriction| to.visibility == Visibility::Private && to.recipients.contains(&recipient);
        self.count_posts(&Topic::By(author), |item| Post::restriction_in(&item.subject).is_some_and(names))
    }

    /// The number of voters for a poll's current options, and the votes for each option.
    pub(crate) fn votes(&self, post: &PostId, poll: &Poll) -> (u32, Vec<u32>) {
        let fingerprint = poll.fingerprint();
        let options = (0_u32..).take(poll.options.len());
        if let Some(derived) = self.derived() {
            let number = |rest: &[u8]| derived.number(Index::Votes(post, fingerprint), rest);
            return (number(&[]), options.map(|option| number(&option.to_be_bytes())).collect());
        }
        let mut voters = 0;
        let mut votes = BTreeMap::<u32, u32>::new();
        self.each_active(&RecordKey::Post(post.clone()).subject(Collection::Vote), |_, _, value| {
            if let Some(vote) = tagged::decode::<Vote>(value).ok().filter(|vote| vote.poll == fingerprint) {
                voters += 1;
                vote.choices.into_iter().for_each(|choice| *votes.entry(choice).or_default() += 1);
            }
        });
        (voters, options.map(|option| votes.get(&option).copied().unwrap_or(0)).collect())
    }

    /// The reactions to announcements whose keys start with these bytes.
    pub(crate) fn reactions(&self, start: &[u8]) -> BTreeMap<UserId, u32> {
        let mut found = BTreeMap::new();
        let mut add = |key: &[u8], number: u32| {
            if let Some(key) = key.last_chunk() {
                *found.entry(UserId(*key)).or_default() += number;
            }
        };
        let prefix = [&[Collection::AnnouncementReaction as u8], start].concat();
        match self.derived() {
            Some(derived) => derived.each(Index::Reactions, start, &mut add),
            None => self.each_active(&prefix, |subject, _, _| add(subject, 1)),
        }
        found
    }

    fn derived(&self) -> Option<Derived<'a>> {
        *self.derived.get_or_init(|| Derived::open(self.rows))
    }

    fn hidden(&self) -> &Hidden<'a> {
        self.hidden.get_or_init(|| Hidden::new(self.rows))
    }

    fn recount_post(&self, post: &PostId) -> [u32; 4] {
        let [likes, boosts] = [Collection::Like, Collection::Boost].map(|collection| {
            let key = RecordKey::Post(post.clone());
            let mut count = 0;
            self.each_active(&key.subject(collection), |_, owner, _| {
                count += u32::from(collection == Collection::Like || !boosts::is_restricted(self.rows, owner, &key));
            });
            count
        });
        let is_shown = |item: &Item| item.subject.is_empty() && !self.hidden().has_account(item.user);
        let is_revoked = |item: &Item| {
            let quote = item.cause(self.rows).map(|cause| PostId { author: item.user, request: cause.request });
            quote.is_none_or(|id| {
                records::is_on(self.rows, post.author, Collection::QuoteRevocation, &RecordKey::Post(id))
            })
        };
        let quotes = self.count_posts(&Topic::QuotesOf(post.clone()), |item| is_shown(item) && !is_revoked(item));
        [likes, boosts, self.count_posts(&Topic::RepliesTo(post.clone()), is_shown), quotes]
    }

    fn recount_account(&self, user: UserId) -> AccountCounts {
        let mut counts = self.recount_followers(user);
        let blockers = records::owners(self.rows, &[Collection::Block], &RecordKey::Account(user));
        for (followee, _) in Follows::new(View::of_all(self.rows)).followees(user) {
            counts.following += u32::from(!blockers.contains(&followee) && !self.hidden().has_account(followee));
        }
        counts.posts = self.count_posts(&Topic::By(user), |item| {
            let restriction = Post::restriction_in(&item.subject).map(|restriction| restriction.visibility);
            counts.private_posts += u32::from(restriction == Some(Visibility::Private));
            restriction.is_none()
        });
        counts
    }

    fn recount_followers(&self, user: UserId) -> AccountCounts {
        let view = View::of_all(self.rows);
        let mut counts = AccountCounts::default();
        let blocked = BTreeMap::from_iter(view.accounts_on(user, Collection::Block));
        let may_wait = view.is_on(user, Collection::Locked, &RecordKey::Own)
            || records::has_owner(self.rows, Collection::ScreenedFollow, &RecordKey::Account(user));
        let locked = may_wait.then(|| Follows::new(view));
        self.each_active(&RecordKey::Account(user).subject(Collection::Follow), |_, follower, _| {
            let is_pending = locked.is_some_and(|follows| follows.is_pending(follower, user));
            let count = if is_pending { &mut counts.requests } else { &mut counts.followers };
            *count += u32::from(!blocked.contains_key(&follower));
        });
        counts
    }

    /// Visits the subject, owner and value of the rows of the inverse index whose owners are not suspended.
    fn each_active(&self, prefix: &[u8], mut visit: impl FnMut(&[u8], UserId, &[u8])) {
        each_row(self.rows, Table::SettingsBySubject, prefix, |key, value| {
            if let Some((subject, owner)) = key.split_last_chunk()
                && !self.hidden().has_account(UserId(*owner))
            {
                visit(subject, UserId(*owner), value);
            }
        });
    }

    /// Counts those posts of a list that are not removed and pass a test.
    fn count_posts(&self, topic: &Topic, mut is_counted: impl FnMut(&Item) -> bool) -> u32 {
        let mut count = 0;
        each_row(self.rows, Table::Topics, &topic.key(), |key, value| {
            let item = Item::parse(Table::Topics, key, value);
            let item = item.filter(|item| item.kind == Kind::Post && !self.hidden().is_removed(item));
            count += u32::from(item.is_some_and(|item| is_counted(&item)));
        });
        count
    }
}

/// The number of an owner's records in a collection with a limit, including tombstones, up to `max`.
pub(crate) fn stored_records(view: View<'_>, owner: UserId, collection: Collection, max: usize) -> usize {
    let Some(derived) = Derived::open(view.rows) else { return view.count_keys(owner, collection, max) };
    let [live, deleted] = derived.counts(Index::Records(owner, collection), [Count::Live, Count::Tombstones]);
    to_usize(live.saturating_add(deleted)).min(max)
}

/// Whether an owner has at least `max` records that are not deleted, in a collection with a limit.
pub(crate) fn has_live_records(view: View<'_>, owner: UserId, collection: Collection, max: usize) -> bool {
    if let Some(derived) = Derived::open(view.rows) {
        return to_usize(derived.number(Index::Records(owner, collection), &[Count::Live as u8])) >= max;
    }
    let next = |after: Option<&RecordKey>| view.next_key(owner, collection, after);
    let is_live = |key: &RecordKey| view.value(owner, collection, key) != Value::Off;
    let live = || std::iter::successors(next(None), |last| next(Some(last))).filter(is_live).take(max).count();
    view.count_keys(owner, collection, max) == max && live() == max
}

fn each_row(rows: &dyn Rows, table: Table, prefix: &[u8], mut visit: impl FnMut(&[u8], &[u8])) {
    rows.ascend(table, prefix, &keys::end(prefix), &mut |key, value| {
        visit(key, value);
        Walk::On
    });
}

/// Describes how a store's derived rows differ from a recount and from a rebuild. It reads the whole store, so it is for
/// tests. Returns `None` while the rows are being built or updated.
pub fn verify(rows: &dyn Rows) -> Option<Vec<String>> {
    Derived::open(rows).filter(|_| !derived::is_due(rows))?;
    let counters = [Counter::new(rows), Counter { derived: OnceCell::from(None), ..Counter::new(rows) }];
    let mut differences = Vec::from_iter(compare(&counters, &"reactions", |counter| counter.reactions(&[])));
    for user in Ids::accounts(rows).descending(None) {
        differences.extend(compare(&counters, &user, |counter| counter.account(user)));
    }
    each_row(rows, Table::Posts, &[], |key, value| {
        let Some(((_, author), row)) = keys::parse_listed(key).zip(PostRow::decode(value)) else { return };
        let post = PostId { author, request: row.cause.request };
        let extension = row.extension;
        differences.extend(compare(&counters, &post, |counter| {
            let recipients = extension.restriction.iter().flat_map(|restriction| &restriction.recipients);
            let addressed = Vec::from_iter(recipients.map(|user| counter.private_posts_to(author, *user)));
            (counter.post(&post), extension.poll.as_ref().map(|poll| counter.votes(&post, poll)), addressed)
        }));
    });
    let mut stored = Tables::default();
    each_row(rows, Table::Meta, derived::PREFIX, |key, value| stored.put(Table::Meta, key, value));
    differences.extend((stored != derived::rebuilt(rows)).then(|| "a rebuild gives other rows".to_owned()));
    Some(differences)
}

fn compare<T: PartialEq + Debug>(
    counters: &[Counter<'_>; 2],
    subject: &dyn Debug,
    count: impl Fn(&Counter<'_>) -> T,
) -> Option<String> {
    let [stored, recounted] = counters.each_ref().map(count);
    (stored != recounted).then(|| format!("{subject:?}: stored {stored:?}, recounted {recounted:?}"))
}
