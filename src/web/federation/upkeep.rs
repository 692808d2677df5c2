//! The background work of federation. Every gateway reads the site's identity and rules, and the first one does the rest.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::site::{Site, unavailable};
use super::{delivery, missing, relays, replay, sanctions};
use crate::error::{ApiError, ApiResult};
use crate::readiness::leader;
use crate::server::federation::Federation;
use crate::server::state::Gateway;
use gaggle_base::id::ProcessId;
use gaggle_base::time::{DAY, Hlc};
use gaggle_client::v2::federation_model::{FederationSite, SITE_KEY};
use gaggle_client::v2::{Action, Client, Collection, Operation, RecordKey, Value, operator_id};
use gaggle_client::{Alarm, LocalStatus};
use gaggle_engine::jobs::Reach;
use gaggle_federation::signature::SigningKey;
use gaggle_net::tasks::spawn_blocking;
use gaggle_protocol::wire::health::DEFERRED_WAITING;

/// The pause between two checks of who leads, and after an error.
const PAUSE: Duration = Duration::from_millis(500);
/// The pause between two reads of the rules, for each 500 of them.
const RELOAD_PAUSE: Duration = Duration::from_secs(2);
/// The longest pause between two passes over the remote posts.
const PASS_PAUSE_MAX: Duration = Duration::from_secs(3_600);
/// The pauses after each pass over the remote accounts, counted from a change. During the first, the writes of a host that
/// has returned arrive. After the second, every gateway knows the rules. The last covers one that died between two writes.
const RULE_PAUSES: [Duration; 3] = [Duration::from_secs(5), Duration::from_secs(120), DAY];
/// How long a gateway without the setting waits before it turns federation off. A host that was down gets it meanwhile.
const TURN_OFF_WAIT: Duration = Duration::from_secs(20);
/// The code of the alarm that the site's URL is not the pinned one.
const URL_ALARM: &str = "federation_url";

/// Runs until it is dropped, or on a site that does not federate until the cluster has noted that.
pub(crate) async fn run(gateway: Arc<Gateway>, me: ProcessId) {
    let Some(federation) = gateway.federation.clone() else {
        LocalStatus::get().set_alarms(URL_ALARM, Vec::new());
        return turn_off(&gateway.client(), me).await;
    };
    let lead = async {
        loop {
            LocalStatus::get().remove_gauge(DEFERRED_WAITING);
            until_leader_is(me, Leader::This).await;
            tokio::select! {
                () = until_leader_is(me, Leader::Another) => {}
                () = repeat("cannot deliver to other servers", async || delivery::run(&gateway).await) => {}
                () = repeat("cannot subscribe to relays", async || relays::maintain(&gateway).await) => {}
                () = repeat("cannot apply deferred activities", async || replay::run(&gateway).await) => {}
                () = repeat("cannot fetch missing posts", async || missing::run(&gateway).await) => {}
                () = repeat("cannot apply the rules for domains", async || apply_rules(&gateway).await) => {}
                () = repeat("cannot expire remote posts", async || expire(&gateway).await) => {}
            }
        }
    };
    tokio::join!(lead, repeat("federation is not ready", async || reload(&gateway.client(), &federation, me).await));
}

/// Which gateway leads.
#[derive(PartialEq)]
enum Leader {
    This,
    Another,
}

async fn is_leader(me: ProcessId) -> bool {
    LocalStatus::get().cluster().await.and_then(|health| leader(&health)) == Some(me)
}

async fn hosts_up() -> usize {
    LocalStatus::get().cluster().await.map_or(0, |health| health.hosts_up.len())
}

async fn until_leader_is(me: ProcessId, wanted: Leader) {
    while is_leader(me).await != (wanted == Leader::This) {
        sleep(PAUSE).await;
    }
}

/// Runs a step again and again. An error is logged when it first occurs.
async fn repeat<F: Future<Output = ApiResult<()>>>(problem: &'static str, step: impl Fn() -> F) {
    let mut logged = None;
    loop {
        let error = step().await.err().map(|error| error.message().to_owned());
        if let Some(error) = &error {
            if logged.as_ref() != Some(error) {
                tracing::info!(error, "{problem}");
            }
            sleep(PAUSE).await;
        }
        logged = error;
    }
}

async fn reload(client: &Client, federation: &Federation, me: ProcessId) -> ApiResult<()> {
    if federation.reload(client).await? {
        let alarm = federation.foreign_url().map(|pinned| {
            let problem =
                format!("federation is paused: other servers know this site as {pinned}, which is not web.url");
            let next = "set web.url to that, or on a copy of the site run `gaggle config set federation.enabled false`";
            Alarm::new(URL_ALARM, problem, next)
        });
        LocalStatus::get().set_alarms(URL_ALARM, alarm.into_iter().collect());
        let rules = federation.loaded().map_or(0, |loaded| loaded.rules.len());
        sleep(RELOAD_PAUSE * u32::try_from(1 + rules / 500).unwrap_or(1)).await;
    } else if is_leader(me).await {
        turn_on(client, federation).await?;
    } else {
        sleep(PAUSE).await;
    }
    Ok(())
}

/// Pins the site's URL and key, once, and makes new posts federate.
async fn turn_on(client: &Client, federation: &Federation) -> ApiResult<()> {
    if client.record::<FederationSite>(SITE_KEY).await?.is_none() {
        // Two sides of a partition must not both publish a key.
        let hosts = client.status().await?.hosts;
        if Reach::of(hosts.iter().filter(|host| host.up).count(), hosts.len()) != Reach::Majority {
            return Err(unavailable("most hosts must be up to create the site's key"));
        }
        let key = spawn_blocking(SigningKey::generate).await.map_err(ApiError::internal)?;
        let site = FederationSite { url: federation.config.url.clone(), key: key.map_err(ApiError::internal)? };
        client.put_record(SITE_KEY, &site).await?;
    }
    Ok(client.write_all(vec![Operation::set_own(Collection::Federating, Value::On)]).await?)
}

async fn turn_off(client: &Client, me: ProcessId) {
    loop {
        sleep(TURN_OFF_WAIT).await;
        let is_done = match client.account_record(operator_id(), Collection::Federating, RecordKey::Own).await {
            Ok(Value::On) if is_leader(me).await => {
                client.write_all(vec![Operation::set_own(Collection::Federating, Value::Off)]).await.is_ok()
            }
            Ok(value) => value != Value::On,
            // An older cluster has never federated.
            Err(error) => matches!(error, gaggle_client::ClientError::Refused(error) if error.code.may_need_upgrade()),
        };
        if is_done {
            return;
        }
    }
}

/// Applies the rules to all remote accounts. Returns when they change, or when a host returns that may have known others.
async fn apply_rules(gateway: &Arc<Gateway>) -> ApiResult<()> {
    let (site, mut hosts) = (Site::required(gateway).await?, hosts_up().await);
    for pause in RULE_PAUSES.into_iter().chain(std::iter::repeat(DAY)) {
        sanctions::apply_to_all(&site).await?;
        let next = Instant::now() + pause;
        while Instant::now() < next {
            sleep(PAUSE).await;
            let before = std::mem::replace(&mut hosts, hosts_up().await);
            if hosts > before || Site::of(gateway).is_none_or(|now| now.rules != site.rules) {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// One pass over the remote posts, and the pause after it.
async fn expire(gateway: &Arc<Gateway>) -> ApiResult<()> {
    let site = Site::required(gateway).await?;
    let max_age = site.federation.config.post_max_age;
    let (mut from, before) = (Some(Hlc::ZERO), Hlc::at(LocalStatus::get().expiry_time().await.cutoff(max_age)));
    while let Some(start) = from {
        from = site.client.perform(Action::ExpireRemote(start, before)).await?.next;
    }
    sleep((max_age / 10).clamp(PAUSE, PASS_PAUSE_MAX)).await;
    Ok(())
}
