//! What happened in a run, so that tests can check that their seeds reach the cases which they are meant for.

/// Statistics of one run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    pub events: u64,
    pub commits: u64,
    pub acknowledged: u64,
    pub answers: u64,
    pub feed_posts: u64,
    pub faults: u64,
    pub missing: u64,
    /// Writes that were rejected because their author had exceeded a quota.
    pub over_budget: u64,
    /// The longest time from a call to its response, in microseconds.
    pub longest_wait: u64,
    /// Snapshots that hosts received completely.
    pub snapshots: u64,
    /// Times that a host was trimmed.
    pub trims: u64,
    /// Requests that a repair brought to a host.
    pub repaired: u64,
    /// Cutoffs of compaction that hosts have logged.
    pub cutoffs: u64,
    /// Deletes that hosts have logged. The scenario `compaction` counts these and the next from its backup on.
    pub deletes: u64,
    /// Parts of snapshots that were read for a host with data.
    pub partial_reads: u64,
}
