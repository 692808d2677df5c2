//! Tests of finding a director, and of keeping one that will push changes.

use super::*;

#[test]
fn the_last_director_is_asked_first_and_further_attempts_are_staggered() {
    let mut rig = Rig::new(|config| config.director = Some(id("W8")));
    assert_eq!(rig.input(Input::Start), [dial(1, "W8")]);
    assert_eq!(rig.due(), [dial(2, "M1")]);
    assert_eq!(rig.ms, 30);
    // A failure starts the next attempt at once.
    let failed = Input::ConnectFailed { conn: ConnId(1), trouble: trouble("gone") };
    assert_eq!(rig.input(failed), [dial(3, "W5")]);
    rig.input(Input::Connected { conn: ConnId(2) });
    rig.hello(2, "M1");
    // The first response wins, and the pending connection to W5 is reused for the server.
    let out = rig.respond(2, 1, SessionToken::default(), Ok(Response::Assigned(assignment(("W5", 1)))));
    assert_eq!(out, []);
    assert_eq!(rig.input(Input::Connected { conn: ConnId(3) }), [hello(3)]);
    rig.hello(3, "W5");
    assert_eq!(rig.session.served_by(), Some((host("h3"), id("W5"))));
}

#[test]
fn a_wrong_advertised_address_falls_back_to_the_configured_one() {
    let mut rig = Rig::new(|config| config.via = Some(host("h3")));
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    let mut wrong = assignment(("W5", 1));
    wrong.hosts[0].processes[0].addr = addr(99);
    let advertised = || Ok(Response::Assigned(wrong.clone()));
    let to = |addr, conn| Output::Dial { conn: ConnId(conn), process: id("W5"), addr };
    assert_eq!(rig.respond(1, 1, SessionToken::default(), advertised()), [to(addr(99), 2)]);
    let failed = |conn| Input::ConnectFailed { conn: ConnId(conn), trouble: trouble("nobody is there") };
    let mut out = rig.input(failed(2));
    // The director advertises the same wrong address again.
    out.extend(rig.respond(1, 2, SessionToken::default(), advertised()));
    while out.iter().all(|output| !matches!(output, Output::Dial { process, .. } if *process == id("W5"))) {
        out = rig.due();
    }
    assert!(
        out.iter().any(|output| matches!(output, Output::Dial { addr, .. } if *addr == address_of("W5"))),
        "{out:?}"
    );
}

/// Machines in a cloud know only their private addresses, while clients use the public ones.
#[test]
fn a_client_on_another_network_keeps_its_configured_addresses() {
    let public = |port| SocketAddr::from(([192, 0, 2, 1], port));
    let mut rig = Rig::new(|config| config.servers.iter_mut().for_each(|(_, addr)| *addr = public(addr.port())));
    let to_w5 = |conn, addr| Output::Dial { conn: ConnId(conn), process: id("W5"), addr };
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    let mut advertised = assignment(("W5", 1));
    advertised.hosts.push(assigned_host("h1", "M1", 1));
    let out = rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(advertised.clone())));
    assert_eq!(out, [to_w5(2, public(5))]);
    // The advertised address is the fallback if the configured one fails.
    rig.frame(1, ServerFrame::Assigned(advertised));
    let mut out = rig.input(Input::ConnectFailed { conn: ConnId(2), trouble: trouble("nobody is there") });
    while !out.iter().any(|output| matches!(output, Output::Dial { process, .. } if *process == id("W5"))) {
        out = rig.due();
    }
    assert!(
        out.iter().any(|output| matches!(output, Output::Dial { addr, .. } if *addr == address_of("W5"))),
        "{out:?}"
    );
}

#[test]
fn one_connection_serves_both_if_the_asked_process_is_the_assigned_one() {
    let mut rig = Rig::new(|config| config.director = Some(id("W5")));
    assert_eq!(rig.input(Input::Start), [dial(1, "W5")]);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "W5");
    rig.call(1, post_body("a"));
    let out = rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(assignment(("W5", 1)))));
    assert_eq!(out, [ask(1, 2, SessionToken::default(), post_body("a"))]);
}

#[test]
fn the_session_moves_to_a_new_director_that_the_server_reports() {
    let mut rig = Rig::served(|_| {});
    // M1 has died. Its connection is idle, so the session would not notice that by itself.
    let advertised = |director: &str| {
        let assignment = Assignment { director: Some(id(director)), ..assignment(("W5", 1)) };
        ServerFrame::Assigned(assignment)
    };
    assert_eq!(rig.frame(2, advertised("M1")), []);
    assert_eq!(rig.frame(2, advertised("W6")), [dial(3, "W6"), close(1)]);
    rig.input(Input::Connected { conn: ConnId(3) });
    rig.hello(3, "W6");
    rig.respond(3, 1, SessionToken::default(), Ok(Response::Assigned(assignment(("W5", 1)))));
    // The director that this report replaces is not the session's, so no search starts.
    assert_eq!(rig.frame(2, advertised("W8")), []);
}

#[test]
fn the_elected_director_replaces_one_that_responded_first() {
    let mut rig = Rig::new(|_| {});
    assert_eq!(rig.input(Input::Start), [dial(1, "M1")]);
    assert_eq!(rig.due(), [dial(2, "W5")]);
    rig.input(Input::Connected { conn: ConnId(2) });
    rig.hello(2, "W5");
    // The connection to M1, the elected director, is still pending. W5's assignment is enough to proceed.
    let assigned = || Ok(Response::Assigned(assignment(("W6", 1))));
    assert_eq!(rig.respond(2, 1, SessionToken::default(), assigned()), [dial(3, "W6")]);
    let greeted = rig.input(Input::Connected { conn: ConnId(1) });
    assert_eq!(greeted, [hello(1), ask(1, 1, SessionToken::default(), RequestBody::Assign)]);
    assert_eq!(rig.hello(1, "M1"), []);
    assert_eq!(rig.respond(1, 1, SessionToken::default(), assigned()), [close(2)]);
}

#[test]
fn a_director_on_the_servers_host_is_replaced_by_one_elsewhere() {
    let mut rig = Rig::new(|config| {
        config.standby = Standby::Next;
        config.director = Some(id("W6"));
    });
    let directed = |assignment: Assignment| Assignment { director: Some(id("W6")), ..assignment };
    let assigned = || Ok(Response::Assigned(directed(assignment(("W5", 1)))));
    assert_eq!(rig.input(Input::Start), [dial(1, "W6")]);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "W6");
    assert_eq!(rig.respond(1, 1, SessionToken::default(), assigned()), [dial(2, "W5")]);
    rig.input(Input::Connected { conn: ConnId(2) });
    assert_eq!(rig.hello(2, "W5"), [dial(3, "W8")]);
    let greeted = rig.input(Input::Connected { conn: ConnId(3) });
    assert_eq!(greeted, [hello(3), ask(3, 1, SessionToken::default(), RequestBody::Assign)]);
    rig.hello(3, "W8");
    assert_eq!(rig.respond(3, 1, SessionToken::default(), assigned()), [], "W6 is kept: it stands by");
    // The whole host dies.
    rig.call(1, post_body("a"));
    rig.ms += 150;
    rig.due();
    let mut down = assignment(("W5", 1));
    down.hosts[0].serving = None;
    down.hosts[0].ready = false;
    let out = rig.frame(3, ServerFrame::Assigned(down));
    assert!(out.contains(&ask(3, 2, SessionToken::default(), post_body("a"))), "{out:?}");
}

#[test]
fn a_standby_is_kept_while_a_sibling_that_was_down_is_tried_again() {
    let mut rig = Rig::served(|config| config.standby = Standby::Next);
    let fail = |rig: &mut Rig, conn| rig.input(Input::ConnectFailed { conn: ConnId(conn), trouble: trouble("down") });
    assert_eq!(fail(&mut rig, 3), [dial(4, "W8")]);
    rig.input(Input::Connected { conn: ConnId(4) });
    rig.hello(4, "W8");
    assert_eq!(rig.due(), [dial(5, "W6")]);
    assert_eq!(fail(&mut rig, 5), [], "W8 needs no new handshake");
    assert_eq!(rig.due(), [dial(6, "W6")]);
    rig.input(Input::Connected { conn: ConnId(6) });
    assert_eq!(rig.hello(6, "W6"), [close(4)]);
}

#[test]
fn a_process_with_the_wrong_name_is_disconnected() {
    let mut rig = Rig::new(|_| {});
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    assert_eq!(rig.hello(1, "W5"), [close(1), dial(2, "W5")]);
}

#[test]
fn a_new_round_starts_after_all_attempts_have_failed() {
    let mut rig = Rig::new(|_| {});
    rig.input(Input::Start);
    for conn in 1..=4 {
        rig.input(Input::ConnectFailed { conn: ConnId(conn), trouble: trouble("silence") });
    }
    let mut again = Vec::new();
    while again.is_empty() {
        again = rig.due();
    }
    assert_eq!((again, rig.ms), (vec![dial(5, "M1")], 200));
}

/// A process that has too many clients says so after the handshake.
#[test]
fn a_server_that_hangs_up_before_it_greets_gives_way_to_another_host() {
    let mut rig = Rig::new(|_| {});
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    let assigned = Ok(Response::Assigned(assignment(("W5", 1))));
    assert_eq!(rig.respond(1, 1, SessionToken::default(), assigned), [dial(2, "W5")]);
    rig.input(Input::Connected { conn: ConnId(2) });
    assert_eq!(rig.input(Input::Disconnected { conn: ConnId(2), trouble: trouble("busy") }), [dial(3, "W8")]);
}

/// The host whose key is known is down, and the others were replaced.
#[test]
fn a_wrong_key_is_reported_despite_later_network_failures() {
    let error_after = |kinds: fn(ProcessId, u64) -> TroubleKind| {
        let mut rig = Rig::new(|_| {});
        let mut out = rig.input(Input::Start);
        out.extend(rig.call(1, post_body("a")));
        loop {
            match out.pop() {
                Some(Output::Answer { result, .. }) => return result.unwrap_err(),
                Some(Output::Dial { conn, process, .. }) => {
                    let trouble = Trouble { kind: kinds(process, rig.ms), why: String::new() };
                    out.extend(rig.input(Input::ConnectFailed { conn, trouble }));
                }
                Some(_) => {}
                None => out = rig.due(),
            }
        }
    };
    let wrong =
        error_after(|process, _| if process == id("M1") { TroubleKind::Identity } else { TroubleKind::Network });
    assert!(matches!(&wrong, ClientError::Unreachable { why } if why.contains("M1.pub")), "{wrong:?}");
    let past = error_after(|_, ms| if ms == 0 { TroubleKind::Identity } else { TroubleKind::Network });
    assert!(matches!(&past, ClientError::Unreachable { why } if !why.contains(".pub")), "{past:?}");
}

#[test]
fn a_process_that_is_asked_by_name_is_named_if_it_is_silent() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, RequestBody::Drain { process: id("W8") });
    rig.ms = 5_000;
    let mut out = Vec::new();
    rig.session.handle_timeout(rig.now(), &mut out);
    let silent = ClientError::Unreachable { why: "W8 does not respond".to_owned() };
    assert!(out.contains(&Output::Answer { call: CallId(1), result: Err(silent) }), "{out:?}");
}
