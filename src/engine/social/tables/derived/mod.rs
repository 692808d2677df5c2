//! Counts and indexes that are local to a host: outside the digest, absent from backups, and rebuildable.
//!
//! They form one multiset of keys, stored in Meta as `key -> number`. Each *source* (an account, a post or a record)
//! contributes keys by the [`rules`]. A count is a key that many sources contribute, and an index row is a key that one
//! does. The merge withdraws a source's keys before it changes, and adds them afterwards ([`update`]).
//!
//! A store of an earlier release builds these rows when its version is raised.
//! They are built in bounded steps ([`build`]). Until then [`Derived::open`] returns `None`, and reads scan.
//!
//! This module's tests and the simulator compare them with a rebuild and with a recount.
//!
//! The lists of hashtags and mentions depend on a binary's Unicode tables. From version 10, the digest omits them and a
//! build repairs them. Such a digest ends in ten zeros, and hosts compare only digests of the same kind. Only admission
//! checks a hashtag's spelling, so a host accepts a peer's hashtag with a letter that it does not know.

mod build;
pub(super) mod cards;
pub(crate) mod classes;
mod index;
mod read;
mod rules;
pub(super) mod shortcuts;
mod source;
mod state;
mod text_lists;
mod trending;
mod update;

#[cfg(test)]
mod tests;

pub use build::build_progress;
pub(crate) use build::{is_due, of_newest_posts, rebuilt, step};
pub(crate) use index::{Count, Index, PREFIX, day_of, parse_post, week_of};
pub(crate) use read::Derived;
pub(crate) use rules::{CountRule, Counted, Keys, LastWrite};
#[cfg(test)]
pub(crate) use state::STATE_KEY;
pub(crate) use trending::trend_names;
pub(super) use update::{add, refresh_post, withdraw};
