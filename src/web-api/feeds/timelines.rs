//! Timelines other than home: public, hashtags, bookmarks and favourites.

use std::collections::BTreeSet;

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;

use crate::common::paging::PageParams;
use crate::common::posts::{is_reply, is_unlisted, passes_media_filter, timeline_response};
use gaggle_base::id::Hashtag;
use gaggle_client::v2::{Collection, PostView, Timeline};
use gaggle_web::entities::tag;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::site::Site;
use gaggle_web::params::Params;
use gaggle_web::response::empty_list;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

/// The most hashtags in each of `any`, `all` and `none`. Each is compared with every hashtag of every post.
const MORE_TAGS_MAX: usize = 4;

pub(crate) fn routes() -> ApiRoutes {
    let of_user = |list: Timeline| move |user, uri, page| personal(user, uri, page, list);
    ApiRoutes::new()
        .get("/api/v1/timelines/public", Scope("read:statuses"), public)
        .in_one_call()
        .get("/api/v1/timelines/tag/{tag}", Scope("read:statuses"), hashtag)
        .in_one_call()
        .get("/api/v1/bookmarks", Scope("read:bookmarks"), of_user(Timeline::Marked(Collection::Bookmark)))
        .get("/api/v1/favourites", Scope("read:favourites"), of_user(Timeline::Marked(Collection::Like)))
}

/// One of the user's own lists.
async fn personal(User(caller): User, uri: Uri, Params(page): Params<PageParams>, list: Timeline) -> ApiResult {
    timeline_response(&caller, &uri, &page, &[list], |_| true).await
}

#[derive(Deserialize)]
struct PublicFilter {
    local: Option<bool>,
    remote: Option<bool>,
    only_media: Option<bool>,
}

impl PublicFilter {
    /// The public posts that it selects.
    fn timeline(&self) -> Timeline {
        match (self.local, self.remote) {
            (Some(true), _) => Timeline::Local,
            (_, Some(true)) => Timeline::Remote,
            (_, _) => Timeline::Public,
        }
    }

    fn admits(&self, post: &PostView) -> bool {
        let other = if post.details.remote().is_some() { Timeline::Local } else { Timeline::Remote };
        self.timeline() != other && passes_media_filter(self.only_media, post)
    }
}

async fn public(caller: Caller, uri: Uri, Params((page, filter)): Params<(PageParams, PublicFilter)>) -> ApiResult {
    caller.check_timelines().await?;
    // A cluster that does not federate has few remote posts or none.
    let timeline = match (filter.timeline(), Site::of(&caller.gateway)) {
        (timeline, Some(_)) => timeline,
        (Timeline::Remote, None) => return Ok(empty_list()),
        (_, None) => Timeline::Public,
    };
    // Replies are omitted, because few readers would have their context.
    timeline_response(&caller, &uri, &page, &[timeline], |post| {
        !is_reply(post) && !is_unlisted(post) && filter.admits(post)
    })
    .await
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct TagFilter {
    any: Vec<String>,
    all: Vec<String>,
    none: Vec<String>,
}

async fn hashtag(
    caller: Caller,
    Path(name): Path<String>,
    uri: Uri,
    Params((page, filter, public)): Params<(PageParams, TagFilter, PublicFilter)>,
) -> ApiResult {
    caller.check_timelines().await?;
    if public.timeline() == Timeline::Remote && caller.gateway.federation.is_none() {
        return Ok(empty_list());
    }
    if filter.any.len().max(filter.all.len()).max(filter.none.len()) > MORE_TAGS_MAX {
        return Err(ApiError::unprocessable(format!(
            "any, all and none can each have at most {MORE_TAGS_MAX} hashtags"
        )));
    }
    let fold = |names: &[String]| names.iter().map(|name| Hashtag::fold(name)).collect::<BTreeSet<_>>();
    let mut any = fold(&filter.any);
    let all = fold(&filter.all);
    let none = fold(&filter.none);
    any.insert(Hashtag::fold(&name));
    let lists: Vec<Timeline> = any.into_iter().map(Timeline::Hashtag).collect();
    timeline_response(&caller, &uri, &page, &lists, |post| {
        !is_unlisted(post)
            && public.admits(post)
            && all.iter().all(|name| tag::has(post, name))
            && !none.iter().any(|name| tag::has(post, name))
    })
    .await
}
