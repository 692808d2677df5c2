//! A search finds the same with the index as without it, while posts change and the index is rebuilt.

use gaggle_protocol::model::requests::query::PostsQuery;
use proptest::prelude::*;

use crate::replica::rows::{RowsMut, Table};
use crate::replica::trim::RetentionLimits;
use crate::service::testing::host::{Host, user};
use crate::service::testing::public_site::{answer, newest_posts, three_users};
use crate::service::{Write, WriteId, WriteOutcome, commit_in_blocks};
use crate::social::search::index::has_row;
use crate::social::tables::search_state::SearchState;
use gaggle_base::error::ErrorCode;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::requests::response::PostView;

/// Some of these words are substrings of others.
const WORDS: [&str; 8] = ["goose", "GEESE", "mongoose", "go", "wild-geese", "Gänse", "雁が飛ぶ", "a.b"];

/// One step of indexing, with blocks of four posts.
fn index(host: &mut Host) {
    let done = commit_in_blocks(&mut host.rows, host.epoch, host.wall, &[(WriteId(1), Write::Index)], 1).unwrap();
    assert_eq!(done.outcomes, [(WriteId(1), WriteOutcome::Done)]);
}

/// Indexes until nothing is due, and returns the number of steps.
fn index_all(host: &mut Host) -> usize {
    std::iter::from_fn(|| host.store_state().is_index_due.then(|| index(host))).count()
}

fn index_rows(host: &Host) -> Vec<(Vec<u8>, Vec<u8>)> {
    host.rows.table(Table::Meta).into_iter().filter(|(key, _)| has_row(Table::Meta, key)).collect()
}

/// The terms of all dictionaries.
fn all_words(host: &Host) -> String {
    let mut all = Vec::new();
    let mut term = Vec::new();
    let dictionary = super::Dictionary { has_slices: true, ..super::dictionary(&[]) };
    for (_, page) in index_rows(host).iter().filter(|(key, _)| key.starts_with(b"j")) {
        for (shared, own, _) in dictionary.entries(page) {
            term.truncate(shared);
            term.extend(own);
            all.push(String::from_utf8(term.clone()).unwrap());
        }
    }
    all.join(" ")
}

fn found(host: &Host, word: &str) -> Vec<PostView> {
    host.posts(1, Timeline::Search(word.into()))
}

/// Checks that searches return the same as on a copy without the index, where every post is scanned.
fn assert_finds_all(host: &Host) {
    let mut plain = Host::new("x", 1);
    plain.rows = host.rows.clone();
    index_rows(host).iter().for_each(|(key, _)| plain.rows.delete(Table::Meta, key));
    for word in WORDS.into_iter().chain(["oo", "\"geese go\"", "go mongoose", "鴨", "が飛ぶ", "ぶ", "-", "late"]) {
        let posts = found(host, word);
        assert_eq!(posts, found(&plain, word), "{word}");
        if let Some(middle) = posts.get(posts.len() / 2) {
            let of = Timeline::Search(word.into());
            let page = Query::Posts(PostsQuery {
                of,
                limit: 5,
                since: None,
                before: Some(middle.timestamp),
                after: None,
                floor: None,
                selection: None,
            });
            let page = |host: &Host| answer(&host.rows, &host.store_state().vector, &(user(1), page.clone()));
            assert_eq!(page(host), page(&plain), "{word}");
        }
    }
}

#[test]
fn an_empty_search_finds_nothing() {
    let mut host = three_users();
    host.post(2, "hello");
    for nothing in ["", " ", "\" \"", "“”"] {
        assert_eq!(found(&host, nothing), [], "{nothing}");
    }
}

/// Phones type curly apostrophes, and keyboards type straight ones.
#[test]
fn all_apostrophes_are_the_same() {
    let mut host = three_users();
    host.post(2, "I don’t");
    host.post(2, "I don't");
    assert_eq!(["don't", "don’t"].map(|word| found(&host, word).len()), [2, 2]);
}

#[test]
fn a_phrase_matches_across_punctuation() {
    let mut host = three_users();
    host.post(2, "Hello, world! Café noir");
    // The query has a combining accent, and the post a precomposed letter.
    assert_eq!(found(&host, "\"cafe\u{301} noir\"").len(), 1);
    let found = ["\"hello world\"", "\"hello... World?\"", "\"world hello\"", "\"hello wor\""]
        .map(|phrase| found(&host, phrase).len());
    assert_eq!(found, [1, 1, 0, 1]);
}

#[test]
fn deleted_and_edited_words_leave_the_index() {
    let mut host = three_users();
    let secret = host.say(2, "my number is 5550199", None);
    let typo = host.say(2, "helo", None);
    (0..80).for_each(|_| _ = host.post(2, "later"));
    index_all(&mut host);
    assert!(all_words(&host).contains("5550199") && all_words(&host).contains("helo"));
    host.ask(2, Operation::delete(secret));
    host.ask(2, Operation::edit(typo, "hello".parse().unwrap()));
    assert!(!all_words(&host).contains("5550199") && !all_words(&host).contains("helo"));
    assert_finds_all(&host);
    SearchState::update(&mut host.rows, |state, _| state.due = 0);
    index_all(&mut host);
    assert!(all_words(&host).contains("hello") && !all_words(&host).contains("5550199"));
    assert_finds_all(&host);
}

#[test]
fn posts_are_indexed_once_many_are_new() {
    let mut host = three_users();
    let post =
        |host: &mut Host, numbers: std::ops::Range<u64>| numbers.for_each(|n| _ = host.post(2, &format!("n{n}")));
    let indexed_words = |host: &mut Host| {
        index_all(host);
        all_words(host).split(' ').filter(|word| !word.is_empty()).count()
    };
    post(&mut host, 0..10);
    assert_eq!(indexed_words(&mut host), 8);
    post(&mut host, 10..11);
    assert_eq!(indexed_words(&mut host), 8);
    post(&mut host, 11..75);
    assert_eq!(indexed_words(&mut host), 72);
    assert_finds_all(&host);
}

/// An older process indexed `gänse`, which a search for the folded `ganse` would skip.
#[test]
fn an_index_of_an_earlier_version_is_ignored_and_then_replaced() {
    let mut host = three_users();
    (0..9).for_each(|_| _ = host.post(2, "Gänse"));
    for block in 0..100_u64 {
        let value = [&u64::MAX.to_be_bytes()[..], "gänse".as_bytes()].concat();
        host.rows.put(Table::Meta, &[&b"i"[..], &block.to_be_bytes()].concat(), &value);
    }
    assert_eq!(found(&host, "ganse").len(), 9);
    while host.store_state().is_index_due {
        index(&mut host);
        assert_eq!(found(&host, "GÄNSE").len(), 9);
    }
    assert_eq!(all_words(&host), "ganse ganse");
}

#[test]
fn the_index_of_version_7_is_used_and_kept_correct_until_it_is_replaced() {
    let mut host = three_users();
    let first = host.say(2, "goose unlisted", None);
    (0..8).for_each(|_| _ = host.post(2, "goose"));
    let end = Hlc(host.store_state().hlc.0 + 1);
    host.rows.put(Table::Meta, b"search format 2", &[2]);
    host.rows.put(Table::Meta, b"i\0\0\0\0\0\0\0\0", &[&end.0.to_be_bytes()[..], b"goose"].concat());
    SearchState::update(&mut host.rows, |state, _| state.upto = end);
    assert_eq!(["goo", "unlisted"].map(|word| found(&host, word).len()), [9, 0]);

    let old = host.rows.clone();
    host.ask(2, Operation::delete(first));
    assert!(index_rows(&host).iter().all(|(key, _)| key[0] != b'i'));

    host.rows = old;
    while host.store_state().is_index_due {
        index(&mut host);
    }
    assert_eq!(all_words(&host), "goose unlisted goose");
    assert_finds_all(&host);
}

#[test]
fn blocks_get_their_slices_one_by_one() {
    let mut host = three_users();
    (0..30).for_each(|words| _ = host.post(2, &text(words)));
    let blocks = |host: &Host| Vec::from_iter(index_rows(host).into_iter().filter(|(key, _)| key[0] == b'i'));
    index_all(&mut host);

    // Before version 15, a block's row ended after its clock, and its dictionary had no slices.
    for (key, row) in blocks(&host) {
        host.rows.put(Table::Meta, &key, &row[..8]);
        let dictionary = super::dictionary(&key[1..]);
        dictionary.delete(&mut host.rows);
        let all = WORDS.join(" ").to_lowercase().replace('ä', "a");
        dictionary.write(&mut host.rows, gaggle_protocol::model::text::terms(&all).map(|term| (term, 0)));
    }
    SearchState::set_unsliced_before(&mut host.rows, Hlc(u64::MAX));
    while host.store_state().is_index_due {
        index(&mut host);
        assert_eq!(found(&host, "mongoose").len(), 11);
        assert_eq!(blocks(&host).len(), 7);
    }
    assert_eq!(Vec::from_iter(blocks(&host).iter().map(|(_, row)| row.len())), [9 + 4 * 8; 7]);
    assert_finds_all(&host);
}

#[test]
fn other_spellings_are_found_before_and_while_the_index_gets_the_current_folding() {
    let pairs = [("مُحَمَّد", "محمد"), ("ёлка", "елка"), ("שָׁלוֹם", "שלום"), ("می\u{200c}روم", "میروم"), ("Gänse", "ganse")];
    let mut host = three_users();
    pairs.iter().cycle().take(25).for_each(|(written, _)| _ = host.post(2, written));
    for version in [17, 18] {
        host.write(Write::RaiseVersion(version));
        while host.store_state().is_index_due {
            index(&mut host);
            assert_eq!(pairs.map(|(one, other)| [one, other].map(|word| found(&host, word).len())), [[5; 2]; 5]);
        }
    }
}

/// Reindexing a block after each edit of an old post would delay other writes.
#[test]
fn edited_blocks_are_reindexed_in_batches() {
    let mut host = three_users();
    let posts: Vec<PostId> = (0..70).map(|n| host.say(2, &format!("n{n}"), None)).collect();
    index_all(&mut host);
    let edit =
        |host: &mut Host, post: &PostId| _ = host.ask(2, Operation::edit(post.clone(), "later".parse().unwrap()));
    SearchState::update(&mut host.rows, |state, _| state.due = u64::MAX);
    posts[..12].iter().for_each(|post| edit(&mut host, post));
    assert_eq!(index_all(&mut host), 0);
    edit(&mut host, &posts[12]);
    assert_eq!(index_all(&mut host), 5);
    assert_finds_all(&host);
}

#[derive(Debug, Clone)]
enum Step {
    Post(u8),
    Late(u8),
    Delete(prop::sample::Index),
    Edit(prop::sample::Index, u8),
    Trim(u8),
    Upgrade,
    Index,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => any::<u8>().prop_map(Step::Post),
        1 => any::<u8>().prop_map(Step::Late),
        1 => any::<prop::sample::Index>().prop_map(Step::Delete),
        1 => (any::<prop::sample::Index>(), any::<u8>()).prop_map(|(which, words)| Step::Edit(which, words)),
        1 => (0..20_u8).prop_map(Step::Trim),
        1 => Just(Step::Upgrade),
        8 => Just(Step::Index),
    ]
}

fn text(words: u8) -> String {
    [words, words >> 3].map(|word| WORDS[usize::from(word % 8)]).join(" ")
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn a_search_finds_the_same_with_and_without_the_index(steps in prop::collection::vec(step(), 100..300)) {
        let mut host = three_users();
        let mut other = Host::new("b", 2);
        let mut posts = Vec::new();
        other.pull(&host);
        for step in steps {
            match step {
                Step::Post(words) => posts.push(host.say(2, &text(words), None)),
                // Another host's clock is far behind.
                Step::Late(words) => {
                    other.say(3, &format!("late {}", text(words)), None);
                    host.pull(&other);
                }
                Step::Delete(which) if !posts.is_empty() => {
                    let post = posts.swap_remove(which.index(posts.len()));
                    _ = host.try_ask(2, &format!("d-{}", post.request), Operation::delete(post));
                }
                Step::Edit(which, words) if !posts.is_empty() => {
                    let post = posts[which.index(posts.len())].clone();
                    _ = host.try_ask(2, &format!("e{words}-{}", post.request), Operation::edit(post, text(words).parse().unwrap()));
                }
                Step::Trim(ago) => {
                    let since = Hlc::at(Wall(host.wall.0.saturating_sub(150 + u64::from(ago))));
                    host.write(Write::Trim(RetentionLimits { since, posts: None, rows_min: 1 }));
                }
                Step::Upgrade if posts.len() > 40 => _ = host.write(Write::RaiseVersion(18)),
                Step::Index => index(&mut host),
                Step::Delete(_) | Step::Edit(..) | Step::Upgrade => {}
            }
        }
        assert_finds_all(&host);
    }
}

#[test]
fn a_search_with_too_many_words_is_rejected() {
    let host = three_users();
    let search = |words: String| {
        let found = host.read(&(user(1), newest_posts(Timeline::Search(words), 9)));
        found.map(drop).map_err(|refusal| refusal.code)
    };
    assert_eq!(search("e ".repeat(32)), Ok(()));
    for words in ["e ".repeat(33), format!("\"{}\"", "e ".repeat(33)), "e.".repeat(501)] {
        assert_eq!(search(words), Err(ErrorCode::BadRequest));
    }
}
