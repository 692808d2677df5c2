//! Errors in the form that apps expect: an HTTP status and a JSON body with a message.

use std::fmt::Display;

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::json;

use gaggle_base::error::Reason;
use gaggle_client::{ClientError, ErrorCode};

/// An error response.
#[derive(Debug, Clone)]
pub struct ApiError {
    status: StatusCode,
    /// The OAuth error code, where the standard defines one.
    code: Option<&'static str>,
    message: String,
    /// A stable name for an error that a client must tell from others with the same status.
    reason: Option<&'static str>,
    /// The value of the `Retry-After` header, in seconds.
    retry_after: Option<u64>,
    /// The value of the `WWW-Authenticate` header, if it says more than that a bearer token is needed.
    challenge: Option<String>,
}

/// The challenge of a request without credentials (RFC 6750, section 3).
const BEARER: &str = "Bearer realm=\"Gaggle\"";

/// The result of a handler.
pub type ApiResult<T = Response> = Result<T, ApiError>;

impl ApiError {
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, code: None, message: message.into(), reason: None, retry_after: None, challenge: None }
    }

    /// A parameter is missing or invalid.
    pub fn unprocessable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, message)
    }

    /// A value failed validation. The prefix is the one that Mastodon uses.
    pub fn invalid(reason: impl Display) -> Self {
        Self::unprocessable(format!("Validation failed: {reason}"))
    }

    /// The request needs a feature that Gaggle does not have. Such requests are rejected, never ignored, so that an app
    /// does not report success for something that did not happen.
    pub fn unsupported(feature: &str) -> Self {
        Self::unprocessable(format!("This server does not support {feature}"))
    }

    pub fn not_found() -> Self {
        Self::new(StatusCode::NOT_FOUND, "Record not found")
    }

    /// A browser sent the request from a page of another site.
    pub fn cross_origin(base: &str) -> Self {
        Self::new(StatusCode::FORBIDDEN, format!("This request is only accepted from the web UI at {base}"))
    }

    /// The request has a token that is not valid.
    pub fn unauthorized() -> Self {
        Self { challenge: Some(format!("{BEARER}, error=\"invalid_token\"")), ..Self::unauthenticated() }
    }

    /// The request needs a token and has none. The message is the one that Mastodon uses.
    pub fn unauthenticated() -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "The access token is invalid")
    }

    /// The token lacks this scope.
    pub fn outside_scopes(scope: &str) -> Self {
        let challenge = Some(format!("{BEARER}, error=\"insufficient_scope\", scope=\"{scope}\""));
        Self { challenge, ..Self::new(StatusCode::FORBIDDEN, "This action is outside the authorized scopes") }
    }

    /// The request cannot be parsed.
    pub fn bad_request(error: impl Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error.to_string())
    }

    /// An operation that should never fail has failed.
    pub fn internal(error: impl Display) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
    }

    /// An error with an OAuth error code.
    pub fn oauth(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self { code: Some(code), ..Self::new(status, message) }
    }

    /// The same error for an OAuth endpoint, where every malformed request is a 400 with a code.
    pub(crate) fn into_oauth(self) -> Self {
        match (self.code, self.status.as_u16()) {
            (None, 400 | 422) => Self::oauth(StatusCode::BAD_REQUEST, "invalid_request", self.message),
            (_, _) => self,
        }
    }

    /// The same error for a client that used HTTP basic authentication.
    pub(crate) fn with_basic_challenge(self) -> Self {
        Self { challenge: self.is_unauthorized().then(|| "Basic realm=\"Gaggle\"".to_owned()), ..self }
    }

    /// The same error with the field `reason`, so that no client has to match its message.
    pub fn with_reason(self, reason: &'static str) -> Self {
        Self { reason: Some(reason), ..self }
    }

    /// The OAuth error code, if there is one.
    pub fn code(&self) -> Option<&'static str> {
        self.code
    }

    /// The request cannot be served now, and should be sent again.
    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self { retry_after: Some(1), ..Self::new(StatusCode::SERVICE_UNAVAILABLE, message) }
    }

    /// A rate limit was exceeded.
    pub(crate) fn rate_limited(seconds: u64) -> Self {
        let message = format!("Too many requests. Try again in {seconds} s");
        Self { retry_after: Some(seconds), ..Self::new(StatusCode::TOO_MANY_REQUESTS, message) }
    }

    /// Whether the request was rejected (4xx), as opposed to failed.
    pub fn is_client_error(&self) -> bool {
        self.status.is_client_error()
    }

    /// Whether the thing that was asked for does not exist.
    pub fn is_not_found(&self) -> bool {
        self.status == StatusCode::NOT_FOUND
    }

    /// [`Self::not_found`] for something that another server has deleted, as opposed to not finding it.
    pub(crate) fn gone() -> Self {
        Self::not_found().with_reason("gone")
    }

    /// Whether it is [`Self::gone`].
    pub(crate) fn is_gone(&self) -> bool {
        self.reason == Some("gone")
    }

    /// Whether it has this OAuth error code.
    pub(crate) fn has_code(&self, code: &str) -> bool {
        self.code == Some(code)
    }

    /// Whether a write was rejected for a used-up quota or a full disk.
    pub fn is_out_of_space(&self) -> bool {
        matches!(self.status, StatusCode::TOO_MANY_REQUESTS | StatusCode::INSUFFICIENT_STORAGE)
    }

    /// Whether the same request may succeed later.
    pub fn is_rate_limited(&self) -> bool {
        self.status == StatusCode::TOO_MANY_REQUESTS
    }

    /// Whether a write failed because the disk is full.
    pub fn is_disk_full(&self) -> bool {
        self.status == StatusCode::INSUFFICIENT_STORAGE
    }

    /// Whether the token is missing or invalid.
    pub(crate) fn is_unauthorized(&self) -> bool {
        self.status == StatusCode::UNAUTHORIZED
    }

    /// Whether the caller is known, and may not do this.
    pub(crate) fn is_forbidden(&self) -> bool {
        self.status == StatusCode::FORBIDDEN
    }

    /// Whether the token is invalid or its account suspended, so that a retry will fail too.
    pub fn rejects_token(&self) -> bool {
        self.is_unauthorized() || self.status == StatusCode::FORBIDDEN
    }

    /// Its JSON, with this message.
    pub(crate) fn body(&self, message: &str) -> String {
        let mut body = match self.code {
            Some(code) => json!({"error": code, "error_description": message}),
            None => json!({"error": message}),
        };
        if let Some(reason) = self.reason {
            body["reason"] = reason.into();
        }
        body.to_string()
    }

    /// The cluster's reason for it, if it has one.
    pub fn reason(&self) -> Option<Reason> {
        Reason::named(self.reason?)
    }

    /// The message for the user.
    pub fn message(&self) -> &str {
        &self.message
    }
}

impl From<ClientError> for ApiError {
    fn from(error: ClientError) -> Self {
        if let ClientError::Invalid(message) = &error {
            return Self::unprocessable(message);
        }
        let ClientError::Refused(error) = error else {
            tracing::warn!(%error, "gateway request to the cluster failed");
            return Self::unavailable(format!("The cluster is unreachable: {error}"));
        };
        #[expect(clippy::wildcard_enum_match_arm, reason = "every other code is about a value in the request")]
        let status = match error.code {
            ErrorCode::NotRegistered | ErrorCode::NotLoggedIn => return Self::unauthorized(),
            ErrorCode::UnknownUser | ErrorCode::UnknownPost => return Self::not_found(),
            ErrorCode::NotAuthor | ErrorCode::Blocked | ErrorCode::WrongCode | ErrorCode::Suspended => {
                StatusCode::FORBIDDEN
            }
            // A gateway is not an operator until the primary has read its public key.
            ErrorCode::Busy | ErrorCode::NotServing | ErrorCode::Behind | ErrorCode::NotOperator => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            ErrorCode::DiskFull => StatusCode::INSUFFICIENT_STORAGE,
            ErrorCode::OverBudget => {
                return Self { retry_after: Some(60), ..Self::new(StatusCode::TOO_MANY_REQUESTS, error.message) };
            }
            _ => StatusCode::UNPROCESSABLE_ENTITY,
        };
        Self { reason: error.reason.map(Reason::name), ..Self::new(status, error.message) }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let body = self.body(&self.message);
        let mut response =
            (self.status, [(header::CONTENT_TYPE, "application/json; charset=utf-8")], body).into_response();
        response.extensions_mut().insert(self.clone());
        if let Some(seconds) = self.retry_after {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        let challenge = self.challenge.as_deref().or((self.status == StatusCode::UNAUTHORIZED).then_some(BEARER));
        if let Some(challenge) = challenge.and_then(|challenge| HeaderValue::from_str(challenge).ok()) {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::error::Refusal;

    #[tokio::test]
    async fn only_an_error_with_a_reason_has_that_field() {
        let body = async |error: ApiError| axum::body::to_bytes(error.into_response().into_body(), 100).await.unwrap();
        let error = ApiError::unprocessable("No");
        assert_eq!(body(error.clone()).await, r#"{"error":"No"}"#);
        assert_eq!(body(error.with_reason("interrupted")).await, r#"{"error":"No","reason":"interrupted"}"#);
    }

    /// The web UI retries a 503 forever, and the user's later actions would queue behind it.
    #[test]
    fn a_full_disk_is_not_reported_as_temporary() {
        let error = ApiError::from(ClientError::Refused(Refusal::new(ErrorCode::DiskFull, "the disk is full")));
        assert_eq!((error.status.as_u16(), error.message()), (507, "the disk is full"));
    }
}
