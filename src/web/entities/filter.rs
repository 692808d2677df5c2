//! The `Filter` and `FilterResult` entities.

use serde_json::{Value, json};

use crate::entities::dates::{expiry, has_passed};
use crate::ids;
use gaggle_client::v2::PostView;
use gaggle_client::v2::personal::{FilterMatch, FilterSettings};

/// A filter without its keywords and statuses.
pub fn filter(id: u64, filter: &FilterSettings) -> Value {
    json!({
        "id": id.to_string(),
        "title": filter.title,
        "context": filter.contexts,
        "expires_at": expiry(filter.expires),
        "filter_action": filter.action,
    })
}

/// The unexpired filters that match a post. Apps apply those of their context.
pub(super) fn results(post: &PostView) -> Vec<Value> {
    let result = |one: &FilterMatch| {
        json!({
            "filter": filter(one.id, &one.filter),
            "keyword_matches": (!one.keywords.is_empty()).then_some(&one.keywords),
            "status_matches": one.names_post.then(|| [ids::of_timestamp(post.details.created)]),
        })
    };
    let matches = post.details.annotations.iter().flat_map(|annotations| &annotations.filters);
    matches.filter(|one| !has_passed(one.filter.expires)).map(result).collect()
}
