//! Evaluates queries, on the driver's thread or on reader threads.

pub(super) mod inline_reads;
pub(super) mod pool;
pub(super) mod query_cache;
pub(super) mod reader;
