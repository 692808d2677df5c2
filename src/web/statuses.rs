//! Posts: read, write, edit, delete; like, boost, bookmark, pin.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::extract::Path;
use axum::http::{HeaderMap, Uri};
use serde_json::{Value as Json, json};

use crate::client::{
    Client, ClientError, ErrorCode, PageOf, Post, PostId, PostList, Presentation, Related, Revision, Setting,
    ShownPost, Value, WriteOp,
};
use crate::convert;
use crate::error::Refusal;
use crate::id::{InvalidName, PostText, RequestId, UserName};
use crate::limits;
use crate::time::{Hlc, micros};
use crate::web::caller::{self, Caller};
use crate::web::entities::{self, Preferences};
use crate::web::error::{ApiError, ApiResult, FILES};
use crate::web::page::Page;
use crate::web::params::Params;
use crate::web::{accounts, ids, instance};

/// A post that is older than this is not on its way to other hosts any more.
const NEW: Duration = Duration::from_secs(5);
const LOOK_AGAIN: Duration = Duration::from_millis(10);

/// The post or boost with this id. Another door may have taken it a moment ago, and told its id before this one's host has it.
pub(super) async fn find(client: &Client, id: &str) -> ApiResult<ShownPost> {
    let clock = ids::clock(id).ok_or_else(ApiError::not_found)?;
    let now = u64::try_from(jiff::Timestamp::now().as_microsecond()).unwrap_or_default();
    let is_new = clock.wall().0.abs_diff(now) < micros(NEW);
    let mut pause = LOOK_AGAIN;
    loop {
        match at(client, clock).await? {
            Some(post) => return Ok(post),
            None if is_new && pause < limits::TOKEN_WAIT => tokio::time::sleep(pause).await,
            None => return Err(ApiError::not_found()),
        }
        pause *= 2;
    }
}

async fn at(client: &Client, clock: Hlc) -> ApiResult<Option<ShownPost>> {
    Ok(client.page(PostList::At(clock), PageOf::Newest { before: None }, 1).await?.pop())
}

/// One's own post that operators have removed: its author can still delete it.
async fn removed(client: &Client, id: &str) -> ApiResult<Option<ShownPost>> {
    let list = PostList::Marked(Setting::Remove);
    let posts = client.page(list, PageOf::Newest { before: None }, limits::ANSWER_POSTS_MAX).await?;
    Ok(posts.into_iter().find(|post| Some(post.details.made) == ids::clock(id)))
}

/// `GET /api/v1/statuses/:id`
pub(super) async fn read(caller: Caller, Path(id): Path<String>) -> ApiResult {
    caller.status(&find(&caller.client, &id).await?).await
}

/// `GET /api/v1/statuses?id[]=...`
pub(super) async fn read_several(caller: Caller, params: Params) -> ApiResult {
    let mut posts = Vec::new();
    for clock in params.list("id").iter().take(40).filter_map(|id| ids::clock(id)) {
        // What is left out is taken for deleted.
        posts.extend(at(&caller.client, clock).await?);
    }
    caller.statuses(&posts).await
}

/// Refuses what would otherwise be left out of a post in silence.
fn check_possible(params: &Params) -> ApiResult<()> {
    for (name, what) in [
        ("media_ids", FILES),
        ("poll[options]", "polls"),
        ("scheduled_at", "posts at a later time"),
        ("quoted_status_id", "quotes"),
        ("quote_id", "quotes"),
    ] {
        if params.has(name) {
            return Err(ApiError::lacking(what));
        }
    }
    Ok(())
}

/// How a post asks to be shown. What the app leaves open, the visibility above all, is as usual.
fn presentation(params: &Params, visibility: &str, usual: Presentation) -> ApiResult<Option<Box<Presentation>>> {
    let invalid = |error: InvalidName| ApiError::unprocessable(format!("Validation failed: {error}"));
    let warning =
        params.filled("spoiler_text").map(|text| convert::plain(text).parse()).transpose().map_err(invalid)?;
    let language = params.filled("language").map(str::parse).transpose().map_err(invalid)?;
    let presentation = Presentation {
        sensitive: params.flag("sensitive").unwrap_or(usual.sensitive) || warning.is_some(),
        warning,
        unlisted: is_unlisted(params.filled("visibility").unwrap_or(visibility))?,
        language: language.or(usual.language),
    };
    Ok((presentation != Presentation::default()).then(|| Box::new(presentation)))
}

/// Whether a visibility, which must be one of ours, keeps a post out of everybody's list.
pub(super) fn is_unlisted(visibility: &str) -> ApiResult<bool> {
    match visibility {
        "public" => Ok(false),
        "unlisted" => Ok(true),
        _ => Err(ApiError::lacking("private posts: everybody can read all of them")),
    }
}

/// The text with the people of this service as it names them: `@ann`, not `@ann@social.example`.
fn with_own_names(text: &str, is_here: impl Fn(&str) -> bool) -> String {
    let (mut short, mut follows_name) = (String::with_capacity(text.len()), false);
    let mut rest = text;
    while let Some(at) = rest.find('@') {
        let (before, after) = rest.split_at(at);
        short.push_str(before);
        let end = after[1..].find(|char: char| !char.is_alphanumeric() && !"-_~.:".contains(char));
        let word = after[1..end.map_or(after.len(), |end| end + 1)].trim_end_matches(['.', ':']);
        rest = &after[1 + word.len()..];
        if follows_name && before.is_empty() && is_here(word) {
            follows_name = false;
            continue;
        }
        short.push('@');
        short.push_str(word);
        // Behind a slash, it is a part of an address.
        follows_name = !before.ends_with('/') && UserName::of_shown(word).is_ok();
    }
    short + rest
}

fn text(caller: &Caller, params: &Params) -> ApiResult<PostText> {
    let text = params.text("status").unwrap_or_default();
    let text = convert::plain(&with_own_names(text, |host| caller.door.called(host).is_some()));
    if text.trim().is_empty() {
        return Err(ApiError::unprocessable("Validation failed: Text can't be blank"));
    }
    let warning = params.text("spoiler_text").unwrap_or_default();
    let excess = (text.chars().count() + warning.chars().count()).saturating_sub(limits::POST_CHARS_MAX);
    if excess > 0 {
        // Apps count each link as 23 characters, and an emoji as one.
        let message = format!(
            "Validation failed: it has {excess} characters too many; links, emojis and the warning count in full here"
        );
        return Err(ApiError::unprocessable(message));
    }
    text.parse().map_err(|error| ApiError::unprocessable(format!("Validation failed: {error}")))
}

/// The id of a request. What an app repeats with the same `Idempotency-Key` takes effect once.
fn request_id(client: &Client, headers: &HeaderMap) -> RequestId {
    let key =
        headers.get("idempotency-key").filter(|key| !key.is_empty()).map(|key| blake3::hash(key.as_bytes()).to_hex());
    let id = key.and_then(|key| format!("app-{}", &key[..32]).parse().ok());
    id.unwrap_or_else(|| client.new_request_id())
}

/// Answers with one's own post that this request has made.
async fn made_by(caller: &Caller, request: RequestId) -> ApiResult {
    // By its id: its clock is another one if a host that was killed had taken it, too.
    let post = PostList::Versions(PostId { author: caller.me()?.user, request });
    let posts = caller.client.page(post, PageOf::Newest { before: None }, 1).await?;
    caller.status(posts.first().ok_or_else(ApiError::not_found)?).await
}

/// `POST /api/v1/statuses`
pub(super) async fn create(caller: Caller, headers: HeaderMap, params: Params) -> ApiResult {
    let usual = Preferences::of(caller.me()?);
    check_possible(&params)?;
    let request = request_id(&caller.client, &headers);
    let reply_to = match params.filled("in_reply_to_id") {
        Some(id) => match find(&caller.client, id).await {
            Ok(post) => Some(post.post_id()),
            // It was there when an earlier attempt was stored, whose answer was lost.
            Err(error) => return made_by(&caller, request).await.map_err(|_| error),
        },
        None => None,
    };
    let post = Post {
        text: text(&caller, &params)?,
        reply_to,
        presentation: presentation(&params, &usual.privacy, usual.presentation())?,
    };
    let written = caller.client.write(WriteOp::Post(post)).id(request.clone()).await;
    if let Err(ClientError::Refused(Refusal { code: ErrorCode::IdReused, .. })) = &written {
        let message = "this Idempotency-Key was used for another post: use a new one for each";
        return Err(ApiError::unprocessable(message));
    }
    if let Err(full @ ClientError::Refused(Refusal { code: ErrorCode::DiskFull, .. })) = written {
        // Who has no room has not looked whether an earlier attempt was stored.
        return made_by(&caller, request).await.map_err(|_| full.into());
    }
    written?;
    made_by(&caller, request).await
}

/// `PUT /api/v1/statuses/:id`
pub(super) async fn edit(caller: Caller, Path(id): Path<String>, params: Params) -> ApiResult {
    caller.me()?;
    check_possible(&params)?;
    let shown = find(&caller.client, &id).await?;
    let post = shown.post_id();
    let before = shown.details.presentation.map(|before| *before).unwrap_or_default();
    // Apps take a warning away by not sending it.
    let before = Presentation { sensitive: false, ..before };
    let visibility = if before.unlisted { "unlisted" } else { "public" };
    let presentation = Some(presentation(&params, visibility, before)?.unwrap_or_default());
    let revision = Revision { post, text: Some(text(&caller, &params)?), presentation };
    caller.client.write(WriteOp::Revision(revision)).await?;
    read(caller, Path(id)).await
}

/// `DELETE /api/v1/statuses/:id`: answers with the text, so that it can be written anew.
pub(super) async fn delete(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let me = caller.me()?;
    let post = match find(&caller.client, &id).await {
        Ok(post) => post,
        Err(error) => removed(&caller.client, &id).await?.ok_or(error)?,
    };
    let op = match &post.details.boosted_by {
        None => WriteOp::delete(post.post_id()),
        // Only the boost is one's own.
        Some(by) if *by == me.name => WriteOp::set_post(Setting::Boost, post.post_id(), Value::Off),
        Some(_) => return Err(ApiError::not_found()),
    };
    let people = caller.people(entities::names([&post])).await?;
    let status = entities::status(&post, &people, &caller.base).ok_or_else(ApiError::not_found)?;
    let mut status = serde_json::to_value(status).map_err(entities::failed)?;
    caller.client.write(op).await?;
    if let Json::Object(status) = &mut status {
        status.insert("text".to_owned(), post.text.into());
    }
    caller::json(&status)
}

/// `GET /api/v1/statuses/:id/source`
pub(super) async fn source(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    caller::json(&json!({"id": id, "text": post.text, "spoiler_text": post.warning().unwrap_or_default()}))
}

/// `GET /api/v1/statuses/:id/context`: what led to a post, and what answers it.
pub(super) async fn context(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    let thread = PostList::Thread(post.post_id());
    let posts = caller.client.page(thread, PageOf::Newest { before: None }, limits::ANSWER_POSTS_MAX).await?;
    let mut ancestors = Vec::new();
    let mut above = post.details.reply_to_made;
    for _ in 0..limits::THREAD_POSTS_MAX {
        let Some(made) = above else { break };
        above = if let Some(parent) = posts.iter().find(|post| post.timestamp.hlc == made) {
            ancestors.insert(0, parent.clone());
            parent.details.reply_to_made
        } else {
            // The reader has hidden its author, but not what led to it.
            at(&caller.client, made).await.ok().flatten().and_then(|hidden| hidden.details.reply_to_made)
        };
    }
    // The way down to each answer, which is later than what it answers. Apps want each followed by its own.
    let mut ways = BTreeMap::from([(post.post_id(), Vec::new())]);
    let mut descendants = Vec::new();
    // All of a thread is below its first post, also what answers one that operators have hidden.
    let is_first = post.details.reply_to.is_none();
    for post in &posts {
        let above = post.details.reply_to.as_ref().and_then(|to| ways.get(to).cloned().or(is_first.then(Vec::new)));
        if let Some(mut way) = above {
            way.push(post.timestamp);
            ways.insert(post.post_id(), way);
            descendants.push(post.clone());
        }
    }
    descendants.sort_by_cached_key(|post| ways.remove(&post.post_id()));
    let people = caller.people(entities::names(ancestors.iter().chain(&descendants))).await?;
    let parts = [("ancestors", &ancestors), ("descendants", &descendants)].map(|(name, posts)| {
        (name, posts.iter().filter_map(|post| entities::status(post, &people, &caller.base)).collect::<Vec<_>>())
    });
    caller::json(&BTreeMap::from(parts))
}

/// `GET /api/v1/statuses/:id/history` and its like.
pub(super) async fn about(caller: Caller, Path((id, what)): Path<(String, String)>) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    match what.as_str() {
        "history" => {
            let versions = PostList::Versions(post.post_id());
            let versions =
                caller.client.page(versions, PageOf::Newest { before: None }, limits::ANSWER_POSTS_MAX).await?;
            let people = caller.people(entities::names(&versions)).await?;
            let versions = versions.iter().filter_map(|version| entities::version(version, &people, &caller.base));
            caller::json(&versions.collect::<Vec<_>>())
        }
        "quotes" => instance::nothing().await,
        _ => Err(ApiError::not_found()),
    }
}

/// `POST /api/v1/statuses/:id/favourite` and its like.
pub(super) async fn act(caller: Caller, Path((id, action)): Path<(String, String)>, params: Params) -> ApiResult {
    caller.me()?;
    params.filled("visibility").map(is_unlisted).transpose()?;
    let (setting, value) = match action.as_str() {
        "favourite" => (Setting::Like, Value::On),
        "unfavourite" => (Setting::Like, Value::Off),
        "reblog" => (Setting::Boost, Value::On),
        "unreblog" => (Setting::Boost, Value::Off),
        "bookmark" => (Setting::Bookmark, Value::On),
        "unbookmark" => (Setting::Bookmark, Value::Off),
        "pin" => (Setting::Pin, Value::On),
        "unpin" => (Setting::Pin, Value::Off),
        "mute" | "unmute" => return Err(ApiError::lacking("muted conversations: mute the person instead")),
        "translate" => return Err(ApiError::lacking("translations")),
        _ => return Err(ApiError::not_found()),
    };
    let post = find(&caller.client, &id).await?;
    let about = post.post_id();
    let written = switch(&caller.client, WriteOp::set_post(setting, about, value.clone())).await?;
    if (setting, value) == (Setting::Boost, Value::On) {
        let boost = match written {
            // It has another clock if a host that was killed had taken it, too.
            Some(boost) => at(&caller.client, boost).await,
            None => earlier_boost(&caller, &post).await,
        };
        if let Ok(Some(boost)) = boost {
            return caller.status(&boost).await;
        }
    }
    caller.status(&at(&caller.client, post.details.made).await?.ok_or_else(ApiError::not_found)?).await
}

/// The boost of this post that the person has made before.
async fn earlier_boost(caller: &Caller, post: &ShownPost) -> ApiResult<Option<ShownPost>> {
    let me = &caller.me()?.name;
    let is_it = |one: &ShownPost| one.details.boosted_by.as_ref() == Some(me) && one.post_id() == post.post_id();
    let page = Page::between(post.details.made, Hlc(u64::MAX), 1);
    Ok(page.read(caller, &[PostList::Profile(me.clone())], is_it).await?.0.pop())
}

/// Switches something on or off. What is so already needs no change. Returns the clock of the change.
pub(super) async fn switch(client: &Client, op: WriteOp) -> ApiResult<Option<Hlc>> {
    match client.write(op).await {
        Ok(written) => Ok(Some(written.accepted.hlc)),
        Err(ClientError::Refused(refusal))
            if matches!(refusal.code, ErrorCode::AlreadyJoined | ErrorCode::NotJoined) =>
        {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// `GET /api/v1/statuses/:id/favourited_by`
pub(super) async fn favourited_by(caller: Caller, Path(id): Path<String>, uri: Uri, params: Params) -> ApiResult {
    let post = find(&caller.client, &id).await?.post_id();
    accounts::related(&caller, &uri, &params, Related::ToPost(post, Setting::Like)).await
}

/// `GET /api/v1/statuses/:id/reblogged_by`
pub(super) async fn reblogged_by(caller: Caller, Path(id): Path<String>, uri: Uri, params: Params) -> ApiResult {
    let post = find(&caller.client, &id).await?.post_id();
    accounts::related(&caller, &uri, &params, Related::ToPost(post, Setting::Boost)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_of_this_service_are_named_in_short() {
        let text = "@ann@Social.example, @bob@social.example.org, mail@social.example. @c@social.example";
        let short = "@ann, @bob@social.example.org, mail@social.example. @c";
        let is_here = |host: &str| host.eq_ignore_ascii_case("social.example");
        assert_eq!(with_own_names(text, is_here), short);
        assert_eq!(with_own_names("@ann~3f2a@social.example!", is_here), "@ann~3f2a!");
        assert_eq!(with_own_names("@ann@here:7070", |host| host == "here:7070"), "@ann");
        let link = "https://elsewhere.example/@ann@social.example";
        assert_eq!(with_own_names(link, is_here), link);
    }

    /// It may have been stored before such preferences were refused.
    #[test]
    fn who_prefers_private_posts_makes_no_public_ones() {
        assert!(presentation(&Params::default(), "private", Presentation::default()).is_err());
        assert_eq!(presentation(&Params::default(), "public", Presentation::default()).unwrap(), None);
    }
}
