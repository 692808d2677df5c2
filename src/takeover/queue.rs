//! Holds the plans that a pass must send in a temporary file, and returns them in the order of their keys.
//!
//! Nothing can be sent before the whole source is read. A stale write may have the name or the address that a new one needs,
//! and only the end shows which writes are stale.

use minicbor::{Decode, Encode};
use rusqlite::{Connection, params};

use crate::writer::plan::{Plan, Write};
use gaggle_client::v2::{DatedWrite, Operation, RecordKey, tagged};
use gaggle_ops::error::Error;

/// The bytes of plans that are read at once.
const PAGE_BYTES: usize = 256 << 10;

/// A plan with writes that the cluster lacks.
#[derive(Encode, Decode)]
pub(crate) struct Pending {
    #[n(0)]
    pub(crate) plan: Plan,
    /// The indexes of those writes.
    #[n(1)]
    pub(crate) missing: Vec<usize>,
}

impl Pending {
    pub(crate) fn writes(&self) -> impl Iterator<Item = &Write> {
        self.missing.iter().filter_map(|index| self.plan.writes.get(*index))
    }

    /// What decides its place in its stage. Most rows that a like or a follow adds to the store have keys that start with the
    /// account that it concerns, so those of one account are sent together. Posts are in the order of their keys already.
    fn place(&self) -> Vec<u8> {
        let Some(Operation::Dated(dated)) = self.plan.writes.first().map(|write| &write.request.op) else {
            return Vec::new();
        };
        let DatedWrite::Record(record) = &dated.write else { return Vec::new() };
        if let RecordKey::Post(post) = &record.key {
            post.key()
        } else if let RecordKey::Account(name) = &record.key {
            name.clone().into_bytes()
        } else {
            Vec::new()
        }
    }
}

/// Some plans of one stage. All or none of them are ordered.
pub(crate) struct Page {
    pub(crate) stage: u8,
    pub(crate) plans: Vec<Pending>,
}

impl Page {
    /// Whether it can be sent while the pages of a stage are on their way.
    pub(crate) fn may_overtake(&self, stage: u8) -> bool {
        self.stage == stage && self.plans.iter().all(|pending| !pending.plan.is_ordered)
    }
}

pub(crate) struct Queue {
    connection: Connection,
    /// The plans that were added.
    pub(crate) count: u64,
    /// The key of the last plan that was returned.
    position: Vec<u8>,
}

fn failed(error: impl std::fmt::Display) -> Error {
    Error::failed(format!("cannot use a temporary file: {error}")).hint("set TMPDIR to a folder with free space")
}

impl Queue {
    /// The file has no name, so its keys and passwords go with the process.
    pub(crate) fn new() -> Result<Self, Error> {
        let connection = Connection::open("").map_err(failed)?;
        let schema = "PRAGMA page_size = 8192; PRAGMA journal_mode = OFF; PRAGMA cache_size = -16000;
                      CREATE TABLE plans (key BLOB PRIMARY KEY, plan BLOB) WITHOUT ROWID; BEGIN";
        connection.execute_batch(schema).map_err(failed)?;
        Ok(Self { connection, count: 0, position: Vec::new() })
    }

    /// Adds a plan, which is returned after those of all earlier stages. The ordered plans of a stage come last.
    pub(crate) fn add(&mut self, stage: u8, pending: &Pending) -> Result<(), Error> {
        self.count += 1;
        let key =
            [&[stage, pending.plan.is_ordered.into()], pending.place().as_slice(), &self.count.to_be_bytes()].concat();
        let mut insert = self.connection.prepare_cached("INSERT INTO plans VALUES (?, ?)").map_err(failed)?;
        insert.execute(params![key, tagged::encode(pending)]).map(drop).map_err(failed)
    }

    /// The next plans, or `None` at the end.
    pub(crate) fn page(&mut self) -> Result<Option<Page>, Error> {
        let mut scan =
            self.connection.prepare_cached("SELECT * FROM plans WHERE key > ? ORDER BY key").map_err(failed)?;
        let mut rows = scan.query([self.position.clone()]).map_err(failed)?;
        let mut plans = Vec::new();
        let mut bytes = 0;
        while bytes < PAGE_BYTES
            && let Some(row) = rows.next().map_err(failed)?
        {
            let key: Vec<u8> = row.get(0).map_err(failed)?;
            if !plans.is_empty() && key.get(..2) != self.position.get(..2) {
                break;
            }
            let plan: Vec<u8> = row.get(1).map_err(failed)?;
            plans.push(tagged::decode(&plan).map_err(failed)?);
            bytes += plan.len();
            self.position = key;
        }
        Ok(self.position.first().filter(|_| !plans.is_empty()).map(|stage| Page { stage: *stage, plans }))
    }
}
