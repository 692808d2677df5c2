//! Tests of which writes a session repeats when their entries are missing.

use super::*;
use gaggle_protocol::model::posts::post::PostId;

/// Replicated writes can go missing in a restore, which is meant to undo all of them.
#[test]
fn a_write_is_not_repeated_once_a_later_one_has_shown_that_it_has_copies() {
    for (later, seq, held, repeated) in [("h3", 8, 8, 0), ("h3", 6, 7, 1), ("h4", 1, 7, 0), ("h4", 1, 6, 1)] {
        let mut rig = Rig::served(|config| config.via = Some(host("h3")));
        rig.call(1, post_body("a"));
        rig.call(2, post_body("b"));
        rig.respond(2, 1, token("h3", 7), Ok(written("h3", 7, 1)));
        rig.respond(2, 2, token("h3", held), Ok(written(later, seq, 2)));
        let lost = rig.session.seen.doubtful_in(&[(entry("h3", 1), entry("h3", 9))]);
        assert_eq!(lost.len(), repeated, "after {later} {seq}");
    }
}

#[test]
fn a_post_is_not_repeated_after_a_feed_reports_its_deletion() {
    for (author, repeated) in [(0, 0), (1, 1)] {
        let mut rig = Rig::served(|config| config.via = Some(host("h3")));
        let feed = FeedKey(9);
        rig.call(1, post_body("a"));
        rig.respond(2, 1, token("h3", 7), Ok(written("h3", 7, 1)));
        rig.input(want(feed, vector("h3", 7)));
        let post = PostId { author: gaggle_base::id::UserId([author; 16]), request: "a".parse().unwrap() };
        let items = vec![StreamEvent::Deleted { post, created: Hlc::ZERO, cursor: vector("h3", 8) }];
        let frame = FeedFrame::Events { events: items, cursor: vector("h3", 8), token: token("h3", 8) };
        rig.input(Input::FeedFrame { feed, stream: StreamId(1), frame });
        assert_eq!(rig.session.seen.doubtful_in(&[(entry("h3", 1), entry("h3", 9))]).len(), repeated);
    }
}

/// A feed does not report missing entries, so the session must find them with a request of its own.
#[test]
fn a_session_with_only_a_feed_detects_and_repeats_its_lost_post() {
    let mut rig = Rig::served(|config| config.via = Some(host("h3")));
    rig.input(want(FeedKey(9), VersionVector::new()));
    rig.call(1, post_body("a"));
    rig.respond(2, 1, token("h3", 7), Ok(written("h3", 7, 1)));
    // The feed may end before its connection does.
    rig.input(Input::FeedBroken { feed: FeedKey(9), stream: StreamId(1) });
    rig.frame(1, ServerFrame::Assigned(assignment(("W6", 2))));
    rig.input(Input::Connected { conn: ConnId(3) });
    assert!(rig.hello(3, "W6").contains(&ask(3, 1, token("h3", 7), RequestBody::PROBE)));
    let gaps = vec![(entry("h3", 7), entry("h3", 7))];
    let out = rig.respond(3, 1, token("h3", 6), Ok(Response::Missing { gaps: gaps.clone() }));
    let is_write = |output: &Output| {
        matches!(
            output,
            Output::Send { frame: ClientFrame::Request(Request { body: RequestBody::Execute { .. }, .. }), .. }
        )
    };
    assert!(out.contains(&Output::Notice(Notice::Missing { gaps })) && out.iter().any(is_write), "{out:?}");
}
