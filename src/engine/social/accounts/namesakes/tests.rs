//! Accounts that registered the same name on different sides of a partition.

use crate::replica::payload::Payload as _;
use crate::replica::rows::{Table, decode_first};
use crate::service::testing::club::{BOB, CAT, club, merge, new_post, replica_of, reply, text};
use crate::service::testing::host::{Host, refused, user};
use crate::social::tables::names;
use gaggle_base::error::ErrorCode;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::{NewPost, Visibility};
use gaggle_protocol::model::requests::operation::Operation;

const FIRST: u8 = 5;
const SECOND: u8 = 6;

fn two_zoes() -> Host {
    let mut one = club();
    let mut other = replica_of(&one);
    for (host, who, proof) in [(&mut one, FIRST, "first"), (&mut other, SECOND, "second")] {
        host.register(who, "zoe");
        host.run(who, Operation::set_password(proof).unwrap());
    }
    merge(&mut one, &mut other);
    one
}

#[test]
fn each_namesake_logs_in_with_its_own_password() {
    let mut host = two_zoes();
    let mut log_in = |device, proof| host.try_run(device, Operation::add_device_by_password("Zoe", text(proof)));
    assert_eq!(log_in(20, "first").unwrap().user, user(FIRST));
    assert_eq!(log_in(21, "second").unwrap().user, user(SECOND));
    assert_eq!(refused(log_in(22, "third")), ErrorCode::WrongCode);
}

#[test]
fn a_restricted_reply_reaches_the_namesake_in_its_thread() {
    let mut host = two_zoes();
    let [firsts, seconds] = [FIRST, SECOND].map(|who| host.publish(who, new_post(Visibility::Public, "hello")));
    let below = host.publish(CAT, reply(&seconds, Visibility::Public, "@zoe welcome"));
    let explicit = format!("@zoe~{} psst", user(FIRST));
    let cases = [
        (reply(&seconds, Visibility::Direct, "@zoe psst"), SECOND),
        (reply(&below, Visibility::Private, "@cat @Zoe psst"), SECOND),
        (NewPost { to: vec!["zoe".into()], ..reply(&seconds, Visibility::Direct, "psst") }, SECOND),
        (reply(&seconds, Visibility::Direct, &explicit), FIRST),
        (reply(&firsts, Visibility::Direct, "@zoe psst"), FIRST),
        (new_post(Visibility::Direct, "@zoe psst"), FIRST),
    ];
    for (request, reader) in cases {
        let post = host.publish(BOB, request.clone());
        let readers: Vec<u8> = [FIRST, SECOND].into_iter().filter(|who| host.view(*who, &post).is_some()).collect();
        assert_eq!(readers, [reader], "{request:?}");
    }
}

/// Bugs in the rows that resolve a contested name.
#[derive(Debug, Clone, Copy)]
enum Mutant {
    /// Only the owner's claim is indexed.
    ForgetsRivals,
    /// A reply's ancestors are unknown.
    ForgetsThreads,
}

/// Three isolated hosts give the name away at these times, and merge. Returns what fails for any claimant.
fn contest(times: [u64; 3], mutant: Option<Mutant>) -> Vec<&'static str> {
    let mut host = club();
    let claimants = [(5, "b"), (6, "c"), (7, "d")];
    let mut sides = Vec::new();
    for ((who, name), time) in claimants.into_iter().zip(times) {
        let mut side = Host::new(name, time);
        side.pull(&host);
        side.register(who, "zoe");
        side.run(who, Operation::set_password(name).unwrap());
        let root = side.publish(who, new_post(Visibility::Public, "hello"));
        sides.push((side.publish(CAT, reply(&root, Visibility::Public, "welcome")), side));
    }
    sides.iter().for_each(|(_, side)| host.pull(side));
    mutant.into_iter().for_each(|mutant| mutate(&mut host, mutant));
    let mut failures = Vec::new();
    for ((who, password), (thread, _)) in claimants.into_iter().zip(&sides) {
        let name = names::shown_name(&host.rows, user(who));
        let login = host.try_run(who + 20, Operation::add_device_by_password("zoe", text(password)));
        let post = host.publish(BOB, reply(thread, Visibility::Direct, "@zoe psst"));
        let checks = [
            ("name", name.and_then(|name| names::resolve_name(&host.rows, &name)) == Some(user(who))),
            ("login", login.is_ok_and(|login| login.user == user(who))),
            ("reply", claimants.iter().all(|(reader, _)| host.view(*reader, &post).is_some() == (*reader == who))),
        ];
        failures.extend(checks.into_iter().filter(|(_, holds)| !holds).map(|(what, _)| what));
    }
    failures.sort_unstable();
    failures.dedup();
    failures
}

fn mutate(host: &mut Host, mutant: Mutant) {
    match mutant {
        Mutant::ForgetsRivals => {
            for (key, _) in host.rows.table(Table::Names).iter().filter(|(key, _)| key.starts_with(b"zoe")).skip(1) {
                host.rows.replace(Table::Names, key, None);
            }
        }
        Mutant::ForgetsThreads => {
            for (key, row) in host.rows.table(Table::Posts) {
                let Some(Payload::Post(mut post)) = Payload::from_row(Kind::Post, &row) else { panic!("not a post") };
                post.reply_to = None;
                host.rows.replace(Table::Posts, &key, Some(Payload::Post(post).to_row(&decode_first(&row).unwrap())));
            }
        }
    }
}

#[test]
fn every_order_of_three_claims_resolves_and_every_mutant_is_found() {
    for order in 0..27 {
        let times = [order % 3, order / 3 % 3, order / 9].map(|place| 2_000 + place * 1_000);
        assert_eq!(contest(times, None), [""; 0], "{times:?}");
    }
    assert_eq!(contest([2_000; 3], Some(Mutant::ForgetsRivals)), ["login", "name", "reply"]);
    assert_eq!(contest([2_000; 3], Some(Mutant::ForgetsThreads)), ["reply"]);
}
