//! Words an incident, and sends it through a channel.

use super::channels::{Channels, Message};
use crate::retry::Retry;
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_client::ClientError;
use gaggle_client::v2::{Collection, RecordKey, key_of, operator_id};
use gaggle_engine::jobs::{Channel, Incident, Stage};
use gaggle_node::certificate::shown_time;

/// The characters of a problem in a headline.
const HEADLINE_CHARS_MAX: usize = 120;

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
    let admins = crate::server::admins::all(&gateway.client()).await.unwrap_or_default();
    let channels: Vec<_> = [Channel::Webhook].into_iter().chain(admins.into_iter().map(Channel::Mail)).collect();
    for channel in channels {
        send(gateway, incident, channel).await.unwrap_or_else(|retry| log_failure(&retry));
    }
}

fn log_failure(retry: &Retry) {
    tracing::warn!(error = retry.error, "cannot send an alert");
}

async fn send(gateway: &Gateway, incident: &Incident, channel: Channel) -> Result<(), Retry> {
    let channels = Channels::of(gateway);
    let Some(target) = channels.target(channel).await? else { return Ok(()) };
    let info = gateway.info().await;
    let Incident { key, stage, since, updated, observer, .. } = incident;
    let start = format!("[{}] {}:", gateway.site_name(&info), label(*stage));
    let subject = format!("{start} {}", problem(incident));
    let mut text = if *stage == Stage::Resolved { subject.clone() } else { format!("{start} {}", incident.text) };
    if *stage == Stage::Resolved && channels.has_failed_since(&target, *since).await {
        text += &format!("\n\nThis channel was failing, so you may have missed the alert:\n{}", incident.text);
    }
    text += &format!("\n\nFirst seen at {}, from the host {observer}.", shown_time(since.0 / 1_000_000));
    text.extend(gateway.topology.web.url.iter().map(|url| format!("\n{url}/mesh")));
    let id = key_of(format!("{key} {}", updated.0));
    channels.send(&target, &Message { id, key, stage: *stage, since: *since, subject, text }).await
}
