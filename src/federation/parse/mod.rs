//! Parses remote documents as plain JSON with the usual term names; `@context` is ignored.
//!
//! A malformed optional property counts as missing. The types that contain other documents are parsed here.

mod actor;
mod attachment;
mod consent;
mod note;
mod property;
mod tag;
#[cfg(test)]
mod tests;

use serde_json::Value;

use crate::limits::{
    DESCRIPTION_CHARS_MAX, DOCUMENT_BYTES_MAX, ITEMS_MAX, JSON_DEPTH_MAX, NAME_CHARS_MAX, PAGE_ITEMS_MAX,
};
use crate::model::{Activity, Collection, Document, Kind, PublicIn, Reference};
use crate::{html, origin::same_origin};
pub use property::ParseError;
use property::{Properties, link};

/// Parses the body of an inbox request or of a response.
pub fn parse(bytes: &[u8]) -> Result<Document, ParseError> {
    if bytes.len() > DOCUMENT_BYTES_MAX {
        return Err(ParseError::TooLarge);
    }
    check_depth(bytes)?;
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    match serde_json::from_slice(bytes) {
        Ok(value @ Value::Object(_)) => document(&value),
        _ => Err(ParseError::NotJson),
    }
}

fn check_depth(bytes: &[u8]) -> Result<(), ParseError> {
    let mut depth = 0_usize;
    let mut in_string = false;
    let mut bytes = bytes.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => in_string = !in_string,
            b'\\' => _ = bytes.next(),
            b'[' | b'{' if !in_string => depth += 1,
            b']' | b'}' if !in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth > JSON_DEPTH_MAX {
            return Err(ParseError::TooDeep);
        }
    }
    Ok(())
}

fn document(value: &Value) -> Result<Document, ParseError> {
    if let Some(known) = value.types().find_map(|name| known_document(name, value).transpose()) {
        return known;
    }
    // The type of a key is optional, and has several names.
    if value.has("publicKeyPem") {
        return actor::key(value, None).map(Document::Key).ok_or(ParseError::Missing("publicKeyPem"));
    }
    let name = html::line(value.types().next().ok_or(ParseError::Missing("type"))?, NAME_CHARS_MAX);
    if value.has("actor") && value.has("object") {
        return activity(value, Kind::Unsupported(name));
    }
    Ok(Document::Unsupported(name))
}

fn known_document(name: &str, value: &Value) -> Result<Option<Document>, ParseError> {
    Ok(Some(match name {
        "Person" | "Service" | "Application" | "Group" | "Organization" => actor::parse(value)?,
        "Note" | "Question" | "Article" | "Page" | "Video" | "Audio" | "Image" | "Event" => {
            let mut note = note::parse(name, value)?;
            // PeerTube calls the collection `comments`.
            note.replies = value.all("replies").chain(value.all("comments")).find_map(|item| reference(item).ok());
            Document::Object(Box::new(note))
        }
        "Collection" | "OrderedCollection" | "CollectionPage" | "OrderedCollectionPage" => {
            Document::Collection(collection(value))
        }
        "QuoteAuthorization" => Document::Stamp(Box::new(consent::stamp(value)?)),
        "Tombstone" => Document::Tombstone(value.required("id")?),
        _ => return kind(name, value)?.map(|kind| activity(value, kind)).transpose(),
    }))
}

fn reference(value: &Value) -> Result<Reference, ParseError> {
    if value.is_object() && !value.is("Link") {
        match document(value) {
            Ok(document) => return Ok(Reference::Embedded(Box::new(document))),
            Err(ParseError::TooManyRecipients) => return Err(ParseError::TooManyRecipients),
            // The origin may serve a complete copy.
            Err(_) => {}
        }
    }
    link(value).map(Reference::Link).ok_or(ParseError::Missing("object"))
}

fn kind(name: &str, value: &Value) -> Result<Option<Kind>, ParseError> {
    let object = || reference(value.all("object").next().ok_or(ParseError::Missing("object"))?);
    let id = || value.required("object");
    let instrument = || reference(value.all("instrument").next().ok_or(ParseError::Missing("instrument"))?);
    Ok(Some(match name {
        "Create" => Kind::Create(object()?),
        "Update" => Kind::Update(object()?),
        "Delete" => Kind::Delete(id()?),
        "Follow" => Kind::Follow(id()?),
        "Accept" => Kind::Accept(object()?),
        "Reject" => Kind::Reject(object()?),
        "Undo" => Kind::Undo(object()?),
        "Like" | "EmojiReact" => Kind::Like(id()?),
        "Announce" => Kind::Announce(object()?),
        "Block" => Kind::Block(id()?),
        "Flag" => {
            id()?;
            // Lemmy puts the reason in `summary`.
            let comment = value.text("content").or_else(|| value.text("summary")).unwrap_or_default();
            let objects = value.links("object").take(ITEMS_MAX).collect();
            Kind::Flag { objects, comment: html::plain(comment, DESCRIPTION_CHARS_MAX) }
        }
        // Mastodon also pins hashtags, which are not posts.
        "Add" | "Remove" if value.all("object").any(|object| object.is("Hashtag")) => Kind::Unsupported(name.into()),
        "Add" => Kind::Add { object: id()?, target: value.required("target")? },
        "Remove" => Kind::Remove { object: id()?, target: value.required("target")? },
        "Move" => Kind::Move { object: id()?, target: value.required("target")? },
        "QuoteRequest" => Kind::QuoteRequest { object: id()?, instrument: instrument()? },
        "ReplyRequest" => Kind::ReplyRequest { object: id()?, instrument: instrument()? },
        _ => return Ok(None),
    }))
}

fn activity(value: &Value, kind: Kind) -> Result<Document, ParseError> {
    let actor = value.required("actor")?;
    let (public, recipients) = property::addressing(value)?;
    Ok(Document::Activity(Box::new(Activity {
        id: value.link("id").filter(|id| same_origin(id, &actor)),
        is_public: public != PublicIn::Neither,
        is_unlisted: public == PublicIn::Cc,
        is_signed: value.has("signature") || value.has("proof"),
        recipients,
        published: value.time("published"),
        result: value.link("result"),
        actor,
        kind,
    })))
}

fn collection(value: &Value) -> Collection {
    let items = value.all("orderedItems").chain(value.all("items"));
    Collection {
        id: value.link("id"),
        first: value.all("first").find_map(|page| reference(page).ok()),
        next: value.link("next"),
        items: items.filter_map(|item| reference(item).ok()).take(PAGE_ITEMS_MAX).collect(),
        total: value.number("totalItems"),
        is_discoverable: value.flag("discoverable"),
    }
}
