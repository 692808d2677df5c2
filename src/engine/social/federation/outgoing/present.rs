//! Compares a queued activity with the present state, so that the order of deliveries does not decide the result.
//!
//! Ann likes Bob's post, and the `Like` waits at a host that is cut off. She undoes it at another, and the `Undo` is delivered.
//! Most servers believe whichever arrives last, so the late `Like` would stand there for good. [`current`] finds that the like
//! is off, and nothing is sent. A rejected delivery or a change of the sending gateway can reorder activities in the same way.
//!
//! The invariant is that each attempt ends with what is true at that time:
//!
//! | queued | the toggle is now | sent |
//! |---|---|---|
//! | follow, like, boost | undone | nothing |
//! | block | undone | a `Reject`, because the block has ended or refused a follow |
//! | undo of a follow | on again | nothing, so that an approval is not lost; to another Gaggle, the new follow |
//! | undo of a boost | on again | the undo: it names its boost, and also goes to former followers |
//! | any other undo | on again | the undo, because some servers keep a toggle for each id, and then the new toggle |
//!
//! An `Accept`, a `Reject`, a pin and an unpin are sent only while they hold. Another Gaggle also gets a `Reject` that a
//! new request has followed. That may be the repeat of a follow which it still takes for approved.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use crate::replica::keys::Timestamp;
use crate::replica::rows::Rows;
use crate::social::federation::is_at_gaggle;
use crate::social::tables::follows::Follows;
use crate::social::tables::posts;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::view::View;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Outgoing, Toggle};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, key_of};

type Write = (Timestamp, RecordRow);

/// The toggle that a record holds, and the account that it concerns.
pub(crate) fn toggle_of(record: &Record) -> Option<(Toggle, UserId)> {
    match (record.collection, &record.key) {
        (Collection::Follow, RecordKey::Account(user)) => Some((Toggle::Follow(*user), *user)),
        (Collection::Block, RecordKey::Account(user)) => Some((Toggle::Block(*user), *user)),
        (Collection::Like, RecordKey::Post(post)) => Some((Toggle::Like(post.clone()), post.author)),
        (Collection::Boost, RecordKey::Post(post)) => Some((Toggle::Boost(post.clone()), post.author)),
        (_, _) => None,
    }
}

fn id_of((_, row): &Write) -> UserId {
    key_of(row.cause.request.as_str())
}

/// The latest writes of a local account's toggle.
pub(crate) struct History<'a> {
    toggle: &'a Toggle,
    /// Those since it was last off, the newest first.
    live: Vec<Write>,
    /// The earlier ones, the newest first.
    ended: Vec<Write>,
}

impl<'a> History<'a> {
    pub(crate) fn load(rows: &dyn Rows, owner: UserId, toggle: &'a Toggle) -> Self {
        let subject = match toggle {
            Toggle::Follow(user) => RecordKey::Account(*user).subject(Collection::Follow),
            Toggle::Block(user) => RecordKey::Account(*user).subject(Collection::Block),
            Toggle::Like(post) => RecordKey::Post(post.clone()).subject(Collection::Like),
            Toggle::Boost(post) => RecordKey::Post(post.clone()).subject(Collection::Boost),
        };
        let mut live = records::newest_writes(rows, owner, &subject, limits::HOSTS_MAX * limits::ACT_REPEATS_MAX);
        let ended = live.split_off(live.iter().take_while(|(_, row)| row.is_on()).count());
        Self { toggle, live, ended }
    }

    /// Each repeat of a follow has a new id. Under its old id, it would not outlast an undo from the other side of a
    /// partition. The other toggles keep the id of their first write.
    fn renews_id(&self) -> bool {
        matches!(self.toggle, Toggle::Follow(_))
    }

    /// The activity that is in effect, if the toggle is on.
    fn in_effect(&self) -> Option<Activity> {
        let write = if self.renews_id() { self.live.first() } else { self.live.last() }?;
        Some(Activity::Toggle(id_of(write), self.toggle.clone()))
    }

    /// The activity of a new write that turns the toggle on. `id` is the key of its request.
    pub(crate) fn turn_on(&self, id: UserId) -> Activity {
        self.in_effect().filter(|_| !self.renews_id()).unwrap_or_else(|| Activity::Toggle(id, self.toggle.clone()))
    }

    /// The undo of each id under which the toggle may be in effect at other servers, the oldest first.
    pub(crate) fn undo_all(&self) -> Vec<Activity> {
        // Each side of a partition may have taken its own write for the first.
        let mut origins = BTreeSet::new();
        let sent =
            Vec::from_iter(self.live.iter().rev().filter(|(at, _)| origins.insert(at.origin) || self.renews_id()));
        let latest = sent.iter().skip(sent.len().saturating_sub(limits::UNDONE_IDS_MAX));
        latest.map(|write| Activity::Undo(id_of(write), self.toggle.clone())).collect()
    }

    /// The activities of a new write that turns the toggle off. Another host may have sent what this one does not know.
    pub(crate) fn turn_off(&self, id: UserId) -> Vec<Activity> {
        let last = self.ended.iter().find(|(_, row)| row.is_on());
        if self.live.is_empty() {
            vec![Activity::Undo(last.map_or(id, id_of), self.toggle.clone())]
        } else {
            self.undo_all()
        }
    }

    /// When the activity with this id was written, if it has been undone since.
    pub(crate) fn start_of_undone(&self, id: UserId) -> Option<Timestamp> {
        self.ended.iter().find(|write| id_of(write) == id).map(|(at, _)| *at)
    }

    /// What corrects other servers if a merge has put writes before one that was `held`. Each side has then sent its own.
    pub(crate) fn corrections(&self, held: &VersionVector) -> Vec<Activity> {
        let is_new = |(at, row): &&Write| held.get(at.origin) < row.cause.entries.seq;
        let all = self.live.iter().chain(&self.ended);
        let overtaken =
            Vec::from_iter(all.skip_while(is_new).filter(is_new).filter(|write| self.ended.contains(write)));
        let undone = overtaken.iter().filter(|(_, row)| row.is_on()).take(limits::UNDONE_IDS_MAX);
        let undos = undone.map(|write| Activity::Undo(id_of(write), self.toggle.clone()));
        undos.chain(self.in_effect().filter(|_| !overtaken.is_empty())).collect()
    }
}

/// Whether a post is known to be deleted or removed, as opposed to unknown or hidden.
pub(crate) fn is_gone(rows: &dyn Rows, post: &PostId) -> bool {
    posts::request(rows, post).is_some_and(|row| row.revisions.iter().any(|known| known.change.is_delete()))
        || records::has_owner(rows, Collection::Remove, &RecordKey::Post(post.clone()))
}

/// What must be sent now in place of a queued activity.
pub(crate) fn current(
    rows: &dyn Rows,
    Outgoing { actor, activity, to, to_followers, visibility, .. }: &Outgoing,
) -> Vec<Activity> {
    let follows = || Follows::new(View::of_all(rows));
    // A decision names the latest request, and a waiting `Reject` is older than that.
    let is_rejected = |user: &UserId| {
        follows().requested_at(*user, *actor).is_none()
            || (follows().is_pending(*user, *actor) && is_at_gaggle(rows, *user))
    };
    let is_pinned = |post: &PostId| records::is_on(rows, *actor, Collection::Pin, &RecordKey::Post(post.clone()));
    let holds = match activity {
        Activity::Toggle(id, toggle) => {
            let history = History::load(rows, *actor, toggle);
            let holds = !history.live.is_empty() && history.start_of_undone(*id).is_none();
            if !holds && matches!(toggle, Toggle::Block(_)) && to.iter().all(is_rejected) {
                return vec![Activity::Reject];
            }
            holds
        }
        Activity::Undo(_, Toggle::Boost(_)) => true,
        Activity::Undo(_, toggle) => match History::load(rows, *actor, toggle).in_effect() {
            Some(again) if !matches!(toggle, Toggle::Follow(_)) => return vec![activity.clone(), again],
            Some(again) if to.iter().any(|user| is_at_gaggle(rows, *user)) => return vec![again],
            again => again.is_none(),
        },
        Activity::Accept => to.iter().all(|user| follows().is_following(*user, *actor)),
        // A gateway queues this for a fetcher whenever it no longer finds the post.
        Activity::Delete(post) if !to_followers && visibility.is_some_and(|one| !one.is_restricted()) => {
            is_gone(rows, post)
        }
        Activity::Reject => to.iter().all(is_rejected),
        Activity::Pin(post) => is_pinned(post),
        Activity::Unpin(post) => !is_pinned(post),
        // These are final, or their content is read when they are sent.
        Activity::Create(_)
        | Activity::Update(_)
        | Activity::Delete(_)
        | Activity::Vote(_)
        | Activity::UpdateProfile
        | Activity::Move
        | Activity::DeleteAccount
        | Activity::Report(_)
        | Activity::PollCounts(_)
        | Activity::QuoteRequest(_)
        | Activity::Decision(_)
        | Activity::Forward(..)
        | Activity::RevokeQuote(_) => true,
    };
    Vec::from_iter(holds.then(|| activity.clone()))
}
