//! Timelines other than home: public, hashtags, bookmarks and favourites.

use std::collections::BTreeSet;

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;

use crate::common::paging::PageParams;
use crate::common::posts::timeline_response;
use gaggle_base::id::Hashtag;
use gaggle_client::v2::{Collection, Omitted, PostOrigin, PostSelection, Timeline};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::empty_list;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

/// The most hashtags in each of `any`, `all` and `none`.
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
    timeline_response(&caller, &uri, &page, &[list], &PostSelection::ALL).await
}

#[derive(Deserialize)]
struct PublicFilter {
    local: Option<bool>,
    remote: Option<bool>,
    only_media: Option<bool>,
}

impl PublicFilter {
    fn selection(&self) -> PostSelection {
        let origin = match (self.local, self.remote) {
            (Some(true), _) => Some(PostOrigin::Local),
            (_, Some(true)) => Some(PostOrigin::Remote),
            (_, _) => None,
        };
        let omitted = (self.only_media == Some(true)).then_some(Omitted::WithoutMedia);
        PostSelection { origin, ..PostSelection::ALL }.without(omitted)
    }
}

async fn public(caller: Caller, uri: Uri, Params((page, filter)): Params<(PageParams, PublicFilter)>) -> ApiResult {
    caller.check_timelines().await?;
    // Replies are omitted, because few readers would have their context.
    let selection = filter.selection().without([Omitted::Replies]);
    let timeline = match selection.origin {
        Some(PostOrigin::Remote) if caller.gateway.federation.is_none() => return Ok(empty_list()),
        Some(PostOrigin::Remote) => Timeline::Remote,
        Some(_) => Timeline::Local,
        None => Timeline::Public,
    };
    timeline_response(&caller, &uri, &page, &[timeline], &selection).await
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
    let selection = PostSelection { all_tags: filter.all.clone(), no_tags: filter.none.clone(), ..public.selection() };
    if selection.origin == Some(PostOrigin::Remote) && caller.gateway.federation.is_none() {
        return Ok(empty_list());
    }
    if filter.any.len().max(filter.all.len()).max(filter.none.len()) > MORE_TAGS_MAX {
        return Err(ApiError::unprocessable(format!(
            "any, all and none can each have at most {MORE_TAGS_MAX} hashtags"
        )));
    }
    let any = BTreeSet::from_iter(filter.any.iter().chain([&name]).map(|name| Hashtag::fold(name)));
    let lists = Vec::from_iter(any.into_iter().map(Timeline::Hashtag));
    timeline_response(&caller, &uri, &page, &lists, &selection).await
}
