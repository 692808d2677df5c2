//! Devices: added by a code, once; revoked at once.

use super::*;
use crate::service::device::GRANT;
use crate::service::feed;
use crate::service::query::{Answer, Query, Question};
use crate::service::register::Source;
use crate::service::rows::Limited;
use crate::social::context::Context;

pub(super) const MINUTE: u64 = 60_000_000;

impl Host {
    /// Shows a code of this person's with this key.
    pub(super) fn add_device(&mut self, key: u8, name: &str, code: &str) -> AdmissionResult {
        let op = WriteOp::add_device(name, code.parse().unwrap());
        let id = op.fixed_id().unwrap();
        self.try_ask(key, id.as_str(), op)
    }
}

/// Ann has offered a code, and shows it with a second key.
fn two_devices() -> Host {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.ask(1, WriteOp::offer_code("secret", Wall(host.wall.0 + MINUTE)).unwrap());
    assert_eq!(refused(host.add_device(2, "Ann", "guess")), ErrorCode::WrongCode);
    let added = host.add_device(2, "Ann", "secret").unwrap();
    assert_eq!(added.user, user(1));
    assert_eq!(host.add_device(2, "Ann", "secret").unwrap().entry, added.entry, "a retry");
    host
}

fn devices(host: &Host, key: u8) -> Vec<UserId> {
    let query = Query { user: user(key), question: Question::Devices };
    let Answer::Devices(devices) = answer(&host.rows, &host.store_state().vector, &query).unwrap() else {
        panic!("not devices")
    };
    devices.into_iter().map(|device| device.key).collect()
}

#[test]
fn a_second_device_speaks_for_its_person() {
    let mut host = two_devices();
    assert_eq!(host.post(2, "from the laptop").user, user(1));
    assert_eq!(host.register(2, "ann").name, "ann");
    assert_eq!(devices(&host, 2), [user(1), user(2)]);
    assert_eq!(refused(host.add_device(3, "Ann", "secret")), ErrorCode::WrongCode, "a code is for one device");
}

#[test]
fn a_code_ends() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.ask(1, WriteOp::offer_code("secret", Wall(host.wall.0 + MINUTE)).unwrap());
    host.ask(1, WriteOp::offer_code("for ever", Wall(u64::MAX)).unwrap());
    host.wall.0 += 2 * MINUTE;
    assert_eq!(refused(host.add_device(2, "Ann", "secret")), ErrorCode::WrongCode);
    host.wall.0 += 60 * MINUTE;
    assert_eq!(refused(host.add_device(2, "Ann", "for ever")), ErrorCode::WrongCode, "its device may be revoked");
}

/// A thief came in by a code, offered the next one and revoked his own device, again and again: no list showed him.
#[test]
fn a_revocation_or_another_password_ends_the_codes_from_before() {
    let mut host = two_devices();
    let offer = |host: &mut Host, key, code: &str| host.ask(key, WriteOp::offer_code(code, Wall(MINUTE)).unwrap());
    let grant = format!("{GRANT}x");
    for code in ["next", &grant] {
        offer(&mut host, 2, code);
    }
    host.ask(2, WriteOp::revoke_device(user(2)));
    assert_eq!(refused(host.add_device(3, "ann", "next")), ErrorCode::WrongCode);
    host.rules.source = Source::Door;
    assert!(host.add_device(3, "ann", &grant).is_ok(), "a browser that only lets an app in is logged out at once");
    let unused = format!("{GRANT}y");
    offer(&mut host, 1, &unused);
    host.ask(1, WriteOp::set_password("the first").unwrap());
    assert_eq!(refused(host.add_device(4, "ann", &unused)), ErrorCode::WrongCode);
    offer(&mut host, 1, "later");
    host.ask(1, WriteOp::set_password("the second").unwrap());
    assert_eq!(refused(host.add_device(4, "ann", "later")), ErrorCode::WrongCode);
}

#[test]
fn a_revoked_device_speaks_for_nobody() {
    let mut host = two_devices();
    // The first key can go like any other.
    host.ask(2, WriteOp::revoke_device(user(1)));
    assert_eq!(refused(host.try_ask(1, "i", WriteOp::post("x".parse().unwrap()))), ErrorCode::NotRegistered);
    let query = Query { user: user(1), question: Question::WhoAmI };
    assert_eq!(answer(&host.rows, &host.store_state().vector, &query).unwrap_err().code, ErrorCode::NotRegistered);
    assert_eq!(devices(&host, 2), [user(2)]);
    assert_eq!(refused(host.try_ask(2, "i", WriteOp::revoke_device(user(2)))), ErrorCode::Oneself, "the last one");
}

/// All others wait for their writes meanwhile, and a refusal costs nothing.
#[test]
fn who_has_thousands_of_devices_is_answered_quickly() {
    let mut host = two_devices();
    let device = |number: u64| UserId([&[9; 8][..], &number.to_be_bytes()].concat().try_into().unwrap());
    let add = |seq: u64| {
        let set = Set { setting: Setting::Device, subject: Subject::Key(device(seq)), value: Value::On };
        entry("b", seq, 2_000 + seq, 1, &format!("add-{seq}"), Payload::Set(set))
    };
    assert_eq!(host.write(Write::Batch(batch("b", 1, &(1..2_000).map(add).collect::<Vec<_>>()))), WriteOutcome::Done);
    let rows = Limited::new(&host.rows, 20);
    let (held, id) = (host.store_state().vector, "i".parse().unwrap());
    let asker = Context {
        intent: Default::default(),
        readers: gaggle_base::topology::Readers::Everybody,
        rows: &rows,
        held: &held,
        user: user(1),
        key: key(2),
        id: &id,
        wall: host.wall,
        rules: &host.rules,
        scope: gaggle_protocol::model::requests::query::Scope::Unrestricted,
        version: 3,
    };
    let revoke = |key| {
        let WriteOp::Set(set) = WriteOp::revoke_device(key) else { panic!("a setting") };
        crate::social::auth::devices::admit(asker, &set.into()).map_err(|refusal| refusal.code)
    };
    assert_eq!(revoke(device(0)), Err(ErrorCode::NotJoined));
    assert!(revoke(device(5)).is_ok());
    assert!(!rows.is_spent());
}

#[test]
fn the_timeline_of_a_revoked_device_ends_live() {
    for revoked in [1, 2] {
        let mut host = two_devices();
        let from = host.store_state().vector;
        host.ask(3 - revoked, WriteOp::revoke_device(user(revoked)));
        let (steps, _) =
            feed::advance(&host.rows, &from, &host.store_state().vector, &[home(1, revoked), home(2, 3 - revoked)]);
        let refusals: Vec<_> = steps.into_iter().map(|step| step.items.unwrap_err().code).collect();
        assert_eq!(refusals, [ErrorCode::NotRegistered], "key {revoked}");
    }
}

/// It would go on as a stranger's, in one of the places of the owner.
#[test]
fn a_public_feed_of_a_revoked_device_ends_too() {
    let mut host = two_devices();
    let from = host.store_state().vector;
    let feeds = [feed::Subscription { list: LiveList::Everybody, person: Some(user(1)), ..home(1, 2) }];
    assert_eq!(feed::advance(&host.rows, &from, &from, &feeds).0, []);
    host.ask(1, WriteOp::revoke_device(user(2)));
    let (steps, _) = feed::advance(&host.rows, &from, &host.store_state().vector, &feeds);
    assert_eq!(steps[0].items.as_ref().unwrap_err().code, ErrorCode::NotRegistered);
}

#[test]
fn several_codes_are_valid_at_a_time_and_a_password_for_ever() {
    let mut host = two_devices();
    for code in ["one", "two"] {
        host.ask(1, WriteOp::offer_code(code, Wall(host.wall.0 + MINUTE)).unwrap());
    }
    host.ask(1, WriteOp::set_password("a stretched password").unwrap());
    host.add_device(3, "Ann", "one").unwrap();
    host.add_device(4, "Ann", "two").unwrap();
    host.wall.0 += 2 * MINUTE;
    let log_in = |code: &str| WriteOp::add_device_by_password("ann", code.parse().unwrap());
    for key in [5, 6] {
        let id = format!("login-{key}");
        assert_eq!(host.try_ask(key, &id, log_in("a stretched password")).unwrap().user, user(1));
    }
    assert_eq!(refused(host.try_ask(7, "login", log_in("a guess"))), ErrorCode::WrongCode);
    assert_eq!(
        refused(host.add_device(7, "Ann", "a stretched password")),
        ErrorCode::WrongCode,
        "a password is no code"
    );
    // Who has a password may do without any device.
    for key in 1..=6 {
        host.ask(6, WriteOp::revoke_device(user(key)));
    }
}

/// The app knows the code, and a device may do everything.
#[test]
fn only_a_front_door_exchanges_what_was_granted_to_an_app() {
    let mut host = two_devices();
    let code = format!("{GRANT}x");
    host.ask(1, WriteOp::offer_code(&code, Wall(host.wall.0 + MINUTE)).unwrap());
    assert_eq!(refused(host.add_device(3, "Ann", &code)), ErrorCode::WrongCode);
    host.rules.source = Source::Door;
    host.add_device(3, "Ann", &code).unwrap();
}

#[test]
fn only_front_doors_register_apps() {
    let mut host = two_devices();
    let register = || WriteOp::set_own(Setting::App, Value::Text("{}".parse().unwrap()));
    assert_eq!(refused(host.try_ask(9, "a", register())), ErrorCode::NotRegistered);
    let query = Query { user: user(8), question: Question::App(user(9)) };
    assert_eq!(host.read(&query).unwrap_err().code, ErrorCode::UnknownUser);
    host.rules.source = Source::Door;
    host.try_ask(9, "a", register()).unwrap();
    assert_eq!(host.read(&query), Ok(Answer::Text("{}".to_owned())));
}

/// A front door may be killed at any moment of it.
#[test]
fn whoever_has_got_a_name_at_a_front_door_has_a_password() {
    let mut host = Host::new("a", 1_000);
    let password = || WriteOp::set_password("a stretched password").unwrap();
    assert_eq!(refused(host.try_ask(1, "a", password())), ErrorCode::NotRegistered, "anybody can make keys");
    host.rules.source = Source::Door;
    host.ask(1, password());
    // It tries again with a new key.
    host.ask(2, password());
    host.register(2, "ann");
    let log_in = WriteOp::add_device_by_password("ann", "a stretched password".parse().unwrap());
    assert_eq!(host.ask(3, log_in).user, user(2));
}

/// An answer that is too long for a frame would end the connection, and a door has one for all its people.
#[test]
fn a_list_of_devices_has_a_limit() {
    let mut host = two_devices();
    host.ask(1, WriteOp::set_password("a stretched password").unwrap());
    let name: gaggle_base::id::PostText = "🪿".repeat(100).parse().unwrap();
    for number in 0..2_700_u16 {
        let key = gaggle_base::id::PublicKey(blake3::hash(&number.to_le_bytes()).into());
        host.try_ask_by(
            key,
            &format!("in-{number}"),
            WriteOp::add_device_by_password("ann", "a stretched password".parse().unwrap()),
        )
        .unwrap();
        host.ask(1, WriteOp::name_device(gaggle_base::id::UserId::of(&key), name.clone()));
    }
    let Ok(Answer::Devices(devices)) = host.read(&Query { user: user(1), question: Question::Devices }) else {
        panic!()
    };
    assert!(gaggle_base::convert::encode(&devices).len() <= gaggle_base::limits::ANSWER_BYTES_MAX);
    assert_eq!([devices[0].key, devices[1].key], [user(1), user(2)]);
}

/// Somebody with a long history can ask for one refusal thousands of times in one commit, while all others wait.
#[test]
fn costly_refusals_do_not_fill_a_commit() {
    let mut host = two_devices();
    for number in 0..200_u16 {
        let (code, key) = (number.to_string(), gaggle_base::id::PublicKey(blake3::hash(&number.to_le_bytes()).into()));
        host.ask(1, WriteOp::offer_code(&code, Wall(host.wall.0 + MINUTE)).unwrap());
        let op = WriteOp::add_device("ann", code.parse().unwrap());
        host.try_ask_by(key, op.fixed_id().unwrap().as_str(), op).unwrap();
        host.ask(1, WriteOp::revoke_device(UserId::of(&key)));
    }
    host.ask(1, WriteOp::revoke_device(user(2)));
    let ops =
        std::iter::repeat_n(WriteOp::revoke_device(user(1)), 1_000).chain([WriteOp::post("hello".parse().unwrap())]);
    let write =
        |op| Write::Request(WriteRequest { key: key(1), id: "x".parse().unwrap(), op, rules: Default::default() });
    // Somebody else needs as many looks.
    host.register(3, "bob");
    let tag = |number: usize| {
        WriteOp::Set(Set {
            setting: Setting::FollowTag,
            subject: Subject::Tag(format!("t{number}").parse().unwrap()),
            value: Value::On,
        })
    };
    (0..200).for_each(|number| drop(host.ask(3, tag(number))));
    let other =
        Write::Request(WriteRequest { key: key(3), id: "y".parse().unwrap(), op: tag(200), rules: Default::default() });
    let outcomes = host.commit(ops.map(write).chain([other]).collect()).outcomes;
    let code =
        |at: usize| if let WriteOutcome::Request(Err(refusal)) = &outcomes[at].1 { Some(refusal.code) } else { None };
    assert_eq!([0, 200, 1_000, 1_001].map(code), [Some(ErrorCode::Oneself), Some(ErrorCode::Busy), None, None]);
}

/// Each new key gets its first writes through, and one can have a new key every second.
#[test]
fn who_is_far_over_the_budget_can_only_revoke() {
    let mut host = two_devices();
    host.ask(1, WriteOp::set_password("a stretched password").unwrap());
    host.rules.in_debt = [user(1)].into();
    let log_in = WriteOp::add_device_by_password("ann", "a stretched password".parse().unwrap());
    for (key, op) in [(2, WriteOp::post("more".parse().unwrap())), (3, log_in)] {
        assert_eq!(refused(host.try_ask(key, "a", op)), ErrorCode::OverBudget);
    }
    host.ask(1, WriteOp::revoke_device(user(2)));
    host.register(4, "bob");
}
