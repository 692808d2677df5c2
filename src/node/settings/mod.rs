//! Stores the cluster's settings: as [`records`] in the cluster, and in a machine's [`local`] copy.
//!
//! `gaggle_base::topology::shared` decides which value counts, and `runtime::settings` keeps both in step.

pub mod live;
pub mod local;
mod loss;
pub mod records;
pub(crate) mod report;

pub use loss::Loss;
pub use report::REVISION_GAUGE;
