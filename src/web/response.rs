//! JSON responses.

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use crate::error::{ApiError, ApiResult};

const JSON: [(header::HeaderName, &str); 1] = [(header::CONTENT_TYPE, "application/json; charset=utf-8")];

/// A response with this body.
pub fn json(body: &impl Serialize) -> ApiResult {
    Ok((JSON, serde_json::to_vec(body).map_err(ApiError::internal)?).into_response())
}

/// [`json`] for a large body of about so many bytes.
pub fn json_sized(body: &impl Serialize, bytes: usize) -> ApiResult {
    let mut text = Vec::with_capacity(bytes);
    serde_json::to_writer(&mut text, body).map_err(ApiError::internal)?;
    Ok((JSON, text).into_response())
}

/// The response `{}`.
pub fn empty_object() -> Response {
    (JSON, "{}").into_response()
}

/// For lists that earlier releases served to every client as `[]`: one that may not read them still gets that.
pub fn empty_if_denied(response: Response) -> Response {
    if matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) { empty_list() } else { response }
}

/// The response `[]`.
pub fn empty_list() -> Response {
    (JSON, "[]").into_response()
}
