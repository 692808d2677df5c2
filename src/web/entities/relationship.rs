//! The `Relationship` entity.

use serde_json::{Value, json};

use crate::client::v2::{FollowState, Relationship};
use crate::web::ids;

/// The relationship between the caller and another user.
pub(crate) fn relationship(relation: &Relationship) -> Value {
    json!({
        "id": ids::of_user(relation.user),
        "following": relation.outgoing == FollowState::Following,
        "showing_reblogs": relation.outgoing != FollowState::None,
        "notifying": false,
        "languages": null,
        "followed_by": relation.incoming == FollowState::Following,
        "blocking": relation.blocked,
        "blocked_by": false,
        "muting": relation.muted,
        "muting_notifications": relation.muted,
        "muting_expires_at": null,
        "requested": relation.outgoing == FollowState::Requested,
        "requested_by": relation.incoming == FollowState::Requested,
        "domain_blocking": false,
        "endorsed": false,
        "note": "",
    })
}
