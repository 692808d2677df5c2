//! The HTML pages of the OAuth and login flows. They work without JavaScript, and the templates escape every value.

use axum::http::header;
use axum::response::{Html, IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};

/// What the authorization page shows.
pub(super) struct Authorization<'a> {
    /// The name that the app chose, which proves nothing.
    pub(super) app: &'a str,
    /// Where the code will be sent, unless the user copies it.
    pub(super) destination: Option<&'a str>,
    /// What the scopes permit.
    pub(super) permissions: &'a str,
    /// The parameters that the form sends back.
    pub(super) request: Vec<(&'static str, &'a str)>,
    /// The user who is logged in. Without one, the form asks for credentials.
    pub(super) me: Option<&'a str>,
    /// The name and the error of a failed attempt.
    pub(super) username: Option<&'a str>,
    pub(super) error: Option<&'a str>,
    /// Whether that attempt lacked only a two-factor code.
    pub(super) needs_second_factor: bool,
}

impl IntoResponse for Authorization<'_> {
    fn into_response(self) -> Response {
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.request).finish();
        let body = html! {
            p {
                "The app “" (self.app) "”"
                @if let Some(destination) = self.destination { " at " b { (destination) } }
                " wants to " (self.permissions) "."
            }
            @if let Some(error) = self.error { p role="alert" { (error) } }
            form method="post" action="/oauth/authorize" {
                @for (name, value) in &self.request { input type="hidden" name=(name) value=(value); }
                @if let Some(me) = self.me {
                    p {
                        "Logged in as " b { (me) } ". "
                        a href={ "/oauth/authorize?" (query) "&force_login=true" } { "Use another account" }
                    }
                } @else {
                    (credentials(&self))
                }
                button { "Allow" }
                button name="refused" value="true" formnovalidate { "Cancel" }
            }
        };
        page(&format!("Authorize “{}”?", self.app), &body)
    }
}

fn credentials(page: &Authorization<'_>) -> Markup {
    let username = page.username.unwrap_or_default();
    html! {
        label {
            "Username or e-mail address "
            input name="username" value=(username) autocomplete="username" autocapitalize="none" spellcheck="false"
                required autofocus;
        }
        label { "Password " input name="password" type="password" autocomplete="current-password"; }
        @if page.needs_second_factor {
            label { "Two-factor code " input name="otp_attempt" autocomplete="one-time-code" autocapitalize="none" required; }
        }
        p { a href="/forgot" { "Forgot password?" } }
        details {
            summary { "Log in with a code" }
            label { "Code from " code { "gaggle device add" } " " input name="code" autocomplete="one-time-code"; }
        }
    }
}

/// Says why an authorization request is invalid, and offers the link back to the app.
pub(super) fn invalid_request(reason: &str, destination: &str, link: &str) -> Response {
    let body = html! {
        p role="alert" { (reason) "." }
        p { "If you came from that app, you can " a href=(link) { "return to " b { (destination) } } "." }
    };
    page("An app sent an invalid request", &body)
}

/// Shows an authorization code for the user to copy.
pub(super) fn code(code: &str) -> Response {
    // A text area shows the whole code, and the keyboard can select all of it.
    let body =
        html! { p { label { "Copy this code into the app: " textarea rows="5" readonly autofocus { (code) } } } };
    page("Authorization code", &body)
}

/// Asks the user to confirm a login link.
pub(super) fn login_link(name: &str, code: &str, token: &str) -> Response {
    let body = html! {
        form method="post" action="/login" {
            input type="hidden" name="username" value=(name);
            input type="hidden" name="code" value=(code);
            input type="hidden" name="link" value=(token);
            button { "Log in" }
        }
    };
    page(&format!("Log in as @{name}"), &body)
}

/// A page with one paragraph.
pub(super) fn message(title: &str, text: &str) -> Response {
    page(title, &html! { p { (text) } })
}

pub(super) fn page(title: &str, body: &Markup) -> Response {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width";
            // Some proxies add `no-referrer`, under which a form would not send its origin.
            meta name="referrer" content="same-origin";
            title { (title) }
            link rel="stylesheet" href="/page.css";
            main class="card" { h1 { (title) } (body) }
        }
    };
    // These pages contain tokens and codes.
    ([(header::CACHE_CONTROL, "no-store")], Html(page.into_string())).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn every_value_on_the_authorization_page_is_escaped() {
        let text = "\"><script>";
        for me in [None, Some(text)] {
            let (destination, username, error) = (Some(text), Some(text), Some(text));
            let request = vec![("state", text)];
            let page = Authorization {
                app: text,
                destination,
                permissions: "read",
                request,
                me,
                username,
                error,
                needs_second_factor: true,
            };
            let body = axum::body::to_bytes(page.into_response().into_body(), usize::MAX).await.unwrap();
            let body = String::from_utf8_lossy(&body);
            assert!(!body.contains("<script") && body.contains("value=\"&quot;&gt;&lt;script&gt;\""), "{body}");
        }
    }
}
