//! Small histories in which the checker must accept one read and reject its neighbour.

use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{Origin, Seq};
use gaggle_client::v2::{PostsQuery, Query, QueryResponse, Timeline, Timestamp};

use super::Change::{Approve, Block, Follow, Lock, Unblock, Unfollow, Unlock};
use super::*;

const AUTHOR: UserId = UserId([1; 16]);
const READER: UserId = UserId([2; 16]);

fn entry(seq: u64) -> EntryId {
    EntryId { origin: Origin { host: "host".parse().unwrap(), incarnation: 1 }, seq: Seq(seq) }
}

fn upto(seq: u64) -> VersionVector {
    [(entry(seq).origin, Seq(seq))].into_iter().collect()
}

/// A post, and these changes as the entries from 1 on. Each has the name of its request.
fn history(visibility: Visibility, recipients: &[UserId], changes: &[(&str, Change)]) -> (Privacy, PostId) {
    let mut history = Privacy::default();
    let id = PostId { author: AUTHOR, request: "post".parse().unwrap() };
    let recipients = recipients.iter().copied().collect();
    history.on_post(id.clone(), Intent { visibility, recipients, ..Intent::default() });
    for (seq, (request, change)) in (1..).zip(changes) {
        let reader = (![Lock, Unlock].contains(change)).then_some(READER);
        let timestamp = Timestamp { hlc: Hlc(seq), origin: entry(seq).origin };
        let edge = Edge { author: AUTHOR, reader, change: *change };
        history.graph.add(edge, entry(seq), timestamp, request.parse().unwrap());
    }
    (history, id)
}

fn permits((history, id): &(Privacy, PostId), need: Need, (sure, possible): (u64, u64)) -> bool {
    let host = HostState { sure: upto(sure), possible: upto(possible), ..HostState::default() };
    Check::new(history, Reader { user: READER }, &host).require(id, need, "a test").is_ok()
}

/// Whether the reader may read a followers-only post after these changes.
fn follower_reads(changes: &[Change]) -> bool {
    let changes: Vec<_> = ["a", "b", "c", "d", "e"].into_iter().zip(changes.iter().copied()).collect();
    permits(&history(Visibility::Private, &[], &changes), Need::Content, (9, 9))
}

#[test]
fn only_a_follow_in_effect_gives_access() {
    let permitted: [&[Change]; 5] = [
        &[Follow],
        &[Follow, Lock],
        &[Lock, Follow, Approve],
        &[Lock, Follow, Unlock, Lock],
        &[Follow, Block, Unblock],
    ];
    for changes in permitted {
        assert!(follower_reads(changes), "{changes:?}");
    }
    let withheld: [&[Change]; 6] = [
        &[],
        &[Follow, Unfollow],
        &[Follow, Block],
        &[Lock, Follow],
        &[Lock, Approve, Follow],
        &[Lock, Follow, Approve, Unfollow, Follow],
    ];
    for changes in withheld {
        assert!(!follower_reads(changes), "{changes:?}");
    }
}

#[test]
fn a_retried_follow_does_not_undo_a_removal() {
    let reads = |request| {
        let history = history(Visibility::Private, &[], &[("a", Follow), ("b", Unfollow), (request, Follow)]);
        permits(&history, Need::Content, (3, 3))
    };
    assert_eq!([reads("a"), reads("c")], [false, true]);
}

#[test]
fn an_unfollow_counts_once_the_host_holds_it() {
    let history = history(Visibility::Private, &[], &[("a", Follow), ("b", Unfollow)]);
    let reads = |held| permits(&history, Need::Content, held);
    assert_eq!([(0, 0), (0, 2), (1, 1), (1, 2), (2, 2)].map(reads), [false, true, true, true, false]);
}

#[test]
fn a_direct_post_is_only_for_its_recipients() {
    let reads =
        |recipients| permits(&history(Visibility::Direct, recipients, &[("a", Follow)]), Need::Existence, (1, 1));
    assert!(reads(&[READER]));
    assert!(!reads(&[]));
}

#[test]
fn a_blocked_recipient_may_know_of_a_post_but_not_read_it() {
    let history = history(Visibility::Direct, &[READER], &[("a", Block)]);
    assert_eq!([Need::Existence, Need::Content].map(|need| permits(&history, need, (1, 1))), [true, false]);
}

#[test]
fn a_lookup_outside_the_audience_must_fail_like_one_of_a_missing_post() {
    let (mut history, id) = history(Visibility::Private, &[], &[]);
    let query = Query::Posts(PostsQuery::newest(Timeline::One(id), 1));
    let mut broken = |result: Result<QueryResponse, Refusal>| {
        let reader = Reader { user: READER };
        history
            .on_response(reader, &HostState::default(), Some(&query), result.as_ref())
            .err()
            .map(|breach| breach.promise)
    };
    assert_eq!(broken(Err(Refusal::new(ErrorCode::UnknownPost, "missing"))), None);
    assert_eq!(broken(Err(Refusal::new(ErrorCode::Blocked, "blocked"))), Some(Guarantee::P12));
}

#[test]
fn after_a_fork_only_the_writes_of_the_forked_host_are_in_doubt() {
    let reads = |forked: &str, changes| {
        let (mut history, id) = history(Visibility::Private, &[], changes);
        history.falsified = Some(Falsified::OriginsOf(forked.parse().unwrap()));
        history.made = upto(2);
        let host = history.discounted(&HostState { sure: upto(2), ..HostState::default() }).into_owned();
        let reader = Reader { user: READER };
        Check::new(&history, reader, &host).require(&id, Need::Content, "a test").is_ok()
    };
    let blocked = &[("a", Follow), ("b", Block)][..];
    assert_eq!([reads("host", blocked), reads("other", blocked), reads("host", &blocked[1..])], [true, false, false]);
}
