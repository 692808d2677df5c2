//! How long searches take, without and with an index: `cargo bench --profile dist --bench search -- --help`.
//!
//! The posts are of made-up words, which are as frequent as in a language: the second half as much as the first, and so on.
//! With `--unique 90`, most are random letters instead, like the ids in links: the worst case for the index.

#![expect(clippy::unwrap_used, reason = "a measurement that cannot go on has nothing to say")]
#![expect(clippy::disallowed_methods, reason = "a measurement reads the clock")]

#[path = "snapshot/fill.rs"]
mod fill;

use std::time::{Duration, Instant};

use clap::Parser;
use gaggle::id::{PublicKey, UserId, VersionVector};
use gaggle::service::answer::answer;
use gaggle::service::commit::{Write, WriteId, store_state};
use gaggle::service::query::{Answer, PostList, Query, Question};
use gaggle::store::{LmdbStore, Store};
use gaggle::time::Wall;
use gaggle::topology::Readers;
use tempfile::TempDir;

/// Measures searches.
#[expect(clippy::struct_excessive_bools, reason = "flags of a command")]
#[derive(Debug, Parser)]
struct Arguments {
    /// Number of posts.
    #[arg(long, default_value_t = 1_000_000)]
    posts: u64,
    /// Their authors.
    #[arg(long, default_value_t = 1_000)]
    people: u64,
    /// Words in a post.
    #[arg(long, default_value_t = 12)]
    words: u64,
    /// Number of different words.
    #[arg(long, default_value_t = 50_000)]
    vocabulary: u32,
    /// The percentage of words that are random letters, and so occur only once.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(..=100))]
    unique: u8,
    /// Keep the log.
    #[arg(long)]
    log: bool,
    /// Set by `cargo bench`.
    #[arg(long, hide = true)]
    bench: bool,
}

/// Each search is measured so often.
const ROUNDS: usize = 5;

fn main() {
    let arguments = Arguments::parse();
    let folder = TempDir::with_prefix("gaggle-search-").unwrap();
    let (store, epoch) = fill::fill(&arguments, folder.path(), "lenss3");
    measure(&arguments, &store, "without an index");
    let commit = |write| store.commit(epoch, Wall(0), vec![(WriteId(0), write)]).unwrap().store_state;
    let before = commit(Write::Truncate(VersionVector::new())).disk.used;
    let mut steps = Vec::new();
    loop {
        let begun = Instant::now();
        let state = commit(Write::Index);
        steps.push(begun.elapsed());
        if !state.is_index_due {
            println!("{} bytes of index a post", (state.disk.used - before) / arguments.posts);
            break;
        }
    }
    steps.sort_unstable();
    println!(
        "{} steps of indexing: {:?} at the median, {:?} at most",
        steps.len(),
        steps[steps.len() / 2],
        steps.last()
    );
    measure(&arguments, &store, "with it");
}

fn measure(arguments: &Arguments, store: &LmdbStore, how: &str) {
    // The most frequent, one that is in few posts, two that are in none, and the first of the oldest post.
    let ranked = [0, arguments.vocabulary / 2, arguments.vocabulary + 1].map(word);
    let oldest = text(arguments, arguments.people + 1).split(' ').next().map(str::to_owned);
    for word in ranked.into_iter().chain([letters(b"in no post")]).chain(oldest) {
        let of = PostList::Search(word.clone());
        let question = Question::Timeline { of, limit: 20, since: None, before: None, after: None };
        let query = Query { user: UserId::of(&PublicKey(*blake3::hash(&1_u64.to_be_bytes()).as_bytes())), question };
        let (mut times, mut found) = (Vec::new(), 0);
        for _ in 0..ROUNDS {
            let begun = Instant::now();
            store
                .read(&mut |rows| {
                    let told = answer(rows, &store_state(rows).vector, Readers::Everybody, &query).unwrap();
                    found = if let Answer::Posts { posts, .. } = told { posts.len() } else { 0 };
                })
                .unwrap();
            times.push(begun.elapsed());
        }
        times.sort_unstable();
        let median: Duration = times[ROUNDS / 2];
        println!("{} posts, {how}: {median:?} to find {found} posts with {word:?}", arguments.posts);
    }
}

/// What the post with this number says.
fn text(arguments: &Arguments, seq: u64) -> String {
    let word = |place: u64| {
        let chance = blake3::hash(&[seq.to_be_bytes(), place.to_be_bytes()].concat());
        if u32::from(chance.as_bytes()[4]) * 100 < u32::from(arguments.unique) * 256 {
            return letters(&chance.as_bytes()[5..14]);
        }
        let chance = u32::from_be_bytes(chance.as_bytes()[..4].try_into().unwrap());
        // The logarithm of its rank is anything with the same chance.
        let rank = f64::from(arguments.vocabulary).powf(f64::from(chance) / f64::from(u32::MAX));
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a rank in the vocabulary")]
        word(rank as u32 - 1)
    };
    (0..arguments.words).map(word).collect::<Vec<_>>().join(" ")
}

/// A word with one letter for each byte.
fn letters(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| char::from(b'a' + byte % 26)).collect()
}

/// The word of this rank: frequent ones are short.
fn word(rank: u32) -> String {
    const SYLLABLES: [&str; 16] =
        ["an", "be", "co", "der", "es", "fi", "ge", "hol", "in", "ka", "lo", "mer", "no", "ru", "st", "un"];
    let (mut word, mut left) = (String::new(), rank + 16);
    while left > 0 {
        word.push_str(SYLLABLES[left as usize % 16]);
        left /= 16;
    }
    word
}
