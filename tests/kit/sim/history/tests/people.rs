//! Tests of the checks on one user's responses and streams (P2, P3, P4 and P8).

use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::requests::response::PostView;

use super::super::Session;
use super::*;

/// User 1 follows user 0, who then posts "a". User 1 has seen the post in a timeline.
fn joined_and_shown() -> (Script, PostView) {
    let mut script = Script::new();
    script.write(1, "join", UserOp::Join(0), 1);
    let entry = script.write(0, "a", post("a"), 2);
    let shown = script.shown(0, &entry);
    assert_eq!(script.timeline(1, vec![shown.clone()], 2), Ok(()));
    (script, shown)
}

#[test]
fn p2_a_request_tried_twice_has_one_post() {
    let (mut good, a) = joined_and_shown();
    assert_eq!(good.timeline(1, vec![a], 2), Ok(()));
    let (mut bad, a) = joined_and_shown();
    assert_eq!(broken(bad.timeline(1, vec![a.clone(), a], 2)), Some(Guarantee::P2));
}

#[test]
fn p3_users_read_their_own_writes() {
    let broken_by = |shown: bool| {
        let mut script = Script::new();
        let entry = script.write(0, "a", post("a"), 1);
        let posts = if shown { vec![script.shown(0, &entry)] } else { Vec::new() };
        broken(script.timeline(0, posts, 1))
    };
    assert_eq!(broken_by(true), None);
    assert_eq!(broken_by(false), Some(Guarantee::P3(Session::ReadYourWrites)));
}

#[test]
fn p3_a_deleted_post_does_not_reappear_for_its_author() {
    let broken_by = |deletes: bool| {
        let mut script = Script::new();
        let entry = script.write(0, "a", post("a"), 1);
        if deletes {
            script.write(0, "delete", UserOp::Delete("a".parse().unwrap()), 2);
        }
        let shown = script.shown(0, &entry);
        broken(script.timeline(0, vec![shown], 2))
    };
    assert_eq!(broken_by(false), None);
    assert_eq!(broken_by(true), Some(Guarantee::P3(Session::ReadYourWrites)));
}

#[test]
fn p3_a_token_holds_what_its_owner_wrote() {
    let broken_by = |upto: u64| {
        let mut script = Script::new();
        let asked = script.call(0, "a", post("a"));
        let entry = script.entry(0, &asked, 2);
        script.history.people[0].token.vector.merge(&vector(upto));
        let written = script.written(0, &entry);
        broken(script.history.on_written(0, &asked, &written))
    };
    assert_eq!(broken_by(2), None);
    assert_eq!(broken_by(1), Some(Guarantee::P3(Session::ReadYourWrites)));
}

#[test]
fn p3_an_unfollow_sees_the_earlier_follow() {
    let broken_by = |joins: bool| {
        let mut script = Script::new();
        if joins {
            script.write(1, "join", UserOp::Join(0), 1);
        }
        let asked = script.call(1, "leave", UserOp::Leave(0));
        broken(script.history.on_refused(1, &asked, &Refusal::new(ErrorCode::NotJoined, "not joined")))
    };
    assert_eq!(broken_by(false), None);
    assert_eq!(broken_by(true), Some(Guarantee::P3(Session::ReadYourWrites)));
}

#[test]
fn p3_a_seen_post_stays_in_the_timeline() {
    let (mut good, a) = joined_and_shown();
    assert_eq!(good.timeline(1, vec![a], 2), Ok(()));
    let (mut bad, _) = joined_and_shown();
    assert_eq!(broken(bad.timeline(1, Vec::new(), 2)), Some(Guarantee::P3(Session::MonotonicReads)));
    // After an unfollow, the author's posts may disappear.
    let (mut left, _) = joined_and_shown();
    left.write(1, "leave", UserOp::Leave(0), 3);
    assert_eq!(left.timeline(1, Vec::new(), 3), Ok(()));
}

#[test]
fn p3_a_token_holds_what_its_owner_is_shown() {
    let broken_by = |upto: u64| {
        let mut script = Script::new();
        script.write(1, "join", UserOp::Join(0), 1);
        let entry = script.write(0, "a", post("a"), 2);
        let shown = script.shown(0, &entry);
        broken(script.timeline(1, vec![shown], upto))
    };
    assert_eq!(broken_by(2), None);
    assert_eq!(broken_by(1), Some(Guarantee::P3(Session::MonotonicReads)));
}

#[test]
fn p3_a_write_is_ordered_after_earlier_writes() {
    let broken_by = |hlc: u64| {
        let mut script = Script::new();
        let first = script.write(0, "a", post("a"), 1);
        assert_eq!(first.hlc, Hlc(1));
        let asked = script.call(0, "b", post("b"));
        let second = Entry { hlc: Hlc(hlc), ..script.entry(0, &asked, 2) };
        broken(script.acknowledge(0, &asked, &second))
    };
    assert_eq!(broken_by(2), None);
    assert_eq!(broken_by(1), Some(Guarantee::P3(Session::MonotonicWrites)));
}

#[test]
fn p3_no_host_holds_the_second_post_without_the_first() {
    let mut script = Script::new();
    let first = script.write(0, "a", post("a"), 1);
    let asked = script.call(0, "b", post("b"));
    let second = script.entry(0, &asked, 2);
    script.history.hosts.push(Facts::default());
    script.history.hosts.push(Facts::default());
    assert_eq!(script.commit(2, &[first, second.clone()]), Ok(()));
    assert_eq!(broken(script.commit(3, &[second])), Some(Guarantee::P3(Session::MonotonicWrites)));
}

#[test]
fn p3_a_write_is_ordered_after_earlier_reads() {
    let broken_by = |hlc: u64| {
        let (mut script, a) = joined_and_shown();
        assert_eq!(a.timestamp.hlc, Hlc(2));
        let asked = script.call(1, "b", post("b re:a"));
        let answer = Entry { hlc: Hlc(hlc), ..script.entry(1, &asked, 3) };
        broken(script.acknowledge(1, &asked, &answer))
    };
    assert_eq!(broken_by(3), None);
    assert_eq!(broken_by(2), Some(Guarantee::P3(Session::WritesFollowReads)));
}

/// User 1 follows user 0, who posts "a" and replies to it with "b". Both hosts hold both posts.
fn post_and_reply() -> (Script, PostView, PostView) {
    let mut script = Script::new();
    script.write(1, "join", UserOp::Join(0), 1);
    let a = script.write(0, "a", post("a"), 2);
    let b = script.write(0, "b", post("b re:a"), 3);
    let a = script.shown(0, &a);
    let b = script.shown(0, &b);
    (script, a, b)
}

#[test]
fn p4_a_timeline_with_a_reply_contains_its_parent() {
    let (mut good, a, b) = post_and_reply();
    assert_eq!(good.timeline(1, vec![a, b], 3), Ok(()));
    let (mut bad, _, b) = post_and_reply();
    assert_eq!(broken(bad.timeline(1, vec![b], 3)), Some(Guarantee::P4));
}

#[test]
fn p4_a_stream_delivers_the_parent_before_the_reply() {
    let (mut good, a, b) = post_and_reply();
    good.history.on_feed_begun(1, &[], &vector(1));
    assert_eq!(good.deliver(1, &[a, b], 3), Ok(()));
    let (mut bad, a, b) = post_and_reply();
    bad.history.on_feed_begun(1, &[], &vector(1));
    assert_eq!(broken(bad.deliver(1, &[b, a], 3)), Some(Guarantee::P4));
}

#[test]
fn p4_a_host_with_a_reply_holds_its_parent() {
    let mut script = Script::new();
    let a = script.write(0, "a", post("a"), 1);
    let asked = script.call(1, "b", post("b re:a"));
    let b = script.entry(1, &asked, 2);
    script.history.hosts.push(Facts::default());
    script.history.hosts.push(Facts::default());
    assert_eq!(script.commit(2, &[a, b.clone()]), Ok(()));
    assert_eq!(broken(script.commit(3, &[b])), Some(Guarantee::P4));
}

#[test]
fn p8_a_stream_delivers_each_post_once() {
    let (mut good, a, b) = post_and_reply();
    good.history.on_feed_begun(1, &[], &vector(1));
    assert_eq!(good.deliver(1, &[a], 2), Ok(()));
    assert_eq!(good.deliver(1, &[b], 3), Ok(()));
    let (mut bad, a, b) = post_and_reply();
    bad.history.on_feed_begun(1, &[], &vector(1));
    assert_eq!(bad.deliver(1, std::slice::from_ref(&a), 2), Ok(()));
    assert_eq!(broken(bad.deliver(1, &[a, b], 3)), Some(Guarantee::P8));
}

#[test]
fn p8_a_stream_does_not_repeat_the_initial_timeline() {
    let (mut bad, a, _) = post_and_reply();
    bad.history.on_feed_begun(1, std::slice::from_ref(&a), &vector(2));
    assert_eq!(broken(bad.deliver(1, &[a], 2)), Some(Guarantee::P8));
}

#[test]
fn p8_a_stream_cursor_never_moves_back() {
    let (mut bad, a, b) = post_and_reply();
    bad.history.on_feed_begun(1, &[], &vector(1));
    assert_eq!(bad.deliver(1, &[a, b], 3), Ok(()));
    assert_eq!(broken(bad.deliver(1, &[], 2)), Some(Guarantee::P8));
}

#[test]
fn p8_users_get_only_errors_that_their_requests_justify() {
    let broken_by = |code: ErrorCode| {
        let mut script = Script::new();
        script.write(1, "join", UserOp::Join(0), 1);
        let asked = script.call(1, "again", UserOp::Join(0));
        broken(script.history.on_refused(1, &asked, &Refusal::new(code, "no")))
    };
    assert_eq!(broken_by(ErrorCode::AlreadyJoined), None);
    for code in [ErrorCode::BadRequest, ErrorCode::NotLoggedIn, ErrorCode::TooOld, ErrorCode::IdReused] {
        assert_eq!(broken_by(code), Some(Guarantee::P8), "{code:?}");
    }
}

/// A history in which user 0 has written `count` posts.
fn posted(count: u64) -> (Script, Vec<PostView>) {
    let mut script = Script::new();
    let posts = (1..=count).map(|seq| {
        let entry = script.write(0, &format!("p{seq}"), post("a"), seq);
        PostView { cursor: vector(seq), ..script.shown(0, &entry) }
    });
    let posts = posts.collect();
    (script, posts)
}

#[test]
fn p8_pages_leave_no_post_out() {
    let broken_by = |last: &[usize]| {
        let (mut script, posts) = posted(4);
        // The reader continues after the first post of this page, and after the second post of the next.
        assert_eq!(script.page(1, posts[..PAGE_POSTS].to_vec(), 4), Ok(()));
        assert_eq!(script.page(1, posts[1..].to_vec(), 4), Ok(()));
        assert_eq!(script.history.people[1].walk.as_ref().unwrap().cursor, vector(3));
        broken(script.page(1, last.iter().map(|index| posts[*index].clone()).collect(), 4))
    };
    assert_eq!(broken_by(&[3]), None);
    assert_eq!(broken_by(&[]), Some(Guarantee::P8));
}

#[test]
fn p8_a_page_does_not_repeat_earlier_posts() {
    let (mut script, posts) = posted(2);
    assert_eq!(script.page(1, posts.clone(), 2), Ok(()));
    // The cursor has passed the first post, so that post must not appear again.
    assert_eq!(broken(script.page(1, posts, 2)), Some(Guarantee::P8));
}
