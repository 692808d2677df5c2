//! Mutants: known bugs that are reintroduced to prove that the simulator detects them.
//!
//! The node is always the unmodified production code. A mutant is injected where the simulator performs the node's
//! outputs or supplies its inputs: it alters messages in transit, the rows of a store, or what users remember.
//!
//! The scrub needs real checksums, so its mutants are among the store's unit tests. The mutant for exclusions is in the
//! tests of forks, because a simulated repair ends before most reads.

use std::borrow::Cow;
use std::ops::{Deref, DerefMut};

use gaggle_base::id::{HostId, Origin, PostText, RequestId, Seq, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_engine::replica::repair::Finding;
use gaggle_engine::replica::rows::{Rows, RowsMut, Table, Walk};
use gaggle_engine::social::tables::schema::Entry;
use gaggle_engine::wire::heartbeat::Duty;
use gaggle_engine::wire::peer::{PeerMessage, ReceiverMessage, SenderMessage};
use gaggle_engine::wire::repair::RepairMessage;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Post, Presentation};
use gaggle_protocol::model::requests::response::QueryResponse;

use super::apps::AppBug;
use super::failures::rollbacks::Accident;
use super::faults::Kind;
use super::leaks::Leak;
use super::named;
use super::shape::{Logs, Posts};
use super::world::World;

/// A known bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutant {
    /// The store commits under any epoch (P6).
    NoFence,
    /// The epoch is compared when a write is handed over, not in the transaction that commits it (P6).
    FenceOutside,
    /// A host recognises a retry only if it accepted the original request itself (P2).
    LocalRequestIds,
    /// Users send an empty session token (P3).
    NoToken,
    /// Entries are applied on arrival, without waiting for their causal dependencies (P4).
    NoCausalGate,
    /// The store acknowledges a commit before it has synced (P1).
    AckBeforeSync,
    /// The relay reads what is not synced yet (P1).
    ServeBeforeSync,
    /// A restored host continues its old incarnation, even if peers hold more of that log (P5).
    OldIncarnation,
    /// A contested name goes to the last claim instead of the first (P5).
    LastClaimWins,
    /// Some heartbeats are attributed to the wrong process (P7).
    WrongSender,
    /// A snapshot claims the sender's version vector at the end of the transfer instead of the start (P5).
    SnapshotOfTheEnd,
    /// An interrupted snapshot resumes one key too late (P5).
    ResumeSkipsAKey,
    /// A replication batch starts one entry too late (P7).
    ResumesOneLate,
    /// A host forgets its retention cutoff, so it keeps expired posts that arrive late (P5).
    ForgetsTheTrim,
    /// The weekly counts restart at every change. They are outside the digest, so only the recount finds it (P5).
    ForgetsCounts,
    /// A host forgets that a post was deleted, so the post returns if it arrives again (P5).
    ForgetsTheDelete,
    /// An edit that comes after the delete of its post brings the post back (P5).
    EditUndoesDelete,
    /// One host sends its entries with different but equivalent bytes. Only the log's digests reveal this (P5).
    OtherBytes,
    /// A primary never learns what other hosts hold, so each write waits for copies that already exist (P1).
    DeafToCopies,
    /// A page's cursor skips the posts that did not fit in the page (P8).
    PassesOver,
    /// A host that no peer responds to continues its log (P5).
    TrustsItsDisk,
    /// A comparison of two replicas never finds a difference (P13).
    BlindRepair,
    /// Rows travel only towards the host that was reverted, as if the others were right (P13).
    OneWayRepair,
    /// A snapshot omits the cutoffs of compaction, so a restored host keeps what they removed (P5). It implies the scenario
    /// `compaction`.
    OmitsCutoffs,
    /// What only a damaged store had is not committed to its replacement (P13).
    NoSalvage,
    /// The empty replacement of a damaged store serves clients before it is refilled (P13).
    NoRefillGate,
    /// Dates stay in the future after a clock that was ahead has been corrected (P13).
    NoClockCorrection,
    /// A restricted post reaches the wrong readers (P12).
    Leak(Leak),
    /// A gateway or a primary breaks a guarantee to apps (P11).
    App(AppBug),
}

impl Mutant {
    pub const ALL: [Self; 45] = [
        Self::NoFence,
        Self::FenceOutside,
        Self::LocalRequestIds,
        Self::NoToken,
        Self::NoCausalGate,
        Self::AckBeforeSync,
        Self::ServeBeforeSync,
        Self::OldIncarnation,
        Self::LastClaimWins,
        Self::WrongSender,
        Self::SnapshotOfTheEnd,
        Self::ResumeSkipsAKey,
        Self::ResumesOneLate,
        Self::ForgetsTheTrim,
        Self::ForgetsCounts,
        Self::ForgetsTheDelete,
        Self::EditUndoesDelete,
        Self::OtherBytes,
        Self::DeafToCopies,
        Self::PassesOver,
        Self::TrustsItsDisk,
        Self::BlindRepair,
        Self::OneWayRepair,
        Self::NoSalvage,
        Self::NoRefillGate,
        Self::NoClockCorrection,
        Self::Leak(Leak::StreamIgnoresAudience),
        Self::Leak(Leak::IgnoresBlocks),
        Self::Leak(Leak::IgnoresLocks),
        Self::Leak(Leak::StaleFollow),
        Self::Leak(Leak::DeletesToEverybody),
        Self::Leak(Leak::IgnoresAudiences),
        Self::Leak(Leak::NamesTheParent),
        Self::Leak(Leak::CountsHiddenPosts),
        Self::Leak(Leak::CountsHiddenReplies),
        Self::Leak(Leak::WrongInbox),
        Self::Leak(Leak::IgnoresApprovals),
        Self::OmitsCutoffs,
        Self::App(AppBug::NoLease),
        Self::App(AppBug::SkipsRepeats),
        Self::App(AppBug::IgnoresKeys),
        Self::App(AppBug::NoCheckpoint),
        Self::App(AppBug::UnmarkedResend),
        Self::App(AppBug::NoQueue),
        Self::App(AppBug::LateWins),
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::NoFence => "no-fence",
            Self::FenceOutside => "fence-outside",
            Self::LocalRequestIds => "local-request-ids",
            Self::NoToken => "no-token",
            Self::NoCausalGate => "no-causal-gate",
            Self::AckBeforeSync => "ack-before-sync",
            Self::ServeBeforeSync => "serve-before-sync",
            Self::OldIncarnation => "old-incarnation",
            Self::LastClaimWins => "last-claim-wins",
            Self::WrongSender => "wrong-sender",
            Self::SnapshotOfTheEnd => "snapshot-of-the-end",
            Self::ResumeSkipsAKey => "resume-skips-a-key",
            Self::ResumesOneLate => "resumes-one-late",
            Self::ForgetsTheTrim => "forgets-the-trim",
            Self::ForgetsCounts => "forgets-counts",
            Self::ForgetsTheDelete => "forgets-the-delete",
            Self::EditUndoesDelete => "edit-undoes-delete",
            Self::OtherBytes => "other-bytes",
            Self::DeafToCopies => "deaf-to-copies",
            Self::PassesOver => "passes-over",
            Self::TrustsItsDisk => "trusts-its-disk",
            Self::BlindRepair => "blind-repair",
            Self::OneWayRepair => "one-way-repair",
            Self::OmitsCutoffs => "omits-cutoffs",
            Self::NoSalvage => "no-salvage",
            Self::NoRefillGate => "no-refill-gate",
            Self::NoClockCorrection => "no-clock-correction",
            Self::Leak(leak) => leak.name(),
            Self::App(bug) => bug.name(),
        }
    }
}

impl Mutant {
    /// The kinds of fault that expose this mutant. Runs with the mutant always enable them.
    pub(crate) fn needs(self) -> &'static [Kind] {
        match self {
            Self::ServeBeforeSync => {
                &[Kind::KillHolder(Duty::Serve), Kind::KillHolder(Duty::Relay), Kind::KillHost, Kind::SlowDisk]
            }
            Self::OldIncarnation => &[Kind::Restore, Kind::Cut, Kind::CutOneWay],
            Self::SnapshotOfTheEnd => &[Kind::LoseDisk, Kind::SlowDisk, Kind::Dark],
            Self::ResumeSkipsAKey => {
                &[Kind::LoseDisk, Kind::SlowDisk, Kind::KillHolder(Duty::Serve), Kind::KillHolder(Duty::Relay)]
            }
            Self::LocalRequestIds
            | Self::LastClaimWins
            | Self::NoSalvage
            | Self::ForgetsTheTrim
            | Self::ForgetsCounts
            | Self::ForgetsTheDelete
            | Self::EditUndoesDelete => &[Kind::Cut],
            Self::App(_) => &[Kind::Cut, Kind::SlowDisk],
            Self::NoRefillGate => &[Kind::Cut, Kind::SlowDisk, Kind::Dark],
            Self::TrustsItsDisk => &[Kind::Accident(Accident::Rollback)],
            Self::BlindRepair => &[Kind::Accident(Accident::LostRows)],
            Self::OneWayRepair => &[Kind::Accident(Accident::Revert)],
            Self::NoClockCorrection => &[Kind::ClockJump],
            Self::NoCausalGate => &[Kind::CutOneWay, Kind::Stop],
            Self::NoFence
            | Self::FenceOutside
            | Self::NoToken
            | Self::AckBeforeSync
            | Self::WrongSender
            | Self::ResumesOneLate
            | Self::OtherBytes
            | Self::DeafToCopies
            | Self::PassesOver
            | Self::OmitsCutoffs
            | Self::Leak(_) => &[],
        }
    }

    pub(crate) fn logs(self) -> Logs {
        if matches!(self, Self::SnapshotOfTheEnd | Self::ResumeSkipsAKey) { Logs::Short } else { Logs::Any }
    }

    pub(crate) fn posts(self) -> Posts {
        if self == Self::ForgetsTheTrim { Posts::Few } else { Posts::Any }
    }
}

impl std::str::FromStr for Mutant {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        named(&Self::ALL, Self::name, "mutant", name)
    }
}

impl World {
    pub(crate) fn is(&self, mutant: Mutant) -> bool {
        self.options.mutant == Some(mutant)
    }

    /// Applies the run's mutant to a message that `proc` sends.
    pub(crate) fn mutate_message(&self, proc: usize, mut message: PeerMessage) -> PeerMessage {
        if self.is(Mutant::NoCausalGate)
            && let PeerMessage::FromSender { message: SenderMessage::Batch { batches, .. }, .. } = &mut message
        {
            for bytes in batches.iter_mut().flat_map(|batch| &mut batch.entries) {
                if let Ok(entry) =
                    gaggle_engine::replica::entry::decode::<gaggle_protocol::model::payload::Payload>(bytes)
                {
                    *bytes = gaggle_base::convert::encode(&Entry { after: VersionVector::new(), ..entry });
                }
            }
        }
        if self.is(Mutant::OtherBytes)
            && self.procs[proc].host == 0
            && let PeerMessage::FromSender { message: SenderMessage::Batch { batches, .. }, .. } = &mut message
        {
            let own = batches.iter_mut().filter(|batch| batch.origin.host == self.topology.hosts[0].id);
            for bytes in own.flat_map(|batch| &mut batch.entries) {
                if let Ok(mut entry) =
                    gaggle_engine::replica::entry::decode::<gaggle_protocol::model::payload::Payload>(bytes)
                {
                    // An entry implicitly depends on its predecessor, so stating that changes only the bytes.
                    entry.after.set(entry.id.origin, Seq(entry.id.seq.0 - 1));
                    *bytes = gaggle_base::convert::encode(&entry);
                }
            }
        }
        if self.is(Mutant::DeafToCopies)
            && let PeerMessage::ReplicaProgress { vector, .. } = &mut message
        {
            *vector = VersionVector::new();
        }
        if (self.is(Mutant::BlindRepair)
            || (self.is(Mutant::OneWayRepair) && self.procs[proc].host == self.history.losses.host))
            && let PeerMessage::Repair(RepairMessage::Response(_, Finding::Differing(spans))) = &mut message
        {
            spans.clear();
        }
        if self.is(Mutant::SnapshotOfTheEnd)
            && let PeerMessage::FromSender { message: SenderMessage::SnapshotPart(part), .. } = &mut message
            && part.next.is_some()
        {
            // Only the last part's vector counts then.
            part.vector = part.vector.iter().map(|(origin, _)| (origin, Seq(u64::MAX - 1))).collect();
        }
        if self.is(Mutant::ResumeSkipsAKey) {
            // Appending a zero byte makes the relay start after the requested key. Removing it from the response hides
            // the change. No real key ends in that byte.
            if let PeerMessage::FromReceiver { message: ReceiverMessage::SnapshotRequest(at), .. } = &mut message
                && !at.is_empty()
            {
                at.push(0);
            }
            if let PeerMessage::FromSender { message: SenderMessage::SnapshotPart(part), .. } = &mut message {
                part.at.pop_if(|last| *last == 0);
            }
        }
        if self.is(Mutant::ResumesOneLate)
            && let PeerMessage::FromSender { message: SenderMessage::Batch { batches, .. }, .. } = &mut message
            && let Some(batch) = batches.first_mut().filter(|batch| batch.entries.len() > 1)
        {
            batch.entries.remove(0);
            batch.from = Seq(batch.from.0 + 1);
        }
        message
    }

    /// Applies the run's mutant to a query's result. `shown` is the high watermark of the read.
    pub(crate) fn mutate_result(
        &self,
        shown: &VersionVector,
        mut result: Result<QueryResponse, gaggle_base::error::Refusal>,
    ) -> Result<QueryResponse, gaggle_base::error::Refusal> {
        if self.is(Mutant::PassesOver)
            && let Ok(QueryResponse::Posts { cursor, .. }) = &mut result
        {
            cursor.merge(shown);
        }
        result
    }

    /// The process to which the receiver attributes a datagram. It is `from`, except under [`Mutant::WrongSender`].
    pub(crate) fn apparent_sender(&mut self, from: usize, to: usize) -> usize {
        if self.is(Mutant::WrongSender) && self.dice.chance(50) {
            let other = self.dice.index(self.procs.len());
            return if other == to { from } else { other };
        }
        from
    }
}

type Carrier = (Hlc, Origin, Seq, [u8; 8]);
type Revision = (Carrier, RequestId, Option<PostText>, Option<Box<Presentation>>);

/// A row of Requests, as the service writes it: its kind and subject, its entries, their revisions, and what they do.
type RequestRow = (u32, Vec<u8>, Vec<Carrier>, Vec<Revision>, Option<Payload>);

/// Decodes a request's row if it belongs to a deleted post.
fn deleted(value: &[u8]) -> Option<RequestRow> {
    let row: RequestRow = postcard::from_bytes(value).ok()?;
    row.3.iter().any(|(_, _, text, _)| text.is_none()).then_some(row)
}

/// Encodes the row as if the post had not been deleted. The text is a placeholder, which the late edit replaces.
fn undeleted((kind, subject, entries, _, _): RequestRow) -> Vec<u8> {
    let payload = Payload::Post(Post::from_parts("deleted".parse().unwrap(), Default::default()));
    let row: RequestRow = (kind, subject, entries, Vec::new(), Some(payload));
    gaggle_base::convert::encode(&row)
}

/// Rows as a mutant's process sees them.
pub(crate) struct MutatedRows<R> {
    rows: R,
    mutant: Option<Mutant>,
    host: HostId,
}

impl<R> MutatedRows<R> {
    pub(crate) fn new(rows: R, mutant: Option<Mutant>, host: HostId) -> Self {
        Self { rows, mutant, host }
    }

    /// Under [`Mutant::LastClaimWins`], inverts the timestamp in a key of `Names`, so that the last claim sorts first.
    /// Applying it twice restores the key.
    fn mutated_key<'a>(&self, table: Table, key: &'a [u8]) -> Cow<'a, [u8]> {
        const USER: usize = 16;
        const STAMP: usize = 28;
        let mut key = Cow::Borrowed(key);
        let turns = self.mutant == Some(Mutant::LastClaimWins) && table == Table::Names;
        if turns && let Some(at) = key.len().checked_sub(STAMP + USER + 1) {
            key.to_mut()[at + 1..at + 1 + STAMP].iter_mut().for_each(|byte| *byte = !*byte);
        }
        key
    }
}

impl<R: Deref<Target: Rows>> Rows for MutatedRows<R> {
    fn count(&self, table: Table) -> u64 {
        self.rows.count(table)
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        let value = self.rows.get(table, &self.mutated_key(table, key))?;
        let forgetful = self.mutant == Some(Mutant::LocalRequestIds) && table == Table::Requests;
        if self.mutant == Some(Mutant::ForgetsCounts) && table == Table::Meta && key.starts_with(b"x\x04") {
            return None;
        }
        if self.mutant == Some(Mutant::ForgetsTheTrim) && table == Table::Meta && key == b"trim" {
            return None;
        }
        if let Some(mutant @ (Mutant::ForgetsTheDelete | Mutant::EditUndoesDelete)) = self.mutant
            && table == Table::Requests
            && let Some(row) = deleted(&value)
        {
            return (mutant == Mutant::EditUndoesDelete).then(|| undeleted(row));
        }
        // The value names the hosts of the entries that carry the id.
        let knows = || {
            let name = self.host.to_string();
            value.windows(name.len()).any(|part| part == name.as_bytes())
        };
        (!forgetful || knows()).then_some(value)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.rows.ascend(table, from, to, &mut |key, value| {
            let is_omitted =
                self.mutant == Some(Mutant::OmitsCutoffs) && super::compaction::is_cutoff_request(table, value);
            if is_omitted { Walk::On } else { visit(&self.mutated_key(table, key), value) }
        });
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.rows.descend(table, from, to, &mut |key, value| visit(&self.mutated_key(table, key), value));
    }
}

impl<R: DerefMut<Target: RowsMut>> RowsMut for MutatedRows<R> {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) {
        let key = self.mutated_key(table, key);
        self.rows.put(table, &key, value);
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        let key = self.mutated_key(table, key);
        self.rows.delete(table, &key);
    }
}
