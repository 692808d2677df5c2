//! One queue for each push service, so that a slow service delays only its own messages.
//!
//! Services share a pool of places and connections. Each also has a small reserve, so that it keeps working while others hang
//! and hold the whole pool.
//!
//! A queue has 512 messages, of which 32 are sent at once. These take no slot from other jobs. Up to 256 busy services
//! each keep 32 places and 2 connections. `Retry-After` pauses the subscription, for up to a day. A VAPID token is
//! reused for six hours. Messages have no `Topic`, because FCM keeps only four topics for a phone that is offline.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::slot::Slot;
use crate::retry::Retry;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;

/// The messages that are being sent: to one service, and in all.
const SERVICE_SENDING_MAX: usize = 32;
const SENDING_MAX: usize = 512;
/// The messages that wait or are being sent. More are retried later.
const SERVICE_QUEUED_MAX: usize = 512;
const QUEUED_MAX: usize = 8_192;
/// The reserve of a service, and the number of services that have one at a time.
const RESERVED_SENDING: usize = 2;
const RESERVED_QUEUED: usize = 32;
const RESERVES_MAX: usize = 256;
/// A service counts as slow while one of its messages has been queued for this long.
const SLOW: Duration = Duration::from_secs(1);
/// The subscriptions whose pauses are remembered. A rejected message keeps its own in its job.
const PAUSES_MAX: usize = 4_096;

/// The queues of one gateway.
pub(super) struct PushQueues {
    /// By origin. A plain mutex, because nothing waits while it is held.
    services: Mutex<BTreeMap<String, Service>>,
    queued: Semaphore,
    sending: Semaphore,
    /// The end of each subscription's `Retry-After`. Services limit single devices too, so it holds back no others.
    pauses: Mutex<BTreeMap<UserId, Wall>>,
}

struct Service {
    permits: Arc<Permits>,
    /// When each message was queued, the oldest first. The message owns the time, so it leaves however its job ends.
    queued: Vec<Weak<Instant>>,
}

struct Permits {
    sending: Semaphore,
    reserved_sending: Semaphore,
    reserved_queued: Semaphore,
}

impl Service {
    /// The queue of a service, while so many others have one.
    fn new(others: usize) -> Self {
        let reserve = |size| Semaphore::new(if others < RESERVES_MAX { size } else { 0 });
        let reserved_sending = reserve(RESERVED_SENDING);
        let reserved_queued = reserve(RESERVED_QUEUED);
        let permits = Permits { sending: Semaphore::new(SERVICE_SENDING_MAX), reserved_sending, reserved_queued };
        Self { permits: Arc::new(permits), queued: Vec::new() }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl PushQueues {
    pub(super) fn new() -> Self {
        let queued = Semaphore::new(QUEUED_MAX);
        let sending = Semaphore::new(SENDING_MAX);
        Self { services: Mutex::default(), queued, sending, pauses: Mutex::default() }
    }

    /// Trades the job's slot for a place in the queue of a service, and runs `send` when its turn has come.
    pub(super) async fn run(
        &self,
        origin: String,
        slot: &mut Slot,
        send: impl Future<Output = Result<(), Retry>>,
    ) -> Result<(), Retry> {
        let since = Arc::new(Instant::now());
        let service = self.enter(origin, &since, slot)?;
        let place = service.reserved_queued.try_acquire().or_else(|_| self.queued.try_acquire());
        let _place = place.map_err(|_| Retry::of("too many push messages are waiting"))?;
        slot.release();
        let _turn = service.sending.acquire().await.map_err(Retry::of)?;
        let _connection = tokio::select! {
            biased;
            reserved = service.reserved_sending.acquire() => reserved.map_err(Retry::of)?,
            shared = self.sending.acquire() => shared.map_err(Retry::of)?,
        };
        send.await
    }

    fn enter(&self, origin: String, since: &Arc<Instant>, slot: &Slot) -> Result<Arc<Permits>, Retry> {
        let mut services = lock(&self.services);
        services.retain(|_, service| Arc::strong_count(&service.permits) > 1);
        let others = services.len();
        let service = services.entry(origin).or_insert_with(|| Service::new(others));
        service.queued.retain(|since| since.strong_count() > 0);
        if service.queued.len() >= SERVICE_QUEUED_MAX {
            return Err(Retry::of("too many messages are waiting for this push service"));
        }
        if service.queued.iter().find_map(Weak::upgrade).is_some_and(|oldest| oldest.elapsed() >= SLOW) {
            slot.mark_slow();
        }
        service.queued.push(Arc::downgrade(since));
        Ok(Arc::clone(&service.permits))
    }

    /// Holds back the messages of a subscription.
    pub(super) fn pause(&self, subscription: UserId, now: Wall, until: Wall) {
        let mut pauses = lock(&self.pauses);
        pauses.retain(|_, until| *until > now);
        if pauses.len() < PAUSES_MAX {
            pauses.insert(subscription, until);
        }
    }

    /// Fails while a subscription is paused.
    pub(super) fn check_pause(&self, subscription: UserId, now: Wall) -> Result<(), Retry> {
        let until = lock(&self.pauses).get(&subscription).copied().filter(|until| *until > now);
        until.map_or(Ok(()), |not_before| {
            Err(Retry { not_before, ..Retry::of("the push service has asked for a pause") })
        })
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn services_that_hang_and_hold_the_whole_pool_delay_no_other() {
        let queues = &PushQueues::new();
        let mut hanging = Vec::new();
        for number in 0..2 * QUEUED_MAX {
            let origin = (number % 64).to_string();
            let mut job = Box::pin(async move { queues.run(origin, &mut Slot::new(None), pending()).await });
            if job.as_mut().now_or_never().is_none() {
                hanging.push(job);
            }
        }
        assert_eq!((queues.sending.available_permits(), queues.queued.available_permits()), (0, 0));
        assert_eq!(queues.run("quick".into(), &mut Slot::new(None), ready(Ok(()))).now_or_never(), Some(Ok(())));
    }

    #[test]
    fn a_service_that_hangs_holds_no_slot_and_fills_only_its_own_queue() {
        let queues = &PushQueues::new();
        let slots = Arc::new(Semaphore::new(1));
        let slot = || Slot::new(Some(Arc::clone(&slots).try_acquire_owned().unwrap()));
        let mut hanging = Vec::new();
        for _ in 0..SERVICE_QUEUED_MAX {
            let mut slot = slot();
            let mut job = Box::pin(async move { queues.run("slow".into(), &mut slot, pending()).await });
            assert_eq!(job.as_mut().now_or_never(), None);
            hanging.push(job);
        }
        let is_sent = |to: &str| queues.run(to.into(), &mut slot(), ready(Ok(()))).now_or_never().unwrap().is_ok();
        assert_eq!([is_sent("slow"), is_sent("quick")], [false, true]);
        drop(hanging);
        assert!(is_sent("slow"));
    }
}
