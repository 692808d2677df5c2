//! Reads: the engine's for the microblog's payload, and version 1 queries and streams on the model.

use crate::dispatch::query::QueryRequest;
use crate::replica::caching::cache::Cache;
use crate::replica::log::{self, LogRead};
use crate::replica::meta::{Meta, StoreState};
use crate::replica::repair::{self, Finding, RepairRequest};
use crate::replica::rows::Rows;
use crate::replica::snapshot::{self, Chunk};
use crate::social::timelines::streams::{self, StreamStep, StreamSubscription};
use crate::wire::v1::read::{FeedItem, LiveList, Query, QueryResult};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{FeedId, Origin, Seq, UserId, VersionVector};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::requests::query::Scope;
use gaggle_protocol::model::requests::response::{QueryResponse, StreamEvent};

/// Reads the state of a store.
pub fn store_state(rows: &dyn Rows) -> StoreState {
    Meta::load(rows).store_state::<Payload>(rows)
}

/// Reads the entries after each of these positions, in causal order: at most `bytes_max` bytes and `BATCH_PARTS_MAX`
/// batches, but at least one entry.
pub fn read_log(rows: &dyn Rows, after: &[(Origin, Seq)], bytes_max: usize) -> LogRead {
    log::read_log::<Payload>(rows, after, bytes_max)
}

/// Reads the chunk of a snapshot that starts at `at`. An empty key gives the first chunk.
pub fn read_chunk(rows: &dyn Rows, at: &[u8], bytes_max: usize) -> Chunk {
    snapshot::read_chunk::<Payload>(rows, at, bytes_max)
}

/// [`read_chunk`] with only the requests of which `receiver` lacks an entry.
pub fn read_missed(rows: &dyn Rows, at: &[u8], bytes_max: usize, receiver: &VersionVector) -> Chunk {
    snapshot::read_missed::<Payload>(rows, at, bytes_max, receiver)
}

impl RepairRequest {
    /// Performs this read.
    pub fn evaluate(&self, rows: &dyn Rows) -> Finding {
        repair::evaluate::<Payload>(rows, self)
    }
}

impl QueryRequest {
    /// A version 1 query.
    pub fn of_v1(query: Query, high_watermark: VersionVector, readers: Readers) -> Self {
        Self { scope: Scope::Unrestricted, ..Self::new(query.user, query.question.into(), readers, high_watermark) }
    }

    /// The result of a query that [`Self::of_v1`] made.
    pub fn v1_result(result: Result<QueryResponse, Refusal>) -> QueryResult {
        result?.into_v1().ok_or_else(|| Refusal::new(ErrorCode::BadRequest, "this query needs a newer client"))
    }
}

/// Evaluates a version 1 query as of the high watermark, if its sender is among the readers.
pub fn answer(rows: &dyn Rows, high_watermark: &VersionVector, readers: Readers, query: &Query) -> QueryResult {
    QueryRequest::v1_result(QueryRequest::of_v1(query.clone(), high_watermark.clone(), readers).evaluate(rows))
}

impl Cache {
    /// [`answer`] with fewer lookups, if the query is for a timeline.
    pub fn answer(&mut self, rows: &dyn Rows, upto: &VersionVector, readers: Readers, query: &Query) -> QueryResult {
        QueryRequest::v1_result(QueryRequest::of_v1(query.clone(), upto.clone(), readers).evaluate_cached(rows, self))
    }
}

/// A version 1 stream: whose it is, and what it delivers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// The stream.
    pub feed: FeedId,
    /// The reader: the hash of a key, or the account that the key acts for.
    pub user: UserId,
    /// The account that it counts against. It ends if its key acts for another one.
    pub person: Option<UserId>,
    /// What it delivers.
    pub list: LiveList,
    /// Who may read the site.
    pub readers: Readers,
}

impl From<Subscription> for StreamSubscription {
    fn from(Subscription { feed, user, person, list, readers }: Subscription) -> Self {
        Self { feed, user, account: person, kind: list.into(), readers, scope: Scope::Unrestricted, is_for_app: false }
    }
}

/// What is new in one version 1 stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FeedStep {
    /// The stream.
    pub feed: FeedId,
    /// Its events in the order of arrival, or why it ends.
    pub items: Result<Vec<FeedItem>, Refusal>,
}

/// Converts the result of advancing streams to version 1.
pub(crate) fn step_into_v1((steps, cursor): (Vec<StreamStep>, VersionVector)) -> (Vec<FeedStep>, VersionVector) {
    let items = |events: Vec<StreamEvent>| events.into_iter().filter_map(StreamEvent::into_v1).collect();
    (steps.into_iter().map(|step| FeedStep { feed: step.feed, items: step.events.map(items) }).collect(), cursor)
}

/// The inverse of [`step_into_v1`].
pub(crate) fn step_from_v1(steps: Vec<FeedStep>, cursor: VersionVector) -> (Vec<StreamStep>, VersionVector) {
    let events = |items: Vec<FeedItem>| items.into_iter().map(Into::into).collect();
    (steps.into_iter().map(|step| StreamStep { feed: step.feed, events: step.items.map(events) }).collect(), cursor)
}

/// [`advance_streams`](streams::advance_streams) for version 1 streams.
pub fn advance(
    rows: &dyn Rows,
    from: &VersionVector,
    high_watermark: &VersionVector,
    feeds: &[Subscription],
) -> (Vec<FeedStep>, VersionVector) {
    let feeds: Vec<StreamSubscription> = feeds.iter().cloned().map(Into::into).collect();
    step_into_v1(streams::advance_streams(rows, from, high_watermark, &feeds))
}
