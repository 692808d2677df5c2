//! Writes that are committed locally, and wait for copies on other hosts before they are acknowledged.

use std::collections::BTreeMap;

use crate::mesh::replication::replica_progress::ReplicaProgress;
use crate::mesh::share::Share;
use crate::wire::client::Outcome;
use gaggle_base::id::{ClientId, EntryId, Seq, UserId, VersionVector};
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::requests::accepted::Accepted;

/// A committed write whose client has no response yet.
#[derive(Debug)]
pub(crate) struct PendingAck {
    pub(crate) client: ClientId,
    /// The request's number.
    pub(crate) number: u64,
    pub(crate) accepted: Accepted,
    pub(crate) level: AckLevel,
    /// Whether it is an app's act.
    pub(crate) is_act: bool,
    /// The rest of the response, if the write is a command.
    pub(crate) result: Option<PendingResult>,
}

/// The outcome of a command, and for whom its query is evaluated.
#[derive(Debug)]
pub(crate) struct PendingResult {
    /// The hash of the caller's key.
    pub(crate) reader: UserId,
    pub(crate) share: Share,
    pub(crate) with_accounts: bool,
    pub(crate) outcome: Box<Outcome>,
}

/// The pending acknowledgements by entry. An entry has several if its request was retried.
#[derive(Debug, Default)]
pub(crate) struct PendingAcks {
    acks: BTreeMap<EntryId, Vec<PendingAck>>,
    count: usize,
}

impl PendingAcks {
    pub(crate) fn len(&self) -> usize {
        self.count
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(crate) fn insert(&mut self, ack: PendingAck) {
        self.acks.entry(ack.accepted.entry).or_default().push(ack);
        self.count += 1;
    }

    /// Removes and returns the writes within `upto` that have enough copies.
    pub(crate) fn take_acknowledged(&mut self, upto: &VersionVector, progress: &ReplicaProgress) -> Vec<PendingAck> {
        self.take(upto, |ack| progress.is_acknowledged(ack.accepted.entry, ack.level))
    }

    /// Removes and returns all writes within `upto`, however many copies they have.
    pub(crate) fn take_upto(&mut self, upto: &VersionVector) -> Vec<PendingAck> {
        self.take(upto, |_| true)
    }

    fn take(&mut self, upto: &VersionVector, mut is_taken: impl FnMut(&PendingAck) -> bool) -> Vec<PendingAck> {
        let mut taken = Vec::new();
        if self.is_empty() {
            return taken;
        }

        for (origin, seq) in upto.iter() {
            let range = EntryId { origin, seq: Seq::ZERO }..=EntryId { origin, seq };
            for acks in self.acks.range_mut(range).map(|(_, acks)| acks) {
                taken.extend(acks.extract_if(.., |ack| is_taken(ack)));
            }
        }

        if !taken.is_empty() {
            self.count -= taken.len();
            self.acks.retain(|_, acks| !acks.is_empty());
        }
        taken
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &PendingAck> {
        self.acks.values().flatten()
    }

    pub(crate) fn check_invariants(&self) {
        assert_eq!(self.count, self.acks.values().map(Vec::len).sum::<usize>());
    }
}
