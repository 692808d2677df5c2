//! A sanction is a set of causes, and holds while any of them does.
//!
//! The admin blocks Bob's server, and a bulk action suspends him too. The end of the block, or the undo of the action, must
//! leave him suspended; both together must restore him, in either order, even on different sides of a partition.
//!
//! So each write of the toggle is a [`Step`], compaction keeps them all, and [`History::causes`] replays them by timestamp.
//! It depends on nothing else, so hosts with the same writes agree. Reads use only the toggle, which
//! [`settle`](crate::social::admin::sanctions::settle) keeps equal to the result. A model test checks that.

use std::collections::BTreeSet;

use crate::replica::keys::Timestamp;
use crate::replica::rows::Rows;
use crate::social::tables::records;
use crate::social::tables::scan::Ids;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::credentials::derived_id;
use gaggle_protocol::model::users::sanction::{Source, Step};
use gaggle_protocol::model::users::strike::Strike;

/// The collections that have causes.
pub(crate) const SANCTIONS: [Collection; 2] = [Collection::Suspend, Collection::Silence];
/// The newest writes that are replayed. Another server adds none while staff suspend its account, so it displaces no cause.
const WRITES_MAX: usize = 1_000;

/// A write of a sanction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Write {
    pub(crate) at: Timestamp,
    /// The hash of its request id.
    pub(crate) key: UserId,
    pub(crate) step: Step,
    pub(crate) is_on: bool,
}

/// One reason for a sanction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cause {
    pub(crate) at: Timestamp,
    /// The key of the write that has added it.
    pub(crate) key: UserId,
    pub(crate) source: Source,
}

/// The writes of one sanction of one account.
pub(crate) struct History {
    collection: Collection,
    user: UserId,
    /// The oldest comes first.
    pub(crate) writes: Vec<Write>,
}

impl History {
    pub(crate) fn load(rows: &dyn Rows, collection: Collection, user: UserId) -> Self {
        let stored =
            records::newest_writes(rows, operator_id(), &RecordKey::Account(user).subject(collection), WRITES_MAX);
        let mut writes = Vec::from_iter(stored.into_iter().rev().map(|(at, row)| {
            let id = &row.cause.request;
            Write { at, key: key_of(id.as_str()), step: Step::of(id, row.is_on()), is_on: row.is_on() }
        }));
        // A bulk action lifts only what holds, so an earlier release has compacted the decision before this one.
        if let Some(&Write { at, key, step: Step::Lift(Source::Bulk(_)), .. }) = writes.first() {
            let at = Timestamp { hlc: Hlc::ZERO, ..at };
            let step = Step::Impose(Source::Decision);
            writes.insert(0, Write { at, key: key_of(key.0), step, is_on: true });
        }
        Self { collection, user, writes }
    }

    /// The writes that no undo or appeal has taken back.
    pub(crate) fn unrevoked(&self) -> impl DoubleEndedIterator<Item = Write> {
        let target = |write: &Write| if let Step::Revoke(key) = write.step { Some(key) } else { None };
        let revoked = BTreeSet::from_iter(self.writes.iter().filter_map(target));
        self.writes.iter().copied().filter(move |write| !revoked.contains(&write.key))
    }

    /// The causes that hold, the oldest first.
    pub(crate) fn causes(&self) -> Vec<Cause> {
        let mut causes = Vec::new();
        for Write { at, key, step, .. } in self.unrevoked() {
            let cause = |source| Cause { at, key, source };
            match step {
                Step::Impose(source) => causes.push(cause(source)),
                Step::Lift(_) => causes.retain(|cause| !cause.source.is_staff()),
                Step::Unblock => causes.retain(|cause| cause.source.is_staff()),
                Step::Reset(source) => causes = Vec::from_iter(source.map(cause)),
                Step::Revoke(_) | Step::Derive => {}
            }
        }
        causes
    }

    /// The value that the toggle must have.
    pub(crate) fn value(&self) -> Value {
        if self.causes().is_empty() { Value::Off } else { Value::On }
    }

    /// The timestamp of the oldest cause by staff that holds.
    pub(crate) fn by_staff_since(&self) -> Option<Hlc> {
        self.causes().into_iter().find(|cause| cause.source.is_staff()).map(|cause| cause.at.hlc)
    }

    /// The cause that a block or the account's server has added.
    pub(crate) fn by_server(&self) -> Option<Cause> {
        self.causes().into_iter().rfind(|cause| !cause.source.is_staff())
    }

    /// The write that a strike with this timestamp explains. A strike directly follows its sanction.
    pub(crate) fn explained_by(&self, strike: Hlc) -> Option<Write> {
        let is_by_staff = |write: &Write| matches!(write.step, Step::Impose(source) if source.is_staff());
        self.writes.iter().copied().rfind(|write| write.at.hlc <= strike && is_by_staff(write))
    }

    /// The key of each strike of this sanction, with that of the write that it explains.
    pub(crate) fn strikes(&self, rows: &dyn Rows) -> Vec<(UserId, UserId)> {
        let load = |key| {
            let (at, row) = records::last(rows, operator_id(), Collection::Strike, &RecordKey::Id(key))?;
            let strike = row.record.value.get::<Strike>()?;
            let is_own = strike.sanction(strike.account) == Some((self.collection, RecordKey::Account(self.user)));
            Some((key, self.explained_by(at.hlc).filter(|_| is_own)?.key))
        };
        strike_keys(rows, Collection::Strike, self.user).filter_map(load).collect()
    }

    /// Whether any cause that holds has a strike.
    pub(crate) fn is_explained(&self, rows: &dyn Rows) -> bool {
        let causes = self.causes();
        self.strikes(rows).iter().any(|(_, write)| causes.iter().any(|cause| cause.key == *write))
    }

    /// Takes a write back, and returns the id and the value with which that is stored. Hosts that agree make one request.
    pub(crate) fn revoke(&mut self, write: Write) -> (RequestId, Value) {
        let step = Step::Revoke(write.key);
        self.writes.push(Write { key: UserId::NOBODY, step, ..write });
        let value = self.value();
        (step.request_id(&derived_id(if value == Value::On { "on" } else { "off" }, self.user)), value)
    }
}

/// The keys of an account's strikes or appeals. They [start](Strike::key) with the first half of its id.
pub(crate) fn strike_keys(rows: &dyn Rows, of: Collection, user: UserId) -> impl Iterator<Item = UserId> {
    let mut end = user;
    end.0[8..].fill(u8::MAX);
    Ids::keys_of(rows, operator_id(), of).descending(Some(end)).take_while(move |key| key.0[..8] == user.0[..8])
}
