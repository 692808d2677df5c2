//! The checker for the responses that apps get (P11).
//!
//! - Of a user's acts on one toggle, the last acknowledged one wins. An earlier one may win only if it could still get a
//!   timestamp after that act began, give or take the difference of the hosts' clocks. A late request can get none
//!   after its arrival. Acts that overlap at one gateway keep their order.
//! - An acknowledged post exists, only once if it has a key, and keeps the id that its author was given.
//! - An app that polls gets every notification. While one host serves all its polls, it gets each post once.
//!
//! A post's id may change if a retry also went to another host than the acknowledging one, or if a gateway was still
//! sending the first request when the app retried.
//!
//! A notification may be missed if all reachable disks were full, or the gateway failed over
//! within a poll to a host that lacked its checkpoint. Writes and checkpoints whose only copy was lost with a disk are
//! exempt. The summary counts the cases of each rule and the exceptions for ids and notifications.
//!
//! The mutants are `no-lease`, `no-queue`, `late-wins` and `skips-repeats` for toggles, `ignores-keys` and `unmarked-resend` for
//! posts, and `no-checkpoint` for polling.
//!
//! Runs with apps have no retention, no upgrade and no checks of P12. The model omits a gateway's
//! recovery of writes that had one copy, streams and conversations.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::AddAssign;

use gaggle_base::id::{EntryId, RequestId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, micros};
use gaggle_client::v2::PostId;

use super::{Guarantee, Verdict, never};
use gaggle_protocol::model::requests::act::Attempt;

/// A toggle of one user. Users are numbered like their apps.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Toggle {
    Follow(usize),
    /// A like of this user's post.
    Like(usize, PostId),
    Bookmark(PostId),
}

/// What a user does in an app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Intent {
    Register,
    Set(Toggle, bool),
    /// A post for another user: a direct message, or a public mention. No other act has its text.
    Post {
        text: String,
        to: usize,
        is_direct: bool,
    },
    Poll,
}

/// One action of a user, with all its retries. Times are true times, in microseconds.
#[derive(Debug, Clone)]
pub(crate) struct Act {
    pub(crate) user: usize,
    pub(crate) intent: Intent,
    pub(crate) has_key: bool,
    pub(crate) begun_at: u64,
    /// The gateway of each of its requests.
    pub(crate) gateways: Vec<usize>,
    /// The writes that gateways have sent for it, except those that a primary has rejected without storing them.
    pub(crate) attempts: Vec<Sent>,
    /// The response that reached the app.
    pub(crate) ack: Option<Ack>,
}

/// A write from a gateway to a primary.
#[derive(Debug, Clone)]
pub(crate) struct Sent {
    pub(crate) number: u64,
    pub(crate) id: RequestId,
    pub(crate) host: usize,
    /// Which of the app's requests it belongs to.
    pub(crate) request: u64,
    /// How its gateway has marked it.
    pub(crate) attempt: Attempt,
    pub(crate) sent_at: u64,
    /// The latest time that its timestamp can have.
    pub(crate) not_after: u64,
    /// From when to when its request lay unread, if that was late. It loses to the acts of that time.
    pub(crate) unread: Option<(u64, u64)>,
    /// Whether the app had closed its connection by then.
    pub(crate) is_abandoned: bool,
}

/// An acknowledgement.
#[derive(Debug, Clone)]
pub(crate) struct Ack {
    pub(crate) at: u64,
    /// The attempt that it responds to.
    pub(crate) attempt: Sent,
    /// `None` if nothing was stored.
    pub(crate) entry: Option<EntryId>,
    /// The id that the author of a post was given.
    pub(crate) given_id: Option<Hlc>,
}

/// What a notification is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Post(PostId),
    /// This user's like or follow.
    Toggle(usize, Toggle),
}

/// A page of notifications that has reached an app.
#[derive(Debug, Clone, Default)]
pub(crate) struct Page {
    pub(crate) at: u64,
    pub(crate) subjects: Vec<Subject>,
    /// The entries that it reflects.
    pub(crate) cursor: VersionVector,
    /// Whether the gateway could not store a checkpoint, or read the page without entries that it had seen before.
    pub(crate) is_degraded: bool,
}

/// What one app has polled.
#[derive(Debug, Default)]
pub(crate) struct Inbox {
    pages: Vec<Page>,
    /// The hosts to which its polls were sent.
    pub(crate) hosts: BTreeSet<usize>,
}

/// A post in the converged cluster.
#[derive(Debug, Clone)]
pub(crate) struct FinalPost {
    pub(crate) text: String,
    pub(crate) post: PostId,
    /// The id that apps see.
    pub(crate) id: Hlc,
    /// The timestamp of its first entry.
    pub(crate) first: Hlc,
}

/// What the converged cluster shows before the last polls.
#[derive(Debug, Default)]
pub(crate) struct FinalState {
    pub(crate) on: BTreeSet<(usize, Toggle)>,
    pub(crate) posts: Vec<FinalPost>,
    /// The entries of which a lost disk had the only copy.
    pub(crate) lost: BTreeSet<EntryId>,
}

/// How often the interesting cases occurred. A run in which these are 0 proves nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AppTally {
    /// Requests that an app gave up waiting for.
    pub timeouts: u64,
    /// Writes that a primary returned because they might have overtaken a later act.
    pub expired: u64,
    /// Posts that exist although their app got no acknowledgement.
    pub abandoned: u64,
    /// Toggles that were set both ways, and for which the checker allowed only one value.
    pub toggles: u64,
    /// Posts that kept their given id although another host had stored them earlier.
    pub kept_ids: u64,
    /// Notifications that an app had to get, and got.
    pub notified: u64,
    /// Notifications of posts that were shown at a new position because they had arrived late.
    pub late: u64,
    /// Posts whose id changed, where that is allowed.
    pub changed_ids: u64,
    /// Notifications that were missed, where that is allowed.
    pub missed: u64,
}

impl AddAssign for AppTally {
    fn add_assign(&mut self, other: Self) {
        self.timeouts += other.timeouts;
        self.expired += other.expired;
        self.abandoned += other.abandoned;
        self.toggles += other.toggles;
        self.kept_ids += other.kept_ids;
        self.notified += other.notified;
        self.late += other.late;
        self.changed_ids += other.changed_ids;
        self.missed += other.missed;
    }
}

/// What the apps of a run did, and the responses that they got.
#[derive(Debug, Default)]
pub(crate) struct AppHistory {
    /// In the order in which they began.
    pub(crate) acts: Vec<Act>,
    pub(crate) inboxes: BTreeMap<usize, Inbox>,
    /// How far any clock has been behind the true time, and ahead of it.
    clock_errors: (u64, u64),
    pub(crate) tally: AppTally,
}

impl Act {
    /// Its acknowledgement, unless the write was lost with a disk.
    fn durable_ack(&self, state: &FinalState) -> Option<&Ack> {
        self.ack.as_ref().filter(|ack| ack.entry.is_none_or(|entry| !state.lost.contains(&entry)))
    }

    /// Whether one gateway got this act and then `later`, each in one request, and one host stored both.
    fn is_queued_before(&self, later: &Self, state: &FinalState) -> bool {
        let is_at_one_host = |ack: &Ack| later.attempts.iter().all(|sent| sent.host == ack.attempt.host);
        self.begun_at < later.begun_at
            && self.gateways.len() == 1
            && self.gateways == later.gateways
            && self.durable_ack(state).is_some_and(is_at_one_host)
    }

    /// The latest time at which it can take effect, as far as an act that has ended at `other_end` is concerned. Attempts
    /// with one id count at the earliest of them.
    fn open_until(&self, state: &FinalState, other_end: u64) -> Option<u64> {
        let end = |sent: &Sent, otherwise| match sent.unread {
            Some((arrived, read)) if other_end <= read => arrived,
            Some(_) | None => otherwise,
        };
        let ack = self.durable_ack(state).filter(|ack| ack.entry.is_some());
        let others = self.attempts.iter().filter(|sent| ack.is_none_or(|ack| ack.attempt.id != sent.id));
        others.map(|sent| end(sent, sent.not_after)).chain(ack.map(|ack| end(&ack.attempt, ack.at))).max()
    }
}

impl AppHistory {
    /// Records what a host's clock shows at a true time.
    pub(crate) fn on_clock(&mut self, shown: u64, truth: u64) {
        let (behind, ahead) = self.clock_errors;
        self.clock_errors = (behind.max(truth.saturating_sub(shown)), ahead.max(shown.saturating_sub(truth)));
    }

    /// By how much clocks can reorder two writes: once through `not_after`, and once through the timestamps.
    fn margin(&self) -> u64 {
        2 * (self.clock_errors.0 + self.clock_errors.1)
    }

    /// An app gets a page. `replaced` is the host whose disk has been replaced, if any.
    pub(crate) fn on_page(&mut self, user: usize, page: Page, replaced: Option<usize>) -> Verdict {
        let inbox = self.inboxes.entry(user).or_default();
        inbox.pages.push(page);
        let has_moved = inbox.hosts.len() > 1 || replaced.is_some_and(|host| inbox.hosts.contains(&host));
        let mut seen = BTreeSet::new();
        let mut all = inbox.pages.iter().flat_map(|page| &page.subjects);
        let repeated = all.find(|subject| matches!(subject, Subject::Post(_)) && !seen.insert(*subject));
        never(repeated.is_some() && !has_moved, Guarantee::P11, || {
            format!("app{user} stays at one host, and is notified twice of {repeated:?}")
        })
    }

    /// Checks the converged cluster, after each app has polled it once more.
    pub(crate) fn on_end(&mut self, state: &FinalState) -> Verdict {
        let mut tally = self.tally;
        let mut toggles = BTreeMap::<_, Vec<_>>::new();
        for act in &self.acts {
            match &act.intent {
                Intent::Set(toggle, value) => {
                    toggles.entry((act.user, toggle.clone())).or_default().push((act, *value));
                }
                Intent::Post { text, to, .. } => {
                    let copies = Vec::from_iter(state.posts.iter().filter(|post| post.text == *text));
                    self.check_post(act, &copies, state, &mut tally)?;
                    for copy in copies {
                        self.check_notified(*to, &Subject::Post(copy.post.clone()), act, state, &mut tally)?;
                    }
                }
                Intent::Register | Intent::Poll => {}
            }
        }
        for (key, acts) in toggles {
            self.check_toggle(&key, &acts, state, &mut tally)?;
            if let (user, Toggle::Follow(to) | Toggle::Like(to, _)) = &key
                && state.on.contains(&key)
            {
                self.check_notified(*to, &Subject::Toggle(*user, key.1.clone()), acts[0].0, state, &mut tally)?;
            }
        }
        self.tally = tally;
        Ok(())
    }

    fn check_toggle(
        &self,
        key: &(usize, Toggle),
        acts: &[(&Act, bool)],
        state: &FinalState,
        tally: &mut AppTally,
    ) -> Verdict {
        let last = acts.iter().rfind(|(act, _)| act.durable_ack(state).is_some());
        let (since, expected) = last.map_or((0, false), |(act, value)| (act.begun_at, *value));
        let end = last.and_then(|(act, _)| act.durable_ack(state)).map_or(0, |ack| ack.at + self.margin());
        let may_overtake = |act: &Act| {
            act.open_until(state, end).is_some_and(|until| until + self.margin() >= since)
                && last.is_none_or(|(last, _)| !act.is_queued_before(last, state))
        };
        let is_open = acts.iter().any(|(act, value)| *value != expected && may_overtake(act));
        tally.toggles += u64::from(!is_open && acts.iter().any(|(_, value)| *value != expected));
        never(!is_open && state.on.contains(key) != expected, Guarantee::P11, || {
            format!("the last acknowledged act has lost: {key:?} should be {expected}, after {acts:#?}")
        })
    }

    fn check_post(&self, act: &Act, copies: &[&FinalPost], state: &FinalState, tally: &mut AppTally) -> Verdict {
        never(act.has_key && copies.len() > 1, Guarantee::P11, || {
            format!("a post with a key exists more than once: {copies:?}, after {act:#?}")
        })?;
        tally.abandoned += u64::from(act.ack.is_none() && !copies.is_empty());
        let Some(ack) = act.durable_ack(state) else { return Ok(()) };
        let Some(post) = copies.iter().find(|copy| copy.post.request == ack.attempt.id) else {
            return never(true, Guarantee::P11, || format!("an acknowledged post is lost: {act:#?}"));
        };
        let is_kept = ack.given_id == Some(post.id);
        tally.kept_ids += u64::from(is_kept && post.id != post.first);
        tally.changed_ids += u64::from(!is_kept);
        never(!is_kept && !self.is_id_open(act, &ack.attempt), Guarantee::P11, || {
            format!("a post has lost the id that its author was given: {post:?}, after {act:#?}")
        })
    }

    /// Whether hosts cannot know which attempt of a post was acknowledged: another host may have stored a retry too, or a
    /// first attempt that does not look older.
    fn is_id_open(&self, act: &Act, acknowledged: &Sent) -> bool {
        let mut attempts = act.attempts.iter().filter(|sent| sent.id == acknowledged.id);
        let Some(first) = attempts.next().filter(|first| first.number != acknowledged.number) else { return false };
        // A gateway marks its own second attempt, which then outranks the first for a while. After a primary has returned
        // an attempt, the next two are both marked.
        let is_outranked = first.request == acknowledged.request && first.attempt != Attempt::Resend;
        let lead = if is_outranked { micros(limits::POST_RESEND_LEAD) } else { 0 };
        first.not_after + self.margin() >= acknowledged.sent_at + lead
            || attempts.any(|retry| retry.host != acknowledged.host || retry.is_abandoned)
    }

    /// The user must have been notified of an act, unless it preceded a page that no surviving checkpoint covers.
    fn check_notified(
        &self,
        user: usize,
        subject: &Subject,
        act: &Act,
        state: &FinalState,
        tally: &mut AppTally,
    ) -> Verdict {
        // An account whose only copy was on a lost disk has no inbox.
        let registration = self.acts.iter().rfind(|act| act.user == user && matches!(act.intent, Intent::Register));
        if registration.is_some_and(|act| act.ack.is_some() && act.durable_ack(state).is_none()) {
            return Ok(());
        }
        let pages = self.inboxes.get(&user).map_or(&[][..], |inbox| &inbox.pages);
        let is_seen = pages.iter().any(|page| page.subjects.contains(subject));
        let is_uncovered = |page: &Page| page.is_degraded || state.lost.iter().any(|entry| page.cursor.holds(*entry));
        let may_skip =
            |page: &Page| !page.subjects.is_empty() && act.begun_at <= page.at + self.margin() && is_uncovered(page);
        tally.notified += u64::from(is_seen);
        tally.missed += u64::from(!is_seen);
        never(!is_seen && !pages.iter().any(may_skip), Guarantee::P11, || {
            format!("app{user} has missed the notification of {subject:?}, after {act:#?}")
        })
    }
}
