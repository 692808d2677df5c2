//! Writes entries straight into a store, as a host would that catches up.

use std::fs;
use std::path::{Path, PathBuf};

use gaggle::client::token_key;
use gaggle::client::v2::remote::{Body, Federated, RemoteActor, RemoteContent, RemotePost, RemoteProfile, remote_key};
use gaggle::client::v2::{self, Collection, key_of};
use gaggle_base::id::{EntryId, Epoch, Origin, RequestId, Seq, UserId, VersionVector};
use gaggle_base::limits::CUT_ENTRIES_MAX;
use gaggle_base::time::{Hlc, Wall};
use gaggle_engine::replica::log::EntryBatch;
use gaggle_engine::replica::meta::{StoreState, WriterMark};
use gaggle_engine::service::{Write, WriteId};
use gaggle_node::store::{LmdbStore, Store, StoreIdentity};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Post, PostId};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::users::account::Register;
use tokio::time::Instant;

use crate::cluster::copy;
use crate::{Options, Result};

/// A commit adds this fraction of the entries so far. Larger ones would leave the file with many free pages.
const BATCH_SHARE: u64 = 2_000;
const BATCH_MIN: u64 = 50;
/// The time of the first write, and the usual time between two, in microseconds. It is fixed, so that stores can be reused.
const FIRST: u64 = 1_260_000_000_000_000;
const STEP: u64 = 3_000_017;
/// The file in a seeded folder that has its sizes.
const NOTES: &str = "sizes.txt";

/// The accounts of a store.
#[derive(Clone, Copy)]
pub(crate) struct Accounts {
    pub(crate) count: u64,
    pub(crate) is_remote: fn(u64) -> bool,
    /// The microseconds between two of their writes.
    pub(crate) step: u64,
    /// The time of the first write, in microseconds.
    pub(crate) first: u64,
}

impl Accounts {
    pub(crate) fn local(count: u64) -> Self {
        Self { count, is_remote: |_| false, step: STEP, first: FIRST }
    }

    /// The API's id of the post that so many writes precede, apart from the registrations of all accounts.
    pub(crate) fn status_id(self, writes: u64) -> u64 {
        Hlc::at(self.time(self.count + writes)).0
    }

    /// The permanent id of a local account's post that so many writes precede.
    pub(crate) fn local_post_id(self, author: u64, writes: u64) -> PostId {
        PostId { author: user(author), request: request_id(self.time(self.count + writes)) }
    }

    fn time(self, write: u64) -> Wall {
        Wall(self.first + write * self.step)
    }
}

fn domain(account: u64) -> String {
    format!("s{}.example", account % 97)
}

fn actor_uri(account: u64) -> String {
    format!("https://{}/users/u{account}", domain(account))
}

/// The identity of a seeded store, which is that of the first host.
pub(crate) fn identity() -> Result<StoreIdentity> {
    Ok(StoreIdentity { cluster: "community".to_owned(), host: "a".parse()? })
}

/// The access token of an account. Its key is the account's first, so nobody has to log in. The first account
/// has that of a browser, which can also administer.
pub(crate) fn token(account: u64) -> String {
    format!("{}.{account}", if account == 0 { "p" } else { "a" })
}

pub(crate) fn user(account: u64) -> UserId {
    UserId::of(&token_key(&token(account)))
}

/// A local account's id in the API.
pub(crate) fn account_id(account: u64) -> u128 {
    u128::from_be_bytes(user(account).0) >> 72
}

fn request_id(at: Wall) -> RequestId {
    let hash = key_of(at.0.to_be_bytes()).0;
    uuid::Builder::from_unix_timestamp_millis(at.0 / 1_000, &std::array::from_fn(|at| hash[at])).into_uuid().into()
}

/// Returns the folder of a store with so many accounts and what `fill` adds. It reuses a kept one with this name, and
/// upgrades a copy of it if it has an older version.
pub(crate) fn store(
    options: &Options,
    temporary: &Path,
    (name, accounts): (&str, Accounts),
    fill: impl FnOnce(&mut Seeder) -> Result<()>,
) -> Result<PathBuf> {
    let parent = options.stores.as_deref().unwrap_or(temporary);
    let kept = |version| parent.join(format!("{name}-{}-v{version}", accounts.count));
    let folder = kept(options.cluster_version);
    if !folder.exists() {
        fs::create_dir_all(parent)?;
        let draft = tempfile::tempdir_in(parent)?;
        let new = draft.path().join("a");
        let older = (1..options.cluster_version).map(kept).rfind(|one| one.exists());
        older.iter().try_for_each(|older| copy(older, &new))?;
        let mut seeder = Seeder::open(&new, options.cluster_version, accounts)?;
        if older.is_none() {
            (0..accounts.count).try_for_each(|account| seeder.register(account))?;
            fill(&mut seeder)?;
            let megabytes = seeder.flush()? / 1_000_000;
            seeder.note(&format!("{megabytes} MB without the log"));
            fs::write(new.join(NOTES), seeder.notes.join(", "))?;
        }
        drop(seeder);
        fs::rename(new, &folder)?;
    }
    println!("{} accounts: {}", accounts.count, fs::read_to_string(folder.join(NOTES))?);
    Ok(folder)
}

/// A store that is being filled. Accounts and posts are numbered from 0.
pub(crate) struct Seeder {
    store: LmdbStore,
    epoch: Epoch,
    origin: Origin,
    accounts: Accounts,
    users: Vec<UserId>,
    posts: Vec<PostId>,
    /// The writes so far, which give the time. The profile of a remote account is an entry, but no write of its own.
    writes: u64,
    entries: u64,
    uncommitted: Vec<Vec<u8>>,
    notes: Vec<String>,
    started: Instant,
}

impl Seeder {
    /// Opens a store, and raises its version.
    fn open(folder: &Path, version: u16, accounts: Accounts) -> Result<Self> {
        let store = LmdbStore::open(folder, &identity()?)?;
        let epoch = store.take_epoch(&WriterMark { process: "seeder".parse()?, pid: 1, version: 1 })?.epoch;
        let origin = Origin { host: identity()?.host, incarnation: 1 };
        let started = Instant::now();
        let seeder = Self {
            store,
            epoch,
            origin,
            accounts,
            users: Default::default(),
            posts: Default::default(),
            writes: Default::default(),
            entries: Default::default(),
            uncommitted: Default::default(),
            notes: Default::default(),
            started,
        };
        seeder.commit(vec![Write::RaiseVersion(version)])?;
        Ok(seeder)
    }

    fn register(&mut self, account: u64) -> Result<()> {
        let uri = actor_uri(account);
        let is_remote = (self.accounts.is_remote)(account);
        let key = if is_remote { remote_key(&uri) } else { token_key(&token(account)) };
        self.users.push(UserId::of(&key));
        self.write(account, Payload::Register(Register { key, name: format!("u{account}").parse()? }))?;
        if !is_remote {
            return Ok(());
        }
        let profile = RemoteProfile { uri: uri.clone(), ..RemoteProfile::default() };
        let (profile, _) = Body::split(&uri, &profile, usize::MAX).ok_or("a profile is too long")?;
        let handle = format!("u{account}@{}", domain(account));
        let inbox = format!("{uri}/inbox");
        let actor = v2::Value::of(&RemoteActor { uri, handle, inbox, profile, ..RemoteActor::default() });
        let mut payload =
            Payload::Record(Record { collection: Collection::HomeRead, key: RecordKey::Own, value: Value::Off });
        if let v2::Payload::Record(record) = &mut payload {
            record.collection = Collection::RemoteActor;
            record.value = actor;
        }
        let at = Wall(self.accounts.time(self.writes).0 - 1);
        self.push(self.user(account), at, &request_id(at), &payload)
    }

    pub(crate) fn post(&mut self, account: u64, text: &str, parent: Option<u64>) -> Result<()> {
        self.post_with(account, text, parent, |_| {}).map(drop)
    }

    /// Writes a post that `change` has given further fields, and returns its number.
    pub(crate) fn post_with(
        &mut self,
        account: u64,
        text: &str,
        parent: Option<u64>,
        change: impl FnOnce(&mut Post),
    ) -> Result<u64> {
        let at = self.accounts.time(self.writes);
        let author = self.users[account as usize];
        let reply_to = parent.map(|parent| self.posts[parent as usize].clone());
        let mut post = Post { reply_to, ..Post::from_parts(text.parse()?, Default::default()) };
        change(&mut post);
        let mut id = PostId { author, request: request_id(at) };
        if (self.accounts.is_remote)(account) {
            let uri = format!("{}/statuses/{}", actor_uri(account), at.0);
            let content =
                RemoteContent { uri: uri.clone(), html: format!("<p>{text}</p>"), ..RemoteContent::default() };
            let (body, _) = Body::split(&uri, &content, usize::MAX).ok_or("a post is too long")?;
            let remote =
                Some(RemotePost { key: key_of(&uri), updated: None, body, missing_parent: None, update: None });
            post.extension.federated = Some(Box::new(Federated { remote, ..Federated::default() }));
            id.request = format!("ap-{}", key_of(&uri)).parse()?;
        }
        self.writes += 1;
        self.posts.push(id.clone());
        self.push(author, at, &id.request, &Payload::Post(post))?;
        Ok(self.posts.len() as u64 - 1)
    }

    pub(crate) fn user(&self, account: u64) -> UserId {
        self.users[account as usize]
    }

    /// Writes any record of an account or of the operators.
    pub(crate) fn set(&mut self, owner: UserId, collection: Collection, key: RecordKey, value: Value) -> Result<()> {
        self.write_as(owner, &Payload::Record(Record { collection, key, value }))
    }

    pub(crate) fn follow(&mut self, account: u64, other: u64) -> Result<()> {
        let subject = RecordKey::Account(self.users[other as usize]);
        self.write(account, Payload::Record(Record { collection: Collection::Follow, key: subject, value: Value::On }))
    }

    /// Likes or boosts a post, or undoes that.
    pub(crate) fn mark(&mut self, account: u64, setting: Collection, post: u64, value: Value) -> Result<()> {
        let subject = RecordKey::Post(self.posts[post as usize].clone());
        self.write(account, Payload::Record(Record { collection: setting, key: subject, value }))
    }

    /// Moves an account's read marker to the present.
    pub(crate) fn mark_read(&mut self, account: u64) -> Result<()> {
        let value = Value::Text(Hlc::at(self.accounts.time(self.writes)).0.to_string().parse()?);
        self.write(account, Payload::Record(Record { collection: Collection::HomeRead, key: RecordKey::Own, value }))
    }

    /// Keeps a size for the report.
    pub(crate) fn note(&mut self, note: &str) {
        eprintln!("seeded {} entries in {:.0?}: {note}", self.entries, self.started.elapsed());
        self.notes.push(note.to_owned());
    }

    fn write(&mut self, account: u64, payload: Payload) -> Result<()> {
        self.write_as(self.user(account), &payload)
    }

    fn write_as(&mut self, user: UserId, payload: &Payload) -> Result<()> {
        let at = self.accounts.time(self.writes);
        self.writes += 1;
        self.push(user, at, &request_id(at), payload)
    }

    fn push(&mut self, user: UserId, at: Wall, request: &RequestId, payload: &v2::Payload) -> Result<()> {
        if self.uncommitted.len() as u64 >= (self.entries / BATCH_SHARE).clamp(BATCH_MIN, CUT_ENTRIES_MAX) {
            self.flush()?;
        }
        self.entries += 1;
        let id = EntryId { origin: self.origin, seq: Seq(self.entries) };
        // The fields of an entry. Its public type has only the payloads of version 1.
        self.uncommitted.push(gaggle_base::convert::encode(&(
            id,
            Hlc::at(at),
            user,
            request,
            VersionVector::new(),
            payload,
        )));
        Ok(())
    }

    /// Commits what is left, and returns the bytes of the store's file.
    pub(crate) fn flush(&mut self) -> Result<u64> {
        let entries = std::mem::take(&mut self.uncommitted);
        let from = Seq(self.entries + 1 - entries.len() as u64);
        let batch = (!entries.is_empty()).then_some(Write::Batch(EntryBatch { origin: self.origin, from, entries }));
        // Truncated in the same commit, the log never reaches the disk.
        let held: VersionVector = [(self.origin, Seq(self.entries))].into_iter().collect();
        let state = self.commit(batch.into_iter().chain([Write::Truncate(held.clone())]).collect())?;
        if state.vector == held { Ok(state.disk.used) } else { Err("the store has rejected a batch".into()) }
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
