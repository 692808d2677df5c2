//! When to order a certificate, and which gateway goes first. Pure: times are arguments, in seconds since 1970.
//!
//! All gateways compute the same due time from the replicated records, and take turns after it. The one whose turn comes
//! writes an [`Attempt`], which holds the others back. So a dead gateway delays a renewal by one turn, and the backoff
//! holds for the whole cluster and across restarts. Turns and backoff are those of every [job](gaggle_engine::jobs), but the
//! state is in the version 5 record, which gateways of that version read too.

use gaggle_base::id::ProcessId;
use gaggle_client::v2::acme::Attempt;
use gaggle_engine::jobs::{Backoff, Turns};
use gaggle_node::certificate::Validity;

/// How long one attempt may take.
pub(super) const ATTEMPT_MAX: u64 = 90;
/// The length of a turn. It covers the replication of an attempt, and the usual difference between clocks.
const TURN: u64 = 10;
const TURN_MIN: u64 = 2;
/// The turns between the removal of a host and the replacement of the keys that it knew. By then it is disconnected.
const REMOVAL_TURNS: u64 = 6;
/// The first and longest pause after a failed order. Let's Encrypt allows five failures at once, then one in 12 minutes.
const ORDERS: Backoff = Backoff { first: 60, max: 24 * 3_600 };
/// The pause after a rate limit that names none.
const RATE_LIMIT_PAUSE: u64 = 3_600;
/// A certificate with a shorter lifetime is renewed at half of it.
const SHORT_LIFETIME: u64 = 10 * 24 * 3_600;
/// The first and longest pause after an attempt that did not reach the CA.
const OUTAGES: Backoff = Backoff { first: 5, max: 600 };
/// The pause after a success, even if a wrong clock makes the certificate look old. Let's Encrypt issues five a week.
const SUCCESS_PAUSE: u64 = 2 * 24 * 3_600;
/// That pause if the CA itself asks for a renewal.
const SUGGESTED_PAUSE: u64 = 3_600;
/// The longest pause. An attempt that asks for far more was written under a wrong clock.
const PAUSE_MAX: u64 = 7 * 24 * 3_600;

/// How an attempt failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FailureKind {
    /// No order was placed, so the attempt does not count against the CA's limits.
    NoOrder,
    /// The CA rejected the request or the challenge, or the order did not finish.
    Rejected,
    /// The CA asked for a pause, perhaps until this time.
    RateLimited(Option<u64>),
}

/// One gateway's place in the cluster.
#[derive(Debug, Clone)]
pub(super) struct Schedule {
    pub(super) turns: Turns,
    /// When this gateway started. Turns count from here if the order is overdue, as after a restart of the whole cluster.
    pub(super) started: u64,
    /// When the CA wants the current certificate renewed, if it has said so.
    pub(super) suggested: Option<u64>,
}

impl Schedule {
    /// When a certificate is due: when the CA suggests, or else with a third of its lifetime left, or half of a short one.
    pub(super) fn renewal_time(&self, validity: Validity) -> u64 {
        let with_left = |part| validity.until - validity.lifetime() / part;
        let own = with_left(if validity.lifetime() < SHORT_LIFETIME { 2 } else { 3 });
        // Whatever the CA says, there must be time for retries.
        self.suggested.map_or(own, |suggested| suggested.min(with_left(10)))
    }

    /// When this gateway orders, unless the records change before. `exposed` is when a host that knew the keys was removed.
    pub(super) fn turn(
        &self,
        now: u64,
        certificate: Option<Validity>,
        exposed: Option<u64>,
        last: Option<&Attempt>,
    ) -> u64 {
        // All turns of a large cluster must fit into the last third of a short lifetime.
        let length = certificate.map_or(TURN, |validity| (validity.lifetime() / 48).clamp(TURN_MIN, TURN));
        let replace_at = exposed.map_or(u64::MAX, |removed| removed + REMOVAL_TURNS * length);
        let needed_at = certificate.map(|validity| self.renewal_time(validity).min(replace_at));
        // Exposed keys do not wait for the pause after a success.
        let pausing = last.filter(|last| exposed.is_none() || last.orders + last.outages > 0);
        let retry_at = pausing.map(|last| last.retry_at).filter(|at| *at <= now + 2 * PAUSE_MAX);
        let failed = last.filter(|last| last.orders + last.outages > 0).map(|last| last.by);
        let is_suggested = |validity: &Validity| self.suggested.is_some() && failed.is_none() && now <= validity.until;
        let waived = certificate.filter(is_suggested).map_or(0, success_pause).saturating_sub(SUGGESTED_PAUSE);
        let retry_at = retry_at.map(|at| at.saturating_sub(waived));
        needed_at.max(retry_at).unwrap_or(0).max(self.started) + length * self.turns.rank_after(failed)
    }
}

/// The record to write before an attempt. It counts as a failed order, in case its gateway dies meanwhile.
pub(super) fn begin(now: u64, by: ProcessId, last: Option<&Attempt>) -> Attempt {
    let (orders, outages) = last.map_or((0, 0), |last| (last.orders, last.outages));
    let retry_at = now + ATTEMPT_MAX + ORDERS.pause(orders);
    Attempt { by, retry_at, orders: orders + 1, outages, error: last.and_then(|last| last.error.clone()) }
}

/// The record that replaces `begun` after a failure.
pub(super) fn failed(now: u64, begun: &Attempt, kind: FailureKind, error: String) -> Attempt {
    let earlier = begun.orders.saturating_sub(1);
    let pause = ORDERS.pause(earlier);
    let (orders, outages, pause) = match kind {
        FailureKind::NoOrder => (earlier, begun.outages + 1, OUTAGES.pause(begun.outages)),
        FailureKind::Rejected => (begun.orders, 0, pause),
        FailureKind::RateLimited(until) => {
            (begun.orders, 0, until.map_or(RATE_LIMIT_PAUSE, |until| until.saturating_sub(now)).clamp(pause, PAUSE_MAX))
        }
    };
    Attempt { by: begun.by, retry_at: now + pause, orders, outages, error: Some(error) }
}

/// The record that replaces `begun` after a success.
pub(super) fn succeeded(now: u64, begun: &Attempt, validity: Validity) -> Attempt {
    let retry_at = now + success_pause(validity);
    Attempt { by: begun.by, retry_at, orders: 0, outages: 0, error: None }
}

fn success_pause(validity: Validity) -> u64 {
    SUCCESS_PAUSE.min(validity.lifetime() / 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 24 * 3_600;
    const START: u64 = 1_000 * DAY;
    const CERTIFICATE: Validity = Validity { from: START, until: START + 90 * DAY };

    fn gateways() -> [Schedule; 3] {
        let ids = ["A", "B", "C"].map(|id| id.parse().unwrap());
        ids.map(|me| Schedule { turns: Turns { me, gateways: ids.to_vec() }, started: START, suggested: None })
    }

    fn turns(now: u64, certificate: Option<Validity>, last: Option<&Attempt>) -> [u64; 3] {
        gateways().map(|gateway| gateway.turn(now, certificate, None, last) - START)
    }

    /// The times of the attempts in a period, if every one fails at once in this way.
    fn failures(kind: FailureKind, period: u64) -> Vec<u64> {
        let mut now = START;
        let mut last = None;
        let mut times = Vec::new();
        while now < START + period {
            times.push(now - START);
            let turn = |gateway: &Schedule, last: &Option<Attempt>| gateway.turn(now, None, None, last.as_ref());
            let next = gateways().into_iter().min_by_key(|gateway| turn(gateway, &last)).unwrap();
            last = Some(failed(now, &begin(now, next.turns.me, last.as_ref()), kind, "no".into()));
            now = gateways().iter().map(|gateway| turn(gateway, &last)).min().unwrap();
        }
        times
    }

    #[test]
    fn gateways_take_turns_from_the_start_and_from_two_thirds_of_the_lifetime() {
        assert_eq!(turns(START, None, None), [0, 10, 20]);
        let done = succeeded(START, &begin(START, gateways()[1].turns.me, None), CERTIFICATE);
        assert_eq!(turns(START, Some(CERTIFICATE), Some(&done)), [0, 10, 20].map(|turn| 60 * DAY + turn));
        assert_eq!(turns(START, Some(Validity { from: START, until: START + 30 }), None), [15, 17, 19]);
        assert_eq!(turns(START, Some(Validity { from: START, until: START + 6 * DAY }), None)[0], 3 * DAY);
    }

    #[test]
    fn the_cas_suggestion_counts_between_an_hour_after_the_order_and_the_last_tenth() {
        let [first, ..] = gateways();
        let done = succeeded(START, &begin(START, first.turns.me, None), CERTIFICATE);
        let turn = |day: u64| {
            let schedule = Schedule { suggested: Some(START + day * DAY), ..first.clone() };
            schedule.turn(START, Some(CERTIFICATE), None, Some(&done)) - START
        };
        assert_eq!([0, 1, 70, 99].map(turn), [3_600, DAY, 70 * DAY, 81 * DAY]);
    }

    #[test]
    fn a_gateway_that_dies_during_an_order_holds_the_others_back_only_for_a_while() {
        let begun = begin(START, gateways()[0].turns.me, None);
        assert_eq!(turns(START, None, Some(&begun)), [170, 150, 160]);
    }

    #[test]
    fn a_gateway_that_cannot_reach_the_ca_goes_last() {
        let last = failed(START, &begin(START, gateways()[1].turns.me, None), FailureKind::NoOrder, "no route".into());
        assert_eq!(turns(START, None, Some(&last)), [15, 25, 5]);
        assert_eq!(last.orders, 0);
        assert_eq!(failures(FailureKind::NoOrder, 1_900), [0, 5, 15, 35, 75, 155, 315, 635, 1_235, 1_835]);
    }

    #[test]
    fn failed_orders_stay_within_the_limit_of_lets_encrypt() {
        let times = failures(FailureKind::Rejected, 30 * DAY);
        assert_eq!(times[..8], [0, 1, 3, 7, 15, 31, 63, 127].map(|minutes| minutes * 60));
        assert_eq!(times[20] - times[19], DAY);
        // A bucket of five, with one more every 12 minutes.
        assert!(times.iter().zip(1..).all(|(time, count)| count <= 5 + time / 720));
    }

    #[test]
    fn exposed_keys_skip_the_pause_after_a_success_but_not_the_backoff() {
        let first = &gateways()[0];
        let turn = |last: &Attempt| first.turn(START, Some(CERTIFICATE), Some(START + 100), Some(last)) - START;
        let begun = begin(START, first.turns.me, None);
        assert_eq!(turn(&succeeded(START, &begun, CERTIFICATE)), 160);
        assert_eq!(turn(&failed(START, &begun, FailureKind::RateLimited(None), "limit".into())), 3_620);
    }

    #[test]
    fn a_rate_limit_is_waited_out() {
        let begun = begin(START, gateways()[0].turns.me, None);
        let pause = |until| failed(START, &begun, FailureKind::RateLimited(until), "limit".into()).retry_at - START;
        assert_eq!([Some(START + DAY), None, Some(0), Some(u64::MAX)].map(pause), [DAY, 3_600, 60, 7 * DAY]);
    }

    #[test]
    fn a_wrong_clock_neither_exhausts_the_quota_nor_blocks_the_renewal() {
        let ahead = START + 400 * DAY;
        let done = succeeded(ahead, &begin(ahead, gateways()[0].turns.me, None), CERTIFICATE);
        assert_eq!(turns(ahead, Some(CERTIFICATE), Some(&done))[0], 402 * DAY);
        assert_eq!(turns(START + DAY, Some(CERTIFICATE), Some(&done))[0], 60 * DAY, "once the clock is right");
    }
}
