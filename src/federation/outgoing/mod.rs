//! Builds the documents that Gaggle publishes.
//!
//! The caller supplies every URL, and HTML that is already safe. Times are microseconds since 1970. No builder adds
//! `@context`, so that documents can be nested: pass the outermost one to [`with_context`].

mod actor;
mod common;
mod note;
#[cfg(test)]
mod tests;

use serde_json::{Map, Value, json};

pub use actor::{ActorType, LocalActor, actor};
use common::object;
pub use common::{LocalEmoji, timestamp};
pub use note::{LocalAttachment, LocalNote, LocalPoll, LocalTag, authorization, note, replies_page, vote};

/// An activity. Empty `to` and `cc` are left out; set further properties such as `target` on the result.
pub fn activity(kind: &str, id: &str, actor: &str, object: Value, to: &[String], cc: &[String]) -> Value {
    let mut activity = json!({ "id": id, "type": kind, "actor": actor });
    for (name, recipients) in [("to", to), ("cc", cc)] {
        if !recipients.is_empty() {
            activity[name] = json!(recipients);
        }
    }
    activity["object"] = object;
    activity
}

/// A `QuoteRequest` (FEP-044f) or a `ReplyRequest`, which asks to let `post` quote `target` or reply to it.
pub fn request(kind: &str, id: &str, actor: &str, post: Value, target: &str) -> Value {
    let mut request = activity(kind, id, actor, target.into(), &[], &[]);
    request["instrument"] = post;
    request
}

/// What remains of a deleted post.
pub fn tombstone(id: &str) -> Value {
    json!({ "id": id, "type": "Tombstone" })
}

/// A collection whose items are on pages, or hidden if it has no `first` page.
pub fn ordered_collection(id: &str, total: u64, first: Option<&str>) -> Value {
    object(json!({ "id": id, "type": "OrderedCollection", "totalItems": total, "first": first }))
}

/// A collection that holds all its items, such as the pinned posts.
pub fn inline_collection(id: &str, items: Vec<Value>) -> Value {
    let mut collection = json!({ "id": id, "type": "OrderedCollection", "totalItems": items.len() });
    collection["orderedItems"] = items.into();
    collection
}

/// A page of the collection `part_of`.
pub fn page(id: &str, part_of: &str, items: Vec<Value>, next: Option<&str>) -> Value {
    let mut page = object(json!({ "id": id, "type": "OrderedCollectionPage", "partOf": part_of, "next": next }));
    page["orderedItems"] = items.into();
    page
}

/// Adds the JSON-LD context. Extensions are defined inline, so that receivers need no context that they have not cached.
pub fn with_context(document: Value) -> Value {
    let Value::Object(properties) = document else { return document };
    let link = |id: &str| json!({ "@id": id, "@type": "@id" });
    let terms = json!({
        "toot": "http://joinmastodon.org/ns#",
        "schema": "http://schema.org#",
        "gts": "https://gotosocial.org/ns#",
        "Emoji": "toot:Emoji",
        "Hashtag": "as:Hashtag",
        "PropertyValue": "schema:PropertyValue",
        "QuoteAuthorization": "https://w3id.org/fep/044f#QuoteAuthorization",
        "QuoteRequest": "https://w3id.org/fep/044f#QuoteRequest",
        "ReplyAuthorization": "gts:ReplyAuthorization",
        "ReplyRequest": "gts:ReplyRequest",
        "_misskey_quote": "https://misskey-hub.net/ns#_misskey_quote",
        "alsoKnownAs": link("as:alsoKnownAs"),
        "approvedBy": link("gts:approvedBy"),
        "attributionDomains": { "@id": "toot:attributionDomains", "@container": "@set" },
        "automaticApproval": link("gts:automaticApproval"),
        "blurhash": "toot:blurhash",
        "canQuote": link("gts:canQuote"),
        "canReply": link("gts:canReply"),
        "discoverable": "toot:discoverable",
        "featured": link("toot:featured"),
        "focalPoint": { "@id": "toot:focalPoint", "@container": "@list" },
        "hidesCcPublicFromUnauthedWeb": "gts:hidesCcPublicFromUnauthedWeb",
        "hidesToPublicFromUnauthedWeb": "gts:hidesToPublicFromUnauthedWeb",
        "indexable": "toot:indexable",
        "interactingObject": link("gts:interactingObject"),
        "interactionPolicy": link("gts:interactionPolicy"),
        "interactionTarget": link("gts:interactionTarget"),
        "manuallyApprovesFollowers": "as:manuallyApprovesFollowers",
        "movedTo": link("as:movedTo"),
        "quote": link("https://w3id.org/fep/044f#quote"),
        "quoteAuthorization": link("https://w3id.org/fep/044f#quoteAuthorization"),
        "quoteUri": "http://fedibird.com/ns#quoteUri",
        "quoteUrl": "as:quoteUrl",
        "replyAuthorization": link("gts:replyAuthorization"),
        "sensitive": "as:sensitive",
        "suspended": "toot:suspended",
        "value": "schema:value",
        "votersCount": "toot:votersCount",
    });
    let context = json!(["https://www.w3.org/ns/activitystreams", "https://w3id.org/security/v1", terms]);
    std::iter::once(("@context".into(), context)).chain(properties).collect::<Map<_, _>>().into()
}
