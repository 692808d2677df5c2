//! Compares all rows of a store with its digest, in one transaction.

use super::handle::LmdbStore;
use crate::store::damage::Damage;
use crate::store::interface::{Store, StoreError};
use gaggle_engine::replica::digest::DigestSum;
use gaggle_engine::replica::log::missing_entries;
use gaggle_engine::replica::rows::{Table, Walk};
use gaggle_engine::service;

/// The rows between two checks of the lease.
const ROWS_PER_CHECK: u64 = 1_024;

impl LmdbStore {
    /// Reads all rows, and counts them. Their checksums do not show that one is missing: the digest does.
    pub fn verify(&self) -> Result<u64, StoreError> {
        let lease = self.lease();
        let mut leased = Ok(());
        let mut count = 0_u64;
        let mut is_whole = false;
        self.read(&mut |rows| {
            let mut sum = DigestSum::default();
            for table in Table::ALL {
                rows.ascend(table, &[], &[], &mut |key, value| {
                    count += 1;
                    sum.add(table, key, value);
                    if count.is_multiple_of(ROWS_PER_CHECK) {
                        leased = lease.check();
                    }
                    if leased.is_ok() { Walk::On } else { Walk::Stop }
                });
            }
            is_whole = sum.digest() == service::store_state(rows).digest && missing_entries(rows) == 0;
        })?;
        leased.map_err(|error| StoreError::Full(error.to_string()))?;
        if is_whole { Ok(count) } else { Err(self.damaged(&Damage::new("rows are missing or outdated"))) }
    }
}
