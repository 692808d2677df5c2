//! What a policy selects, and that only its own clock makes posts old.

use super::{clocks, expired, job, policy};
use crate::replica::log;
use crate::service::testing::club::{ANN, BOB, club, mark, new_post};
use crate::service::testing::host::{Host, user};
use crate::social::tables::view::View;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::auto_delete::{Expired, Policy};

/// Ann deletes her posts after a week.
fn with_policy() -> Host {
    let mut host = club();
    let policy = Policy { days: 7, keep: Vec::new(), min_likes: None, min_boosts: None, saved: host.wall, delay: None };
    host.run(ANN, Operation::set_own(Collection::AutoDelete, Value::of(&policy)));
    host
}

fn tick(host: &mut Host, time: Wall) {
    host.run_as_operator(Operation::set(Collection::AutoDeleteClock, RecordKey::Id(user(ANN)), Value::of(&time)));
}

fn select(host: &Host, now: Wall) -> Expired {
    expired(View::of_all(&host.rows), user(ANN), Hlc::ZERO, now)
}

#[test]
fn a_post_expires_only_if_both_clocks_agree() {
    let mut host = with_policy();
    let post = host.publish(ANN, new_post(Visibility::Public, "hello"));
    let start = host.wall;
    let hour = |hours: u64| Wall(start.0 + hours * micros(DAY) / 24);
    assert_eq!(select(&host, hour(10_000)), Expired::default());
    tick(&mut host, hour(167));
    assert_eq!(select(&host, hour(10_000)), Expired::default());
    tick(&mut host, hour(169));
    assert_eq!(select(&host, hour(167)), Expired::default());
    assert_eq!(select(&host, hour(169)).posts, [post]);
    assert_eq!(clocks(View::of_all(&host.rows), None), [(user(ANN), hour(169))]);
    assert_eq!(clocks(View::of_all(&host.rows), Some(user(ANN))), []);

    host.run(ANN, Operation::set_own(Collection::AutoDelete, Value::Off));
    assert_eq!(select(&host, hour(169)), Expired::default());
}

#[test]
fn a_boost_ages_from_when_it_was_last_made() {
    let mut host = with_policy();
    let [old, renewed] = ["one", "two"].map(|text| host.publish(BOB, new_post(Visibility::Public, text)));
    host.run(ANN, mark(Collection::Boost, &old));
    host.run(ANN, mark(Collection::Boost, &renewed));
    host.wall.0 += 8 * micros(DAY);
    host.run(ANN, Operation::set_post(Collection::Boost, renewed.clone(), Value::Off));
    host.run(ANN, mark(Collection::Boost, &renewed));
    let now = host.wall;
    tick(&mut host, now);
    assert_eq!(select(&host, now), Expired { boosts: vec![old], ..Expired::default() });
}

#[test]
fn a_delayed_policy_causes_a_job_and_deletes_once_its_own_clock_has_passed_the_delay() {
    let mut host = with_policy();
    let post = host.publish(ANN, new_post(Visibility::Public, "hello"));
    host.wall.0 += 8 * micros(DAY);
    let (earlier, _) = policy(View::of_all(&host.rows), user(ANN)).unwrap();
    let until = Wall(host.wall.0 + micros(DAY) + 1_000);
    let never = Wall(u64::MAX);
    let delayed = Policy { saved: host.wall, ..earlier }.delayed(until);
    host.run(ANN, Operation::set_own(Collection::AutoDelete, Value::of(&delayed)));
    tick(&mut host, Wall(until.0 - 2));
    let mut at = |time| {
        tick(&mut host, Wall(time));
        let state = host.store_state();
        let entry = log::find(&host.rows, &state.vector, state.hlc).unwrap();
        (job(View::of_all(&host.rows), &entry).is_some(), select(&host, never).posts)
    };
    assert_eq!([at(until.0 - 1), at(until.0)], [(false, vec![]), (true, vec![post])]);
}
