//! Removing posts, and restoring them.

use axum::extract::Path;
use axum::http::{StatusCode, Uri};

use crate::admin::listing;
use crate::common::paging::PageParams;
use gaggle_client::v2::admin_model::ModeratedPost;
use gaggle_client::v2::{Collection, Operation, PostView, Value, reads};
use gaggle_web::entities::status;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::empty_object;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Event, Moderator, Staff};

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/admin/removed", Scope("admin:read"), list)
        .put("/api/gaggle/admin/removed/{id}", Scope("admin:write"), remove)
        .delete("/api/gaggle/admin/removed/{id}", Scope("admin:write"), restore)
}

async fn list(Moderator(staff): Moderator, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let range = listing::range(&params);
    let page = staff.read(reads::admin::removed(staff.user, range)).await?;
    let posts: Vec<&PostView> = page.found.iter().map(|(_, post)| post).collect();
    let accounts = listing::accounts_of(&staff, &posts).await?;
    let statuses: Vec<_> =
        posts.iter().filter_map(|post| status::status(post, &accounts, &staff.caller.base)).collect();
    listing::respond(&staff, &uri, (range, &page), &statuses)
}

async fn remove(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    set(&staff, &id, Value::On).await
}

async fn restore(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    set(&staff, &id, Value::Off).await
}

async fn set(staff: &Staff, id: &str, value: Value) -> ApiResult {
    let query = reads::admin::post(staff.user, listing::timestamp(id)?);
    let ModeratedPost { post, .. } = staff.read(query).await?;
    if value == Value::Off && !staff.may_decide_about(post.details.user) {
        return Err(ApiError::new(StatusCode::FORBIDDEN, "You cannot restore your own post. Ask an admin"));
    }
    let event = Event::of_removal(&value, Some(&post));
    staff.act(event, Operation::set_post(Collection::Remove, post.post_id(), value)).await?;
    Ok(empty_object())
}
