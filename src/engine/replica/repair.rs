//! Anti-entropy: the reads by which two replicas find the requests in which they differ.
//!
//! One replica [summarizes](RepairQuery::Summarize) a range of its table of requests, the other
//! [compares](RepairQuery::Compare) the hashes with its own, and the first [fetches](RepairQuery::Fetch) the parts that
//! differ. Those are chunks of a snapshot and merge like any other, so deletes and cutoffs stay in force.
//!
//! Both replicas keep committing meanwhile. A request with an entry that only one of them holds is left to the log.
//! Each read is bounded and keeps no state; `mesh::replication::repair` decides their order.
//!
//! Ranges of 256 requests are compared first, and those that differ again in ranges of 8. Hashes are computed on
//! demand, 4,096 requests per read: a stored Merkle tree would make the rare repair faster, and every commit slower. A
//! read that meets a bad checksum sends nothing. Every chunk carries its sender's trim.
//!
//! A log holds one branch of a fork, so a repair truncates it past the fork, and its readers use the tables. If both
//! branches gave one account's writes the same timestamp, they move a few ticks apart.

use minicbor::{Decode, Encode};

use crate::replica::digest::row_hash;
use crate::replica::log::{LogReader, LogRecord};
use crate::replica::meta::{self, Meta};
use crate::replica::payload::{Carrier, Lifetime, MergeAction, Payload};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::replica::snapshot::{self, KnownRequest};
use crate::replica::{entry, keys};
use gaggle_base::id::{Seq, VersionVector};
use gaggle_base::limits;

/// The keys `from..to` of the table of requests. An empty key is the table's start or end.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Span {
    #[cbor(n(0), with = "minicbor::bytes")]
    pub from: Vec<u8>,
    #[cbor(n(1), with = "minicbor::bytes")]
    pub to: Vec<u8>,
}

/// The hash of the requests in a span.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SpanHash {
    #[n(0)]
    pub span: Span,
    #[cbor(n(1), with = "minicbor::bytes")]
    pub hash: [u8; 16],
}

/// One read of a repair.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum RepairQuery {
    /// Divides the start of a span into parts with this number of requests, and hashes each.
    #[n(0)]
    Summarize(#[n(0)] Span, #[n(1)] usize),
    /// Finds the spans whose hashes differ here.
    #[n(1)]
    Compare(#[n(0)] Vec<SpanHash>),
    /// Reads the requests at the start of a span.
    #[n(2)]
    Fetch(#[n(0)] Span),
    /// Like `Fetch`, but only for requests that never expire. Those include all that decide who may read the others.
    #[n(3)]
    FetchPermanent(#[n(0)] Span),
    /// Fingerprints this number of each origin's last common entries, oldest first. Each span has one request.
    #[n(4)]
    Fingerprint(#[n(0)] u64),
    /// Finds the fingerprints whose entries are not in the tables here.
    #[n(5)]
    Verify(#[n(0)] Vec<SpanHash>),
}

/// The result of a [`RepairQuery`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Finding {
    /// The hashes of consecutive parts, and the rest of the span.
    #[n(0)]
    Summary(#[n(0)] Vec<SpanHash>, #[n(1)] Option<Span>),
    /// The spans that differ. Adjacent ones are joined.
    #[n(1)]
    Differing(#[n(0)] Vec<Span>),
    /// A chunk of a snapshot, and the rest of the span.
    #[n(2)]
    Rows(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>, #[n(1)] Option<Span>),
    /// The replica is receiving a snapshot, or a row failed its checksum.
    #[n(3)]
    Unavailable,
}

/// A query with its context.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct RepairRequest {
    /// Matches the response to this request.
    #[n(0)]
    pub id: u64,
    /// The entries that both replicas hold.
    #[n(1)]
    pub common: VersionVector,
    #[n(2)]
    pub query: RepairQuery,
}

/// Evaluates a request.
pub(crate) fn evaluate<P: Payload>(rows: &dyn Rows, request: &RepairRequest) -> Finding {
    let meta = Meta::load(rows);
    let is_whole = meta.snapshot.is_none() && meta.unheld.vector.is_empty();
    let replica = Replica { rows, meta, common: &request.common };

    match &request.query {
        RepairQuery::Fingerprint(count) => {
            Finding::Summary(fingerprints::<P>(rows, &request.common.common(&replica.meta.vector), *count), None)
        }
        RepairQuery::Verify(theirs) => {
            let missing = theirs.iter().take(limits::REPAIR_ROWS_MAX).filter(|one| !is_merged::<P>(rows, one));
            Finding::Differing(missing.map(|one| one.span.clone()).collect())
        }
        _ if !is_whole => Finding::Unavailable,
        RepairQuery::Summarize(span, width) => replica.summarize::<P>(span, *width),
        RepairQuery::Compare(theirs) => replica.compare::<P>(theirs),
        RepairQuery::Fetch(span) => replica.fetch::<P>(span, Lifetime::Expiring),
        RepairQuery::FetchPermanent(span) => replica.fetch::<P>(span, Lifetime::Permanent),
    }
}

/// The fingerprints of each origin's last `count` entries up to a vector. Those that have left no row are omitted.
fn fingerprints<P: Payload>(rows: &dyn Rows, upto: &VersionVector, count: u64) -> Vec<SpanHash> {
    let mut from: VersionVector = upto.iter().map(|(origin, seq)| (origin, Seq(seq.0.saturating_sub(count)))).collect();
    from.merge(&meta::cut(rows));

    let records = LogReader::between(rows, &from, upto).take(limits::REPAIR_ROWS_MAX);
    records.filter_map(|record| fingerprint::<P>(&record)).filter(|one| is_merged::<P>(rows, one)).collect()
}

/// The key of the request that an entry carries or revises, with a hash of the entry. A trim has none.
fn fingerprint<P: Payload>(record: &LogRecord) -> Option<SpanHash> {
    let entry = entry::parse::<P>(&record.bytes).ok()?;
    let key = match entry.payload.action() {
        MergeAction::Effect => keys::request(entry.user, &entry.request),
        MergeAction::Revise(user, request, _) => keys::request(user, request),
        MergeAction::Trim(_) => return None,
    };
    let hash = carrier_hash(&key, &entry::carrier(&entry));
    Some(SpanHash { span: Span { to: keys::after(&key), from: key }, hash })
}

fn carrier_hash(key: &[u8], carrier: &Carrier) -> [u8; 16] {
    row_hash(Table::Requests, key, &rows::encode(carrier)).to_be_bytes()
}

/// Whether the tables have the entry with this fingerprint, or a delete has made it irrelevant.
fn is_merged<P: Payload>(rows: &dyn Rows, SpanHash { span, hash }: &SpanHash) -> bool {
    let row = keys::parse_request(&span.from).and_then(|(user, id)| RequestRow::<P>::get(rows, user, &id));
    row.is_some_and(|row| row.is_deleted() || row.carriers().any(|carrier| carrier_hash(&span.from, carrier) == *hash))
}

/// A replica as a repair reads it.
struct Replica<'a> {
    rows: &'a dyn Rows,
    meta: Meta,
    common: &'a VersionVector,
}

impl Replica<'_> {
    /// Decodes a request, unless replication has yet to deliver one of its entries to the other replica. An entry that
    /// is in the tables but not held does not count as such: a sweep could not remove it, so only a repair can spread
    /// it.
    ///
    /// An invalid request counts as missing, because the other replica would reject its whole chunk.
    fn settled<P: Payload>(&self, key: &[u8], value: &[u8]) -> Option<KnownRequest<P>> {
        let known = snapshot::read_request::<P>(self.rows, None, key, value)?;
        let is_in_flight = |id| self.meta.vector.holds(id) && !self.common.holds(id);
        let is_settled = !known.row.carriers().any(|carrier| is_in_flight(carrier.id()));
        (is_settled && snapshot::check(&known).is_ok()).then_some(known)
    }

    /// Reads the requests at the start of a span whose lifetime is at least `shortest`.
    fn fetch<P: Payload>(&self, span: &Span, shortest: Lifetime) -> Finding {
        let read =
            |key: &[u8], value: &[u8]| self.settled::<P>(key, value).filter(|one| one.row.lifetime() >= shortest);
        let chunk = snapshot::read_range(self.rows, &span.from, &span.to, limits::SNAPSHOT_BYTES_MAX, read);
        Finding::Rows(chunk.bytes, chunk.next.map(|from| Span { from, to: span.to.clone() }))
    }

    /// Hashes the requests of a span while `left` lasts. Returns the key at which it ran out, if it did.
    fn hash<P: Payload>(&self, span: &Span, left: &mut usize) -> ([u8; 16], Option<Vec<u8>>) {
        let mut sum = 0_u128;
        let mut next = None;
        self.rows.ascend(Table::Requests, &span.from, &span.to, &mut |key, value| {
            if *left == 0 {
                next = Some(key.to_vec());
                return Walk::Stop;
            }
            *left -= 1;
            if let Some(known) = self.settled::<P>(key, value) {
                sum = sum.wrapping_add(row_hash(Table::Requests, key, &rows::encode(&known.row)));
            }
            Walk::On
        });
        (sum.to_be_bytes(), next)
    }

    fn summarize<P: Payload>(&self, span: &Span, width: usize) -> Finding {
        let width = width.clamp(limits::REPAIR_FINE_ROWS, limits::REPAIR_ROWS_MAX);
        let mut parts = Vec::new();
        let mut rest = Some(span.clone());
        while parts.len() * width < limits::REPAIR_ROWS_MAX
            && let Some(mut span) = rest.take()
        {
            let mut left = width;
            let (hash, next) = self.hash::<P>(&span, &mut left);
            rest = next.map(|from| Span { to: std::mem::replace(&mut span.to, from.clone()), from });
            parts.push(SpanHash { span, hash });
        }
        Finding::Summary(parts, rest)
    }

    /// Finds the spans whose hashes differ here. This replica may have far more requests in them, so the work is
    /// limited, and spans beyond the limit count as differing.
    fn compare<P: Payload>(&self, theirs: &[SpanHash]) -> Finding {
        let mut left = 2 * limits::REPAIR_ROWS_MAX;
        let mut differing: Vec<Span> = Vec::new();
        for SpanHash { span, hash } in theirs.iter().take(limits::REPAIR_ROWS_MAX) {
            if self.hash::<P>(span, &mut left) == (*hash, None) {
                continue;
            }
            match differing.last_mut().filter(|last| last.to == span.from) {
                Some(last) => last.to.clone_from(&span.to),
                None => differing.push(span.clone()),
            }
        }
        Finding::Differing(differing)
    }
}
