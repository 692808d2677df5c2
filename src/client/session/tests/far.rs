//! Tests of how timeouts adapt to distant or overloaded servers.

use super::*;

/// Sends a post to a server that responds to both the post and its probe `ms` after the probe. Returns the notices and
/// dials that this causes. `numbers` holds the call's id and its request number.
fn post_with_latency(rig: &mut Rig, ms: u64, numbers: (u64, u64)) -> Outputs {
    let mut outputs = rig.call(numbers.0, post_body("a"));
    let asked = rig.ms + 150;
    while rig.session.poll_timeout().is_some_and(|due| due.as_micros() < (asked + ms) * 1_000) {
        outputs.extend(rig.due());
    }
    rig.ms = asked + ms;
    outputs.extend(rig.respond(2, numbers.1 + 1, SessionToken::default(), refused(ErrorCode::NotRegistered)));
    rig.respond(2, numbers.1, token("h3", numbers.0), Ok(written("h3", numbers.0, 2)));
    // The director responds to any assignment requests that were made meanwhile.
    for number in 2..10 {
        rig.respond(1, number, SessionToken::default(), Ok(Response::Assigned(assignment(("W5", 1)))));
    }
    outputs.retain(|output| matches!(output, Output::Notice(_) | Output::Dial { .. }));
    outputs
}

#[test]
fn a_server_that_is_far_away_is_suspected_once_and_then_waited_for() {
    let mut rig = Rig::served(|_| {});
    let first = post_with_latency(&mut rig, 400, (1, 1));
    assert!(first.contains(&Output::Notice(Notice::Reconnecting)), "so far it has answered at once: {first:?}");
    for turn in 1..10 {
        assert_eq!(post_with_latency(&mut rig, 400, (1 + turn, 1 + 2 * turn)), [], "in turn {turn}");
    }
    // Even a distant server is suspected eventually.
    rig.call(20, post_body("a"));
    let from = rig.ms;
    while !rig.due().contains(&Output::Notice(Notice::Reconnecting)) {}
    let waited = rig.ms - from;
    assert!((550..=1_000).contains(&waited), "{waited} ms");
    rig.respond(2, 22, SessionToken::default(), refused(ErrorCode::NotRegistered));
}

#[test]
fn an_overloaded_server_causes_no_further_handshakes_until_its_lag_is_forgotten() {
    let mut rig = Rig::served(|_| {});
    assert_ne!(post_with_latency(&mut rig, 1_500, (1, 1)), []);
    for turn in 1..5 {
        assert_eq!(post_with_latency(&mut rig, 1_500, (1 + turn, 1 + 2 * turn)), [], "in turn {turn}");
    }
    rig.ms += 10_000;
    assert!(post_with_latency(&mut rig, 1_500, (6, 11)).contains(&Output::Notice(Notice::Reconnecting)));
}

#[test]
fn fast_responses_shorten_the_timeout_again() {
    let mut rig = Rig::served(|_| {});
    post_with_latency(&mut rig, 400, (1, 1));
    post_with_latency(&mut rig, 400, (2, 3));
    for number in 5..45 {
        rig.call(number, post_body("a"));
        rig.ms += 5;
        rig.respond(2, number, token("h3", number), Ok(written("h3", number, 2)));
    }
    // A write that waits for replication does not raise the round-trip estimate.
    rig.call(45, post_body("a"));
    rig.ms += 140;
    rig.respond(2, 45, token("h3", 45), Ok(written("h3", 45, 1)));
    rig.call(46, post_body("a"));
    let from = rig.ms;
    while !rig.due().contains(&Output::Notice(Notice::Reconnecting)) {}
    assert_eq!(rig.ms - from, 300);
}

#[test]
fn a_far_server_that_the_director_does_not_reach_is_kept_as_long_as_it_answers() {
    let mut rig = Rig::served(|_| {});
    for turn in 0..5 {
        post_with_latency(&mut rig, 250, (1 + turn, 1 + 2 * turn));
    }
    rig.frame(1, ServerFrame::Assigned(cut_off()));
    assert_eq!(post_with_latency(&mut rig, 250, (6, 11)), []);
}

#[test]
fn a_server_whose_answer_is_arriving_is_not_silent() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    for _ in 0..40 {
        rig.ms += 100;
        assert_eq!(rig.input(Input::Receiving { conn: ConnId(2) }), []);
        assert!(rig.session.poll_timeout().unwrap().as_micros() > (rig.ms + 100) * 1_000);
    }
}

#[test]
fn a_client_begins_with_the_host_that_is_near_if_that_is_ready() {
    for (ready, server) in [(true, "W8"), (false, "W5")] {
        let mut rig = Rig::new(|config| config.near = Some(host("h4")));
        rig.input(Input::Start);
        rig.input(Input::Connected { conn: ConnId(1) });
        rig.hello(1, "M1");
        let mut view = assignment(("W5", 1));
        view.hosts[1].ready = ready;
        assert_eq!(rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(view))), [dial(2, server)]);
    }
}
