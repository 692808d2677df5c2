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

/// A response with a list of items that are serialized already.
pub fn json_list(items: &[impl AsRef<[u8]>]) -> Response {
    let mut body = Vec::with_capacity(items.iter().map(|item| item.as_ref().len() + 1).sum::<usize>() + 2);
    body.push(b'[');
    for item in items {
        if body.len() > 1 {
            body.push(b',');
        }
        body.extend_from_slice(item.as_ref());
    }
    body.push(b']');
    (JSON, body).into_response()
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
