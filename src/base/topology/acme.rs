//! The `[acme]` table: certificates that the cluster obtains and renews by itself.

use std::num::NonZeroU16;
use std::path::PathBuf;

use serde::Deserialize;
use toml::Spanned;

use super::address::is_dns_name;
use super::model::Web;
use super::source::{Source, TopologyError};

/// The default of `directory`: Let's Encrypt.
const DIRECTORY: &str = "https://acme-v02.api.letsencrypt.org/directory";
/// The default of `http`. Public ACME servers connect to no other port.
const HTTP_PORT: u16 = 80;

/// Where and how the cluster obtains its certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acme {
    /// The URL of the ACME server's directory.
    pub directory: String,
    /// A PEM file with the roots to trust for a private ACME server, relative to the topology file.
    pub ca: Option<PathBuf>,
    /// The e-mail address of the ACME account, without `mailto:`.
    pub contact: Option<String>,
    /// The TCP port on which gateways answer HTTP-01 challenges and redirect to HTTPS.
    pub http: u16,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawAcme {
    directory: Option<Spanned<String>>,
    ca: Option<PathBuf>,
    contact: Option<Spanned<String>>,
    http: Option<NonZeroU16>,
}

fn without_mailto(contact: &str) -> &str {
    contact.strip_prefix("mailto:").unwrap_or(contact)
}

impl RawAcme {
    /// Validates the table against `[web]`.
    pub(super) fn check(table: &Spanned<Self>, source: &Source<'_>, web: &Web) -> Result<Acme, TopologyError> {
        let raw = table.get_ref();
        if !web.url.as_ref().is_some_and(|url| url.starts_with("https://")) || !web.host().is_some_and(is_dns_name) {
            let reason = "[acme] needs a [web] url with https and a DNS name, such as \"https://social.example\"";
            return Err(source.error(table.span(), reason));
        }
        if web.tls.is_some() || web.behind_proxy {
            return Err(source.error(table.span(), "[acme] cannot be combined with [web] cert, key or behind_proxy"));
        }
        if let Some(url) =
            raw.directory.as_ref().filter(|url| !url.get_ref().to_ascii_lowercase().starts_with("https://"))
        {
            return Err(source.error(url.span(), format!("directory must be an https URL, not {:?}", url.get_ref())));
        }
        let is_address = |text: &str| text.contains('@') && !text.contains([' ', ':', ',']);
        if let Some(contact) = raw.contact.as_ref().filter(|contact| !is_address(without_mailto(contact.get_ref()))) {
            let reason = format!("contact must be an e-mail address, not {:?}", contact.get_ref());
            return Err(source.error(contact.span(), reason));
        }
        Ok(Acme {
            directory: raw.directory.as_ref().map_or(DIRECTORY, |url| url.get_ref()).to_owned(),
            ca: raw.ca.clone(),
            contact: raw.contact.as_ref().map(|contact| without_mailto(contact.get_ref()).to_owned()),
            http: raw.http.map_or(HTTP_PORT, NonZeroU16::get),
        })
    }
}
