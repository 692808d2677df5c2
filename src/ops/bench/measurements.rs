//! Collects the latencies, errors and replica counts of requests.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::error::Error;
use crate::latency::Latencies;
use gaggle_client::{ClientError, Written};

/// The measurements of one client, or of several merged.
#[derive(Debug, Default)]
pub struct Measurements {
    /// The latencies of successful requests, by operation.
    pub by_op: BTreeMap<&'static str, Latencies>,
    pub errors: u64,
    pub first_error: Option<Error>,
    /// The lowest replica count that a write was acknowledged with.
    pub copies: Option<u32>,
}

impl Measurements {
    /// Records one request. The result of a read is `Ok(None)`.
    pub fn record(
        &mut self,
        op: &'static str,
        latency: Duration,
        result: Result<Option<Written>, ClientError>,
    ) -> Result<(), Error> {
        match result {
            Ok(written) => {
                self.lower_copies(written.map(|written| written.copies));
                self.op(op)?.record(latency);
            }
            Err(error) => {
                self.errors += 1;
                self.first_error.get_or_insert_with(|| error.into());
            }
        }
        Ok(())
    }

    fn lower_copies(&mut self, copies: Option<u32>) {
        self.copies = self.copies.into_iter().chain(copies).min();
    }

    fn op(&mut self, op: &'static str) -> Result<&mut Latencies, Error> {
        use std::collections::btree_map::Entry;
        match self.by_op.entry(op) {
            Entry::Occupied(entry) => Ok(entry.into_mut()),
            Entry::Vacant(entry) => Ok(entry.insert(Latencies::new()?)),
        }
    }

    pub fn merge(&mut self, other: Self) -> Result<(), Error> {
        for (op, latencies) in &other.by_op {
            self.op(op)?.merge(latencies);
        }
        self.errors += other.errors;
        self.first_error = self.first_error.take().or(other.first_error);
        self.lower_copies(other.copies);
        Ok(())
    }

    /// The number of successful requests of an operation.
    pub fn count(&self, op: &str) -> u64 {
        self.by_op.get(op).map_or(0, Latencies::count)
    }

    /// The latencies of all operations together.
    pub fn total(&self) -> Result<Latencies, Error> {
        let mut total = Latencies::new()?;
        self.by_op.values().for_each(|latencies| total.merge(latencies));
        Ok(total)
    }
}
