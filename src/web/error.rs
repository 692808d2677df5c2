//! Refusals as apps expect them: a status and a sentence.

use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde_json::json;

use crate::client::{ClientError, ErrorCode};

/// What is refused in many places.
pub(super) const FILES: &str = "pictures and other files";

/// A refusal.
#[derive(Debug, Clone)]
pub(super) struct ApiError {
    status: StatusCode,
    /// For programs; only where OAuth has a word for it.
    code: Option<&'static str>,
    message: String,
    /// Seconds after which to come back.
    retry_after: Option<u64>,
}

/// An answer, or a refusal.
pub(super) type ApiResult<T = Response> = Result<T, ApiError>;

impl ApiError {
    pub(super) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, code: None, message: message.into(), retry_after: None }
    }

    /// A value is missing or not allowed.
    pub(super) fn unprocessable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, message)
    }

    /// This service does not have it. Said clearly, so that nothing becomes something else: a private message must not become a
    /// public post.
    pub(super) fn lacking(what: &str) -> Self {
        Self::unprocessable(format!("this service does not have {what}"))
    }

    pub(super) fn not_found() -> Self {
        Self::new(StatusCode::NOT_FOUND, "Record not found")
    }

    /// For what a browser sends from another page than that of the service.
    pub(super) fn other_page(base: &str) -> Self {
        Self::new(StatusCode::FORBIDDEN, format!("only the page at {base} may send this"))
    }

    pub(super) fn unauthorized() -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "The access token is invalid")
    }

    /// The body cannot be read.
    pub(super) fn unreadable(error: impl std::fmt::Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error.to_string())
    }

    /// A refusal in the words of OAuth.
    pub(super) fn oauth(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self { status, code: Some(code), message: message.into(), retry_after: None }
    }

    /// Come back later.
    pub(super) fn too_many(seconds: u64) -> Self {
        let message = format!("too many requests: try again in {seconds} s");
        Self { retry_after: Some(seconds), ..Self::new(StatusCode::TOO_MANY_REQUESTS, message) }
    }

    /// Whether the cluster has answered, and said no.
    pub(super) fn is_refusal(&self) -> bool {
        self.status.is_client_error()
    }

    /// Whether the same may be asked again later.
    pub(super) fn is_too_many(&self) -> bool {
        self.status == StatusCode::TOO_MANY_REQUESTS
    }

    /// Whether nothing could be stored for want of room.
    pub(super) fn is_disk_full(&self) -> bool {
        self.status == StatusCode::INSUFFICIENT_STORAGE
    }

    /// Whether a token is missing or lets nobody in.
    pub(super) fn is_unauthorized(&self) -> bool {
        self.status == StatusCode::UNAUTHORIZED
    }

    /// Whether this is said of a token, and will be said again.
    pub(super) fn lets_nobody_in(&self) -> bool {
        self.is_unauthorized() || self.status == StatusCode::FORBIDDEN
    }

    /// The sentence.
    pub(super) fn message(&self) -> &str {
        &self.message
    }
}

/// Makes JSON of the errors of the HTTP library, which are empty or plain text: most apps read nothing else.
pub(super) async fn in_json(request: Request, next: Next) -> Response {
    let response = next.run(request).await;
    let status = response.status();
    if !(status.is_client_error() || status.is_server_error()) || is_readable(&response) {
        return response;
    }
    let mut error = ApiError::new(status, status.canonical_reason().unwrap_or("refused")).into_response();
    error.headers_mut().extend(response.headers().get(header::ALLOW).map(|allowed| (header::ALLOW, allowed.clone())));
    error
}

fn is_readable(response: &Response) -> bool {
    let kind = response.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    kind.is_some_and(|kind| !kind.starts_with("text/plain"))
}

impl From<ClientError> for ApiError {
    fn from(error: ClientError) -> Self {
        if let ClientError::Invalid(message) = &error {
            return Self::unprocessable(message);
        }
        let ClientError::Refused(refusal) = error else {
            tracing::warn!(%error, "a request of the web failed");
            let message = format!("the service cannot be reached now: {error}");
            return Self { retry_after: Some(1), ..Self::new(StatusCode::SERVICE_UNAVAILABLE, message) };
        };
        #[expect(clippy::wildcard_enum_match_arm, reason = "what is not named here is about a value that was sent")]
        let status = match refusal.code {
            ErrorCode::NotRegistered | ErrorCode::NotLoggedIn => return Self::unauthorized(),
            ErrorCode::UnknownUser | ErrorCode::UnknownPost => return Self::not_found(),
            ErrorCode::NotAuthor | ErrorCode::Blocked | ErrorCode::WrongCode | ErrorCode::Suspended => {
                StatusCode::FORBIDDEN
            }
            // A door whose key is not known yet is not an operator.
            ErrorCode::Busy | ErrorCode::NotServing | ErrorCode::Behind | ErrorCode::NotOperator => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            ErrorCode::DiskFull => StatusCode::INSUFFICIENT_STORAGE,
            ErrorCode::OverBudget => {
                return Self { retry_after: Some(60), ..Self::new(StatusCode::TOO_MANY_REQUESTS, refusal.message) };
            }
            _ => StatusCode::UNPROCESSABLE_ENTITY,
        };
        Self::new(status, refusal.message)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let body = match self.code {
            Some(code) => json!({"error": code, "error_description": self.message}),
            None => json!({"error": self.message}),
        };
        let mut response = (self.status, [(header::CONTENT_TYPE, "application/json; charset=utf-8")], body.to_string())
            .into_response();
        if let Some(seconds) = self.retry_after {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::Refusal;

    /// The page repeats a 503 for ever, and all that the person does next waits behind it.
    #[test]
    fn a_full_disk_is_an_answer_and_no_reason_to_ask_again() {
        let error = ApiError::from(ClientError::Refused(Refusal::new(ErrorCode::DiskFull, "the disk is full")));
        assert_eq!((error.status.as_u16(), error.message()), (507, "the disk is full"));
    }
}
