//! The session cookie, and the checks of a request's origin that make it safe to use.

use std::net::SocketAddr;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue, Method, header};
use axum::response::Response;

use crate::locale::Locale;
use crate::token::Token;

/// The name of the session cookie, whose value is an access token. Release 2f6f3f83 used it with HTTPS too.
const COOKIE: &str = "gaggle";
/// Its name with HTTPS. Browsers let no other host set a cookie with this prefix, not even a sibling domain.
const HOST_COOKIE: &str = "__Host-gaggle";
/// How long a browser keeps a session.
pub(crate) const SESSION_LIFETIME: Duration = Duration::from_hours(365 * 24);

fn is_https(base: &str) -> bool {
    base.starts_with("https")
}

fn named_cookie<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs = cookies.flat_map(|cookies| cookies.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == wanted).map(|(_, value)| value)
}

/// The language that was chosen in the web UI, or else the browser's.
pub fn locale(headers: &HeaderMap) -> Locale {
    let accepted = || Locale::preferred_in(headers.get(header::ACCEPT_LANGUAGE)?.to_str().ok()?);
    named_cookie(headers, "gaggle-language").and_then(Locale::preferred_in).or_else(accepted).unwrap_or_default()
}

/// The language of a request's errors. Only the web UI gets translations, because apps compare the English texts.
pub fn locale_of_errors(headers: &HeaderMap) -> Locale {
    if headers.contains_key("x-account") { locale(headers) } else { Locale::default() }
}

/// Whether the browser may be logged in.
pub(crate) fn has_cookie(headers: &HeaderMap) -> bool {
    [HOST_COOKIE, COOKIE].iter().any(|name| named_cookie(headers, name).is_some())
}

/// The token in the session cookie.
pub fn cookie(headers: &HeaderMap, base: &str) -> Option<String> {
    named_cookie(headers, if is_https(base) { HOST_COOKIE } else { COOKIE }).map(str::to_owned)
}

/// The token under the cookie's older name. With HTTPS it authenticates no request, because a sibling domain can set it.
pub(crate) fn older_cookie(headers: &HeaderMap) -> Option<&str> {
    named_cookie(headers, COOKIE)
}

/// Sets the session cookie, or clears it. A cookie with the older name is cleared unless it holds the same token: gateways
/// that are not upgraded yet still need it then.
pub fn set_cookie(response: &mut Response, request: &HeaderMap, base: &str, token: Option<&Token>) {
    set_own_cookie(response, base, COOKIE, token.map(|token| (token.text(), SESSION_LIFETIME)));
    if is_https(base) && named_cookie(request, COOKIE).is_some_and(|older| Some(older) != token.map(Token::text)) {
        append_cookie(response, base, COOKIE, None);
    }
}

/// With HTTPS, the name of a cookie gets the prefix that keeps other hosts from setting it.
fn own_name(base: &str, name: &str) -> String {
    if is_https(base) { format!("__Host-{name}") } else { name.to_owned() }
}

/// The value of a cookie from [`set_own_cookie`].
pub(crate) fn own_cookie<'a>(headers: &'a HeaderMap, base: &str, name: &str) -> Option<&'a str> {
    named_cookie(headers, &own_name(base, name))
}

/// Sets a cookie that no script can read, for a time, or clears it.
pub(crate) fn set_own_cookie(response: &mut Response, base: &str, name: &str, value: Option<(&str, Duration)>) {
    append_cookie(response, base, &own_name(base, name), value);
}

fn append_cookie(response: &mut Response, base: &str, name: &str, value: Option<(&str, Duration)>) {
    let secure = if is_https(base) { "; Secure" } else { "" };
    let (text, age) = value.unwrap_or_default();
    let cookie = format!("{name}={text}; Path=/; Max-Age={}; HttpOnly; SameSite=Lax{secure}", age.as_secs());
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
pub fn is_cross_origin(headers: &HeaderMap, base: &str) -> bool {
    is_own_page(headers, base) == Some(false)
}

/// Whether the cookie may authenticate this request. Browsers also attach it to requests that other sites trigger.
pub(crate) fn is_same_origin(method: &Method, headers: &HeaderMap, base: &str) -> bool {
    is_own_page(headers, base).unwrap_or(method.is_safe())
}

/// Whether this base URL is reachable only from the same machine.
pub fn is_loopback(base: &str) -> bool {
    let host = base.split_once("://").map_or(base, |(_, host)| host);
    let addr = host.parse::<SocketAddr>().or_else(|_| format!("{host}:0").parse());
    addr.map_or(host == "localhost" || host.starts_with("localhost:"), |addr| addr.ip().is_loopback())
}
