//! The `[federation]` table: whether and how the site exchanges posts with other servers.

use std::ops::Range;
use std::time::Duration;

use serde::Deserialize;
use toml::Spanned;

use super::source::{Source, TopologyError};
use crate::convert::duration;
use crate::time::DAY;

/// A checked `[federation]` table that turns federation on.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct FederationConfig {
    /// The base of the site's URIs, unless the cluster has pinned another one earlier.
    pub url: String,
    /// Whether URLs may use plain HTTP, and handles may have a port. That is for tests.
    pub allows_http: bool,
    /// Whether the site federates only with the domains that admins have allowed.
    pub is_allow_list: bool,
    /// How long a remote post stays if no local user touches it.
    pub post_max_age: Duration,
    /// The most bytes of remote media that each gateway caches.
    pub media_cache_bytes: u64,
    /// The most activities that one domain may send to a gateway in a minute.
    pub activities_per_minute: u32,
    /// Remote posts with one of these lowercase texts are dropped.
    pub rejected_words: Vec<String>,
    /// Whether other servers must sign their fetches, even if the site is public.
    pub requires_signatures: bool,
    /// The domain in handles, if it is not the host of the URL, and unless the cluster has pinned its URL without it.
    pub handle_domain: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct RawFederation {
    enabled: Option<Spanned<bool>>,
    allow_http: Option<bool>,
    allow_list: Option<bool>,
    post_max_age: Option<Spanned<String>>,
    media_cache_megabytes: Option<u32>,
    activities_per_minute: Option<Spanned<u32>>,
    reject_words: Option<String>,
    signed_fetches: Option<bool>,
    handle_domain: Option<Spanned<String>>,
}

impl RawFederation {
    /// Validates the table. `url` is the site's, and `first_gateway` stands in for it in tests.
    pub(super) fn check(
        &self,
        source: &Source<'_>,
        url: Option<&str>,
        first_gateway: Option<String>,
    ) -> Result<Option<FederationConfig>, TopologyError> {
        let post_max_age = self.post_max_age.as_ref().map_or(Ok(DAY * 30), |text| {
            let reason = "post_max_age must be a duration, such as \"30d\"";
            duration(text.get_ref()).filter(|age| !age.is_zero()).ok_or_else(|| source.error(text.span(), reason))
        })?;
        if let Some(zero) = self.activities_per_minute.as_ref().filter(|rate| *rate.get_ref() == 0) {
            return Err(source.error(zero.span(), "activities_per_minute must be at least 1"));
        }
        let handle_domain = self.handle_domain(source)?;
        let enabled: Option<Range<usize>> = self.enabled.as_ref().filter(|flag| *flag.get_ref()).map(Spanned::span);
        let (Some(span), allows_http) = (enabled, self.allow_http == Some(true)) else { return Ok(None) };
        let url = url.map(str::to_owned).or(first_gateway.filter(|_| allows_http));
        let url = url.filter(|url| allows_http || url.starts_with("https://")).ok_or_else(|| {
            source.error(span, "federation needs the site's permanent address: set url under [web] to https://...")
        })?;
        let words = self.reject_words.iter().flat_map(|words| words.split(',')).map(|word| word.trim().to_lowercase());
        Ok(Some(FederationConfig {
            handle_domain: handle_domain.filter(|domain| url.split('/').nth(2) != Some(domain)),
            requires_signatures: self.signed_fetches == Some(true),
            url,
            allows_http,
            is_allow_list: self.allow_list == Some(true),
            post_max_age,
            media_cache_bytes: u64::from(self.media_cache_megabytes.unwrap_or(1_000)) * 1_000_000,
            activities_per_minute: self.activities_per_minute.as_ref().map_or(3_000, |rate| *rate.get_ref()),
            rejected_words: words.filter(|word| !word.is_empty()).collect(),
        }))
    }

    /// The domain in lowercase. Only a test site's may have a port.
    fn handle_domain(&self, source: &Source<'_>) -> Result<Option<String>, TopologyError> {
        let Some(written) = &self.handle_domain else { return Ok(None) };
        let domain = written.get_ref().trim().to_ascii_lowercase();
        let has_test_port = |(_, port): &(&str, &str)| self.allow_http == Some(true) && port.parse::<u16>().is_ok();
        let host = domain.rsplit_once(':').filter(has_test_port).map_or(domain.as_str(), |(host, _)| host);

        let is_label = |label: &str| {
            (1..=63).contains(&label.len()) && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        };
        if !host.contains('.') || !host.split('.').all(is_label) {
            let reason = "handle_domain must be a domain in ASCII, such as \"example.org\", without https://";
            return Err(source.error(written.span(), reason));
        }
        Ok(Some(domain))
    }
}
