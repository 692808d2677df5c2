//! The inbox: verifies an activity, and responds with 202 once it is as durable as a post (P14).
//!
//! Other servers take most errors as final. So whatever may be this host's fault is a 503.
//!
//! What only takes something back counts even from a blocked server or a suspended account, if its key is stored.

use std::sync::Arc;

use axum::body::{Bytes, to_bytes};
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::IntoResponse;

use super::{relays, unknown};
use crate::error::{ApiError, ApiResult};
use crate::federation::accounts::{Remote, Source};
use crate::federation::fetch::Fetcher;
use crate::federation::site::{KNOWN_ELSEWHERE, Site, is_transient, unavailable, unless_permanent};
use crate::federation::{accounts, followers, sanctions, signer};
use crate::server::federation::Work;
use crate::server::routing::post;
use crate::server::state::{Gateway, Routes};
use gaggle_federation::limits::DOCUMENT_BYTES_MAX;
use gaggle_federation::{Activity, Document, Kind, authority};

pub(crate) fn routes() -> Routes {
    Routes::new().route("/inbox", post(receive)).route("/ap/{user}/inbox", post(receive))
}

async fn receive(State(gateway): State<Arc<Gateway>>, request: Request) -> ApiResult {
    let site = Site::required(&gateway).await?;
    let (parts, body) = request.into_parts();
    let body = to_bytes(body, DOCUMENT_BYTES_MAX).await.map_err(ApiError::bad_request)?;
    match Box::pin(accept(&site, &parts, body)).await {
        Ok(()) => Ok(StatusCode::ACCEPTED.into_response()),
        Err(error) if error.has_code(KNOWN_ELSEWHERE) => Err(error),
        Err(error) if is_transient(&error) && !error.is_rate_limited() => Err(unavailable(error.message())),
        Err(error) => Err(error),
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "any other document is not what is needed")]
async fn accept(site: &Site, parts: &Parts, body: Bytes) -> ApiResult<()> {
    let signature = signer::parse_any(site, parts, &body)?;
    let activity = match gaggle_federation::parse(&body).map_err(ApiError::bad_request)? {
        Document::Activity(activity) => activity,
        Document::Unsupported(_) => return Ok(()),
        _ => return Err(ApiError::bad_request("An inbox takes only activities")),
    };
    if !is_retraction(&activity) {
        site.check(signature.key_id())?;
    }
    let fetcher = &mut Fetcher::new(site);
    let mut sender = match signer::among_stored(site, &signature, Some(&activity.actor)).await? {
        Some(sender) => sender,
        // A server announces the end of an account to all that it knows, and its key is gone by then.
        None if is_farewell(&activity) && accounts::stored(site, activity.actor.as_str()).await?.is_none() => {
            return Ok(());
        }
        None => {
            site.check(signature.key_id())?;
            signer::fetch(fetcher, parts, &signature).await?
        }
    };
    let limited = site.federation.take(Work::Activity, authority(signature.key_id()));
    limited.map_err(|wait| ApiError::rate_limited(wait.as_secs() + 1))?;
    let is_own = sender.actor.uri == activity.actor.as_str();
    if is_own && may_have_returned(&sender, &activity) && site.check(&activity.actor).is_ok() {
        let limited = site.federation.take(Work::KeyFetch, &sender.actor.uri);
        limited.map_err(|wait| ApiError::rate_limited(wait.as_secs() + 1))?;
        if let Some(actor) = unless_permanent(accounts::fetch(fetcher, &activity.actor).await)? {
            sender = unless_permanent(accounts::store(fetcher, &actor, Source::Confirmation).await)?.unwrap_or(sender);
        }
    }
    if !is_own {
        site.check(signature.key_id())?;
    }
    if is_ignored(site, &sender, &activity).await? || Box::pin(relays::receive(site, &sender, &activity)).await? {
        return Ok(());
    }
    followers::compare(site, &sender, parts, &signature);
    unknown::apply(fetcher, sender, &activity, &body).await
}

/// Whether an activity has no effect because its sender is suspended or deleted.
pub(crate) async fn is_ignored(site: &Site, sender: &Remote, activity: &Activity) -> ApiResult<bool> {
    if sender.state.is_deleted || !sender.state.is_suspended {
        return Ok(sender.state.is_deleted);
    }
    let may_lift = accounts::is_suspended_at_origin(&sender.state) && is_actor_update(activity);
    if sender.actor.uri == activity.actor.as_str() && (is_retraction(activity) || may_lift) {
        return Ok(false);
    }
    if sanctions::is_changing(site, sender.user).await? {
        return Err(unavailable("The rules for your server are changing. Try again later"));
    }
    Ok(true)
}

/// Whether an activity only takes something back. None of these causes a fetch.
pub(crate) fn is_retraction(activity: &Activity) -> bool {
    matches!(activity.kind, Kind::Undo(_) | Kind::Delete(_) | Kind::Reject(_) | Kind::Block(_) | Kind::Remove { .. })
}

fn is_actor_update(activity: &Activity) -> bool {
    matches!(&activity.kind, Kind::Update(object) if object.id() == Some(&activity.actor))
}

/// Whether to ask its server about an account that it has deleted or suspended. The activity alone proves nothing, because
/// it may have been queued since before.
fn may_have_returned(sender: &Remote, activity: &Activity) -> bool {
    if sender.state.is_deleted {
        return is_sign_of_life(activity);
    }
    accounts::is_suspended_at_origin(&sender.state) && !is_retraction(activity) && !is_actor_update(activity)
}

fn is_farewell(activity: &Activity) -> bool {
    matches!(&activity.kind, Kind::Delete(object) if *object == activity.actor)
}

/// Whether an activity undoes the deletion of its actor, as Misskey does after a suspension, or starts a follow.
fn is_sign_of_life(activity: &Activity) -> bool {
    let Kind::Undo(undone) = &activity.kind else { return matches!(activity.kind, Kind::Follow(_)) };
    matches!(undone.embedded(), Some(Document::Activity(undone)) if is_farewell(undone))
}
