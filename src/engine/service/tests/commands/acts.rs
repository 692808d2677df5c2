//! The acts of apps: order, repeats and keys.

use super::{ANN, BOB, CAT, club, empty, perform, post, value};
use crate::dispatch::commands::stored::{CommandRequest, Performed};
use crate::service::tests::{Host, key, user};
use crate::service::write::{Write, WriteOutcome};
use crate::social::context::Source;
use crate::social::tables::follows::Follows;
use crate::social::tables::view::View;
use crate::social::tables::{given_id, posts, records};
use gaggle_base::error::{Reason, Refusal};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::act::{ActTerms, Predecessors};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, StreamKind};
use gaggle_protocol::model::requests::response::{QueryResponse, StreamEvent};
use gaggle_protocol::model::users::account::FollowState;

pub(super) fn act(host: &mut Host, id: &str, terms: ActTerms, op: Operation) -> Result<Performed, Refusal> {
    let command = Action::Operations(vec![op]).into();
    let rules = host.rules.clone();
    let request = CommandRequest {
        site: Default::default(),
        key: key(ANN),
        id: id.parse().unwrap(),
        command,
        rules,
        terms: Some(terms),
    };
    let WriteOutcome::Command(result) = host.write(Write::Command(request)) else { panic!("not a result") };
    result
}

#[test]
fn an_expired_lease_rejects_a_new_write_but_not_the_retry_of_a_stored_one() {
    let mut host = club();
    let expired = ActTerms { not_after: Some(Wall(1)), ..ActTerms::default() };
    let error = act(&mut host, "a", expired, Operation::follow("bob")).unwrap_err();
    assert_eq!(error.reason, Some(Reason::LeaseExpired));
    assert_eq!(act(&mut host, "a", ActTerms::default(), Operation::follow("bob")).unwrap().created, 1);
    assert_eq!(act(&mut host, "a", expired, Operation::follow("bob")).unwrap().created, 0);
}

#[test]
fn repeats_are_stored_up_to_their_limit_and_keep_an_approval() {
    let mut host = club();
    let as_bob = |host: &mut Host, id, op| perform(host, key(BOB), id, Action::Operations(vec![op])).unwrap();
    as_bob(&mut host, "lock", Operation::set_own(Collection::Locked, Value::On));
    let follow = |host: &mut Host, number| {
        act(host, &format!("{number}"), ActTerms::default(), Operation::follow("bob")).unwrap().created
    };
    assert_eq!([follow(&mut host, 0), follow(&mut host, 1)], [1, 1], "a pending request is repeated too");
    as_bob(&mut host, "approve", Operation::approve_follower("ann".to_owned()));
    let stored: u64 = (2..2 * limits::ACT_REPEATS_MAX).map(|number| follow(&mut host, number)).sum();
    assert_eq!(stored, limits::ACT_REPEATS_MAX as u64 - 2);
    assert_eq!(Follows::new(View::of_all(&host.rows)).state(user(ANN), user(BOB)), FollowState::Following);
}

#[test]
fn only_an_act_stores_a_repeat() {
    let unfollow = || Operation::unfollow("bob");
    assert_eq!(perform(&mut club(), key(ANN), "a", Action::Operations(vec![unfollow()])).unwrap().created, 0);
    assert_eq!(act(&mut club(), "a", ActTerms::default(), unfollow()).unwrap().created, 1);
}

#[test]
fn a_keyed_retry_writes_each_record_once_whatever_its_value() {
    let mut host = club();
    let keyed = ActTerms { is_keyed: true, ..ActTerms::default() };
    let text = |text: &str| Value::Text(text.parse().unwrap());
    let mut set =
        |collection, words| act(&mut host, "a", keyed, Operation::set_own(collection, text(words))).unwrap().created;
    let writes = [
        (Collection::About, "1"),
        (Collection::About, "2"),
        (Collection::DisplayName, "3"),
        (Collection::DisplayName, "4"),
    ];
    assert_eq!(writes.map(|(collection, words)| set(collection, words)), [1, 0, 1, 0]);
    let stored = [Collection::About, Collection::DisplayName].map(|of| value(&host, ANN, of, &RecordKey::Own));
    assert_eq!(stored, [text("1"), text("3")]);
}

#[test]
fn a_post_that_two_hosts_accepted_gets_the_id_of_its_retry() {
    let mut hosts = [club(), empty("b", 50_000)];
    let [first, second] = &mut hosts;
    second.pull(first);
    for (host, later) in [(&mut *first, 100_000), (&mut *second, 200_000)] {
        host.wall = Wall(13_000_000 + later);
        act(host, "app-new", ActTerms::default(), post("twice")).unwrap();
    }
    first.pull(second);
    let given = given_id::of(&first.rows, &PostId { author: user(ANN), request: "app-new".parse().unwrap() });
    assert!(given.unwrap().wall() > Wall(13_150_000));
}

const SECOND: u64 = 1_000_000;

/// The terms of a write that a user made, and its gateway sent, at this second.
fn sent_at(second: u64) -> ActTerms {
    let at = Some(Wall(second * SECOND));
    let end = Some(Wall(second * SECOND + SECOND / 2));
    ActTerms { sent_at: at, acted_at: at, not_after: end, ..ActTerms::default() }
}

fn follows_bob(host: &Host) -> bool {
    value(host, ANN, Collection::Follow, &RecordKey::Account(user(BOB))) == Value::On
}

#[test]
fn a_write_that_commits_late_is_accepted_and_loses_to_a_later_act_at_another_host() {
    let mut slow = club();
    let mut other = empty("b", 2 * SECOND);
    other.pull(&slow);
    act(&mut other, "later", sent_at(2), Operation::unfollow("bob")).unwrap();
    slow.wall = Wall(5 * SECOND);
    // Another client's write waits for the same commit.
    let queued =
        [(BOB, post("first"), None), (ANN, Operation::follow("bob"), Some(sent_at(1)))].map(|(who, op, terms)| {
            let command = Action::Operations(vec![op]).into();
            let rules = slow.rules.clone();
            Write::Command(CommandRequest {
                site: Default::default(),
                key: key(who),
                id: "queued".parse().unwrap(),
                command,
                rules,
                terms,
            })
        });
    slow.commit(queued.into());
    assert!(follows_bob(&slow));
    slow.pull(&other);
    assert!(!follows_bob(&slow));
}

#[test]
fn a_late_write_is_rejected_only_if_it_may_undo_a_later_act() {
    let mut host = club();
    host.wall = Wall(3 * SECOND);
    let later = act(&mut host, "later", sent_at(2), Operation::follow("bob")).unwrap().accepted.unwrap();
    let repeat = act(&mut host, "repeat", sent_at(2), Operation::follow("bob")).unwrap().accepted.unwrap();
    let mut reason = |id, terms, op| act(&mut host, id, terms, op).err().map(|error| error.reason.unwrap());
    let late = ActTerms { acted_at: Some(Wall(SECOND)), ..sent_at(3) };
    assert_eq!(reason("a", late, Operation::unfollow("bob")), Some(Reason::Overtaken));
    assert_eq!(reason("b", sent_at(1), Operation::follow("cat")), Some(Reason::LeaseExpired));
    assert_eq!(reason("c", late, Operation::follow("cat")), None, "it changes another thing");
    assert_eq!(reason("d", late, Operation::follow("cat")), None, "it agrees with the later act");
    let after = |from| ActTerms { follows: Some(Predecessors { from, upto: repeat.entry }), ..late };
    assert_eq!(reason("e", after(repeat.hlc), Operation::unfollow("bob")), Some(Reason::Overtaken));
    assert_eq!(reason("f", after(later.hlc), Operation::unfollow("bob")), None);
}

#[test]
fn a_write_is_not_dated_by_a_clock_that_has_jumped_or_by_a_client() {
    let mut host = club();
    host.wall = Wall(20 * SECOND);
    assert_eq!(act(&mut host, "a", sent_at(9), post("text")).unwrap_err().reason, Some(Reason::LeaseExpired));
    assert_eq!(act(&mut host, "a", sent_at(10), post("text")).unwrap().accepted.unwrap().hlc.wall(), Wall(10 * SECOND));
    host.rules.source = Source::User;
    assert_eq!(act(&mut host, "b", sent_at(15), post("text")).unwrap_err().reason, Some(Reason::LeaseExpired));
}

#[test]
fn each_use_of_a_key_counts_for_its_lifetime_even_across_periods() {
    let key_lifetime = Some(std::time::Duration::from_secs(100));
    let mut host = club();
    let terms = ActTerms { is_keyed: true, key_lifetime, ..ActTerms::default() };
    let created = [10, 109, 190, 199, 289, 291, 299, 5_000].map(|second| {
        host.wall = Wall(second * SECOND);
        act(&mut host, "key", terms, Operation::follow("bob")).unwrap().created
    });
    assert_eq!(created, [1, 0, 1, 0, 0, 1, 0, 1]);
}

/// The terms of a request that has arrived at one second, and is sent at another.
fn late(arrived: u64, sent: u64) -> ActTerms {
    let at = Some(Wall(arrived * SECOND));
    ActTerms { acted_at: at, effect_at: at, ..sent_at(sent) }
}

/// Two hosts, of which the first has missed the seconds from 1 to 5, and has written since.
fn returning() -> [Host; 2] {
    let mut hosts = [club(), empty("b", 2 * SECOND)];
    let [away, other] = &mut hosts;
    other.pull(away);
    away.wall = Wall(5 * SECOND);
    perform(away, key(BOB), "meanwhile", Action::Operations(vec![post("meanwhile")])).unwrap();
    hosts
}

#[test]
fn a_late_act_loses_to_a_later_one_that_its_host_lacks() {
    let [mut away, mut other] = returning();
    act(&mut other, "later", sent_at(2), Operation::unfollow("bob")).unwrap();
    act(&mut away, "late", late(1, 5), Operation::follow("bob")).unwrap();
    assert!(follows_bob(&away));
    away.pull(&other);
    other.pull(&away);
    assert_eq!([follows_bob(&away), follows_bob(&other)], [false; 2]);
}

#[test]
fn late_acts_on_one_thing_keep_their_order() {
    let [mut host, _] = returning();
    let mut follows = None;
    // The second request was abandoned, so it may be older than the first.
    for (number, arrived) in [2, 1, 3, 3].into_iter().enumerate() {
        let op = if number % 2 == 0 { Operation::follow("bob") } else { Operation::unfollow("bob") };
        let terms = ActTerms { follows, ..late(arrived, 5) };
        let accepted = act(&mut host, &format!("{number}"), terms, op).unwrap().accepted.unwrap();
        follows = Some(Predecessors::extended(follows, &accepted));
        assert_eq!(follows_bob(&host), number % 2 == 0);
    }
}

#[test]
fn a_late_act_notifies_at_the_top_and_under_one_id() {
    let [mut host, _] = returning();
    perform(&mut host, key(CAT), "newer", Action::Operations(vec![Operation::follow("bob")])).unwrap();
    let since = host.store_state().vector;
    act(&mut host, "late", late(1, 5), Operation::follow("bob")).unwrap();

    let QueryResponse::Notifications { found, .. } = host.response(BOB, Query::notifications(40)) else { panic!() };
    assert_eq!(Vec::from_iter(found.iter().map(|one| one.by.as_str())), ["ann", "cat"]);
    let events = host.events(BOB, StreamKind::Notifications, &since);
    let [StreamEvent::Notification { notification, .. }] = &events[..] else { panic!("{events:?}") };
    assert_eq!(notification.timestamp, found[0].timestamp);
}

#[test]
fn a_late_lock_leaves_the_followers_that_its_host_has_accepted() {
    let [mut host, _] = returning();
    perform(&mut host, key(CAT), "follow", Action::Operations(vec![Operation::follow("ann")])).unwrap();
    host.wall = Wall(6 * SECOND);
    act(&mut host, "lock", late(1, 6), Operation::set_own(Collection::Locked, Value::On)).unwrap();
    assert_eq!(Follows::new(View::of_all(&host.rows)).state(user(CAT), user(ANN)), FollowState::Following);
}

#[test]
fn a_late_act_precedes_neither_its_post_nor_what_a_credential_revokes() {
    let [mut host, _] = returning();
    let liked = PostId { author: user(BOB), request: "meanwhile".parse().unwrap() };
    let (posted, _) = posts::find(&host.rows, &liked).unwrap();
    host.wall = Wall(6 * SECOND);

    let password = Value::Text("0".repeat(32).parse().unwrap());
    act(&mut host, "like", late(1, 6), Operation::set(Collection::Like, RecordKey::Post(liked.clone()), Value::On))
        .unwrap();
    act(&mut host, "password", late(1, 6), Operation::set_own(Collection::Password, password)).unwrap();

    let is_later = |collection, key| records::last(&host.rows, user(ANN), collection, &key).unwrap().0 > posted;
    let later = [is_later(Collection::Like, RecordKey::Post(liked)), is_later(Collection::Password, RecordKey::Own)];
    assert_eq!(later, [true; 2]);
}
