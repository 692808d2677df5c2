//! Memoization of functions of the rows, in a [`Cache`].
//!
//! A result is the same with the memo and without it. Debug builds check that at every hit, and `store/suite/cache.rs`
//! checks it for random commits. Rows are never read while the cache is borrowed, so a page fault delays no other reader.

#[cfg(test)]
mod tests;

use std::any::{Any, TypeId};
use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::hash::Hash;

use serde::Serialize;

use crate::replica::caching::cache::{Cache, ListKey};
use crate::replica::caching::read_tracking::Watched;
use crate::replica::rows::{Rows, RowsVersion};
use gaggle_base::time::Hlc;

/// The most values that one query takes from the cache. Further ones are computed from the rows, so that the query's limit
/// on lookups still bounds its work.
const HITS_MAX: usize = 500;

/// Access to the cache of one store. The runtime implements it with a lock.
pub trait SharedCache {
    /// Lends the cache for a lookup.
    fn read(&self, visit: &mut dyn FnMut(&Cache));

    /// Lends the cache for a change.
    fn write(&self, visit: &mut dyn FnMut(&mut Cache));
}

impl SharedCache for RefCell<&mut Cache> {
    fn read(&self, visit: &mut dyn FnMut(&Cache)) {
        visit(&self.borrow());
    }

    fn write(&self, visit: &mut dyn FnMut(&mut Cache)) {
        visit(&mut self.borrow_mut());
    }
}

/// The result of a memoized function. The type identifies the function, so no two may share one.
pub(crate) trait Cached: Any + Send + Sync {
    /// The approximate size of its allocations.
    fn heap_bytes(&self) -> usize;
}

/// The argument of a memoized function.
pub(crate) trait Key: Any + Send + Sync + PartialEq + Serialize {}
impl<T: Any + Send + Sync + PartialEq + Serialize> Key for T {}

/// One query's use of a cache.
pub(crate) struct Memo<'a> {
    cache: &'a dyn SharedCache,
    /// The version of the query's rows.
    version: RowsVersion,
    hits: Cell<usize>,
}

impl<'a> Memo<'a> {
    /// Brings the cache up to the version of these rows. Returns `None` if they have none.
    pub(crate) fn open(cache: &'a dyn SharedCache, rows: &dyn Rows) -> Option<Self> {
        let version = rows.version()?;
        let mut is_behind = false;
        cache.read(&mut |cache| is_behind = cache.is_behind(version));
        if is_behind {
            cache.write(&mut |cache| cache.advance(rows, version));
        }
        Some(Self { cache, version, hits: Cell::new(0) })
    }

    /// Returns the cached value, or computes it with `make`, which must depend only on the rows and the key.
    pub(crate) fn get<V>(&self, rows: &dyn Rows, key: impl Key, make: impl Fn(&dyn Rows) -> V) -> V
    where
        V: Cached + Clone + PartialEq + Debug,
    {
        self.get_with(rows, key, |kept: &V| Some(kept.clone()), make, |value| Some(value.clone()))
    }

    /// [`Self::get`] for a result that `keep` may decline to keep, and `reuse` to reuse.
    pub(crate) fn get_with<K: Key, V: Cached, T: PartialEq + Debug>(
        &self,
        rows: &dyn Rows,
        key: K,
        reuse: impl Fn(&V) -> Option<T>,
        make: impl Fn(&dyn Rows) -> T,
        keep: impl FnOnce(&T) -> Option<V>,
    ) -> T {
        if self.hits.get() == HITS_MAX {
            return make(rows);
        }

        let id = id_of::<V>(&key);
        let mut found = None;
        self.cache.read(&mut |cache| {
            found = cache.get::<(K, V)>(id, self.version).filter(|kept| kept.0 == key).and_then(|kept| reuse(&kept.1));
        });
        if let Some(value) = found {
            self.hits.set(self.hits.get() + 1);
            debug_assert!(
                value == make(rows.unlimited().unwrap_or(rows)) || rows.version().is_none(),
                "the cache has an old {value:?}"
            );
            return value;
        }

        let watched = Watched { rows, prefixes: RefCell::new(Vec::with_capacity(32)) };
        let value = make(&watched);
        // Rows without a version may be incomplete, so the value is not cached.
        if rows.version().is_some()
            && let Some(copy) = keep(&value)
        {
            let bytes = copy.heap_bytes();
            let mut kept = Some(Box::new((key, copy)));
            self.cache.write(&mut |cache| {
                if let Some(kept) = kept.take() {
                    cache.insert(id, kept, bytes, &watched.prefixes.borrow(), self.version);
                }
            });
        }
        value
    }

    /// A timestamp that no item of a list is after; zero only if it has none. A new item causes no cache miss.
    pub(crate) fn bound(&self, rows: &dyn Rows, list: ListKey, look_up: impl FnOnce() -> Hlc) -> Hlc {
        let mut found = None;
        self.cache.read(&mut |cache| found = cache.bound(&list, self.version));
        if let Some(bound) = found {
            return bound;
        }

        let bound = look_up();
        if rows.version().is_some() {
            self.cache.write(&mut |cache| cache.insert_bound(list, bound, self.version));
        }
        bound
    }
}

/// The hash of a function and its argument. Two values with the same one only displace each other.
fn id_of<V: Any>(key: &impl Key) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    TypeId::of::<V>().hash(&mut hasher);
    hasher.update(postcard::to_slice(key, &mut [0; 128]).unwrap_or_default());
    hasher.finalize()
}
