//! Handles, and the WebFinger lookup (RFC 7033) that maps one to an actor.

use std::fmt;

use serde_json::Value;
use url::{Host, Url};

use crate::limits::{DOCUMENT_BYTES_MAX, WORD_BYTES_MAX};
use crate::origin::http_url;

/// The longest name that DNS allows.
const DOMAIN_BYTES_MAX: usize = 253;

/// An account's address, such as `bob@example.org`, in lowercase and with an ASCII domain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Handle {
    /// The part before the `@`.
    pub username: String,
    /// The host, and the port if the handle has one.
    pub domain: String,
}

impl Handle {
    /// Parses `user@host` or `user@host:port`, with an optional leading `@` or `acct:`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let text = text.strip_prefix("acct:").unwrap_or(text);
        let (username, domain) = text.strip_prefix('@').unwrap_or(text).split_once('@')?;
        let username = Some(username.to_lowercase()).filter(|name| is_username(name))?;
        Some(Self { username, domain: parse_domain(domain)? })
    }

    /// Whether the handle names a port, which only test setups do.
    pub fn has_port(&self) -> bool {
        split_port(&self.domain).1.is_some()
    }

    /// The URL to query for this handle, or `None` unless `scheme` is `https` or `http`.
    pub fn webfinger_url(&self, scheme: &str) -> Option<Url> {
        // Some servers do not decode the query, so `:` and `@` stay as they are.
        http_url(&format!("{scheme}://{}/.well-known/webfinger?resource=acct:{self}", self.domain))
    }

    /// The URL to query by the template in its domain's host-meta document.
    pub fn url_by_host_meta(&self, document: &[u8]) -> Option<Url> {
        let templates = crate::html::related(&String::from_utf8_lossy(document), "lrdd", "template");
        http_url(&templates.first()?.replace("{uri}", &format!("acct:{self}")))
    }
}

impl fmt::Display for Handle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}@{}", self.username, self.domain)
    }
}

/// Whether a name is safe as the local part of a handle.
pub(crate) fn is_username(name: &str) -> bool {
    // GoToSocial names a server's own actor after its host and port.
    (1..=WORD_BYTES_MAX).contains(&name.len())
        && name.chars().all(|c| gaggle_base::id::spelling::is_word_char(c) || ".-~:".contains(c))
}

/// Normalises `host` or `host:port` to lowercase ASCII without a trailing dot.
pub fn parse_domain(text: &str) -> Option<String> {
    let (host, port) = split_port(text);
    let host = Host::parse(host).ok()?.to_string();
    let host = host.strip_suffix('.').unwrap_or(&host);
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    if host.len() > DOMAIN_BYTES_MAX || !(host.starts_with('[') || host.split('.').all(is_label)) {
        return None;
    }
    Some(match port {
        Some(port) => format!("{host}:{}", port.parse::<std::num::NonZeroU16>().ok()?),
        None => host.into(),
    })
}

fn split_port(text: &str) -> (&str, Option<&str>) {
    // The colons of an IPv6 address are inside brackets.
    text.rsplit_once(':').filter(|_| !text.ends_with(']')).map_or((text, None), |(host, port)| (host, Some(port)))
}

/// What a WebFinger response says about an account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WebFinger {
    /// The canonical handle. If it has another domain than the query, that domain must confirm it.
    pub subject: Option<Handle>,
    /// The actor's URI.
    pub actor: Option<Url>,
}

impl WebFinger {
    /// Parses a response. One that is malformed or too large has neither a subject nor an actor.
    pub fn parse(bytes: &[u8]) -> Self {
        if bytes.len() > DOCUMENT_BYTES_MAX {
            return Self::default();
        }
        let value: Value = serde_json::from_slice(bytes).unwrap_or_default();
        let is_actor = |link: &&Value| {
            let media_type = link["type"].as_str().unwrap_or_default();
            link["rel"] == "self"
                && (media_type.starts_with(crate::vocabulary::MEDIA_TYPE)
                    || media_type.starts_with("application/ld+json"))
        };
        let links = value["links"].as_array().into_iter().flatten();
        Self {
            subject: value["subject"].as_str().and_then(Handle::parse),
            actor: links.filter(is_actor).find_map(|link| http_url(link["href"].as_str()?)),
        }
    }
}

/// A local name as other servers get it. They reject `~`, and a hyphen at either end. No local name has a dot.
pub fn published_name(name: &str) -> String {
    let start = if name.starts_with('-') { "_." } else { "" };
    let end = if name.ends_with('-') { "._" } else { "" };
    format!("{start}{}{end}", name.to_ascii_lowercase().replace('~', "."))
}

/// The inverse of [`published_name`].
pub fn local_name(published: &str) -> String {
    let name = published.strip_prefix("_.").filter(|rest| rest.starts_with('-')).unwrap_or(published);
    name.strip_suffix("._").filter(|rest| rest.ends_with('-')).unwrap_or(name).replace('.', "~")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handles_are_normalised() {
        for (text, expected, has_port) in [
            ("@Bob@Example.ORG:8080", "bob@example.org:8080", true),
            ("acct:bob@bücher.example.", "bob@xn--bcher-kva.example", false),
            ("हिन्दी@a.example", "हिन्दी@a.example", false),
            ("bob@[::1]", "bob@[::1]", false),
            ("bob@[::1]:81", "bob@[::1]:81", true),
        ] {
            let handle = Handle::parse(text).unwrap();
            assert_eq!((handle.to_string().as_str(), handle.has_port()), (expected, has_port));
        }
        assert_eq!(
            Handle::parse("bob@example.org:81").unwrap().webfinger_url("http").unwrap().as_str(),
            "http://example.org:81/.well-known/webfinger?resource=acct:bob@example.org:81"
        );
    }

    #[test]
    fn malformed_handles_are_rejected() {
        for text in
            ["bob", "@bob", "@@a.example", "b@", "b@a@c", "b@a/x", "b&c@a", "b@a:0", "b@a:99999", "b@a..c", "b@*.a"]
        {
            assert_eq!(Handle::parse(text), None, "{text}");
        }
    }

    #[test]
    fn webfinger_gives_the_activitypub_link() {
        let response = br#"{"subject": "acct:Bob@a.example", "links": [7,
            {"rel": "self", "type": "text/html", "href": "https://a.example/@bob"},
            {"rel": "self", "type": "application/activity+json", "href": "https://a.example/bob"}]}"#;
        let expected = WebFinger { subject: Handle::parse("bob@a.example"), actor: http_url("https://a.example/bob") };
        assert_eq!(WebFinger::parse(response), expected);
        assert_eq!(WebFinger::parse(b"<html>"), WebFinger { subject: None, actor: None });
    }

    #[test]
    fn a_published_name_starts_and_ends_with_a_word_character() {
        for (name, published) in [("a-b", "a-b"), ("kit-", "kit-._"), ("-", "_.-._"), ("_~3f2a", "_.3f2a")] {
            assert_eq!([published_name(name), local_name(published)], [published, name]);
        }
    }
}
