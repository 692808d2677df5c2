//! JSON responses.

use axum::http::header;
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use crate::web::error::{ApiError, ApiResult};

const JSON: [(header::HeaderName, &str); 1] = [(header::CONTENT_TYPE, "application/json; charset=utf-8")];

/// A response with this body.
pub(crate) fn json(body: &impl Serialize) -> ApiResult {
    Ok((JSON, serde_json::to_vec(body).map_err(ApiError::internal)?).into_response())
}

/// The response `{}`.
pub(crate) fn empty_object() -> Response {
    (JSON, "{}").into_response()
}

/// The response `[]`.
pub(crate) fn empty_list() -> Response {
    (JSON, "[]").into_response()
}
