//! Tests of returning to the preferred host, h4, which is not ready at first.

use super::*;

fn all_ready() -> Assignment {
    assignment(("W5", 1))
}

fn h4_not_ready() -> Assignment {
    let mut assignment = all_ready();
    assignment.hosts[1].ready = false;
    assignment
}

/// A session away from h4: its director is M1 (connection 1), and its server is W5 (connection 2).
fn away() -> Rig {
    let mut rig = Rig::new(|config| config.near = Some(host("h4")));
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    assert_eq!(rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(h4_not_ready()))), [dial(2, "W5")]);
    greet(&mut rig, 2, "W5");
    rig
}

fn greet(rig: &mut Rig, conn: u64, process: &str) -> Outputs {
    rig.input(Input::Connected { conn: ConnId(conn) });
    rig.hello(conn, process)
}

/// Responds to the first request on a connection as a host does that holds the token. A gateway's key has no account.
fn pass(rig: &mut Rig, conn: u64) -> Outputs {
    rig.respond(conn, 1, SessionToken::default(), refused(ErrorCode::NotRegistered))
}

fn server(rig: &Rig) -> ProcessId {
    rig.session.served_by().unwrap().1
}

#[test]
fn a_session_returns_to_its_host_once_that_is_ready() {
    let mut rig = away();
    assert_eq!((rig.due(), rig.ms), (vec![], 1_000));
    assert_eq!(rig.frame(1, ServerFrame::Assigned(all_ready())), []);
    assert_eq!((rig.due(), server(&rig)), (vec![dial(3, "W8")], id("W5")));
    assert_eq!(greet(&mut rig, 3, "W8"), [ask(3, 1, SessionToken::default(), RequestBody::PROBE)]);
    assert_eq!((pass(&mut rig, 3), server(&rig)), (vec![close(2)], id("W8")));
    assert_eq!(rig.session.poll_timeout(), None);
}

#[test]
fn a_pending_write_is_not_sent_to_a_second_host() {
    let mut rig = away();
    rig.frame(1, ServerFrame::Assigned(all_ready()));
    rig.due();
    rig.call(1, post_body("a"));
    greet(&mut rig, 3, "W8");
    assert_eq!((pass(&mut rig, 3), server(&rig)), (vec![], id("W5")));
    rig.respond(2, 1, token("h3", 1), Ok(written("h3", 1, 2)));
    assert_eq!(rig.call(2, RequestBody::PROBE), [ask(3, 2, token("h3", 1), RequestBody::PROBE)]);
}

#[test]
fn a_session_stays_away_while_its_host_lacks_what_it_has_seen() {
    let mut rig = away();
    rig.call(1, post_body("a"));
    rig.respond(2, 1, token("h3", 1), Ok(written("h3", 1, 1)));
    rig.frame(1, ServerFrame::Assigned(all_ready()));
    rig.due();
    assert_eq!(greet(&mut rig, 3, "W8"), [ask(3, 1, token("h3", 1), RequestBody::PROBE)]);
    let missing = Ok(Response::Missing { gaps: vec![(entry("h3", 1), entry("h3", 1))] });
    for (number, result) in [(1, missing), (2, refused(ErrorCode::Behind))] {
        assert_eq!((rig.respond(3, number, SessionToken::default(), result), server(&rig)), (vec![], id("W5")));
        let again = std::iter::repeat_with(|| rig.due()).find(|out| !out.is_empty()).unwrap();
        assert_eq!(again, [ask(3, number + 1, token("h3", 1), RequestBody::PROBE)]);
    }
    rig.respond(3, 3, token("h3", 1), refused(ErrorCode::NotRegistered));
    assert_eq!(server(&rig), id("W8"));
}

#[test]
fn a_host_that_keeps_failing_is_tried_less_often() {
    let mut rig = away();
    let mut waits = Vec::new();
    for conn in (3..).step_by(2).take(8) {
        let left = rig.ms;
        rig.frame(1, ServerFrame::Assigned(all_ready()));
        assert_eq!(rig.due(), [dial(conn, "W8")]);
        waits.push((rig.ms - left) / 1_000);
        greet(&mut rig, conn, "W8");
        pass(&mut rig, conn);
        assert_eq!(rig.frame(1, ServerFrame::Assigned(h4_not_ready())), [dial(conn + 1, "W5")]);
        greet(&mut rig, conn + 1, "W5");
    }
    assert_eq!(waits, [1, 2, 4, 8, 16, 32, 64, 64]);
}

#[test]
fn overlapping_writes_do_not_keep_a_session_away() {
    let mut rig = away();
    rig.frame(1, ServerFrame::Assigned(all_ready()));
    rig.due();
    rig.call(1, post_body("a"));
    greet(&mut rig, 3, "W8");
    pass(&mut rig, 3);
    assert_eq!(rig.call(2, post_body("b")), []);
    let out = rig.respond(2, 1, token("h3", 1), Ok(written("h3", 1, 2)));
    assert_eq!(out.last(), Some(&ask(3, 2, token("h3", 1), post_body("b"))));
}
