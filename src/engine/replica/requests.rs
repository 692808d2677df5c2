//! The table of requests: all that is known about each `(user, request id)`. Every other merged row derives from it.
//!
//! Several entries may carry one request: a retry that two hosts accepted while they could not reach each other. The
//! entry with the smallest timestamp has the effect. The row of the effect also names all of them, so a reader can
//! decide from that row alone whether the effect is visible yet.

use serde::{Deserialize, Serialize};

use crate::replica::entry::{self, Entry};
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::{Carrier, Carriers, Cause, Effect, Known, KnownRevision, Lifetime, Payload};
use crate::replica::rows::{self, Rows, Table};
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_base::time::Hlc;

/// A row of the table of requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct RequestRow<P: Payload> {
    /// The kind of the first entry.
    pub(crate) kind: P::Kind,
    /// The subject of the first entry.
    pub(crate) subject: Vec<u8>,
    /// Every known entry with this id, by timestamp. Empty if only revisions have arrived so far.
    pub(crate) entries: Vec<Carrier>,
    /// The revisions of the effect, by timestamp.
    pub(crate) revisions: Vec<KnownRevision<P::Change>>,
    /// The payload of the first entry. Stored only if there are revisions; otherwise the row of the effect has it.
    pub(crate) payload: Option<P>,
}

/// The payload of an entry is no longer known: one id was used for two different requests, and the log is truncated.
#[derive(Debug)]
pub(crate) struct Unknown;

impl<P: Payload> RequestRow<P> {
    /// Reads the row of a request.
    pub(crate) fn get(rows: &dyn Rows, user: UserId, id: &RequestId) -> Option<Self> {
        rows::decode(&rows.get(Table::Requests, &keys::request(user, id))?)
    }

    /// What one entry says about its request.
    pub(crate) fn of(entry: &Entry<P>) -> Self {
        let payload = entry.payload.clone();
        let kind = payload.kind();
        let subject = payload.subject();
        Self { kind, subject, entries: vec![entry::carrier(entry)], revisions: Vec::new(), payload: Some(payload) }
    }

    /// What revisions say about a request whose own entry is not known.
    pub(crate) fn of_revisions(revisions: Vec<KnownRevision<P::Change>>) -> Self {
        Self { kind: P::EXPIRING, subject: Vec::new(), entries: Vec::new(), revisions, payload: None }
    }

    pub(crate) fn lifetime(&self) -> Lifetime {
        P::lifetime(self.kind, &self.subject)
    }

    /// Whether a trim removes this row once its id is old.
    pub(crate) fn is_forgettable(&self) -> bool {
        self.lifetime() != Lifetime::Permanent
    }

    /// Whether a revision deletes the effect.
    pub(crate) fn is_deleted(&self) -> bool {
        self.revisions.iter().any(|revision| P::is_delete(&revision.change))
    }

    pub(crate) fn known(&self) -> Known<'_, P> {
        (&self.entries, &self.revisions)
    }

    /// The entries that carry the request or one of its revisions.
    pub(crate) fn carriers(&self) -> impl Iterator<Item = &Carrier> {
        self.entries.iter().chain(self.revisions.iter().map(|revision| &revision.entry))
    }

    /// Identifies the effect of the first entry.
    pub(crate) fn first_effect(&self, user: UserId) -> Option<Effect<'_, P::Kind>> {
        Some(Effect { user, kind: self.kind, subject: &self.subject, at: self.entries.first()?.timestamp() })
    }

    /// The row with the payload of its first entry, if that is still stored.
    pub(crate) fn with_payload(mut self, rows: &dyn Rows, user: UserId) -> Self {
        if self.payload.is_none()
            && let Some((table, key)) = self.first_effect(user).map(|effect| P::locate(&effect))
        {
            self.payload = rows.get(table, &key).and_then(|row| P::from_row(self.kind, &row));
        }
        self
    }

    /// Merges two rows of one request: the union of their entries and revisions, with the payload of the earliest
    /// entry.
    pub(crate) fn union(mut self, other: Self) -> Self {
        let is_first = match (self.entries.first(), other.entries.first()) {
            (Some(own), Some(others)) => own <= others,
            (own, others) => own.is_some() || others.is_none(),
        };
        let same = self.entries.first() == other.entries.first();

        self.entries.extend(other.entries);
        self.entries.sort_unstable();
        self.entries.dedup();
        self.revisions.extend(other.revisions);
        self.revisions.sort_unstable();
        self.revisions.dedup();

        if !is_first {
            self.kind = other.kind;
            self.subject = other.subject;
            self.payload = other.payload;
        } else if same {
            self.payload = self.payload.or(other.payload);
        }
        self
    }

    /// Drops the content that a trim or a delete removed. It never comes back.
    pub(crate) fn without_gone(mut self, trim: Hlc) -> Self {
        let is_old = self.entries.first().is_some_and(|first| first.hlc < trim);
        if self.is_deleted() || (is_old && self.lifetime() == Lifetime::Expiring) {
            self.revisions.retain(|revision| P::is_delete(&revision.change));
            self.payload = None;
        }
        self
    }

    /// The revisions that count, the oldest first. A retried revision counts once, at its first timestamp.
    pub(crate) fn distinct_revisions(&self) -> impl Iterator<Item = &KnownRevision<P::Change>> {
        let is_first = |(at, revision): &(usize, &KnownRevision<P::Change>)| {
            self.revisions[..*at].iter().all(|earlier| earlier.request != revision.request)
        };
        self.revisions.iter().enumerate().filter(is_first).map(|(_, revision)| revision)
    }

    /// The current effect: the payload of the first entry after all revisions.
    pub(crate) fn effect(&self) -> Option<P> {
        let first = self.payload.clone()?;
        Some(self.distinct_revisions().fold(first, |payload, revision| payload.revised(&revision.change)))
    }

    /// Where the effect comes from.
    pub(crate) fn cause(&self, request: &RequestId) -> Option<Cause> {
        let (first, others) = self.entries.split_first()?;
        let entries = Carriers { seq: first.seq, also: others.iter().map(Carrier::id).collect() };
        Some(Cause { entries, request: request.clone(), revised: !self.revisions.is_empty() })
    }

    /// The row as it would be with only the entries that this vector holds.
    pub(crate) fn held_in(self, rows: &dyn Rows, vector: &VersionVector) -> Result<Option<Self>, Unknown> {
        self.retained(rows, |entry| vector.holds(entry.id()))
    }

    /// The row as it would be with only these entries.
    pub(crate) fn retained(
        mut self,
        rows: &dyn Rows,
        is_kept: impl Fn(&Carrier) -> bool,
    ) -> Result<Option<Self>, Unknown> {
        let before = self.entries.first().map(|first| first.content);
        self.entries.retain(&is_kept);
        self.revisions.retain(|revision| is_kept(&revision.entry));

        let Some(first) = self.entries.first() else {
            return Ok((!self.revisions.is_empty()).then(|| Self::of_revisions(self.revisions)));
        };

        // The row has only the payload of its former first entry. If the new one differs, the log must supply it.
        if Some(first.content) != before {
            let bytes = rows.get(Table::Log, &keys::log(first.id())).ok_or(Unknown)?;
            let payload = entry::decode::<P>(&bytes).map_err(|_| Unknown)?.payload;
            self.kind = payload.kind();
            self.subject = payload.subject();
            self.payload = Some(payload);
        }
        Ok(Some(self))
    }

    /// The smallest timestamp of the entries that this vector holds.
    pub(crate) fn first_in(&self, vector: &VersionVector) -> Option<Timestamp> {
        self.entries.iter().filter(|entry| vector.holds(entry.id())).map(Carrier::timestamp).min()
    }
}
