//! Tests that span features, or that run the replication engine with the microblog's entries.
//!
//! `replica` may not import `social`, so its merges, snapshots and trims are tested here. The tests of a single feature
//! are beside that feature.

mod admission;
mod cache;
mod commands;
mod commit;
mod costs;
mod golden;
mod large_sites;
mod log_digest;
mod merge;
mod pages;
mod portability;
mod salvage;
mod sanctions;
mod selections;
mod snapshot;
mod sweep;
mod trim;

use super::testing::host::{Host, key, user};
