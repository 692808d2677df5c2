//! Timelines, cursors and feeds.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::service::entry::Timestamp;
use crate::service::feed::{FeedStep, advance};
use crate::service::query::{Answer, PostList, Query, ReadOnes};
use crate::service::rows::Limited;
use gaggle_base::id::{FeedId, VersionVector};
use gaggle_base::limits;

struct Page {
    posts: Vec<ShownPost>,
    more: bool,
    cursor: VersionVector,
}

fn timeline(
    rows: &dyn Rows,
    shown: &VersionVector,
    limit: u32,
    since: Option<&VersionVector>,
    before: Option<Timestamp>,
    of: Option<&str>,
) -> Page {
    let of = of.map(ToOwned::to_owned).into();
    let query =
        Query { user: user(1), question: Question::Timeline { of, limit, since: since.cloned(), before, after: None } };
    let Answer::Posts { posts, more, cursor } = answer(rows, shown, &query).unwrap() else { panic!("not posts") };
    Page { posts, more, cursor }
}

fn texts(posts: &[ShownPost]) -> Vec<&str> {
    posts.iter().map(|post| post.text.as_str()).collect()
}

#[test]
fn a_timeline_holds_posts_made_after_the_join() {
    let mut host = Host::new("a", 1_000);
    for (who, name) in [(1, "ann"), (2, "bob"), (3, "carl")] {
        host.register(who, name);
    }
    host.post(2, "before");
    host.post(1, "mine");
    host.join(1, "bob");
    host.post(2, "during");
    host.post(3, "stranger");
    let all = |host: &Host| host.store_state().vector;
    let page = timeline(&host.rows, &all(&host), 20, None, None, None);
    assert_eq!(texts(&page.posts), ["mine", "during"]);
    assert_eq!((page.more, &page.cursor), (false, &all(&host)));
    assert_eq!(texts(&timeline(&host.rows, &all(&host), 1, None, None, None).posts), ["during"]);
    let of = timeline(&host.rows, &all(&host), 20, None, None, Some("BOB"));
    assert_eq!(texts(&of.posts), ["before", "during"]);
    host.leave(1, "bob");
    assert_eq!(texts(&timeline(&host.rows, &all(&host), 20, None, None, None).posts), ["mine"]);
    host.join(1, "bob");
    host.post(2, "anew");
    let page = timeline(&host.rows, &all(&host), 20, None, None, None);
    assert_eq!(texts(&page.posts), ["mine", "anew"]);
    let early = Timestamp { hlc: Hlc(1), origin: host.origin };
    assert_eq!(texts(&timeline(&host.rows, &all(&host), 20, None, Some(early), None).posts), [""; 0]);
    // What is not shown is not there.
    let less: VersionVector = [(host.origin, Seq(all(&host).get(host.origin).0 - 1))].into_iter().collect();
    assert_eq!(texts(&timeline(&host.rows, &less, 20, None, None, None).posts), ["mine"]);
    let query = Query { user: user(1), question: newest_posts(PostList::By("dora".into()), 1) };
    assert_eq!(answer(&host.rows, &less, &query).unwrap_err().code, gaggle_base::error::ErrorCode::UnknownUser);
}

#[test]
fn long_answers_are_cut_by_count_and_by_bytes() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    let count = limits::ANSWER_POSTS_MAX + 20;
    let text = "é".repeat(1000);
    for _ in 0..count {
        host.post(1, "short");
    }
    let shown = host.store_state().vector;
    let page = timeline(&host.rows, &shown, 100_000, None, None, None);
    assert_eq!((page.posts.len(), page.more), (500, true));
    let rest = timeline(&host.rows, &shown, 100_000, None, Some(page.posts[0].timestamp), None);
    assert_eq!((rest.posts.len(), rest.more), (20, false));
    assert_eq!(timeline(&host.rows, &shown, 100_000, Some(&rest.cursor), None, None).posts, page.posts);
    assert!(!timeline(&host.rows, &shown, 500, None, None, None).more);
    let first = timeline(&host.rows, &shown, 100_000, Some(&VersionVector::new()), None, None);
    assert_eq!((first.posts.len(), first.more), (500, true));
    let second = timeline(&host.rows, &shown, 100_000, Some(&first.cursor), None, None);
    assert_eq!((second.posts.len(), second.more, second.cursor), (20, false, shown));
    for _ in 0..count {
        host.post(1, &text);
    }
    let shown = host.store_state().vector;
    let page = timeline(&host.rows, &shown, 500, None, None, None);
    let bytes: usize = page.posts.iter().map(|post| post.text.len()).sum();
    assert!(page.more && page.posts.len() > 400 && bytes <= limits::ANSWER_BYTES_MAX);
}

/// Who comes back after thousands of posts gets each page as fast as the last one.
#[test]
fn a_page_after_a_cursor_does_not_read_what_is_before_or_after_it() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    (0..5_000).for_each(|number| drop(host.post(1, &number.to_string())));
    let shown = host.store_state().vector;
    let since: VersionVector = [(host.origin, Seq(2_501))].into_iter().collect();
    for log in ["whole", "cut"] {
        for of in [PostList::Home, PostList::Everybody] {
            let rows = Limited::new(&host.rows, 1_500);
            let question = Question::Timeline { of, limit: 20, since: Some(since.clone()), before: None, after: None };
            let answered = answer(&rows, &shown, &Query { user: user(1), question }).unwrap();
            let Answer::Posts { posts, .. } = answered else { panic!("not posts") };
            assert_eq!(texts(&posts), (2_500..2_520).map(|number| number.to_string()).collect::<Vec<_>>());
            assert!(!rows.is_spent(), "with a {log} log");
        }
        assert_eq!(host.write(Write::Truncate(shown.clone())), WriteOutcome::Done);
    }
}

/// Under load, or if their people live at other times of the day, hosts write in long turns.
#[test]
fn a_page_after_a_cursor_is_found_where_hosts_wrote_in_turns_and_the_logs_are_cut() {
    let (mut host, mut other) = (Host::new("a", 1_000), Host::new("b", 1_000));
    host.register(1, "ann");
    let mut since = VersionVector::new();
    for turn in 0..20 {
        (0..300).for_each(|_| drop(host.post(1, &format!("a{turn}"))));
        other.pull(&host);
        (0..300).for_each(|_| drop(other.post(1, &format!("b{turn}"))));
        host.pull(&other);
        if turn == 18 {
            since = host.store_state().vector;
        }
    }
    let shown = host.store_state().vector;
    host.write(Write::Truncate(shown.clone()));
    let rows = Limited::new(&host.rows, 6_000);
    let page = timeline(&rows, &shown, 2, Some(&since), None, None);
    assert!(!rows.is_spent(), "it has read half of all posts");
    assert_eq!(texts(&page.posts), ["a19", "a19"]);
}

/// Somebody who is followed may answer thousands of strangers, and thousands of people may like each answer.
#[test]
fn likes_are_not_counted_of_what_a_timeline_leaves_out() {
    let mut host = posts::three_people();
    host.post(2, "first");
    let stranger = host.say(3, "hello", None);
    for _ in 0..500 {
        let answer = host.say(2, "hello", Some(&stranger));
        host.set(3, Setting::Like, &answer, Value::On);
    }
    let rows = Limited::new(&host.rows, 2_000);
    let page = timeline(&rows, &host.store_state().vector, 20, None, None, None);
    assert!(!rows.is_spent());
    assert_eq!(texts(&page.posts), ["first"]);
}

#[test]
fn a_page_of_notifications_of_one_post_counts_its_likes_once() {
    let mut host = posts::three_people();
    let post = host.say(1, "hello", None);
    for who in 10..110 {
        host.register(who, &format!("fan{who}"));
        host.set(who, Setting::Like, &post, Value::On);
    }
    let rows = Limited::new(&host.rows, 5_000);
    let question = Question::Notifications { read: ReadOnes::Included, before: None, limit: 100 };
    let answered = answer(&rows, &host.store_state().vector, &Query { user: user(1), question });
    assert!(matches!(answered, Ok(Answer::Notifications { .. })) && !rows.is_spent(), "{answered:?}");
}

/// Who scrolls back would wait, and everybody at that host, if a host had written nothing since, or only things that no list has.
#[test]
fn a_page_from_long_ago_does_not_read_all_that_came_since() {
    let (mut host, mut other) = (Host::new("a", 1_000), Host::new("b", 1_000_000));
    host.register(1, "ann");
    host.register(2, "bob");
    (0..5_000).for_each(|number| drop(host.post(1, &number.to_string())));
    other.pull(&host);
    other.join(2, "ann");
    host.pull(&other);
    let shown = host.store_state().vector;
    let all = timeline(&host.rows, &shown, 500, None, None, None);
    let mut before = all.posts[0].timestamp;
    for _ in 0..3 {
        before = timeline(&host.rows, &shown, 500, None, Some(before), None).posts[0].timestamp;
    }
    for (log, looks) in [("whole", 1_500), ("cut", 20_000)] {
        let rows = Limited::new(&host.rows, looks);
        let Page { posts, cursor, .. } = timeline(&rows, &shown, 20, None, Some(before), None);
        assert!(!rows.is_spent(), "with a {log} log");
        assert_eq!(texts(&posts), (2_980..3_000).map(|number| number.to_string()).collect::<Vec<_>>());
        let next = timeline(&host.rows, &shown, 1, Some(&cursor), None, None);
        assert_eq!(texts(&next.posts), ["3000"], "with a {log} log");
        assert_eq!(host.write(Write::Truncate(shown.clone())), WriteOutcome::Done);
    }
}

/// Where a log is cut, nothing but the posts themselves says which of them came after a cursor.
#[test]
fn a_host_that_has_written_little_keeps_no_reader_at_the_same_page() {
    let (mut host, mut other) = (Host::new("a", 2_000_000), Host::new("b", 1_000));
    host.register(1, "ann");
    host.register(2, "bob");
    host.register(3, "carl");
    host.join(1, "bob");
    other.pull(&host);
    (0..20).for_each(|number| drop(other.post(2, &format!("b{number}"))));
    host.pull(&other);
    (0..300).for_each(|_| drop(host.post(3, "a stranger's")));
    (0..30).for_each(|number| drop(host.post(2, &format!("a{number}"))));
    let shown = host.store_state().vector;
    host.write(Write::Truncate(shown.clone()));
    let (mut since, mut told) = (VersionVector::new(), Vec::new());
    while !since.covers(&shown) && told.len() < 100 {
        let page = timeline(&host.rows, &shown, 10, Some(&since), None, None);
        told.extend(page.posts.into_iter().map(|post| post.text));
        since = page.cursor;
    }
    let all = (0..20).map(|number| format!("b{number}")).chain((0..30).map(|number| format!("a{number}")));
    assert_eq!(told, all.collect::<Vec<_>>());
}

/// A post: at which host, by whom (2 and 3 are joined, 4 is not), and whether it repeats an earlier request.
type Recipe = (u8, u8, Option<u8>);

/// Logs of three hosts: registrations and joins at `a`, then posts and their retries at other hosts.
fn logs(recipes: &[Recipe]) -> Vec<Vec<Entry>> {
    let mut host = Host::new("a", 1);
    for (who, name) in [(1, "ann"), (2, "bob"), (3, "carl"), (4, "dora")] {
        host.register(who, name);
    }
    host.join(1, "bob");
    host.join(1, "carl");
    let after = [(host.origin, Seq::ZERO)];
    let batch = crate::service::log::read_log(&host.rows, &after, usize::MAX).batches.remove(0);
    let start = batch.entries.iter().map(|bytes| Entry::decode(bytes).unwrap()).collect();
    let mut logs: Vec<Vec<Entry>> = vec![start, vec![], vec![]];
    let mut made: Vec<(u8, String)> = Vec::new();
    for (at, (host, who, repeats)) in recipes.iter().enumerate() {
        let again = repeats.and_then(|index| made.get(usize::from(index)).cloned());
        let (who, id) = again.unwrap_or((*who, format!("post{at}")));
        made.push((who, id.clone()));
        let log = &mut logs[usize::from(*host)];
        let hlc = 1_000_000 + (at as u64 + 7 * u64::from(*host)) * 10;
        let op = Payload::Post(Post::new(id.parse().unwrap()));
        log.push(entry(["a", "b", "c"][usize::from(*host)], log.len() as u64 + 1, hlc, who, &id, op));
    }
    logs
}

fn recipes() -> impl Strategy<Value = Vec<Recipe>> {
    prop::collection::vec((0..3_u8, 1..5_u8, prop::option::weighted(0.3, 0..20_u8)), 0..30)
}

/// Gives a host the next `count` entries of a log.
fn feed_log(host: &mut Host, logs: &[Vec<Entry>], which: u8, count: u64) {
    let name = ["a", "b", "c"][usize::from(which)];
    let log = &logs[usize::from(which)];
    let held = host.store_state().vector.get(origin(name)).0;
    let from = usize::try_from(held).unwrap();
    let upto = (from + usize::try_from(count).unwrap()).min(log.len());
    if from < upto {
        assert_eq!(host.write(Write::Batch(batch(name, held + 1, &log[from..upto]))), WriteOutcome::Done);
    }
}

/// A host of another name, that begins with registrations and joins only.
fn reader(name: &str, logs: &[Vec<Entry>]) -> Host {
    let mut host = Host::new(name, 1);
    feed_log(&mut host, logs, 0, 6);
    host
}

fn all_of(logs: &[Vec<Entry>]) -> Host {
    let mut host = reader("x", logs);
    (0..3).for_each(|which| feed_log(&mut host, logs, which, 1_000));
    host
}

/// The ids of the posts in the timeline of user 1, each once.
fn expected(logs: &[Vec<Entry>]) -> Vec<String> {
    let joined = [user(1), user(2), user(3)];
    let posts = logs.iter().flatten().filter(|entry| matches!(entry.payload, Payload::Post(_)));
    let mut ids: Vec<String> =
        posts.filter(|post| joined.contains(&post.user)).map(|post| post.request.to_string()).collect();
    ids.sort();
    ids.dedup();
    ids
}

fn sorted_ids(posts: &[ShownPost]) -> Vec<String> {
    let mut ids: Vec<String> = posts.iter().map(|post| post.id.to_string()).collect();
    ids.sort();
    ids
}

fn steps_of(host: &Host, from: &mut VersionVector, told: &mut Vec<ShownPost>) {
    let shown = host.store_state().vector;
    loop {
        let (steps, reached) = advance(&host.rows, from, &shown, &[home(1, 1), home(2, 4)]);
        for FeedStep { feed, items } in steps {
            let items = items.unwrap();
            assert!(!items.is_empty());
            let posts = new_posts(items);
            if feed == FeedId(1) {
                told.extend(posts);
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

/// After the cursor, bob asks at the host `a`, and ann leaves carl there.
fn question_and_leave() -> (Host, VersionVector) {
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

/// What a cut log held is told from the tables: with what other logs hold still, or an answer would come before the post
/// that it answers, and posts would be told of whom another log says was left.
#[test]
fn a_feed_behind_a_truncated_log_keeps_causal_order() {
    let (mut host, mut cursor) = question_and_leave();
    let post = |text: &str| Payload::Post(Post::new(text.parse().unwrap()));
    let clock = host.store_state().hlc.0;
    let answer = entry("b", 1, clock + 1, 2, "answer", post("answer"));
    let late = entry("b", 2, clock + 2, 3, "late", post("of somebody left"));
    assert_eq!(host.write(Write::Batch(batch("b", 1, &[answer, late]))), WriteOutcome::Done);
    assert_eq!(host.write(Write::Truncate([(origin("b"), Seq(2))].into_iter().collect())), WriteOutcome::Done);
    let mut told = Vec::new();
    steps_of(&host, &mut cursor, &mut told);
    assert_eq!(texts(&told), ["question", "answer"]);
}

/// So is what a long cut log held: no part of it before what it depends on, however far the feed is behind.
#[test]
fn a_feed_far_behind_a_truncated_log_keeps_causal_order() {
    let (mut host, mut cursor) = question_and_leave();
    let clock = host.store_state().hlc.0;
    let count = 2 * limits::FEED_ENTRIES_MAX as u64;
    let post = |text: String| Payload::Post(Post::new(text.parse().unwrap()));
    let mut entries = vec![entry("b", 1, clock + 1, 2, "answer", post("answer".into()))];
    entries.extend((2..=count).map(|seq| {
        let who = if seq % 2 == 0 { 3 } else { 2 };
        entry("b", seq, clock + seq, who, &format!("id{seq}"), post(format!("post {seq}")))
    }));
    assert_eq!(host.write(Write::Batch(batch("b", 1, &entries))), WriteOutcome::Done);
    assert_eq!(host.write(Write::Truncate([(origin("b"), Seq(count))].into_iter().collect())), WriteOutcome::Done);
    let mut told = Vec::new();
    steps_of(&host, &mut cursor, &mut told);
    let expected = (3..count).step_by(2).map(|seq| format!("post {seq}"));
    let expected: Vec<String> = ["question", "answer"].map(String::from).into_iter().chain(expected).collect();
    assert_eq!(texts(&told), expected);
}

/// All that a host holds, but for the last entries of the host `b`.
fn shown_but(host: &Host, hidden: u64) -> VersionVector {
    let mut shown = host.store_state().vector;
    shown.set(origin("b"), Seq(shown.get(origin("b")).0.saturating_sub(hidden)));
    shown
}

/// What is done at a host: a post, whose request may repeat an earlier one; or user 1 joins or leaves.
type UserAction = (u8, u8, Option<u8>, u8);

fn turns() -> impl Strategy<Value = Vec<UserAction>> {
    prop::collection::vec((0..3_u8, 1..5_u8, prop::option::weighted(0.3, 0..20_u8), 0..6_u8), 0..30)
}

/// The logs of these actions. Those of the last kinds are a join and a leave of whoever would have posted.
fn turned(actions: &[UserAction]) -> Vec<Vec<Entry>> {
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
                    Payload::Set(Set { setting: Setting::Join, subject: Subject::Person(followee), value: Value::On }),
                )
            }
            5 if followee != user(1) => {
                (entry.user, entry.payload) = (
                    user(1),
                    Payload::Set(Set { setting: Setting::Join, subject: Subject::Person(followee), value: Value::Off }),
                )
            }
            _ => {}
        }
    }
    logs
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(192))]

    #[test]
    fn each_cursor_gives_exactly_the_later_posts(mut recipes in recipes(), hidden in 0..8_u64, limit in 1..9_u32) {
        if hidden > 0 {
            // A post that is shown by its second entry only may come once more: see the next test.
            recipes.iter_mut().for_each(|recipe| recipe.2 = None);
        }
        let logs = logs(&recipes);
        let host = all_of(&logs);
        let shown = shown_but(&host, hidden);
        let whole = timeline(&host.rows, &shown, 500, None, None, None);
        prop_assert_eq!(&whole.cursor, &shown);
        if hidden == 0 {
            prop_assert_eq!(sorted_ids(&whole.posts), expected(&logs));
        }
        prop_assert!(whole.posts.is_sorted_by_key(|post| post.timestamp));
        for (index, post) in whole.posts.iter().enumerate() {
            let later = timeline(&host.rows, &shown, 500, Some(&post.cursor), None, None);
            prop_assert_eq!(&later.posts[..], &whole.posts[index + 1..]);
            let earlier = timeline(&host.rows, &shown, 500, None, Some(post.timestamp), None);
            prop_assert_eq!(&earlier.posts[..], &whole.posts[..index]);
            let lines = timeline(&host.rows, &shown, 500, Some(&earlier.cursor), None, None);
            prop_assert_eq!(&lines.posts[..], &whole.posts[index..]);
        }
        // Pages from an empty cursor, each from where the last one ended, make the whole.
        let (mut since, mut pages) = (VersionVector::new(), Vec::new());
        while since != shown {
            let page = timeline(&host.rows, &shown, limit, Some(&since), None, None);
            prop_assert!(!page.more && page.posts.len() <= limit as usize);
            pages.extend(page.posts);
            since = page.cursor;
        }
        prop_assert_eq!(pages, whole.posts);
    }

    #[test]
    fn no_cursor_skips_a_later_post(recipes in recipes(), hidden in 0..8_u64) {
        let logs = logs(&recipes);
        let host = all_of(&logs);
        let shown = shown_but(&host, hidden);
        let whole = timeline(&host.rows, &shown, 500, None, None, None);
        for (index, post) in whole.posts.iter().enumerate() {
            let later = timeline(&host.rows, &shown, 500, Some(&post.cursor), None, None);
            let later = sorted_ids(&later.posts);
            prop_assert!(whole.posts[index + 1..].iter().all(|post| later.contains(&post.id.to_string())));
        }
        // What was shown by the answer does not come again when more is shown.
        let all = host.store_state().vector;
        let rest = timeline(&host.rows, &all, 500, Some(&whole.cursor), None, None);
        let mut ids = sorted_ids(&whole.posts);
        ids.extend(sorted_ids(&rest.posts));
        ids.sort();
        prop_assert_eq!(ids, expected(&logs));
    }

    #[test]
    fn a_truncated_log_tells_the_same(recipes in recipes(), seen in prop::array::uniform3(0..12_u64), limit in 1..9_u32) {
        let logs = logs(&recipes);
        let (whole, mut short) = (all_of(&logs), all_of(&logs));
        let shown = whole.store_state().vector;
        prop_assert_eq!(short.write(Write::Truncate(shown.clone())), WriteOutcome::Done);
        let since = ["a", "b", "c"].into_iter().zip(seen).map(|(host, seq)| (origin(host), Seq(seq))).collect();
        let told = |host: &Host| {
            let page = timeline(&host.rows, &shown, limit, Some(&since), None, None);
            (page.posts, page.cursor)
        };
        prop_assert_eq!(told(&short), told(&whole));
    }

    #[test]
    fn a_feed_has_no_gap_and_no_duplicate_across_hosts(
        recipes in recipes(),
        first in prop::collection::vec((0..3_u8, 1..6_u64), 0..12),
        second in prop::collection::vec((0..3_u8, 1..6_u64), 0..12),
        cut in 0..3_u8,
        resume in any::<prop::sample::Index>(),
    ) {
        let logs = logs(&recipes);
        let (mut one, mut other) = (reader("x", &logs), reader("y", &logs));
        let mut cursor = timeline(&one.rows, &one.store_state().vector, 20, None, None, None).cursor;
        let mut told = Vec::new();
        for (which, count) in first {
            feed_log(&mut one, &logs, which, count);
            steps_of(&one, &mut cursor, &mut told);
        }
        // The client goes elsewhere after any of the posts that it was told, and waits there until its cursor is held.
        if !told.is_empty() {
            told.truncate(resume.index(told.len()) + 1);
            cursor = told[told.len() - 1].cursor.clone();
        }
        for (which, name) in (0..3).zip(["a", "b", "c"]) {
            feed_log(&mut other, &logs, which, cursor.get(origin(name)).0.saturating_sub(if which == 0 { 6 } else { 0 }));
        }
        for (which, count) in second {
            feed_log(&mut other, &logs, which, count);
            steps_of(&other, &mut cursor, &mut told);
        }
        (0..3).for_each(|which| feed_log(&mut other, &logs, which, 1_000));
        if cut > 0 {
            let vector = other.store_state().vector;
            other.write(Write::Truncate(vector.iter().skip(usize::from(cut - 1)).collect()));
        }
        steps_of(&other, &mut cursor, &mut told);
        prop_assert_eq!(sorted_ids(&told), expected(&logs));
        prop_assert_eq!(timeline(&other.rows, &cursor, 500, Some(&cursor), None, None).posts, vec![]);
    }

    #[test]
    fn a_feed_tells_the_same_from_a_truncated_log(turns in turns(), seen in prop::array::uniform3(0..12_u64), step in 1..9_usize) {
        let logs = turned(&turns);
        let (whole, mut short) = (all_of(&logs), all_of(&logs));
        let shown = whole.store_state().vector;
        prop_assert_eq!(short.write(Write::Truncate(shown.clone())), WriteOutcome::Done);
        let since: VersionVector = ["a", "b", "c"].into_iter().zip(seen).map(|(host, seq)| (origin(host), Seq(seq))).collect();
        let told = |host: &Host, step: usize| {
            let (mut from, mut told) = (since.clone(), Vec::new());
            while !from.covers(&shown) {
                let feeds = [home(1, 1)];
                let (steps, reached) = advance_by((step, usize::MAX), &host.rows, &from, &shown, &feeds);
                assert!(reached.covers(&from) && reached != from, "it moves on");
                told.extend(steps.into_iter().flat_map(|step| new_posts(step.items.unwrap())).map(|post| post.id.to_string()));
                from = reached;
            }
            told
        };
        prop_assert_eq!(told(&short, step), told(&whole, limits::FEED_ENTRIES_MAX));
    }
}

/// Whoever joins elsewhere during a partition is told of the newest posts only; the others are in the timeline.
#[test]
fn a_late_join_tells_a_bounded_number_of_posts() {
    check_late_join(3, limits::FEED_LATE_POSTS_MAX);
    check_late_join(1_000, limits::FEED_BYTES_MAX / 1_000);
}

/// So many posts of this length are told.
fn check_late_join(length: usize, count: usize) {
    let text = |number: usize| format!("{number:0length$}");
    let (mut here, mut there) = (Host::new("a", 1_000), Host::new("b", 1_000));
    here.register(1, "ann");
    here.register(2, "bob");
    there.pull(&here);
    there.join(1, "bob");
    let many = count + 3;
    (0..many).for_each(|number| drop(here.post(2, &text(number))));
    let from = here.store_state().vector;
    here.pull(&there);
    let shown = here.store_state().vector;
    let (steps, reached) = advance(&here.rows, &from, &shown, &[home(1, 1)]);
    assert_eq!((steps.len(), reached), (1, shown));
    let told: Vec<_> = new_posts(steps[0].items.clone().unwrap()).into_iter().map(|post| post.text).collect();
    assert_eq!(told, (3..many).map(text).collect::<Vec<_>>());
}
