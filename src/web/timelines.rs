//! Lists of posts: the home timeline, everybody's posts, hashtags, bookmarks, favourites.

use std::collections::BTreeSet;

use axum::extract::Path;
use axum::http::Uri;

use crate::client::{PostList, Setting, ShownPost};
use crate::id::Hashtag;
use crate::web::caller::Caller;
use crate::web::entities;
use crate::web::error::{ApiError, ApiResult};
use crate::web::page::{self, Page};
use crate::web::params::Params;
use crate::web::{ids, instance, tags};

/// Hashtags that one list may have besides its first, and those that it may demand or leave out: each is compared with all of each post.
const MORE_TAGS_MAX: usize = 4;

/// One page of a list.
pub(super) async fn list(caller: &Caller, uri: &Uri, params: &Params, of: PostList) -> ApiResult {
    filtered(caller, uri, params, &[of], |_| true).await
}

/// One page of these lists together, without those posts that are not wanted.
pub(super) async fn filtered(
    caller: &Caller,
    uri: &Uri,
    params: &Params,
    of: &[PostList],
    is_wanted: impl Fn(&ShownPost) -> bool,
) -> ApiResult {
    let (posts, ends) = Page::of(params).read(caller, of, is_wanted).await?;
    let ends = ends.map(|(newest, oldest)| (ids::of_clock(newest), ids::of_clock(oldest)));
    Ok(page::with_links(caller.statuses(&posts).await?, caller, uri, ends.unzip()))
}

/// `GET /api/v1/timelines/home`
pub(super) async fn home(caller: Caller, uri: Uri, params: Params) -> ApiResult {
    caller.me()?;
    list(&caller, &uri, &params, PostList::Home).await
}

/// `GET /api/v1/timelines/public`
pub(super) async fn public(caller: Caller, uri: Uri, params: Params) -> ApiResult {
    // Posts of other services, and posts with pictures, are not to be had here.
    if params.flag("remote") == Some(true) || params.flag("only_media") == Some(true) {
        return instance::nothing().await;
    }
    filtered(&caller, &uri, &params, &[PostList::Everybody], entities::is_for_everybody).await
}

/// `GET /api/v1/timelines/tag/:tag`
pub(super) async fn tag(caller: Caller, Path(tag): Path<String>, uri: Uri, params: Params) -> ApiResult {
    let fold = |name| params.list(name).iter().map(|tag| Hashtag::fold(tag));
    let (all, none): (Vec<_>, Vec<_>) = (fold("all").collect(), fold("none").collect());
    let any = params.list("any");
    if any.len().max(all.len()).max(none.len()) > MORE_TAGS_MAX {
        return Err(ApiError::lacking("lists of so many hashtags"));
    }
    let tags: BTreeSet<String> = any.iter().chain([&tag]).map(|tag| Hashtag::fold(tag)).collect();
    let of: Vec<PostList> = tags.into_iter().map(PostList::Hashtag).collect();
    filtered(&caller, &uri, &params, &of, |post| {
        let tags = tags::of_text(&post.text);
        entities::is_listed(post)
            && all.iter().all(|tag| tags.contains(tag))
            && !none.iter().any(|tag| tags.contains(tag))
    })
    .await
}

/// `GET /api/v1/bookmarks`
pub(super) async fn bookmarks(caller: Caller, uri: Uri, params: Params) -> ApiResult {
    caller.me()?;
    list(&caller, &uri, &params, PostList::Marked(Setting::Bookmark)).await
}

/// `GET /api/v1/favourites`
pub(super) async fn favourites(caller: Caller, uri: Uri, params: Params) -> ApiResult {
    caller.me()?;
    list(&caller, &uri, &params, PostList::Marked(Setting::Like)).await
}
