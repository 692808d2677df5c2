//! Names that the ActivityPub specification defines.

/// The collection that stands for everyone.
pub const PUBLIC: &str = "https://www.w3.org/ns/activitystreams#Public";
/// The media type of ActivityPub documents.
pub const MEDIA_TYPE: &str = "application/activity+json";
