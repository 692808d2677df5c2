//! The writes that a gateway sends for one HTTP request.
//!
//! A client that [carries](crate::v2::Client::acting) an [`AppRequest`] [sends](crate::act_attempts) each write with the time at
//! which the user acted. With an `Idempotency-Key`, the ids and random values of the request derive from that key, so a retry
//! at any gateway makes the same writes.
//!
//! The ids, also those of new lists, filters, uploads and invites, are a hash of the key, the access token, the method,
//! the URL and the body. The key of a new post stands alone. No response is stored: the handler runs again. The retry
//! of a delete reads the post from the log, and gets it without content if more than 10,000 entries lie between the
//! post and its delete.

use std::fmt::Debug;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use crate::act_attempts::{Attempts, Timing};
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_base::time::{DAY, Wall, micros};
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::act::{KEYED_PREFIX, Predecessors};

/// What a gateway knows of the app that sent a request.
pub trait Sender: Debug + Send + Sync {
    /// Whether its connection is still open.
    fn is_waiting(&self) -> bool;
    /// Reports an acknowledged write of the request.
    fn on_written(&self, write: &Accepted);
}

/// One HTTP request that may write.
#[derive(Debug)]
pub struct AppRequest {
    pub(crate) sender: Arc<dyn Sender>,
    /// The earliest time at which the user can have acted.
    pub(crate) acted_at: Instant,
    /// The earliest time at which its writes may take effect.
    pub(crate) effect_from: Instant,
    /// The date of a write that was acknowledged before `acted_at`. A fast clock on any host can put it in the future.
    pub(crate) previous: Wall,
    timing: Timing,
    is_timeline_item: bool,
    /// The writes of the requests that it has waited for.
    pub(crate) follows: Option<Predecessors>,
    key: Option<Key>,
    has_written: AtomicBool,
    /// Whether the session has seen all that every host held after the request was read.
    pub(crate) has_caught_up: AtomicBool,
}

/// What derives from an `Idempotency-Key`.
#[derive(Debug)]
struct Key {
    /// A hash of the key, the request and the caller's secret.
    seed: Mutex<[u8; 32]>,
    /// The time in the key, in milliseconds. Compaction forgets only ids that have one.
    made_ms: Option<u64>,
    lifetime: Duration,
    ids: Mutex<Vec<RequestId>>,
    draws: AtomicU32,
}

impl AppRequest {
    /// An act without a key.
    pub fn new(sender: Arc<dyn Sender>, acted_at: Instant, timing: Timing, follows: Option<Predecessors>) -> Self {
        Self {
            sender,
            acted_at,
            effect_from: acted_at,
            previous: Wall(0),
            timing,
            is_timeline_item: false,
            follows,
            key: None,
            has_written: AtomicBool::new(false),
            has_caught_up: AtomicBool::new(false),
        }
    }

    /// The same act, whose writes take effect at this time at the earliest, even if its user may have acted before.
    #[must_use]
    pub fn not_before(self, effect_from: Instant) -> Self {
        Self { effect_from, ..self }
    }

    /// The same act, which timelines list at its timestamp, as they do a boost.
    #[must_use]
    pub fn of_timeline_item(self) -> Self {
        Self { is_timeline_item: true, ..self }
    }

    /// The same act, which follows its user's write with this date, whatever the clocks say.
    #[must_use]
    pub fn after(self, previous: Wall) -> Self {
        Self { previous, ..self }
    }

    /// The same act with an `Idempotency-Key`. `request` is a hash of all that identifies the request and its sender.
    #[must_use]
    pub fn with_key(self, key: &[u8], request: &[u8; 32], now: Wall) -> Self {
        let uuid = Uuid::try_parse_ascii(key).ok();
        // An MD5 hash in hexadecimal also parses as a UUID, but has no hyphens.
        let is_uuid = uuid.is_some() && key.contains(&b'-');
        let made = uuid.filter(|key| key.get_version() == Some(uuid::Version::SortRand));
        let made_ms = made.map(|key| key.as_u64_pair().0 >> 16).filter(|ms| {
            // A time from a wrong clock would be rejected, or would hold up compaction.
            let usable = now.0.saturating_sub(micros(limits::REQUEST_MEMORY))..now.0.saturating_add(micros(DAY));
            usable.contains(&ms.saturating_mul(1_000))
        });
        let lifetime = if is_uuid || made_ms.is_some() { limits::REQUEST_MEMORY } else { limits::PLAIN_KEY_LIFETIME };
        let seed = Mutex::new(*blake3::keyed_hash(request, key).as_bytes());
        Self { key: Some(Key { seed, made_ms, lifetime, ids: Mutex::default(), draws: AtomicU32::new(0) }), ..self }
    }

    /// Makes what derives from the key depend on a body that is streamed. Call it before the request writes.
    pub fn add_body(&self, hash: &[u8; 32]) {
        if let Some(key) = &self.key {
            let mut seed = key.seed.lock().unwrap_or_else(PoisonError::into_inner);
            *seed = *blake3::keyed_hash(&seed, hash).as_bytes();
        }
    }

    /// The id of the request's first write, if it has a key.
    pub fn first_id(&self) -> Option<RequestId> {
        self.key.as_ref()?.id(0)
    }

    /// Bytes that look random, and are the same in every retry; `None` without a key.
    pub fn draw(&self) -> Option<[u8; 32]> {
        let key = self.key.as_ref()?;
        Some(key.derive(b"draw", key.draws.fetch_add(1, Ordering::Relaxed).into()))
    }

    /// The id of a new list, filter or rule; `None` without a key. Those of one request increase, and start with the key's
    /// time if it has one.
    pub(crate) fn draw_number(&self) -> Option<u64> {
        let key = self.key.as_ref()?;
        let random = key.derive(b"number", 0).first_chunk().copied().map_or(0, u64::from_be_bytes);
        let first = key.made_ms.map_or(random >> 2, |ms| (ms << 20) | (random >> 45));
        Some(first + u64::from(key.draws.fetch_add(1, Ordering::Relaxed)))
    }

    /// The id of the next write; `None` without a key.
    pub(crate) fn next_id(&self) -> Option<RequestId> {
        let key = self.key.as_ref()?;
        let mut ids = key.ids.lock().unwrap_or_else(PoisonError::into_inner);
        let id = key.id(ids.len() as u64)?;
        ids.push(id.clone());
        Some(id)
    }

    /// Whether an id is from [`Self::next_id`].
    pub(crate) fn has_made(&self, id: &RequestId) -> bool {
        self.key.as_ref().is_some_and(|key| key.ids.lock().unwrap_or_else(PoisonError::into_inner).contains(id))
    }

    /// How long its key counts.
    pub(crate) fn key_lifetime(&self) -> Option<Duration> {
        self.key.as_ref().map(|key| key.lifetime)
    }

    /// The id of its first write, if the key has expired and is used again in this period.
    pub(crate) fn first_id_in(&self, period: u64) -> Option<RequestId> {
        let key = self.key.as_ref()?;
        let seed = Mutex::new(key.derive(b"period", period));
        Key { seed, ids: Mutex::default(), draws: AtomicU32::new(0), ..*key }.id(0)
    }

    /// Makes what derives from an expired key depend on the period in which it is used again.
    pub(crate) fn set_period(&self, period: u64) {
        if let Some(key) = &self.key {
            let seed = key.derive(b"period", period);
            *key.seed.lock().unwrap_or_else(PoisonError::into_inner) = seed;
        }
    }

    /// The state of its next write before the first attempt.
    pub(crate) fn attempts(&self) -> Attempts {
        if self.has_written.load(Ordering::Relaxed) {
            Attempts::of_further_write(self.timing)
        } else if self.is_timeline_item {
            Attempts::of_timeline_item(self.timing)
        } else {
            Attempts::new(self.timing)
        }
    }

    pub(crate) fn on_written(&self, write: &Accepted) {
        self.has_written.store(true, Ordering::Relaxed);
        self.sender.on_written(write);
    }
}

impl Key {
    fn derive(&self, purpose: &[u8], index: u64) -> [u8; 32] {
        let seed = self.seed.lock().unwrap_or_else(PoisonError::into_inner);
        *blake3::keyed_hash(&seed, &[purpose, &index.to_be_bytes()].concat()).as_bytes()
    }

    fn id(&self, index: u64) -> Option<RequestId> {
        let hash = self.derive(b"id", index);
        match self.made_ms {
            Some(ms) => Some(uuid::Builder::from_unix_timestamp_millis(ms, hash.first_chunk()?).into_uuid().into()),
            None => format!("{KEYED_PREFIX}{}", &blake3::Hash::from(hash).to_hex()[..32]).parse().ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Sender for () {
        fn is_waiting(&self) -> bool {
            true
        }

        fn on_written(&self, _: &Accepted) {}
    }

    #[test]
    fn ids_follow_from_the_key_and_the_request() {
        let now = Wall(1_800_000_000_000_000);
        let ids = |key: &str, request: u8| {
            let act = AppRequest::new(Arc::new(()), Instant::now(), Timing::Prompt, None).with_key(
                key.as_bytes(),
                &[request; 32],
                now,
            );
            let ids = [act.next_id().unwrap(), act.next_id().unwrap()];
            assert!(ids[0] != ids[1] && act.first_id().as_ref() == Some(&ids[0]) && act.has_made(&ids[1]));
            (ids, act.draw_number().unwrap())
        };
        assert_eq!(ids("key", 1), ids("key", 1));
        assert!(ids("key", 1) != ids("key", 2) && ids("key", 1) != ids("other", 1));
        let made_at = |ms| ids(&uuid::Builder::from_unix_timestamp_millis(ms, &[7; 10]).into_uuid().to_string(), 1);
        let ([id, _], number) = made_at(now.0 / 1_000);
        assert_eq!((id.uuid().unwrap().as_u64_pair().0 >> 16, number >> 20), (now.0 / 1_000, now.0 / 1_000));
        assert_eq!(made_at(1_000).0[0].uuid(), None, "a time from a wrong clock is not used");
    }
}
