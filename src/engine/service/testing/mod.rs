//! Fixtures for tests that run the service on tables in memory.
//!
//! Start with [`host::Host`], which commits writes and replicates from other hosts. [`club`], [`public_site`] and [`federation`]
//! add methods to it for audiences, for public posts and for remote accounts. A partition is two hosts that do
//! not pull from each other.

pub(crate) mod club;
pub(crate) mod entries;
pub(crate) mod federation;
pub(crate) mod host;
pub(crate) mod logs;
pub(crate) mod public_site;
pub(crate) mod requests;
pub(crate) mod salvage;
pub(crate) mod scale;
pub(crate) mod staff;
