//! Calls to a process of the last release.

use super::*;

/// A session whose server, on connection 2, is of the last release.
fn with_old_server() -> Rig {
    let mut rig = Rig::new(|_| {});
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(assignment(("W5", 1)))));
    rig.input(Input::Connected { conn: ConnId(2) });
    let versions = Versions::upto(gaggle_base::capability::VERSION_OLDEST);
    rig.frame(2, ServerFrame::Hello { versions, process: id("W5"), host: host("h3") });
    rig
}

#[test]
fn a_command_that_it_would_serve_differently_is_not_sent() {
    let command = gaggle_protocol::model::requests::command::Action::Block("bob".into()).into();
    let outputs = with_old_server().call(1, RequestBody::Perform { id: "a".parse().unwrap(), command, ack: None });
    let [Output::Answer { result: Err(error), .. }] = &outputs[..] else { panic!("{outputs:?}") };
    assert!(format!("{error:?}").contains("NeedsUpgrade"), "{error:?}");
}
