//! What a gateway knows of federation: the site's identity, the admins' rules for domains, and its rate limits.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use url::Url;

use super::former::Former;
use super::quotas::deferred_quota::Usage;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::rate_limit::RateLimit;
use gaggle_base::topology::FederationConfig;
use gaggle_client::ClientError;
use gaggle_client::v2::federation_model::{DomainRule, FederationSite, SITE_KEY, Severity};
use gaggle_client::v2::former::FormerAccount;
use gaggle_client::v2::relay::Relay;
use gaggle_client::v2::{Client, Collection, DomainRules, RecordKey, Value, key_of, operator_id};
use gaggle_federation::authority;
use gaggle_federation::signature::SigningKey;

/// Documents that a gateway fetches at a time.
const FETCHES_MAX: usize = 128;
/// The same for threads, profiles and relays. They have slots of their own, so that they delay no inbox and no search.
const BACKGROUND_FETCHES_MAX: usize = 64;
/// Those requests to one domain in five minutes. A thread of 500 replies by different accounts needs them all.
const DOMAIN_FETCHES_MAX: u64 = 2_000;
/// Threads and profiles that a gateway fetches at a time. A further one is shown as far as it is stored.
const BACKFILLS_MAX: usize = 64;
/// Signed fetches that a gateway records, and lists of followers that it compares, at a time.
const FOLLOW_UPS_MAX: usize = 512;

/// The site as other servers know it.
pub struct Identity {
    /// The base of its URIs, without a slash at the end.
    pub(crate) base: Arc<str>,
    pub url: Url,
    /// The domain in its handles.
    pub domain: String,
    /// The key of the server's actor, and of each account that has none of its own.
    pub(crate) key: Arc<SigningKey>,
    /// The actor that signs the site's fetches.
    pub(crate) actor: FormerAccount,
}

/// The rules by domain.
#[derive(Default)]
pub struct Rules(DomainRules);

/// A fetch of a list that changes no rule changes nothing here.
impl PartialEq for Rules {
    fn eq(&self, other: &Self) -> bool {
        self.0.in_effect == other.0.in_effect
    }
}

impl Rules {
    /// The rule for `host` or `host:port`: its own, or that of its nearest parent domain.
    pub(crate) fn of(&self, domain: &str) -> Option<&DomainRule> {
        DomainRule::covering(domain).find_map(|name| self.0.in_effect.get(name)).map(|caused| &caused.rule)
    }

    /// The rules with their causes.
    pub(crate) fn caused(&self) -> &DomainRules {
        &self.0
    }

    pub(crate) fn len(&self) -> usize {
        self.0.in_effect.len()
    }
}

/// What a gateway has last read from the cluster.
#[derive(Clone)]
pub struct Loaded {
    pub identity: Arc<Identity>,
    pub(crate) rules: Arc<Rules>,
    pub(crate) relays: Arc<[Relay]>,
}

impl Loaded {
    /// All rules, by domain.
    pub fn domain_rules(&self) -> impl Iterator<Item = &DomainRule> {
        self.rules.0.in_effect.values().map(|caused| &caused.rule)
    }
}

/// Work that only a limited number of requests may cause.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Work {
    /// An activity of a domain.
    Activity,
    /// The fetch of a key that is unknown, or has failed.
    KeyFetch,
    /// The fetch of a profile's posts or a post's replies.
    Backfill,
    /// The fetch of a stored post, for its counts.
    Refresh,
    /// A background request to a domain.
    BackgroundFetch,
    /// An activity of an account that the site forwards.
    ForwardOfAccount,
    /// The same for a server, or a later fetch that it causes.
    ForwardOfServer,
}

/// The state of a gateway on a site that federates.
pub struct Federation {
    pub config: FederationConfig,
    pub(crate) fetches: Semaphore,
    pub(crate) background_fetches: Semaphore,
    pub(crate) backfills: Arc<Semaphore>,
    pub(crate) follow_ups: Arc<Semaphore>,
    /// The next page of each remote account's outbox that was read lately; `None` after its last.
    pub(crate) outbox_cursors: Mutex<BTreeMap<UserId, Option<Url>>>,
    /// The queue of deferred activities as it was read at some time, with this gateway's additions since.
    pub(crate) deferred: tokio::sync::Mutex<Option<(Instant, Usage)>>,
    /// `None` until the cluster has an identity. The error is the pinned URL, if that is not this site's.
    loaded: watch::Sender<Option<Result<Loaded, String>>>,
    former: Arc<Former>,
    started: Instant,
    budgets: Mutex<[RateLimit<UserId>; 7]>,
}

impl Federation {
    pub(super) fn new(config: FederationConfig, former: Arc<Former>) -> Self {
        let minute = Duration::from_secs(60);
        let activities = RateLimit::new(config.activities_per_minute.into(), minute);
        Self {
            config,
            fetches: Semaphore::new(FETCHES_MAX),
            background_fetches: Semaphore::new(BACKGROUND_FETCHES_MAX),
            backfills: Arc::new(Semaphore::new(BACKFILLS_MAX)),
            deferred: tokio::sync::Mutex::default(),
            follow_ups: Arc::new(Semaphore::new(FOLLOW_UPS_MAX)),
            outbox_cursors: Mutex::default(),
            loaded: watch::Sender::new(None),
            former,
            started: Instant::now(),
            budgets: Mutex::new([
                activities,
                RateLimit::new(10, minute),
                RateLimit::new(1, 15 * minute),
                RateLimit::new(3, minute),
                RateLimit::new(DOMAIN_FETCHES_MAX, 5 * minute),
                RateLimit::new(limits::ACCOUNT_FORWARDS_MAX, 60 * minute),
                RateLimit::new(limits::SERVER_FORWARDS_MAX, 60 * minute),
            ]),
        }
    }

    /// `None` until the cluster has an identity, and marks new posts as federated. Also `None` with a [`Self::foreign_url`].
    pub fn loaded(&self) -> Option<Loaded> {
        self.loaded.borrow().as_ref()?.as_ref().ok().cloned()
    }

    /// The pinned URL, if the site has another one. It may then be a copy of the site at that URL, and must not use its key.
    pub(crate) fn foreign_url(&self) -> Option<String> {
        self.loaded.borrow().as_ref()?.as_ref().err().cloned()
    }

    /// Completes once the cluster's identity has been read.
    pub(crate) async fn wait_until_loaded(&self) {
        let _ = self.loaded.subscribe().wait_for(Option::is_some).await;
    }

    /// Reads the identity and the rules again. Returns whether the cluster has an identity, and has turned federation on.
    pub async fn reload(&self, client: &Client) -> Result<bool, ClientError> {
        let is_on = client.account_record(operator_id(), Collection::Federating, RecordKey::Own).await? == Value::On;
        let Some(site) = client.record::<FederationSite>(SITE_KEY).await?.filter(|_| is_on) else { return Ok(false) };
        if site.url != self.config.url {
            self.loaded.send_replace(Some(Err(site.url)));
            return Ok(true);
        }
        self.former.update(client, Some(&site)).await?;
        if site.takeover.as_ref().is_some_and(|takeover| takeover.finished.is_none()) {
            self.loaded.send_replace(None);
            return Ok(true);
        }

        let invalid = || ClientError::Protocol("the site's identity for federation is invalid".into());
        let key = SigningKey::from_pkcs8(&site.key).map_err(|_| invalid())?;
        let url = Url::parse(&site.url).map_err(|_| invalid())?;
        let actor = site.actor();
        let domain = site.handle_domain.unwrap_or_else(|| authority(&url).to_owned());
        let identity = Arc::new(Identity { base: site.url.into(), url, domain, key: Arc::new(key), actor });
        let earlier = self.loaded().map(|loaded| loaded.rules);
        let rules = client.domain_rules(earlier.as_deref().map(Rules::caused)).await?;
        let relays = client.values::<Relay>().await?.into();
        self.loaded.send_replace(Some(Ok(Loaded { identity, relays, rules: Arc::new(Rules(rules)) })));
        Ok(true)
    }

    /// How far the site federates with a domain.
    pub(crate) fn severity(&self, rules: &Rules, domain: &str) -> Severity {
        match rules.of(domain).map(|rule| rule.severity) {
            Some(Severity::Allow) => Severity::Allow,
            _ if self.config.is_allow_list => Severity::Suspend,
            severity => severity.unwrap_or(Severity::Allow),
        }
    }

    /// Whether the site may talk to the server of a URL.
    pub(crate) fn allows(&self, rules: &Rules, url: &Url) -> bool {
        (self.config.allows_http || url.scheme() == "https")
            && self.severity(rules, authority(url)) != Severity::Suspend
    }

    /// Counts some work for a domain or a URI, or returns the time to wait.
    pub(crate) fn take(&self, work: Work, name: &str) -> Result<(), Duration> {
        let now = gaggle_base::time::Instant::default() + self.started.elapsed();
        self.budgets.lock().unwrap_or_else(PoisonError::into_inner)[work as usize].take(now, key_of(name), 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_rule_applies() {
        let rule = |domain: &str| DomainRule::new(domain.to_owned(), Severity::Suspend);
        let own = ["spam.example", "good.spam.example", "shared.example:8443"].map(rule);
        let rules = Rules(DomainRules {
            in_effect: gaggle_client::v2::blocklist::in_effect(own, &[]),
            ..DomainRules::default()
        });
        let nearest = |domain| rules.of(domain).map(|rule| rule.domain.as_str());
        assert_eq!(nearest("a.b.spam.example:444"), Some("spam.example"));
        assert_eq!(nearest("spam.example."), Some("spam.example"));
        assert_eq!(nearest("www.good.spam.example"), Some("good.spam.example"));
        assert_eq!(nearest("shared.example:8443"), Some("shared.example:8443"));
        assert_eq!([nearest("shared.example"), nearest("notspam.example")], [None, None]);
    }
}
