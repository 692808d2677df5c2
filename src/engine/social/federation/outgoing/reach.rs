//! Decides which servers get an activity.
//!
//! Something new goes to its audience. A change or a deletion also goes to every server that was sent the object, or that
//! we know to hold it. This is read again before each attempt, so a block or an unfollow also stops what waits (P12).
//!
//! An activity goes to the servers of these accounts:
//!
//! - For a new post: its audience.
//! - For an edit, a delete, a poll's counts: also everybody whom it has ever mentioned, or who has replied, quoted,
//!   liked, boosted or voted, or has fetched it with a signature; and all who have since followed its author, or a local
//!   account that boosted, quoted or replied.
//! - For the undo of a boost: the followers, and those who have left since they could get the boost.
//! - For a change, suspension or move of an account: its present and former followers, and the accounts that it has
//!   interacted with, in either direction.
//! - For the revocation of a quote: those who get an edit of the quote, or of the quoted post.
//! - For a [forwarded](forwarding) activity: the followers of those who have spread its post.
//! - For the deletion of an account: all known accounts.
//!
//! A public post, its edits and its delete also go to the relays that the site publishes to.

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, BinaryHeap};

use super::forwarding;
use super::present::{self, History};
use crate::replica::keys::Timestamp;
use crate::replica::rows::Rows;
use crate::social::moderation::causes::{self, Cause};
use crate::social::tables::boosts;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::follows::Follows;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::scan::Ids;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, records, remote};
use crate::social::viewer::Viewer;
use crate::social::{blocks, moderation};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::delivery::Recipient;
use gaggle_protocol::model::federation::{Activity, Forward, Outgoing, Page, Toggle};
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::{Record, RecordKey, Value, operator_id};
use gaggle_protocol::model::relay::{Relay, RelayState};
use gaggle_protocol::model::remote::remote_id;
use gaggle_protocol::model::users::sanction;

const SCANNED: usize = limits::FEDERATION_ACCOUNTS_SCANNED;

/// A set of accounts that may be too large for one query.
enum List {
    Followers(UserId),
    /// Those who have stopped following an account after a timestamp.
    FormerFollowers(UserId, Hlc),
    /// Those about whom an account has a record, or about whose posts.
    Named(UserId, Collection),
    /// Those who have liked, boosted or fetched a post, or voted in it.
    Marking(PostId, Collection),
    /// At least one account for each inbox.
    Everybody,
}

impl List {
    fn candidates<'a>(&self, rows: &'a dyn Rows) -> Ids<'a> {
        match self {
            Self::Followers(user) => Ids::owners_of(rows, Collection::Follow, &RecordKey::Account(*user)),
            Self::FormerFollowers(user, _) => Ids::keys_of(rows, *user, Collection::FormerFollower),
            Self::Named(user, collection) => Ids::keys_of(rows, *user, *collection),
            Self::Marking(post, collection) => Ids::owners_of(rows, *collection, &RecordKey::Post(post.clone())),
            Self::Everybody => Derived::with_shortcuts(rows)
                .map_or(Ids::accounts(rows), |derived| derived.accounts(Index::FirstAtInbox)),
        }
    }

    fn has(&self, view: View<'_>, candidate: UserId) -> bool {
        match self {
            Self::Followers(user) => Follows::new(view).is_following(candidate, *user),
            Self::FormerFollowers(user, since) => has_left_since(view.rows, candidate, *user, *since),
            Self::Named(..) | Self::Marking(..) | Self::Everybody => true,
        }
    }
}

/// The accounts whose servers an activity is meant for.
struct Reach<'a> {
    view: View<'a>,
    accounts: BTreeSet<UserId>,
    lists: Vec<List>,
}

impl<'a> Reach<'a> {
    fn of(view: View<'a>, outgoing: &Outgoing) -> Self {
        let actor = outgoing.actor;
        let mut reach = Self { view, accounts: outgoing.to.iter().copied().collect(), lists: Vec::new() };
        match &outgoing.activity {
            _ if !outgoing.to_followers => {}
            Activity::Update(post) | Activity::Delete(post) | Activity::PollCounts(post) => {
                reach.add_holders_of_post(post)
            }
            Activity::RevokeQuote(quote) => {
                reach.add_holders_of_post(quote);
                let quoted = posts::find(view.rows, quote).and_then(|(_, row)| PostRow::decode(&row)?.extension.quote);
                quoted.iter().for_each(|quoted| reach.add_holders_of_post(quoted));
            }
            Activity::Forward(forward, _) => {
                for user in forwarding::spreaders(view, forward) {
                    let since = if forward.is_delete { created(view.rows, &forward.post) } else { Hlc(u64::MAX) };
                    reach.add_followers(user, since);
                }
            }
            Activity::Undo(id, Toggle::Boost(post)) => {
                reach.add_followers(actor, boost_known_since(view.rows, actor, *id, post));
            }
            Activity::Unpin(post) => reach.add_followers(actor, created(view.rows, post)),
            Activity::UpdateProfile | Activity::Move => reach.add_holders_of_account(actor),
            Activity::DeleteAccount => reach.lists.push(List::Everybody),
            Activity::Create(_)
            | Activity::Toggle(..)
            | Activity::Undo(..)
            | Activity::Pin(_)
            | Activity::Vote(_)
            | Activity::Accept
            | Activity::Reject
            | Activity::Report(_)
            | Activity::QuoteRequest(_)
            | Activity::Decision(_) => reach.lists.push(List::Followers(actor)),
        }
        reach
    }

    fn newest(&self, topic: Topic) -> Vec<Item> {
        Merged::new(self.view, &[Source::all(topic)], None).take(SCANNED).collect()
    }

    fn add_followers(&mut self, user: UserId, since: Hlc) {
        self.lists.extend([List::Followers(user), List::FormerFollowers(user, since)]);
    }

    fn add_holders_of_post(&mut self, post: &PostId) {
        use Collection::{Boost, Fetched, Like, Vote};
        let rows = self.view.rows;
        let key = RecordKey::Post(post.clone());
        let since = created(self.view.rows, post);
        self.lists.extend([Boost, Like, Vote, Fetched].map(|collection| List::Marking(post.clone(), collection)));
        // The server of a follower gets a post with its boost, and fetches it for a reply or a quote.
        let responses =
            [Topic::RepliesTo, Topic::DeletedReplies, Topic::QuotesOf].map(|of| self.newest(of(post.clone())));
        let mut spreaders = BTreeSet::from_iter(responses.iter().flatten().map(|item| item.user).chain([post.author]));
        spreaders.extend(Ids::owners_of(rows, Boost, &key).descending(None).take(SCANNED));
        // Only the author's inbox still has the likes and boosts that were undone.
        let [boost, like] = [Boost, Like].map(|collection| key.subject(collection));
        for item in Merged::rising(self.view, &[Source::all(Topic::Inbox(post.author))], since).take(SCANNED) {
            spreaders.extend((item.subject == boost).then_some(item.user));
            self.accounts.extend((item.subject == like).then_some(item.user));
        }
        for user in spreaders {
            if names::is_remote(rows, user) {
                self.accounts.insert(user);
            } else {
                self.add_followers(user, since);
            }
        }
    }

    fn add_holders_of_account(&mut self, user: UserId) {
        use Collection::{Block, Boost, Follow, Like, Vote};
        let rows = self.view.rows;
        self.lists.extend([Follow, Block, Like, Boost, Vote].map(|collection| List::Named(user, collection)));
        let received = self.newest(Topic::Inbox(user));
        self.accounts.extend(received.iter().map(|item| item.user));
        let boosts = received
            .iter()
            .filter(|item| item.kind == Kind::Record && Collection::of_key(&item.subject) == Some(Boost));
        let spreaders = boosts.map(|item| item.user).filter(|user| !names::is_remote(rows, *user));
        BTreeSet::from_iter(spreaders.chain([user])).into_iter().for_each(|user| self.add_followers(user, Hlc::ZERO));
        for row in
            self.newest(Topic::By(user)).iter().filter(|item| item.kind == Kind::Post).filter_map(|item| item.row(rows))
        {
            if let Some(PostRow { reply_to, extension, .. }) = PostRow::decode(&row)
                && let Some(federated) = &extension.federated
            {
                self.accounts.extend(reply_to.iter().chain(&extension.quote).map(|other| other.author));
                self.accounts.extend(&federated.mentions);
            }
        }
    }

    /// The accounts below an id, and where to continue. All lists are read as one, by descending id.
    fn page(self, after: Option<UserId>) -> (BTreeSet<UserId>, Option<UserId>) {
        let mut found = if after.is_none() { self.accounts } else { BTreeSet::new() };
        let mut runs = Vec::from_iter(self.lists.iter().map(|list| list.candidates(self.view.rows).descending(after)));
        let mut heads =
            BinaryHeap::from_iter(runs.iter_mut().enumerate().filter_map(|(index, run)| Some((run.next()?, index))));
        let mut scanned = 0;
        let mut last = None;
        while let Some((user, index)) = heads.pop() {
            if scanned >= SCANNED && last != Some(user) {
                return (found, last);
            }
            // Most candidates are local, which takes only one lookup to see.
            let is_reached = names::is_remote(self.view.rows, user) && self.lists[index].has(self.view, user);
            found.extend(is_reached.then_some(user));
            heads.extend(runs[index].next().map(|next| (next, index)));
            scanned += 1;
            last = Some(user);
        }
        (found, None)
    }
}

/// The inboxes that get an activity now or when the block of their domain ends, for the accounts after an id.
pub(crate) fn recipients(view: View<'_>, outgoing: &Outgoing, after: Option<UserId>) -> Page<Recipient> {
    let rows = view.rows;
    if present::current(rows, outgoing).is_empty() {
        return Page { items: Vec::new(), next: None };
    }
    let (accounts, next) = Reach::of(view.unbounded(), outgoing).page(after);
    let recipient = |user| {
        let actor = remote::actor(rows, user)?;
        let is_suspended = moderation::is_suspended(rows, user);
        let block = is_suspended.then(|| DomainBlock::of(rows, user)).flatten();
        if block.is_some_and(|block| corrects_later_object(rows, outgoing, block)) {
            return None;
        }
        if may_get(view, outgoing, user, || !is_suspended) {
            return Some(Recipient { inbox: actor.inbox, blocked: None });
        }
        let waits = block.is_some() && may_get(view, outgoing, user, || true);
        waits.then_some(Recipient { inbox: actor.inbox, blocked: Some((actor.uri, actor.handle)) })
    };
    let mut all = BTreeSet::from_iter(accounts.into_iter().filter_map(recipient));
    for (relay, inbox) in publishing_relays(rows).filter(|_| after.is_none() && is_for_relays(rows, outgoing)) {
        let is_allowed = may_get(view, outgoing, relay, || !moderation::is_suspended(rows, relay));
        all.extend(is_allowed.then_some(Recipient { inbox, blocked: None }));
    }
    Page { items: all.into_iter().collect(), next }
}

/// The actor and the inbox of each relay that gets the site's public posts.
pub(crate) fn publishing_relays(rows: &dyn Rows) -> impl Iterator<Item = (UserId, String)> {
    Ids::keys_of(rows, operator_id(), Collection::Relay).descending(None).filter_map(move |key| {
        let relay = remote::value(rows, operator_id(), Collection::Relay, &RecordKey::Id(key)).get::<Relay>()?;
        let inbox = relay.publish_to.filter(|_| relay.state == RelayState::Accepted)?;
        Some((remote_id(&relay.actor?), inbox))
    })
}

/// Relays get what the public timeline may show, and what takes that back.
fn is_for_relays(rows: &dyn Rows, Outgoing { actor, activity, visibility, to_followers, .. }: &Outgoing) -> bool {
    let is_public = if let Activity::Create(post) | Activity::Update(post) = activity {
        let post = posts::find(rows, post).and_then(|(_, row)| PostRow::decode(&row)?.into_post());
        post.is_some_and(|post| post.visibility() == Visibility::Public) && !moderation::is_silenced(rows, *actor)
    } else {
        *visibility == Some(Visibility::Public) || *activity == Activity::DeleteAccount
    };
    is_public && *to_followers
}

/// The suspension of an account, if the rule for its domain is the only reason.
#[derive(Clone, Copy)]
pub(crate) struct DomainBlock {
    pub(crate) at: Timestamp,
    /// When a gateway has confirmed that every host knows of it. Until then, a host that is cut off may still deliver.
    pub(crate) confirmed: Option<Hlc>,
}

impl DomainBlock {
    pub(crate) fn of(rows: &dyn Rows, user: UserId) -> Option<Self> {
        let last = |collection| records::last(rows, operator_id(), collection, &RecordKey::Account(user));
        let history = causes::History::load(rows, Collection::Suspend, user);
        let Cause { at, source, .. } = history.by_server().filter(|_| history.by_staff_since().is_none())?;
        let is_by_origin = || remote::profile(rows, user).is_some_and(|one| one.suspended.is_some());
        (history.writes.last()?.is_on && source == sanction::Source::Block && !is_by_origin()).then(|| {
            let confirmation =
                last(Collection::KnownSuspension).filter(|(_, row)| row.record.value.get() == Some(at.hlc));
            Self { at, confirmed: confirmation.map(|(at, _)| at.hlc) }
        })
    }

    /// Whether the host that made a write knew of it.
    fn precedes(self, write: Timestamp) -> bool {
        write.hlc > self.at.hlc && (write.origin == self.at.origin || self.confirmed.is_some_and(|at| write.hlc > at))
    }
}

/// Whether an activity corrects something that a blocked server never got. Leaving those out
/// bounds what waits for the end of a block by what existed around its start.
fn corrects_later_object(rows: &dyn Rows, Outgoing { actor, activity, .. }: &Outgoing, block: DomainBlock) -> bool {
    let is_later = |at: Timestamp| block.precedes(at);
    if let Activity::Update(post)
    | Activity::Delete(post)
    | Activity::Unpin(post)
    | Activity::RevokeQuote(post)
    | Activity::Forward(Forward { post, .. }, _) = activity
    {
        posts::request(rows, post).and_then(|row| Some(row.entries.first()?.timestamp())).is_none_or(is_later)
    } else if let Activity::Undo(id, toggle @ Toggle::Boost(_)) = activity {
        History::load(rows, *actor, toggle).start_of_undone(*id).is_some_and(is_later)
    } else {
        matches!(activity, Activity::UpdateProfile | Activity::Move | Activity::DeleteAccount)
            && View::of_all(rows).registration(*actor).is_some_and(|(registered, _)| is_later(registered))
    }
}

/// A blocked or suspended account gets nothing new, but its server must still remove what it has.
fn may_get(
    view: View<'_>,
    Outgoing { actor, activity, .. }: &Outgoing,
    user: UserId,
    is_active: impl Fn() -> bool,
) -> bool {
    let rows = view.rows;
    let viewer = Viewer::new(view, user);
    match activity {
        Activity::Create(post)
        | Activity::Update(post)
        | Activity::PollCounts(post)
        | Activity::QuoteRequest(post)
        | Activity::Toggle(_, Toggle::Boost(post)) => {
            is_active()
                && viewer.may_know_post(post)
                && !is_for_predecessor(rows, user, post)
                && !blocks::is_blocking(view.unbounded(), *actor, user)
        }
        Activity::Forward(Forward { post, is_delete, .. }, _) => {
            (*is_delete || is_active()) && remote::server_of(rows, user) != remote::server_of(rows, post.author)
        }
        // This site does not know who follows a remote account.
        Activity::RevokeQuote(post) if names::is_remote(rows, post.author) && is_for_followers(rows, post) => true,
        Activity::Delete(post) | Activity::RevokeQuote(post) | Activity::Undo(_, Toggle::Boost(post)) => {
            viewer.may_know_post(post) || has_left_since(rows, user, post.author, created(rows, post))
        }
        Activity::Reject | Activity::Undo(..) | Activity::Unpin(_) | Activity::DeleteAccount => true,
        Activity::Toggle(..)
        | Activity::Accept
        | Activity::Vote(_)
        | Activity::Pin(_)
        | Activity::UpdateProfile
        | Activity::Move
        | Activity::Report(_)
        | Activity::Decision(_) => is_active(),
    }
}

fn is_for_followers(rows: &dyn Rows, post: &PostId) -> bool {
    posts::restriction(rows, post).is_some_and(|restriction| restriction.visibility == Visibility::Private)
}

/// The timestamp of a post, also of a deleted one. No former follower has had a post that this host does not know.
fn created(rows: &dyn Rows, post: &PostId) -> Hlc {
    posts::request(rows, post).and_then(|row| Some(row.entries.first()?.hlc)).unwrap_or(Hlc(u64::MAX))
}

/// From when on a follower may have got the undone boost with this id.
///
/// A host that lagged may have sent a public boost to somebody who had left before. Of a restricted one, those must not learn.
fn boost_known_since(rows: &dyn Rows, actor: UserId, id: UserId, post: &PostId) -> Hlc {
    let key = RecordKey::Post(post.clone());
    match History::load(rows, actor, &Toggle::Boost(post.clone())).start_of_undone(id) {
        Some(start) if boosts::was_restricted(rows, actor, &key, start) => start.hlc,
        None if boosts::is_restricted(rows, actor, &key) => Hlc(u64::MAX),
        Some(_) | None => created(rows, post),
    }
}

/// Whether a restricted post predates the [restoration](crate::social::federation::restoration) of an account. If so, it may have been
/// meant for a previous owner of that account.
pub(crate) fn is_for_predecessor(rows: &dyn Rows, user: UserId, post: &PostId) -> bool {
    let returned = records::last(rows, user, Collection::Suspend, &RecordKey::Account(user));
    returned.is_some_and(|(at, _)| names::is_remote(rows, user) && user != post.author && created(rows, post) < at.hlc)
        && posts::restriction(rows, post).is_some()
}

fn has_left_since(rows: &dyn Rows, follower: UserId, followee: UserId, since: Hlc) -> bool {
    records::last(rows, followee, Collection::FormerFollower, &RecordKey::Account(follower))
        .is_some_and(|(at, _)| at.hlc > since)
}

/// The record, with its owner, that must accompany a write if that ends the follow of a remote account.
pub(crate) fn former_follower(rows: &dyn Rows, owner: UserId, record: &Record, now: Wall) -> Option<(UserId, Record)> {
    let (Collection::Follow, RecordKey::Account(followee), Value::Off) =
        (record.collection, &record.key, &record.value)
    else {
        return None;
    };
    let is_ending = names::is_remote(rows, owner) && Follows::new(View::of_all(rows)).is_following(owner, *followee);
    is_ending.then(|| {
        (
            *followee,
            Record { collection: Collection::FormerFollower, key: RecordKey::Account(owner), value: Value::of(&now) },
        )
    })
}
