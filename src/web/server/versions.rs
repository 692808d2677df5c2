//! Requests that a cluster may be too old for during a rolling upgrade.

use crate::client::ClientError;
use crate::web::error::ApiResult;

/// The result of a request that needs a newer cluster version, or `None` if the caller must fall back.
pub(crate) fn if_upgraded<T>(result: Result<T, ClientError>) -> ApiResult<Option<T>> {
    match result {
        Err(ClientError::Refused(error)) if error.code.may_need_upgrade() => Ok(None),
        result => Ok(Some(result?)),
    }
}
