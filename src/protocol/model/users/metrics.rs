//! The counts that admins can ask for, about the site and about another server.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use serde::Deserialize;

/// What is counted. The names are those of Mastodon's measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum Metric {
    /// Local accounts that have posted in public.
    #[n(0)]
    ActiveUsers,
    #[n(1)]
    NewUsers,
    #[n(2)]
    OpenedReports,
    #[n(3)]
    ResolvedReports,
    #[n(4)]
    InstanceAccounts,
    /// Its public and unlisted posts.
    #[n(5)]
    InstanceStatuses,
    /// The reports about its accounts.
    #[n(6)]
    InstanceReports,
    /// The follows of its accounts by local ones.
    #[n(7)]
    InstanceFollows,
    /// The follows of local accounts by its own.
    #[n(8)]
    InstanceFollowers,
}

/// The values of a metric.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Series {
    /// For another server, the count of all time. For the site, that of the requested days.
    #[n(0)]
    pub total: u64,
    /// The count of each requested day since 1970, unless it is zero.
    #[n(1)]
    pub days: BTreeMap<u64, u64>,
}
