//! The one cache that the driver and all reader threads of a process share.

use std::sync::{Arc, PoisonError, RwLock};

use gaggle_base::limits;
use gaggle_engine::replica::caching::cache::Cache;
use gaggle_engine::replica::caching::memo::SharedCache;

/// A handle on the cache. A plain lock suffices: hits share it, and nobody reads a page while holding it.
#[derive(Debug, Clone)]
pub(crate) struct QueryCache(Arc<RwLock<Cache>>);

impl QueryCache {
    /// It grows to an eighth of the memory. On a small machine, the page cache needs the rest.
    pub(crate) fn for_this_machine() -> Self {
        let bytes = usize::try_from(crate::machine::memory_bytes() / 8).unwrap_or(usize::MAX);
        Self(Arc::new(RwLock::new(Cache::with_bytes(bytes.min(limits::READ_CACHES_BYTES_MAX)))))
    }
}

impl SharedCache for QueryCache {
    fn read(&self, visit: &mut dyn FnMut(&Cache)) {
        visit(&self.0.read().unwrap_or_else(PoisonError::into_inner));
    }

    fn write(&self, visit: &mut dyn FnMut(&mut Cache)) {
        visit(&mut self.0.write().unwrap_or_else(PoisonError::into_inner));
    }
}
