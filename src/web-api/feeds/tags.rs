//! Hashtags, and following them.

use axum::extract::Path;
use axum::http::Uri;

use crate::common::paging::{PageParams, PageSize, with_links};
use crate::feeds::featured;
use gaggle_base::id::Hashtag;
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, reads};
use gaggle_web::entities::tag::{is_same, tag};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Public, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/followed_tags", Scope("read:follows"), followed)
        .get("/api/v1/tags/{name}", Public("read:follows"), read)
        .post("/api/v1/tags/{name}/feature", Scope("write:accounts"), |user, name| feature(user, name, Value::On))
        .post("/api/v1/tags/{name}/unfeature", Scope("write:accounts"), |user, name| feature(user, name, Value::Off))
        .post("/api/v1/tags/{name}/follow", Scope("write:follows"), |user, name| follow(user, name, Value::On))
        .post("/api/v1/tags/{name}/unfollow", Scope("write:follows"), |user, name| follow(user, name, Value::Off))
}

/// The followed hashtags, the newest follow first.
async fn followed(User(caller): User, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let page = params.page(PageSize::TAGS);
    let found = caller.client.read(reads::tags::followed(page.range())).await?;
    let links = page.links(&found);
    let followed = Vec::from_iter(found.into_iter().map(|(_, name)| name));

    let tags: Vec<_> = followed.iter().map(|name| tag(name, &caller.base, &followed)).collect();
    Ok(with_links(json(&tags)?, &caller, &uri, links))
}

async fn read(caller: Caller, Path(name): Path<String>) -> ApiResult {
    let followed = if caller.me().is_ok() { caller.client.followed_tags().await? } else { Vec::new() };
    let mut entity = tag(&Hashtag::fold(&name), &caller.base, &followed);
    if let Ok(me) = caller.me() {
        entity["featuring"] =
            featured::tag_names(&caller, &me.name).await?.iter().any(|tag| is_same(tag, &name)).into();
    }
    json(&entity)
}

async fn feature(User(caller): User, Path(name): Path<String>, value: Value) -> ApiResult {
    let name = featured::set_tag(&caller, &name, value).await?;
    read(caller, Path(name)).await
}

async fn follow(User(caller): User, Path(name): Path<String>, value: Value) -> ApiResult {
    let mut spellings = vec![Hashtag::fold(&name)];
    if value == Value::Off {
        // Earlier releases and imports may have stored a follow for each spelling.
        spellings.extend(caller.client.followed_tags().await?.into_iter().filter(|tag| is_same(tag, &name)).skip(1));
    }
    let set = |tag| Operation::set(Collection::FollowTag, RecordKey::Tag(tag), value.clone());
    let ops = spellings.iter().map(|tag| tag.parse().map(set)).collect::<Result<_, _>>().map_err(ApiError::invalid)?;
    caller.client.write_in_batches(ops).await?;
    read(caller, Path(name)).await
}
