//! A user's policy for deleting old posts. Mastodon has no API for it. Only a browser session may change it, because it
//! outlasts the token that has set it.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::auth::access::{confirm_password, session_token};
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_client::ErrorCode;
use gaggle_client::v2::auto_delete::{Exception, Policy};
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, reads};
use gaggle_web::entities::dates::wall_time;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::{Params, Verbatim};
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

/// How far the device's clock may differ from the cluster's. A wrong time zone stays within this.
const SKEW_MAX: Duration = Duration::from_hours(24);
/// How long a new or wider policy waits, so that a mistake or a stolen session can be noticed.
const DELAY: Duration = Duration::from_hours(24);
/// A preview stops counting at so many posts and boosts.
const PREVIEW_MAX: usize = 10_000;
/// The field of a response that lists the ignored parameters.
const UNKNOWN: &str = "unknown_parameters";
/// Mastodon's defaults.
const DEFAULT_DAYS: u32 = 14;
const DEFAULT_EXCEPTIONS: [Exception; 4] =
    [Exception::Direct, Exception::Pinned, Exception::Liked, Exception::Bookmarked];

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/auto_delete", Scope("read"), show)
        .get("/api/gaggle/auto_delete/preview", Scope("read"), preview)
        .put("/api/gaggle/auto_delete", Scope("write"), set)
        .delete("/api/gaggle/auto_delete", Scope("write"), remove)
}

fn entity(policy: Option<&Policy>, now: Wall) -> Json {
    let keeps = |exception| policy.map_or(&DEFAULT_EXCEPTIONS[..], |policy| &policy.keep[..]).contains(&exception);
    json!({
        "enabled": policy.is_some(),
        "starts_at": policy.and_then(|policy| policy.waits_until(now)).map(wall_time),
        "days": policy.map_or(DEFAULT_DAYS, |policy| policy.days),
        "keep_direct": keeps(Exception::Direct),
        "keep_pinned": keeps(Exception::Pinned),
        "keep_self_fav": keeps(Exception::Liked),
        "keep_self_bookmark": keeps(Exception::Bookmarked),
        "keep_polls": keeps(Exception::Polls),
        "keep_media": keeps(Exception::Media),
        "min_favs": policy.and_then(|policy| policy.min_likes),
        "min_reblogs": policy.and_then(|policy| policy.min_boosts),
    })
}

async fn stored(caller: &Caller) -> ApiResult<Option<Policy>> {
    Ok(caller.client.read(reads::records::value(Collection::AutoDelete, RecordKey::Own)).await?.get())
}

async fn show(User(caller): User) -> ApiResult {
    session_token(&caller)?;
    json(&entity(stored(&caller).await?.as_ref(), caller.client.cluster_time()))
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
    current_password: Option<String>,
}

impl PolicyParams {
    /// The policy, with a clock that starts at a time on which the device and the cluster agree.
    fn policy(&self, cluster: Wall) -> ApiResult<Policy> {
        let device = Wall(self.now.saturating_mul(1_000_000));
        if device.0.abs_diff(cluster.0) > micros(SKEW_MAX) {
            return Err(ApiError::unprocessable(
                "Your device and this server disagree about the date, so the wrong posts could be deleted. Check your \
             device's clock, or tell an administrator",
            ));
        }
        let exceptions = [
            self.keep_direct.then_some(Exception::Direct),
            self.keep_pinned.then_some(Exception::Pinned),
            self.keep_self_fav.then_some(Exception::Liked),
            self.keep_self_bookmark.then_some(Exception::Bookmarked),
            self.keep_polls.then_some(Exception::Polls),
            self.keep_media.then_some(Exception::Media),
        ];
        Ok(Policy {
            days: self.days,
            keep: exceptions.into_iter().flatten().collect(),
            min_likes: self.min_favs,
            min_boosts: self.min_reblogs,
            saved: device.min(cluster),
            delay: None,
        })
    }
}

/// The parameters of a policy, and all parameters by name.
type Submitted = Params<(PolicyParams, BTreeMap<String, Verbatim>)>;

/// The names that mean nothing here. A client may send back all that it has read.
fn unknown_names(all: BTreeMap<String, Verbatim>) -> Vec<String> {
    let shown = entity(None, Wall(0));
    let others = ["now", "current_password", "access_token", UNKNOWN];
    all.into_keys().filter(|name| shown.get(name).is_none() && !others.contains(&name.as_str())).collect()
}

async fn set(User(caller): User, params: ApiResult<Submitted>) -> ApiResult {
    session_token(&caller)?;
    let Params((params, all)) = params?;
    let now = caller.client.cluster_time();
    let mut policy = params.policy(now)?;
    let unknown = unknown_names(all);
    // An unknown name may be a misspelled exception.
    if !(has_proved_password(&caller, params.current_password).await? && unknown.is_empty()) {
        let covering = stored(&caller).await?.filter(|earlier| !policy.is_wider_than(earlier));
        let tomorrow = Wall(now.0.saturating_add(micros(DELAY)));
        if let Some(until) = covering.map_or(Some(tomorrow), |earlier| earlier.waits_until(now)) {
            policy = policy.delayed(until);
        }
    }
    caller.client.write(Operation::set_own(Collection::AutoDelete, Value::of(&policy))).await?;
    let mut response = entity(Some(&policy), now);
    response[UNKNOWN] = unknown.into();
    json(&response)
}

/// Whether the request has the account's password, or single sign-on has confirmed its session. A wrong one is an error.
async fn has_proved_password(caller: &Caller, password: Option<String>) -> ApiResult<bool> {
    if gaggle_web::sso::is_confirmed(caller).await? == Some(true) {
        return Ok(true);
    }
    if password.is_none() || caller.client.own_text(Collection::Password).await?.is_empty() {
        return Ok(false);
    }
    confirm_password(caller, password).await.map(|()| true)
}

/// Counts what a policy would remove now.
async fn preview(User(caller): User, params: ApiResult<Submitted>) -> ApiResult {
    session_token(&caller)?;
    let Params((params, all)) = params?;
    let user = caller.me()?.user;
    let policy = params.policy(caller.client.cluster_time())?;
    let mut posts = 0;
    let mut boosts = 0;
    let mut next = Some(Hlc::ZERO);
    while let Some(from) = next.filter(|_| posts + boosts < PREVIEW_MAX) {
        let step = caller.gateway.client().read(reads::auto_delete::preview(user, from, policy.clone())).await?;
        posts += step.posts.len();
        boosts += step.boosts.len();
        next = step.next;
    }
    json(&json!({"posts": posts, "boosts": boosts, "complete": next.is_none(), UNKNOWN: unknown_names(all)}))
}

async fn remove(User(caller): User) -> ApiResult {
    session_token(&caller)?;
    caller.client.write_unless(ErrorCode::NotJoined, Operation::set_own(Collection::AutoDelete, Value::Off)).await?;
    json(&entity(None, caller.client.cluster_time()))
}
