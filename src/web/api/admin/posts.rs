//! Removing posts, and restoring them.

use axum::extract::Path;
use axum::http::Uri;
use axum::routing::{get, put};

use crate::client::v2::admin_model::{AdminQuery, Listing, ModeratedPost};
use crate::client::v2::{Collection, Operation, PostView, Value};
use crate::web::api::admin::listing;
use crate::web::api::common::paging::PageParams;
use crate::web::entities::status;
use crate::web::error::ApiResult;
use crate::web::ids;
use crate::web::params::Params;
use crate::web::response::empty_object;
use crate::web::server::staff::{Event, Moderator, Staff};
use crate::web::server::state::Routes;

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/api/gaggle/admin/removed", get(list))
        .route("/api/gaggle/admin/removed/{id}", put(remove).delete(restore))
}

async fn list(Moderator(staff): Moderator, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let range = listing::range(&params);
    let page: Listing<PostView> = staff.operator().admin_query(AdminQuery::Removed(staff.user, range)).await?;
    let posts: Vec<&PostView> = page.found.iter().map(|(_, post)| post).collect();
    let accounts = listing::accounts_of(&staff, &posts).await?;
    let statuses: Vec<_> =
        posts.iter().filter_map(|post| status::status(post, &accounts, &staff.caller.base)).collect();
    listing::respond(&staff, &uri, (range, &page), &statuses)
}

async fn remove(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    set(&staff, &id, "remove_post", Value::On).await
}

async fn restore(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    set(&staff, &id, "restore_post", Value::Off).await
}

async fn set(staff: &Staff, id: &str, action: &str, value: Value) -> ApiResult {
    let query = AdminQuery::Post(staff.user, listing::timestamp(id)?);
    let ModeratedPost { post, .. } = staff.operator().admin_query(query).await?;
    // Every moderator reads the log, also those outside the post's audience.
    let event = match post.visibility().is_restricted() {
        true => Event::new(action),
        false => Event::new(action).account(post.details.user).detail(ids::of_timestamp(post.details.created)),
    };
    staff.act(event, Operation::set_post(Collection::Remove, post.post_id(), value)).await?;
    Ok(empty_object())
}
