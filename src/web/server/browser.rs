//! The session cookie, and the checks of a request's origin that make it safe to use.

use std::net::SocketAddr;

use axum::http::{HeaderMap, HeaderValue, Method, header};
use axum::response::Response;

use crate::web::token::Token;

/// The name of the session cookie. Its value is an access token.
const COOKIE: &str = "gaggle";

/// The token in the session cookie.
pub(crate) fn cookie(headers: &HeaderMap) -> Option<String> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs = cookies.flat_map(|cookies| cookies.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == COOKIE).map(|(_, value)| value.to_owned())
}

/// Sets the session cookie, or clears it.
pub(crate) fn set_cookie(response: &mut Response, base: &str, token: Option<&Token>) {
    let secure = if base.starts_with("https") { "; Secure" } else { "" };
    let (text, age) = token.map_or(("", 0), |token| (token.text(), 365 * 24 * 3_600));
    let cookie = format!("{COOKIE}={text}; Path=/; Max-Age={age}; HttpOnly; SameSite=Lax{secure}");
    if let Ok(cookie) = HeaderValue::from_str(&cookie) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
}

/// Whether a browser sent the request from one of our pages. `None` if no page sent it: other programs give no origin.
fn is_own_page(headers: &HeaderMap, base: &str) -> Option<bool> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    match (text("sec-fetch-site"), text("origin")) {
        // Safari drops `Sec-Fetch-Site` when a form is resubmitted.
        (_, Some(origin)) if origin != base && text("sec-fetch-mode") == Some("navigate") => Some(false),
        (Some("none"), _) => None,
        (Some(site), _) => Some(site == "same-origin"),
        (None, origin) => origin.map(|origin| origin == base),
    }
}

/// Whether a browser sent the request from a page of another site.
pub(crate) fn is_cross_origin(headers: &HeaderMap, base: &str) -> bool {
    is_own_page(headers, base) == Some(false)
}

/// Whether the cookie may authenticate this request. Browsers also attach it to requests that other sites trigger.
pub(crate) fn is_same_origin(method: &Method, headers: &HeaderMap, base: &str) -> bool {
    is_own_page(headers, base).unwrap_or(method.is_safe())
}

/// Whether this base URL is reachable only from the same machine.
pub(crate) fn is_loopback(base: &str) -> bool {
    let host = base.split_once("://").map_or(base, |(_, host)| host);
    host.parse::<SocketAddr>().map_or(host.starts_with("localhost:"), |addr| addr.ip().is_loopback())
}
