//! Pages and their cursors: no post is skipped, and a page reads few rows.

use gaggle_protocol::model::requests::query::PostsQuery;
use proptest::prelude::*;

use crate::replica::rows::Limited;
use crate::service::testing::host::{Host, origin, user};
use crate::service::testing::logs::{Page, expected, host_with_all, logs, recipes, sorted_ids, texts, timeline};
use crate::service::testing::public_site::{answer, newest_posts, three_users};
use crate::service::{Write, WriteOutcome};
use gaggle_base::id::{Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::order::Timestamp;

#[test]
fn home_has_only_posts_published_after_the_follow() {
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
    // A post above the high watermark is not listed.
    let less: VersionVector = [(host.origin, Seq(all(&host).get(host.origin).0 - 1))].into_iter().collect();
    assert_eq!(texts(&timeline(&host.rows, &less, 20, None, None, None).posts), ["mine"]);
    let query = (user(1), newest_posts(Timeline::By("dora".into()), 1));
    assert_eq!(answer(&host.rows, &less, &query).unwrap_err().code, gaggle_base::error::ErrorCode::UnknownUser);
}

#[test]
fn a_page_is_limited_by_count_and_by_bytes() {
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

/// A reader who returns after thousands of posts must get every page at the same cost.
#[test]
fn a_page_after_a_cursor_does_not_read_what_is_before_or_after_it() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    (0..5_000).for_each(|number| drop(host.post(1, &number.to_string())));
    let shown = host.store_state().vector;
    let since: VersionVector = [(host.origin, Seq(2_501))].into_iter().collect();
    for log in ["whole", "cut"] {
        for of in [Timeline::Home, Timeline::Public] {
            let rows = Limited::new(&host.rows, 1_500);
            let question = Query::Posts(PostsQuery {
                of,
                limit: 20,
                since: Some(since.clone()),
                before: None,
                after: None,
                floor: None,
                selection: None,
            });
            let answered = answer(&rows, &shown, &(user(1), question)).unwrap();
            let QueryResponse::Posts { posts, .. } = answered else { panic!("not posts") };
            assert_eq!(texts(&posts), (2_500..2_520).map(|number| number.to_string()).collect::<Vec<_>>());
            assert!(!rows.is_spent(), "with a {log} log");
        }
        assert_eq!(host.write(Write::Truncate(shown.clone())), WriteOutcome::Done);
    }
}

/// Hosts write in long alternating runs under load, or if their users are active at different times of the day.
#[test]
fn a_page_after_a_cursor_is_cheap_with_alternating_hosts_and_truncated_logs() {
    let mut host = Host::new("a", 1_000);
    let mut other = Host::new("b", 1_000);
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

/// A followed account may write thousands of replies that the timeline omits, each with thousands of likes.
#[test]
fn a_page_does_not_count_the_likes_of_omitted_posts() {
    let mut host = three_users();
    host.post(2, "first");
    let stranger = host.say(3, "hello", None);
    for _ in 0..500 {
        let answer = host.say(2, "hello", Some(&stranger));
        host.set(3, Collection::Like, &answer, Value::On);
    }
    let rows = Limited::new(&host.rows, 2_000);
    let page = timeline(&rows, &host.store_state().vector, 20, None, None, None);
    assert!(!rows.is_spent());
    assert_eq!(texts(&page.posts), ["first"]);
}

/// The hard case is a host that has since written nothing that a timeline lists. Scanning for its next post would delay
/// this reader and all others.
#[test]
fn an_old_page_does_not_read_all_newer_posts() {
    let mut host = Host::new("a", 1_000);
    let mut other = Host::new("b", 1_000_000);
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
    for (log, lookups) in [("whole", 1_500), ("cut", 20_000)] {
        let rows = Limited::new(&host.rows, lookups);
        let Page { posts, cursor, .. } = timeline(&rows, &shown, 20, None, Some(before), None);
        assert!(!rows.is_spent(), "with a {log} log");
        assert_eq!(texts(&posts), (2_980..3_000).map(|number| number.to_string()).collect::<Vec<_>>());
        let next = timeline(&host.rows, &shown, 1, Some(&cursor), None, None);
        assert_eq!(texts(&next.posts), ["3000"], "with a {log} log");
        assert_eq!(host.write(Write::Truncate(shown.clone())), WriteOutcome::Done);
    }
}

/// Once a log is truncated, only the rows of the posts show which of them come after a cursor.
#[test]
fn paging_advances_past_a_host_with_few_entries_after_truncation() {
    let mut host = Host::new("a", 2_000_000);
    let mut other = Host::new("b", 1_000);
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
    let mut since = VersionVector::new();
    let mut delivered = Vec::new();
    while !since.covers(&shown) && delivered.len() < 100 {
        let page = timeline(&host.rows, &shown, 10, Some(&since), None, None);
        delivered.extend(page.posts.into_iter().map(|post| post.text));
        since = page.cursor;
    }
    let all = (0..20).map(|number| format!("b{number}")).chain((0..30).map(|number| format!("a{number}")));
    assert_eq!(delivered, all.collect::<Vec<_>>());
}

/// A high watermark that covers all entries of a host except the last `hidden` ones from `b`.
fn watermark_without(host: &Host, hidden: u64) -> VersionVector {
    let mut shown = host.store_state().vector;
    shown.set(origin("b"), Seq(shown.get(origin("b")).0.saturating_sub(hidden)));
    shown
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
        let host = host_with_all(&logs);
        let shown = watermark_without(&host, hidden);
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
        let mut since = VersionVector::new();
        let mut pages = Vec::new();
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
        let host = host_with_all(&logs);
        let shown = watermark_without(&host, hidden);
        let whole = timeline(&host.rows, &shown, 500, None, None, None);
        for (index, post) in whole.posts.iter().enumerate() {
            let later = timeline(&host.rows, &shown, 500, Some(&post.cursor), None, None);
            let later = sorted_ids(&later.posts);
            prop_assert!(whole.posts[index + 1..].iter().all(|post| later.contains(&post.id.to_string())));
        }
        // No post of the first response is repeated after the high watermark rises.
        let all = host.store_state().vector;
        let rest = timeline(&host.rows, &all, 500, Some(&whole.cursor), None, None);
        let mut ids = sorted_ids(&whole.posts);
        ids.extend(sorted_ids(&rest.posts));
        ids.sort();
        prop_assert_eq!(ids, expected(&logs));
    }

    #[test]
    fn a_page_is_the_same_after_the_log_is_truncated(recipes in recipes(), seen in prop::array::uniform3(0..12_u64), limit in 1..9_u32) {
        let logs = logs(&recipes);
        let whole = host_with_all(&logs);
        let mut short = host_with_all(&logs);
        let shown = whole.store_state().vector;
        prop_assert_eq!(short.write(Write::Truncate(shown.clone())), WriteOutcome::Done);
        let since = ["a", "b", "c"].into_iter().zip(seen).map(|(host, seq)| (origin(host), Seq(seq))).collect();
        let delivered = |host: &Host| {
            let page = timeline(&host.rows, &shown, limit, Some(&since), None, None);
            (page.posts, page.cursor)
        };
        prop_assert_eq!(delivered(&short), delivered(&whole));
    }
}

/// Only an "unknown" error makes a lagging host redirect the client to another host.
#[test]
fn a_timestamp_without_a_post_is_reported_as_unknown() {
    let query = (user(1), newest_posts(Timeline::At(gaggle_base::time::Hlc(7)), 1));
    assert!(three_users().read(&query).unwrap_err().code.is_of_unknown());
}
