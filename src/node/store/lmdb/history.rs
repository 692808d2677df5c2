//! The last commits of this process, from which a [cache](gaggle_engine::replica::caching::cache) learns what has changed.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use gaggle_base::limits;
use gaggle_engine::replica::rows::RowsVersion;

/// A commit: the version of the rows before and after it, and the record of its changes.
#[derive(Debug)]
struct Step {
    from: RowsVersion,
    to: RowsVersion,
    record: Arc<[u8]>,
}

#[derive(Debug, Default)]
struct Steps {
    /// Consecutive commits, oldest first. Each starts at the version where the previous one ends.
    all: VecDeque<Step>,
    bytes: usize,
}

/// A bounded list of recent commits, shared between the writer and the readers.
#[derive(Debug, Default)]
pub(super) struct History(Mutex<Steps>);

impl History {
    fn steps(&self) -> MutexGuard<'_, Steps> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a commit, before readers can see it.
    pub(super) fn push(&self, from: RowsVersion, to: RowsVersion, record: &[u8]) {
        let mut steps = self.steps();
        if steps.all.back().is_some_and(|last| last.to != from) {
            // Another process has committed in between, so the chain is broken.
            *steps = Steps::default();
        }
        steps.bytes += record.len();
        steps.all.push_back(Step { from, to, record: record.into() });
        while steps.bytes > limits::HISTORY_BYTES_MAX
            && let Some(first) = steps.all.pop_front()
        {
            steps.bytes -= first.record.len();
        }
    }

    /// Forgets all commits. This follows a failed commit, because a different one may produce the same version.
    pub(super) fn clear(&self) {
        *self.steps() = Steps::default();
    }

    /// The records of all commits between two versions, or `None` if any of them is missing.
    pub(super) fn between(&self, from: RowsVersion, to: RowsVersion) -> Option<Vec<Arc<[u8]>>> {
        if from == to {
            return Some(Vec::new());
        }
        let steps = self.steps();
        let first = steps.all.binary_search_by_key(&from, |step| step.from).ok()?;
        let last = steps.all.binary_search_by_key(&to, |step| step.to).ok().filter(|last| first <= *last)?;
        Some(steps.all.range(first..=last).map(|step| Arc::clone(&step.record)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(end: u64) -> RowsVersion {
        RowsVersion(1, end)
    }

    fn between(history: &History, from: u64, to: u64) -> Option<Vec<u8>> {
        history.between(at(from), at(to)).map(|records| records.concat())
    }

    #[test]
    fn a_commit_by_another_process_breaks_the_history() {
        let history = History::default();
        history.push(at(0), at(1), b"a");
        history.push(at(1), at(2), b"b");
        assert_eq!((between(&history, 0, 1), between(&history, 0, 2)), (Some(b"a".into()), Some(b"ab".into())));
        assert_eq!((between(&history, 2, 1), between(&history, 1, 3)), (None, None));
        history.push(at(3), at(4), b"d");
        assert_eq!((between(&history, 1, 4), between(&history, 3, 4)), (None, Some(b"d".into())));
    }

    #[test]
    fn the_oldest_commits_are_evicted() {
        let history = History::default();
        history.push(at(0), at(1), b"a");
        history.push(at(1), at(2), &vec![0; limits::HISTORY_BYTES_MAX]);
        assert_eq!((between(&history, 0, 2).is_some(), between(&history, 1, 2).is_some()), (false, true));
    }
}
