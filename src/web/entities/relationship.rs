//! The `Relationship` entity.

use serde_json::{Value, json};

use crate::entities::dates::{expiry, has_passed};
use crate::ids;
use gaggle_client::v2::personal::AccountOptions;
use gaggle_client::v2::{FollowState, Relationship};

/// The relationship between the caller and another user.
pub fn relationship(relation: &Relationship, options: &AccountOptions) -> Value {
    let follows = relation.outgoing != FollowState::None;
    let muted = relation.muted && !has_passed(options.mute.expires);
    let languages = Some(&options.follow.languages).filter(|languages| follows && !languages.is_empty());
    json!({
        "id": ids::of_user(relation.user),
        "following": relation.outgoing == FollowState::Following,
        "showing_reblogs": follows && !options.follow.hides_boosts,
        "notifying": follows && options.notifies,
        "languages": languages,
        "followed_by": relation.incoming == FollowState::Following,
        "blocking": relation.blocked,
        "blocked_by": relation.blocked_by.is_some(),
        "muting": muted,
        "muting_notifications": muted && !options.mute.keeps_notifications,
        "muting_expires_at": expiry(options.mute.expires.filter(|_| muted)),
        "requested": relation.outgoing == FollowState::Requested,
        "requested_by": relation.incoming == FollowState::Requested,
        "domain_blocking": options.domain_blocked.is_some(),
        "endorsed": follows && options.featured,
        "note": options.note.text,
    })
}
