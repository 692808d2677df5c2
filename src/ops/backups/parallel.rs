//! Transfers several media files at once, because each waits for the destination.

use std::sync::{Mutex, OnceLock, PoisonError};

use tokio_util::sync::CancellationToken;

use crate::error::{Cause, Error};
use gaggle_base::limits;

/// Calls `work` for each item, and returns the results in any order. Stops at the first error.
pub(super) fn map<T, R: Send>(
    items: impl Iterator<Item = T> + Send,
    cancel: &CancellationToken,
    work: impl Fn(T) -> Result<R, Error> + Sync,
) -> Result<Vec<R>, Error> {
    let items = Mutex::new(items);
    let results = Mutex::new(Vec::new());
    let failure = OnceLock::new();
    let next = || items.lock().unwrap_or_else(PoisonError::into_inner).next();
    let worker = || {
        while let Some(item) = next().filter(|_| failure.get().is_none() && !cancel.is_cancelled()) {
            match work(item) {
                Ok(result) => results.lock().unwrap_or_else(PoisonError::into_inner).push(result),
                Err(error) => drop(failure.set(error)),
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..limits::BACKUP_TRANSFERS_MAX {
            scope.spawn(worker);
        }
    });
    if cancel.is_cancelled() {
        return Err(Error::new(Cause::Interrupted, "interrupted").hint("run the command again"));
    }
    failure.into_inner().map_or_else(|| Ok(results.into_inner().unwrap_or_else(PoisonError::into_inner)), Err)
}
