//! Reads properties, each of which may be a string, an object or a list of both.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde_json::Value;
use url::Url;

use crate::limits::{DOCUMENT_BYTES_MAX, JSON_DEPTH_MAX, RECIPIENTS_MAX};
use crate::model::PublicIn;
use crate::origin::http_url;

/// Why a document was rejected. The sender is always at fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    /// The document exceeds [`DOCUMENT_BYTES_MAX`].
    #[error("the document is larger than {DOCUMENT_BYTES_MAX} bytes")]
    TooLarge,
    /// The document exceeds [`JSON_DEPTH_MAX`].
    #[error("the document is nested more than {JSON_DEPTH_MAX} levels deep")]
    TooDeep,
    /// The document exceeds [`RECIPIENTS_MAX`].
    #[error("the document has more than {RECIPIENTS_MAX} recipients")]
    TooManyRecipients,
    /// The document is not a JSON object.
    #[error("the document is not a JSON object")]
    NotJson,
    /// The named property is required, but missing or invalid.
    #[error("the property `{0}` is missing or invalid")]
    Missing(&'static str),
    /// A post is attributed to an actor of another origin.
    #[error("the post and its author have different origins")]
    ForeignAuthor,
}

/// Lenient access to the properties of a JSON value. Anything but an object has none.
pub(super) trait Properties {
    /// Every value of a property, except nulls.
    fn all(&self, name: &str) -> impl Iterator<Item = &Value>;

    fn has(&self, name: &str) -> bool {
        self.all(name).next().is_some()
    }

    fn types(&self) -> impl Iterator<Item = &str> {
        self.all("type").filter_map(Value::as_str).map(|name| name.strip_prefix("as:").unwrap_or(name))
    }

    fn is(&self, type_name: &str) -> bool {
        self.types().any(|name| name == type_name)
    }

    /// The first string that is not blank.
    fn text(&self, name: &str) -> Option<&str> {
        self.all(name).find_map(string)
    }

    /// Like `text`, but falls back on the property's language map.
    fn translated(&self, name: &str) -> Option<&str> {
        self.text(name)
            .or_else(|| self.all(&format!("{name}Map")).find_map(|map| map.as_object()?.values().find_map(string)))
    }

    fn links(&self, name: &str) -> impl Iterator<Item = Url> {
        self.all(name).filter_map(link)
    }

    fn link(&self, name: &str) -> Option<Url> {
        self.links(name).next()
    }

    fn required(&self, name: &'static str) -> Result<Url, ParseError> {
        self.link(name).ok_or(ParseError::Missing(name))
    }

    fn flag(&self, name: &str) -> bool {
        self.all(name).any(|value| value.as_bool() == Some(true))
    }

    fn number<T: TryFrom<u64>>(&self, name: &str) -> Option<T> {
        self.all(name).find_map(Value::as_u64)?.try_into().ok()
    }

    /// Microseconds since 1970. A time without an offset, as Pleroma sends it, is in UTC.
    fn time(&self, name: &str) -> Option<u64> {
        let text = self.text(name)?;
        let without_offset = || Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
        text.parse::<Timestamp>().ok().or_else(without_offset)?.as_microsecond().try_into().ok()
    }

    fn media_type(&self) -> Option<&str> {
        // Funkwhale uses `mimeType`.
        self.text("mediaType").or_else(|| self.text("mimeType"))?.split(';').next().map(str::trim)
    }
}

impl Properties for Value {
    fn all(&self, name: &str) -> impl Iterator<Item = &Value> {
        let value = &self[name];
        value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().filter(|value| !value.is_null())
    }
}

fn string(value: &Value) -> Option<&str> {
    value.as_str().or_else(|| value["@value"].as_str()).filter(|text| !text.trim().is_empty())
}

/// The URL that a string, a `Link` or an object's id gives.
pub(super) fn link(value: &Value) -> Option<Url> {
    http_url(value.as_str().or_else(|| value.text("href")).or_else(|| value.text("id"))?)
}

/// The web page among the links in `url`.
pub(super) fn page(value: &Value) -> Option<Url> {
    value.all("url").filter(|url| url.media_type().is_none_or(|kind| kind == "text/html")).find_map(link)
}

/// The file of the widest image in a property, or of the first if none has a width.
pub(super) fn image(value: &Value, name: &str) -> Option<Url> {
    let file = |image: &Value| Some((image.number::<u64>("width"), image.link("url").or_else(|| link(image))?));
    value.all(name).filter_map(file).min_by_key(|(width, _)| std::cmp::Reverse(*width)).map(|(_, url)| url)
}

/// Where the public collection is addressed, and the other recipients.
pub(super) fn addressing(value: &Value) -> Result<(PublicIn, Vec<Url>), ParseError> {
    let public = if value.all("to").any(is_public) {
        PublicIn::To
    } else if value.all("cc").any(is_public) {
        PublicIn::Cc
    } else {
        PublicIn::Neither
    };
    let others = || value.all("to").chain(value.all("cc")).filter(|recipient| !is_public(recipient));
    if others().count() > RECIPIENTS_MAX {
        return Err(ParseError::TooManyRecipients);
    }
    Ok((public, distinct(others().filter_map(link), RECIPIENTS_MAX, |url| url)))
}

/// The first `max` items that have different keys.
pub(super) fn distinct<T, K: PartialEq>(items: impl Iterator<Item = T>, max: usize, key: fn(&T) -> &K) -> Vec<T> {
    let mut kept = Vec::new();
    for item in items {
        if kept.len() == max {
            break;
        }
        if kept.iter().all(|other| key(other) != key(&item)) {
            kept.push(item);
        }
    }
    kept
}

/// Whether a value names the public collection, in any of its spellings.
pub(super) fn is_public(recipient: &Value) -> bool {
    matches!(
        recipient.as_str().or_else(|| recipient.text("id")),
        Some(crate::vocabulary::PUBLIC | "as:Public" | "Public")
    )
}
