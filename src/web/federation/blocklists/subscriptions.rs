//! What admins, operators and the daily refresh do with a subscription.

use std::time::Duration;

use serde_json::{Value as Json, json};
use url::Url;

use super::contents::Contents;
use super::rows::{self, Changes};
use crate::entities::dates::wall_time;
use crate::outbound::Outbound;
use gaggle_base::capability;
use gaggle_base::id::UserId;
use gaggle_base::topology::{Settings, Topology, is_protected};
use gaggle_client::ClientError;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::blocklist::Blocklist;
use gaggle_client::v2::federation_model::FederationSite;
use gaggle_client::v2::{Client, Collection, DomainRules, Operation, RecordKey, Value, key_of};

/// The most subscriptions, and the longest URL of one.
const LISTS_MAX: usize = 8;
const URL_BYTES_MAX: usize = 1_000;
/// How long the download of a list may take, and how large it may be.
const TIME_MAX: Duration = Duration::from_secs(20);
const LIST_BYTES_MAX: usize = 8 << 20;
/// The most characters of the reason for a failure.
const FAILURE_CHARS_MAX: usize = 300;

/// The subscriptions of a site.
pub struct Blocklists<'a> {
    /// A client with an operator's key.
    pub operator: Client,
    pub topology: &'a Topology,
    pub settings: &'a Settings,
}

/// A subscription as the API and the command line show it.
pub fn entity(rules: &DomainRules, list: &Blocklist) -> Json {
    let held =
        rules.held(list.key()).into_iter().map(|(domain, follows)| json!({"domain": domain, "follows": follows}));
    json!({
        "id": list.key().to_string(),
        "url": list.url,
        "domains": list.domains,
        "fetched_at": wall_time(list.fetched),
        "error": list.failure.as_ref().map(|(_, reason)| reason),
        "held": Json::from_iter(held),
    })
}

fn invalid(message: impl Into<String>) -> ClientError {
    ClientError::Invalid(message.into())
}

impl Blocklists<'_> {
    /// Subscribes to a list, and applies it. One that cannot be fetched is not subscribed. `by` is an admin.
    pub async fn subscribe(&self, typed: &str, by: Option<UserId>) -> Result<(UserId, Changes), ClientError> {
        self.operator.require(capability::BLOCKLISTS).await?;
        let url = self.url(typed)?.to_string();
        let known = self.operator.blocklists().await?;
        let is_new = known.iter().all(|list| list.value.url != url);
        if is_new && known.len() >= LISTS_MAX {
            return Err(invalid(format!("a site can subscribe to at most {LISTS_MAX} lists")));
        }

        let now = self.operator.cluster_time();
        let new = Blocklist { url, admin: by, fetched: now, domains: 0, failure: None, subscribed: now };
        let list = known.into_iter().find(|list| list.key == new.key()).map_or(new, |list| list.value);
        let contents =
            self.download(&list).await?.map_err(|why| invalid(format!("the list is not subscribed: {why}")))?;
        let event = is_new.then(|| Event { by, ..Event::new("subscribe_blocklist").detail(list.label()) });
        Ok((list.key(), rows::replace(&self.operator, list, contents, event).await?))
    }

    /// Ends a subscription, and with it the blocks that only this list causes.
    pub async fn unsubscribe(&self, list: &Blocklist, by: Option<UserId>) -> Result<(), ClientError> {
        let event = Event { by, ..Event::new("unsubscribe_blocklist").detail(list.label()) };
        let op = Operation::set(Collection::Blocklist, RecordKey::Id(list.key()), Value::Off);
        self.operator.moderate(vec![event], vec![op]).await?;
        rows::remove(&self.operator, list.key()).await
    }

    /// The subscription with a URL as somebody has typed it.
    pub async fn find(&self, typed: &str) -> Result<Option<Blocklist>, ClientError> {
        let key = Url::parse(typed.trim()).ok().map(|url| key_of(url.as_str()));
        Ok(self.operator.blocklists().await?.into_iter().find(|list| Some(list.key) == key).map(|list| list.value))
    }

    /// Fetches a list again. If that fails, its blocks stay, and its record says why.
    pub async fn refresh(&self, list: Blocklist) -> Result<Option<Changes>, ClientError> {
        let downloaded = self.download(&list).await?;
        // It may have been unsubscribed meanwhile.
        let Some(list) = self.find(&list.url).await? else { return Ok(None) };
        match downloaded {
            Ok(contents) => rows::replace(&self.operator, list, contents, None).await.map(Some),
            Err(why) => {
                let failure = Some((self.operator.cluster_time(), why.chars().take(FAILURE_CHARS_MAX).collect()));
                self.operator.put_record(list.key(), &Blocklist { failure, ..list }).await.map(|_| None)
            }
        }
    }

    fn url(&self, typed: &str) -> Result<Url, ClientError> {
        let url =
            Url::parse(typed.trim()).ok().filter(|url| self.is_trusted(url) && url.as_str().len() <= URL_BYTES_MAX);
        url.ok_or_else(|| {
            invalid(format!(
                "a list needs an HTTPS URL of at most {URL_BYTES_MAX} bytes, such as https://example.org/blocks.csv"
            ))
        })
    }

    /// Whoever can change a list on its way decides whom the site blocks.
    fn is_trusted(&self, url: &Url) -> bool {
        let allows_http = self.settings.federation.as_ref().is_some_and(|federation| federation.allows_http);
        is_protected(url) || (allows_http && url.scheme() == "http")
    }

    /// The contents of a list without the site's own domains, or why it is of no use.
    async fn download(&self, list: &Blocklist) -> Result<Result<Contents, String>, ClientError> {
        let site = self.operator.values::<FederationSite>().await?.pop();
        let urls = site.iter().map(|site| &site.url).chain(&self.topology.web.url);
        let own = urls
            .filter_map(|url| url.split('/').nth(2))
            .chain(site.iter().filter_map(|site| site.handle_domain.as_deref()));
        let own = Vec::from_iter(own);

        let mut contents = self.fetch(list).await.and_then(|text| Contents::parse(&text));
        if let Ok(contents) = &mut contents {
            contents.blocks.retain(|domain, _| !own.contains(&domain.as_str()));
        }
        Ok(contents)
    }

    async fn fetch(&self, list: &Blocklist) -> Result<String, String> {
        let may_be_private = list.admin.is_none() || self.settings.allows_private_outbound;
        let outbound = if may_be_private { Outbound::unguarded() } else { Outbound::public() };
        let url = Url::parse(&list.url).map_err(|error| error.to_string())?;
        let fetched =
            outbound.within(TIME_MAX).get(&url, "text/csv, application/json, text/plain", LIST_BYTES_MAX).await;
        match fetched.map_err(|error| error.to_string())? {
            fetched if fetched.status != 200 => Err(format!("its server responds with {}", fetched.status)),
            fetched if !self.is_trusted(&fetched.url) => Err("it redirects to a URL without HTTPS".to_owned()),
            fetched if fetched.is_truncated => {
                Err(format!("it is larger than the limit of {} MiB", LIST_BYTES_MAX >> 20))
            }
            fetched => {
                gaggle_base::convert::text::read(&fetched.body[..], LIST_BYTES_MAX).map_err(|error| error.to_string())
            }
        }
    }
}
