//! How entries become rows and index rows, and the raw lookups on them. Nothing here checks who is reading.
//!
//! Every row here is a function of the set of entries. A change to a merged row changes the digest, so it needs a new
//! cluster version. Rows in `Meta` are local to a host, and are not part of the digest.

pub(crate) mod backdated;
pub(crate) mod boosts;
pub(crate) mod by_time;
pub mod calendar;
pub(crate) mod cards;
pub(crate) mod class_lists;
pub(crate) mod derived;
pub(crate) mod exclusions;
pub mod files;
pub(crate) mod follows;
pub(crate) mod given_id;
pub(crate) mod item;
pub mod jobs;
pub(crate) mod journal;
pub mod lists;
pub mod names;
pub(crate) mod newest;
pub mod policy;
pub mod posts;
pub mod records;
pub(crate) mod remote;
pub(crate) mod scan;
pub mod schema;
pub(crate) mod search_state;
pub(crate) mod spellings;
pub(crate) mod topic;
pub mod view;

pub use derived::build_progress;
