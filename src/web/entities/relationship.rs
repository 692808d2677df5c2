//! The `Relationship` entity.

use serde_json::{Value, json};

use crate::client::Relation;
use crate::web::ids;

/// The relationship between the caller and another user.
pub(crate) fn relationship(relation: &Relation) -> Value {
    json!({
        "id": ids::of_user(relation.user),
        "following": relation.joined,
        "showing_reblogs": relation.joined,
        "notifying": false,
        "languages": null,
        "followed_by": relation.joined_by,
        "blocking": relation.blocked,
        "blocked_by": false,
        "muting": relation.muted,
        "muting_notifications": relation.muted,
        "muting_expires_at": null,
        "requested": false,
        "requested_by": false,
        "domain_blocking": false,
        "endorsed": false,
        "note": "",
    })
}
