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

/// A response with a list whose items take about `item_bytes` each. A growing buffer would be copied several times.
pub(crate) fn json_list(items: &[impl Serialize], item_bytes: usize) -> ApiResult {
    let mut body = Vec::with_capacity(items.len() * item_bytes);
    serde_json::to_writer(&mut body, items).map_err(ApiError::internal)?;
    Ok((JSON, body).into_response())
}

/// The response `{}`.
pub(crate) fn empty_object() -> Response {
    (JSON, "{}").into_response()
}

/// The response `[]`.
pub(crate) fn empty_list() -> Response {
    (JSON, "[]").into_response()
}
