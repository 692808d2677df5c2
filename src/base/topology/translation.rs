//! The `[translation]` table: the LibreTranslate server that translates posts.

use std::fmt;

use serde::Deserialize;
use toml::Spanned;
use url::Url;

use super::source::{Source, TopologyError};

/// A checked `[translation]` table.
#[derive(Clone, PartialEq, Eq)]
pub struct Translation {
    /// The server's base URL, which ends with a slash.
    pub url: Url,
    /// Its key, if it needs one.
    pub api_key: Option<String>,
    /// Whether it also gets the public and unlisted posts that are for members only.
    pub gets_members_only: bool,
}

impl fmt::Debug for Translation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Translation").field("url", &self.url.as_str()).finish_non_exhaustive()
    }
}

#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
pub(super) struct RawTranslation {
    url: Option<Spanned<String>>,
    api_key: Option<String>,
    members_only: bool,
}

impl RawTranslation {
    /// Validates the table. No error quotes the URL, which may hold a secret by mistake.
    pub(super) fn check(&self, source: &Source<'_>) -> Result<Option<Translation>, TopologyError> {
        let Some(typed) = &self.url else { return Ok(None) };
        let is_plain = |url: &Url| {
            matches!(url.scheme(), "http" | "https")
                && url.username().is_empty()
                && url.password().or(url.query()).or(url.fragment()).is_none()
        };
        let url = Url::parse(&format!("{}/", typed.get_ref().trim_end_matches('/'))).ok().filter(is_plain);
        let reason = "url must be an http or https URL without credentials, such as \"http://10.0.0.5:5000\"";
        let url = url.ok_or_else(|| source.error(typed.span(), reason))?;
        Ok(Some(Translation { url, api_key: self.api_key.clone(), gets_members_only: self.members_only }))
    }
}
