//! Removing posts, and restoring them.

use axum::extract::Path;
use axum::http::{StatusCode, Uri};
use serde::Deserialize;

use crate::admin::listing;
use crate::common::paging::PageParams;
use gaggle_base::convert::plain;
use gaggle_client::v2::admin_model::ModeratedPost;
use gaggle_client::v2::strike::Strike;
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
    listing::respond(&staff, &uri, range, &page, &statuses)
}

/// What the author of a removed post is sent.
#[derive(Default, Deserialize)]
struct NoticeParams {
    text: Option<String>,
    send_email_notification: Option<bool>,
}

async fn remove(
    Moderator(staff): Moderator,
    Path(id): Path<String>,
    Params(notice): Params<NoticeParams>,
) -> ApiResult {
    set(&staff, &id, Value::On, notice).await
}

async fn restore(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    set(&staff, &id, Value::Off, NoticeParams::default()).await
}

async fn set(staff: &Staff, id: &str, value: Value, notice: NoticeParams) -> ApiResult {
    let query = reads::admin::post(staff.user, listing::timestamp(id)?);
    let ModeratedPost { post, is_removed, .. } = staff.read(query).await?;
    if value == Value::Off && !staff.may_decide_about(post.details.user) {
        return Err(ApiError::new(StatusCode::FORBIDDEN, "You cannot restore your own post. Ask an admin"));
    }
    let event = Event::of_removal(&value, Some(&post));
    let is_news = value == Value::On && !is_removed && post.details.remote().is_none();
    let mut ops = vec![Operation::set_post(Collection::Remove, post.post_id(), value)];
    if is_news {
        let mail = (notice.send_email_notification == Some(true)).then(|| staff.caller.public_base());
        let strike = Strike::of_removal(post.post_id(), plain(&notice.text.unwrap_or_default()).trim());
        ops.push(strike.mailed(mail).write(staff.caller.random()?));
    }
    staff.act_all(vec![event], ops).await?;
    Ok(empty_object())
}
