//! The acts of apps: leases, repeats and keys.

use super::{ANN, BOB, club, empty, perform, post, value};
use crate::dispatch::commands::stored::{CommandRequest, Performed};
use crate::service::tests::{Host, key, user};
use crate::service::write::{Write, WriteOutcome};
use crate::social::tables::follows::Follows;
use crate::social::tables::given_id;
use crate::social::tables::view::View;
use gaggle_base::build;
use gaggle_base::error::{Reason, Refusal};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::act::ActTerms;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::access::Totp;
use gaggle_protocol::model::users::account::FollowState;

pub(super) fn upgraded() -> Host {
    let mut host = club();
    host.write(Write::RaiseVersion(limits::VERSION_13));
    host
}

pub(super) fn act(host: &mut Host, id: &str, terms: ActTerms, op: Operation) -> Result<Performed, Refusal> {
    let (command, rules) = (Action::Write(vec![op]).into(), host.rules.clone());
    let request = CommandRequest { key: key(ANN), id: id.parse().unwrap(), command, rules, terms: Some(terms) };
    let WriteOutcome::Command(result) = host.write(Write::Command(request)) else { panic!("not a result") };
    result
}

#[test]
fn an_expired_lease_rejects_a_new_write_but_not_the_retry_of_a_stored_one() {
    let (mut host, expired) = (upgraded(), build!(ActTerms { not_after: Some(Wall(1)), ..ActTerms::default() }));
    let error = act(&mut host, "a", expired, Operation::follow("bob")).unwrap_err();
    assert_eq!(error.reason(), Some(Reason::LeaseExpired));
    assert_eq!(act(&mut host, "a", ActTerms::default(), Operation::follow("bob")).unwrap().created, 1);
    assert_eq!(act(&mut host, "a", expired, Operation::follow("bob")).unwrap().created, 0);
}

#[test]
fn repeats_are_stored_up_to_their_limit_and_keep_an_approval() {
    let mut host = upgraded();
    let as_bob = |host: &mut Host, id, op| perform(host, key(BOB), id, Action::Write(vec![op])).unwrap();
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
fn older_clusters_and_other_clients_store_no_repeat() {
    let unfollow = || Operation::unfollow("bob");
    assert_eq!(act(&mut club(), "a", ActTerms::default(), unfollow()).unwrap().created, 0);
    assert_eq!(perform(&mut upgraded(), key(ANN), "a", Action::Write(vec![unfollow()])).unwrap().created, 0);
    assert_eq!(act(&mut upgraded(), "a", ActTerms::default(), unfollow()).unwrap().created, 1);
}

#[test]
fn a_keyed_retry_writes_each_record_once_whatever_its_value() {
    let (mut host, keyed) = (upgraded(), build!(ActTerms { is_keyed: true, ..ActTerms::default() }));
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
fn a_secret_gets_an_id_that_compaction_can_remove() {
    let (mut host, keyed) = (upgraded(), build!(ActTerms { is_keyed: true, ..ActTerms::default() }));
    act(&mut host, "a", keyed, Operation::set_own(Collection::Totp, Value::of(&Totp { secret: vec![7; 20] }))).unwrap();
    let (_, row) = View::of_all(&host.rows).record(user(ANN), Collection::Totp, &RecordKey::Own).unwrap();
    assert!(row.cause.request.uuid().is_some());
}

#[test]
fn a_post_that_two_hosts_accepted_before_the_upgrade_keeps_its_id() {
    let mut hosts = [club(), empty("b", 50_000)];
    let [first, second] = &mut hosts;
    second.pull(first);
    for (id, version) in [("app-old", limits::VERSION_12), ("app-new", limits::VERSION_13)] {
        for (host, later) in [(&mut *first, 100_000), (&mut *second, 200_000)] {
            host.write(Write::RaiseVersion(version));
            host.wall = Wall(u64::from(version) * 1_000_000 + later);
            act(host, id, ActTerms::default(), post("twice")).unwrap();
        }
        first.pull(second);
    }
    let given = |id: &str| given_id::of(&first.rows, &PostId { author: user(ANN), request: id.parse().unwrap() });
    let is_from_retry = |id, retried_at: u64| given(id).unwrap().wall() > Wall(retried_at - 50_000);
    assert_eq!([is_from_retry("app-old", 12_200_000), is_from_retry("app-new", 13_200_000)], [false, true]);
}
