//! Parts of the ActivityPub documents that both readers make of what a server has stored about other servers.

use serde_json::{Value as Json, json};

/// A custom emoji among the tags of a document.
pub(crate) fn emoji(shortcode: &str, url: &str) -> Json {
    json!({"type": "Emoji", "name": format!(":{shortcode}:"), "icon": image(Some(url.to_owned()))})
}

/// A hashtag among them.
pub(crate) fn hashtag(name: &str) -> Json {
    json!({"type": "Hashtag", "name": format!("#{name}")})
}

/// An avatar or a header.
pub(crate) fn image(url: Option<String>) -> Json {
    url.map_or(Json::Null, |url| json!({"type": "Image", "url": url}))
}

/// The fields of a profile.
pub(crate) fn fields(fields: Vec<(String, String)>) -> Json {
    fields.into_iter().map(|(name, value)| json!({"type": "PropertyValue", "name": name, "value": value})).collect()
}

/// A public key of an actor.
pub(crate) fn key(id: &str, owner: &str, pem: &str) -> Json {
    json!({"id": id, "owner": owner, "publicKeyPem": pem})
}
