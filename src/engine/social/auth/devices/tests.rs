//! Adding devices with codes and passwords, revoking them, and what each key may do.

use crate::dispatch::admission::OperationRequest;
use crate::replica::rows::Limited;
use crate::replica::snapshot::Part;
use crate::service;
use crate::service::testing::host::{Host, batch, entry, key, refused, user};
use crate::service::testing::public_site::{MINUTE, answer, home, three_users};
use crate::service::{Write, WriteOutcome};
use crate::social::context::Context;
use crate::social::context::Source;
use crate::social::timelines::streams;
use crate::social::timelines::streams::StreamSubscription;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{FeedId, UserId};
use gaggle_base::time::Wall;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::credentials::GRANT;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{ListPart, Query, StreamKind};
use gaggle_protocol::model::requests::response::QueryResponse;

/// A host at which Ann has two devices: key 1, and key 2, which she added with a code.
fn two_devices() -> Host {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.ask(1, Operation::offer_code("secret", Wall(host.wall.0 + MINUTE)).unwrap());
    assert_eq!(refused(host.add_device(2, "Ann", "guess")), ErrorCode::WrongCode);
    let added = host.add_device(2, "Ann", "secret").unwrap();
    assert_eq!(added.user, user(1));
    assert_eq!(host.add_device(2, "Ann", "secret").unwrap().entry, added.entry, "a retry");
    host
}

fn devices(host: &Host, key: u8) -> Vec<UserId> {
    let query = (user(key), Query::Devices);
    let QueryResponse::Devices(devices) = answer(&host.rows, &host.store_state().vector, &query).unwrap() else {
        panic!("not devices")
    };
    devices.into_iter().map(|device| device.key).collect()
}

#[test]
fn a_second_device_acts_for_the_same_account() {
    let mut host = two_devices();
    assert_eq!(host.post(2, "from the laptop").user, user(1));
    assert_eq!(host.register(2, "ann").name, "ann");
    assert_eq!(devices(&host, 2), [user(1), user(2)]);
    assert_eq!(refused(host.add_device(3, "Ann", "secret")), ErrorCode::WrongCode, "a code is for one device");
}

#[test]
fn a_device_code_expires() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.ask(1, Operation::offer_code("secret", Wall(host.wall.0 + MINUTE)).unwrap());
    host.ask(1, Operation::offer_code("for ever", Wall(u64::MAX)).unwrap());
    host.wall.0 += 2 * MINUTE;
    assert_eq!(refused(host.add_device(2, "Ann", "secret")), ErrorCode::WrongCode);
    host.wall.0 += 60 * MINUTE;
    assert_eq!(refused(host.add_device(2, "Ann", "for ever")), ErrorCode::WrongCode, "its device may be revoked");
}

/// Otherwise an attacker could log in with a code, offer the next one and revoke the new device, over and over, and so
/// keep access without appearing in the device list.
#[test]
fn a_revocation_or_a_new_password_invalidates_earlier_codes() {
    let mut host = two_devices();
    let offer = |host: &mut Host, key, code: &str| host.ask(key, Operation::offer_code(code, Wall(MINUTE)).unwrap());
    let grant = format!("{GRANT}x");
    for code in ["next", &grant] {
        offer(&mut host, 2, code);
    }
    host.ask(2, Operation::revoke_device(user(2)));
    assert_eq!(refused(host.add_device(3, "ann", "next")), ErrorCode::WrongCode);
    host.rules.source = Source::Gateway;
    assert!(host.add_device(3, "ann", &grant).is_ok(), "a grant survives the logout of its browser");
    let unused = format!("{GRANT}y");
    offer(&mut host, 1, &unused);
    host.ask(1, Operation::set_password("the first").unwrap());
    assert_eq!(refused(host.add_device(4, "ann", &unused)), ErrorCode::WrongCode);
    offer(&mut host, 1, "later");
    host.ask(1, Operation::set_password("the second").unwrap());
    assert_eq!(refused(host.add_device(4, "ann", "later")), ErrorCode::WrongCode);
}

#[test]
fn a_revoked_device_can_neither_write_nor_read() {
    let mut host = two_devices();
    // The account's first key can be revoked like any other.
    host.ask(2, Operation::revoke_device(user(1)));
    assert_eq!(refused(host.try_ask(1, "i", Operation::post("x".parse().unwrap()))), ErrorCode::NotRegistered);
    let query = (user(1), Query::WhoAmI);
    assert_eq!(answer(&host.rows, &host.store_state().vector, &query).unwrap_err().code, ErrorCode::NotRegistered);
    assert_eq!(devices(&host, 2), [user(2)]);
    assert_eq!(refused(host.try_ask(2, "i", Operation::revoke_device(user(2)))), ErrorCode::Oneself, "the last one");
}

/// All other writes wait during an admission, and a rejected request costs its sender nothing.
#[test]
fn a_revocation_reads_few_rows_even_with_thousands_of_devices() {
    let mut host = two_devices();
    let device = |number: u64| UserId([&[9; 8][..], &number.to_be_bytes()].concat().try_into().unwrap());
    let add = |seq: u64| {
        let set = Record { collection: Collection::Device, key: RecordKey::Id(device(seq)), value: Value::On };
        entry("b", seq, 2_000 + seq, 1, &format!("add-{seq}"), Payload::Record(set))
    };
    assert_eq!(host.write(Write::Batch(batch("b", 1, &(1..2_000).map(add).collect::<Vec<_>>()))), WriteOutcome::Done);
    let rows = Limited::new(&host.rows, 20);
    let held = host.store_state().vector;
    let id = "i".parse().unwrap();
    let context = Context {
        site: Default::default(),
        intent: Default::default(),
        readers: gaggle_base::topology::Readers::Everybody,
        rows: &rows,
        held: &held,
        user: user(1),
        key: key(2),
        id: &id,
        wall: host.wall,
        rules: &host.rules,
        version: 3,
    };
    let revoke = |key| {
        let Operation::Record(set) = Operation::revoke_device(key) else { panic!("a setting") };
        crate::social::auth::devices::admit(context, &set).map_err(|refusal| refusal.code)
    };
    assert_eq!(revoke(device(0)), Err(ErrorCode::NotJoined));
    assert!(revoke(device(5)).is_ok());
    assert!(!rows.is_spent());
}

#[test]
fn a_revocation_ends_the_home_stream_of_the_device() {
    for revoked in [1, 2] {
        let mut host = two_devices();
        let from = host.store_state().vector;
        host.ask(3 - revoked, Operation::revoke_device(user(revoked)));
        let (steps, _) = streams::advance_streams(
            &host.rows,
            &from,
            &host.store_state().vector,
            &[home(1, revoked), home(2, 3 - revoked)],
        );
        let refusals: Vec<_> = steps.into_iter().map(|step| step.events.unwrap_err().code).collect();
        assert_eq!(refusals, [ErrorCode::NotRegistered], "key {revoked}");
    }
}

/// Otherwise the stream would continue anonymously, and still count against the owner's limit of streams.
#[test]
fn a_revocation_ends_the_public_stream_of_the_device() {
    let mut host = two_devices();
    let from = host.store_state().vector;
    let feeds = [streams::StreamSubscription { kind: StreamKind::Public, account: Some(user(1)), ..home(1, 2) }];
    assert_eq!(streams::advance_streams(&host.rows, &from, &from, &feeds).0, []);
    host.ask(1, Operation::revoke_device(user(2)));
    let (steps, _) = streams::advance_streams(&host.rows, &from, &host.store_state().vector, &feeds);
    assert_eq!(steps[0].events.as_ref().unwrap_err().code, ErrorCode::NotRegistered);
}

#[test]
fn several_codes_can_be_valid_at_once_and_a_password_does_not_expire() {
    let mut host = two_devices();
    for code in ["one", "two"] {
        host.ask(1, Operation::offer_code(code, Wall(host.wall.0 + MINUTE)).unwrap());
    }
    host.ask(1, Operation::set_password("a stretched password").unwrap());
    host.add_device(3, "Ann", "one").unwrap();
    host.add_device(4, "Ann", "two").unwrap();
    host.wall.0 += 2 * MINUTE;
    let log_in = |code: &str| Operation::add_device_by_password("ann", code.parse().unwrap());
    for key in [5, 6] {
        let id = format!("login-{key}");
        assert_eq!(host.try_ask(key, &id, log_in("a stretched password")).unwrap().user, user(1));
    }
    assert_eq!(refused(host.try_ask(7, "login", log_in("a guess"))), ErrorCode::WrongCode);
    assert_eq!(
        refused(host.add_device(7, "Ann", "a stretched password")),
        ErrorCode::WrongCode,
        "a password is not a device code"
    );
    // An account with a password may revoke all of its devices.
    for key in 1..=6 {
        host.ask(6, Operation::revoke_device(user(key)));
    }
}

/// An app that exchanged the code itself would become a device, which no scope restricts.
#[test]
fn only_a_gateway_can_exchange_a_code_granted_to_an_app() {
    let mut host = two_devices();
    let code = format!("{GRANT}x");
    host.ask(1, Operation::offer_code(&code, Wall(host.wall.0 + MINUTE)).unwrap());
    assert_eq!(refused(host.add_device(3, "Ann", &code)), ErrorCode::WrongCode);
    host.rules.source = Source::Gateway;
    host.add_device(3, "Ann", &code).unwrap();
}

#[test]
fn only_a_gateway_can_register_an_app() {
    let mut host = two_devices();
    let register = || Operation::set_own(Collection::App, Value::Text("{}".parse().unwrap()));
    assert_eq!(refused(host.try_ask(9, "a", register())), ErrorCode::NotRegistered);
    let query = (user(8), Query::App(user(9)));
    assert_eq!(host.read(&query).unwrap_err().code, ErrorCode::UnknownUser);
    host.rules.source = Source::Gateway;
    host.try_ask(9, "a", register()).unwrap();
    assert_eq!(host.read(&query), Ok(QueryResponse::Value(Value::Text("{}".parse().unwrap()))));
}

/// A gateway may die at any point of a sign-up, and must not leave an account without a password.
#[test]
fn a_gateway_can_store_the_password_before_the_registration() {
    let mut host = Host::new("a", 1_000);
    let password = || Operation::set_password("a stretched password").unwrap();
    assert_eq!(refused(host.try_ask(1, "a", password())), ErrorCode::NotRegistered, "anybody can make keys");
    host.rules.source = Source::Gateway;
    host.ask(1, password());
    // The gateway has died, and the sign-up is retried with a new key.
    host.ask(2, password());
    host.register(2, "ann");
    let log_in = Operation::add_device_by_password("ann", "a stretched password".parse().unwrap());
    assert_eq!(host.ask(3, log_in).user, user(2));
}

/// A response that exceeds a frame would close the connection, which all users of a gateway share.
#[test]
fn the_device_list_fits_in_one_response() {
    let mut host = two_devices();
    host.ask(1, Operation::set_password("a stretched password").unwrap());
    let name: gaggle_base::id::PostText = "🪿".repeat(100).parse().unwrap();
    for number in 0..2_700_u16 {
        let key = gaggle_base::id::PublicKey(blake3::hash(&number.to_le_bytes()).into());
        host.try_ask_by(
            key,
            &format!("in-{number}"),
            Operation::add_device_by_password("ann", "a stretched password".parse().unwrap()),
        )
        .unwrap();
        host.ask(1, Operation::name_device(gaggle_base::id::UserId::of(&key), name.clone()));
    }
    let Ok(QueryResponse::Devices(devices)) = host.read(&(user(1), Query::Devices)) else { panic!() };
    assert!(gaggle_base::convert::encode(&devices).len() <= gaggle_base::limits::ANSWER_BYTES_MAX);
    assert_eq!([devices[0].key, devices[1].key], [user(1), user(2)]);
}

/// An account with a long history could send one expensive, invalid request thousands of times in one commit, while all
/// other writes wait.
#[test]
fn expensive_rejected_requests_cannot_monopolise_a_commit() {
    let mut host = two_devices();
    for number in 0..200_u16 {
        let code = number.to_string();
        let key = gaggle_base::id::PublicKey(blake3::hash(&number.to_le_bytes()).into());
        host.ask(1, Operation::offer_code(&code, Wall(host.wall.0 + MINUTE)).unwrap());
        let op = Operation::add_device("ann", code.parse().unwrap());
        host.try_ask_by(key, op.fixed_id().unwrap().as_str(), op).unwrap();
        host.ask(1, Operation::revoke_device(UserId::of(&key)));
    }
    host.ask(1, Operation::revoke_device(user(2)));
    let ops = std::iter::repeat_n(Operation::revoke_device(user(1)), 1_000)
        .chain([Operation::post("hello".parse().unwrap())]);
    let write =
        |op| Write::Operation(OperationRequest::from_parts(key(1), "x".parse().unwrap(), op, Default::default()));
    // Bob's request reads as many rows, and must still be accepted.
    host.register(3, "bob");
    let tag = |number: usize| {
        Operation::Record(Record {
            collection: Collection::FollowTag,
            key: RecordKey::Tag(format!("t{number}").parse().unwrap()),
            value: Value::On,
        })
    };
    (0..200).for_each(|number| drop(host.ask(3, tag(number))));
    let other =
        Write::Operation(OperationRequest::from_parts(key(3), "y".parse().unwrap(), tag(200), Default::default()));
    let outcomes = host.commit(ops.map(write).chain([other]).collect()).outcomes;
    let code =
        |at: usize| if let WriteOutcome::Request(Err(refusal)) = &outcomes[at].1 { Some(refusal.code) } else { None };
    assert_eq!([0, 200, 1_000, 1_001].map(code), [Some(ErrorCode::Oneself), Some(ErrorCode::Busy), None, None]);
}

/// A limit per key is not enough: the first writes of each new key pass, and an account can add a key every second.
#[test]
fn an_account_far_over_its_quota_can_only_revoke_devices() {
    let mut host = two_devices();
    host.ask(1, Operation::set_password("a stretched password").unwrap());
    host.rules.in_debt = [user(1)].into();
    let log_in = Operation::add_device_by_password("ann", "a stretched password".parse().unwrap());
    for (key, op) in [(2, Operation::post("more".parse().unwrap())), (3, log_in)] {
        assert_eq!(refused(host.try_ask(key, "a", op)), ErrorCode::OverBudget);
    }
    host.ask(1, Operation::revoke_device(user(2)));
    host.register(4, "bob");
}

#[test]
fn a_login_during_an_unfinished_snapshot_is_valid_at_other_hosts() {
    let mut a = Host::new("a", 1_000);
    let mut b = Host::new("b", 1_000);
    let mut c = Host::new("c", 1_000);
    a.register(1, "ann");
    a.ask(1, Operation::set_password("a stretched password").unwrap());
    a.try_ask(2, "device", Operation::add_device_by_password("ann", "a stretched password".parse().unwrap())).unwrap();
    // The snapshot never finishes, so `b` has rows of entries that it does not hold.
    let bytes = service::read_chunk(&a.rows, &[], usize::MAX).bytes;
    let part = Part { at: Vec::new(), bytes, next: Some(vec![b'z']), vector: a.store_state().vector };
    assert_eq!(b.write(Write::Snapshot(part)), WriteOutcome::Done);
    b.register(2, "ann");
    c.pull(&b);
}

#[test]
fn only_accounts_and_operators_can_read_a_private_site() {
    let mut host = three_users();
    let from = host.store_state().vector;
    host.say(1, "hello", None);
    let shown = host.store_state().vector;
    let reads = |reader: UserId, readers| {
        let query = (reader, Query::Names { part: ListPart::Users, after: String::new() });
        let feed = StreamSubscription {
            feed: FeedId(1),
            user: reader,
            account: None,
            is_for_app: false,
            kind: StreamKind::Public,
            readers,
        };
        let (steps, _) = streams::advance_streams(&host.rows, &from, &shown, &[feed]);
        let by_query = crate::dispatch::query::QueryRequest::new(query.0, query.1, readers, shown.clone())
            .evaluate(&host.rows)
            .is_ok();
        (by_query, steps[0].events.is_ok())
    };
    assert_eq!(reads(user(9), Readers::Everybody), (true, true));
    assert_eq!(reads(user(9), Readers::People), (false, false));
    assert_eq!(reads(user(2), Readers::People), (true, true));
    assert_eq!(reads(UserId::of(&operator_key()), Readers::People), (true, true), "a gateway");
}
