//! Reads the log, merging the entries of several origins into one stream in causal order.
//!
//! Timestamps come from a hybrid logical clock, so an entry's timestamp is above those of all entries that its host
//! held when creating it. Timestamp order is therefore a causal order: no entry of the stream depends on a later one.

use std::collections::VecDeque;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::replica::entry::{self, Entry};
use crate::replica::keys;
use crate::replica::meta::{self, Meta, StoreState};
use crate::replica::payload::{Carriers, Payload};
use crate::replica::rows::{self, Rows, Table, Walk};
use gaggle_base::id::{EntryId, Origin, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// The number of entries that are buffered from each origin's log.
const READ_AHEAD: usize = 64;
/// How many effects a search scans to find one of a given origin. This is more than another host creates in one commit.
const NEIGHBOURS: usize = 2 * limits::COMMIT_WRITES_MAX;

/// Consecutive entries of one origin, as their canonical bytes.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryBatch {
    /// The origin of the entries.
    pub origin: Origin,
    /// The sequence number of the first. The rest follow without a gap.
    pub from: Seq,
    /// Their bytes, as in the log.
    #[serde(with = "gaggle_base::convert::byte_strings")]
    pub entries: Vec<Vec<u8>>,
}

impl EntryBatch {
    /// The sequence number of the last entry, or the one before `from` if the batch is empty.
    pub fn last(&self) -> Seq {
        Seq((self.from.0 + self.entries.len() as u64).saturating_sub(1))
    }

    /// The total size of the entries.
    pub fn bytes(&self) -> usize {
        self.entries.iter().map(Vec::len).sum()
    }
}

impl std::fmt::Debug for EntryBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}#{}..={}", self.origin, self.from.0, self.last().0)
    }
}

/// The result of reading the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogRead {
    /// Entries in causal order: at most the requested bytes, but at least one entry if there is one.
    pub batches: Vec<EntryBatch>,
    /// The origins whose log no longer has the requested entries. Only a snapshot helps with those.
    pub cut: Vec<Origin>,
    /// The state in the same transaction.
    pub store_state: StoreState,
}

/// An entry as the log has it.
pub(crate) struct LogRecord {
    pub(crate) id: EntryId,
    pub(crate) hlc: Hlc,
    pub(crate) bytes: Vec<u8>,
}

/// A buffered reader of one origin's log, from after `read` up to `upto`.
struct OriginReader {
    origin: Origin,
    read: Seq,
    upto: Seq,
    ready: VecDeque<LogRecord>,
}

impl OriginReader {
    fn read_ahead(&mut self, rows: &dyn Rows) {
        if !self.ready.is_empty() || self.read >= self.upto {
            return;
        }

        let Some(mut seq) = self.read.0.checked_add(1).map(Seq) else { return };
        let from = keys::log(EntryId { origin: self.origin, seq });
        rows.ascend(Table::Log, &from, &keys::end(&keys::origin(self.origin)), &mut |key, bytes| {
            let id = EntryId { origin: self.origin, seq };
            if seq > self.upto || self.ready.len() >= READ_AHEAD || key != keys::log(id) {
                return Walk::Stop;
            }
            // An entry begins with its id and timestamp. A damaged one ends this reader, and the store reports it.
            let Ok(((_, hlc), _)) = postcard::take_from_bytes::<(EntryId, Hlc)>(bytes) else { return Walk::Stop };
            self.ready.push_back(LogRecord { id, hlc, bytes: bytes.to_vec() });
            self.read = seq;
            seq = Seq(seq.0.saturating_add(1));
            Walk::On
        });

        // The next entry is missing or damaged, so this reader ends.
        if self.ready.is_empty() {
            self.read = self.upto;
        }
    }
}

/// Entries of several origins, in the order of their timestamps.
pub(crate) struct LogReader<'a> {
    rows: &'a dyn Rows,
    origins: Vec<OriginReader>,
}

impl<'a> LogReader<'a> {
    /// Reads each origin after its first sequence number and up to its second.
    fn new(rows: &'a dyn Rows, positions: impl Iterator<Item = (Origin, Seq, Seq)>) -> Self {
        let reader = |(origin, read, upto)| OriginReader { origin, read, upto, ready: VecDeque::new() };
        Self { rows, origins: positions.map(reader).collect() }
    }

    /// Reads the entries between two version vectors.
    pub(crate) fn between(rows: &'a dyn Rows, from: &VersionVector, upto: &VersionVector) -> Self {
        Self::new(rows, upto.iter().map(|(origin, seq)| (origin, from.get(origin), seq)))
    }
}

impl Iterator for LogReader<'_> {
    type Item = LogRecord;

    fn next(&mut self) -> Option<LogRecord> {
        self.origins.iter_mut().for_each(|origin| origin.read_ahead(self.rows));
        self.origins.retain(|origin| !origin.ready.is_empty());
        let next = self.origins.iter_mut().min_by_key(|reader| (reader.ready[0].hlc, reader.origin));
        next?.ready.pop_front()
    }
}

/// The timestamp of an origin's last entry in the log.
pub(crate) fn last_hlc(rows: &dyn Rows, origin: Origin) -> Option<Hlc> {
    let prefix = keys::origin(origin);
    let mut last = None;
    rows.descend(Table::Log, &prefix, &keys::end(&prefix), &mut |_, bytes| {
        last = rows::decode_first::<(EntryId, Hlc)>(bytes).map(|(_, hlc)| hlc);
        Walk::Stop
    });
    last
}

/// An entry's timestamp and bytes, if the log still has it.
fn stored(rows: &dyn Rows, id: EntryId) -> Option<(Hlc, Vec<u8>)> {
    let bytes = rows.get(Table::Log, &keys::log(id))?;
    let (_, hlc) = rows::decode_first::<(EntryId, Hlc)>(&bytes)?;
    Some((hlc, bytes))
}

/// A lower bound for the timestamps of the held entries that a cursor lacks, whether they are visible yet or not.
pub(crate) fn first_clock_after<P: Payload>(rows: &dyn Rows, cursor: &VersionVector) -> Hlc {
    first_clock_with::<P>(rows, cursor, &VersionVector::new())
}

/// [`first_clock_after`] for use within a commit, which stores its vector only at its end. `applied` names the entries
/// that it has applied so far.
pub(crate) fn first_clock_with<P: Payload>(rows: &dyn Rows, cursor: &VersionVector, applied: &VersionVector) -> Hlc {
    // The rows of a snapshot may have any timestamp.
    if meta::has_unheld(rows) {
        return Hlc::ZERO;
    }

    let mut held = meta::held(rows);
    held.merge(applied);
    let lacking = held.iter().filter(|(origin, last)| cursor.get(*origin) < *last);
    let clocks = lacking.map(|(origin, _)| first_clock_of::<P>(rows, origin, cursor.get(origin)));
    clocks.min().unwrap_or(Hlc(u64::MAX))
}

/// A lower bound for the timestamps of one origin's entries after `seen`.
fn first_clock_of<P: Payload>(rows: &dyn Rows, origin: Origin, seen: Seq) -> Hlc {
    match stored(rows, EntryId { origin, seq: Seq(seen.0.saturating_add(1)) }) {
        Some((clock, _)) => clock,
        None => bound_from_effects::<P>(rows, origin, seen),
    }
}

/// A lower bound for the timestamps of an origin's entries after `held`, when its log is truncated.
///
/// This is a binary search over the expiring effects, since timestamps rise with sequence numbers. It may miss an
/// origin with few effects. The bound is then too early, which is correct but makes the caller scan more.
fn bound_from_effects<P: Payload>(rows: &dyn Rows, origin: Origin, held: Seq) -> Hlc {
    let mut clocks = 0..u64::MAX;
    while !clocks.is_empty() {
        let middle = clocks.start + (clocks.end - clocks.start) / 2;
        match first_effect_in::<P>(rows, origin, Hlc(middle)..Hlc(clocks.end)) {
            Some((hlc, seq)) if seq <= held => clocks.start = hlc.0.saturating_add(1),
            Some(_) | None => clocks.end = middle,
        }
    }
    Hlc(clocks.start)
}

/// The timestamp and sequence number of an origin's first expiring effect in a period, if it is near the start.
fn first_effect_in<P: Payload>(rows: &dyn Rows, origin: Origin, period: Range<Hlc>) -> Option<(Hlc, Seq)> {
    let from = keys::timestamp_of(period.start);
    let to = keys::timestamp_of(period.end);
    let mut scanned = 0;
    let mut found = None;
    rows.ascend(P::EXPIRING_TABLE, &from, &to, &mut |key, value| {
        scanned += 1;
        let at = keys::parse_listed(key).map(|(at, _)| at).filter(|at| at.origin == origin);
        found = at.zip(rows::decode_first::<Carriers>(value)).map(|(at, entries)| (at.hlc, entries.seq));
        if found.is_some() || scanned == NEIGHBOURS { Walk::Stop } else { Walk::On }
    });
    found
}

/// The entry with this timestamp, if the log still has it. The timestamp's lane shows which origins to search.
pub fn find<P: Payload>(rows: &dyn Rows, upto: &VersionVector, hlc: Hlc) -> Option<Entry<P>> {
    let cut = meta::cut(rows);
    let lane = hlc.0 % u64::from(Origin::LANES);
    upto.iter().filter(|(origin, _)| u64::from(origin.lane()) == lane).find_map(|(origin, last)| {
        let seq = first_from(rows, origin, cut.get(origin), last, hlc);
        let (found, bytes) = stored(rows, EntryId { origin, seq })?;
        if found == hlc { entry::decode(&bytes).ok() } else { None }
    })
}

/// The first entry after `cut` with a timestamp of at least `clock`. Timestamps rise with sequence numbers, so this is
/// a binary search.
fn first_from(rows: &dyn Rows, origin: Origin, cut: Seq, last: Seq, clock: Hlc) -> Seq {
    let mut positions = cut.0 + 1..last.0 + 1;
    while !positions.is_empty() {
        // The first entry is tried first, because the times of an import usually precede the whole log.
        let middle =
            if positions.start == cut.0 + 1 { positions.start } else { positions.start.midpoint(positions.end) };
        match stored(rows, EntryId { origin, seq: Seq(middle) }).is_some_and(|(found, _)| found < clock) {
            true => positions.start = middle + 1,
            false => positions.end = middle,
        }
    }
    Seq(positions.start)
}

/// The sequence number of an origin's last entry before `clock`, or `None` if that part of the log is truncated.
pub(crate) fn held_before(rows: &dyn Rows, origin: Origin, last: Seq, clock: Hlc) -> Option<Seq> {
    let cut = meta::cut(rows).get(origin);
    let next = first_from(rows, origin, cut, last, clock);
    (cut == Seq::ZERO || next > cut.next()).then(|| Seq(next.0 - 1))
}

/// Whether the log still has all entries between two version vectors.
pub fn is_whole(rows: &dyn Rows, from: &VersionVector, upto: &VersionVector) -> bool {
    let cut = meta::cut(rows);
    upto.iter().all(|(origin, seq)| from.get(origin) >= seq.min(cut.get(origin)))
}

/// The number of entries that the log should have and lacks. No checksum or digest shows that a disk has dropped them.
pub fn missing_entries(rows: &dyn Rows) -> u64 {
    let cut = meta::cut(rows);
    let missing = |(origin, last): (Origin, Seq)| {
        let key_after = |seq| keys::after(&keys::log(EntryId { origin, seq }));
        let mut left = last.0.saturating_sub(cut.get(origin).0);
        rows.ascend(Table::Log, &key_after(cut.get(origin)), &key_after(last), &mut |_, _| {
            left = left.saturating_sub(1);
            Walk::On
        });
        left
    };
    meta::held(rows).iter().map(missing).fold(0, u64::saturating_add)
}

/// Reads the entries after these sequence numbers, in causal order. The result has at most `bytes_max` bytes and
/// `BATCH_PARTS_MAX` batches, but always includes the first entry.
pub fn read_log<P: Payload>(rows: &dyn Rows, after: &[(Origin, Seq)], bytes_max: usize) -> LogRead {
    let mut store_state = Meta::load(rows).store_state::<P>(rows);

    // To its reader, an entry that the disk has dropped is the same as a truncated one.
    for &(origin, seq) in after {
        let is_wanted = seq < store_state.vector.get(origin);
        if is_wanted && rows.get(Table::Log, &keys::log(EntryId { origin, seq: seq.next() })).is_none() {
            store_state.cut.raise(origin, seq.next());
        }
    }

    let (cut, whole): (Vec<_>, Vec<_>) =
        after.iter().copied().partition(|(origin, seq)| *seq < store_state.cut.get(*origin));
    let positions = whole.into_iter().map(|(origin, seq)| (origin, seq, store_state.vector.get(origin)));
    let batches = take_batches(LogReader::new(rows, positions), bytes_max);
    LogRead { batches, cut: cut.into_iter().map(|(origin, _)| origin).collect(), store_state }
}

/// Groups a reader's first entries into batches, within the limits of [`read_log`].
fn take_batches(reader: LogReader<'_>, bytes_max: usize) -> Vec<EntryBatch> {
    let mut batches: Vec<EntryBatch> = Vec::new();
    let mut bytes = 0;
    let mut newest = Hlc::ZERO;
    for LogRecord { id, hlc, bytes: entry } in reader {
        if bytes > 0 && bytes + entry.len() > bytes_max {
            break;
        }
        bytes += entry.len();

        // Timestamps must rise within a batch. They fall where a log changes to the other branch of a fork.
        let rises = newest < hlc;
        newest = hlc;

        if let Some(batch) = batches.last_mut()
            && batch.origin == id.origin
            && rises
        {
            batch.entries.push(entry);
        } else if batches.len() < limits::BATCH_PARTS_MAX {
            batches.push(EntryBatch { origin: id.origin, from: id.seq, entries: vec![entry] });
        } else {
            break;
        }
    }
    batches
}
