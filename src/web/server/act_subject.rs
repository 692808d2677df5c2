//! What a writing request changes. The [queue](super::act_queue) orders a user's requests only if their subjects overlap.

use std::collections::BTreeSet;

use axum::http::request::Parts;

use crate::params::Input;
use gaggle_federation::discovery::parse_domain;

/// A thing, such as a post's like or a list, or some items of it. An act and its undoing have the same subject.
#[derive(Debug, Default)]
pub(super) struct Subject {
    pub(super) thing: String,
    /// The items that the request names. If there are none, it may change all of them.
    items: BTreeSet<String>,
    pub(super) action: Action,
    /// The parameters of a request that an earlier one [may save](super::app_request::Batch) along with its own.
    pub(super) mergeable: Option<Input>,
}

/// What a request does, as far as that matters when its write gets an earlier date.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Action {
    /// Its sender would gain from an earlier date, which could precede a lock.
    Follow,
    /// An earlier date would place it below what polling apps have seen.
    Boost,
    #[default]
    Other,
}

impl Subject {
    /// The subject of a request, or `None` for a new post or upload.
    pub(super) async fn of(parts: &Parts, body: &[u8]) -> Option<Self> {
        // Versions of the API share their things.
        let segments = Vec::from_iter(parts.uri.path().split('/').skip(3));
        let is_id = |segment: &&str| segment.bytes().all(|byte| byte.is_ascii_hexdigit());
        let thing = match segments[..] {
            ["statuses" | "media"] => return None,
            // A post's toggles are independent. Those of an account are not: a block also unfollows.
            ["statuses" | "tags", id, toggle] => format!("{id}/{}", toggle.trim_start_matches("un")),
            _ => segments.iter().copied().find(is_id).map_or_else(|| segments.join("/"), str::to_owned),
        };
        let action = match segments[..] {
            ["accounts", _, "follow"] => Action::Follow,
            ["statuses", _, "reblog"] => Action::Boost,
            _ => Action::Other,
        };
        let mut subject = Self { thing, action, ..Self::default() };
        let names = item_parameters(&segments);
        if segments == ["markers"] {
            subject.mergeable = Some(Box::pin(Input::peek(parts, body)).await);
        } else if !names.is_empty() {
            let params = Box::pin(Input::peek(parts, body)).await.0;
            let values = names.iter().filter_map(|name| params.get(*name)).flatten().map(|value| value.trim());
            subject.items = values.map(|value| parse_domain(value).unwrap_or_else(|| value.to_lowercase())).collect();
        }
        Some(subject)
    }

    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.thing == other.thing
            && (self.items.is_empty() || other.items.is_empty() || !self.items.is_disjoint(&other.items))
    }
}

/// For the path of a collection, the parameters that name the items which a request adds or removes.
fn item_parameters(segments: &[&str]) -> &'static [&'static str] {
    match segments {
        [.., "domain_blocks" | "domain_allows" | "email_domain_blocks"] => &["domain"],
        ["admin", "ip_blocks"] => &["ip"],
        ["lists" | "filters"] => &["title", "phrase"],
        ["lists", _, "accounts"] => &["account_ids"],
        ["filters", _, "keywords" | "statuses"] => &["keyword", "status_id"],
        ["notifications", "requests", "accept" | "dismiss"] => &["id"],
        ["reports"] => &["account_id"],
        _ => &[],
    }
}

#[cfg(test)]
pub(super) mod tests {
    use futures_util::FutureExt;

    use super::*;

    /// The subject of a path below `/api/`, which a space and a form may follow.
    pub(in crate::server) fn of(request: &str) -> Option<Subject> {
        let (path, form) = request.split_once(' ').unwrap_or((request, ""));
        let (parts, ()) = axum::http::Request::post(format!("/api/{path}")).body(()).unwrap().into_parts();
        Subject::of(&parts, form.as_bytes()).now_or_never().unwrap()
    }

    #[test]
    fn only_requests_that_can_undo_each_other_overlap() {
        assert!(of("v1/statuses").is_none() && of("v2/media").is_none());
        for (one, other, overlaps) in [
            ("v1/statuses/7/reblog", "v1/statuses/7/unreblog", true),
            ("v1/tags/rust/follow", "v1/tags/rust/unfollow", true),
            ("v1/accounts/7/follow", "v1/accounts/7/block", true),
            ("v1/notifications/policy", "v2/notifications/policy", true),
            ("v1/domain_blocks domain=+Bär.example", "v1/domain_blocks?domain=xn--br-via.example", true),
            ("v1/lists/7/accounts account_ids[]=1&account_ids[]=2", "v1/lists/7/accounts account_ids[]=2", true),
            ("v1/lists/7/accounts account_ids[]=1", "v1/lists/7", true),
            ("v1/lists/7/accounts account_ids[]=1", "v1/lists/7/accounts account_ids[]=2", false),
            ("v1/domain_blocks domain=a.example", "v1/domain_blocks domain=b.example", false),
            ("v1/statuses/7/reblog", "v1/statuses/7/favourite", false),
            ("v1/accounts/7/follow", "v1/accounts/8/follow", false),
        ] {
            assert_eq!(of(one).unwrap().overlaps(&of(other).unwrap()), overlaps, "{one} {other}");
        }
    }
}
