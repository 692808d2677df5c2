//! A store in memory, for tests and simulations. It never fails, and is gone when it is dropped.
//!
//! The processes of a simulated host share it in an `Arc`; its lock takes the part of LMDB's write lock.

use std::sync::{PoisonError, RwLock};

use super::interface::{Store, StoreError};
use gaggle_base::id::Epoch;
use gaggle_base::time::Wall;
use gaggle_engine::replica::commit::Fenced;
use gaggle_engine::replica::memory_tables::{Tables, Transaction};
use gaggle_engine::replica::meta::{StoreDisk, StoreState, WriterMark};
use gaggle_engine::replica::rows::{Rows, RowsMut};
use gaggle_engine::service;
use gaggle_engine::service::{Committed, Write, WriteId};

/// A store in memory.
#[derive(Debug, Default)]
pub struct MemoryStore {
    tables: RwLock<Tables>,
}

impl MemoryStore {
    /// An empty store.
    pub fn new() -> Self {
        Self::default()
    }

    /// Runs a batch, and returns its result with the bytes held afterwards.
    pub(super) fn write<T>(
        &self,
        batch: impl FnOnce(&mut dyn RowsMut) -> Result<T, Fenced>,
    ) -> Result<(T, StoreDisk), StoreError> {
        // A panic while the lock was held is a bug, and the test that caused it has failed.
        let mut tables = self.tables.write().unwrap_or_else(PoisonError::into_inner);
        let mut transaction = Transaction::new(&mut tables);
        match batch(&mut transaction) {
            Ok(value) => Ok((value, StoreDisk { used: tables.bytes(), ..StoreDisk::default() })),
            Err(fenced) => {
                transaction.undo();
                Err(fenced.into())
            }
        }
    }
}

impl Store for MemoryStore {
    fn take_epoch(&self, writer: &WriterMark) -> Result<StoreState, StoreError> {
        let (mut store_state, disk) = self.write(|rows| Ok(service::take_epoch(rows, writer)))?;
        store_state.disk = disk;
        Ok(store_state)
    }

    fn commit(&self, epoch: Epoch, wall: Wall, writes: Vec<(WriteId, Write)>) -> Result<Committed, StoreError> {
        let (mut committed, disk) = self.write(|rows| service::commit(rows, epoch, wall, &writes))?;
        committed.store_state.disk = disk;
        Ok(committed)
    }

    fn read(&self, reader: &mut dyn FnMut(&dyn Rows)) -> Result<(), StoreError> {
        reader(&*self.tables.read().unwrap_or_else(PoisonError::into_inner));
        Ok(())
    }

    fn clear_dead_readers(&self) {}
}
