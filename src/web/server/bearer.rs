//! Where a request carries its access token (RFC 6750, section 2).

use axum::http::request::Parts;
use axum::http::{HeaderMap, header};

/// The `access_token` of a form in the request body.
#[derive(Clone)]
struct FormToken(String);

/// The credentials in the `Authorization` header, if it has this scheme.
pub(crate) fn authorization<'a>(headers: &'a HeaderMap, scheme: &str) -> Option<&'a str> {
    let (given, credentials) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    Some(credentials.trim()).filter(|credentials| given.eq_ignore_ascii_case(scheme) && !credentials.is_empty())
}

/// Remembers the token in a body that is a form, for extractors that do not see the body.
pub(super) fn note_form_token(parts: &mut Parts, body: &[u8]) {
    let kind = parts.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    if kind.to_ascii_lowercase().starts_with("application/x-www-form-urlencoded")
        && let Some(token) = parameter(body)
    {
        parts.extensions.insert(FormToken(token));
    }
}

fn parameter(form: &[u8]) -> Option<String> {
    form_urlencoded::parse(form).find(|(name, _)| name == "access_token").map(|(_, token)| token.into_owned())
}

/// The token that the client sent on purpose: in the `Authorization` header, the query string or a form, or as a WebSocket
/// subprotocol, because browsers cannot set headers on a stream. It is empty if the client chose one of these ways and sent
/// no token.
pub(super) fn explicit_token(parts: &Parts) -> Option<String> {
    let in_header = authorization(&parts.headers, "bearer").map(str::to_owned);
    let in_query = || parameter(parts.uri.query()?.as_bytes());
    let in_form = || parts.extensions.get::<FormToken>().map(|FormToken(token)| token.clone());
    let in_protocol = || {
        let protocols = parts.headers.get(header::SEC_WEBSOCKET_PROTOCOL)?.to_str().ok()?;
        Some(protocols.split(',').next()?.trim().to_owned())
    };
    let token = in_header.or_else(in_query).or_else(in_form).or_else(in_protocol);
    token.or_else(|| parts.headers.contains_key(header::AUTHORIZATION).then(String::new))
}
