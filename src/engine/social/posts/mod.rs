//! Posts: publishing, editing and deleting them, and reading their threads and versions.
//!
//! What belongs to a post is here too: uploads, polls, quotes, likes and boosts, and scheduling.

mod audience;
pub(crate) mod backdate;
pub(crate) mod collections;
pub(crate) mod deleted;
pub(crate) mod exclusion_tree;
pub(crate) mod federated;
pub(crate) mod history;
pub(crate) mod links;
pub(crate) mod marks;
pub(crate) mod polls;
pub(crate) mod publish;
pub(crate) mod quotes;
pub(crate) mod reply_limits;
pub(crate) mod revise;
pub(crate) mod scheduled;
pub(crate) mod thread;
pub mod uploads;
pub(crate) mod withdrawal;

#[cfg(test)]
#[path = "long/tests.rs"]
mod long_tests;
#[cfg(test)]
mod tests;
