//! One host on tables in memory, and builders for its entries. Users are numbered, and each number has a key.

use crate::dispatch::admission::OperationRequest;
use crate::replica::digest::Digested;
use crate::replica::log::EntryBatch;
use crate::replica::memory_tables::Tables;
use crate::replica::meta::Meta;
use crate::replica::meta::{StoreState, WriterMark};
use crate::replica::rows::{Table, delete_range};
use crate::service::AdmissionResult;
use crate::service::{Committed, Write, WriteId, WriteOutcome, commit, take_epoch};
use crate::social::context::AdmissionRules;
use crate::social::context::SiteRules;
use crate::social::tables::schema::Entry;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{EntryId, Epoch, Origin, ProcessId, PublicKey, RequestId, Seq, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::operation::Operation;

impl Tables {
    /// Returns a copy with only the rows that the digest covers. Converged hosts agree on those.
    pub(crate) fn merged(&self) -> Self {
        let mut merged = self.clone();
        let others = Table::ALL.into_iter().filter(|table| !table.merged());
        others.for_each(|table| delete_range(&mut merged, table, &[], &[]));
        merged
    }

    /// Merges an entry into the tables directly, without the log and its checks of order.
    /// The merged rows without the operators', such as the notices of a repair.
    pub(crate) fn of_users(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        let operator = gaggle_protocol::model::record::operator_id().0;
        let rows = Table::ALL.into_iter().filter(|table| table.merged()).flat_map(|table| self.table(table));
        rows.filter(|(key, _)| !key.windows(operator.len()).any(|part| part == operator)).collect()
    }

    pub(crate) fn apply(&mut self, entry: &Entry) {
        let before = Meta::load(self);
        let mut digested = Digested::new(self, Table::Posts);
        let mut after = before.clone();
        crate::replica::merge::apply(&mut digested, &mut after.trim, entry);
        after.digest = digested.after(before.digest);
        after.save(&before, self);
    }

    pub(crate) fn table(&self, table: Table) -> Vec<(Vec<u8>, Vec<u8>)> {
        self.range(table, &[], &[]).map(|(key, value)| (key.to_vec(), value.to_vec())).collect()
    }
}

pub(crate) fn origin(host: &str) -> Origin {
    Origin { host: host.parse().unwrap(), incarnation: 7 }
}

pub(crate) fn key(number: u8) -> PublicKey {
    PublicKey([number; 32])
}

pub(crate) fn user(number: u8) -> UserId {
    UserId::of(&key(number))
}

pub(crate) fn entry(host: &str, seq: u64, hlc: u64, who: u8, request: &str, payload: Payload) -> Entry {
    let id = EntryId { origin: origin(host), seq: Seq(seq) };
    Entry {
        id,
        hlc: Hlc(hlc),
        user: user(who),
        request: request.parse().unwrap(),
        after: VersionVector::new(),
        payload,
        backdated: None,
        is_late_act: false,
    }
}

/// An entry that a host creates by itself, such as a trim. It belongs to no account.
pub(crate) fn own_entry(host: &str, seq: u64, hlc: u64, payload: Payload) -> Entry {
    let request = RequestId::of_trim();
    let id = EntryId { origin: origin(host), seq: Seq(seq) };
    Entry {
        id,
        hlc: Hlc(hlc),
        user: UserId::NOBODY,
        request,
        after: VersionVector::new(),
        payload,
        backdated: None,
        is_late_act: false,
    }
}

/// The payload that follows or unfollows an account.
pub(crate) fn follow_payload(followee: UserId, value: Value) -> Payload {
    Payload::Record(Record { collection: Collection::Follow, key: RecordKey::Account(followee), value })
}

/// The first entries in the log of host `b`, all of them posts by user 1.
pub(crate) fn first_posts(count: u64) -> Vec<Entry> {
    let post = |n: u64| {
        entry(
            "b",
            n,
            n * 10,
            1,
            &format!("r{n}"),
            Payload::Post(Post::from_parts(format!("p{n}").parse().unwrap(), Default::default())),
        )
    };
    (1..=count).map(post).collect()
}

/// The write that publishes this text.
pub(crate) fn say(text: &str) -> Operation {
    Operation::post(text.parse().unwrap())
}

/// The error code of a write that must have been rejected.
pub(crate) fn refused(result: AdmissionResult) -> ErrorCode {
    result.unwrap_err().code
}

/// One host: rows, its epoch, and a clock that rises by a microsecond at each commit.
pub(crate) struct Host {
    pub(crate) rows: Tables,
    pub(crate) epoch: Epoch,
    pub(crate) origin: Origin,
    pub(crate) wall: Wall,
    pub(crate) rules: AdmissionRules,
    pub(crate) site: SiteRules,
    pub(crate) requests: u32,
}

impl Entry {
    /// Its canonical bytes, whether or not it is valid.
    pub(crate) fn encode(&self) -> Vec<u8> {
        gaggle_base::convert::encode(self)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, crate::replica::entry::EntryError> {
        crate::replica::entry::decode(bytes)
    }
}

/// A replication batch from the log of `host`, which starts at sequence number `from`.
pub(crate) fn batch(host: &str, from: u64, entries: &[Entry]) -> EntryBatch {
    EntryBatch { origin: origin(host), from: Seq(from), entries: entries.iter().map(Entry::encode).collect() }
}

impl Host {
    pub(crate) fn new(name: &str, wall: u64) -> Self {
        let mut rows = Tables::default();
        let process: ProcessId = "P".parse().unwrap();
        let epoch = take_epoch(&mut rows, &WriterMark { process, pid: 1, version: crate::wire::VERSION }).epoch;
        let mut host = Self {
            rows,
            epoch,
            origin: origin(name),
            wall: Wall(wall),
            rules: Default::default(),
            site: SiteRules::default(),
            requests: 0,
        };
        let begun = host.write(Write::SetOrigin(host.origin));
        assert_eq!(begun, WriteOutcome::Done);
        host
    }

    /// Starts as the primary of the store, which raises the version of an older one.
    pub(crate) fn take_epoch(&mut self) {
        let mark = WriterMark { process: "P".parse().unwrap(), pid: 1, version: gaggle_base::capability::VERSION };
        self.epoch = take_epoch(&mut self.rows, &mark).epoch;
    }

    pub(crate) fn commit(&mut self, writes: Vec<Write>) -> Committed {
        self.wall.0 += 1;
        let writes: Vec<_> = writes.into_iter().zip(0..).map(|(write, id)| (WriteId(id), write)).collect();
        commit(&mut self.rows, self.epoch, self.wall, &writes).unwrap()
    }

    pub(crate) fn write(&mut self, write: Write) -> WriteOutcome {
        self.commit(vec![write]).outcomes.pop().unwrap().1
    }

    /// Sends a write with this request id.
    pub(crate) fn try_ask(&mut self, who: u8, id: &str, op: Operation) -> AdmissionResult {
        self.try_ask_by(key(who), id, op)
    }

    pub(crate) fn try_ask_by(&mut self, key: PublicKey, id: &str, op: Operation) -> AdmissionResult {
        let request = OperationRequest::from_parts(key, id.parse().unwrap(), op, self.rules.clone());
        let WriteOutcome::Request(result) = self.write(Write::Operation(request)) else {
            panic!("not the outcome of a request")
        };
        result
    }

    /// Sends a write with a new request id, and expects it to be accepted.
    pub(crate) fn ask(&mut self, who: u8, op: Operation) -> Accepted {
        self.requests += 1;
        let id = format!("{}-{}", self.origin, self.requests);
        self.try_ask(who, &id, op).unwrap()
    }

    pub(crate) fn register(&mut self, who: u8, name: &str) -> Accepted {
        self.ask(who, Operation::register(name.parse().unwrap()))
    }

    /// Follows an account.
    pub(crate) fn join(&mut self, who: u8, name: &str) -> Accepted {
        self.ask(who, Operation::follow(name))
    }

    /// Unfollows an account.
    pub(crate) fn leave(&mut self, who: u8, name: &str) -> Accepted {
        self.ask(who, Operation::unfollow(name))
    }

    pub(crate) fn post(&mut self, who: u8, text: &str) -> Accepted {
        self.ask(who, say(text))
    }

    pub(crate) fn store_state(&self) -> StoreState {
        crate::service::store_state(&self.rows)
    }

    /// Replicates every entry that `other` holds and this host lacks.
    pub(crate) fn pull(&mut self, other: &Self) {
        for batch in self.missing_batches(other) {
            assert_eq!(self.write(batch), WriteOutcome::Done);
        }
    }

    /// The batches with the entries that `other` holds and this host lacks.
    pub(crate) fn missing_batches(&self, other: &Self) -> Vec<Write> {
        let held = self.store_state().vector;
        let after: Vec<_> = other.store_state().vector.iter().map(|(origin, _)| (origin, held.get(origin))).collect();
        let chunk = crate::service::read_log(&other.rows, &after, usize::MAX);
        assert_eq!(chunk.cut, []);
        chunk.batches.into_iter().map(Write::Batch).collect()
    }
}
