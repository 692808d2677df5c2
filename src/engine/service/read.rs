//! The engine's reads, for the microblog's payload.

use crate::replica::log::{self, LogRead};
use crate::replica::meta::{Meta, StoreState};
use crate::replica::repair::{self, Finding, RepairRequest};
use crate::replica::rows::Rows;
use crate::replica::snapshot::{self, Chunk};
use gaggle_base::id::{Origin, Seq, VersionVector};
use gaggle_protocol::model::payload::Payload;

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
