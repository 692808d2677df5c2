//! What the members of a seeded community have done.
//!
//! Accounts with low numbers have most followers, and new posts get most replies, likes and boosts. Accounts act in random
//! order. Nine tenths of the history are written one kind after another, which shows the disk space of each kind. The last
//! tenth, which most requests read, is mixed.

use std::collections::{BTreeMap, BTreeSet};

use gaggle::service::set::{Setting, Value};

use crate::load::Random;
use crate::seed::{self, Seeder};
use crate::{Options, Result};

const BOOSTS_PER_ACCOUNT: u64 = 2;
/// The seeded records of one kind and account. The load adds some, and must not reach the limit of 5,000 follows.
const RECORDS_MAX: u64 = 4_000;
const VOCABULARY: u64 = 20_000;

/// The size of a community, and its writes per account.
#[derive(Clone, Copy)]
pub(crate) struct Habits {
    pub(crate) accounts: u64,
    /// Each kind's name, its collection unless it is a post, and its mean.
    kinds: [(&'static str, Option<Setting>, u64); 4],
}

impl Habits {
    pub(crate) fn new(options: &Options, accounts: u64) -> Self {
        let kinds = [
            ("post", None, options.posts),
            ("follow", Some(Setting::Join), options.follows.min(accounts / 3)),
            ("like", Some(Setting::Like), options.likes.min(accounts * options.posts / 3)),
            ("boost", Some(Setting::Boost), BOOSTS_PER_ACCOUNT),
        ];
        Self { accounts, kinds }
    }

    /// A fifth of the accounts are on other servers.
    pub(crate) fn is_remote(account: u64) -> bool {
        account % 5 == 4
    }

    pub(crate) fn posts(self) -> u64 {
        self.accounts * self.kinds[0].2
    }

    /// The rounds that are sorted by kind. A round has the writes of one average account.
    fn sorted_rounds(self) -> u64 {
        self.accounts * 9 / 10
    }

    /// The API's id of the post with this number.
    pub(crate) fn status_id(self, post: u64) -> u64 {
        let (posts, writes) = (self.kinds[0].2, self.kinds.iter().map(|kind| kind.2).sum::<u64>());
        let write = if post / posts < self.sorted_rounds() { post } else { post / posts * writes + post % posts };
        seed::status_id(self.accounts, write)
    }

    /// Writes the history, and notes by how much each kind has grown the store's file.
    pub(crate) fn fill(self, seeder: &mut Seeder, seed: u64) -> Result<()> {
        let mut random = Random::new(seed);
        let tickets =
            (0..self.accounts).flat_map(|one| vec![one; random.count(20).min(RECORDS_MAX) as usize]).collect();
        let mut history = History { random, accounts: self.accounts, posts: 0, tickets, records: Default::default() };
        for (name, setting, mean) in self.kinds {
            let (before, count) = (seeder.flush()?, self.sorted_rounds() * mean);
            (0..count).try_for_each(|_| history.write(seeder, setting))?;
            let bytes = (seeder.flush()? - before) / count;
            seeder.note(&format!("{bytes} bytes per {name}"));
        }
        for _ in self.sorted_rounds()..self.accounts {
            for (_, setting, mean) in self.kinds {
                (0..mean).try_for_each(|_| history.write(seeder, setting))?;
            }
        }
        Ok(())
    }
}

struct History {
    random: Random,
    accounts: u64,
    posts: u64,
    /// Each account, repeated in proportion to its activity.
    tickets: Vec<u64>,
    /// What each account has followed, liked and boosted.
    records: BTreeMap<(u64, u8), BTreeSet<u64>>,
}

impl History {
    fn write(&mut self, seeder: &mut Seeder, setting: Option<Setting>) -> Result<()> {
        let Some(setting) = setting else { return self.post(seeder) };
        loop {
            let account = self.tickets[self.random.below(self.tickets.len() as u64) as usize];
            let is_follow = setting == Setting::Join;
            let key = if is_follow { self.random.rank(self.accounts) } else { self.recent_post() };
            let own = self.records.entry((account, setting as u8)).or_default();
            if key != account && (own.len() as u64) < RECORDS_MAX && own.insert(key) {
                return if is_follow {
                    seeder.follow(account, key)
                } else {
                    seeder.mark(account, setting, key, Value::On)
                };
            }
        }
    }

    fn recent_post(&mut self) -> u64 {
        self.posts - 1 - self.random.rank(self.posts)
    }

    /// Three of ten posts are replies, and one has a hashtag.
    fn post(&mut self, seeder: &mut Seeder) -> Result<()> {
        let parent = (self.posts > 0 && self.random.below(10) < 3).then(|| self.recent_post());
        let random = &mut self.random;
        // Popular accounts post more, but everybody posts.
        let author = if random.below(4) == 0 { random.rank(self.accounts) } else { random.below(self.accounts) };
        let mut words: Vec<String> = (0..4 + random.below(18)).map(|_| word(random.rank(VOCABULARY))).collect();
        words.extend((random.below(10) == 0).then(|| format!("#{}", word(random.rank(VOCABULARY / 10)))));
        self.posts += 1;
        seeder.post(author, &words.join(" "), parent)
    }
}

/// A made-up word. A repeated sentence would flatter both compression and the search index.
fn word(rank: u64) -> String {
    let letters = (rank + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes().map(|byte| char::from(b'a' + byte % 26));
    letters.iter().take(2 + (rank + 1).ilog(6) as usize).collect()
}
