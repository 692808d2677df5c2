//! Values that were computed from the rows, shared by readers whose transactions have different versions.
//!
//! The cache follows the newest version that any reader has had, and records which prefixes of keys have
//! [changed](super::recent_changes). A value is validated when it is read: it holds from the version at which it was
//! computed up to the cache's version, unless one of the prefixes that it has read has changed. A reader gets it only if its
//! own version is in that range. An outdated value stays until it is replaced or evicted.
//!
//! It holds no decision on access: the viewer is checked after every hit. Queries use it through a [memo](super::memo).

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasherDefault, DefaultHasher};
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU32, Ordering};

use quick_cache::{UnitWeighter, Weighter, unsync};

use crate::replica::caching::read_tracking::Prefix;
use crate::replica::caching::recent_changes::{RecentChanges, Step};
use crate::replica::keys;
use crate::replica::rows::{Changed, Rows, RowsVersion, Table};
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// The estimated memory of a value's place in the cache, and of a bound.
const SLOT_BYTES: usize = 160;
const BOUND_BYTES: usize = 100;
/// The size of a typical value, which determines how many evicted keys are remembered.
const TYPICAL_BYTES: usize = 800;
/// The table of changes grows to a quarter of the values' size, within an eighth of the cache, but has at least this size.
const CHANGES_BYTES_MIN: usize = 256 << 10;
/// A reader that is so many steps behind can no longer add values.
const STEPS_KEPT: usize = 256;

/// The prefix of the keys of an account's list in Topics.
pub(crate) type ListKey = [u8; 1 + keys::USER];

/// It has no random seed, so a run can be replayed.
type FixedHasher = BuildHasherDefault<DefaultHasher>;

/// A cached value.
struct Slot {
    /// The value with its whole key. It never changes.
    value: AssertUnwindSafe<Box<dyn Any + Send + Sync>>,
    /// The version at which it was computed.
    since: RowsVersion,
    /// The last step at which it was found valid. So a value in use needs only the changes since its last hit.
    validated: AtomicU32,
    /// The hashes of the prefixes that it has read.
    prefixes: Box<[u32]>,
    bytes: usize,
}

/// Weighs values by their bytes.
struct ByBytes;

impl Weighter<u32, Slot> for ByBytes {
    fn weight(&self, _: &u32, slot: &Slot) -> u64 {
        slot.bytes as u64
    }
}

/// What queries have computed from a store's rows, such as rendered posts and profiles. It evicts what is used least.
#[derive(Debug)]
pub struct Cache {
    bytes_max: usize,
    /// The newest version that it has seen.
    version: RowsVersion,
    /// The number of times that the version has advanced.
    step: Step,
    /// The versions at the steps before this one, the newest last.
    earlier_versions: VecDeque<RowsVersion>,
    /// Values from before this version are invalid, and wait for their eviction.
    floor: RowsVersion,
    /// The values, by a hash of their type and key.
    values: unsync::Cache<u32, Slot, ByBytes, FixedHasher>,
    /// For each list, a timestamp that no item is after, and the version from which that holds. A new item raises it.
    bounds: unsync::Cache<ListKey, (Hlc, RowsVersion), UnitWeighter, FixedHasher>,
    /// The lengths of the prefixes in each table, each with the version since which their changes are tracked.
    lengths: [BTreeMap<u8, RowsVersion>; Table::ALL.len()],
    changes: RecentChanges,
}

impl Default for Cache {
    fn default() -> Self {
        Self::with_bytes(limits::CACHE_BYTES_MAX)
    }
}

impl Cache {
    /// A cache that grows to about so many bytes.
    pub fn with_bytes(bytes_max: usize) -> Self {
        let bytes = bytes_max / 8 * 6;
        let bounds = bytes_max / 8 / BOUND_BYTES;
        Self {
            bytes_max,
            version: RowsVersion(0, 0),
            step: 0,
            earlier_versions: VecDeque::new(),
            floor: RowsVersion(0, 0),
            values: unsync::Cache::with(
                bytes / TYPICAL_BYTES,
                bytes as u64,
                ByBytes,
                FixedHasher::new(),
                Default::default(),
            ),
            bounds: unsync::Cache::with(bounds, bounds as u64, UnitWeighter, FixedHasher::new(), Default::default()),
            lengths: Default::default(),
            changes: RecentChanges::new(),
        }
    }

    /// Empties it if it has more than so many bytes.
    pub fn shrink_to(&mut self, bytes_max: usize) {
        if self.bytes() > bytes_max as u64 {
            *self = Self { version: self.version, ..Self::with_bytes(self.bytes_max) };
        }
    }

    /// Drops what is not valid for these rows, which may be older than the last ones. So it must have no other reader.
    /// Returns `None` if the store has no versions.
    pub fn refresh(&mut self, rows: &dyn Rows) -> Option<&Self> {
        let version = rows.version()?;
        if version < self.version {
            *self = Self::with_bytes(self.bytes_max);
        }
        self.advance(rows, version);
        Some(self)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.values.weight() + (self.bounds.len() * BOUND_BYTES) as u64
    }

    pub(crate) fn is_behind(&self, version: RowsVersion) -> bool {
        self.version < version
    }

    /// Follows the changes up to the version of these rows.
    pub(crate) fn advance(&mut self, rows: &dyn Rows, version: RowsVersion) {
        if !self.is_behind(version) {
            return;
        }

        if self.step == Step::MAX {
            *self = Self::with_bytes(self.bytes_max);
        }

        let since = std::mem::replace(&mut self.version, version);
        self.step += 1;
        if self.earlier_versions.len() == STEPS_KEPT {
            self.earlier_versions.pop_front();
        }
        self.earlier_versions.push_back(since);
        if self.lengths.iter().all(BTreeMap::is_empty) {
            return;
        }

        let wanted = (to_usize(self.values.weight()) / 4).max(CHANGES_BYTES_MIN);
        self.changes.grow_to(wanted.min(self.bytes_max / 8));
        if rows.changed(since, &mut |table, key| self.on_change(table, key)) == Changed::Unknown {
            self.floor = version;
        }
    }

    fn on_change(&mut self, table: Table, key: &[u8]) {
        for prefix in self.lengths[table as usize].keys().map_while(|length| key.get(..usize::from(*length))) {
            self.changes.record(Prefix::of(table, prefix).hash, self.step);
        }
        if table == Table::Topics
            && let Some((list, item)) = key.split_first_chunk::<{ size_of::<ListKey>() }>()
            && let Some(mut bound) = self.bounds.peek_mut(list)
        {
            bound.0 = bound.0.max(bound_of(item));
        }
    }

    /// The last step whose version is not after this one, if it is still known.
    fn step_at(&self, version: RowsVersion) -> Option<Step> {
        let versions = std::iter::once(&self.version).chain(self.earlier_versions.iter().rev());
        (0..=self.step).rev().zip(versions).find(|(_, at)| **at <= version).map(|(step, _)| step)
    }

    /// Tracks these prefixes from now on. Returns whether their rows are known not to have changed since a version.
    fn track(&mut self, prefixes: &[Prefix], since: RowsVersion) -> bool {
        let mut tracked_since = self.floor;
        for prefix in prefixes {
            let tracked = self.lengths[prefix.table as usize].entry(prefix.length).or_insert(self.version);
            tracked_since = tracked_since.max(*tracked);
        }

        let hashes = prefixes.iter().map(|prefix| prefix.hash);
        tracked_since <= since && self.step_at(since).is_some_and(|step| self.are_unchanged(hashes, step))
    }

    /// Whether no row with any of these prefixes has changed after a step.
    fn are_unchanged(&self, mut hashes: impl Iterator<Item = u32>, step: Step) -> bool {
        step == self.step || hashes.all(|hash| self.changes.last_change(hash) <= step)
    }

    /// The value with this id, if it has this type and holds at a version.
    pub(crate) fn get<T: Any>(&self, id: u32, version: RowsVersion) -> Option<&T> {
        let slot = self.values.get(&id)?;
        if !(self.floor..=version).contains(&slot.since)
            || !self.are_unchanged(slot.prefixes.iter().copied(), slot.validated.load(Ordering::Relaxed))
        {
            return None;
        }
        // The step changes only while no reader has the cache, so all of them store the same number.
        slot.validated.store(self.step, Ordering::Relaxed);
        slot.value.0.downcast_ref()
    }

    /// Adds a value with so many further bytes on the heap, which was computed at a version from these prefixes.
    pub(crate) fn insert(
        &mut self,
        id: u32,
        value: Box<dyn Any + Send + Sync>,
        heap_bytes: usize,
        prefixes: &[Prefix],
        since: RowsVersion,
    ) {
        if !self.track(prefixes, since) {
            return;
        }

        let mut hashes: Vec<u32> = prefixes.iter().map(|prefix| prefix.hash).collect();
        hashes.sort_unstable();
        hashes.dedup();

        let bytes = SLOT_BYTES + size_of_val(&*value) + heap_bytes + size_of_val(&hashes[..]);
        let validated = AtomicU32::new(self.step);
        self.values
            .insert(id, Slot { value: AssertUnwindSafe(value), since, validated, prefixes: hashes.into(), bytes });
    }

    /// The bound of a list, if it holds at a version.
    pub(crate) fn bound(&self, list: &ListKey, version: RowsVersion) -> Option<Hlc> {
        self.bounds.get(list).filter(|(_, since)| (self.floor..=version).contains(since)).map(|(bound, _)| *bound)
    }

    pub(crate) fn insert_bound(&mut self, list: ListKey, bound: Hlc, since: RowsVersion) {
        if self.track(&[Prefix::of(Table::Topics, &list)], since) {
            self.bounds.insert(list, (bound, since));
        }
    }
}

/// The bound that the rest of an item's key requires. Zero stands for an empty list.
fn bound_of(item: &[u8]) -> Hlc {
    keys::clock(item).unwrap_or_default().max(Hlc(1))
}
