//! Sends a handler's command, and presents its errors and its result.

use crate::common::posts::{RETRY_PAUSE, is_recent};
use gaggle_base::error::Reason;
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_client::v2::{Action, Outcome, PostRef, PostView, Scope};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::server::caller::Caller;

/// The scope that a token needs if a response has a restricted post.
const READ_SCOPE: &str = "read:statuses";

/// The post that a status id names.
pub(crate) fn post_ref(id: &str) -> ApiResult<PostRef> {
    ids::post(id).ok_or_else(ApiError::not_found)
}

/// Which posts a command may return. Otherwise a token that may only write could read direct messages.
pub(crate) fn read_scope(caller: &Caller) -> Scope {
    if caller.check_scope(READ_SCOPE).is_ok() { Scope::All } else { Scope::Public }
}

/// Sends a command with a new id.
pub(crate) async fn perform(caller: &Caller, action: Action) -> ApiResult<Outcome> {
    perform_as(caller, &caller.client.new_request_id(), action).await
}

/// Sends a command. Waits briefly for an unknown upload or recent post, which another host may have accepted just now.
pub(crate) async fn perform_as(caller: &Caller, id: &RequestId, mut action: Action) -> ApiResult<Outcome> {
    let mut pause = RETRY_PAUSE;
    let error = loop {
        let error = match caller.client.perform_as(id.clone(), action.clone(), None).await {
            Err(ClientError::Refused(error)) => error,
            result => return Ok(result?.1),
        };
        let mut may_arrive = error.reason == Some(Reason::UnknownUpload);
        if error.code == ErrorCode::UnknownPost {
            for post in action.posts_mut() {
                may_arrive |= is_recent(&caller.client, post).await;
            }
        }
        if !may_arrive || pause >= limits::TOKEN_WAIT {
            break error;
        }
        tokio::time::sleep(pause).await;
        pause *= 2;
    };
    Err(match (error.code, error.reason) {
        (_, Some(Reason::RestrictedPost)) => ApiError::outside_scopes(READ_SCOPE),
        (ErrorCode::BadRequest, Some(reason)) => ApiError::invalid(error).with_reason(reason.name()),
        (ErrorCode::IdReused, _) => ApiError::unprocessable(
            "This Idempotency-Key was already used for a different post. Use a new key for each post",
        ),
        (_, _) => ClientError::Refused(error).into(),
    })
}

/// The post that a command returns.
pub(crate) async fn returned_post(caller: &Caller, outcome: Outcome) -> ApiResult<PostView> {
    caller.client.returned_post(outcome).await?.ok_or_else(ApiError::not_found)
}
