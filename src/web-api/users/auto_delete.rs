//! A user's policy for deleting old posts. Mastodon has no API for it. Only a browser session may change it, because it
//! outlasts the token that has set it.

use std::time::Duration;

use serde::Deserialize;
use serde_json::json;

use crate::auth::access::session_token;
use gaggle_base::time::{Wall, micros};
use gaggle_client::ErrorCode;
use gaggle_client::v2::auto_delete::{Exception, Policy};
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, reads};
use gaggle_web::compat;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::User;

/// How far the device's clock may differ from the cluster's. A wrong time zone stays within this.
const SKEW_MAX: Duration = Duration::from_hours(24);
/// Mastodon's defaults.
const DEFAULT_DAYS: u32 = 14;
const DEFAULT_EXCEPTIONS: [Exception; 4] =
    [Exception::Direct, Exception::Pinned, Exception::Liked, Exception::Bookmarked];

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/auto_delete", Scope("read"), show)
        .put("/api/gaggle/auto_delete", Scope("write"), set)
        .delete("/api/gaggle/auto_delete", Scope("write"), remove)
}

fn respond(policy: Option<&Policy>) -> ApiResult {
    let keeps = |exception| policy.map_or(&DEFAULT_EXCEPTIONS[..], |policy| &policy.keep[..]).contains(&exception);
    json(&json!({
        "enabled": policy.is_some(),
        "days": policy.map_or(DEFAULT_DAYS, |policy| policy.days),
        "keep_direct": keeps(Exception::Direct),
        "keep_pinned": keeps(Exception::Pinned),
        "keep_self_fav": keeps(Exception::Liked),
        "keep_self_bookmark": keeps(Exception::Bookmarked),
        "keep_polls": keeps(Exception::Polls),
        "keep_media": keeps(Exception::Media),
        "min_favs": policy.and_then(|policy| policy.min_likes),
        "min_reblogs": policy.and_then(|policy| policy.min_boosts),
    }))
}

async fn show(User(caller): User) -> ApiResult {
    session_token(&caller)?;
    let stored =
        compat::try_read(&caller.client, reads::records::value(Collection::AutoDelete, RecordKey::Own)).await?;
    respond(stored.and_then(|value| value.get::<Policy>()).as_ref())
}

/// A misspelled exception would delete what it was meant to keep, so each is required.
#[derive(Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
struct PolicyParams {
    days: u32,
    keep_direct: bool,
    keep_pinned: bool,
    keep_self_fav: bool,
    keep_self_bookmark: bool,
    keep_polls: bool,
    keep_media: bool,
    min_favs: Option<u32>,
    min_reblogs: Option<u32>,
    /// The time of the user's device, in seconds since 1970.
    now: u64,
}

async fn set(User(caller): User, params: ApiResult<Params<PolicyParams>>) -> ApiResult {
    session_token(&caller)?;
    let Params(params) = params?;
    let (device, cluster) = (Wall(params.now.saturating_mul(1_000_000)), caller.client.cluster_time());
    if device.0.abs_diff(cluster.0) > micros(SKEW_MAX) {
        return Err(ApiError::unprocessable(
            "Your device and this server disagree about the date, so the wrong posts could be deleted. Check your \
             device's clock, or tell an administrator",
        ));
    }
    let exceptions = [
        params.keep_direct.then_some(Exception::Direct),
        params.keep_pinned.then_some(Exception::Pinned),
        params.keep_self_fav.then_some(Exception::Liked),
        params.keep_self_bookmark.then_some(Exception::Bookmarked),
        params.keep_polls.then_some(Exception::Polls),
        params.keep_media.then_some(Exception::Media),
    ];
    let policy = Policy {
        days: params.days,
        keep: exceptions.into_iter().flatten().collect(),
        min_likes: params.min_favs,
        min_boosts: params.min_reblogs,
        saved: device.min(cluster),
    };
    caller.client.write(Operation::set_own(Collection::AutoDelete, Value::of(&policy))).await?;
    respond(Some(&policy))
}

async fn remove(User(caller): User) -> ApiResult {
    session_token(&caller)?;
    caller.client.write_unless(ErrorCode::NotJoined, Operation::set_own(Collection::AutoDelete, Value::Off)).await?;
    respond(None)
}
