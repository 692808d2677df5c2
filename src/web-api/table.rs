//! Every route of the API, with the scope that it needs and the parameters of which only the default is supported.
//!
//! The resource modules bind handlers to these routes. [`apply`] runs before each of them, and a handler without a row is
//! unreachable. `tests/it/api_routes` checks the table against Mastodon's documentation.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use axum::extract::Request;
use axum::http::{Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use gaggle_web::params::rules::{Only, Rule, Rules};
use gaggle_web::server::caller::Access::{self, Public, Scope};

/// The methods, the path, what a user's token needs, and the rules for parameters.
struct Route(&'static str, &'static str, Access, &'static [Rule]);

/// For handlers that never act as a user: they serve everyone, or always fail. No token has this scope.
const NO_USER: Access = Public("none");

const SIGN_UP: &[Rule] = &[Rule("agreement", Only::True, "signing up without agreeing to its rules")];

const ADMIN_ACCOUNTS: &[Rule] = &[
    Rule("email", Only::Empty, "finding accounts by email address"),
    Rule("ip", Only::Empty, "finding accounts by IP address"),
    Rule("invited_by", Only::Empty, "finding accounts by who invited them"),
];

const ADMIN_ACTION: &[Rule] = &[
    Rule("warning_preset_id", Only::Empty, "warning presets"),
    Rule("send_email_notification", Only::False, "notifying users of moderation by email"),
];

const REPORT: &[Rule] = &[Rule("collection_ids", Only::Empty, "collections")];

const PROFILE: &[Rule] = &[
    Rule("avatar", Only::Empty, "pictures as text. Send the file as multipart/form-data"),
    Rule("header", Only::Empty, "pictures as text. Send the file as multipart/form-data"),
];

const ROUTES: &[Route] = &[
    // Accounts
    Route("POST", "/api/v1/accounts", NO_USER, SIGN_UP),
    Route("GET", "/api/v1/accounts", Public("read:accounts"), &[]),
    Route("GET", "/api/v1/accounts/familiar_followers", Scope("read:follows"), &[]),
    Route("GET", "/api/v1/accounts/lookup", Scope("read:accounts"), &[]),
    Route("GET", "/api/v1/accounts/relationships", Scope("read:follows"), &[]),
    Route("GET", "/api/v1/accounts/search", Scope("read:accounts"), &[]),
    Route("PATCH", "/api/v1/accounts/update_credentials", Scope("write:accounts"), PROFILE),
    Route("GET", "/api/v1/accounts/verify_credentials", Scope("read:accounts profile write:*"), &[]),
    Route("GET", "/api/v1/accounts/{id}", Public("read:accounts"), &[]),
    Route("POST", "/api/v1/accounts/{id}/block", Scope("write:blocks"), &[]),
    Route("POST", "/api/v1/accounts/{id}/endorse", Scope("write:accounts"), &[]),
    Route("GET", "/api/v1/accounts/{id}/endorsements", Public("read:accounts"), &[]),
    Route("GET", "/api/v1/accounts/{id}/featured_tags", Public("read:accounts"), &[]),
    Route("POST", "/api/v1/accounts/{id}/follow", Scope("write:follows"), &[]),
    Route("GET", "/api/v1/accounts/{id}/followers", Public("read:accounts"), &[]),
    Route("GET", "/api/v1/accounts/{id}/following", Public("read:accounts"), &[]),
    Route("GET", "/api/v1/accounts/{id}/identity_proofs", Public("read:accounts"), &[]),
    Route("GET", "/api/v1/accounts/{id}/lists", Scope("read:lists"), &[]),
    Route("POST", "/api/v1/accounts/{id}/mute", Scope("write:mutes"), &[]),
    Route("POST", "/api/v1/accounts/{id}/note", Scope("write:accounts"), &[]),
    Route("POST", "/api/v1/accounts/{id}/pin", Scope("write:accounts"), &[]),
    Route("POST", "/api/v1/accounts/{id}/remove_from_followers", Scope("write:follows"), &[]),
    Route("GET", "/api/v1/accounts/{id}/statuses", Scope("read:statuses"), &[]),
    Route("POST", "/api/v1/accounts/{id}/unblock", Scope("write:blocks"), &[]),
    Route("POST", "/api/v1/accounts/{id}/unendorse", Scope("write:accounts"), &[]),
    Route("POST", "/api/v1/accounts/{id}/unfollow", Scope("write:follows"), &[]),
    Route("POST", "/api/v1/accounts/{id}/unmute", Scope("write:mutes"), &[]),
    Route("POST", "/api/v1/accounts/{id}/unpin", Scope("write:accounts"), &[]),
    Route("GET", "/api/v1/blocks", Scope("read:blocks"), &[]),
    Route("GET", "/api/v1/directory", Public("read:accounts"), &[]),
    Route("GET", "/api/v1/domain_blocks", Scope("read:blocks"), &[]),
    Route("POST", "/api/v1/domain_blocks", NO_USER, &[]),
    Route("GET", "/api/v1/endorsements", Scope("read:accounts"), &[]),
    Route("GET", "/api/v1/follow_requests", Scope("read:follows"), &[]),
    Route("POST", "/api/v1/follow_requests/{id}/authorize", Scope("write:follows"), &[]),
    Route("POST", "/api/v1/follow_requests/{id}/reject", Scope("write:follows"), &[]),
    Route("GET", "/api/v1/mutes", Scope("read:mutes"), &[]),
    Route("GET", "/api/v1/preferences", Scope("read:accounts"), &[]),
    Route("DELETE", "/api/v1/profile/avatar", Scope("write:accounts"), &[]),
    Route("DELETE", "/api/v1/profile/header", Scope("write:accounts"), &[]),
    Route("GET", "/api/v1/suggestions", Scope("read:accounts"), &[]),
    Route("DELETE", "/api/v1/suggestions/{id}", Scope("write:accounts"), &[]),
    Route("GET", "/api/v2/suggestions", Scope("read:accounts"), &[]),
    Route("GET", "/api/gaggle/inviter", Scope("read:accounts"), &[]),
    // Statuses and media
    Route("GET", "/api/v1/statuses", Scope("read:statuses"), &[]),
    Route("POST", "/api/v1/statuses", Scope("write:statuses"), &[]),
    Route("GET", "/api/v1/statuses/{id}", Scope("read:statuses"), &[]),
    Route("PUT", "/api/v1/statuses/{id}", Scope("write:statuses"), &[]),
    Route("DELETE", "/api/v1/statuses/{id}", Scope("write:statuses"), &[]),
    Route("POST", "/api/v1/statuses/{id}/bookmark", Scope("write:bookmarks"), &[]),
    Route("GET", "/api/v1/statuses/{id}/context", Scope("read:statuses"), &[]),
    Route("POST", "/api/v1/statuses/{id}/favourite", Scope("write:favourites"), &[]),
    Route("GET", "/api/v1/statuses/{id}/favourited_by", Scope("read:statuses read:accounts"), &[]),
    Route("GET", "/api/v1/statuses/{id}/history", Scope("read:statuses"), &[]),
    Route("PUT", "/api/v1/statuses/{id}/interaction_policy", Scope("write:statuses"), &[]),
    Route("POST", "/api/v1/statuses/{id}/mute", Scope("write:mutes"), &[]),
    Route("POST", "/api/v1/statuses/{id}/pin", Scope("write:accounts"), &[]),
    Route("GET", "/api/v1/statuses/{id}/quotes", Scope("read:statuses"), &[]),
    Route("POST", "/api/v1/statuses/{id}/quotes/{quote}/revoke", Scope("write:statuses"), &[]),
    Route("GET", "/api/v1/polls/{id}", Scope("read:statuses"), &[]),
    Route("POST", "/api/v1/polls/{id}/votes", Scope("write:statuses"), &[]),
    Route("POST", "/api/v1/statuses/{id}/reblog", Scope("write:statuses"), &[]),
    Route("GET", "/api/v1/statuses/{id}/reblogged_by", Scope("read:statuses read:accounts"), &[]),
    Route("GET", "/api/v1/statuses/{id}/source", Scope("read:statuses"), &[]),
    Route("POST", "/api/v1/statuses/{id}/translate", Scope("read:statuses"), &[]),
    Route("POST", "/api/v1/statuses/{id}/unbookmark", Scope("write:bookmarks"), &[]),
    Route("POST", "/api/v1/statuses/{id}/unfavourite", Scope("write:favourites"), &[]),
    Route("POST", "/api/v1/statuses/{id}/unmute", Scope("write:mutes"), &[]),
    Route("POST", "/api/v1/statuses/{id}/unpin", Scope("write:accounts"), &[]),
    Route("POST", "/api/v1/statuses/{id}/unreblog", Scope("write:statuses"), &[]),
    Route("GET", "/api/v1/scheduled_statuses", Scope("read:statuses"), &[]),
    Route("GET", "/api/v1/scheduled_statuses/{id}", Scope("read:statuses"), &[]),
    Route("PUT DELETE", "/api/v1/scheduled_statuses/{id}", Scope("write:statuses"), &[]),
    Route("POST", "/api/v1/media", Scope("write:media"), &[]),
    Route("POST", "/api/v2/media", Scope("write:media"), &[]),
    Route("GET", "/api/v1/media/{id}", Scope("write:media read"), &[]),
    Route("PUT PATCH DELETE", "/api/v1/media/{id}", Scope("write:media"), &[]),
    // Timelines, hashtags and search
    Route("GET", "/api/v1/bookmarks", Scope("read:bookmarks"), &[]),
    Route("GET", "/api/v1/conversations", Scope("read:statuses"), &[]),
    Route("DELETE", "/api/v1/conversations/{id}", Scope("write:conversations"), &[]),
    Route("POST", "/api/v1/conversations/{id}/read", Scope("write:conversations"), &[]),
    Route("POST", "/api/v1/conversations/{id}/unread", Scope("write:conversations"), &[]),
    Route("GET", "/api/gaggle/conversations/unread_count", Scope("read:statuses"), &[]),
    Route("GET", "/api/gaggle/conversations/{id}", Scope("read:statuses"), &[]),
    Route("GET", "/api/gaggle/conversations/{id}/statuses", Scope("read:statuses"), &[]),
    Route("GET", "/api/v1/favourites", Scope("read:favourites"), &[]),
    Route("GET", "/api/v1/featured_tags/suggestions", Scope("read:accounts"), &[]),
    Route("GET", "/api/v1/featured_tags", Scope("read:accounts"), &[]),
    Route("POST", "/api/v1/featured_tags", Scope("write:accounts"), &[]),
    Route("DELETE", "/api/v1/featured_tags/{id}", Scope("write:accounts"), &[]),
    Route("GET", "/api/v1/filters", Scope("read:filters"), &[]),
    Route("POST", "/api/v1/filters", Scope("write:filters"), &[]),
    Route("GET", "/api/v1/filters/{id}", Scope("read:filters"), &[]),
    Route("PUT DELETE", "/api/v1/filters/{id}", Scope("write:filters"), &[]),
    Route("GET", "/api/v2/filters", Scope("read:filters"), &[]),
    Route("POST", "/api/v2/filters", Scope("write:filters"), &[]),
    Route("GET", "/api/v2/filters/{id}", Scope("read:filters"), &[]),
    Route("PUT PATCH DELETE", "/api/v2/filters/{id}", Scope("write:filters"), &[]),
    Route("GET", "/api/v2/filters/{id}/keywords", Scope("read:filters"), &[]),
    Route("POST", "/api/v2/filters/{id}/keywords", Scope("write:filters"), &[]),
    Route("GET", "/api/v2/filters/{id}/statuses", Scope("read:filters"), &[]),
    Route("POST", "/api/v2/filters/{id}/statuses", Scope("write:filters"), &[]),
    Route("GET", "/api/v2/filters/keywords/{id}", Scope("read:filters"), &[]),
    Route("PUT DELETE", "/api/v2/filters/keywords/{id}", Scope("write:filters"), &[]),
    Route("GET", "/api/v2/filters/statuses/{id}", Scope("read:filters"), &[]),
    Route("DELETE", "/api/v2/filters/statuses/{id}", Scope("write:filters"), &[]),
    Route("GET", "/api/v1/lists", Scope("read:lists"), &[]),
    Route("POST", "/api/v1/lists", Scope("write:lists"), &[]),
    Route("GET", "/api/v1/lists/{id}", Scope("read:lists"), &[]),
    Route("PUT DELETE", "/api/v1/lists/{id}", Scope("write:lists"), &[]),
    Route("GET", "/api/v1/lists/{id}/accounts", Scope("read:lists"), &[]),
    Route("POST DELETE", "/api/v1/lists/{id}/accounts", Scope("write:lists"), &[]),
    Route("GET", "/api/v1/timelines/list/{id}", Scope("read:lists"), &[]),
    Route("GET", "/api/v1/followed_tags", Scope("read:follows"), &[]),
    Route("GET", "/api/v1/markers", Scope("read:statuses"), &[]),
    Route("POST", "/api/v1/markers", Scope("write:statuses"), &[]),
    Route("GET", "/api/v2/search", Scope("read:search"), &[]),
    Route("GET", "/api/v1/streaming", Scope("read:statuses read:notifications"), &[]),
    Route("GET", "/api/v1/streaming/health", NO_USER, &[]),
    Route("GET", "/api/v1/streaming/{*stream}", Scope("read:statuses read:notifications"), &[]),
    Route("GET", "/api/v1/tags/{name}", Public("read:follows"), &[]),
    Route("POST", "/api/v1/tags/{name}/feature", Scope("write:accounts"), &[]),
    Route("POST", "/api/v1/tags/{name}/follow", Scope("write:follows"), &[]),
    Route("POST", "/api/v1/tags/{name}/unfeature", Scope("write:accounts"), &[]),
    Route("POST", "/api/v1/tags/{name}/unfollow", Scope("write:follows"), &[]),
    Route("GET", "/api/v1/timelines/home", Scope("read:statuses"), &[]),
    Route("GET", "/api/v1/timelines/public", Scope("read:statuses"), &[]),
    Route("GET", "/api/v1/timelines/tag/{tag}", Scope("read:statuses"), &[]),
    // Notifications
    Route("GET", "/api/v1/notifications", Scope("read:notifications"), &[]),
    Route("POST", "/api/v1/notifications/clear", Scope("write:notifications"), &[]),
    Route("GET", "/api/v1/notifications/policy", Scope("read:notifications"), &[]),
    Route("PUT PATCH", "/api/v1/notifications/policy", Scope("write:notifications"), &[]),
    Route("GET", "/api/v2/notifications/policy", Scope("read:notifications"), &[]),
    Route("PUT PATCH", "/api/v2/notifications/policy", Scope("write:notifications"), &[]),
    Route("GET", "/api/v1/notifications/requests", Scope("read:notifications"), &[]),
    Route("GET", "/api/v1/notifications/requests/merged", Scope("read:notifications"), &[]),
    Route("GET", "/api/v1/notifications/requests/{id}", Scope("read:notifications"), &[]),
    Route("POST", "/api/v1/notifications/requests/accept", Scope("write:notifications"), &[]),
    Route("POST", "/api/v1/notifications/requests/dismiss", Scope("write:notifications"), &[]),
    Route("POST", "/api/v1/notifications/requests/{id}/accept", Scope("write:notifications"), &[]),
    Route("POST", "/api/v1/notifications/requests/{id}/dismiss", Scope("write:notifications"), &[]),
    Route("POST", "/api/v1/notifications/{id}/dismiss", Scope("write:notifications"), &[]),
    Route("POST", "/api/v2/notifications/{group}/dismiss", Scope("write:notifications"), &[]),
    Route("GET", "/api/v1/notifications/unread_count", Scope("read:notifications"), &[]),
    Route("GET", "/api/v1/notifications/{id}", Scope("read:notifications"), &[]),
    Route("GET", "/api/v2/notifications", Scope("read:notifications"), &[]),
    Route("GET", "/api/v2/notifications/unread_count", Scope("read:notifications"), &[]),
    Route("GET", "/api/v2/notifications/{group}", Scope("read:notifications"), &[]),
    Route("GET", "/api/v2/notifications/{group}/accounts", Scope("read:notifications"), &[]),
    Route("GET POST PUT DELETE", "/api/v1/push/subscription", Scope("push"), &[]),
    // Administration. The handlers also require a role.
    Route("GET", "/api/v1/admin/accounts", Scope("admin:read:accounts"), ADMIN_ACCOUNTS),
    Route("GET", "/api/v2/admin/accounts", Scope("admin:read:accounts"), ADMIN_ACCOUNTS),
    Route("GET", "/api/v1/admin/accounts/{id}", Scope("admin:read:accounts"), &[]),
    Route("DELETE", "/api/v1/admin/accounts/{id}", Scope("admin:write:accounts"), &[]),
    Route("POST", "/api/v1/admin/accounts/{id}/action", Scope("admin:write:accounts"), ADMIN_ACTION),
    Route("POST", "/api/v1/admin/accounts/{id}/enable", Scope("admin:write:accounts"), &[]),
    Route("POST", "/api/v1/admin/accounts/{id}/unsensitive", Scope("admin:write:accounts"), &[]),
    Route("POST", "/api/v1/admin/accounts/{id}/unsilence", Scope("admin:write:accounts"), &[]),
    Route("POST", "/api/v1/admin/accounts/{id}/unsuspend", Scope("admin:write:accounts"), &[]),
    Route("GET", "/api/v1/admin/reports", Scope("admin:read:reports"), &[]),
    Route("GET", "/api/v1/admin/reports/{id}", Scope("admin:read:reports"), &[]),
    Route("PUT", "/api/v1/admin/reports/{id}", Scope("admin:write:reports"), &[]),
    Route("POST", "/api/v1/admin/reports/{id}/assign_to_self", Scope("admin:write:reports"), &[]),
    Route("POST", "/api/v1/admin/reports/{id}/reopen", Scope("admin:write:reports"), &[]),
    Route("POST", "/api/v1/admin/reports/{id}/resolve", Scope("admin:write:reports"), &[]),
    Route("POST", "/api/v1/admin/reports/{id}/unassign", Scope("admin:write:reports"), &[]),
    Route("GET", "/api/gaggle/admin/alerts", Scope("admin:read"), &[]),
    Route("GET", "/api/gaggle/admin/cluster", Scope("admin:read"), &[]),
    Route("POST", "/api/gaggle/admin/announcements", Scope("admin:write"), &[]),
    Route("PUT DELETE", "/api/gaggle/admin/announcements/{id}", Scope("admin:write"), &[]),
    Route("GET", "/api/gaggle/admin/config", Scope("admin:read"), &[]),
    Route("PATCH", "/api/gaggle/admin/config", Scope("admin:write"), &[]),
    Route("POST", "/api/gaggle/admin/config/test_email", Scope("admin:write"), &[]),
    Route("GET", "/api/gaggle/admin/log", Scope("admin:read"), &[]),
    Route("POST DELETE", "/api/gaggle/admin/offer", Scope("admin:write"), &[]),
    Route("PUT DELETE", "/api/gaggle/admin/pictures/emoji/{name}", Scope("admin:write"), &[]),
    Route("PUT DELETE", "/api/gaggle/admin/pictures/icon", Scope("admin:write"), &[]),
    Route("GET", "/api/gaggle/admin/removed", Scope("admin:read"), &[]),
    Route("PUT DELETE", "/api/gaggle/admin/removed/{id}", Scope("admin:write"), &[]),
    Route("PUT DELETE", "/api/gaggle/admin/roles/{id}", Scope("admin:write"), &[]),
    Route("GET", "/api/gaggle/admin/site", Scope("admin:read"), &[]),
    Route("PATCH", "/api/gaggle/admin/site", Scope("admin:write"), &[]),
    // The server and its apps
    Route("GET", "/api/v1/announcements", Scope("read profile read:accounts read:statuses"), &[]),
    Route("POST", "/api/v1/announcements/{id}/dismiss", Scope("write:accounts"), &[]),
    Route("PUT DELETE", "/api/v1/announcements/{id}/reactions/{name}", Scope("write:favourites"), &[]),
    Route("POST", "/api/v1/apps", NO_USER, &[]),
    Route("GET", "/api/v1/apps/verify_credentials", NO_USER, &[]),
    Route("GET", "/api/v1/custom_emojis", NO_USER, &[]),
    Route("GET", "/api/v1/instance", NO_USER, &[]),
    Route("GET", "/api/v2/instance", NO_USER, &[]),
    Route("GET", "/api/v1/instance/activity", Public("read:statuses"), &[]),
    Route("GET", "/api/v1/instance/domain_blocks", NO_USER, &[]),
    Route("GET", "/api/v1/instance/extended_description", NO_USER, &[]),
    Route("GET", "/api/v1/instance/languages", NO_USER, &[]),
    Route("GET", "/api/v1/instance/peers", NO_USER, &[]),
    Route("GET", "/api/v1/instance/privacy_policy", NO_USER, &[]),
    Route("GET", "/api/v1/instance/rules", NO_USER, &[]),
    Route("GET", "/api/v1/instance/terms_of_service", NO_USER, &[]),
    Route("GET", "/api/v1/instance/terms_of_service/{date}", NO_USER, &[]),
    Route("GET", "/api/v1/instance/translation_languages", NO_USER, &[]),
    Route("POST", "/api/v1/reports", Scope("write:reports"), REPORT),
    Route("GET", "/api/v1/timelines/link", Public("read:statuses"), &[]),
    Route("GET", "/api/v1/trends", Public("read:statuses"), &[]),
    Route("GET", "/api/v1/trends/links", Public("read:statuses"), &[]),
    Route("GET", "/api/v1/trends/statuses", Public("read:statuses"), &[]),
    Route("GET", "/api/v1/trends/tags", Public("read:statuses"), &[]),
    Route("GET", "/.well-known/host-meta", NO_USER, &[]),
    Route("GET", "/.well-known/nodeinfo", NO_USER, &[]),
    Route("GET", "/.well-known/oauth-authorization-server", NO_USER, &[]),
    Route("GET", "/.well-known/webfinger", Public("read:accounts"), &[]),
    Route("POST", "/api/gaggle/demo", Scope("write"), &[]),
    Route("GET", "/api/gaggle/gateways", NO_USER, &[]),
    Route("GET", "/api/gaggle/site", NO_USER, &[]),
    Route("GET", "/api/oembed", NO_USER, &[]),
    Route("GET", "/health", NO_USER, &[]),
    Route("GET", "/nodeinfo/2.0", NO_USER, &[]),
    // Federation
    Route("GET", "/api/v1/admin/domain_allows", Scope("admin:read:domain_allows"), &[]),
    Route("POST", "/api/v1/admin/domain_allows", Scope("admin:write:domain_allows"), &[]),
    Route("GET", "/api/v1/admin/domain_allows/{id}", Scope("admin:read:domain_allows"), &[]),
    Route("DELETE", "/api/v1/admin/domain_allows/{id}", Scope("admin:write:domain_allows"), &[]),
    Route("GET", "/api/v1/admin/domain_blocks", Scope("admin:read:domain_blocks"), &[]),
    Route("POST", "/api/v1/admin/domain_blocks", Scope("admin:write:domain_blocks"), &[]),
    Route("GET", "/api/v1/admin/domain_blocks/{id}", Scope("admin:read:domain_blocks"), &[]),
    Route("PUT", "/api/v1/admin/domain_blocks/{id}", Scope("admin:write:domain_blocks"), &[]),
    Route("DELETE", "/api/v1/admin/domain_blocks/{id}", Scope("admin:write:domain_blocks"), &[]),
    Route("GET", "/api/gaggle/admin/domain_blocks.csv", Scope("admin:read:domain_blocks"), &[]),
    Route("POST", "/api/gaggle/admin/domain_blocks.csv", Scope("admin:write:domain_blocks"), &[]),
    Route("GET", "/api/gaggle/admin/federation", Scope("admin:read"), &[]),
    Route("POST", "/api/v1/accounts/alias", Scope("write:accounts"), &[]),
    Route("POST", "/api/v1/accounts/move", Scope("write:accounts"), &[]),
    Route("GET", "/api/gaggle/migration", Scope("read:accounts"), &[]),
    Route("DELETE", "/api/gaggle/migration", Scope("write:accounts"), &[]),
    // Invites, sign-ups and reset links
    Route("POST", "/api/v1/admin/accounts/{id}/approve", Scope("admin:write:accounts"), &[]),
    Route("POST", "/api/v1/admin/accounts/{id}/reject", Scope("admin:write:accounts"), &[]),
    Route("POST", "/api/gaggle/admin/accounts/{id}/reset_link", Scope("admin:write:accounts"), &[]),
    Route("PUT", "/api/gaggle/admin/approval", Scope("admin:write:accounts"), &[]),
    Route("GET", "/api/gaggle/admin/invites", Scope("admin:read:accounts"), &[]),
    Route("POST", "/api/gaggle/admin/invites", Scope("admin:write:accounts"), &[]),
    Route("DELETE", "/api/gaggle/admin/invites/{id}", Scope("admin:write:accounts"), &[]),
    // Gaggle's own. The handlers of all but the status require a browser session.
    Route("GET", "/api/gaggle/access", Scope("read"), &[]),
    Route("DELETE", "/api/gaggle/access/{id}", Scope("write"), &[]),
    Route("DELETE", "/api/gaggle/account", Scope("write"), &[]),
    Route("GET", "/api/gaggle/export/{file}", Scope("read"), &[]),
    Route("POST", "/api/gaggle/import", Scope("write"), &[]),
    Route("PUT DELETE", "/api/gaggle/email", Scope("write"), &[]),
    Route("POST", "/api/gaggle/email/confirm", Scope("write"), &[]),
    Route("POST", "/api/gaggle/password", Scope("write"), &[]),
    Route("POST DELETE", "/api/gaggle/totp", Scope("write"), &[]),
    Route("POST", "/api/gaggle/totp/secret", Scope("write"), &[]),
    Route("GET", "/api/gaggle/status", Scope("read"), &[]),
];

/// Whether a path fits a pattern. A placeholder stands for one segment, or for all further ones if it starts with `*`.
fn fits(pattern: &str, path: &str) -> bool {
    let mut segments = path.split('/');
    let has_all =
        pattern.split('/').all(|part| segments.next().is_some_and(|own| part == own || part.starts_with('{')));
    has_all && (segments.next().is_none() || pattern.contains("{*"))
}

/// The rows for a path. As in the router, a fixed segment takes precedence over a placeholder.
fn rows(path: &str) -> impl Iterator<Item = &'static Route> + use<> {
    /// The rows by the part of their pattern before its first placeholder.
    static BY_START: LazyLock<BTreeMap<&str, Vec<&Route>>> = LazyLock::new(|| {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        ROUTES
            .iter()
            .for_each(|route| all.entry(route.1.split('{').next().unwrap_or(route.1)).or_default().push(route));
        all
    });
    let starts = std::iter::once(path).chain(path.rmatch_indices('/').map(|(at, _)| &path[..=at]));
    let found = starts.filter_map(|start| BY_START.get(start)).find_map(|routes| {
        let pattern = routes.iter().rfind(|route| route.1 == path || fits(route.1, path))?.1;
        Some(routes.iter().copied().filter(move |route| route.1 == pattern))
    });
    found.into_iter().flatten()
}

/// Attaches a request's row to it, for the extractors that enforce the row.
pub(super) async fn apply(mut request: Request, next: Next) -> Response {
    let method = if request.method() == Method::HEAD { "GET" } else { request.method().as_str() };
    let row = rows(request.uri().path()).find(|route| route.0.split(' ').any(|allowed| allowed == method));
    let Some(Route(_, _, access, rules)) = row else {
        let allowed: Vec<&str> = rows(request.uri().path()).flat_map(|route| route.0.split(' ')).collect();
        let allowed = allowed.join(",").replace("GET", "GET,HEAD");
        return (StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, allowed)]).into_response();
    };
    request.extensions_mut().insert(*access);
    request.extensions_mut().insert(Rules(rules));
    next.run(request).await
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use gaggle_web::scopes::NAMES;

    /// The router lists its paths only in its debug output.
    #[test]
    fn the_table_has_the_paths_of_the_router() {
        let router = format!("{:?}", crate::resources());
        let served: BTreeSet<&str> = router
            .split('"')
            .filter(|text| text.starts_with('/') && text.len() > 1 && !text.contains("axum"))
            .collect();
        assert_eq!(served, ROUTES.iter().map(|route| route.1).collect());
    }

    #[test]
    fn every_scope_exists() {
        for Route(_, path, Scope(scopes) | Public(scopes), _) in ROUTES {
            assert!(
                scopes.split(' ').all(|scope| NAMES.contains(&scope) || ["none", "write:*"].contains(&scope)),
                "{path}"
            );
        }
    }
}
