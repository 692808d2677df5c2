//! The progress of a takeover, and the batches of its passes.

use super::*;
use crate::service::testing::federation::{BASE, Remote, current, site, snapshot_parts};
use crate::service::testing::host::Host;
use crate::social::context::AdmissionRules;
use gaggle_base::id::PublicKey;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::activity_id::Purpose;
use gaggle_protocol::model::federation::{FederationSite, SITE_KEY};
use gaggle_protocol::model::former::{former_key, former_post};
use gaggle_protocol::model::record::{key_of, operator_key};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::dated::{Dated, DatedWrite};
use gaggle_protocol::model::requests::takeover::{FormerBatch, replaceable_id};

#[test]
fn a_site_is_taken_over_only_once() {
    let mut host = site();
    host.rules = AdmissionRules::of_import();
    let first = Takeover {
        actor: FormerAccount::default(),
        pass: UserId::NOBODY,
        began: Wall(1),
        finished: None,
        viewers: None,
    };
    let end = Takeover { finished: Some(Wall(3)), ..first.clone() };
    let second = Takeover { began: Wall(2), ..first.clone() };

    for (stored, admitted) in [(&first, [true, true, false]), (&end, [false; 3])] {
        let site =
            FederationSite { url: BASE.to_owned(), key: vec![1], handle_domain: None, takeover: Some(stored.clone()) };
        host.run_as_operator(Operation::set(Collection::FederationSite, RecordKey::Id(SITE_KEY), Value::of(&site)));
        assert_eq!([&first, &end, &second].map(|next| check_progress(&host.rows, next).is_ok()), admitted);
    }
}

/// A host on which a pass with the id of nobody has registered Ann.
fn in_pass() -> Host {
    let mut host = site();
    host.rules = AdmissionRules::of_import();
    let takeover = Takeover {
        actor: FormerAccount::default(),
        pass: UserId::NOBODY,
        began: Wall(1),
        finished: None,
        viewers: None,
    };
    let site = FederationSite { url: BASE.to_owned(), key: vec![1], handle_domain: None, takeover: Some(takeover) };
    host.run_as_operator(Operation::set(Collection::FederationSite, RecordKey::Id(SITE_KEY), Value::of(&site)));
    let op = Operation::register("former".parse().unwrap());
    commit(&mut host, FormerBatch::Import(vec![FormerRequest { key: ann(), id: replaceable_id(UserId::NOBODY), op }]));
    host
}

fn finish(host: &mut Host) {
    let mut site = remote::site(&host.rows).unwrap();
    site.takeover.as_mut().unwrap().finished = Some(Wall(host.wall.0 + 1_000_000));
    host.run_as_operator(Operation::set(Collection::FederationSite, RecordKey::Id(SITE_KEY), Value::of(&site)));
}

fn ann() -> PublicKey {
    former_key("https://s.example/users/ann")
}

fn post() -> PostId {
    former_post(UserId::of(&ann()), "1").unwrap()
}

fn commit(host: &mut Host, batch: FormerBatch) {
    let outcome = host.perform(operator_key(), Action::TakeOver(UserId::NOBODY, batch)).unwrap().outcome;
    assert_eq!(outcome.rejected.unwrap_or_default(), []);
}

fn import(text: &str) -> FormerBatch {
    FormerBatch::Import(vec![FormerRequest {
        key: ann(),
        id: post().request,
        op: Operation::post(text.parse().unwrap()),
    }])
}

fn erasure(host: &Host) -> FormerBatch {
    FormerBatch::Erase(vec![(post().author, post().request)], host.store_state().vector)
}

fn text(host: &Host) -> Option<String> {
    Some(posts::PostRow::decode(&posts::find(&host.rows, &post())?.1)?.text.to_owned())
}

#[test]
fn a_pass_replaces_a_post_at_every_host_although_its_erasure_arrives_twice() {
    let mut host = in_pass();
    commit(&mut host, import("first"));
    let mut follower = current("b", Some(&host));
    follower.pull(&host);
    assert_eq!(text(&follower).unwrap(), "first");

    let erasure = erasure(&host);
    commit(&mut host, erasure.clone());
    assert_eq!(text(&host), None);
    commit(&mut host, import("second"));
    commit(&mut host, erasure);

    // One host gets the entries, and the other a snapshot, which it merges with the first version.
    let mut lagging = current("c", Some(&follower));
    lagging.pull(&follower);
    lagging.apply(&snapshot_parts(&host));
    follower.pull(&host);
    assert_eq!([&host, &follower, &lagging].map(|host| text(host).unwrap()), ["second"; 3]);
    assert_eq!([&follower, &lagging].map(|one| one.store_state().digest), [host.store_state().digest; 2]);
}

#[test]
fn only_the_operators_send_a_batch_and_only_for_the_latest_pass() {
    let mut host = in_pass();
    commit(&mut host, import("first"));
    let erasure = erasure(&host);
    assert!(host.perform(ann(), Action::TakeOver(UserId::NOBODY, erasure.clone())).is_err());
    assert!(host.perform(operator_key(), Action::TakeOver(operator_id(), erasure.clone())).is_err());
    assert!(site().perform(operator_key(), Action::TakeOver(UserId::NOBODY, erasure.clone())).is_err());

    finish(&mut host);
    assert!(host.perform(operator_key(), Action::TakeOver(UserId::NOBODY, erasure)).is_err());
    assert_eq!(text(&host).unwrap(), "first");
}

#[test]
fn a_host_that_catches_up_after_the_end_restores_no_profile_that_a_pass_has_erased() {
    let mut host = in_pass();
    commit(&mut host, import("first"));
    let user = post().author;
    let bio = Operation::set_own(Collection::About, Value::Text("deleted".parse().unwrap()));
    // A lock has the id that the inbox would give it.
    let lock = Operation::set_own(Collection::Locked, Value::On);
    let writes = [(replaceable_id(user), bio), (Purpose::Activity.id(user), lock)];
    commit(&mut host, FormerBatch::Import(writes.clone().map(|(id, op)| FormerRequest { key: ann(), id, op }).into()));
    let mut lagging = current("b", Some(&host));
    lagging.pull(&host);

    let upto = host.store_state().vector;
    commit(&mut host, FormerBatch::Erase(writes.map(|(id, _)| (user, id)).into(), upto));
    finish(&mut host);
    lagging.pull(&host);
    for collection in [Collection::About, Collection::Locked] {
        assert_eq!(remote::value(&lagging.rows, user, collection, &RecordKey::Own), Value::Off);
    }
}

#[test]
fn a_lock_of_a_later_pass_ends_no_follow_at_another_host() {
    let mut host = in_pass();
    let remote = Remote("cy");
    host.meet(remote);
    let dated = |key, collection, target, at: u64| {
        let Operation::Record(record) = Operation::set(collection, target, Value::On) else { panic!() };
        let op =
            Operation::Dated(Dated::from_parts(Hlc::at(Wall(host.wall.0 - at)), DatedWrite::Record(record)).into());
        FormerBatch::Import(vec![FormerRequest { key, id: Purpose::Activity.id(key_of(at.to_be_bytes())), op }])
    };
    let follow = dated(remote.key(), Collection::Follow, RecordKey::Account("former".to_owned()), 1_000_000);
    let lock = dated(ann(), Collection::Locked, RecordKey::Own, 2_000_000);
    commit(&mut host, follow);
    let mut follower = current("b", Some(&host));
    follower.pull(&host);
    let mut lagging = current("c", Some(&host));
    lagging.pull(&host);

    commit(&mut host, lock);
    follower.pull(&host);
    finish(&mut host);
    lagging.pull(&host);
    let key = RecordKey::Account(post().author);
    for other in [follower, lagging] {
        assert_eq!(remote::value(&other.rows, remote.id(), Collection::Follow, &key), Value::On);
        assert!(other.outbox().is_empty());
    }
}
