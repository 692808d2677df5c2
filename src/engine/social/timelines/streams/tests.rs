//! Streams keep causal order and have no gap or duplicate (P4, P8), across failovers and truncated logs.

use std::collections::BTreeMap;

use proptest::prelude::*;

use crate::service::testing::host::{Host, batch, entry, origin, user};
use crate::service::testing::logs::{
    Recipe, expected, host_with_all, logs, reader, recipes, replicate, sorted_ids, texts, timeline,
};
use crate::service::testing::public_site::{advance_by, home, new_posts};
use crate::service::{Write, WriteOutcome};
use crate::social::tables::schema::Entry;
use crate::social::timelines::streams::{StreamStep, advance_streams};
use gaggle_base::id::{FeedId, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::response::PostView;

fn catch_up(host: &Host, from: &mut VersionVector, delivered: &mut Vec<PostView>) {
    let shown = host.store_state().vector;
    loop {
        let (steps, reached) = advance_streams(&host.rows, from, &shown, &[home(1, 1), home(2, 4)]);
        for StreamStep { feed, events: items } in steps {
            let items = items.unwrap();
            assert!(!items.is_empty());
            let posts = new_posts(items);
            if feed == FeedId(1) {
                delivered.extend(posts);
            } else {
                assert!(posts.iter().all(|post| post.author == "dora"));
            }
        }
        assert!(reached.covers(from));
        if reached == *from {
            break;
        }
        *from = reached;
    }
    assert!(from.covers(&shown));
}

/// Returns host `a` and a cursor, after which Bob has posted a question and Ann has unfollowed Carl.
fn post_and_unfollow() -> (Host, VersionVector) {
    let mut host = Host::new("a", 1_000);
    for (who, name) in [(1, "ann"), (2, "bob"), (3, "carl"), (4, "dora")] {
        host.register(who, name);
    }
    host.join(1, "bob");
    host.join(1, "carl");
    let cursor = host.store_state().vector;
    host.post(2, "question");
    host.leave(1, "carl");
    (host, cursor)
}

/// A [`Recipe`], and a kind that decides whether it stays a post or becomes a follow or unfollow by user 1.
type UserAction = (u8, u8, Option<u8>, u8);

fn actions() -> impl Strategy<Value = Vec<UserAction>> {
    prop::collection::vec((0..3_u8, 1..5_u8, prop::option::weighted(0.3, 0..20_u8), 0..6_u8), 0..30)
}

/// Builds the logs for these actions. Kinds 4 and 5 replace a post with a follow and an unfollow of its author.
fn logs_with_follows(actions: &[UserAction]) -> Vec<Vec<Entry>> {
    let recipes: Vec<Recipe> = actions.iter().map(|(host, who, repeats, _)| (*host, *who, *repeats)).collect();
    let mut logs = logs(&recipes);
    let kinds: BTreeMap<String, u8> =
        actions.iter().enumerate().map(|(at, (.., kind))| (format!("post{at}"), *kind)).collect();
    for entry in logs.iter_mut().flatten().filter(|entry| matches!(entry.payload, Payload::Post(_))) {
        let followee = entry.user;
        match kinds[entry.request.as_str()] {
            4 if followee != user(1) => {
                (entry.user, entry.payload) = (
                    user(1),
                    Payload::Record(Record {
                        collection: Collection::Follow,
                        key: RecordKey::Account(followee),
                        value: Value::On,
                    }),
                )
            }
            5 if followee != user(1) => {
                (entry.user, entry.payload) = (
                    user(1),
                    Payload::Record(Record {
                        collection: Collection::Follow,
                        key: RecordKey::Account(followee),
                        value: Value::Off,
                    }),
                )
            }
            _ => {}
        }
    }
    logs
}

/// Checks that a late follow delivers the newest `count` posts, if each has `length` characters.
fn check_late_follow(length: usize, count: usize) {
    let text = |number: usize| format!("{number:0length$}");
    let mut here = Host::new("a", 1_000);
    let mut there = Host::new("b", 1_000);
    here.register(1, "ann");
    here.register(2, "bob");
    there.pull(&here);
    there.join(1, "bob");
    let many = count + 3;
    (0..many).for_each(|number| drop(here.post(2, &text(number))));
    let from = here.store_state().vector;
    here.pull(&there);
    let shown = here.store_state().vector;
    let (steps, reached) = advance_streams(&here.rows, &from, &shown, &[home(1, 1)]);
    assert_eq!((steps.len(), reached), (1, shown));
    let delivered: Vec<_> = new_posts(steps[0].events.clone().unwrap()).into_iter().map(|post| post.text).collect();
    assert_eq!(delivered, (3..many).map(text).collect::<Vec<_>>());
}

/// The entries of a truncated log are read from the tables, and must be merged with the other logs. Otherwise a reply
/// could precede its parent, or a post could be delivered after the unfollow of its author.
#[test]
fn a_stream_behind_a_truncated_log_keeps_causal_order() {
    let (mut host, mut cursor) = post_and_unfollow();
    let post = |text: &str| Payload::Post(Post::from_parts(text.parse().unwrap(), Default::default()));
    let clock = host.store_state().hlc.0;
    let answer = entry("b", 1, clock + 1, 2, "answer", post("answer"));
    let late = entry("b", 2, clock + 2, 3, "late", post("of somebody left"));
    assert_eq!(host.write(Write::Batch(batch("b", 1, &[answer, late]))), WriteOutcome::Done);
    assert_eq!(host.write(Write::Truncate([(origin("b"), Seq(2))].into_iter().collect())), WriteOutcome::Done);
    let mut delivered = Vec::new();
    catch_up(&host, &mut cursor, &mut delivered);
    assert_eq!(texts(&delivered), ["question", "answer"]);
}

/// Causal order must also hold if the truncated part of the log takes several steps to deliver.
#[test]
fn a_stream_far_behind_a_truncated_log_keeps_causal_order() {
    let (mut host, mut cursor) = post_and_unfollow();
    let clock = host.store_state().hlc.0;
    let count = 2 * limits::FEED_ENTRIES_MAX as u64;
    let post = |text: String| Payload::Post(Post::from_parts(text.parse().unwrap(), Default::default()));
    let mut entries = vec![entry("b", 1, clock + 1, 2, "answer", post("answer".into()))];
    entries.extend((2..=count).map(|seq| {
        let who = if seq % 2 == 0 { 3 } else { 2 };
        entry("b", seq, clock + seq, who, &format!("id{seq}"), post(format!("post {seq}")))
    }));
    assert_eq!(host.write(Write::Batch(batch("b", 1, &entries))), WriteOutcome::Done);
    assert_eq!(host.write(Write::Truncate([(origin("b"), Seq(count))].into_iter().collect())), WriteOutcome::Done);
    let mut delivered = Vec::new();
    catch_up(&host, &mut cursor, &mut delivered);
    let expected = (3..count).step_by(2).map(|seq| format!("post {seq}"));
    let expected: Vec<String> = ["question", "answer"].map(String::from).into_iter().chain(expected).collect();
    assert_eq!(texts(&delivered), expected);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(192))]

    #[test]
    fn a_stream_has_no_gap_and_no_duplicate_across_hosts(
        recipes in recipes(),
        first in prop::collection::vec((0..3_u8, 1..6_u64), 0..12),
        second in prop::collection::vec((0..3_u8, 1..6_u64), 0..12),
        cut in 0..3_u8,
        resume in any::<prop::sample::Index>(),
    ) {
        let logs = logs(&recipes);
        let mut one = reader("x", &logs);
        let mut other = reader("y", &logs);
        let mut cursor = timeline(&one.rows, &one.store_state().vector, 20, None, None, None).cursor;
        let mut delivered = Vec::new();
        for (which, count) in first {
            replicate(&mut one, &logs, which, count);
            catch_up(&one, &mut cursor, &mut delivered);
        }
        // The client fails over after any of the delivered posts, and waits until the new host holds its cursor.
        if !delivered.is_empty() {
            delivered.truncate(resume.index(delivered.len()) + 1);
            cursor = delivered[delivered.len() - 1].cursor.clone();
        }
        for (which, name) in (0..3).zip(["a", "b", "c"]) {
            replicate(&mut other, &logs, which, cursor.get(origin(name)).0.saturating_sub(if which == 0 { 6 } else { 0 }));
        }
        for (which, count) in second {
            replicate(&mut other, &logs, which, count);
            catch_up(&other, &mut cursor, &mut delivered);
        }
        (0..3).for_each(|which| replicate(&mut other, &logs, which, 1_000));
        if cut > 0 {
            let vector = other.store_state().vector;
            other.write(Write::Truncate(vector.iter().skip(usize::from(cut - 1)).collect()));
        }
        catch_up(&other, &mut cursor, &mut delivered);
        prop_assert_eq!(sorted_ids(&delivered), expected(&logs));
        prop_assert_eq!(timeline(&other.rows, &cursor, 500, Some(&cursor), None, None).posts, vec![]);
    }

    #[test]
    fn a_stream_delivers_the_same_after_the_log_is_truncated(actions in actions(), seen in prop::array::uniform3(0..12_u64), step in 1..9_usize) {
        let logs = logs_with_follows(&actions);
        let whole = host_with_all(&logs);
        let mut short = host_with_all(&logs);
        let shown = whole.store_state().vector;
        prop_assert_eq!(short.write(Write::Truncate(shown.clone())), WriteOutcome::Done);
        let since: VersionVector = ["a", "b", "c"].into_iter().zip(seen).map(|(host, seq)| (origin(host), Seq(seq))).collect();
        let delivered = |host: &Host, step: usize| {
            let mut from = since.clone();
            let mut delivered = Vec::new();
            while !from.covers(&shown) {
                let feeds = [home(1, 1)];
                let (steps, reached) = advance_by(step, usize::MAX, &host.rows, &from, &shown, &feeds);
                assert!(reached.covers(&from) && reached != from, "the cursor advances");
                delivered.extend(steps.into_iter().flat_map(|step| new_posts(step.events.unwrap())).map(|post| post.id.to_string()));
                from = reached;
            }
            delivered
        };
        prop_assert_eq!(delivered(&short, step), delivered(&whole, limits::FEED_ENTRIES_MAX));
    }
}

/// If a follow arrives late from across a partition, the stream delivers only the newest posts that it covers. The
/// older ones appear only in the timeline.
#[test]
fn a_late_follow_delivers_a_bounded_number_of_posts() {
    check_late_follow(3, limits::FEED_LATE_POSTS_MAX);
    check_late_follow(1_000, limits::FEED_BYTES_MAX / 1_000);
}
