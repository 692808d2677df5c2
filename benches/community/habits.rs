//! What the members of a seeded community have done.
//!
//! Accounts with low numbers have most followers, and new posts get most replies, likes and boosts. Accounts act in random
//! order. Nine tenths of the history are written one kind after another, which shows the disk space of each kind. The last
//! tenth, which most requests read, is mixed.

use std::collections::{BTreeMap, BTreeSet};

use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;

use crate::load::Random;
use crate::seed::{Accounts, Seeder};
use crate::{Options, Result};

const BOOSTS_PER_ACCOUNT: u64 = 2;
/// The seeded records of one kind and account. The load adds some, and must not reach the limit of 5,000 follows.
const RECORDS_MAX: u64 = 4_000;
pub(crate) const VOCABULARY: u64 = 20_000;
/// Even a small community has so many active accounts. Fewer would reach their rate limits.
const ACTIVE_MIN: u64 = 24;
const ACCOUNTS_PER_MEMBER: u64 = 100;
const FIVE_YEARS_MICROS: u64 = 5 * 365 * 86_400 * 1_000_000;

/// Who the accounts are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Shape {
    /// A fifth of the accounts are remote, and a tenth send requests.
    Community,
    /// One of 100 accounts is a member, and the history has five years. Only members follow and like, in multiples of 100.
    /// The defaults become 30,000 accounts with 50 posts, and 400 follows and 500 likes per member.
    Fediverse,
}

/// The size of a community, and its writes per account.
#[derive(Clone, Copy)]
pub(crate) struct Habits {
    shape: Shape,
    pub(crate) accounts: u64,
    /// Each kind's name, its collection unless it is a post, and its mean.
    kinds: [(&'static str, Option<Collection>, u64); 4],
}

impl Habits {
    pub(crate) fn new(options: &Options, accounts: u64) -> Result<Self> {
        let shape = options.shape;
        let accounts_min = ACTIVE_MIN * ACCOUNTS_PER_MEMBER;
        if shape == Shape::Fediverse && accounts < accounts_min {
            return Err(format!("the fediverse shape needs {accounts_min} accounts, not {accounts}").into());
        }
        let per_account = |mean: u64| if shape == Shape::Fediverse { mean.div_ceil(ACCOUNTS_PER_MEMBER) } else { mean };
        let kinds = [
            ("post", None, options.posts),
            ("follow", Some(Collection::Follow), per_account(options.follows.min(accounts / 3))),
            ("like", Some(Collection::Like), per_account(options.likes.min(accounts * options.posts / 3))),
            ("boost", Some(Collection::Boost), BOOSTS_PER_ACCOUNT),
        ];
        Ok(Self { shape, accounts, kinds })
    }

    pub(crate) fn population(self) -> Accounts {
        match self.shape {
            Shape::Community => Accounts { is_remote: |account| account % 5 == 4, ..Accounts::local(self.accounts) },
            Shape::Fediverse => Accounts {
                is_remote: |account| !account.is_multiple_of(ACCOUNTS_PER_MEMBER),
                step: FIVE_YEARS_MICROS / (self.accounts * self.writes_per_round()),
                ..Accounts::local(self.accounts)
            },
        }
    }

    /// The number of accounts that send requests.
    pub(crate) fn active_count(self) -> u64 {
        ACTIVE_MIN.max(self.accounts / self.accounts_per_active())
    }

    /// The active accounts are local, and spread over all ranks.
    pub(crate) fn active(self, number: u64) -> u64 {
        match self.shape {
            Shape::Community if self.accounts / 10 < ACTIVE_MIN => number + number / 4,
            Shape::Community => number * 10 + 5,
            Shape::Fediverse => number * ACCOUNTS_PER_MEMBER,
        }
    }

    /// The accounts with an open stream.
    pub(crate) fn streaming(self) -> impl Iterator<Item = u64> {
        (0..self.accounts / self.accounts_per_active() / 2).map(move |number| self.active(number * 2))
    }

    fn accounts_per_active(self) -> u64 {
        if self.shape == Shape::Fediverse { ACCOUNTS_PER_MEMBER } else { 10 }
    }

    fn writes_per_round(self) -> u64 {
        self.kinds.iter().map(|kind| kind.2).sum()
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
        let posts = self.kinds[0].2;
        let writes = self.writes_per_round();
        let write = if post / posts < self.sorted_rounds() { post } else { post / posts * writes + post % posts };
        self.population().status_id(write)
    }

    /// Writes the history, and notes by how much each kind has grown the store's file.
    pub(crate) fn fill(self, seeder: &mut Seeder, seed: u64) -> Result<()> {
        let mut random = Random::new(seed);
        let tickets =
            (0..self.accounts).flat_map(|one| vec![one; random.count(20).min(RECORDS_MAX) as usize]).collect();
        let mut history = History { random, habits: self, posts: 0, tickets, records: Default::default() };
        for (name, setting, mean) in self.kinds {
            let before = seeder.flush()?;
            let count = self.sorted_rounds() * mean;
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
    habits: Habits,
    posts: u64,
    /// Each account, repeated in proportion to its activity.
    tickets: Vec<u64>,
    /// What each account has followed, liked and boosted.
    records: BTreeMap<(u64, u8), BTreeSet<u64>>,
}

impl History {
    fn write(&mut self, seeder: &mut Seeder, setting: Option<Collection>) -> Result<()> {
        let Some(setting) = setting else { return self.post(seeder) };
        loop {
            let account = match self.habits.shape == Shape::Fediverse && setting != Collection::Boost {
                true => self.habits.active(self.random.below(self.habits.active_count())),
                false => self.tickets[self.random.below(self.tickets.len() as u64) as usize],
            };
            let is_follow = setting == Collection::Follow;
            let key = if is_follow { self.random.rank(self.habits.accounts) } else { self.recent_post() };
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
        let accounts = self.habits.accounts;
        // Popular accounts post more, but everybody posts.
        let author = if random.below(4) == 0 { random.rank(accounts) } else { random.below(accounts) };
        let mut words: Vec<String> = (0..4 + random.below(18)).map(|_| word(random.rank(VOCABULARY))).collect();
        words.extend((random.below(10) == 0).then(|| format!("#{}", word(random.rank(VOCABULARY / 10)))));
        self.posts += 1;
        seeder.post(author, &words.join(" "), parent)
    }
}

/// A made-up word. A repeated sentence would flatter both compression and the search index.
pub(crate) fn word(rank: u64) -> String {
    let letters = (rank + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes().map(|byte| char::from(b'a' + byte % 26));
    letters.iter().take(2 + (rank + 1).ilog(6) as usize).collect()
}
