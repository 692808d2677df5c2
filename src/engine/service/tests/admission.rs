//! The rules that all writes share: error codes, retries (P2), partitions and the cluster version.

use crate::dispatch::admission::OperationRequest;
use crate::service::testing::host::{Host, key, refused, user};
use crate::service::testing::public_site::three_users;
use crate::service::{Write, WriteOutcome};
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{DomainRule, Severity};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::record::key_of;
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;

#[test]
fn invalid_requests_get_specific_error_codes() {
    let mut host = Host::new("a", 1_000);
    let join = |name: &str| Operation::follow(name);
    let leave = |name: &str| Operation::unfollow(name);
    let login = |name: &str| Operation::register(name.parse().unwrap());
    assert_eq!(refused(host.try_ask(1, "i", join("bob"))), ErrorCode::NotRegistered);
    host.register(1, "Ann");
    host.register(2, "bob");
    assert_eq!(refused(host.try_ask(3, "i", login("ANN"))), ErrorCode::NameTaken);
    assert_eq!(refused(host.try_ask(1, "i", login("carl"))), ErrorCode::OtherName);
    assert_eq!(refused(host.try_ask(1, "i", join("nobody"))), ErrorCode::UnknownUser);
    assert_eq!(refused(host.try_ask(1, "i", join("no such name"))), ErrorCode::UnknownUser);
    assert_eq!(refused(host.try_ask(1, "i", join("ann"))), ErrorCode::Oneself);
    assert_eq!(refused(host.try_ask(1, "i", leave("bob"))), ErrorCode::NotJoined);
    assert_eq!(refused(host.try_ask(1, "i", leave("ann"))), ErrorCode::NotJoined);
    assert_eq!(host.join(1, "BOB").name, "bob");
    assert_eq!(refused(host.try_ask(1, "i", join("bob"))), ErrorCode::AlreadyJoined);
    host.leave(1, "bob");
    assert_eq!(refused(host.try_ask(1, "i", leave("bob"))), ErrorCode::NotJoined);
    host.join(1, "bob");
    assert_eq!(host.store_state().entries, 5);
}

#[test]
fn a_retry_finds_its_first_attempt() {
    let mut host = Host::new("a", 1_000);
    let first = host.register(1, "Ann");
    host.register(2, "bob");
    let again = host.try_ask(1, "other-id", Operation::register("ann".parse().unwrap())).unwrap();
    assert_eq!(again, first);
    for op in [Operation::follow("bob"), Operation::unfollow("bob"), Operation::post("hello".parse().unwrap())] {
        let id = format!("id-{}", host.store_state().entries);
        let first = host.try_ask(1, &id, op.clone()).unwrap();
        let entries = host.store_state().entries;
        assert_eq!(host.try_ask(1, &id, op).unwrap(), first);
        assert_eq!(host.store_state().entries, entries);
        let other = Operation::post("something else".parse().unwrap());
        assert_eq!(refused(host.try_ask(1, &id, other)), ErrorCode::IdReused);
    }
    // Request ids are per account, so another user may use the same one.
    assert!(host.try_ask(2, "id-4", Operation::post("mine".parse().unwrap())).is_ok());
}

#[test]
fn a_transaction_sees_its_own_writes() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    let request = |id: &str| {
        Write::Operation(OperationRequest::from_parts(
            key(1),
            id.parse().unwrap(),
            Operation::post("x".parse().unwrap()),
            Default::default(),
        ))
    };
    let committed = host.commit(vec![request("i"), request("i"), request("j")]);
    let accepted: Vec<_> = committed.outcomes.into_iter().map(|(_, wrote)| wrote).collect();
    assert_eq!(accepted[0], accepted[1]);
    assert_ne!(accepted[0], accepted[2]);
    assert_eq!(committed.store_state.entries, 3);
}

#[test]
fn an_expired_request_id_is_rejected_unless_it_is_stored() {
    let made_ms = 0x0190_0000_0000_u64;
    let id = "0680000001tbp3ff04hkaps9lc";
    let post = || Operation::post("x".parse().unwrap());
    let memory = u64::try_from(limits::REQUEST_MEMORY.as_micros()).unwrap();
    let mut host = Host::new("a", made_ms * 1_000);
    host.register(1, "ann");
    let first = host.try_ask(1, id, post()).unwrap();
    host.wall.0 += memory + 1;
    assert_eq!(host.try_ask(1, id, post()).unwrap(), first);
    assert_eq!(refused(host.try_ask(1, "0680000001tbp3ff04hkaps9lg", post())), ErrorCode::TooOld);
    // An id that is not a UUIDv7 has no time, so it never becomes too old.
    assert!(host.try_ask(1, "06800000015bp3ff04hkaps9lg", post()).is_ok());
    assert!(host.try_ask(1, "0680000001tbp3ff04hkaps9lg/1", post()).is_ok());
}

#[test]
fn a_new_kind_of_entry_is_rejected_until_the_cluster_version_is_raised() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    assert_eq!(host.store_state().version, 17, "a new store may belong to a cluster of the last release");
    assert_eq!(refused(obfuscate(&mut host)), ErrorCode::NeedsUpgrade);
    assert_eq!(host.write(Write::RaiseVersion(18)), WriteOutcome::Done);
    assert!(obfuscate(&mut host).is_ok());
    host.write(Write::RaiseVersion(17));
    assert_eq!(host.store_state().version, 18, "it never falls");
}

/// Writes a record that needs cluster version 18.
fn obfuscate(host: &mut Host) -> crate::service::AdmissionResult {
    let rule = DomainRule {
        domain: "d.example".into(),
        severity: Severity::Suspend,
        rejects_media: false,
        rejects_reports: false,
        public_comment: String::new(),
        private_comment: String::new(),
        is_obfuscated: Some(true),
    };
    let op = Operation::set(Collection::DomainRule, RecordKey::Id(key_of("d.example")), Value::of(&rule));
    host.try_ask_by(operator_key(), "i", op)
}

#[test]
fn replicating_a_newer_kind_of_entry_raises_the_version_of_the_store() {
    let mut new = Host::new("a", 1_000);
    let mut old = Host::new("b", 1_000);
    new.write(Write::RaiseVersion(18));
    new.register(1, "ann");
    old.pull(&new);
    assert_eq!(old.store_state().version, 17);
    obfuscate(&mut new).unwrap();
    old.pull(&new);
    assert_eq!(old.store_state().version, 18);
}

/// The write changes nothing at this host, but the other side of the partition may have changed the text earlier.
#[test]
fn a_text_reverted_at_a_cut_off_host_overrides_an_earlier_change() {
    let mut a = Host::new("a", 1_000);
    let mut b = Host::new("b", 2_000);
    a.register(1, "ann");
    let post = a.say(1, "one", None);
    b.pull(&a);
    b.rules.is_cut_off = true;
    for (host, text, about) in [(&mut a, "two", Value::Text("secret".parse().unwrap())), (&mut b, "one", Value::Off)] {
        host.ask(1, Operation::edit(post.clone(), text.parse().unwrap()));
        host.ask(1, Operation::set_own(Collection::About, about));
    }
    for _ in 0..gaggle_base::limits::POST_EDITS_MAX {
        b.ask(1, Operation::edit(post.clone(), "one".parse().unwrap()));
    }
    a.pull(&b);
    assert_eq!(a.texts(1, gaggle_protocol::model::requests::query::Timeline::Public), ["one"]);
    assert_eq!(
        a.read(&(user(1), Query::Record(Collection::About, RecordKey::Own))),
        Ok(QueryResponse::Value(Value::Off))
    );
}

/// The first host dies before it replicates the post, and the client retries at another host.
#[test]
fn a_post_that_two_hosts_accepted_is_listed_once_and_found_by_either_timestamp() {
    let mut first = three_users();
    let mut second = Host::new("b", 9_000_000);
    second.pull(&first);
    let ask = |host: &mut Host| host.try_ask(2, "twice", Operation::post("once".parse().unwrap())).unwrap();
    let kept = ask(&mut first);
    let returned = ask(&mut second);
    assert!(kept.hlc < returned.hlc);
    second.pull(&first);
    let found = |list| second.texts(1, list);
    assert_eq!(found(Timeline::At(kept.hlc)), ["once"]);
    assert_eq!(found(Timeline::At(returned.hlc)), ["once"], "apps know it by this timestamp");
    assert_eq!(found(Timeline::By("bob".into())), ["once"]);
    let id = PostId { author: returned.user, request: "twice".parse().unwrap() };
    assert_eq!(found(Timeline::Versions(id)), ["once"]);
}
