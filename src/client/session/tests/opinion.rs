//! Tests of second opinions, which a session seeks because its director may be cut off from other hosts.

use super::*;

/// W5, which serves, is of the only host that its director reaches; W8 serves on a host that the director calls down.
fn served_by_a_host_cut_off(change: impl FnOnce(&mut SessionConfig)) -> Rig {
    let mut rig = Rig::served(change);
    assert_eq!(rig.frame(1, ServerFrame::Assigned(alone())), []);
    rig
}

/// The server responds to each call separately, after waiting for that call's token.
#[test]
fn calls_keep_their_order_though_something_is_missing() {
    let mut rig = Rig::served(|config| (config.via, config.token) = (Some(host("h3")), token("h3", 7)));
    let missing = || Ok(Response::Missing { gaps: vec![(entry("h3", 6), entry("h3", 7))] });
    rig.call(1, post_body("a"));
    rig.call(2, post_body("b"));
    let mut out = rig.respond(2, 1, token("h3", 5), missing());
    out.extend(rig.call(3, post_body("c")));
    out.extend(rig.respond(2, 2, token("h3", 5), missing()));
    let again = |(number, id)| ask(2, number, rig.session.token().clone(), post_body(id));
    assert_eq!(out[1..], [(3, "a"), (4, "b"), (5, "c")].map(again));
}

#[test]
fn no_call_passes_one_that_waits_for_a_second_opinion() {
    let mut rig = served_by_a_host_cut_off(|config| config.token = token("h4", 7));
    rig.call(1, post_body("a"));
    rig.respond(2, 1, token("h4", 5), Ok(Response::Missing { gaps: vec![(entry("h4", 6), entry("h4", 7))] }));
    assert_eq!(rig.call(2, post_body("b")), []);
}

fn alone() -> Assignment {
    let mut view = assignment(("W5", 1));
    view.hosts[1].serving = None;
    view.hosts[1].ready = false;
    view
}

fn full() -> Result<Response, Refusal> {
    refused(ErrorCode::DiskFull)
}

/// W8 returns an assignment on this connection, in which its own host is up and h3 is down.
fn w8_assigns(rig: &mut Rig, conn: u64) -> Outputs {
    let assign = ask(conn, 1, SessionToken::default(), RequestBody::Assign);
    assert_eq!(rig.input(Input::Connected { conn: ConnId(conn) }), [hello(conn), assign]);
    rig.hello(conn, "W8");
    let view = Assignment { director: Some(id("W8")), ..super::cut_off() };
    rig.respond(conn, 1, SessionToken::default(), Ok(Response::Assigned(view)))
}

#[test]
fn a_full_disk_fails_over_to_a_host_that_only_the_director_cannot_reach() {
    let mut rig = served_by_a_host_cut_off(|_| {});
    rig.call(1, post_body("a"));
    assert_eq!(rig.respond(2, 1, SessionToken::default(), full()), [dial(3, "W8")]);
    // The responsive server is kept until it rejects the call again. By then the session knows an alternative.
    assert_eq!(w8_assigns(&mut rig, 3), [close(1)]);
    assert_eq!(rig.due(), [ask(2, 2, SessionToken::default(), post_body("a"))]);
    let moved = Output::Notice(Notice::Moved { host: host("h4"), process: id("W8") });
    let out = rig.respond(2, 2, SessionToken::default(), full());
    assert_eq!(out, [moved, close(2), ask(3, 2, SessionToken::default(), post_body("a"))]);
}

#[test]
fn a_full_disk_fails_the_call_if_the_hosts_reported_down_are_unreachable() {
    let mut rig = served_by_a_host_cut_off(|_| {});
    rig.call(1, post_body("a"));
    assert_eq!(rig.respond(2, 1, SessionToken::default(), full()), [dial(3, "W8")]);
    rig.input(Input::ConnectFailed { conn: ConnId(3), trouble: trouble("silence") });
    let refusal = Refusal::new(ErrorCode::DiskFull, "no");
    let refused = Output::Answer { call: CallId(1), result: Err(ClientError::Refused(refusal.clone())) };
    let mut number = 1;
    let out = loop {
        if rig.due().is_empty() {
            continue;
        }
        number += 1;
        let out = rig.respond(2, number, SessionToken::default(), full());
        if !out.is_empty() {
            break out;
        }
    };
    assert_eq!(out, [refused]);
    assert!(rig.ms < 300, "failed after {} ms", rig.ms);
    // A host that was just asked is not asked again for a while.
    rig.call(2, post_body("b"));
    let refused = Output::Answer { call: CallId(2), result: Err(ClientError::Refused(refusal)) };
    assert_eq!(rig.respond(2, number + 1, SessionToken::default(), full()), [refused]);
}

#[test]
fn missing_entries_are_sought_at_hosts_reported_down() {
    let mut rig = served_by_a_host_cut_off(|config| config.token = token("h4", 7));
    rig.call(1, RequestBody::PROBE);
    let missing = || Ok(Response::Missing { gaps: vec![(entry("h4", 6), entry("h4", 7))] });
    assert_eq!(rig.respond(2, 1, token("h4", 5), missing()), [dial(3, "W8")]);
    w8_assigns(&mut rig, 3);
    assert_eq!(rig.due(), [ask(2, 2, token("h4", 7), RequestBody::PROBE)], "with the full token");
    let out = rig.respond(2, 2, token("h4", 5), missing());
    assert!(out.contains(&ask(3, 2, token("h4", 7), RequestBody::PROBE)), "{out:?}");
    assert!(!out.iter().any(|output| matches!(output, Output::Notice(Notice::Missing { .. }))), "{out:?}");
}

#[test]
fn a_session_without_a_server_asks_hosts_reported_down() {
    let mut rig = served_by_a_host_cut_off(|_| {});
    rig.call(1, post_body("a"));
    // The host has no primary any more, and its director knows of no other.
    let mut view = alone();
    view.hosts[0] = AssignedHost { serving: None, epoch: Epoch(2), ready: false, ..view.hosts[0].clone() };
    rig.frame(1, ServerFrame::Assigned(view));
    rig.frame(2, ServerFrame::Serving { serving: false, epoch: Epoch(2) });
    let mut dialed = Vec::new();
    while !dialed.contains(&id("W8")) {
        assert!(rig.ms < 1_000, "only {dialed:?} in {} ms", rig.ms);
        for output in rig.due() {
            assert!(!matches!(output, Output::Answer { .. }), "{output:?}");
            if let Output::Dial { process, .. } = output {
                dialed.push(process);
            }
        }
    }
}

#[test]
fn a_feeds_server_is_probed_as_soon_as_its_host_is_reported_down() {
    let mut rig = Rig::served(|_| {});
    rig.input(want(FeedKey(9), VersionVector::new()));
    let alive = ask(2, 1, SessionToken::default(), RequestBody::PROBE);
    assert_eq!(rig.frame(1, ServerFrame::Assigned(super::cut_off())), [alive]);
    let out = rig.due();
    assert_eq!((rig.ms, out.contains(&dial(3, "W8"))), (150, true), "{out:?}");
}

/// A new session whose director, W5, reaches only its own host out of three, and does not list h1 at all.
fn with_minority_director() -> Rig {
    let mut rig = Rig::new(|config| {
        config.servers.retain(|(process, _)| *process != id("W6"));
        config.director = Some(id("W5"));
    });
    assert_eq!(rig.input(Input::Start), [dial(1, "W5")]);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "W5");
    assert_eq!(rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(alone()))), [dial(2, "M1")]);
    assert_eq!(rig.call(1, post_body("a")), []);
    assert_eq!(rig.call(2, RequestBody::Status), []);
    rig
}

#[test]
fn a_new_session_prefers_a_director_that_reaches_more_hosts() {
    let mut rig = with_minority_director();
    let assign = ask(2, 1, SessionToken::default(), RequestBody::Assign);
    assert_eq!(rig.input(Input::Connected { conn: ConnId(2) }), [hello(2), assign]);
    assert_eq!(rig.hello(2, "M1"), []);
    let mut view = super::cut_off();
    view.hosts.insert(0, assigned_host("h1", "M1", 1));
    let out = rig.respond(2, 1, SessionToken::default(), Ok(Response::Assigned(view)));
    let asked = [(2, post_body("a")), (3, RequestBody::Status)];
    let asked = asked.map(|(number, body)| ask(2, number, SessionToken::default(), body));
    assert_eq!(out, [vec![close(1)], asked.to_vec()].concat());
}

#[test]
fn a_second_opinion_that_reaches_no_more_hosts_is_ignored() {
    let mut rig = with_minority_director();
    rig.input(Input::Connected { conn: ConnId(2) });
    rig.hello(2, "M1");
    // M1 has just started, and knows no host yet.
    let view = Assignment { director: Some(id("M1")), hosts: Vec::new() };
    let out = rig.respond(2, 1, SessionToken::default(), Ok(Response::Assigned(view)));
    assert_eq!(out, [dial(3, "W8"), close(2)]);
    let gone = rig.input(Input::ConnectFailed { conn: ConnId(3), trouble: trouble("silence") });
    assert_eq!(gone, []);
    let post = ask(1, 2, SessionToken::default(), post_body("a"));
    while !rig.due().contains(&post) {}
    assert_eq!(rig.ms, 100);
}

#[test]
fn a_new_session_does_not_wait_long_for_hosts_that_are_down() {
    let mut rig = with_minority_director();
    let post = ask(1, 2, SessionToken::default(), post_body("a"));
    while !rig.due().contains(&post) {}
    assert_eq!(rig.ms, 150);
}
