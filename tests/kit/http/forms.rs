//! Requests with forms, and the steps of OAuth.

use std::thread;

use serde_json::Value;
use tokio::time::Instant;
use ureq::Agent;
use ureq::http::{HeaderMap, Request};

use super::direct;
use crate::processes::app::text;
use crate::processes::{App, LOOK, PATIENCE};

pub const OWN_PAGE: (&str, &str) = ("sec-fetch-site", "same-origin");

/// A response. `json` is null if the body is something else.
#[derive(Debug)]
pub struct Reply {
    pub status: u16,
    pub headers: HeaderMap,
    pub json: Value,
}

impl Reply {
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    /// The status and the error code.
    pub fn error(&self) -> (u16, &str) {
        (self.status, self.json["error"].as_str().unwrap_or_default())
    }

    /// The path and the query of a link.
    pub fn link(&self, rel: &str) -> Option<String> {
        let link = self.header("link").split(", ").find(|link| link.ends_with(&format!("rel=\"{rel}\"")))?;
        Some(link[link.find("/api/")?..link.find('>')?].to_owned())
    }
}

/// Sends a request to the app's first gateway, with its token if it has one. The body is a form, unless a header differs.
pub fn send(app: &App, method: &str, path: &str, headers: &[(&str, &str)], body: impl AsRef<[u8]>) -> Reply {
    let config = direct::agent().max_redirects(0).timeout_global(Some(PATIENCE));
    let agent: Agent = config.build().into();
    let mut request = Request::builder().method(method).uri(format!("http://{}{path}", app.gateways[0]));
    let bearer = format!("Bearer {}", app.token);
    let token = (!app.token.is_empty()).then_some(("authorization", bearer.as_str()));
    for (name, value) in token.iter().chain(&[("content-type", "application/x-www-form-urlencoded")]).chain(headers) {
        request.headers_mut().unwrap().insert(name.parse::<ureq::http::HeaderName>().unwrap(), value.parse().unwrap());
    }
    let (parts, mut body) = agent.run(request.body(body.as_ref().to_vec()).unwrap()).unwrap().into_parts();
    // A stream never ends.
    let is_json = parts.headers.get("content-type").is_some_and(|kind| kind.to_str().unwrap().contains("json"));
    let json = if is_json { serde_json::from_str(&body.read_to_string().unwrap()).unwrap() } else { Value::Null };
    Reply { status: parts.status.as_u16(), headers: parts.headers, json }
}

/// Posts a form to a path under `/api/v1`, and returns the id in the response.
pub fn act(app: &App, path: &str, form: &str) -> String {
    let reply = send(app, "POST", &format!("/api/v1/{path}"), &[], form);
    assert_eq!(reply.status, 200, "{path}: {reply:?}");
    reply.json["id"].as_str().unwrap_or_default().to_owned()
}

/// The same gateway with another token.
pub fn with_token(app: &App, token: &str) -> App {
    App { token: token.to_owned(), ..app.clone() }
}

/// Registers an app, and returns its credentials as a form.
pub fn register_app(anonymous: &App, redirect_uris: &str, scopes: &str) -> String {
    let form = format!("client_name=it&redirect_uris={redirect_uris}&scopes={scopes}");
    let app = send(anonymous, "POST", "/api/v1/apps", &[], form).json;
    format!("client_id={}&client_secret={}", text(&app["client_id"]), text(&app["client_secret"]))
}

/// Logs a browser in.
pub fn log_in(user: &App, cookie: &str) -> Reply {
    let form = format!("username={}&password=correct+horse", user.name);
    send(&with_token(user, ""), "POST", "/login", &[OWN_PAGE, ("cookie", cookie)], form)
}

/// The cookie that a response sets first, as a browser sends it back.
pub fn cookie_of(reply: &Reply) -> String {
    reply.header("set-cookie").split(';').next().unwrap().to_owned()
}

/// Allows an authorization request in a browser.
pub fn authorize(anonymous: &App, cookie: &str, request: &str) -> Reply {
    send(anonymous, "POST", "/oauth/authorize", &[OWN_PAGE, ("cookie", cookie)], request)
}

/// The authorization code in a redirect.
pub fn code_of(reply: &Reply) -> &str {
    let code = reply.header("location").split_once("code=").unwrap_or_else(|| panic!("{reply:?}")).1;
    code.split('&').next().unwrap()
}

/// The same user with a token that has these scopes.
pub fn with_scopes(user: &App, scopes: &str) -> App {
    let anonymous = with_token(user, "");
    let app = register_app(&anonymous, "urn:x", scopes);
    let allowed = authorize(&anonymous, &cookie_of(&log_in(user, "")), &format!("{app}&scope={scopes}"));
    let form = format!("{app}&grant_type=authorization_code&code={}", code_of(&allowed));
    with_token(user, &text(&send(&anonymous, "POST", "/oauth/token", &[], form).json["access_token"]))
}

/// Waits until a new cluster has raised its version, which it does in one step.
pub fn wait_for_current_version(anonymous: &App) {
    anonymous.get("/api/v2/instance");
    let app = register_app(anonymous, "urn:x", "read");
    let deadline = Instant::now() + PATIENCE;
    // Before version 6, an app's token holds its secret.
    let token = || send(anonymous, "POST", "/oauth/token", &[], format!("{app}&grant_type=client_credentials"));
    while text(&token().json["access_token"]).contains(app.rsplit('=').next().unwrap()) {
        assert!(Instant::now() < deadline, "the cluster version does not rise");
        thread::sleep(10 * LOOK);
    }
}
