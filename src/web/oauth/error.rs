//! Errors with the codes of RFC 6749.

use axum::http::StatusCode;

use crate::web::error::ApiError;

/// An OAuth error, with the status that its code implies.
pub(super) fn oauth_error(code: &'static str, message: &str) -> ApiError {
    let status = if code == "invalid_client" { StatusCode::UNAUTHORIZED } else { StatusCode::BAD_REQUEST };
    ApiError::oauth(status, code, message)
}
