//! The HTML pages of the OAuth and login flows. They work without JavaScript, and the templates escape every value.

use axum::http::header;
use axum::response::{Html, IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};

use crate::locale::Locale;
use gaggle_base::topology::Sso;

/// What the authorization page shows.
pub(super) struct Authorization<'a> {
    pub(super) locale: Locale,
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
    /// The provider for single sign-on.
    pub(super) sso: Option<&'a Sso>,
    /// Whether the app has asked for another account than the present one.
    pub(super) force_login: Option<bool>,
}

impl IntoResponse for Authorization<'_> {
    fn into_response(self) -> Response {
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.request).finish();
        let locale = self.locale;
        let permissions = Vec::from_iter(self.permissions.split(", and ").map(|part| locale.translate(part)));
        let values = [
            ("app", html! { (self.app) }),
            ("destination", html! { b { (self.destination.unwrap_or_default()) } }),
            ("permissions", html! { (permissions.join(locale.text(", and "))) }),
        ];
        let request = match self.destination {
            Some(_) => "The app “{app}” at {destination} wants to {permissions}.",
            None => "The app “{app}” wants to {permissions}.",
        };
        let body = html! {
            p { (locale.markup(request, &values)) }
            @if let Some(error) = self.error { p role="alert" { (locale.translate(error)) } }
            @if let Some(sso) = self.sso.filter(|_| self.me.is_none()) {
                p {
                    a.button.primary href=(sso_link(&format!("/oauth/authorize?{query}"), self.force_login)) {
                        (locale.markup("Log in with {sso}", &[("sso", html! { (sso.name) })]))
                    }
                }
                @if sso.is_only { p { (locale.text("Only administrators and bots have passwords here.")) } }
            }
            form method="post" action="/oauth/authorize" {
                @for (name, value) in &self.request { input type="hidden" name=(name) value=(value); }
                @if let Some(me) = self.me {
                    input type="hidden" name="shown_as" value=(me);
                    p {
                        (locale.markup("Logged in as {name}.", &[("name", html! { b { (me) } })])) " "
                        a href={ "/oauth/authorize?" (query) "&force_login=true" } { (locale.text("Use another account")) }
                    }
                } @else {
                    (credentials(&self))
                }
                button { (locale.text("Allow")) }
                button name="refused" value="true" formnovalidate { (locale.text("Cancel")) }
            }
        };
        page(locale, &format!("Authorize “{}”?", self.app), &body)
    }
}

/// The link that begins a single sign-on which ends at the path `next`.
pub(crate) fn sso_link(next: &str, force_login: Option<bool>) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.append_pair("next", next).extend_pairs(force_login.map(|value| ("force_login", value.to_string())));
    format!("/auth/sso?{}", query.finish())
}

fn credentials(page: &Authorization<'_>) -> Markup {
    let locale = page.locale;
    let username = page.username.unwrap_or_default();
    html! {
        label {
            (locale.text("Username or e-mail address")) " "
            input name="username" value=(username) autocomplete="username" autocapitalize="none" spellcheck="false"
                required autofocus[page.sso.is_none()];
        }
        label { (locale.text("Password")) " " input name="password" type="password" autocomplete="current-password"; }
        @if page.needs_second_factor {
            label {
                (locale.text("Two-factor code")) " "
                input name="otp_attempt" autocomplete="one-time-code" autocapitalize="none" required;
            }
        }
        p { a href="/forgot" { (locale.text("Forgot password?")) } }
        details {
            summary { (locale.text("Log in with a code")) }
            label {
                (locale.markup("Code from {command}", &[("command", html! { code { "gaggle device add" } })])) " "
                input name="code" autocomplete="one-time-code";
            }
        }
    }
}

/// Says why an authorization request is invalid, and offers the link back to the app.
pub(super) fn invalid_request(reason: &str, destination: &str, link: &str) -> Response {
    let body = html! {
        p role="alert" { (reason) "." }
        p { "If you came from that app, you can " a href=(link) { "return to " b { (destination) } } "." }
    };
    page(Locale::default(), "An app sent an invalid request", &body)
}

/// Shows an authorization code for the user to copy.
pub(super) fn code(locale: Locale, code: &str) -> Response {
    // A text area shows the whole code, and the keyboard can select all of it.
    let body = html! {
        p { label { (locale.text("Copy this code into the app:")) " " textarea rows="5" readonly autofocus { (code) } } }
    };
    page(locale, "Authorization code", &body)
}

/// Asks the user to confirm a login link.
pub(super) fn login_link(locale: Locale, name: &str, code: &str, token: &str) -> Response {
    let body = html! {
        form method="post" action="/login" {
            input type="hidden" name="username" value=(name);
            input type="hidden" name="code" value=(code);
            input type="hidden" name="link" value=(token);
            button { (locale.text("Log in")) }
        }
    };
    page(locale, &format!("Log in as @{name}"), &body)
}

/// A page with one paragraph.
pub(super) fn message(locale: Locale, title: &str, text: &str) -> Response {
    page(locale, title, &html! { p { (locale.translate(text)) } })
}

pub(crate) fn page(locale: Locale, title: &str, body: &Markup) -> Response {
    let title = locale.translate(title);
    let page = html! {
        (DOCTYPE)
        html lang=(locale.code()) dir=[locale.is_right_to_left().then_some("rtl")] {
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
            let destination = Some(text);
            let username = Some(text);
            let error = Some(text);
            let request = vec![("state", text)];
            let page = Authorization {
                locale: Locale::preferred_in("ar").unwrap(),
                app: text,
                destination,
                permissions: "read",
                request,
                me,
                username,
                error,
                needs_second_factor: true,
                sso: None,
                force_login: None,
            };
            let body = axum::body::to_bytes(page.into_response().into_body(), usize::MAX).await.unwrap();
            let body = String::from_utf8_lossy(&body);
            assert!(!body.contains("<script") && body.contains("value=\"&quot;&gt;&lt;script&gt;\""), "{body}");
        }
    }
}
