//! The `[sso]` table: the OpenID provider through which members log in.

use std::fmt;
use std::time::Duration;

use serde::Deserialize;
use toml::Spanned;
use url::{Host, Url};

use super::source::{Source, TopologyError};
use crate::convert::duration;
use crate::time::DAY;

/// The most characters of the provider's name.
const NAME_CHARS_MAX: usize = 50;

/// A checked `[sso]` table.
#[derive(Clone, PartialEq, Eq)]
pub struct Sso {
    /// The provider's URL as it was typed. Tokens must name it exactly so.
    pub issuer: String,
    /// The site's name at the provider.
    pub client_id: String,
    /// The site's password there.
    pub client_secret: String,
    /// The provider's name on the login page.
    pub name: String,
    /// The scopes to request besides the usual ones.
    pub scopes: Vec<String>,
    /// The groups that may log in. If there are none, everybody may.
    pub allowed_groups: Vec<String>,
    /// The groups of admins. If there are none, that role is given by hand.
    pub admin_groups: Vec<String>,
    /// The same for moderators.
    pub moderator_groups: Vec<String>,
    /// Whether members cannot use passwords.
    pub is_only: bool,
    /// How often the provider is asked about each member.
    pub check_every: Duration,
}

impl fmt::Debug for Sso {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sso").field("issuer", &self.issuer).finish_non_exhaustive()
    }
}

impl Sso {
    /// Whether any setting names a group.
    pub fn uses_groups(&self) -> bool {
        [&self.allowed_groups, &self.admin_groups, &self.moderator_groups].iter().any(|groups| !groups.is_empty())
    }
}

/// Whether nobody on the way to a URL can read or change a request: it has HTTPS, or stays on this machine.
pub fn is_protected(url: &Url) -> bool {
    let is_loopback = url.host().is_some_and(|host| match host {
        Host::Domain(name) => name == "localhost",
        Host::Ipv4(ip) => ip.is_loopback(),
        Host::Ipv6(ip) => ip.is_loopback(),
    });
    url.scheme() == "https" || (url.scheme() == "http" && is_loopback)
}

#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
pub(super) struct RawSso {
    issuer: Option<Spanned<String>>,
    client_id: Option<Spanned<String>>,
    client_secret: Option<Spanned<String>>,
    name: Option<Spanned<String>>,
    scopes: String,
    allowed_groups: String,
    admin_groups: String,
    moderator_groups: String,
    only: bool,
    check_every: Option<Spanned<String>>,
}

impl RawSso {
    /// Validates the table. Without a provider, its other keys have no effect.
    pub(super) fn check(&self, source: &Source<'_>) -> Result<Option<Sso>, TopologyError> {
        let check_every = self.check_every.as_ref().map_or(Ok(DAY), |text| {
            let reason = "check_every must be a duration of at least a second, such as \"1h\" or \"1d\"";
            duration(text.get_ref())
                .filter(|every| every.as_secs() > 0)
                .ok_or_else(|| source.error(text.span(), reason))
        })?;
        if let Some(name) = self.name.as_ref().filter(|name| name.get_ref().chars().count() > NAME_CHARS_MAX) {
            return Err(source.error(name.span(), format!("name can have at most {NAME_CHARS_MAX} characters")));
        }

        let (issuer, client_id, client_secret) = match [&self.issuer, &self.client_id, &self.client_secret] {
            [Some(issuer), Some(id), Some(secret)] => (issuer, id, secret),
            [None, None, None] => return Ok(None),
            [Some(one), ..] | [_, Some(one), _] | [.., Some(one)] => {
                return Err(source.error(one.span(), "issuer, client_id and client_secret must be set together"));
            }
        };
        let host = provider_host(issuer.get_ref()).map_err(|reason| source.error(issuer.span(), reason))?;
        Ok(Some(Sso {
            issuer: issuer.get_ref().clone(),
            client_id: client_id.get_ref().clone(),
            client_secret: client_secret.get_ref().clone(),
            name: self.name.as_ref().map_or(host, |name| name.get_ref().clone()),
            scopes: names(&self.scopes, &[',', ' ']),
            allowed_groups: names(&self.allowed_groups, &[',']),
            admin_groups: names(&self.admin_groups, &[',']),
            moderator_groups: names(&self.moderator_groups, &[',']),
            is_only: self.only,
            check_every,
        }))
    }
}

/// The host of a valid issuer.
fn provider_host(issuer: &str) -> Result<String, &'static str> {
    let invalid = "issuer must be an HTTPS URL without a query, such as \"https://login.example.org\"";
    let url = Url::parse(issuer).ok().filter(is_protected).ok_or(invalid)?;
    if !url.username().is_empty() || url.password().or(url.query()).or(url.fragment()).is_some() {
        return Err(invalid);
    }
    if url.path().contains("/.well-known/") {
        return Err("issuer must be the provider's URL without /.well-known/openid-configuration");
    }
    url.host_str().map(str::to_owned).ok_or(invalid)
}

fn names(list: &str, separators: &[char]) -> Vec<String> {
    list.split(separators).map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_issuer_needs_https_unless_it_is_on_loopback() {
        for valid in ["https://id.example/realms/a", "http://127.0.0.1:9000", "http://localhost/", "http://[::1]:1"] {
            assert!(provider_host(valid).is_ok(), "{valid}");
        }
        let discovery = "https://id.example/.well-known/openid-configuration";
        for invalid in ["id.example", "http://id.example", "https://a:b@id.example", "https://id.example?a", discovery]
        {
            assert!(provider_host(invalid).is_err(), "{invalid}");
        }
    }
}
