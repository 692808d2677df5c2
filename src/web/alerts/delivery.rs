//! Words an incident, and sends it to the webhook or by e-mail. The configured URLs are secrets, and are never logged.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue, Method, header};
use data_encoding::BASE64;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use url::{Position, Url};

use crate::entities::dates::wall_time;
use crate::oauth::mail;
use crate::outbound::Outbound;
use crate::retry::Retry;
use crate::server::state::Gateway;
use gaggle_base::build;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_client::ClientError;
use gaggle_client::v2::admin_model::{AccountFilter, AccountView, AdminQuery, Listing};
use gaggle_client::v2::{Collection, RecordKey, Role, TimeRange, key_of, operator_id};
use gaggle_engine::jobs::{Channel, Incident, Stage};
use gaggle_node::certificate::shown_time;

/// How long the webhook and the monitor may take.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The characters of a problem in a headline.
const HEADLINE_CHARS_MAX: usize = 120;
/// The longest texts. Discord rejects more than 2,000 characters, and ntfy turns more than 4,096 bytes into an attachment.
const DISCORD_BYTES_MAX: usize = 2_000;
const NTFY_BYTES_MAX: usize = 4_000;
/// The admins that get an incident that could not be stored.
const ADMINS_MAX: u32 = 40;

/// The incident that was written at `at`, unless it has changed since: a retried alert must not follow its resolution.
pub(crate) async fn current(gateway: &Gateway, key: UserId, at: Hlc) -> Result<Option<Incident>, ClientError> {
    let stored = gateway.client().dated_account_record(operator_id(), Collection::Incident, RecordKey::Id(key)).await?;
    Ok(stored.filter(|(written, _)| *written == at).and_then(|(_, value)| value.get()))
}

/// The word with which a message starts.
pub(crate) fn label(stage: Stage) -> &'static str {
    match stage {
        Stage::Opened => "Alert",
        Stage::Reminder => "Reminder",
        Stage::Resolved => "Resolved",
        Stage::Notice => "Notice",
    }
}

/// The first problem, without its advice.
pub(crate) fn problem(incident: &Incident) -> String {
    let problem = incident.text.split(": ").next().unwrap_or_default();
    problem.chars().take_while(|char| !char.is_control()).take(HEADLINE_CHARS_MAX).collect()
}

/// Runs the job of one message.
pub(crate) async fn run(gateway: &Gateway, key: UserId, at: Hlc, channel: Channel) -> Result<(), Retry> {
    let Some(incident) = current(gateway, key, at).await? else { return Ok(()) };
    send(gateway, &incident, channel).await.inspect_err(log_failure)
}

/// Makes one attempt on each channel, without a job.
pub(super) async fn send_now(gateway: &Gateway, incident: &Incident) {
    let filter = build!(AccountFilter { roles: Some(vec![Role::Admin]), ..AccountFilter::default() });
    let query = AdminQuery::Accounts(filter, build!(TimeRange { limit: ADMINS_MAX, ..TimeRange::default() }));
    let admins = gateway.client().admin_query::<Listing<AccountView>>(query).await.map(|listing| listing.found);
    let mut channels = vec![Channel::Webhook];
    channels.extend(admins.into_iter().flatten().map(|(_, admin)| Channel::Mail(admin.profile.user)));
    for channel in channels {
        send(gateway, incident, channel).await.unwrap_or_else(|retry| log_failure(&retry));
    }
}

fn log_failure(retry: &Retry) {
    tracing::warn!(error = retry.error, "cannot send an alert");
}

async fn send(gateway: &Gateway, incident: &Incident, channel: Channel) -> Result<(), Retry> {
    let (info, Incident { key, stage, since, updated, observer, .. }) = (gateway.info().await, incident);
    let start = format!("[{}] {}:", info.name().unwrap_or(&gateway.topology.cluster), label(*stage));
    let subject = format!("{start} {}", problem(incident));
    let mut text = if *stage == Stage::Resolved { subject.clone() } else { format!("{start} {}", incident.text) };
    text += &format!("\n\nFirst seen at {}, from the host {observer}.", shown_time(since.0 / 1_000_000));
    text.extend(gateway.topology.web.url.iter().map(|url| format!("\n{url}/mesh")));
    let id = key_of(format!("{key} {}", updated.0));
    match (channel, &gateway.settings.alerts.webhook) {
        (Channel::Webhook, None) => Ok(()),
        (Channel::Webhook, Some(url)) => {
            let body = json!({
                "text": text,
                "id": id.to_string(),
                "cluster": gateway.topology.cluster,
                "key": key,
                "stage": stage,
                "since": wall_time(*since),
            });
            let guarded = gateway.settings.alerts.webhook_admin.map(|_| &gateway.outbound);
            call(guarded, Method::POST, url, Some(payload(url, body))).await
        }
        (Channel::Mail(user), _) => {
            let role =
                gateway.client().account_record(operator_id(), Collection::Role, RecordKey::Account(user)).await?;
            if role.get() != Some(Role::Admin) {
                return Ok(());
            }
            mail::send_to_account(gateway, key_of([id.0, user.0].concat()), user, &subject, text).await
        }
    }
}

/// The content type and the body of a webhook's message. Discord and ntfy do not show a `text` field.
fn payload(url: &Url, mut message: Value) -> (&'static str, String) {
    let (host, text) = (url.host_str().unwrap_or_default(), message["text"].as_str().unwrap_or_default().to_owned());
    // With a template, ntfy reads the JSON.
    let has_template = url.query_pairs().any(|(name, _)| matches!(&*name, "template" | "tpl" | "x-template"));
    if host.starts_with("ntfy.") && !has_template {
        return ("text/plain; charset=utf-8", text[..text.floor_char_boundary(NTFY_BYTES_MAX)].to_owned());
    }
    let is_discord =
        ["discord.com", "discordapp.com"].iter().any(|name| format!(".{host}").ends_with(&format!(".{name}")));
    if is_discord && !url.path().trim_end_matches('/').ends_with("/slack") {
        // An alarm may quote another server's error, which must not mention anybody.
        message =
            json!({"content": &text[..text.floor_char_boundary(DISCORD_BYTES_MAX)], "allowed_mentions": {"parse": []}});
    }
    ("application/json", message.to_string())
}

/// Calls the outside monitor, if there is one.
pub(super) async fn ping(gateway: Arc<Gateway>) {
    let guarded = gateway.settings.alerts.ping_admin.map(|_| &gateway.outbound);
    if let Some(url) = &gateway.settings.alerts.ping
        && let Err(Retry { error, .. }) = call(guarded, Method::GET, url, None).await
    {
        tracing::warn!(error, "cannot call the URL in `[alerts] ping`");
    }
}

/// Calls a URL, which may have a login. An operator's may be private; an admin's goes through the `guarded` client.
async fn call(
    guarded: Option<&Outbound>,
    method: Method,
    url: &Url,
    content: Option<(&'static str, String)>,
) -> Result<(), Retry> {
    let (mut headers, (kind, body)) = (HeaderMap::new(), content.unzip());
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
