//! The `[alerts]` table: when and where the cluster reports its alarms.

use std::fmt;
use std::time::Duration;

use serde::Deserialize;
use toml::Spanned;
use url::Url;

use super::source::{Source, TopologyError};
use crate::convert::duration;
use crate::id::UserId;

/// The default of `after`.
const AFTER: Duration = Duration::from_secs(300);

/// A checked `[alerts]` table. Its URLs are secrets, because they usually contain a token.
#[derive(Clone, PartialEq, Eq)]
pub struct Alerts {
    /// How long an alarm must last before it is sent.
    pub after: Duration,
    /// The URL that receives each alert as JSON.
    pub webhook: Option<Url>,
    /// The URL of an outside monitor, which is called regularly.
    pub ping: Option<Url>,
    /// The admin who chose `webhook`; `None` for an operator.
    pub webhook_admin: Option<UserId>,
    /// The admin who chose `ping`; `None` for an operator.
    pub ping_admin: Option<UserId>,
}

impl Default for Alerts {
    fn default() -> Self {
        Self { after: AFTER, webhook: None, ping: None, webhook_admin: None, ping_admin: None }
    }
}

impl fmt::Debug for Alerts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Alerts").field("after", &self.after).finish_non_exhaustive()
    }
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct RawAlerts {
    after: Option<Spanned<String>>,
    webhook: Option<Spanned<String>>,
    ping: Option<Spanned<String>>,
}

impl RawAlerts {
    /// Validates the table. No error quotes a URL.
    pub(super) fn check(&self, source: &Source<'_>) -> Result<Alerts, TopologyError> {
        let after = self.after.as_ref().map_or(Ok(AFTER), |text| {
            let reason = "after must be a duration, such as \"30s\", \"5m\" or \"1h\"";
            duration(text.get_ref()).ok_or_else(|| source.error(text.span(), reason))
        })?;
        let url = |key: &str, text: &Spanned<String>| {
            let url = Url::parse(text.get_ref()).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
            url.ok_or_else(|| source.error(text.span(), format!("{key} must be an http or https URL")))
        };
        Ok(Alerts {
            after,
            webhook: self.webhook.as_ref().map(|text| url("webhook", text)).transpose()?,
            ping: self.ping.as_ref().map(|text| url("ping", text)).transpose()?,
            ..Alerts::default()
        })
    }
}
