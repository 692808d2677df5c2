//! How a process ends.

/// How the driver ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The node has handed over its duties.
    ShutDown,
    /// The node or the store failed.
    Failed(String),
    /// The process cannot continue with its damaged store.
    Damaged(String),
    /// A second signal interrupted the shutdown.
    Aborted,
}
