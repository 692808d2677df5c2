//! Values that were computed from the rows, shared by readers whose transactions have different versions.
//!
//! The cache follows the newest version that any reader has had, and drops a value when a row that it was computed from
//! changes. So each value holds from the version at which it was computed up to the cache's version, and a reader gets
//! it only if its own version is in that range. A reader that has fallen behind may add a value only if none of its rows
//! has changed since.
//!
//! It holds no decision on access: the viewer is checked after every hit. Queries use it through a [memo](super::memo).

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasherDefault, DefaultHasher};
use std::panic::AssertUnwindSafe;

use quick_cache::{Lifecycle, UnitWeighter, Weighter, unsync};

use crate::replica::keys;
use crate::replica::rows::{Changed, Rows, RowsVersion, Table};
use crate::replica::watched::Prefix;
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// The estimated memory of a value's place in the cache, of each prefix that it has read, and of a bound.
const SLOT_BYTES: usize = 160;
const PREFIX_BYTES: usize = 20;
const BOUND_BYTES: usize = 100;
/// The size of a typical value, which determines how many evicted keys are remembered.
const TYPICAL_BYTES: usize = 800;
/// The values that one refresh removes while all readers wait. If more are outdated, it marks all as invalid instead.
const REMOVALS_MAX: usize = 4_096;
/// The length of [`Cache::changed_at`]. A collision only keeps a value out of the cache.
const CHANGE_SLOTS: usize = 1 << 14;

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
    /// The hashes of the prefixes that it has read.
    prefixes: Box<[u32]>,
    bytes: usize,
}

/// Weighs values by their bytes, and returns the evicted ones.
struct Eviction;

impl Weighter<u32, Slot> for Eviction {
    fn weight(&self, _: &u32, slot: &Slot) -> u64 {
        slot.bytes as u64
    }
}

impl Lifecycle<u32, Slot> for Eviction {
    type RequestState = Vec<(u32, Slot)>;

    fn begin_request(&self) -> Self::RequestState {
        Vec::new()
    }

    fn on_evict(&self, evicted: &mut Self::RequestState, id: u32, slot: Slot) {
        evicted.push((id, slot));
    }
}

/// What queries have computed from a store's rows, such as rendered posts and profiles. It evicts what is used least.
#[derive(Debug)]
pub struct Cache {
    bytes_max: usize,
    /// The newest version that it has seen.
    version: RowsVersion,
    /// Values from before this version are invalid, and wait for their eviction.
    floor: RowsVersion,
    /// The values, by a hash of their type and key.
    values: unsync::Cache<u32, Slot, Eviction, FixedHasher, Eviction>,
    /// The hash of each prefix, with each value that has read it.
    dependents: BTreeSet<(u32, u32)>,
    /// For each list, a timestamp that no item is after, and the version from which that holds. A new item raises it.
    bounds: unsync::Cache<ListKey, (Hlc, RowsVersion), UnitWeighter, FixedHasher>,
    /// The lengths of the prefixes in each table, each with the version since which their changes are tracked.
    lengths: [BTreeMap<u8, RowsVersion>; Table::ALL.len()],
    /// By hash, a version after which no row with such a prefix has changed. It is empty until the first change.
    changed_at: Vec<RowsVersion>,
}

impl Default for Cache {
    fn default() -> Self {
        Self::with_bytes(limits::CACHE_BYTES_MAX)
    }
}

impl Cache {
    /// A cache that grows to about so many bytes.
    #[doc(hidden)]
    pub fn with_bytes(bytes_max: usize) -> Self {
        let bytes = bytes_max / 8 * 7;
        let bounds = bytes_max / 8 / BOUND_BYTES;
        Self {
            bytes_max,
            version: RowsVersion(0, 0),
            floor: RowsVersion(0, 0),
            values: unsync::Cache::with(bytes / TYPICAL_BYTES, bytes as u64, Eviction, FixedHasher::new(), Eviction),
            dependents: BTreeSet::new(),
            bounds: unsync::Cache::with(bounds, bounds as u64, UnitWeighter, FixedHasher::new(), Default::default()),
            lengths: Default::default(),
            changed_at: Vec::new(),
        }
    }

    /// Empties it if it has more than so many bytes.
    #[doc(hidden)]
    pub fn shrink_to(&mut self, bytes_max: usize) {
        if self.bytes() > bytes_max as u64 {
            *self = Self { version: self.version, ..Self::with_bytes(self.bytes_max) };
        }
    }

    /// Drops what is not valid for these rows, which may be older than the last ones. So it must have no other reader.
    /// Returns `None` if the store has no versions.
    #[doc(hidden)]
    pub fn refresh(&mut self, rows: &dyn Rows) -> Option<&Self> {
        let version = rows.version()?;
        if version < self.version {
            *self = Self::with_bytes(self.bytes_max);
        }
        self.advance(rows, version);
        Some(self)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.values.weight() + (self.bounds.len() * BOUND_BYTES) as u64
    }

    pub(super) fn is_behind(&self, version: RowsVersion) -> bool {
        self.version < version
    }

    /// Follows the changes up to the version of these rows.
    pub(super) fn advance(&mut self, rows: &dyn Rows, version: RowsVersion) {
        if !self.is_behind(version) {
            return;
        }
        let since = std::mem::replace(&mut self.version, version);
        let mut outdated = Vec::new();
        if self.lengths.iter().all(BTreeMap::is_empty) {
            return;
        }
        self.changed_at.resize(CHANGE_SLOTS, since);
        let changed = rows.changed(since, &mut |table, key| self.on_change(table, key, &mut outdated));
        if changed == Changed::Unknown || outdated.len() == REMOVALS_MAX {
            self.floor = version;
        }
        outdated.into_iter().for_each(|id| self.remove(id));
    }

    fn on_change(&mut self, table: Table, key: &[u8], outdated: &mut Vec<u32>) {
        for prefix in self.lengths[table as usize].keys().map_while(|length| key.get(..usize::from(*length))) {
            let hash = Prefix::of(table, prefix).hash;
            self.changed_at[hash as usize % CHANGE_SLOTS] = self.version;
            // The links go at once, so that a row which has changed many times counts once.
            let links = self.dependents.extract_if((hash, 0)..=(hash, u32::MAX), |_| true);
            let space = REMOVALS_MAX - outdated.len();
            outdated.extend(links.take(space).map(|(_, id)| id));
        }
        if table == Table::Topics
            && let Some((list, item)) = key.split_first_chunk::<{ size_of::<ListKey>() }>()
            && let Some(mut bound) = self.bounds.peek_mut(list)
        {
            bound.0 = bound.0.max(bound_of(item));
        }
    }

    fn remove(&mut self, id: u32) {
        if let Some((_, slot)) = self.values.remove(&id) {
            self.unlink(id, &slot);
        }
    }

    fn unlink(&mut self, id: u32, slot: &Slot) {
        for hash in &slot.prefixes {
            self.dependents.remove(&(*hash, id));
        }
    }

    /// Tracks these prefixes from now on. Returns whether their rows are known not to have changed since a version.
    fn track(&mut self, prefixes: &[Prefix], since: RowsVersion) -> bool {
        let mut last_change = self.floor;
        for prefix in prefixes {
            let tracked = *self.lengths[prefix.table as usize].entry(prefix.length).or_insert(self.version);
            let changed = self.changed_at.get(prefix.hash as usize % CHANGE_SLOTS).copied();
            last_change = last_change.max(tracked).max(changed.unwrap_or(tracked));
        }
        last_change <= since
    }

    /// The value with this id, if it has this type and holds at a version.
    pub(super) fn get<T: Any>(&self, id: u32, version: RowsVersion) -> Option<&T> {
        self.values.get(&id).filter(|slot| (self.floor..=version).contains(&slot.since))?.value.0.downcast_ref()
    }

    /// Adds a value with so many further bytes on the heap, which was computed at a version from these prefixes.
    pub(super) fn insert(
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
        if self.values.contains_key(&id) {
            self.remove(id);
        }
        let hashes = prefixes.iter().map(|prefix| prefix.hash);
        let prefixes: Box<[u32]> = hashes.filter(|hash| self.dependents.insert((*hash, id))).collect();
        let bytes = SLOT_BYTES + size_of_val(&*value) + heap_bytes + prefixes.len() * PREFIX_BYTES;
        let slot = Slot { value: AssertUnwindSafe(value), since, prefixes, bytes };
        for (id, evicted) in self.values.insert_with_lifecycle(id, slot) {
            self.unlink(id, &evicted);
        }
    }

    /// The bound of a list, if it holds at a version.
    pub(super) fn bound(&self, list: &ListKey, version: RowsVersion) -> Option<Hlc> {
        self.bounds.get(list).filter(|(_, since)| (self.floor..=version).contains(since)).map(|(bound, _)| *bound)
    }

    pub(super) fn insert_bound(&mut self, list: ListKey, bound: Hlc, since: RowsVersion) {
        if self.track(&[Prefix::of(Table::Topics, &list)], since) {
            self.bounds.insert(list, (bound, since));
        }
    }

    #[cfg(test)]
    pub(super) fn has_only_live_links(&self) -> bool {
        self.dependents.len() == self.values.iter().map(|(_, slot)| slot.prefixes.len()).sum::<usize>()
    }
}

/// The bound that the rest of an item's key requires. Zero stands for an empty list.
fn bound_of(item: &[u8]) -> Hlc {
    keys::clock(item).unwrap_or_default().max(Hlc(1))
}
