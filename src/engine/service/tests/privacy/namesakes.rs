//! Two accounts that registered one name during a partition.

use super::*;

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
fn each_logs_in_under_the_name_with_her_own_password() {
    let mut host = two_zoes();
    let mut log_in = |device, proof| host.try_run(device, Operation::add_device_by_password("Zoe", text(proof)));
    assert_eq!(log_in(20, "first").unwrap().user, user(FIRST));
    assert_eq!(log_in(21, "second").unwrap().user, user(SECOND));
    assert_eq!(refused(log_in(22, "third")), ErrorCode::WrongCode);
}

#[test]
fn a_restricted_reply_reaches_the_one_whose_thread_it_is_in() {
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
