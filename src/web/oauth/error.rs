//! Errors with the codes of RFC 6749.

use std::collections::BTreeMap;

use axum::http::StatusCode;

use crate::error::{ApiError, ApiResult};

/// An OAuth error, with the status that its code implies.
pub(super) fn oauth_error(code: &'static str, message: &str) -> ApiError {
    let status = if code == "invalid_client" { StatusCode::UNAUTHORIZED } else { StatusCode::BAD_REQUEST };
    ApiError::oauth(status, code, message)
}

/// All values of each parameter of a request.
pub(super) type Values = BTreeMap<String, Vec<String>>;

/// The parameters that a request may have only once (RFC 6749, sections 3.1 and 3.2).
const SINGLE: &str = "client_id client_secret code code_challenge code_challenge_method code_verifier grant_type \
                      redirect_uri response_type scope state token";

/// Rejects a parameter with several values. Some apps send the same value in the URL and in the body.
pub(super) fn check_unambiguous(values: &Values) -> ApiResult<()> {
    let differs = |name: &&str| values.get(*name).is_some_and(|all| all.iter().any(|value| *value != all[0]));
    let error = |name| Err(oauth_error("invalid_request", &format!("{name} has more than one value")));
    SINGLE.split(' ').find(differs).map_or(Ok(()), error)
}
