//! A version 2 call to a process that knows only the version 1 protocol.

use super::*;
use gaggle_protocol::model::posts::post::{AUDIENCES_SINCE, NewPost, Visibility};
use gaggle_protocol::model::requests::operation::Operation;

/// A session whose server, on connection 2, is of the release before audiences.
fn with_old_server() -> Rig {
    let mut rig = Rig::new(|_| {});
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(assignment(("W5", 1)))));
    rig.input(Input::Connected { conn: ConnId(2) });
    let versions = Versions::upto(AUDIENCES_SINCE - 1);
    rig.frame(2, ServerFrame::Hello { versions, process: id("W5"), host: host("h3") });
    rig
}

fn execute(visibility: Visibility) -> RequestBody {
    let post = NewPost { visibility: Some(visibility), ..NewPost::new("hello".parse().unwrap()) };
    RequestBody::Execute { id: "a".parse().unwrap(), op: Operation::Post(post), ack: None }
}

#[test]
fn a_public_post_is_sent_in_version_1() {
    let sent = with_old_server().call(1, execute(Visibility::Public));
    assert_eq!(sent, [ask(2, 1, SessionToken::default(), post_body("a"))]);
}

#[test]
fn a_restricted_post_is_never_sent_as_a_public_one() {
    for visibility in [Visibility::Private, Visibility::Direct] {
        let outputs = with_old_server().call(1, execute(visibility));
        let [Output::Answer { result: Err(error), .. }] = &outputs[..] else { panic!("{outputs:?}") };
        assert!(format!("{error:?}").contains("NeedsUpgrade"), "{error:?}");
    }
}
