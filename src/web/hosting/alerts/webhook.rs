//! Calls the webhook and the outside monitor. Their URLs are secrets, and are never logged.

use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue, Method, header};
use data_encoding::BASE64;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use url::{Position, Url};

use crate::outbound::Outbound;
use crate::retry::Retry;

/// How long the webhook and the monitor may take.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The longest texts. Discord rejects more than 2,000 characters, and ntfy turns more than 4,096 bytes into an attachment.
const DISCORD_BYTES_MAX: usize = 2_000;
const NTFY_BYTES_MAX: usize = 4_000;

/// The content type and the body of a webhook's message. Discord and ntfy do not show a `text` field.
pub(super) fn payload(url: &Url, mut message: Value) -> (&'static str, String) {
    let host = url.host_str().unwrap_or_default();
    let text = message["text"].as_str().unwrap_or_default().to_owned();
    // With a template, ntfy reads the JSON.
    let has_template = url.query_pairs().any(|(name, _)| matches!(&*name, "template" | "tpl" | "x-template"));
    if host.starts_with("ntfy.") && !has_template {
        return ("text/plain; charset=utf-8", text[..text.floor_char_boundary(NTFY_BYTES_MAX)].to_owned());
    }
    let is_discord =
        ["discord.com", "discordapp.com"].iter().any(|name| format!(".{host}").ends_with(&format!(".{name}")));
    if is_discord && !url.path().trim_end_matches('/').ends_with("/slack") {
        // Disable mentions, because an alarm may quote an error text that another server controls.
        message =
            json!({"content": &text[..text.floor_char_boundary(DISCORD_BYTES_MAX)], "allowed_mentions": {"parse": []}});
    }
    ("application/json", message.to_string())
}

/// Calls a URL, and sends any credentials in it as basic authentication. An operator's URL may lead to a private
/// address. An admin's must not, so it goes through the `guarded` client.
pub(super) async fn call(
    guarded: Option<&Outbound>,
    method: Method,
    url: &Url,
    content: Option<(&'static str, String)>,
) -> Result<(), Retry> {
    let mut headers = HeaderMap::new();
    let (kind, body) = content.unzip();
    headers.extend(kind.map(|kind| (header::CONTENT_TYPE, HeaderValue::from_static(kind))));
    let login = format!("{}:{}", url.username(), url.password().unwrap_or_default());
    if login != ":" {
        let value = format!("Basic {}", BASE64.encode(&Vec::from_iter(percent_decode_str(&login))));
        headers.insert(header::AUTHORIZATION, HeaderValue::try_from(value).map_err(Retry::of)?);
    }
    let bare = Url::parse(&format!("{}://{}", url.scheme(), &url[Position::BeforeHost..])).map_err(Retry::of)?;
    let unguarded = Outbound::for_configured_server(None, TIMEOUT);
    let outbound = guarded.unwrap_or(&unguarded);
    let status = outbound.request(method, bare, (headers, body.unwrap_or_default().into_bytes()), 0).await?.status;
    if status.is_success() { Ok(()) } else { Err(Retry::of(format!("the server responded with {status}"))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn discord_and_ntfy_get_their_own_formats() {
        let sent = |url: &str, text: &str| payload(&url.parse().unwrap(), json!({"text": text}));
        let discord = json!({"content": "é".repeat(1_000), "allowed_mentions": {"parse": []}}).to_string();
        for host in ["discord.com", "canary.discord.com", "discordapp.com"] {
            assert_eq!(sent(&format!("https://{host}/api/webhooks/1/t"), &"é".repeat(3_000)).1, discord);
        }
        for url in ["https://ntfy.sh/club", "https://ntfy.example.org/club?priority=5"] {
            assert_eq!(sent(url, "b is down"), ("text/plain; charset=utf-8", "b is down".to_owned()));
        }
        for url in ["https://discord.com/api/webhooks/1/t/slack", "https://ntfy.sh/a?tpl=1", "https://notdiscord.com/"]
        {
            assert_eq!(sent(url, "x"), ("application/json", r#"{"text":"x"}"#.to_owned()), "{url}");
        }
    }

    #[tokio::test]
    async fn a_guarded_call_does_not_follow_a_name_to_a_private_address() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::parse(&format!("http://a:b@localhost:{}/", listener.local_addr().unwrap().port())).unwrap();
        let retry = call(Some(&Outbound::public()), Method::GET, &url, None).await.unwrap_err();
        assert!(retry.error.contains("not a public address"), "{retry:?}");
    }
}
