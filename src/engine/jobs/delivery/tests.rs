//! Queues under a block on either side, an admin's retry, and forwarded activities beside the site's own.

use super::*;
use gaggle_protocol::model::federation::Activity::{DeleteAccount, Move, UpdateProfile};
use gaggle_protocol::model::federation::{Forward, remote_post_id};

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
        deliveries.finish(now, (SERVER, key), None, attempt);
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

fn forward() -> Activity {
    let post = remote_post_id(UserId::NOBODY, "https://near.example/reply");
    Activity::Forward(Forward { post, is_delete: false, updated: None }, Vec::new())
}

fn second(number: u64) -> Wall {
    after(day(0), Duration::from_secs(number))
}

/// Queues an activity under a key that is above all lower numbers.
fn add(deliveries: &mut Deliveries, now: Wall, number: u64, activity: Activity) -> UserId {
    let key = UserId(u128::from(number).to_be_bytes());
    deliveries.add_new(now, key, Outgoing::new(UserId::NOBODY, activity, Vec::new(), now), [SERVER].into());
    key
}

/// Ends every attempt that is due as `respond` says, and returns the keys of the delivered activities.
fn deliver(deliveries: &mut Deliveries, now: Wall, respond: impl Fn(&Activity) -> Attempt) -> Vec<UserId> {
    let mut delivered = Vec::new();
    while let Some((_, key)) = deliveries.poll_send(now) {
        let attempt = respond(&deliveries.get(key).unwrap().activity);
        delivered.extend((attempt == Attempt::Delivered).then_some(key));
        deliveries.finish(now, (SERVER, key), None, &attempt);
    }
    delivered
}

/// What the gateway makes of a 503.
fn unavailable(activity: &Activity) -> Attempt {
    let is_forwarded = matches!(activity, Activity::Forward(..));
    if is_forwarded { Attempt::Declined("503".into()) } else { Attempt::Failed("503".into(), None) }
}

/// Queues activities while a server is away. Returns the seconds from its return until it has the last one, and all.
fn delays(outage: u64, activities: Vec<Activity>, respond: impl Fn(&Activity) -> Attempt) -> [u64; 2] {
    let mut deliveries = queue(&[]);
    let mut missing = BTreeSet::new();
    for (number, activity) in (1..).zip(activities) {
        missing.insert(add(&mut deliveries, second(0), number, activity));
        deliver(&mut deliveries, second(0), &respond);
    }
    (1..outage).for_each(|now| assert_eq!(deliver(&mut deliveries, second(now), &respond), []));

    let last = *missing.last().unwrap();
    let mut until_last = 0;
    for delay in 0..2 * BACKOFF.max {
        for key in deliver(&mut deliveries, second(outage + delay), |_| Attempt::Delivered) {
            missing.remove(&key);
            until_last = if key == last { delay } else { until_last };
        }
        if missing.is_empty() {
            return [until_last, delay];
        }
    }
    panic!("{} activities are lost", missing.len());
}

#[test]
fn forwards_during_an_outage_do_not_lengthen_the_pause_after_it() {
    for (outage, forwards) in [(33, 3), (33, 6), (8, 10), (8, 1_000)] {
        let [alone, _] = delays(outage, vec![UpdateProfile], unavailable);
        assert!(alone <= outage);
        let activities = [vec![forward(); forwards], vec![UpdateProfile]].concat();
        assert_eq!(delays(outage, activities, unavailable), [alone; 2], "{forwards} forwards in {outage} s");
    }
}

#[test]
fn the_number_of_declined_activities_does_not_lengthen_the_pause() {
    let missing = |_: &Activity| Attempt::Declined("404".into());
    assert_eq!(delays(8, vec![UpdateProfile; 100], missing), delays(8, vec![UpdateProfile], missing));
}

#[test]
fn a_week_of_failing_forwards_does_not_make_a_server_fail() {
    let mut deliveries = queue(&[]);
    for number in 0..=8 {
        add(&mut deliveries, day(number), number.into(), forward());
        deliver(&mut deliveries, day(number), unavailable);
        let progress = deliveries.progress(day(number), usize::MAX);
        let status = if let Some(Progress::Status(_, status)) = progress.last() { Some(status) } else { None };
        assert!(status.is_none_or(|status| status.failing_since.is_none()), "{status:?}");
        assert!(number > 1 || status.is_some_and(|status| status.queued > 0), "admins must see the queue");
    }

    let own = add(&mut deliveries, day(8), 9, UpdateProfile);
    deliver(&mut deliveries, day(8), unavailable);
    let soon = after(day(8), Duration::from_secs(BACKOFF.first));
    assert!(deliver(&mut deliveries, soon, |_| Attempt::Delivered).contains(&own));
}

#[test]
fn a_forward_without_a_response_delays_only_other_forwards() {
    let mut deliveries = queue(&[forward(), forward(), UpdateProfile]);
    let mut started = Vec::from_iter(std::iter::from_fn(|| Some(deliveries.poll_send(day(0))?.1.0[0])));
    started.sort_unstable();
    assert_eq!(started, [1, 3]);
}

#[test]
fn a_forward_waits_for_what_its_signer_has_sent_before() {
    let mut deliveries = queue(&[UpdateProfile]);
    assert_eq!(send(&mut deliveries, second(0), &unavailable(&UpdateProfile)), [1]);
    let reply = Outgoing::new(UserId::NOBODY, forward(), Vec::new(), second(1));
    deliveries.add_new(second(1), UserId([2; 16]), reply, [SERVER].into());
    assert!(deliveries.poll_send(second(1)).is_none());

    let (_, first) = deliveries.poll_send(second(2)).unwrap();
    assert_eq!((first.0[0], deliveries.poll_send(second(2))), (1, None));
    deliveries.finish(second(2), (SERVER, first), None, &Attempt::Delivered);
    assert_eq!(send(&mut deliveries, second(2), &Attempt::Delivered), [2]);
}

#[test]
fn a_forward_waits_for_a_rejected_parent_and_lets_other_signers_pass() {
    let mut deliveries = queue(&[UpdateProfile]);
    assert_eq!(send(&mut deliveries, second(0), &Attempt::Rejected("500".into())), [1]);
    for (key, signer) in [(2, UserId::NOBODY), (3, UserId([7; 16]))] {
        let reply = Outgoing::new(signer, forward(), Vec::new(), second(1));
        deliveries.add_new(second(1), UserId([key; 16]), reply, [SERVER].into());
    }
    assert_eq!(send(&mut deliveries, second(1), &Attempt::Delivered), [3]);
    assert_eq!(send(&mut deliveries, second(2), &Attempt::Delivered), [1, 2]);
}
