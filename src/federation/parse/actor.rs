//! Parses actors and their keys.

use serde_json::Value;
use url::Url;

use super::property::{ParseError, Properties, image, page};
use super::tag;
use crate::limits::{
    ALIASES_MAX, FIELD_BYTES_MAX, FIELDS_MAX, KEYS_MAX, NAME_CHARS_MAX, PEM_BYTES_MAX, SUMMARY_BYTES_MAX,
};
use crate::model::HIDES_FROM_VISITORS;
use crate::model::{Actor, Document, Field, PublicKey};
use crate::origin::same_origin;
use crate::{discovery, html};

pub(super) fn parse(value: &Value) -> Result<Document, ParseError> {
    let id = value.required("id")?;
    let mut keys = value.all("publicKey").filter_map(|item| key(item, Some(&id))).filter(|key| key.owner == id);
    let Some(inbox) = value.link("inbox") else {
        // GoToSocial serves such a stub at the key's URL.
        return keys.next().map(Document::Key).ok_or(ParseError::Missing("inbox"));
    };
    let username = value.text("preferredUsername").filter(|name| discovery::is_username(name));
    let summary = html::sanitise_within(value.translated("summary").unwrap_or_default(), SUMMARY_BYTES_MAX);
    Ok(Document::Actor(Box::new(Actor {
        username: username.ok_or(ParseError::Missing("preferredUsername"))?.into(),
        name: html::line(value.translated("name").unwrap_or_default(), NAME_CHARS_MAX),
        summary_text: html::to_text(&summary),
        summary,
        url: page(value),
        inbox,
        shared_inbox: value.all("endpoints").chain([value]).find_map(|endpoints| endpoints.link("sharedInbox")),
        outbox: value.link("outbox"),
        followers: value.link("followers"),
        following: value.link("following"),
        featured: value.link("featured"),
        keys: keys.take(KEYS_MAX).collect(),
        locked: value.flag("manuallyApprovesFollowers"),
        bot: value.is("Service") || value.is("Application"),
        suspended: value.flag("suspended"),
        group: value.is("Group"),
        discoverable: value.flag("discoverable"),
        indexable: value.flag("indexable"),
        hides_from_visitors: HIDES_FROM_VISITORS
            .iter()
            .any(|name| value.all(name).next().is_some())
            .then(|| HIDES_FROM_VISITORS.map(|name| value.flag(name))),
        icon: image(value, "icon"),
        image: image(value, "image"),
        fields: value.all("attachment").filter_map(field).take(FIELDS_MAX).collect(),
        emojis: tag::emojis(value),
        also_known_as: value.links("alsoKnownAs").take(ALIASES_MAX).collect(),
        moved_to: value.link("movedTo"),
        published: value.time("published"),
        updated: value.time("updated"),
        id,
    })))
}

/// Parses a key. One that names no owner belongs to the actor that embeds it.
pub(super) fn key(value: &Value, actor: Option<&Url>) -> Option<PublicKey> {
    let id = value.link("id")?;
    let owner = value.link("owner").or_else(|| value.link("controller")).or_else(|| actor.cloned())?;
    let pem = value.text("publicKeyPem").filter(|pem| pem.len() <= PEM_BYTES_MAX)?;
    same_origin(&id, &owner).then(|| PublicKey {
        id,
        owner,
        pem: pem.replace(|c: char| c.is_control() && c != '\n', ""),
    })
}

fn field(value: &Value) -> Option<Field> {
    let name = value.text("name").filter(|_| value.is("PropertyValue"))?;
    let html = html::sanitise_within(value.text("value").unwrap_or_default(), FIELD_BYTES_MAX);
    Some(Field { name: html::line(name, NAME_CHARS_MAX), value: html })
}
