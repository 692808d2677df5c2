//! Tests of feeds across failovers.

use super::*;
use gaggle_base::time::Wall;
use gaggle_protocol::model::requests::response::{Notification, NotificationKind};

#[test]
fn a_feed_that_waits_for_capacity_causes_one_notice() {
    let mut rig = Rig::served(|_| {});
    let feed = FeedKey(9);
    let mut emitted = Vec::new();
    rig.input(want(feed, vector("h3", 1)));
    for stream in 1..=5 {
        let frame = FeedFrame::Ended(Refusal::new(ErrorCode::Busy, "too many"));
        emitted.extend(rig.input(Input::FeedFrame { feed, stream: StreamId(stream), frame }));
        while !rig.due().iter().any(|output| matches!(output, Output::OpenFeed { .. })) {}
    }
    emitted.retain(|output| matches!(output, Output::Notice(_)));
    assert_eq!(emitted, [Output::Notice(Notice::FeedWaits { why: "too many".into() })]);
}

#[test]
fn a_feed_resumes_at_its_cursor_without_duplicates() {
    let mut rig = Rig::served(|_| {});
    let feed = FeedKey(9);
    let since = vector("h3", 1);
    let out = rig.input(want(feed, since.clone()));
    assert_eq!(out, [follow(2, 9, 1, SessionToken::default(), since)]);
    let frame = items(vec![shown("h3", 2, "p"), shown("h3", 3, "q")], vector("h3", 4));
    let out = rig.input(Input::FeedFrame { feed, stream: StreamId(1), frame });
    let posts = vec![shown("h3", 2, "p"), shown("h3", 3, "q")];
    assert_eq!(out, [Output::FeedItems { feed, items: news(posts), cursor: vector("h3", 4) }]);
    // The primary changes, and the feed moves to the new one.
    rig.frame(1, ServerFrame::Assigned(assignment(("W6", 2))));
    rig.input(Input::Connected { conn: ConnId(3) });
    let seen = SessionToken { vector: vector("h3", 4), hlc: Hlc::ZERO };
    let moved = Output::Notice(Notice::Moved { host: host("h3"), process: id("W6") });
    let closed = Output::CloseFeed { feed, stream: StreamId(1) };
    assert_eq!(
        rig.hello(3, "W6"),
        [moved, closed, close(2), follow(3, 9, 2, seen.clone(), vector("h3", 4)), ask(3, 1, seen, RequestBody::PROBE)]
    );
    // Late frames of the old stream are ignored. The new stream's duplicates are dropped, including a post that comes
    // under a second entry because its write was repeated.
    let late = items(vec![shown("h3", 5, "r")], vector("h3", 5));
    assert_eq!(rig.input(Input::FeedFrame { feed, stream: StreamId(1), frame: late }), []);
    let posts = vec![shown("h3", 3, "q"), shown("h3", 5, "r"), shown("h3", 6, "p")];
    let frame = items(posts, vector("h3", 6));
    let out = rig.input(Input::FeedFrame { feed, stream: StreamId(2), frame });
    let posts = vec![shown("h3", 5, "r")];
    assert_eq!(out, [Output::FeedItems { feed, items: news(posts), cursor: vector("h3", 6) }]);
}

#[test]
fn a_feeds_silent_server_is_probed_though_nothing_is_asked() {
    let mut rig = Rig::served(|_| {});
    rig.input(want(FeedKey(9), VersionVector::new()));
    assert_eq!(rig.due(), [ask(2, 1, SessionToken::default(), RequestBody::PROBE)]);
    assert_eq!(rig.ms, 1_000);
    rig.due();
    assert_eq!(rig.due().first(), Some(&Output::Notice(Notice::Reconnecting)));
    assert_eq!(rig.ms, 1_300);
}

/// A host may deliver a delete and die before replicating it. The author's client then repeats it at another host.
#[test]
fn a_delete_that_is_repeated_at_another_host_is_delivered_once() {
    let mut rig = Rig::served(|_| {});
    let feed = FeedKey(9);
    rig.input(want(feed, vector("h3", 1)));
    let gone = |seq| {
        let post = shown("h3", 2, "p").post_id();
        let cursor = vector("h3", seq);
        vec![StreamEvent::Deleted { post, created: Hlc(2), cursor }]
    };
    // The same server sends a second delete only if operators have restored the post meanwhile.
    for (stream, seq, emitted) in [(1, 3, gone(3)), (2, 4, Vec::new()), (2, 5, gone(5)), (3, 6, gone(6))] {
        if seq == 4 {
            rig.input(Input::Disconnected { conn: ConnId(2), trouble: trouble("gone") });
            rig.input(Input::Connected { conn: ConnId(3) });
            rig.hello(3, "W8");
        } else if seq == 6 {
            rig.input(Input::FeedBroken { feed, stream: StreamId(2) });
            rig.ms += 100;
            rig.session.handle_timeout(rig.now(), &mut Vec::new());
        }
        let token = SessionToken { vector: vector("h3", seq), hlc: Hlc::ZERO };
        let frame = FeedFrame::Events { events: gone(seq), cursor: vector("h3", seq), token };
        let out = rig.input(Input::FeedFrame { feed, stream: StreamId(stream), frame });
        assert_eq!(out, [Output::FeedItems { feed, items: emitted, cursor: vector("h3", seq) }]);
    }
}

/// A follow that is undone and made again reappears among the notifications. If the feed dropped it, it would be taken
/// for read there.
#[test]
fn an_action_that_is_repeated_much_later_notifies_again() {
    check_repeats(NotificationKind::Follow, &[(2, 100, 1), (3, 101, 0), (4, 200, 1)]);
}

/// A rejected account may ask again, but cannot flood its target by asking in a loop.
#[test]
fn a_follow_request_notifies_three_times_in_a_row_at_most() {
    let rows = [(2, 100, 1), (3, 101, 1), (4, 102, 1), (5, 103, 0), (6, 104, 0), (7, 200, 1), (8, 201, 1)];
    check_repeats(NotificationKind::FollowRequest, &rows);
}

/// Each row has a notification's sequence number and time, and how many events the feed delivers for it.
fn check_repeats(kind: NotificationKind, rows: &[(u64, u64, usize)]) {
    let mut rig = Rig::served(|_| {});
    let feed = FeedKey(9);
    rig.input(want(feed, vector("h3", 1)));
    for (seq, seconds, count) in rows.iter().copied() {
        let timestamp = Timestamp { hlc: Hlc::at(Wall(seconds * 1_000_000)), ..shown("h3", 2, "p").timestamp };
        let joined = Notification::from_parts(kind, "bob".into(), timestamp);
        let items = vec![StreamEvent::Notification { notification: joined, cursor: vector("h3", seq) }];
        let token = SessionToken { vector: vector("h3", seq), hlc: Hlc::ZERO };
        let frame = FeedFrame::Events { events: items.clone(), cursor: vector("h3", seq), token };
        let out = rig.input(Input::FeedFrame { feed, stream: StreamId(1), frame });
        let items = items.into_iter().take(count).collect();
        assert_eq!(out, [Output::FeedItems { feed, items, cursor: vector("h3", seq) }]);
    }
}

/// After a partition, a post and its edits arrive together, each with the newest text.
#[test]
fn each_version_of_a_post_is_delivered_once() {
    let mut rig = Rig::served(|_| {});
    let feed = FeedKey(9);
    let cursor = vector("h3", 5);
    rig.input(want(feed, vector("h3", 1)));
    let edited = |at| {
        let mut post = shown("h3", 2, "p");
        post.details.edited = Some(Hlc(at));
        post
    };
    let [post, same, later] =
        [StreamEvent::Post(edited(4)), StreamEvent::Edited(edited(4)), StreamEvent::Edited(edited(5))];
    let items = vec![post.clone(), same, later.clone(), later.clone()];
    let token = SessionToken::default();
    let frame = FeedFrame::Events { events: items, cursor: cursor.clone(), token };
    let out = rig.input(Input::FeedFrame { feed, stream: StreamId(1), frame });
    assert_eq!(out, [Output::FeedItems { feed, items: vec![post, later], cursor }]);
}

#[test]
fn many_feeds_reopen_in_batches() {
    let opened = |out: &[Output]| out.iter().filter(|one| matches!(one, Output::OpenFeed { .. })).count();
    let mut rig = Rig::served(|_| {});
    (0..70).for_each(|feed| assert_eq!(opened(&rig.input(want(FeedKey(feed), vector("h3", 1)))), 1));
    rig.frame(1, ServerFrame::Assigned(assignment(("W6", 2))));
    rig.input(Input::Connected { conn: ConnId(3) });
    let start = rig.ms;
    let mut batches = vec![opened(&rig.hello(3, "W6"))];
    while batches.len() < 3 {
        batches.extend(Some(opened(&rig.due())).filter(|count| *count > 0));
    }
    assert_eq!((batches, rig.ms - start), (vec![32, 32, 6], 50));
}
