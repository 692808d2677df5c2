//! A site with many accounts, which counts the rows that each request visits.

use std::cell::Cell;

use crate::dispatch::admission::OperationRequest;
use crate::dispatch::query::QueryRequest;
use crate::replica::caching::cache::Cache;
use crate::replica::memory_tables::{Tables, Transaction};
use crate::replica::rows::{Changed, Rows, RowsMut, RowsVersion, Table, Walk};
use crate::service::testing::host::Host;
use crate::service::{Write, WriteId, WriteOutcome, commit_in_blocks};
use crate::social::context::Source;
use crate::social::counts::verify;
use gaggle_base::id::{PostText, PublicKey, RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::{Value, operator_key};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, TimeRange, Timeline};
use gaggle_protocol::model::requests::response::{PostView, QueryResponse};

/// The number that stands for the operators.
pub(crate) const OPERATOR: u32 = u32::MAX;

pub(crate) fn key(who: u32) -> PublicKey {
    let mut key = [7; 32];
    key[..4].copy_from_slice(&who.to_be_bytes());
    if who == OPERATOR { operator_key() } else { PublicKey(key) }
}

pub(crate) fn user(who: u32) -> UserId {
    UserId::of(&key(who))
}

pub(crate) fn name(who: u32) -> String {
    format!("u{who:05}")
}

pub(crate) fn text(text: &str) -> PostText {
    text.parse().unwrap()
}

pub(crate) fn register(who: u32) -> Operation {
    Operation::register(name(who).parse().unwrap())
}

pub(crate) fn poll() -> Poll {
    Poll::new(&["yes".into(), "no".into()], 3_600)
}

pub(crate) fn with_poll() -> Operation {
    Operation::Post(NewPost { poll: Some(Box::new(poll())), ..NewPost::new(text("well? #vote")) })
}

pub(crate) fn private(words: &str) -> Operation {
    Operation::Post(NewPost { visibility: Some(Visibility::Private), ..NewPost::new(text(words)) })
}

pub(crate) fn quote(post: &PostId) -> Operation {
    Operation::Post(NewPost { quote: Some(post.clone()), ..NewPost::new(text("look")) })
}

pub(crate) fn mark(collection: Collection, post: &PostId) -> Operation {
    Operation::set_post(collection, post.clone(), Value::On)
}

pub(crate) fn relate(collection: Collection, who: u32) -> Operation {
    Operation::set_account(collection, name(who), Value::On)
}

pub(crate) fn newest(limit: u32) -> TimeRange {
    TimeRange { limit, ..TimeRange::ALL }
}

/// Rows that count each seek, visit and write, and that report their changes to a cache.
pub(crate) struct Metered<'a> {
    pub(crate) rows: Transaction<'a>,
    changes: &'a mut Vec<(Table, Vec<u8>)>,
    pub(crate) cost: Cell<usize>,
}

impl Metered<'_> {
    fn charge<T>(&self, result: T) -> T {
        self.cost.set(self.cost.get() + 1);
        result
    }
}

impl Rows for Metered<'_> {
    fn count(&self, table: Table) -> u64 {
        self.charge(self.rows.count(table))
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.charge(self.rows.get(table, key))
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.charge(&self.rows).ascend(table, from, to, &mut |key, value| self.charge(visit(key, value)));
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.charge(&self.rows).descend(table, from, to, &mut |key, value| self.charge(visit(key, value)));
    }

    fn version(&self) -> Option<RowsVersion> {
        Some(RowsVersion(0, self.changes.len() as u64))
    }

    fn changed(&self, since: RowsVersion, visit: &mut dyn FnMut(Table, &[u8])) -> Changed {
        self.changes[usize::try_from(since.1).unwrap()..].iter().for_each(|(table, key)| visit(*table, key));
        Changed::Told
    }

    fn unlimited(&self) -> Option<&dyn Rows> {
        Some(&self.rows)
    }
}

impl RowsMut for Metered<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) {
        self.changes.push(self.charge((table, key.to_vec())));
        self.rows.put(table, key, value);
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        self.changes.push(self.charge((table, key.to_vec())));
        self.rows.delete(table, key);
    }
}

/// A host with numbered accounts.
pub(crate) struct Site {
    pub(crate) host: Host,
    changes: Vec<(Table, Vec<u8>)>,
}

impl Site {
    pub(crate) fn new(accounts: u32) -> Self {
        let mut site = Self::at("a");
        site.run_all((0..accounts).map(|who| (who, register(who))));
        site
    }

    pub(crate) fn at(host: &str) -> Self {
        let mut site = Self { host: Host::new(host, 1_000_000), changes: Vec::new() };
        site.host.rules.source = Source::Gateway;
        site.host.write(Write::RaiseVersion(gaggle_base::capability::VERSION));
        site.settle();
        site
    }

    pub(crate) fn copy(&self) -> Self {
        let host = Host { rows: self.host.rows.clone(), rules: self.host.rules.clone(), ..self.host };
        Self { host, changes: Vec::new() }
    }

    pub(crate) fn metered(&mut self) -> Metered<'_> {
        Metered { rows: Transaction::new(&mut self.host.rows), changes: &mut self.changes, cost: Cell::new(0) }
    }

    /// Commits writes, with background steps of `block` sources.
    pub(crate) fn commit(&mut self, writes: Vec<Write>, block: u64) -> (Vec<(WriteId, WriteOutcome)>, Metered<'_>) {
        self.host.wall.0 += 1_000;
        let epoch = self.host.epoch;
        let wall = self.host.wall;
        let writes = Vec::from_iter((0..).map(WriteId).zip(writes));
        let mut rows = self.metered();
        (commit_in_blocks(&mut rows, epoch, wall, &writes, block).unwrap().outcomes, rows)
    }

    /// Finishes the background work.
    pub(crate) fn settle(&mut self) {
        while self.host.store_state().is_index_due {
            self.commit(vec![Write::Index], 64);
        }
    }

    pub(crate) fn last_id(&self) -> RequestId {
        format!("{}-{}", self.host.origin, self.host.requests).parse().unwrap()
    }

    pub(crate) fn write(&mut self, who: u32, op: Operation) -> Write {
        self.host.requests += 1;
        let id = op.fixed_id().unwrap_or_else(|| self.last_id());
        Write::Operation(OperationRequest::from_parts(key(who), id, op, self.host.rules.clone()))
    }

    #[track_caller]
    pub(crate) fn run_all(&mut self, ops: impl IntoIterator<Item = (u32, Operation)>) {
        let writes = ops.into_iter().map(|(who, op)| self.write(who, op)).collect();
        for (id, outcome) in self.commit(writes, limits::LOG_BLOCK_ENTRIES).0 {
            assert!(matches!(outcome, WriteOutcome::Request(Ok(_))), "{id:?}: {outcome:?}");
        }
    }

    /// Runs an operation, and returns the id that it has if it is a post.
    #[track_caller]
    pub(crate) fn run(&mut self, who: u32, op: Operation) -> PostId {
        self.run_all([(who, op)]);
        PostId { author: user(who), request: self.last_id() }
    }

    pub(crate) fn request(&self, who: u32, query: Query) -> QueryRequest {
        let high_watermark = crate::replica::meta::held(&self.host.rows);
        QueryRequest::new(user(who), query, Readers::Everybody, high_watermark)
    }

    #[track_caller]
    pub(crate) fn read(&self, who: u32, query: Query) -> QueryResponse {
        self.request(who, query).evaluate(&self.host.rows).unwrap()
    }

    /// The response to a query, and the rows that it took.
    pub(crate) fn measure(&mut self, request: &QueryRequest, cache: &mut Cache) -> (QueryResponse, usize) {
        let rows = self.metered();
        let response = request.evaluate_cached(&rows, cache).unwrap_or_else(|error| panic!("{request:?}: {error}"));
        (response, rows.cost.get())
    }

    pub(crate) fn posts(&self, who: u32, of: Timeline) -> Vec<PostView> {
        let query = Query::Posts(PostsQuery::newest(of, limits::ANSWER_POSTS_MAX));
        let QueryResponse::Posts { posts, .. } = self.read(who, query) else { panic!("not posts") };
        posts
    }

    #[track_caller]
    pub(crate) fn assert_exact(&self) {
        assert_eq!(verify(&self.host.rows), Some(Vec::new()));
        assert_eq!(self.host.store_state().digest, crate::replica::digest::digest_of(&self.host.rows));
    }

    /// The rows that a backup holds.
    pub(crate) fn backup(&self) -> Tables {
        let mut rows = self.host.rows.clone();
        let local = rows.table(Table::Meta).into_iter().map(|(key, _)| key);
        local
            .filter(|key| crate::social::search::index::has_row(Table::Meta, key))
            .for_each(|key| rows.delete(Table::Meta, &key));
        rows
    }
}
