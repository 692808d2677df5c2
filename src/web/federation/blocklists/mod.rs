//! Subscriptions to lists of blocked domains.

mod contents;
mod refresh;
mod rows;
mod subscriptions;

pub(crate) use refresh::Refresh;
pub use rows::Changes;
pub use subscriptions::{Blocklists, entity};
