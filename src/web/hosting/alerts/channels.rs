//! The channels through which alerts leave the cluster, and whether they work.

use std::fmt;
use std::time::Duration;

use axum::http::Method;
use futures_util::future::join_all;
use serde::Serialize;
use serde_json::json;
use url::Url;

use super::webhook::{call, payload};
use crate::entities::account::handle;
use crate::entities::dates::wall_time;
use crate::hosting::services::smtp::Sender;
use crate::hosting::services::{Record, is_failure};
use crate::outbound::Outbound;
use crate::retry::Retry;
use crate::server::admins;
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_base::topology::{Email, Settings, Topology};
use gaggle_client::v2::{Client, Collection, RecordKey, Role, key_of, operator_id, reads};
use gaggle_client::{Alarm, ClientError};
use gaggle_engine::jobs::{Channel, Stage};
use gaggle_node::files::EventFolder;
use gaggle_protocol::wire::event_states::OutsideService;

/// How long one message may take.
const SEND_MAX: Duration = Duration::from_secs(30);

/// A configured channel.
pub(super) enum Target<'a> {
    Webhook(&'a Url),
    Ping(&'a Url),
    Mail { config: &'a Email, name: String, address: String },
}

/// Its name in events and alarms, which has no URL or address.
impl fmt::Display for Target<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Webhook(_) => out.write_str("webhook"),
            Self::Ping(_) => out.write_str("ping"),
            Self::Mail { name, .. } => write!(out, "e-mail to @{name}"),
        }
    }
}

/// An alert in words.
pub(super) struct Message<'a> {
    pub(super) id: UserId,
    pub(super) key: &'a str,
    pub(super) stage: Stage,
    pub(super) since: Wall,
    pub(super) subject: String,
    pub(super) text: String,
}

/// The result of a test message.
#[derive(Debug, Serialize)]
pub struct ChannelTest {
    /// The channel's name.
    pub channel: String,
    /// Why the message was not accepted.
    pub error: Option<String>,
}

/// A site's channels.
pub struct Channels<'a> {
    /// An operator's client.
    pub client: Client,
    pub topology: &'a Topology,
    pub settings: &'a Settings,
    /// This machine's replica of the history.
    pub events: EventFolder,
}

impl<'a> Channels<'a> {
    /// The channels that a gateway runs with.
    pub fn of(gateway: &'a Gateway) -> Self {
        let topology = &gateway.topology;
        let settings = &gateway.settings;
        Self { client: gateway.client(), topology, settings, events: gateway.files.events() }
    }

    /// `None` if the channel is not set up, or its user is no longer an admin.
    pub(super) async fn target(&self, channel: Channel) -> Result<Option<Target<'a>>, ClientError> {
        let Channel::Mail(user) = channel else {
            return Ok(self.settings.alerts.webhook.as_ref().map(Target::Webhook));
        };
        let Some(config) = &self.settings.email else { return Ok(None) };
        let role = self.client.account_record(operator_id(), Collection::Role, RecordKey::Account(user)).await?;
        let mailbox = self
            .client
            .read(reads::auth::mailboxes(format!("~{user}")))
            .await?
            .pop()
            .filter(|_| role.get() == Some(Role::Admin));
        Ok(mailbox.map(|mailbox| Target::Mail {
            config,
            name: handle(&mailbox.name).to_string(),
            address: mailbox.address,
        }))
    }

    async fn targets(&self) -> Result<Vec<Target<'a>>, ClientError> {
        let mut all = Vec::from_iter(self.target(Channel::Webhook).await?);
        all.extend(self.settings.alerts.ping.as_ref().map(Target::Ping));
        for admin in admins::all(&self.client).await? {
            all.extend(self.target(Channel::Mail(admin)).await?);
        }
        Ok(all)
    }

    /// Sends a test message through every channel. A site without channels has no results.
    pub async fn test(&self) -> Result<Vec<ChannelTest>, ClientError> {
        let targets = self.targets().await?;
        let message = &self.test_message();
        let mut tests = Vec::new();
        for target in &targets {
            tests.push(async move {
                let error = self.send(target, message).await.err().map(|retry| retry.error);
                ChannelTest { channel: target.to_string(), error }
            });
        }
        let mut results = join_all(tests).await;
        if self.settings.email.is_some() && !targets.iter().any(|target| matches!(target, Target::Mail { .. })) {
            let error = Some("no admin has confirmed an e-mail address in Settings".to_owned());
            results.push(ChannelTest { channel: "e-mail".to_owned(), error });
        }
        Ok(results)
    }

    fn test_message(&self) -> Message<'static> {
        let since = self.client.cluster_time();
        let text = format!("[{}] Test: alerts arrive here", self.topology.cluster);
        let id = key_of(format!("test {}", since.0));
        Message { id, key: "test", stage: Stage::Notice, since, subject: text.clone(), text }
    }

    /// Calls the outside monitor, if there is one.
    pub(super) async fn ping(&self) {
        if let Some(url) = &self.settings.alerts.ping
            && let Err(Retry { error, .. }) = self.send(&Target::Ping(url), &self.test_message()).await
        {
            tracing::warn!(error, "cannot call the URL in `[alerts] ping`");
        }
    }

    /// Makes one attempt, and records an event if the channel has begun to fail, or works again.
    pub(super) async fn send(&self, target: &Target<'_>, message: &Message<'_>) -> Result<(), Retry> {
        let result = tokio::time::timeout(SEND_MAX, self.deliver(target, message)).await;
        let result = result.unwrap_or_else(|_| Err(Retry::of("the server does not respond")));

        let mut record = Record::load(self.events.clone()).await;
        record.set(&subject(target), result.as_ref().copied().map_err(|retry| retry.error.as_str())).await;
        if result.is_ok() && matches!(target, Target::Mail { .. }) {
            record.set(&OutsideService::Mail, Ok(())).await;
        }
        result
    }

    async fn deliver(&self, target: &Target<'_>, message: &Message<'_>) -> Result<(), Retry> {
        let Message { id, key, stage, since, subject, text } = message;
        let alerts = &self.settings.alerts;
        let outbound = &if self.settings.allows_private_outbound { Outbound::unguarded() } else { Outbound::public() };
        match target {
            Target::Webhook(url) => {
                let body = json!({
                    "text": text,
                    "id": id.to_string(),
                    "cluster": self.topology.cluster,
                    "key": key,
                    "stage": stage,
                    "since": wall_time(*since),
                });
                call(alerts.webhook_admin.map(|_| outbound), Method::POST, url, Some(payload(url, body))).await
            }
            Target::Ping(url) => call(alerts.ping_admin.map(|_| outbound), Method::GET, url, None).await,
            Target::Mail { config, name, address } => {
                let id = key_of(format!("{id} {name}"));
                let base = self.topology.web.url.as_deref().unwrap_or_default();
                Sender { config, outbound, id, base }.send_or_fail(address, subject, text.clone()).await
            }
        }
    }

    /// Whether a channel was failing at any time from `since` on.
    pub(super) async fn has_failed_since(&self, target: &Target<'_>, since: Wall) -> bool {
        let record = Record::load(self.events.clone()).await;
        record.newest(&subject(target)).is_some_and(|last| is_failure(last) || last.time >= since)
    }

    /// An alarm for each channel whose last message has failed.
    pub(super) async fn alarms(&self, record: &Record) -> Result<Vec<Alarm>, ClientError> {
        let targets = if record.has_failures() { self.targets().await? } else { Vec::new() };
        let problems = targets.iter().filter_map(|target| record.failure(&subject(target)));
        let next_step = "correct its settings, and run `gaggle alerts test`";
        Ok(problems.map(|problem| Alarm::new("alert_channel", problem, next_step)).collect())
    }
}

fn subject(target: &Target<'_>) -> OutsideService {
    match target {
        Target::Webhook(_) => OutsideService::Webhook,
        Target::Ping(_) => OutsideService::Ping,
        Target::Mail { name, .. } => OutsideService::AlertMail(name.clone()),
    }
}
