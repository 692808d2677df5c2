//! Makes popular files cheap to serve. Their content stays in memory, and simultaneous requests share one lookup of
//! whether the URL is still valid. No lookup is reused for a later request, so a delete takes effect at once.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use axum::body::Bytes;
use tokio::sync::Mutex as AsyncMutex;

use gaggle_client::v2::FileHash;

/// The largest file that is kept in memory. It covers nearly all pictures.
pub(crate) const CACHED_FILE_BYTES_MAX: u64 = 2 << 20;
/// The memory of one of the cache's two generations.
const GENERATION_BYTES: usize = 12 << 20;
/// The memory that an entry takes besides its content.
const ENTRY_BYTES: usize = 256;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The contents of recently served files. A full generation replaces the older one, and a hit moves a file to the newer.
#[derive(Debug, Default)]
pub(crate) struct FileCache(Mutex<Generations>);

#[derive(Debug, Default)]
struct Generations {
    newer: BTreeMap<FileHash, Bytes>,
    newer_bytes: usize,
    older: BTreeMap<FileHash, Bytes>,
}

impl FileCache {
    pub(crate) fn get(&self, hash: FileHash) -> Option<Bytes> {
        let mut files = lock(&self.0);
        if let Some(content) = files.newer.get(&hash) {
            return Some(content.clone());
        }
        let content = files.older.remove(&hash)?;
        files.insert(hash, content.clone());
        Some(content)
    }

    /// Keeps a file whose content has been verified.
    pub(crate) fn insert(&self, hash: FileHash, content: Bytes) {
        lock(&self.0).insert(hash, content);
    }
}

impl Generations {
    fn insert(&mut self, hash: FileHash, content: Bytes) {
        let bytes = content.len() + ENTRY_BYTES;
        if self.newer_bytes + bytes > GENERATION_BYTES {
            self.older = std::mem::take(&mut self.newer);
            self.newer_bytes = 0;
        }
        if self.newer.insert(hash, content).is_none() {
            self.newer_bytes += bytes;
        }
    }
}

/// Runs one lookup per key at a time. A caller gets the result of a lookup that started after its own call.
pub(crate) struct SharedLookups<K, V>(Mutex<BTreeMap<K, Weak<Queue<V>>>>);

/// The callers that wait for one key.
struct Queue<V> {
    /// The number of lookups that have started.
    started: AtomicU64,
    /// The last result, with the number of lookups that had started before its own.
    last: AsyncMutex<Option<(u64, V)>>,
}

impl<K, V> Default for SharedLookups<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Ord, V: Clone> SharedLookups<K, V> {
    /// Awaits `lookup`, unless that of another caller will do.
    pub(crate) async fn get(&self, key: K, lookup: impl Future<Output = V>) -> V {
        let queue = self.queue(key);
        let arrival = queue.started.load(Ordering::SeqCst);
        let mut last = queue.last.lock().await;
        if let Some((_, result)) = last.as_ref().filter(|(number, _)| *number >= arrival) {
            return result.clone();
        }
        let number = queue.started.fetch_add(1, Ordering::SeqCst);
        let result = lookup.await;
        *last = Some((number, result.clone()));
        result
    }

    fn queue(&self, key: K) -> Arc<Queue<V>> {
        let mut queues = lock(&self.0);
        queues.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            queues.retain(|_, queue| queue.strong_count() > 0);
            let queue = Arc::new(Queue { started: AtomicU64::new(0), last: AsyncMutex::new(None) });
            queues.insert(key, Arc::downgrade(&queue));
            queue
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first lookup may have read the tables before a delete that the later callers know of.
    #[tokio::test]
    async fn callers_share_only_a_lookup_that_started_after_them() {
        let lookups = SharedLookups::default();
        let count = AtomicU64::new(0);
        let get = |key| {
            lookups.get(key, async {
                let number = count.fetch_add(1, Ordering::SeqCst);
                tokio::task::yield_now().await;
                number
            })
        };
        assert_eq!(futures_util::future::join_all(["a", "a", "a", "b"].map(get)).await, [0, 2, 2, 1]);
        assert_eq!(get("a").await, 3);
    }

    #[test]
    fn only_files_in_use_stay_in_memory() {
        let cache = FileCache::default();
        let content = Bytes::from(vec![0; 1 << 20]);
        let hash = |number: u8| FileHash::from(blake3::hash(&[number]));
        for number in 0..100 {
            cache.insert(hash(number), content.clone());
            assert!(cache.get(hash(0)).is_some(), "{number}");
        }
        let files = lock(&cache.0);
        assert!((files.newer.len() + files.older.len()) * content.len() <= 2 * GENERATION_BYTES);
    }
}
