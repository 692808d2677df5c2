//! Invites, recovery codes and lockouts.

use crate::service::testing::host::{Host, refused, user};
use crate::service::testing::public_site::{MINUTE, three_users};
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_base::topology::Registration;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;

impl Host {
    fn invite(&mut self, text: &str) {
        let until = Wall(self.wall.0 + MINUTE);
        self.operate(Operation::invite(text, until).unwrap());
    }
}

#[test]
fn an_invite_admits_one_account_across_hosts_and_retries() {
    let [mut a, mut b] = ["a", "b"].map(|name| Host::new(name, 1_000).with_rule(Registration::Invite));
    assert_eq!(refused(a.login(1, "ann", None)), ErrorCode::NotInvited);
    a.invite("abcd-efgh");
    let unknown = b.login(1, "ann", Some("abcd-efgh")).unwrap_err();
    assert_eq!(unknown.code, ErrorCode::NotInvited);
    assert!(unknown.message.contains("this host may be cut off"), "{unknown}");
    b.pull(&a);
    assert_eq!(refused(b.login(1, "ann", Some("guess"))), ErrorCode::NotInvited);
    let ann = b.login(1, "ann", Some("ABCD-efgh ")).unwrap();
    assert_eq!(refused(b.login(2, "bob", Some("abcd-efgh"))), ErrorCode::NotInvited);
    assert_eq!(refused(b.login(3, "ann", None)), ErrorCode::NameTaken, "it may be ann, on another device");
    // The response is lost, and the user retries at a host that lacks the first attempt. Both merge into one
    // registration.
    assert!(a.login(1, "ann", Some("ABCD-efgh ")).is_ok());
    let undone = b.try_ask_by(operator_key(), "undo", Operation::end_invite(None, "abcd-efgh")).unwrap_err();
    assert!(undone.message.starts_with("ann has registered with this invite"), "{undone}");
    a.pull(&b);
    b.pull(&a);
    assert_eq!(a.store_state().digest, b.store_state().digest);
    b.wall.0 += 2 * MINUTE;
    for invite in [Some("abcd-efgh"), None] {
        assert_eq!(b.login(1, "Ann", invite).unwrap().user, ann.user);
    }
    b.invite("to-the-wrong-one");
    b.operate(Operation::end_invite(None, "To-the-wrong-one"));
    assert_eq!(refused(b.login(4, "eve", Some("to-the-wrong-one"))), ErrorCode::NotInvited);
    assert_eq!(refused(a.login(2, "bob", Some("abcd-efgh"))), ErrorCode::NotInvited);
}

#[test]
fn a_recovery_code_adds_one_device_to_one_account() {
    let mut host = Host::new("a", 1_000).with_rule(Registration::Invite);
    host.invite("one");
    let ann = host.login(1, "ann", Some("one")).unwrap().user;
    let until = Wall(host.wall.0 + MINUTE);
    host.operate(Operation::invite_back(ann, "abcd", until).unwrap());
    assert_eq!(refused(host.add_device(2, "ann", "abce")), ErrorCode::WrongCode);
    assert_eq!(host.add_device(2, "ann", "abcd").unwrap().user, ann);
    assert_eq!(refused(host.add_device(3, "ann", "abcd")), ErrorCode::WrongCode, "it is for one device");
    assert_eq!(refused(host.add_device(3, "ann", "ABCD")), ErrorCode::WrongCode, "however it is written");
    let used = Operation::add_device("ann", "abcd".parse().unwrap()).fixed_id().unwrap();
    let undone = host.try_ask_by(operator_key(), used.as_str(), Operation::end_invite(Some(ann), "abcd")).unwrap_err();
    assert!(undone.message.contains("`gaggle invite --back ann`"), "{undone:?}");
    host.operate(Operation::invite_back(ann, "ijkl", until).unwrap());
    host.ask(1, Operation::set_password("a stretched password").unwrap());
    assert_eq!(refused(host.add_device(3, "ann", "ijkl")), ErrorCode::WrongCode, "it is old");
    host.invite("two");
    host.login(4, "bob", Some("two")).unwrap();
    host.operate(Operation::invite_back(ann, "efgh", until).unwrap());
    assert_eq!(refused(host.add_device(5, "bob", "efgh")), ErrorCode::WrongCode, "it is for one account");
}

/// Otherwise the thief of a phone could keep the account through a new password, another device or a device code.
#[test]
fn a_lockout_revokes_every_credential_of_an_account() {
    let mut host = Host::new("a", 1_000).with_rule(Registration::Invite);
    host.invite("one");
    let ann = host.login(1, "ann", Some("one")).unwrap().user;
    let until = Wall(host.wall.0 + MINUTE);
    host.operate(Operation::invite_back(ann, "old link", until).unwrap());
    for code in ["phone", "thief"] {
        host.ask(1, Operation::offer_code(code, until).unwrap());
    }
    host.add_device(2, "ann", "phone").unwrap();
    host.ask(2, Operation::set_password("a stretched password").unwrap());
    let own = |host: &Host, who: u8, question| host.read(&(user(who), question));
    let has_password = |host: &Host, who| {
        own(host, who, Query::Record(Collection::Password, RecordKey::Own)).unwrap() != QueryResponse::Value(Value::Off)
    };
    assert!(has_password(&host, 2));

    host.suspend("ann", Value::On);
    host.operate(Operation::lockout(ann).unwrap());
    host.operate(Operation::invite_back(ann, "new link", until).unwrap());
    host.suspend("ann", Value::Off);
    for key in [1, 2] {
        assert_eq!(refused(host.try_ask(key, "post", Operation::post("x".parse().unwrap()))), ErrorCode::NotRegistered);
        assert_eq!(own(&host, key, Query::WhoAmI).unwrap_err().code, ErrorCode::NotRegistered);
    }
    let by_password = Operation::add_device_by_password("ann", "a stretched password".parse().unwrap());
    assert_eq!(refused(host.try_ask(3, "password", by_password)), ErrorCode::WrongCode);
    for code in ["thief", "old link"] {
        assert_eq!(refused(host.add_device(4, "ann", code)), ErrorCode::WrongCode, "{code}");
    }
    assert_eq!(host.add_device(5, "ann", "new link").unwrap().user, ann);
    assert!(!has_password(&host, 5));
    let QueryResponse::Devices(devices) = own(&host, 5, Query::Devices).unwrap() else { panic!("no devices") };
    assert_eq!(devices.iter().map(|device| device.key).collect::<Vec<_>>(), [user(5)]);
}

/// A device that is added at a host that lacks the lockout is newer than the lockout, and so survives it.
#[test]
fn a_second_lockout_revokes_a_device_added_during_a_partition() {
    let mut a = three_users();
    let mut b = Host::new("b", 5_000);
    b.pull(&a);
    a.operate(Operation::lockout(user(1)).unwrap());
    b.ask(1, Operation::offer_code("thief", Wall(b.wall.0 + MINUTE)).unwrap());
    b.add_device(9, "ann", "thief").unwrap();
    a.pull(&b);
    a.post(9, "still here");
    a.operate(Operation::lockout(user(1)).unwrap());
    b.pull(&a);
    for host in [&mut a, &mut b] {
        let refusal = host.try_ask(9, "post", Operation::post("x".parse().unwrap()));
        assert_eq!(refused(refusal), ErrorCode::NotRegistered);
    }
}

#[test]
fn an_invite_expires_and_does_not_override_closed_registration() {
    let mut host = Host::new("a", 1_000).with_rule(Registration::Invite);
    host.invite("one");
    host.wall.0 += 2 * MINUTE;
    assert_eq!(refused(host.login(1, "ann", Some("one"))), ErrorCode::NotInvited);
    host.invite("two");
    let mut host = host.with_rule(Registration::Closed);
    assert_eq!(refused(host.login(1, "ann", Some("two"))), ErrorCode::NotInvited);
    let mut host = host.with_rule(Registration::Open);
    assert!(host.login(1, "ann", None).is_ok());
}

/// The attacker holds the key of a process for a while, and so can write as an operator.
#[test]
fn a_stolen_process_key_gives_no_lasting_access_and_cannot_lock_operators_out() {
    let mut host = three_users();
    let code = "abcd-efgh";
    let never = Wall(u64::MAX);
    host.operate(Operation::register("eve".parse().unwrap()));
    host.operate(Operation::offer_code(code, never).unwrap());
    let add = Operation::add_device("eve", code.parse().unwrap());
    host.try_ask(9, add.fixed_id().unwrap().as_str(), add).unwrap();
    host.operate(Operation::invite("late", never).unwrap());
    let suspend = Operation::set_account(Collection::Suspend, "ann", Value::On);
    assert_eq!(refused(host.try_ask(9, "s", suspend)), ErrorCode::NotRegistered);
    host.suspend("eve", Value::On);
    host.suspend("bob", Value::On);
    let mut host = host.with_rule(Registration::Invite);
    host.wall.0 += (limits::INVITE_DAYS_MAX + 1) * 24 * 60 * MINUTE;
    assert_eq!(refused(host.login(8, "dan", Some("late"))), ErrorCode::NotInvited);
}
