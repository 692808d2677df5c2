//! One queue of activities for one server, with its pauses.
//!
//! A pause doubles with each attempt that was made after the last pause. So it is about as long as the outage so far,
//! however many activities were tried meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Attempt, BACKOFF, Item, PAUSE_LIMIT, QUEUE_KEPT, after};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_protocol::model::tagged;

/// After so many errors in a row from a server that responds, an activity lets the later ones pass.
const REJECTIONS_MAX: u32 = 8;

/// A place in a queue: how often the activity has let the others pass, and its key.
pub(super) type Place = (u32, UserId);

/// A sender whose last activity a server has rejected.
#[derive(Debug)]
struct Rejected {
    since: Wall,
    rejections: u32,
    not_before: Wall,
    /// Whether the pause is due to an activity that lets the sender's others pass, and so does not apply to them.
    may_be_passed: bool,
}

#[derive(Debug, Default)]
pub(super) struct Queue {
    /// Each activity with its sender.
    pub(super) places: BTreeMap<Place, UserId>,
    pub(super) sending: Option<Place>,
    pub(super) not_before: Wall,
    /// Its time in [`Deliveries::ready`](super::Deliveries::ready).
    pub(super) ready_at: Option<Wall>,
    /// Since when every attempt has failed.
    pub(super) failing_since: Option<Wall>,
    failed_at: Option<Wall>,
    /// Zero if the last attempt has succeeded. It grows with each pause of the whole queue.
    failures: u32,
    rejected: BTreeMap<UserId, Rejected>,
}

impl Queue {
    /// Continues from the times in a stored status.
    pub(super) fn resume(failing_since: Option<Wall>, failed_at: Option<Wall>) -> Self {
        Self { failing_since, failed_at, failures: u32::from(failing_since.is_some()), ..Self::default() }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failures > 0
    }

    /// Whether any of its activities waits because of an error.
    pub(super) fn is_held_up(&self) -> bool {
        self.has_failed() || !self.rejected.is_empty()
    }

    /// When an activity of a sender may be sent, if it has let the others pass so often.
    pub(super) fn due(&self, passes: u32, sender: UserId) -> Wall {
        let pause = self.rejected.get(&sender).filter(|rejected| !rejected.may_be_passed || passes > 0);
        pause.map_or(self.not_before, |pause| pause.not_before.max(self.not_before))
    }

    /// The first eligible activity that is due by a time, or else the one that is due next, with its time.
    pub(super) fn next(&self, by: Wall, is_eligible: impl Fn(UserId, UserId) -> bool) -> Option<(Wall, Place)> {
        let eligible = || self.places.iter().filter(|((_, key), sender)| is_eligible(*key, **sender));
        let all = || eligible().map(|(place, sender)| (self.due(place.0, *sender), *place));
        all().find(|(at, _)| *at <= by.max(self.not_before)).or_else(|| all().min())
    }

    /// Whether an activity of this sender below a key has neither been taken nor let the others pass.
    pub(super) fn has_earlier(&self, key: UserId, sender: UserId) -> bool {
        self.places.range(..(0, key)).any(|(_, by)| *by == sender)
    }

    /// Whether the server has rejected a sender's last activity.
    pub(super) fn has_rejected(&self, sender: UserId) -> bool {
        self.rejected.contains_key(&sender)
    }

    /// Whether an activity is among its first.
    pub(super) fn needs_soon(&self, key: UserId) -> bool {
        self.sending.iter().chain(self.places.keys().take(QUEUE_KEPT)).any(|(_, queued)| *queued == key)
    }

    /// Ends its pauses. If the server fails again, they start short.
    pub(super) fn retry(&mut self, now: Wall) {
        self.failures = self.failures.min(1);
        self.not_before = now;
        self.rejected.clear();
    }

    /// Ends the attempt with an activity, and returns the keys of those that have left the queue. `measured` is the time
    /// by which activities age.
    pub(super) fn finish(
        &mut self,
        [now, measured]: [Wall; 2],
        sent: Place,
        attempt: &Attempt,
        items: &BTreeMap<UserId, Item>,
    ) -> Vec<UserId> {
        let sender = self.places.get(&sent).copied().unwrap_or(UserId::NOBODY);
        let ended = match attempt {
            Attempt::Skipped => vec![sent],
            Attempt::Postponed => {
                self.not_before = after(now, Duration::from_secs(1));
                Vec::new()
            }
            Attempt::Delivered | Attempt::Refused(_) => {
                self.recover();
                self.rejected.remove(&sender);
                self.not_before = self.not_before.min(now);
                vec![sent]
            }
            Attempt::Withheld => {
                self.recover();
                self.rejected.clear();
                self.not_before = after(now, Duration::from_secs(BACKOFF.max));
                self.repeats(items)
            }
            Attempt::Rejected(_) | Attempt::Declined(_) | Attempt::Failed(..) => {
                self.fail([now, measured], sent, sender, attempt, items)
            }
        };

        for place in &ended {
            self.places.remove(place);
        }
        if self.places.is_empty() {
            self.rejected.clear();
        }
        ended.into_iter().map(|(_, key)| key).collect()
    }

    fn recover(&mut self) {
        self.failures = 0;
        self.failing_since = None;
    }

    /// Backs off after a failure. Returns the activities that are given up.
    fn fail(
        &mut self,
        [now, measured]: [Wall; 2],
        sent: Place,
        sender: UserId,
        attempt: &Attempt,
        items: &BTreeMap<UserId, Item>,
    ) -> Vec<Place> {
        // Nothing is known of a time without attempts, so an earlier failure does not count towards giving up.
        if self.failed_at.replace(now).is_some_and(|at| now > after(at, PAUSE_LIMIT)) {
            self.recover();
        }

        // The age of an activity alone is no reason, because federation may have been off. A server that is gone gets
        // one attempt an hour, and collects no queue.
        let is_old = |time: Wall| now.min(measured) >= after(time, limits::DELIVERY_AGE_MAX);
        // A server that blocks this site may still take an undo, so each activity gets its attempt there.
        let is_broken = !matches!(attempt, Attempt::Declined(_));
        let has_failed_long = is_old(*self.failing_since.get_or_insert(now));
        let is_gone = has_failed_long && is_broken;

        let has_responded = !matches!(attempt, Attempt::Failed(..));
        let rejected_since = has_responded.then(|| self.reject(now, sent, sender, attempt));
        if is_gone || !has_responded {
            self.pause(now, attempt);
        }
        self.failures = self.failures.max(1);

        let is_hopeless = |((passes, key), by): &(&Place, &UserId)| {
            // The site's own declined activity passes at its first attempt, and may be old because it was withheld.
            let has_expired =
                |item: &Item| *passes > u32::from(!is_broken && !item.is_forwarded()) && is_old(item.outgoing.written);
            is_gone
                || (is_broken && **by == sender && rejected_since.is_some_and(is_old))
                || (*passes > 0 && (has_failed_long || items.get(key).is_none_or(has_expired)))
        };
        self.places.iter().filter(is_hopeless).map(|(place, _)| *place).collect()
    }

    /// Pauses all senders.
    fn pause(&mut self, now: Wall, attempt: &Attempt) {
        let asked = if let Attempt::Failed(_, Some(seconds)) = attempt { *seconds } else { 0 };
        let pause = Duration::from_secs(BACKOFF.pause(self.failures).max(asked)).min(limits::DAY);
        self.failures = self.failures.saturating_add(1);
        self.not_before = after(now, pause);
    }

    /// Pauses a sender whose activity was rejected. Returns since when all its activities have been.
    fn reject(&mut self, now: Wall, sent: Place, sender: UserId, attempt: &Attempt) -> Wall {
        let new = || Rejected { since: now, rejections: 0, not_before: now, may_be_passed: false };
        let rejected = self.rejected.entry(sender).or_insert_with(new);
        if now > after(rejected.not_before, PAUSE_LIMIT) {
            *rejected = new();
        }

        // An activity that was tried during the pause says nothing new about the length of the outage.
        let is_declined_at_once = sent.0 == 0 && matches!(attempt, Attempt::Declined(_));
        let counts = !is_declined_at_once || now >= rejected.not_before;
        if counts {
            rejected.not_before = after(now, Duration::from_secs(BACKOFF.pause(rejected.rejections)));
            rejected.rejections = rejected.rejections.saturating_add(1);
        }

        let gives_way = is_declined_at_once || rejected.rejections.is_multiple_of(REJECTIONS_MAX);
        rejected.may_be_passed = gives_way || sent.0 > 0;
        if gives_way {
            self.places.remove(&sent);
            self.places.insert((sent.0 + 1, sent.1), sender);
        }
        rejected.since
    }

    /// The activities that are queued again later, such as all but the last edit of a post.
    fn repeats(&self, items: &BTreeMap<UserId, Item>) -> Vec<Place> {
        let mut seen = BTreeSet::new();
        let mut is_repeat = |Item { outgoing, .. }: &Item| {
            !seen.insert((
                outgoing.actor,
                tagged::encode(&outgoing.activity),
                outgoing.to.clone(),
                outgoing.to_followers,
            ))
        };
        self.places.keys().rev().filter(|(_, key)| items.get(key).is_some_and(&mut is_repeat)).copied().collect()
    }
}
