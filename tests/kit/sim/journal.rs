//! The keys that a simulated store's last commits changed. As with a real store, the index of streams uses them to resolve
//! only the streams that a commit affects.

use std::collections::VecDeque;

use gaggle_engine::replica::rows::{Changed, Rows, RowsVersion, Table, Walk};

/// The journal's length. It is short, so that runs also cover readers that fall behind it.
const COMMITS_KEPT: usize = 16;

/// The keys that one commit changed.
pub(crate) type Keys = Vec<(Table, Vec<u8>)>;

/// The last commits of one store.
#[derive(Debug, Default)]
pub(crate) struct Journal {
    /// The number of changes so far, including those that are not kept.
    version: u64,
    commits: VecDeque<Keys>,
}

impl Journal {
    pub(crate) fn record(&mut self, keys: Keys) {
        self.version += 1;
        if self.commits.len() == COMMITS_KEPT {
            self.commits.pop_front();
        }
        self.commits.push_back(keys);
    }

    /// Notes that rows have changed outside a commit.
    pub(crate) fn reset(&mut self) {
        self.version += 1;
        self.commits.clear();
    }
}

/// Rows with a journal, which can report the keys that changed since a version.
pub(crate) struct Journaled<'a, R>(pub(crate) R, pub(crate) &'a Journal);

impl<R: Rows> Rows for Journaled<'_, R> {
    fn count(&self, table: Table) -> u64 {
        self.0.count(table)
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(table, key)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.0.ascend(table, from, to, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.0.descend(table, from, to, visit);
    }

    fn version(&self) -> Option<RowsVersion> {
        Some(RowsVersion(0, self.1.version))
    }

    fn changed(&self, RowsVersion(_, since): RowsVersion, visit: &mut dyn FnMut(Table, &[u8])) -> Changed {
        let Journal { version, commits } = self.1;
        let newer = version.checked_sub(since).and_then(|count| usize::try_from(count).ok());
        let Some(first) = newer.and_then(|count| commits.len().checked_sub(count)) else { return Changed::Unknown };
        commits.range(first..).flatten().for_each(|(table, key)| visit(*table, key));
        Changed::Told
    }
}

#[cfg(test)]
mod tests {
    use gaggle_engine::replica::memory_tables::Tables;

    use super::*;

    #[test]
    fn changes_are_known_only_since_the_oldest_kept_commit() {
        let since = |journal: &Journal, version| {
            let mut keys = Vec::new();
            let changed =
                Journaled(Tables::default(), journal).changed(RowsVersion(0, version), &mut |_, key| keys.extend(key));
            (changed == Changed::Told).then_some(keys)
        };
        let mut journal = Journal::default();
        (1..=20).for_each(|key| journal.record(vec![(Table::Settings, vec![key])]));
        assert_eq!(since(&journal, 4), Some(Vec::from_iter(5..=20_u8)));
        assert_eq!([3, 20, 21].map(|version| since(&journal, version)), [None, Some(Vec::new()), None]);
        journal.reset();
        assert_eq!([20, 21].map(|version| since(&journal, version)), [None, Some(Vec::new())]);
    }
}
