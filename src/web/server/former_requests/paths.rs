//! What the paths and the parameters of a former server mean now. These functions are pure, and the caller reads the aliases.

use percent_encoding::percent_decode_str;

use crate::ids;
use crate::server::former::Finished;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_client::v2::PostId;
use gaggle_client::v2::federation_model::post_uri;
use gaggle_client::v2::former::{self, Alias};

/// The first segments of the paths under which files were served.
const FILE_FOLDERS: [&str; 3] = ["system", "fileserver", "media"];
/// Mastodon's folders of files. `PAPERCLIP_ROOT_URL` can put them below any path.
const MASTODON_FOLDERS: [&str; 4] =
    ["/media_attachments/", "/accounts/avatars/", "/accounts/headers/", "/custom_emojis/images/"];
/// Gaggle's ids of posts, lists and filters are at least this.
const OWN_IDS: u64 = 1 << 60;
/// Its ids of accounts are below this, as are the numbers of rows. Mastodon's ids that hold a date are above it.
const DATED_IDS: u64 = 1 << 56;

/// Where a former path leads.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// To another path.
    Path(String),
    /// To a document for other servers, and to a page of the web UI for browsers.
    Page { document: String, page: String },
    /// To the path that this alias has, if it exists.
    Alias(UserId),
}

/// The target of a path outside the client API, if it may be a former one.
pub(super) fn target(site: &Finished, path: &str) -> Option<Target> {
    let server = site.takeover.actor.uri.strip_prefix(&site.base)?;
    match path.strip_prefix(server) {
        Some("" | "/main-key") => return Some(Target::Path("/actor".to_owned())),
        Some("/inbox") => return Some(Target::Path("/inbox".to_owned())),
        Some("/outbox") => return Some(Target::Path("/actor/outbox".to_owned())),
        Some(_) | None => {}
    }
    let feed = || path.strip_prefix("/@")?.strip_suffix("/feed.rss");
    if let Some(name) = path.strip_prefix("/users/").and_then(|rest| rest.strip_suffix(".rss")).or_else(feed) {
        return Some(Target::Path(format!("/@{name}.rss")));
    }
    if let Some((actor, rest)) = former::split_at_actor(path) {
        let user = former::former_user(&format!("{}{actor}", site.base));
        return of_actor(user, rest).or(Some(Target::Alias(Alias::Path.key(path))));
    }

    if let Some(start) = MASTODON_FOLDERS.iter().find_map(|folder| path.find(folder)) {
        let file = percent_decode_str(&path[start..]).decode_utf8_lossy();
        return Some(Target::Alias(Alias::Path.key(&format!("/system{file}"))));
    }

    let segments = Vec::from_iter(path.split('/').skip(1));
    let page = |page: String| Some(Target::Page { document: path.to_owned(), page });
    match segments[..] {
        // The web UI needs no name to find a post.
        ["web", "statuses", id] | ["statuses", id] if is_former_id(id) => page(format!("/@-/{id}")),
        ["web", "accounts", id, ..] | ["accounts", id, ..] => {
            page(format!("/@{}", crate::former::account(crate::former::user_with_id(id)?)?.name))
        }
        ["web", "timelines", "tag", name] => page(format!("/tags/{name}")),
        ["web", name, ..] if name.starts_with('@') => page(path.strip_prefix("/web")?.to_owned()),
        ["web", ..] => page("/".to_owned()),
        ["invite", code] if code.bytes().all(|byte| byte.is_ascii_alphanumeric()) => {
            page(format!("/signup?invite={code}"))
        }
        // Gaggle's own files are three segments below `media`.
        [first, ..] if FILE_FOLDERS.contains(&first) && (first != "media" || segments.len() == 2) => {
            Some(Target::Alias(Alias::Path.key(path)))
        }
        [name, id] | [name, "statuses", id] if is_former_id(id) => {
            let author = site.users.get(&name.strip_prefix('@')?.to_ascii_lowercase())?;
            of_post(&former::former_post(*author, id)?, "")
        }
        _ => None,
    }
}

/// The target of what follows the URI of an account.
fn of_actor(user: UserId, rest: &str) -> Option<Target> {
    if let Some((post, rest)) = former::split_at_post(user, rest) {
        return of_post(&post, rest);
    }
    match rest {
        "" => {
            let page = format!("/@{}", crate::former::account(user)?.name);
            Some(Target::Page { document: format!("/@~{user}"), page })
        }
        "/collections/featured" => Some(Target::Path(format!("/ap/{user}/featured"))),
        "/inbox" | "/outbox" | "/followers" | "/following" | "/followers_synchronization" | "/main-key" => {
            Some(Target::Path(format!("/ap/{user}{rest}")))
        }
        _ => None,
    }
}

/// The target of what follows the URI of a post. It does not depend on whether the post exists.
fn of_post(post: &PostId, rest: &str) -> Option<Target> {
    let path = post_uri("", post);
    match rest {
        "" | "/activity" => Some(Target::Page { document: format!("{path}{rest}"), page: path }),
        "/replies" => Some(Target::Path(format!("/ap/{}/replies/{}", post.author, post.slug()))),
        _ => None,
    }
}

/// Whether an id may be one of a former server.
fn is_former_id(id: &str) -> bool {
    ids::date_of_ulid(id).is_some() || id.parse::<u64>().is_ok_and(|number| (1..OWN_IDS).contains(&number))
}

/// The alias of an id, if that may be a former one. `kind` is the segment before it in a path.
pub(super) fn alias_of(kind: &str, id: &str) -> Option<UserId> {
    let alias = match kind {
        "statuses" => Alias::Post,
        // A member's former id is still the present one.
        "accounts" | "follow_requests" if crate::former::user_with_id(id).is_none() => Alias::Account,
        "media" => Alias::Media,
        "lists" | "list" => Alias::List,
        "filters" => Alias::Filter,
        "polls" => Alias::Poll,
        "scheduled_statuses" => Alias::ScheduledPost,
        "conversations" => Alias::Conversation,
        _ => return None,
    };
    is_former_id(id).then(|| alias.key(id))
}

/// How the value of a parameter is replaced: by its alias, or else by the fallback.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Replacement {
    pub(super) alias: Option<UserId>,
    pub(super) fallback: Option<String>,
}

/// The replacement of a parameter in a request for a path.
pub(super) fn replacement(site: &Finished, path: &str, name: &str, value: &str) -> Replacement {
    let alias = match name {
        "max_id" | "since_id" | "min_id" => return cursor(site, path, value),
        "home[last_read_id]" => return cursor(site, "/timelines/", value),
        "notifications[last_read_id]" => return cursor(site, "/notifications", value),
        "client_id" => Some(Alias::Client.key(value)),
        "in_reply_to_id" | "quoted_status_id" | "status_id" | "status_ids" => alias_of("statuses", value),
        "account_id" | "account_ids" | "target_account_id" | "allowed_mentions" => alias_of("accounts", value),
        "list" => alias_of("list", value),
        "media_ids" => alias_of("media", value),
        _ if name.starts_with("media_attributes[") && name.ends_with("[id]") => alias_of("media", value),
        // A search or an embed may name the former page of a post.
        "q" | "url" => return Replacement { alias: None, fallback: page(site, value) },
        "id" => path.split('/').nth(3).and_then(|kind| alias_of(kind, value)),
        _ => None,
    };
    Replacement { alias, fallback: None }
}

/// The present URL of a post, given that of its former page.
fn page(site: &Finished, url: &str) -> Option<String> {
    let path = url.trim().strip_prefix(&site.base).filter(|path| path.starts_with("/@"))?;
    let Target::Page { document, .. } = target(site, path)? else { return None };
    Some(format!("{}{document}", site.base))
}

/// The replacement of an id that bounds a page. Without an alias, it counts as its date.
fn cursor(site: &Finished, path: &str, id: &str) -> Replacement {
    if !is_former_id(id) {
        return Replacement::default();
    }
    let of_date = |date: Wall| ids::of_timestamp(gaggle_base::time::Hlc::at(date));
    let fallback = ids::date_of_ulid(id).map(of_date);

    if path.contains("/notifications") && !path.contains("/requests") {
        // The number of a row says nothing about its date. All that the app can have seen is from before the takeover.
        let is_row = id.parse::<u64>().is_ok_and(|number| number < DATED_IDS);
        let fallback = fallback.or(is_row.then(|| of_date(site.takeover.began)));
        return Replacement { alias: Some(Alias::Notification.key(id)), fallback };
    }
    let lists_posts = path.contains("/timelines/") || path.ends_with("/statuses") || path.ends_with("/conversations");
    Replacement { alias: lists_posts.then(|| Alias::Post.key(id)), fallback }
}
