//! Tests of streams: resuming on another host, limits, and the live group.

use super::*;
use crate::mesh::testing::at;
use crate::social::timelines::streams::StreamStep;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{Origin, PublicKey, Seq};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::requests::response::{PostDetails, PostView, StreamEvent};
use gaggle_protocol::order::Timestamp;

const FEED: FeedId = FeedId(1);

fn user(person: u64) -> UserId {
    UserId::of(&PublicKey(blake3::hash(&person.to_le_bytes()).into()))
}

/// A stream with this number, of the client with the same number, which has seen nothing.
fn new_feed(number: u64, list: StreamKind) -> NewFeed {
    NewFeed {
        id: FeedId(number),
        client: ClientId(number),
        request: crate::wire::client::StreamRequest { key: None, kind: list },
        seen: VersionVector::new(),
        since: VersionVector::new(),
    }
}

/// Opens a stream for the user with this number.
fn open_for(feeds: &mut Feeds, person: u64, new: NewFeed) {
    feeds.open(at(0).mono, new, user(person), Share::Account(user(person)));
}

/// A vector with these numbers of entries from the hosts `a` and `b`.
fn held(a: u64, b: u64) -> VersionVector {
    let origin = |host: &str| Origin { host: host.parse().unwrap(), incarnation: 1 };
    [(origin("a"), Seq(a)), (origin("b"), Seq(b))].into_iter().collect()
}

/// A primary's streams, with one stream that resumes after `since` and whose client has seen `token`.
fn feeds(epoch: u64, token: VersionVector, since: VersionVector) -> Feeds {
    let mut feeds = Feeds::new(Epoch(epoch), Readers::Everybody);
    open_for(&mut feeds, 1, NewFeed { id: FEED, seen: token, since, ..new_feed(1, StreamKind::Home) });
    feeds
}

/// Advances the streams. Returns the read that this starts, if any, and its cursor.
fn advance(feeds: &mut Feeds, high_watermark: &VersionVector) -> Option<(ReadId, VersionVector)> {
    let mut out = Outputs::new();
    feeds.advance(.., high_watermark, &mut out);
    match &out[..] {
        [] => None,
        [Output::ReadStreams { read, from, .. }] => Some((*read, from.clone())),
        _ => panic!("{out:?}"),
    }
}

/// Otherwise it could repeat a post that it delivered under another entry, or deliver posts of an unfollowed account.
#[test]
fn a_resumed_stream_waits_for_the_entries_that_its_client_has_seen() {
    let seen = held(3, 0);
    let before = held(2, 0);
    for (token, since) in [(VersionVector::new(), seen.clone()), (seen, before)] {
        let mut feeds = feeds(1, token, since.clone());
        assert_eq!(advance(&mut feeds, &held(2, 5)), None);
        assert_eq!(advance(&mut feeds, &held(3, 5)).map(|(_, from)| from), Some(since));
    }
}

/// A stopped primary may resume and be elected again while one of its old reads is still running.
#[test]
fn the_result_of_a_read_from_an_earlier_epoch_is_ignored() {
    let open = |epoch| feeds(epoch, VersionVector::new(), VersionVector::new());
    let mut before = open(1);
    let mut now = open(3);
    let shown = held(1, 0);
    let [(late, _), (current, _)] = [&mut before, &mut now].map(|feeds| advance(feeds, &shown).unwrap());
    let post = PostView {
        id: "hello".parse().unwrap(),
        author: "ann".into(),
        timestamp: Timestamp { hlc: Hlc::ZERO, origin: Origin { host: "a".parse().unwrap(), incarnation: 1 } },
        seq: Seq(1),
        text: "hello".into(),
        cursor: shown.clone(),
        details: PostDetails::default(),
    };
    let delivered = [late, current].map(|read| {
        let mut out = Outputs::new();
        now.on_read(
            read,
            Ok((vec![StreamStep { feed: FEED, events: Ok(vec![StreamEvent::Post(post.clone())]) }], shown.clone())),
            &SessionToken { vector: shown.clone(), hlc: Hlc::ZERO },
            &mut out,
        );
        out.len()
    });
    assert_eq!(delivered, [0, 1]);
}

/// A gateway has one token for all its users, so an invented cursor must not get into it.
#[test]
fn the_token_omits_entries_that_only_the_cursor_names() {
    let mut feeds = feeds(1, VersionVector::new(), VersionVector::new());
    let shown = held(1, 0);
    let (read, _) = advance(&mut feeds, &shown).unwrap();
    let mut cursor = shown.clone();
    cursor.set(Origin { host: "x".parse().unwrap(), incarnation: 9 }, Seq(5));
    let steps = vec![StreamStep { feed: FEED, events: Ok(Vec::new()) }];
    let mut out = Outputs::new();
    feeds.on_read(read, Ok((steps, cursor)), &SessionToken { vector: shown.clone(), hlc: Hlc::ZERO }, &mut out);
    let [Output::Feed { frame: FeedFrame::Events { token, .. }, .. }] = &out[..] else { panic!("{out:?}") };
    assert_eq!(token.vector, shown);
}

#[test]
fn a_failed_read_ends_its_streams() {
    let mut feeds = feeds(1, VersionVector::new(), VersionVector::new());
    let shown = held(1, 0);
    let (read, _) = advance(&mut feeds, &shown).unwrap();
    let refusal = Refusal::new(ErrorCode::Behind, "a row");
    let mut out = Outputs::new();
    feeds.on_read(read, Err(refusal.clone()), &SessionToken::default(), &mut out);
    assert_eq!(out, [Output::Feed { feed: FEED, frame: FeedFrame::Ended(refusal) }]);
    assert_eq!(advance(&mut feeds, &held(2, 0)), None, "it is closed");
}

/// Only a read checks access, so a cursor in the future must not let a stream avoid reads.
#[test]
fn a_feed_is_read_after_each_commit_whatever_its_cursor_names() {
    let since = held(u64::MAX, u64::MAX);
    let mut feeds = feeds(1, VersionVector::new(), since.clone());
    let shown = held(1, 0);
    let nowhere = |_: &VersionVector| Availability::Nowhere;
    let refusal = Refusal::new(ErrorCode::Behind, "elsewhere");
    let mut out = Outputs::new();
    feeds.handle_timeout(at(1_000).mono, &shown, nowhere, &refusal, &mut out);
    let [Output::ReadStreams { read, from, .. }] = &out[..] else { panic!("{out:?}") };
    assert_eq!(*from, since);
    feeds.on_read(*read, Ok((Vec::new(), since)), &SessionToken::default(), &mut Outputs::new());
    assert_eq!(advance(&mut feeds, &shown), None);
    assert!(advance(&mut feeds, &held(2, 0)).is_some(), "that entry may have revoked its key");
}

/// An anonymous client can create any number of keys.
#[test]
fn anonymous_clients_cannot_use_all_stream_slots() {
    let mut feeds = Feeds::new(Epoch(1), Readers::Everybody);
    let places = u64::try_from(limits::NAMELESS_FEEDS_MAX).unwrap();
    for number in 0..=places {
        open_for(&mut feeds, number, new_feed(number, StreamKind::Public));
    }
    let mut out = Outputs::new();
    feeds.advance(.., &held(1, 0), &mut out);
    let [Output::ReadStreams { streams: feeds, .. }] = &out[..] else { panic!("{out:?}") };
    let last = feeds.iter().filter(|feed| feed.readers == Readers::People).map(|feed| feed.feed);
    assert_eq!(last.collect::<Vec<_>>(), [FeedId(places)]);
}

/// Otherwise a user could queue unlimited reads ahead of other users, by opening and closing streams.
#[test]
fn a_closed_feed_keeps_its_place_until_its_read_is_done() {
    let mut feeds = Feeds::new(Epoch(1), Readers::Everybody);
    let shown = held(1, 0);
    let share = Share::Account(user(1));
    let mut reads = Vec::new();
    for number in (0..).take(limits::ACCOUNT_FEEDS_MAX) {
        let feed = FeedId(number);
        let client = ClientId(number);
        open_for(&mut feeds, 1, new_feed(number, StreamKind::Home));
        reads.extend(advance(&mut feeds, &shown));
        if number % 2 == 0 { feeds.on_closed(feed) } else { feeds.on_client_closed(client) }
    }
    assert!(!feeds.has_room(share));
    feeds.on_read(reads[0].0, Ok((Vec::new(), shown)), &SessionToken::default(), &mut Outputs::new());
    assert!(feeds.has_room(share));
}

/// Public streams with these numbers, which have completed their first read at this cursor.
fn open_at(feeds: &mut Feeds, numbers: std::ops::Range<u64>, cursor: &VersionVector) {
    for number in numbers {
        open_for(feeds, number, NewFeed { since: cursor.clone(), ..new_feed(number, StreamKind::Public) });
    }
    let (read, _) = advance(feeds, cursor).unwrap();
    finish(feeds, read, &[], cursor);
}

/// Completes a read with a step for each of these streams. Returns the number of frames.
fn finish(feeds: &mut Feeds, read: ReadId, concerned: &[FeedId], cursor: &VersionVector) -> usize {
    let steps = concerned.iter().map(|feed| StreamStep { feed: *feed, events: Ok(Vec::new()) }).collect();
    let mut out = Outputs::new();
    feeds.on_read(read, Ok((steps, cursor.clone())), &SessionToken::default(), &mut out);
    out.len()
}

/// The read of the live group, which must be the only one that is due.
fn advance_live(feeds: &mut Feeds, high_watermark: &VersionVector) -> (ReadId, LiveRead) {
    let mut out = Outputs::new();
    feeds.advance(.., high_watermark, &mut out);
    let [Output::ReadLiveStreams { read, step }] = &out[..] else { panic!("{out:?}") };
    (*read, step.clone())
}

#[test]
fn a_read_of_the_live_group_names_only_the_changes_to_it() {
    let mut feeds = Feeds::new(Epoch(1), Readers::Everybody);
    open_at(&mut feeds, 0..2_000, &held(1, 0));
    let (read, step) = advance_live(&mut feeds, &held(2, 0));
    assert_eq!(step.added.len(), 2_000);
    feeds.on_closed(FEED);
    assert_eq!(finish(&mut feeds, read, &[FEED], &held(2, 0)), 0);
    let (read, step) = advance_live(&mut feeds, &held(3, 0));
    assert_eq!((step.added, step.removed, step.from), (vec![], vec![FEED], held(2, 0)));
    let mut out = Outputs::new();
    feeds.on_read(read, Err(Refusal::new(ErrorCode::Behind, "a row")), &SessionToken::default(), &mut out);
    assert_eq!((out.len(), feeds.counts.total()), (1_999, 0));
}

#[test]
fn a_slow_stream_falls_behind_without_a_gap_and_rejoins_under_steady_writes() {
    let mut feeds = Feeds::new(Epoch(1), Readers::Everybody);
    open_at(&mut feeds, 0..2, &held(1, 0));
    let frames = [2, 3, 4].map(|seq| {
        let (read, _) = advance_live(&mut feeds, &held(seq, 0));
        finish(&mut feeds, read, &[FEED], &held(seq, 0))
    });
    assert_eq!(frames, [1, 1, 0]);
    let (read, step) = advance_live(&mut feeds, &held(5, 0));
    assert_eq!(step.removed, [FEED], "the other stream does not wait for it");
    (0..2).for_each(|_| feeds.on_written(FEED));
    finish(&mut feeds, read, &[], &held(5, 0));

    let mut out = Outputs::new();
    feeds.advance(.., &held(6, 0), &mut out);
    let [Output::ReadStreams { read: own, from, .. }, Output::ReadLiveStreams { read, .. }] = &out[..] else {
        panic!("{out:?}")
    };
    assert_eq!(*from, held(3, 0));
    finish(&mut feeds, *read, &[], &held(6, 0));
    assert_eq!(advance(&mut feeds, &held(7, 0)), None, "the round is not over");
    finish(&mut feeds, *own, &[FEED], &held(6, 0));
    assert_eq!(advance_live(&mut feeds, &held(7, 0)).1.added.len(), 1);
}

/// Otherwise each would read the log from its start after a failover.
#[test]
fn idle_streams_get_the_cursor_after_enough_entries_and_time() {
    let mut feeds = Feeds::new(Epoch(1), Readers::Everybody);
    open_at(&mut feeds, 0..2, &held(1, 0));
    let mut announced_at = |ms: u64, seq: u64, concerned: &[FeedId]| {
        let (read, _) = advance_live(&mut feeds, &held(seq, 0));
        finish(&mut feeds, read, concerned, &held(seq, 0));
        let mut out = Outputs::new();
        feeds.announce_cursor(at(ms).mono, &SessionToken::default(), &mut out);
        (0..2).for_each(|number| feeds.on_written(FeedId(number)));
        let feed_of = |output: &Output| {
            let Output::Feed { feed, frame: FeedFrame::Events { events: items, cursor, .. } } = output else {
                panic!("{output:?}")
            };
            assert!(items.is_empty() && *cursor == held(seq, 0));
            feed.0
        };
        Vec::from_iter(out.iter().map(feed_of))
    };
    assert!(announced_at(0, 2, &[]).is_empty());
    assert!(announced_at(2_999, 500, &[]).is_empty(), "it is too soon");
    assert_eq!(announced_at(3_000, 501, &[]), [0, 1]);
    assert!(announced_at(60_000, 500 + CURSOR_ENTRIES, &[]).is_empty(), "too little was written");
    assert_eq!(announced_at(60_000, 501 + CURSOR_ENTRIES, &[FEED]), [0], "the other stream has just got a frame");
}

#[test]
fn streams_that_open_together_share_a_read() {
    let mut feeds = Feeds::new(Epoch(1), Readers::Everybody);
    let mut out = Outputs::new();
    for id in 0..100 {
        let new =
            NewFeed { client: ClientId(1), seen: held(1, 0), since: held(1, 0), ..new_feed(id, StreamKind::Home) };
        open_for(&mut feeds, id, new);
        feeds.advance_one(FeedId(id), &held(2, 0), &mut out);
    }
    feeds.advance(.., &held(2, 0), &mut out);
    let sizes = out.iter().map(|read| if let Output::ReadStreams { streams, .. } = read { streams.len() } else { 0 });
    assert_eq!(Vec::from_iter(sizes), [1, 1, 1, 1, 96]);
}
