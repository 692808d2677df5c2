//! Fixtures for tests that run the service on tables in memory.
//!
//! Start with [`host::Host`], which commits writes and replicates from other hosts. [`club`], [`v1`] and [`federation`]
//! add methods to it for the current protocol, for version 1 and for remote accounts. A partition is two hosts that do
//! not pull from each other.

pub(crate) mod club;
pub(crate) mod entries;
pub(crate) mod federation;
pub(crate) mod host;
pub(crate) mod logs;
pub(crate) mod requests;
pub(crate) mod salvage;
pub(crate) mod scale;
pub(crate) mod staff;
pub(crate) mod v1;
