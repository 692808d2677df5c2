//! Tests of the engine and the microblog together, on rows in memory. Most use the version 1 protocol.

mod commands;
mod commit;
mod compaction;
mod device;
mod export;
mod feeds;
mod golden;
mod log_digest;
mod merge;
mod operators;
mod people;
mod posts;
pub(crate) mod privacy;
mod reading;
mod scale;
mod search;
mod sweep;
mod trim;

use crate::replica::digest::Digested;
use crate::replica::meta::Meta;
use crate::replica::rows::{Rows, RowsMut, Table, delete_range};
use crate::service::admission::{Accepted, AdmissionResult, AdmissionRules, WriteOp, WriteRequest};
use crate::service::commit::{
    Committed, EntryBatch, StoreState, Write, WriteId, WriteOutcome, WriterMark, commit, take_epoch,
};
use crate::service::entry::Entry;
use crate::service::feed::Subscription;
use crate::service::kind::Payload;
use crate::service::post::Post;
use crate::service::query::{FeedItem, LiveList, PostList, Query, QueryResult, Question, ShownPost};
use crate::service::register::Register;
use crate::service::revision::Revision;
use crate::service::set::{Set, Setting, Subject, Value};
use crate::service::tables::Tables;
use crate::service::trim::Trim;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{EntryId, Epoch, FeedId, Origin, ProcessId, PublicKey, RequestId, Seq, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::payload as model;

impl Tables {
    /// Only the rows that the digest covers.
    pub(super) fn merged(&self) -> Self {
        let mut merged = self.clone();
        let others = Table::ALL.into_iter().filter(|table| !table.merged());
        others.for_each(|table| delete_range(&mut merged, table, &[], &[]));
        merged
    }

    /// Applies an entry, whatever the log holds.
    pub(super) fn apply(&mut self, entry: &Entry) {
        let before = Meta::load(self);
        let (mut digested, mut after) = (Digested::new(self, Table::Posts), before.clone());
        crate::replica::merge::apply(
            &mut digested,
            &mut after.trim,
            &crate::social::tables::schema::Entry::from(entry.clone()),
        );
        after.digest = digested.after(before.digest);
        after.save(&before, self);
    }

    pub(super) fn table(&self, table: Table) -> Vec<(Vec<u8>, Vec<u8>)> {
        self.range(table, &[], &[]).map(|(key, value)| (key.to_vec(), value.to_vec())).collect()
    }
}

pub(super) fn origin(host: &str) -> Origin {
    Origin { host: host.parse().unwrap(), incarnation: 7 }
}

pub(super) fn key(number: u8) -> PublicKey {
    PublicKey([number; 32])
}

pub(crate) fn user(number: u8) -> UserId {
    UserId::of(&key(number))
}

pub(super) fn entry(host: &str, seq: u64, hlc: u64, who: u8, request: &str, payload: Payload) -> Entry {
    let id = EntryId { origin: origin(host), seq: Seq(seq) };
    Entry {
        id,
        hlc: Hlc(hlc),
        user: user(who),
        request: request.parse().unwrap(),
        after: VersionVector::new(),
        payload,
    }
}

/// An entry that a host makes for nobody.
pub(super) fn own_entry(host: &str, seq: u64, hlc: u64, payload: Payload) -> Entry {
    let request = RequestId::of_trim();
    let id = EntryId { origin: origin(host), seq: Seq(seq) };
    Entry { id, hlc: Hlc(hlc), user: UserId::NOBODY, request, after: VersionVector::new(), payload }
}

/// That somebody joins this person, or leaves.
pub(super) fn joining(whom: UserId, value: Value) -> Payload {
    Payload::Set(Set { setting: Setting::Join, subject: Subject::Person(whom), value })
}

/// The first entries of `b`: posts of one person.
pub(super) fn first_posts(count: u64) -> Vec<Entry> {
    let post =
        |n: u64| entry("b", n, n * 10, 1, &format!("r{n}"), Payload::Post(Post::new(format!("p{n}").parse().unwrap())));
    (1..=count).map(post).collect()
}

pub(super) fn say(text: &str) -> WriteOp {
    WriteOp::post(text.parse().unwrap())
}

pub(super) fn refused(result: AdmissionResult) -> ErrorCode {
    result.unwrap_err().code
}

/// The feed of a person's own timeline.
pub(super) fn home(feed: u64, who: u8) -> Subscription {
    Subscription {
        feed: FeedId(feed),
        user: user(who),
        person: None,
        list: LiveList::Home,
        readers: Readers::Everybody,
    }
}

/// The posts that are new in a feed.
pub(super) fn new_posts(items: Vec<FeedItem>) -> Vec<ShownPost> {
    items.into_iter().filter_map(FeedItem::into_post).collect()
}

/// Asks for the newest posts of a list.
pub(super) fn newest_posts(of: PostList, limit: u32) -> Question {
    Question::Timeline { of, limit, since: None, before: None, after: None }
}

/// Advances version 1 streams by at most so many entries and lookups.
pub(super) fn advance_by(
    (entries, lookups): (usize, usize),
    rows: &dyn Rows,
    from: &VersionVector,
    upto: &VersionVector,
    feeds: &[Subscription],
) -> (Vec<crate::service::feed::FeedStep>, VersionVector) {
    use crate::social::streams::{StepLimits, step};
    let feeds: Vec<_> = feeds.iter().cloned().map(Into::into).collect();
    super::read::step_into_v1(step(StepLimits { entries, lookups }, rows, from, upto, &feeds))
}

/// Answers anybody.
pub(super) fn answer(rows: &dyn Rows, shown: &VersionVector, query: &Query) -> QueryResult {
    crate::service::answer::answer(rows, shown, Readers::Everybody, query)
}

/// One host: rows, its epoch, and a clock that rises by a microsecond at each commit.
pub(crate) struct Host {
    pub(super) rows: Tables,
    pub(super) epoch: Epoch,
    pub(super) origin: Origin,
    pub(super) wall: Wall,
    pub(super) rules: AdmissionRules,
    requests: u32,
}

impl Host {
    pub(super) fn new(name: &str, wall: u64) -> Self {
        Self::begun_by_version(name, wall, 1)
    }

    /// A host whose first process understood this version.
    pub(super) fn begun_by_version(name: &str, wall: u64, version: u16) -> Self {
        let mut rows = Tables::default();
        let process: ProcessId = "P".parse().unwrap();
        let epoch = take_epoch(&mut rows, &WriterMark { process, pid: 1, version }).epoch;
        let mut host =
            Self { rows, epoch, origin: origin(name), wall: Wall(wall), rules: Default::default(), requests: 0 };
        let begun = host.write(Write::SetOrigin(host.origin));
        assert_eq!(begun, WriteOutcome::Done);
        host
    }

    pub(super) fn commit(&mut self, writes: Vec<Write>) -> Committed {
        self.wall.0 += 1;
        let writes: Vec<_> = writes.into_iter().zip(0..).map(|(write, id)| (WriteId(id), write)).collect();
        commit(&mut self.rows, self.epoch, self.wall, &writes).unwrap()
    }

    pub(crate) fn write(&mut self, write: Write) -> WriteOutcome {
        self.commit(vec![write]).outcomes.pop().unwrap().1
    }

    pub(super) fn try_ask(&mut self, who: u8, id: &str, op: WriteOp) -> AdmissionResult {
        self.try_ask_by(key(who), id, op)
    }

    pub(super) fn try_ask_by(&mut self, key: PublicKey, id: &str, op: WriteOp) -> AdmissionResult {
        let request = WriteRequest { key, id: id.parse().unwrap(), op, rules: self.rules.clone() };
        let WriteOutcome::Request(result) = self.write(Write::Request(request)) else { panic!("not an answer") };
        result
    }

    /// Asks with a fresh id.
    pub(super) fn ask(&mut self, who: u8, op: WriteOp) -> Accepted {
        self.requests += 1;
        let id = format!("{}-{}", self.origin, self.requests);
        self.try_ask(who, &id, op).unwrap()
    }

    pub(super) fn register(&mut self, who: u8, name: &str) -> Accepted {
        self.ask(who, WriteOp::register(name.parse().unwrap()))
    }

    pub(super) fn join(&mut self, who: u8, name: &str) -> Accepted {
        self.ask(who, WriteOp::join(name))
    }

    pub(super) fn leave(&mut self, who: u8, name: &str) -> Accepted {
        self.ask(who, WriteOp::leave(name))
    }

    pub(super) fn post(&mut self, who: u8, text: &str) -> Accepted {
        self.ask(who, say(text))
    }

    pub(crate) fn store_state(&self) -> StoreState {
        crate::service::commit::store_state(&self.rows)
    }

    /// Takes all that another host has and this one lacks.
    pub(crate) fn pull(&mut self, other: &Self) {
        for batch in self.missing_batches(other) {
            assert_eq!(self.write(batch), WriteOutcome::Done);
        }
    }

    /// The writes that would bring it the entries of another host.
    pub(super) fn missing_batches(&self, other: &Self) -> Vec<Write> {
        let held = self.store_state().vector;
        let after: Vec<_> = other.store_state().vector.iter().map(|(origin, _)| (origin, held.get(origin))).collect();
        let chunk = crate::service::log::read_log(&other.rows, &after, usize::MAX);
        assert_eq!(chunk.cut, []);
        chunk.batches.into_iter().map(Write::Batch).collect()
    }
}

pub(super) fn batch(host: &str, from: u64, entries: &[Entry]) -> EntryBatch {
    EntryBatch { origin: origin(host), from: Seq(from), entries: entries.iter().map(Entry::encode).collect() }
}
