//! Writes entries straight into a store, in large commits, as a host would that catches up.

use std::fs;
use std::path::{Path, PathBuf};

use gaggle::client::token_key;
use gaggle::id::{EntryId, Epoch, Origin, RequestId, Seq, UserId, VersionVector};
use gaggle::limits::CUT_ENTRIES_MAX;
use gaggle::service::commit::{EntryBatch, StoreState, Write, WriteId, WriterMark};
use gaggle::service::entry::Entry;
use gaggle::service::kind::Payload;
use gaggle::service::post::{Post, PostId};
use gaggle::service::register::Register;
use gaggle::service::set::{Set, Setting, Subject, Value};
use gaggle::store::{LmdbStore, Store, StoreIdentity};
use gaggle::time::{Hlc, Wall};
use tokio::time::Instant;

use crate::{Options, Result};

/// Entries in one commit. Each commit rewrites much of the indexes, so fewer commits are faster.
const BATCH: usize = 100_000;
/// The time of the first entry, and the time between two, in microseconds. It is fixed, so that stores can be reused.
const FIRST: u64 = 1_760_000_000_000_000;
const STEP: u64 = 100_000;

/// The identity of a seeded store, which is that of the first host.
pub(crate) fn identity() -> Result<StoreIdentity> {
    Ok(StoreIdentity { cluster: "community".to_owned(), host: "a".parse()? })
}

/// The access token of an account. Its key is the account's first, so nobody has to log in.
pub(crate) fn token(account: u64) -> String {
    format!("a.{account}")
}

fn user(account: u64) -> UserId {
    UserId::of(&token_key(&token(account)))
}

/// An account's id in the API.
pub(crate) fn account_id(account: u64) -> u128 {
    u128::from_be_bytes(user(account).0) >> 72
}

/// The API's id of the post with this number. Posts directly follow the registrations of all accounts.
pub(crate) fn status_id(accounts: u64, post: u64) -> u64 {
    Hlc::at(time(accounts + post)).0
}

fn time(entry: u64) -> Wall {
    Wall(FIRST + entry * STEP)
}

fn request_id(entry: u64) -> RequestId {
    let scrambled = u128::from(entry).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835).to_be_bytes();
    let random = std::array::from_fn(|at| scrambled[at]);
    uuid::Builder::from_unix_timestamp_millis(time(entry).0 / 1_000, &random).into_uuid().into()
}

/// Returns the folder of a store with so many accounts and what `fill` adds. It reuses a kept one with this name.
pub(crate) fn store(
    options: &Options,
    temporary: &Path,
    (name, accounts): (&str, u64),
    fill: impl FnOnce(&mut Seeder) -> Result<()>,
) -> Result<PathBuf> {
    let parent = options.stores.as_deref().unwrap_or(temporary);
    let folder = parent.join(format!("{name}-{accounts}-v{}", options.cluster_version));
    if !folder.exists() {
        fs::create_dir_all(parent)?;
        let draft = tempfile::tempdir_in(parent)?;
        let mut seeder = Seeder::new(&draft.path().join("a"), options.cluster_version, accounts)?;
        fill(&mut seeder)?;
        seeder.flush()?;
        drop(seeder);
        fs::rename(draft.path().join("a"), &folder)?;
    }
    Ok(folder)
}

/// A store that is being filled: with accounts, then posts, then records. Accounts and posts are numbered from 0.
pub(crate) struct Seeder {
    store: LmdbStore,
    epoch: Epoch,
    origin: Origin,
    users: Vec<UserId>,
    /// The author of each post.
    authors: Vec<UserId>,
    entries: u64,
    uncommitted: Vec<Vec<u8>>,
    started: Instant,
}

impl Seeder {
    fn new(folder: &Path, version: u16, accounts: u64) -> Result<Self> {
        let store = LmdbStore::open(folder, &identity()?)?;
        let epoch = store.take_epoch(&WriterMark { process: "seeder".parse()?, pid: 1, version: 1 })?.epoch;
        let (origin, users) = (Origin { host: identity()?.host, incarnation: 1 }, (0..accounts).map(user).collect());
        let (authors, entries, uncommitted) = Default::default();
        let mut seeder = Self { store, epoch, origin, users, authors, entries, uncommitted, started: Instant::now() };
        seeder.commit(vec![Write::RaiseVersion(version)])?;
        for account in 0..accounts {
            let (key, name) = (token_key(&token(account)), format!("u{account}").parse()?);
            seeder.push(account, Payload::Register(Register { key, name }))?;
        }
        Ok(seeder)
    }

    /// All accounts in the order of their rows, in which their records are cheapest to write.
    pub(crate) fn accounts_by_id(&self) -> Vec<u64> {
        let mut accounts: Vec<u64> = (0..self.users.len() as u64).collect();
        accounts.sort_by_key(|account| self.users[*account as usize]);
        accounts
    }

    pub(crate) fn post(&mut self, author: u64) -> Result<()> {
        assert_eq!(self.entries as usize, self.users.len() + self.authors.len(), "a post after a record");
        let text = format!("Counted {} geese over the lake this morning, all of them flying south.", self.entries);
        self.authors.push(self.users[author as usize]);
        self.push(author, Payload::Post(Post::new(text.parse()?)))
    }

    pub(crate) fn follow(&mut self, account: u64, other: u64) -> Result<()> {
        let subject = Subject::Person(self.users[other as usize]);
        self.push(account, Payload::Set(Set { setting: Setting::Join, subject, value: Value::On }))
    }

    pub(crate) fn like(&mut self, account: u64, post: u64, value: Value) -> Result<()> {
        let post = PostId { author: self.authors[post as usize], request: request_id(self.users.len() as u64 + post) };
        self.push(account, Payload::Set(Set { setting: Setting::Like, subject: Subject::Post(post), value }))
    }

    /// Moves an account's read marker to the present.
    pub(crate) fn mark_read(&mut self, account: u64) -> Result<()> {
        let value = Value::Text(Hlc::at(time(self.entries)).0.to_string().parse()?);
        self.push(account, Payload::Set(Set { setting: Setting::HomeRead, subject: Subject::Oneself, value }))
    }

    fn push(&mut self, account: u64, payload: Payload) -> Result<()> {
        if self.uncommitted.len() == BATCH {
            self.flush()?;
        }
        let (hlc, request) = (Hlc::at(time(self.entries)), request_id(self.entries));
        self.entries += 1;
        let (id, user) = (EntryId { origin: self.origin, seq: Seq(self.entries) }, self.users[account as usize]);
        self.uncommitted.push(Entry { id, hlc, user, request, after: VersionVector::new(), payload }.encode());
        Ok(())
    }

    fn flush(&mut self) -> Result<()> {
        let entries = std::mem::take(&mut self.uncommitted);
        let from = Seq(self.entries + 1 - entries.len() as u64);
        // Truncated in the same commit, the log never reaches the disk.
        let held: VersionVector = [(self.origin, Seq(self.entries))].into_iter().collect();
        let mut writes = vec![Write::Batch(EntryBatch { origin: self.origin, from, entries })];
        writes.extend(vec![Write::Truncate(held.clone()); BATCH.div_ceil(CUT_ENTRIES_MAX as usize)]);
        if self.commit(writes)?.vector != held {
            return Err("the store has rejected a batch".into());
        }
        let (accounts, posts) = (self.users.len(), self.authors.len());
        let (records, took) = ((self.entries as usize).saturating_sub(accounts + posts), self.started.elapsed());
        eprintln!("seeded {accounts} accounts, {posts} posts and {records} records in {took:.0?}");
        Ok(())
    }

    /// Commits, and completes the background indexing.
    fn commit(&self, mut writes: Vec<Write>) -> Result<StoreState> {
        loop {
            let state = self.store.commit(self.epoch, Wall(0), (0..).map(WriteId).zip(writes).collect())?.store_state;
            if !state.is_index_due {
                return Ok(state);
            }
            writes = vec![Write::Index; 8];
        }
    }
}
