//! Requests that a cluster may be too old for during a rolling upgrade.

use crate::client::{ClientError, ErrorCode};
use crate::web::error::ApiResult;

/// The result of a request that needs cluster version 6, or `None` if the caller must fall back. An older server
/// cannot decode such a request, and reports it as invalid.
pub(crate) fn if_upgraded<T>(result: Result<T, ClientError>) -> ApiResult<Option<T>> {
    match result {
        Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::NeedsUpgrade | ErrorCode::BadRequest) => {
            Ok(None)
        }
        result => Ok(Some(result?)),
    }
}
