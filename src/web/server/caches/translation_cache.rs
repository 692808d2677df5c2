//! What a gateway remembers of the server that translates posts. It decides nothing about who sees what: a translation is
//! found by the hash of a text that the reader has just got from the cluster.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use quick_cache::Weighter;
use quick_cache::sync::Cache;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::Instant;

/// The most memory for translations, and the size of a usual one.
const BYTES_MAX: u64 = 8 << 20;
const USUAL_BYTES: u64 = 1 << 10;
/// The requests that a gateway sends to the server at a time.
const REQUESTS_MAX: usize = 8;

/// The targets of each source language, by the server's codes.
pub(crate) type Languages = BTreeMap<String, Vec<String>>;

/// The server's texts, and the language that it has detected.
#[derive(Debug)]
pub(crate) struct Translated {
    pub(crate) texts: Vec<String>,
    pub(crate) detected: Option<String>,
}

#[derive(Clone)]
pub(crate) struct BySize;

impl Weighter<blake3::Hash, Arc<Translated>> for BySize {
    fn weight(&self, _: &blake3::Hash, translated: &Arc<Translated>) -> u64 {
        translated.texts.iter().map(|text| text.len() as u64).sum::<u64>() + USUAL_BYTES / 4
    }
}

pub(crate) struct TranslationCache {
    /// The languages, and when they are read again.
    pub(crate) languages: Mutex<Option<(Instant, Arc<Languages>)>>,
    pub(crate) requests: Semaphore,
    texts: OnceLock<Cache<blake3::Hash, Arc<Translated>, BySize>>,
}

impl Default for TranslationCache {
    fn default() -> Self {
        Self { languages: Mutex::default(), requests: Semaphore::new(REQUESTS_MAX), texts: OnceLock::new() }
    }
}

impl TranslationCache {
    pub(crate) fn texts(&self) -> &Cache<blake3::Hash, Arc<Translated>, BySize> {
        let items = gaggle_base::convert::to_usize(BYTES_MAX / USUAL_BYTES);
        self.texts.get_or_init(|| Cache::with_weighter(items, BYTES_MAX, BySize))
    }
}
