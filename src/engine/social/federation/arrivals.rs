//! Distinguishes a retried activity from a new one with the same id, by the times at which it and its undo arrived.
//!
//! Most servers give each activity a new id. Some derive it from the two accounts, so that a follow after an unfollow has
//! the id of the first. Nothing in such an activity differs from a retry. It counts as new if its toggle has ended since it
//! last arrived, or if that was over [`limits::ACTIVITY_RETRY_WINDOW`] ago: a server retries soon if it has lost our response.
//!
//! Another Gaggle reuses no id, so its undo is final.
//!
//! For eight days, an `Undo` stands in for an activity that has never arrived. An id is rejected if it names another
//! object than before, or has counted 32 times within the retention.

#[cfg(test)]
mod tests;

use super::is_at_gaggle;
use crate::replica::keys;
use crate::replica::request_age;
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::social::tables::calendar;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::activity_id::Purpose;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::is_of_gaggle;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::key_of;

/// A stored request with its id.
pub(crate) type Stored = (RequestId, RequestRow<Payload>);

/// How an arrival is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// As a write of its toggle.
    Write,
    /// As a request without an effect.
    Marker,
}

/// The requests of one account for one key.
pub(crate) struct Arrivals<'a> {
    rows: &'a dyn Rows,
    user: UserId,
    key: UserId,
    /// Each list is in the order of arrival.
    activities: Vec<Stored>,
    undos: Vec<Stored>,
}

impl<'a> Arrivals<'a> {
    pub(crate) fn load(rows: &'a dyn Rows, user: UserId, key: UserId) -> Self {
        let [activities, undos] = [Purpose::Activity, Purpose::Undo].map(|purpose| {
            let first = purpose.id(key);
            let repeats = purpose.prefix_of_repeats(key, user).into_bytes();
            let mut found = Vec::from_iter(RequestRow::<Payload>::get(rows, user, &first).map(|row| (first, row)));
            rows.ascend(Table::Requests, &repeats, &keys::end(&repeats), &mut |key, row| {
                let id = keys::parse_request(key).filter(|(owner, _)| *owner == user);
                found.extend(id.map(|(_, id)| id).zip(rows::decode(row)));
                Walk::On
            });
            found.sort_by_key(|(_, row)| row.entries.first().map(|entry| entry.timestamp()));
            found
        });
        Self { rows, user, key, activities, undos }
    }

    /// The stored activities or undos, the oldest first.
    pub(crate) fn of(&self, purpose: Purpose) -> &[Stored] {
        if purpose == Purpose::Undo { &self.undos } else { &self.activities }
    }

    /// The subjects of the records that they have written.
    pub(crate) fn subjects(&self) -> impl Iterator<Item = &[u8]> {
        self.activities.iter().chain(&self.undos).map(|(_, row)| &row.subject[..])
    }

    /// The timestamps of all arrivals. Each side of a partition may have stored one under the same request id.
    fn times(&self, purpose: Purpose) -> Vec<Hlc> {
        let mut all = Vec::from_iter(self.of(purpose).iter().flat_map(|(_, row)| &row.entries).map(|entry| entry.hlc));
        all.sort_unstable();
        all
    }

    /// When the last undo arrived.
    pub(crate) fn last_undo(&self) -> Option<Hlc> {
        // Version 11 stored an early undo under the id of its activity.
        let has_rival = |(_, row): &&Stored| row.entries.windows(2).any(|pair| pair[0].content != pair[1].content);
        let rival = || Some(self.activities.first().filter(has_rival)?.1.entries.last()?.hlc);
        self.times(Purpose::Undo).pop().or_else(rival)
    }

    /// Whether the activity is undone, and no further arrival can change that.
    pub(crate) fn is_undone_for_good(&self) -> bool {
        !self.undos.is_empty() && is_at_gaggle(self.rows, self.user)
    }

    /// Whether the latest activity is undone. If none has arrived: whether one that arrives at `now` is.
    pub(crate) fn is_undone(&self, now: Wall) -> bool {
        let Some(undo) = self.last_undo() else { return false };
        if self.is_undone_for_good() {
            return true;
        }
        let first_ids = [Form::Write, Form::Marker].map(|form| self.first_id(Purpose::Activity, form));
        // A retry is never stored under a further id.
        let is_renewal = |(id, row): &Stored| {
            !first_ids.contains(id) && !is_marker(&row.subject) && row.entries.iter().any(|entry| entry.hlc > undo)
        };
        if self.activities.iter().any(is_renewal) {
            return false;
        }
        let calendar = calendar::load(self.rows);
        let times = self.times(Purpose::Activity);
        let is_retry = |first: Hlc, next: Hlc| is_within_window(calendar.date(first), calendar.date(next));
        let latest = times.iter().copied().reduce(|first, next| if is_retry(first, next) { first } else { next });
        // An undo overtakes an activity only if no attempt to deliver that has succeeded, and those end after a week.
        let is_first = latest == times.first().copied() && self.activities.iter().all(|(id, _)| first_ids.contains(id));
        let is_overtaken = calendar.date(undo) >= request_age::horizon(latest.map_or(now, |at| calendar.date(at)));
        latest.is_some_and(|at| at <= undo) || (is_first && is_overtaken)
    }

    /// Whether an activity that arrives at `now` only repeats the last one.
    pub(crate) fn is_retry(&self, now: Wall) -> bool {
        let last = self.times(Purpose::Activity).pop();
        last.is_some_and(|last| is_within_window(calendar::load(self.rows).date(last), now))
    }

    /// Whether an activity whose toggle is off starts it again, however soon it arrives. One that its undo has overtaken
    /// does not. Another Gaggle reuses no id, and repeats only a toggle that the undo of an earlier one may have ended.
    pub(crate) fn may_renew(&self, uri: &str, collection: Collection, now: Wall) -> bool {
        let is_overtaken = self.is_undone(now) && self.times(Purpose::Activity).pop() > self.last_undo();
        !is_overtaken && (!is_of_gaggle(uri) || (collection != Collection::Follow && self.undos.is_empty()))
    }

    /// Whether a further undo is stored. It may be meant for an activity that only another host knows so far.
    pub(crate) fn takes_undo(&self) -> bool {
        self.undos.len() < limits::ACTIVITY_REPEATS_MAX || self.times(Purpose::Activity).pop() > self.last_undo()
    }

    /// Whether any of these requests has written another toggle. One key must not tie many records together, because
    /// each arrival settles them all.
    pub(crate) fn has_other_toggle(&self, purpose: Purpose, subject: &[u8]) -> bool {
        self.of(purpose).iter().any(|(_, row)| !is_marker(&row.subject) && row.subject != subject)
    }

    /// The id of the last stored request, for an arrival that adds nothing. Its acknowledgement waits for that request.
    pub(crate) fn last_id(&self, purpose: Purpose) -> Option<RequestId> {
        self.of(purpose).last().map(|(id, _)| id.clone())
    }

    /// The request id for a further arrival. Hosts that know the same arrivals choose the same.
    ///
    /// A marker never has the id of a write, because of two requests with different lifetimes the merge keeps only one.
    pub(crate) fn next_id(&self, purpose: Purpose, form: Form) -> RequestId {
        let mut id = self.last_id(purpose).unwrap_or_else(|| self.first_id(purpose, form));
        while self.of(purpose).iter().any(|(used, _)| *used == id) {
            id = purpose.repeated(self.key, self.user, key_of(rows::encode(&(&id, form == Form::Marker))));
        }
        id
    }

    fn first_id(&self, purpose: Purpose, form: Form) -> RequestId {
        match form {
            Form::Write => purpose.id(self.key),
            Form::Marker => purpose.repeated(self.key, self.user, UserId::NOBODY),
        }
    }
}

fn is_within_window(first: Wall, next: Wall) -> bool {
    next.0.saturating_sub(first.0) <= micros(limits::ACTIVITY_RETRY_WINDOW)
}

/// Whether a request with this subject only says that something has arrived.
pub(crate) fn is_marker(subject: &[u8]) -> bool {
    subject.first() == Some(&(Collection::FollowActivity as u8))
}
