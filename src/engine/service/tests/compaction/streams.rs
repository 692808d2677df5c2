//! A stream that resumes after compaction delivers what it would have before.

use super::*;
use crate::social::streams::{StreamSubscription, advance_streams};
use gaggle_base::id::FeedId;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::requests::response::StreamEvent;

/// The posts of Bob's home stream from the beginning.
pub(super) fn streamed(host: &Host) -> Vec<RequestId> {
    let (kind, readers, scope) = (StreamKind::Home, Readers::Everybody, Scope::All);
    let stream =
        StreamSubscription { is_for_app: false, feed: FeedId(1), user: user(BOB), account: None, kind, readers, scope };
    let (steps, _) = advance_streams(&host.rows, &VersionVector::new(), &host.store_state().vector, &[stream]);
    let events = steps.into_iter().flat_map(|step| step.events.unwrap());
    let posts = events.filter_map(StreamEvent::into_post).filter(|post| post.details.boosted_by.is_none());
    posts.map(|post| post.post_id().request).collect()
}

#[test]
fn undone_follows_mutes_and_blocks_stay_until_their_posts_expire() {
    let [mut host, ..] = cluster();
    run(&mut host, BOB, Operation::follow("ann"));
    let wanted = [run(&mut host, ANN, post())];
    for (who, collection, other) in
        [(BOB, Collection::Mute, "ann"), (BOB, Collection::Block, "ann"), (ANN, Collection::Block, "bob")]
    {
        run(&mut host, who, Operation::set_account(collection, other, Value::On));
        let parent = PostId { author: user(ANN), request: wanted[0].clone() };
        run(&mut host, ANN, Operation::reply(parent, "hidden".parse().unwrap()));
        run(&mut host, who, Operation::set_account(collection, other, Value::Off));
    }
    run(&mut host, BOB, Operation::unfollow("ann"));
    run(&mut host, ANN, post());
    run(&mut host, BOB, Operation::follow("ann"));
    assert_eq!(streamed(&host), wanted);
    compact_after(&mut host, 9);
    assert_eq!(streamed(&host), wanted);
    host.write(Write::Truncate(host.store_state().vector));
    assert_eq!(streamed(&host), wanted, "from the tables");
    trim(&mut host);
    compact_after(&mut host, 1);
    assert_eq!(follows(&host), [Value::On]);
}

#[test]
fn the_history_that_stays_for_streams_is_bounded() {
    let [mut host, ..] = cluster();
    for _ in 0..50 {
        run(&mut host, BOB, Operation::follow("ann"));
        run(&mut host, ANN, post());
        run(&mut host, BOB, Operation::unfollow("ann"));
    }
    let tag = |number: usize| RecordKey::Tag(format!("t{number}").parse().unwrap());
    for number in 0..limits::SUBJECTS_MAX + 2 {
        run(&mut host, BOB, Operation::set(Collection::FollowTag, tag(number), Value::On));
        if number < 3 {
            run(&mut host, ANN, post());
            run(&mut host, BOB, Operation::set(Collection::FollowTag, tag(number), Value::Off));
        }
    }
    assert_eq!(compact_after(&mut host, 9), (100 - 64 - 1) + 2);
    assert_eq!(follows(&host).len(), 64);
}
