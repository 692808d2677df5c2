//! Known bugs, each put back into the protocol to prove that the simulator finds it.
//!
//! They stand where the simulator performs what the node decides, or hands to it what happened: on the links, at the
//! disks, in people's memory. The node itself is the one that runs for real.
//!
//! The scrub needs real checksums, so its mutants are among the store's unit tests. That of exclusions is in the tests
//! of forks, because a simulated repair ends before most reads.

use std::borrow::Cow;
use std::ops::{Deref, DerefMut};

use gaggle_base::id::{HostId, Origin, PostText, RequestId, Seq, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_engine::replica::repair::Finding;
use gaggle_engine::service::entry::Entry;
use gaggle_engine::service::kind::Payload;
use gaggle_engine::service::post::{Post, Presentation};
use gaggle_engine::service::query::{Answer, QueryResult};
use gaggle_engine::service::rows::{Rows, RowsMut, Table, Walk};
use gaggle_engine::wire::heartbeat::Duty;
use gaggle_engine::wire::peer::{PeerMessage, ReceiverMessage, SenderMessage};
use gaggle_engine::wire::repair::RepairMessage;

use super::apps::AppBug;
use super::faults::Kind;
use super::leaks::Leak;
use super::named;
use super::rollbacks::Accident;
use super::shape::{Logs, Posts};
use super::world::World;

/// A known bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutant {
    /// The store commits under any epoch (P6).
    NoFence,
    /// The epoch is compared when a write is handed over, not in the transaction that commits it (P6).
    FenceOutside,
    /// A host remembers only the request ids that it took itself (P2).
    LocalRequestIds,
    /// People forget what they have seen (P3).
    NoToken,
    /// Entries are applied in whatever order they come (P4).
    NoCausalGate,
    /// The store answers before it has synced (P1).
    AckBeforeSync,
    /// The relay reads what is not synced yet (P1).
    ServeBeforeSync,
    /// After a restore the host goes on under its old incarnation, whatever others hold (P5).
    OldIncarnation,
    /// A contested name belongs to whoever claimed it last (P5).
    LastClaimWins,
    /// A heartbeat is taken for that of another process (P7).
    WrongSender,
    /// A snapshot names the vector of its end, not of its beginning (P5).
    SnapshotOfTheEnd,
    /// A broken snapshot goes on behind the key at which it should (P5).
    ResumeSkipsAKey,
    /// A stream goes on one entry too late (P7).
    ResumesOneLate,
    /// A host does not remember what it was trimmed to: posts that come late are kept (P5).
    ForgetsTheTrim,
    /// The weekly counts restart at every change. They are outside the digest, so only the recount finds it (P5).
    ForgetsCounts,
    /// A host does not remember that it deleted a post: one that comes again stays (P5).
    ForgetsTheDelete,
    /// An edit that comes after the delete of its post brings the post back (P5).
    EditUndoesDelete,
    /// Other hosts are sent one host's entries with other bytes, which change nothing else: only digests of the log tell
    /// (P5).
    OtherBytes,
    /// A primary never hears what other hosts hold: each write waits for copies that were made long ago (P1).
    DeafToCopies,
    /// The cursor of a page stands behind posts that had no room in it (P8).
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
    /// Dates stay ahead after a clock was (P13).
    NoClockCorrection,
    /// A restricted post reaches the wrong readers (P12).
    Leak(Leak),
    /// What an app was told does not stay true (P11).
    App(AppBug),
}

impl Mutant {
    pub const ALL: [Self; 44] = [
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
        Self::Leak(Leak::OldClientsGetAll),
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
    /// Faults without which it cannot show itself: a hunt always has them.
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

    /// What a mutant's process sends instead.
    pub(crate) fn changed_on_its_way(&self, proc: usize, mut message: PeerMessage) -> PeerMessage {
        if self.is(Mutant::NoCausalGate)
            && let PeerMessage::FromSender { message: SenderMessage::Batch { batches, .. }, .. } = &mut message
        {
            for bytes in batches.iter_mut().flat_map(|batch| &mut batch.entries) {
                if let Ok(entry) = Entry::decode(bytes) {
                    *bytes = Entry { after: VersionVector::new(), ..entry }.encode();
                }
            }
        }
        if self.is(Mutant::OtherBytes)
            && self.procs[proc].host == 0
            && let PeerMessage::FromSender { message: SenderMessage::Batch { batches, .. }, .. } = &mut message
        {
            let own = batches.iter_mut().filter(|batch| batch.origin.host == self.topology.hosts[0].id);
            for bytes in own.flat_map(|batch| &mut batch.entries) {
                if let Ok(mut entry) = Entry::decode(bytes) {
                    // That it comes after the one before it goes without saying.
                    entry.after.set(entry.id.origin, Seq(entry.id.seq.0 - 1));
                    *bytes = entry.encode();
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
            // The relay begins behind the key that it was asked for, and says that it did not. No key ends so.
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

    /// What a mutant's process answers instead.
    pub(crate) fn changed_answer(&self, shown: &VersionVector, mut result: QueryResult) -> QueryResult {
        if self.is(Mutant::PassesOver)
            && let Ok(Answer::Posts { cursor, .. }) = &mut result
        {
            cursor.merge(shown);
        }
        result
    }

    /// Who seems to have sent a datagram.
    pub(crate) fn seeming_sender(&mut self, from: usize, to: usize) -> usize {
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

/// The row of a deleted post.
fn deleted(value: &[u8]) -> Option<RequestRow> {
    let row: RequestRow = postcard::from_bytes(value).ok()?;
    row.3.iter().any(|(_, _, text, _)| text.is_none()).then_some(row)
}

/// The same before its delete: an edit puts its own text in the place of this one.
fn undeleted((kind, subject, entries, _, _): RequestRow) -> Vec<u8> {
    let payload = Payload::Post(Post::new("deleted".parse().unwrap()));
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

    /// Turns the timestamp in a key of Names round, so that the last claim comes first; twice is as before.
    fn turned<'a>(&self, table: Table, key: &'a [u8]) -> Cow<'a, [u8]> {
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
        let value = self.rows.get(table, &self.turned(table, key))?;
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
            if is_omitted { Walk::On } else { visit(&self.turned(table, key), value) }
        });
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.rows.descend(table, from, to, &mut |key, value| visit(&self.turned(table, key), value));
    }
}

impl<R: DerefMut<Target: RowsMut>> RowsMut for MutatedRows<R> {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) {
        let key = self.turned(table, key);
        self.rows.put(table, &key, value);
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        let key = self.turned(table, key);
        self.rows.delete(table, &key);
    }
}
