//! The background work of federation. Every gateway reads the site's identity and rules, and the first one does the rest.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::incoming::{relays, replay};
use super::site::{Site, unavailable};
use super::{delivery, missing, sanctions};
use crate::error::{ApiError, ApiResult};
use crate::hosting::readiness::leader;
use crate::server::federation::{Federation, Rules};
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::id::ProcessId;
use gaggle_base::time::{DAY, Hlc};
use gaggle_client::v2::federation_model::{FederationSite, SITE_KEY};
use gaggle_client::v2::{Action, Client, Collection, Operation, RecordKey, Value, operator_id};
use gaggle_client::{Alarm, LocalStatus};
use gaggle_engine::jobs::Reach;
use gaggle_federation::signature::SigningKey;
use gaggle_net::tasks::spawn_blocking;
use gaggle_protocol::wire::health::DEFERRED_WAITING;

/// The pause between two checks of who leads.
const PAUSE: Duration = Duration::from_millis(500);
/// The pause between two reads of the rules, for each 500 of them.
const RELOAD_PAUSE: Duration = Duration::from_secs(2);
/// The longest pause between two passes over the remote posts.
const PASS_PAUSE_MAX: Duration = Duration::from_secs(3_600);
/// The pauses after each pass over the remote accounts, counted from a change. During the first, the writes of a host that
/// has returned arrive. After the second, every gateway knows the rules. Daily passes cover one that died between two writes.
const RULE_PAUSES: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(120)];
/// How long a gateway without the setting waits before it turns federation off. A host that was down gets it meanwhile.
const TURN_OFF_WAIT: Duration = Duration::from_secs(20);
/// The code of the alarm that the site's URL is not the pinned one.
const URL_ALARM: &str = "federation_url";

/// Runs until it is dropped.
pub(crate) async fn run(gateway: Arc<Gateway>, me: ProcessId) {
    let Some(federation) = gateway.federation.clone() else {
        LocalStatus::get().set_alarms(URL_ALARM, Vec::new());
        sleep(TURN_OFF_WAIT).await;
        return TurnOff(me).run(&gateway).await;
    };
    let lead = async {
        let mut workers = None;
        loop {
            if Site::of(&gateway).is_some() && is_leader(me).await {
                workers.get_or_insert_with(|| start_leading(&gateway));
            } else {
                workers = None;
                LocalStatus::get().remove_gauge(DEFERRED_WAITING);
            }
            sleep(PAUSE).await;
        }
    };
    tokio::join!(lead, Reload(federation, me).run(&gateway));
}

/// The work of the first gateway, which ends when the result is dropped.
fn start_leading(gateway: &Arc<Gateway>) -> JoinSet<()> {
    JoinSet::from_iter([
        delivery::Delivery::default().run(gateway),
        relays::Subscriptions::default().run(gateway),
        replay::Replay::default().run(gateway),
        missing::Refetch::default().run(gateway),
        ApplyRules::default().run(gateway),
        Expire.run(gateway),
    ])
}

async fn is_leader(me: ProcessId) -> bool {
    LocalStatus::get().cluster().await.and_then(|health| leader(&health)) == Some(me)
}

/// Keeps the site's identity and rules current.
struct Reload(Arc<Federation>, ProcessId);

impl Worker for Reload {
    const TASK: &str = "load the state of federation";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let Self(federation, me) = self;
        let client = gateway.client();
        if !federation.reload(&client).await? {
            if !is_leader(*me).await {
                return Ok(PAUSE);
            }
            turn_on(&client, federation).await?;
            return Ok(Duration::ZERO);
        }
        let alarm = federation.foreign_url().map(|pinned| {
            let problem =
                format!("federation is paused: other servers know this site as {pinned}, which is not web.url");
            let next = "set web.url to that, or on a copy of the site run `gaggle config set federation.enabled false`";
            Alarm::new(URL_ALARM, problem, next)
        });
        LocalStatus::get().set_alarms(URL_ALARM, alarm.into_iter().collect());
        let rules = federation.loaded().map_or(0, |loaded| loaded.rules.len());
        Ok(RELOAD_PAUSE * u32::try_from(1 + rules / 500).unwrap_or(1))
    }
}

/// Pins the site's URL and key, once, and makes new posts federate.
async fn turn_on(client: &Client, federation: &Federation) -> ApiResult<()> {
    if client.record::<FederationSite>(SITE_KEY).await?.is_none() {
        // Two sides of a partition must not both publish a key.
        let hosts = client.status().await?.hosts;
        if Reach::of(hosts.iter().filter(|host| host.up).count(), hosts.len()) != Reach::Majority {
            return Err(unavailable("most hosts must be up to create the site's key"));
        }
        let handle_domain = federation.config.handle_domain.clone();
        let key = spawn_blocking(SigningKey::generate).await.map_err(ApiError::internal)?;
        let site = FederationSite {
            url: federation.config.url.clone(),
            key: key.map_err(ApiError::internal)?,
            handle_domain,
            takeover: None,
        };
        client.put_record(SITE_KEY, &site).await?;
    }
    Ok(client.write_all(vec![Operation::set_own(Collection::Federating, Value::On)]).await?)
}

/// Tells the cluster that the site does not federate.
struct TurnOff(ProcessId);

impl Worker for TurnOff {
    const TASK: &str = "turn federation off";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let client = gateway.client();
        if client.account_record(operator_id(), Collection::Federating, RecordKey::Own).await? != Value::On {
            return Ok(Duration::MAX);
        }
        if !is_leader(self.0).await {
            return Ok(TURN_OFF_WAIT);
        }
        client.write_all(vec![Operation::set_own(Collection::Federating, Value::Off)]).await?;
        Ok(Duration::MAX)
    }

    fn retry_pause(&self) -> Duration {
        TURN_OFF_WAIT
    }
}

/// Applies the rules to all remote accounts. It starts over when they change, or when a host returns that may have known others.
#[derive(Default)]
struct ApplyRules {
    rules: Option<Arc<Rules>>,
    hosts_up: usize,
    /// The passes since it has started over.
    passes: usize,
    due: Option<Instant>,
}

impl Worker for ApplyRules {
    const TASK: &str = "apply the rules for domains";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let site = Site::required(gateway).await?;
        let hosts_up = LocalStatus::get().cluster().await.map_or(0, |health| health.hosts_up.len());
        if hosts_up > self.hosts_up || self.rules.as_ref() != Some(&site.rules) {
            self.passes = 0;
            self.due = None;
        }
        self.rules = Some(Arc::clone(&site.rules));
        self.hosts_up = hosts_up;
        if self.due.is_none_or(|due| due <= Instant::now()) {
            sanctions::apply_to_all(&site).await?;
            self.due = Some(Instant::now() + *RULE_PAUSES.get(self.passes).unwrap_or(&DAY));
            self.passes += 1;
        }
        Ok(PAUSE)
    }
}

/// Each step is one pass over the remote posts.
struct Expire;

impl Worker for Expire {
    const TASK: &str = "expire remote posts";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let site = Site::required(gateway).await?;
        let max_age = site.federation.config.post_max_age;
        let mut from = Some(Hlc::ZERO);
        let before = Hlc::at(LocalStatus::get().expiry_time().await.cutoff(max_age));
        while let Some(start) = from {
            from = site.client.perform(Action::ExpireRemote(start, before)).await?.next;
        }
        Ok((max_age / 10).clamp(PAUSE, PASS_PAUSE_MAX))
    }
}
