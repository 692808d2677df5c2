//! Names that the ActivityPub specification defines.

/// The collection that stands for everyone.
pub const PUBLIC: &str = "https://www.w3.org/ns/activitystreams#Public";
/// The media type of ActivityPub documents.
pub const MEDIA_TYPE: &str = "application/activity+json";

/// Whether a `Content-Type` or `Accept` header names ActivityPub.
pub fn is_activity_type(header: &str) -> bool {
    let names = header.split(',').map(|one| one.split(';').next().unwrap_or_default().trim().to_ascii_lowercase());
    names.into_iter().any(|name| name == MEDIA_TYPE || name == "application/ld+json")
}
