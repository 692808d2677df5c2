//! What a user's filters for notifications say about a post.
//!
//! Lists and streams carry the matches, and apps apply them. An app cannot do that to a count or a push message.

use super::response::PostView;
use crate::model::users::personal::{FilterAction, FilterContext, FilterSettings};

/// The first matching filter with this action.
pub fn matching(post: &PostView, action: FilterAction) -> Option<&FilterSettings> {
    let mut filters = post.details.annotations.iter().flat_map(|notes| &notes.filters).map(|one| &one.filter);
    filters.find(|filter| filter.action == action && filter.contexts.contains(&FilterContext::Notifications))
}

/// Whether a filter hides the post, so that it is neither unread nor pushed.
pub fn is_hidden(post: &PostView) -> bool {
    matching(post, FilterAction::Hide).is_some()
}
