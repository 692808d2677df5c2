//! An incoming request, and the checks that both signature formats share.

use data_encoding::{BASE64, BASE64_NOPAD};
use jiff::fmt::rfc2822::DateTimeParser;
use ring::digest::{SHA256, SHA512, digest};

use crate::limits::{CLOCK_SKEW_SECONDS_MAX, SIGNATURE_AGE_SECONDS_MAX};

/// An incoming HTTP request.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// The method, such as `POST`.
    pub method: &'a str,
    /// The scheme of the site's public URL.
    pub scheme: &'a str,
    /// The site's own host, with the port unless it is the default. It replaces the `Host` header, so that a request
    /// signed for another site cannot be replayed here.
    pub authority: &'a str,
    /// The request target as it was received.
    pub path_and_query: &'a str,
    /// The headers, with names in any case.
    pub headers: &'a [(&'a str, &'a str)],
    /// The body; empty if there is none.
    pub body: &'a [u8],
    /// The current time in seconds since 1970.
    pub now_seconds: u64,
}

/// Why a signature was rejected without a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    /// The request has no signature.
    #[error("the request is not signed")]
    Missing,
    /// The signature cannot be parsed, or covers a header that the request lacks.
    #[error("the signature is malformed or covers a missing header")]
    Malformed,
    /// The algorithm is unsupported.
    #[error("the signature's algorithm is unsupported")]
    Algorithm,
    /// The named part of the request is not signed.
    #[error("the signature does not cover the {0}")]
    NotCovered(&'static str),
    /// The signature is too old, expired or from the future.
    #[error("the signature has expired or is dated in the future")]
    Time,
    /// The signed digest is not that of the body.
    #[error("the digest does not match the body")]
    Digest,
}

/// What a signature says, in either format.
pub(super) struct Claim {
    pub(super) key_id: String,
    pub(super) signature: Vec<u8>,
    /// The names of the signed components, in lowercase.
    pub(super) covered: Vec<String>,
    /// The creation time, if it is signed.
    pub(super) created: Option<u64>,
    pub(super) expires: Option<u64>,
    pub(super) texts: Vec<String>,
}

impl Claim {
    pub(super) fn covers(&self, names: &[&str]) -> bool {
        self.covered.iter().any(|name| names.contains(&name.as_str()))
    }

    pub(super) fn require(&self, part: &'static str, names: &[&str]) -> Result<(), SignatureError> {
        self.covers(names).then_some(()).ok_or(SignatureError::NotCovered(part))
    }
}

impl Request<'_> {
    /// The combined values of a header.
    pub(super) fn header(&self, name: &str) -> Option<String> {
        if name == "host" {
            return Some(self.authority.into());
        }
        let headers = self.headers.iter().filter(|(other, _)| other.eq_ignore_ascii_case(name));
        let values: Vec<&str> = headers.map(|(_, value)| value.trim()).collect();
        (!values.is_empty()).then(|| values.join(", "))
    }

    /// The targets that the sender may have signed. Older servers leave out the query string.
    pub(super) fn targets(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.path_and_query).chain(self.path_and_query.split_once('?').map(|(path, _)| path))
    }

    pub(super) fn check_time(&self, claim: &Claim) -> Result<(), SignatureError> {
        let signed = match claim.created {
            Some(created) => created,
            None => {
                claim.require("date", &["date"])?;
                self.date().ok_or(SignatureError::Malformed)?
            }
        };
        let now = self.now_seconds;
        let is_current = now.saturating_sub(signed) <= SIGNATURE_AGE_SECONDS_MAX
            && signed.saturating_sub(now) <= CLOCK_SKEW_SECONDS_MAX
            && claim.expires.is_none_or(|expires| now.saturating_sub(expires) <= CLOCK_SKEW_SECONDS_MAX);
        is_current.then_some(()).ok_or(SignatureError::Time)
    }

    fn date(&self) -> Option<u64> {
        let date = DateTimeParser::new().relaxed_weekday(true).parse_timestamp(self.header("date")?).ok()?;
        date.as_second().try_into().ok()
    }

    /// Only signed headers count: anyone could add an unsigned one that matches another body.
    pub(super) fn check_digest(&self, claim: &Claim) -> Result<(), SignatureError> {
        const NAMES: [&str; 2] = ["digest", "content-digest"];
        if self.body.is_empty() && !claim.covers(&NAMES) {
            return Ok(());
        }
        claim.require("digest", &NAMES)?;
        let mut headers = NAMES.into_iter().filter(|name| claim.covers(&[name])).filter_map(|name| self.header(name));
        headers.all(|header| self.has_digest(&header)).then_some(()).ok_or(SignatureError::Digest)
    }

    /// Whether the first digest of a known algorithm in this header is that of the body.
    fn has_digest(&self, header: &str) -> bool {
        let known = parameters(header, ',').find_map(|(name, value)| match name.to_ascii_lowercase().as_str() {
            "sha-256" => Some((&SHA256, value)),
            "sha-512" => Some((&SHA512, value)),
            _ => None,
        });
        known.is_some_and(|(algorithm, value)| {
            base64(value).is_ok_and(|sum| sum == digest(algorithm, self.body).as_ref())
        })
    }
}

/// The `name=value` pairs of a list, with quotes still on the values. A separator inside quotes does not count.
pub(super) fn parameters(text: &str, separator: char) -> impl Iterator<Item = (&str, &str)> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    let parts = text.split(move |c| {
        is_quoted ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        c == separator && !is_quoted
    });
    parts.filter_map(|part| part.split_once('=')).map(|(name, value)| (name.trim(), value.trim()))
}

/// The unquoted value of a parameter.
pub(crate) fn parameter<'a>(text: &'a str, separator: char, name: &str) -> Option<&'a str> {
    parameters(text, separator)
        .find(|(other, _)| other.eq_ignore_ascii_case(name))
        .map(|(_, value)| value.trim_matches('"'))
}

/// Parses an optional time in seconds, ignoring any fraction.
pub(super) fn seconds(text: Option<&str>) -> Result<Option<u64>, SignatureError> {
    let whole = text.and_then(|text| text.split('.').next());
    whole.map(str::parse).transpose().map_err(|_| SignatureError::Malformed)
}

/// Decodes Base64, which structured fields enclose in colons.
pub(super) fn base64(text: &str) -> Result<Vec<u8>, SignatureError> {
    let text = text.trim_matches(':').as_bytes();
    BASE64.decode(text).or_else(|_| BASE64_NOPAD.decode(text)).map_err(|_| SignatureError::Malformed)
}
