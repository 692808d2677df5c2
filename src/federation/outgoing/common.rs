//! The parts that actors and notes share.

use jiff::Timestamp;
use serde_json::{Value, json};

/// A custom emoji of this site.
#[derive(Clone, Debug, Default)]
pub struct LocalEmoji {
    /// Its name without colons.
    pub shortcode: String,
    /// Its image, whose URL also serves as its id.
    pub url: String,
}

pub(super) fn emoji(emoji: &LocalEmoji) -> Value {
    json!({ "id": emoji.url, "type": "Emoji", "name": format!(":{}:", emoji.shortcode), "icon": image(&emoji.url) })
}

pub(super) fn image(url: &str) -> Value {
    json!({ "type": "Image", "url": url })
}

/// Microseconds since 1970 in RFC 3339 format. Fractions are kept, so that two edits in one second differ.
pub fn timestamp(microseconds: u64) -> String {
    let time = i64::try_from(microseconds).ok().and_then(|time| Timestamp::from_microsecond(time).ok());
    time.unwrap_or(Timestamp::MAX).to_string()
}

/// Removes the properties that are null.
pub(super) fn object(mut value: Value) -> Value {
    if let Some(properties) = value.as_object_mut() {
        properties.retain(|_, value| !value.is_null());
    }
    value
}
