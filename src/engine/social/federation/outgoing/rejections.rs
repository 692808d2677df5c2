//! Ends the follows of a remote account that staff have suspended, as late as possible.
//!
//! Bob and Cy are on one server, and follow Ann. That server gets her followers-only posts for Cy, and shows them to Bob
//! until it gets a `Reject` of his follow. No undo can restore that follow. So the `Reject` waits until such a post leaves
//! for his server, and then precedes it in the same transaction; or it waits for [`GRACE`].
//!
//! A blocked server gets no posts, so its follows stay.

use std::collections::BTreeSet;
use std::time::Duration;

use super::reach;
use crate::replica::rows::Rows;
use crate::social::context::Context;
use crate::social::moderation::causes::History;
use crate::social::tables::scan::Ids;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use crate::social::tables::{names, posts, records, remote};
use crate::social::{graph, moderation};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{DAY, Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Outgoing, Toggle};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::{Record, RecordKey, operator_id};

/// How long a suspended account's follows can be restored at most.
pub(crate) const GRACE: Duration = DAY;

/// A follow that ends.
pub(crate) struct Rejection {
    follower: UserId,
    followee: UserId,
}

impl Rejection {
    /// The records that end it, each with its owner.
    pub(crate) fn records(&self, rows: &dyn Rows, now: Wall) -> Vec<(UserId, Record)> {
        let removal = graph::removal(self.followee);
        reach::former_follower(rows, self.follower, &removal, now)
            .into_iter()
            .chain([(self.follower, removal)])
            .collect()
    }

    pub(crate) fn activity(&self, now: Wall) -> Outgoing {
        Outgoing::new(self.followee, Activity::Reject, vec![self.follower], now)
    }
}

/// The follows of a remote account, if a suspension that staff had imposed by a timestamp still holds.
pub(crate) fn overdue(view: View<'_>, user: UserId, at: Hlc) -> Vec<Rejection> {
    if suspended_since(view.rows, user).is_some_and(|since| since <= at) { follows_of(view, user) } else { Vec::new() }
}

/// The follows that must end before an entry, which has these activities.
pub(crate) fn before(cx: Context<'_>, entry: &Entry, activities: &[Outgoing]) -> Vec<Rejection> {
    let is_private = |Outgoing { activity, to_followers, .. }: &&Outgoing| match (activity, &entry.payload) {
        (Activity::Create(_), Payload::Post(post)) => post.visibility() == Visibility::Private,
        (Activity::Create(post) | Activity::Update(post) | Activity::Toggle(_, Toggle::Boost(post)), _) => {
            *to_followers && posts::restriction(cx.rows, post).is_some()
        }
        (_, _) => false,
    };
    activities.iter().find(is_private).map(|outgoing| exposed_to(cx.rows, outgoing)).unwrap_or_default()
}

/// Whether the server of `reader` would show a restricted post to an account that was suspended before it. That server had
/// no other follower then, or the follow would have ended.
pub(crate) fn would_expose(rows: &dyn Rows, post: &PostId, reader: UserId) -> bool {
    let is_private =
        posts::restriction(rows, post).is_some_and(|restriction| !restriction.recipients.contains(&reader));
    let written = || posts::find(rows, post).map(|(at, _)| at.hlc);
    is_private
        && waiting(rows, post.author)
            .any(|(user, since)| Some(since) < written() && server(rows, user) == server(rows, reader))
}

/// The suspended followers on the servers that get an activity.
fn exposed_to(rows: &dyn Rows, Outgoing { actor, to, .. }: &Outgoing) -> Vec<Rejection> {
    let mut exposed = Vec::from_iter(waiting(rows, *actor).map(|(user, _)| user));
    if !exposed.is_empty() {
        let max = limits::FEDERATION_ACCOUNTS_SCANNED;
        let readers = followers(rows, *actor).descending(None).chain(to.iter().copied());
        let readers = Vec::from_iter(readers.filter(|user| !moderation::is_suspended(rows, *user)).take(max));
        let servers = BTreeSet::from_iter(readers.iter().map(|user| server(rows, *user)));
        // With more followers than one write may read, every server counts as reached.
        exposed.retain(|user| readers.len() == max || servers.contains(&server(rows, *user)));
    }
    exposed.into_iter().map(|follower| Rejection { follower, followee: *actor }).collect()
}

/// An account's remote followers that staff have suspended, and since when.
fn waiting(rows: &dyn Rows, followee: UserId) -> impl Iterator<Item = (UserId, Hlc)> {
    let candidates = followers(rows, followee).joined(Ids::keys_of(rows, operator_id(), Collection::Suspend), None);
    candidates.filter_map(|user| Some((user, suspended_since(rows, user)?)))
}

fn followers(rows: &dyn Rows, followee: UserId) -> Ids<'_> {
    Ids::owners_of(rows, Collection::Follow, &RecordKey::Account(followee))
}

fn suspended_since(rows: &dyn Rows, user: UserId) -> Option<Hlc> {
    let is_suspended = records::is_on(rows, operator_id(), Collection::Suspend, &RecordKey::Account(user));
    (is_suspended && names::is_remote(rows, user))
        .then(|| History::load(rows, Collection::Suspend, user))?
        .by_staff_since()
}

fn follows_of(view: View<'_>, follower: UserId) -> Vec<Rejection> {
    let followees = view.accounts_on(follower, Collection::Follow).into_iter();
    followees.map(|(followee, _)| Rejection { follower, followee }).collect()
}

/// The host and port of a remote account's inbox.
fn server(rows: &dyn Rows, user: UserId) -> Option<String> {
    remote::actor(rows, user)?.inbox.split('/').nth(2).map(str::to_owned)
}
