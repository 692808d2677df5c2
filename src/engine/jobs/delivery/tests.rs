//! Queues under a block on either side, and an admin's retry.

use super::*;
use gaggle_protocol::model::federation::Activity::{self, DeleteAccount, Move, UpdateProfile};

const SERVER: ServerId = ServerId(1);

fn day(number: u32) -> Wall {
    after(Wall(1), limits::DAY * number)
}

/// Queues activities of one sender, with keys from 1 on.
fn queue(activities: &[Activity]) -> Deliveries {
    let mut deliveries = Deliveries::new(day(0), []);
    for (key, activity) in (1..).zip(activities) {
        let outgoing = Outgoing::new(UserId::NOBODY, activity.clone(), Vec::new(), day(0));
        deliveries.add_new(day(0), UserId([key; 16]), outgoing, [SERVER].into());
    }
    deliveries
}

/// Ends every attempt that is due in the same way, and returns their keys.
fn send(deliveries: &mut Deliveries, now: Wall, attempt: &Attempt) -> Vec<u8> {
    let next = || {
        let (_, key) = deliveries.poll_send(now)?;
        deliveries.finish(now, SERVER, None, attempt.clone());
        Some(key.0[0])
    };
    std::iter::from_fn(next).take(10).collect()
}

#[test]
fn a_withheld_queue_outlasts_the_retries_and_keeps_no_repeats() {
    let mut deliveries = queue(&[UpdateProfile, Move, UpdateProfile]);
    (0..=30).for_each(|number| assert_eq!(send(&mut deliveries, day(number), &Attempt::Withheld).len(), 1));
    deliveries.retry(day(30), SERVER);
    assert_eq!(send(&mut deliveries, day(30), &Attempt::Declined("404".into())), [2, 3]);
    assert_eq!(send(&mut deliveries, day(31), &Attempt::Delivered), [2, 3]);
}

#[test]
fn a_declined_activity_delays_no_other_and_is_retried_for_a_week() {
    for (days, delivered) in [(5, vec![1, 2]), (7, vec![])] {
        let mut deliveries = queue(&[UpdateProfile, DeleteAccount]);
        let declined = Attempt::Declined("403".into());
        assert_eq!(send(&mut deliveries, day(0), &declined), [1, 2]);
        (1..=days).for_each(|number| assert_eq!(send(&mut deliveries, day(number), &declined).len(), 1));
        assert_eq!(send(&mut deliveries, day(days + 1), &Attempt::Delivered), delivered);
    }
}

#[test]
fn a_retry_ends_every_kind_of_pause() {
    for failure in
        [Attempt::Failed("503".into(), Some(3_600)), Attempt::Rejected("401".into()), Attempt::Declined("403".into())]
    {
        let mut deliveries = queue(&[UpdateProfile]);
        assert_eq!(send(&mut deliveries, day(0), &failure), [1]);
        deliveries.retry(day(0), SERVER);
        assert_eq!(send(&mut deliveries, day(0), &Attempt::Delivered), [1]);
    }
}
