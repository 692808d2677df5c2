//! The `[dns]` table: the cluster answers DNS queries for its own name.

use std::num::NonZeroU16;

use serde::Deserialize;
use toml::Spanned;

use super::address::is_dns_name;
use super::model::Web;
use super::source::{Source, TopologyError};

/// The default of `port`.
const PORT: u16 = 53;
/// The default of `ttl`.
const TTL_SECONDS: u32 = 10;

/// How gateways answer DNS queries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dns {
    /// The UDP and TCP port.
    pub port: u16,
    /// How long resolvers may cache a response, in seconds.
    pub ttl: u32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawDns {
    port: Option<NonZeroU16>,
    ttl: Option<NonZeroU16>,
}

impl RawDns {
    /// Validates the table against `[web]`.
    pub(super) fn check(table: &Spanned<Self>, source: &Source<'_>, web: &Web) -> Result<Dns, TopologyError> {
        if !web.host().is_some_and(is_dns_name) {
            let reason = "[dns] needs a [web] url with a DNS name, such as \"https://social.example\"";
            return Err(source.error(table.span(), reason));
        }
        let Self { port, ttl } = table.get_ref();
        Ok(Dns { port: port.map_or(PORT, NonZeroU16::get), ttl: ttl.map_or(TTL_SECONDS, |ttl| ttl.get().into()) })
    }
}
