//! The state that all requests of a gateway share: its connection to the cluster, and short-lived caches.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderMap, StatusCode, header};
use tokio::time::Instant;

use super::former::Former;
use super::owners::Owners;
use crate::entities::account::Accounts;
use crate::error::{ApiError, ApiResult};
use crate::outbound::Outbound;
use crate::push::KeyCache;
use crate::server::act_queue::ActQueues;
use crate::server::caches::account_cache::AccountCache;
use crate::server::caches::file_cache::{FileCache, SharedLookups};
use crate::server::caches::site_cache::SiteCache;
use crate::server::caches::status_cache::StatusCache;
use crate::server::caches::translation_cache::TranslationCache;
use crate::server::federation::Federation;
use crate::server::federation::Loaded;
use crate::server::ip_blocks::IpBlocks;
use crate::server::local_gateways::LocalGateways;
use crate::server::passwords::PasswordHasher;
use crate::server::quotas::rate_limits::{Principal, RateLimits};
use crate::server::quotas::upload_slots::UploadSlots;
use crate::server::samples::Samples;
use crate::token::Token;
use gaggle_base::id::{ProcessId, PublicKey, UserId};
use gaggle_base::topology::{Registration, Settings, Topology};
use gaggle_client::text::TextLimit;
use gaggle_client::v2::admin_model::SiteInfo;
use gaggle_client::v2::federation_model::ServerStatus;
use gaggle_client::v2::{Client, MediaFiles, MediaId, Profile, SitePictures, reads};
use gaggle_client::{ClientError, ErrorCode, Refusal};
use gaggle_engine::jobs::ServiceWatch;
use gaggle_federation::authority;
use gaggle_net::places::Places;
use gaggle_net::tasks::Tracker;
use gaggle_node::demo::DemoFolder;
use gaggle_node::files::Files;
use gaggle_protocol::model::posts::app::PostApp;

/// How long the owner of a token is cached. The cache only says who the user is: the cluster checks the token again with
/// every request made on the user's behalf.
pub(super) const TOKEN_TTL: Duration = Duration::from_secs(1);
/// The most tokens in the cache. At the limit, the cache is cleared.
const TOKENS_MAX: usize = 10_000;
/// The number of outside services that a gateway watches.
pub(crate) const SERVICES: usize = 5;

/// Routes whose handlers can use the gateway's state.
pub type Routes = Router<Arc<Gateway>>;

/// The shared state of one gateway.
#[expect(clippy::struct_excessive_bools, reason = "they are independent settings")]
pub struct Gateway {
    client: Client,
    pub topology: Topology,
    /// The settings in effect. When they change, another `Gateway` replaces this one.
    pub settings: Settings,
    /// The path of the topology file.
    pub topology_file: PathBuf,
    pub files: Files,
    pub outbound: Outbound,
    /// Set if the site federates. A drill does not, because it would act in the name of the original.
    pub federation: Option<Arc<Federation>>,
    pub(crate) former: Arc<Former>,
    /// Whether it fetches the previews of links.
    pub(crate) has_link_previews: bool,
    /// Whether the posts of spam waves are to be filtered.
    pub(crate) holds_waves: bool,
    push_key: KeyCache,
    pub(crate) act_queues: ActQueues,
    /// The base URLs under which this gateway may be addressed.
    names: Vec<Arc<str>>,
    pub local_gateways: LocalGateways,
    pub samples: Samples,
    /// The process that it runs in.
    pub process: Option<ProcessId>,
    /// What it knows of each outside service. It outlasts a change of the settings.
    pub(crate) watches: Arc<[Mutex<ServiceWatch>; SERVICES]>,
    /// Set only in the cluster of `gaggle up --demo`.
    pub demo: Option<DemoFolder>,
    pub(super) accounts: AccountCache,
    pub(super) statuses: StatusCache,
    pub rate_limits: RateLimits,
    pub ip_blocks: IpBlocks,
    /// Background tasks. They end with the process.
    pub tasks: Tracker,
    tokens: Mutex<BTreeMap<PublicKey, (Instant, Arc<Profile>)>>,
    pub(super) owners: Owners,
    /// The apps that have posted, by their client ids. A registration never changes.
    pub(crate) post_apps: Mutex<BTreeMap<String, PostApp>>,
    pub passwords: PasswordHasher,
    pub upload_slots: UploadSlots,
    /// The slots for apps and their tokens that requests may be about to write, by owner.
    pub(super) slot_claims: Arc<Places<PublicKey>>,
    pub(crate) file_cache: FileCache,
    pub(crate) translations: TranslationCache,
    file_lookups: SharedLookups<(UserId, MediaId), ApiResult<Option<MediaFiles>>>,
    site: SiteCache<SitePictures>,
    info: SiteCache<SiteInfo>,
    inactive_accounts: SiteCache<u64>,
    languages: SiteCache<Vec<&'static str>>,
    servers: SiteCache<usize>,
}

impl Gateway {
    pub fn new(
        client: Client,
        topology: Topology,
        settings: &Settings,
        topology_file: PathBuf,
        files: Files,
        addr: SocketAddr,
    ) -> Self {
        let scheme = if settings.is_https(&topology) { "https" } else { "http" };
        let names = base_urls(topology.web.url.as_deref(), scheme, addr);
        let former = Arc::<Former>::default();
        let federation = settings.federation.clone().filter(|_| !settings.is_drill);
        Self {
            client,
            local_gateways: LocalGateways::of(&topology),
            samples: Samples::default(),
            demo: None,
            process: None,
            watches: Arc::default(),
            ip_blocks: IpBlocks::default(),
            tasks: Tracker::new(),
            rate_limits: RateLimits::new(topology.budgets.registrations_per_hour),
            passwords: PasswordHasher::new(&topology),
            topology,
            topology_file,
            settings: settings.clone(),
            upload_slots: UploadSlots::new(files.config()),
            slot_claims: Places::new(usize::MAX, 1),
            files,
            holds_waves: settings.holds_waves,
            has_link_previews: settings.has_link_previews,
            outbound: if settings.allows_private_outbound { Outbound::unguarded() } else { Outbound::public() },
            federation: federation.map(|config| Arc::new(Federation::new(config, Arc::clone(&former)))),
            former,
            push_key: KeyCache::default(),
            act_queues: ActQueues::default(),
            names,
            accounts: AccountCache::default(),
            statuses: StatusCache::default(),
            tokens: Mutex::default(),
            owners: Owners::default(),
            post_apps: Mutex::default(),
            file_cache: FileCache::default(),
            translations: TranslationCache::default(),
            file_lookups: SharedLookups::default(),
            site: SiteCache::default(),
            info: SiteCache::default(),
            inactive_accounts: SiteCache::default(),
            languages: SiteCache::default(),
            servers: SiteCache::default(),
        }
    }

    /// Who may sign up by themselves, other than through single sign-on.
    pub fn registration(&self) -> Registration {
        if self.settings.engine.is_sso_only { Registration::Closed } else { self.topology.registration }
    }

    /// How long a new post may be.
    pub fn post_limit(&self) -> TextLimit {
        TextLimit::of_site(self.settings.engine.post_chars)
    }

    /// The most attachments of a new post.
    pub fn attachments_max(&self) -> usize {
        self.settings.engine.attachments.unwrap_or(gaggle_base::limits::POST_ATTACHMENTS_MAX)
    }

    /// The site's icon and custom emoji, up to a few seconds old.
    pub async fn site(&self) -> Arc<SitePictures> {
        // Most callers never start their lookup, so it must not make their future large.
        self.site.get(async { Box::pin(self.client.site_pictures()).await }).await
    }

    /// The site's settings and announcements, up to a few seconds old.
    pub async fn info(&self) -> Arc<SiteInfo> {
        self.info.get(async { Box::pin(self.client.read(reads::admin::site())).await }).await
    }

    /// The name that admins have given the site, or else the cluster's. That of the reference cluster is no title.
    pub fn site_name<'a>(&'a self, info: &'a SiteInfo) -> &'a str {
        match (info.name(), self.topology.cluster.as_str()) {
            (Some(name), _) => name,
            (None, "lenss") => "Gaggle",
            (None, cluster) => cluster,
        }
    }

    /// The number of local accounts that are suspended or deleted, up to a few seconds old.
    pub async fn inactive_accounts(&self) -> u64 {
        *self
            .inactive_accounts
            .get(async { Box::pin(self.client.read(reads::standing::inactive_accounts())).await })
            .await
    }

    /// The languages of the site's admins, up to a few seconds old.
    pub async fn languages(&self) -> Arc<Vec<&'static str>> {
        self.languages.get(async { Box::pin(super::admins::languages(&self.client)).await }).await
    }

    /// The number of other servers that the site delivers to, up to a few seconds old.
    pub async fn servers(&self) -> usize {
        let count = async { Ok(Box::pin(self.client.values::<ServerStatus>()).await?.len()) };
        *self.servers.get(count).await
    }

    /// Drops the site's pictures, settings and counts from the caches, after a change.
    pub async fn forget_site(&self) {
        self.site.expire().await;
        self.info.expire().await;
        self.inactive_accounts.expire().await;
        self.languages.expire().await;
    }

    /// Looks up accounts by name, for no particular caller.
    pub(crate) async fn accounts_named(&self, base: &Arc<str>, names: BTreeSet<String>) -> ApiResult<Accounts> {
        self.accounts.find(&self.client, base, &self.site().await, names).await
    }

    /// The cluster's public VAPID key.
    pub async fn push_key(&self) -> String {
        self.push_key.public(&self.client).await
    }

    /// The files that the URL of an upload serves now.
    pub(crate) async fn media_files(&self, owner: UserId, id: MediaId) -> ApiResult<Option<MediaFiles>> {
        // Most callers never start their lookup, so it must not make their future large.
        let lookup = async { Ok(Box::pin(self.client.media_files(owner, id)).await?) };
        self.file_lookups.get((owner, id), lookup).await
    }

    /// The base URL for links that no request leads to.
    pub(crate) fn preferred_base(&self) -> &str {
        self.names.first().map_or("", |name| name)
    }

    /// The base URL with this host name, if it is one of ours. Some apps omit the port.
    pub fn base_of_host(&self, host: &str) -> Option<&Arc<str>> {
        let is_host = |name: &str| name.eq_ignore_ascii_case(host) || without_port(name).eq_ignore_ascii_case(host);
        self.names.iter().find(|name| name.split_once("://").is_some_and(|(_, name)| is_host(name)))
    }

    /// Whether a handle with this domain names a local account.
    pub fn is_own_domain(&self, domain: &str) -> bool {
        let is_pinned = |Loaded { identity, .. }| {
            [authority(&identity.url), &identity.domain].iter().any(|own| own.eq_ignore_ascii_case(domain))
        };
        self.base_of_host(domain).is_some()
            || self.federation.as_ref().and_then(|federation| federation.loaded()).is_some_and(is_pinned)
    }

    /// A client that acts as the gateway's process, which is an operator. Never use it to read posts.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// The base URL that a request was sent to. Unknown host names are rejected, to prevent DNS rebinding.
    pub fn base(&self, headers: &HeaderMap) -> ApiResult<Arc<str>> {
        // Many proxies rewrite the `Host` header.
        if self.topology.web.behind_proxy
            && let Some(url) = &self.topology.web.url
        {
            return Ok(url.as_str().into());
        }
        let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        self.base_of_host(host).cloned().ok_or_else(|| {
            let message = match &self.topology.web.url {
                Some(url) => format!("This server is at {url}, not at {host}"),
                None => format!("Unknown host name {host}. To use it, set `url` under [web] in the topology file"),
            };
            ApiError::new(StatusCode::MISDIRECTED_REQUEST, message)
        })
    }

    /// A token as Gaggle knows it, which differs for one of a former server. That lookup counts against the address.
    pub(crate) async fn present_token(&self, text: Option<String>, addr: IpAddr) -> ApiResult<Option<String>> {
        match text {
            Some(text) if self.former.finished().is_some() => {
                let _lookup = self.rate_limits.in_flight(Principal::Address(addr))?;
                Ok(Some(Box::pin(self.former.token(&self.client, text)).await?))
            }
            text => Ok(text),
        }
    }

    /// The error for an invalid token. Each guess counts against the rate limit of its address.
    pub(crate) fn reject_token(&self, addr: IpAddr) -> ApiError {
        self.rate_limits.request(Principal::Address(addr)).err().unwrap_or_else(ApiError::unauthorized)
    }

    /// The profile of the user who owns a token.
    pub async fn token_owner(&self, client: &Client, token: &Token) -> ApiResult<Arc<Profile>> {
        let key = token.key();
        let known = |tokens: &BTreeMap<PublicKey, (Instant, Arc<Profile>)>| {
            tokens.get(&key).filter(|(at, _)| at.elapsed() < TOKEN_TTL).map(|(_, user)| Arc::clone(user))
        };
        let tokens = || self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(user) = known(&tokens()) {
            return Ok(user);
        }
        tracing::trace!("token cache miss");
        let asked = Instant::now();
        let user = Arc::new(Box::pin(client.profile(None)).await.map_err(|error| self.with_contact(error))?);
        self.owners.accept(key, user.user, asked);
        let mut tokens = tokens();
        if tokens.len() >= TOKENS_MAX {
            tokens.clear();
        }
        tokens.insert(key, (Instant::now(), Arc::clone(&user)));
        Ok(user)
    }

    /// Adds the operators' contact to the error that a suspended user gets.
    pub(crate) fn with_contact(&self, error: ClientError) -> ClientError {
        match (error, &self.topology.web.contact) {
            (ClientError::Refused(error), Some(contact)) if error.code == ErrorCode::Suspended => {
                ClientError::Refused(Refusal { message: format!("{} ({contact})", error.message), ..error })
            }
            (error, _) => error,
        }
    }

    /// Drops the cached tokens of an account whose name the caller does not know.
    pub(crate) fn forget_tokens_of(&self, user: UserId) {
        self.forget_tokens(|owner| owner.user == user);
    }

    /// Also drops the expired tokens, so that the next scan visits only those of the last second.
    fn forget_tokens(&self, is_changed: impl Fn(&Profile) -> bool) {
        self.owners.doubt_all();
        let mut tokens = self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        tokens.retain(|_, (at, owner)| now - *at < TOKEN_TTL && !is_changed(owner));
    }

    /// Drops a user from the caches, after a profile change or a revoked token.
    pub fn forget(&self, name: &str) {
        self.accounts.forget(name);
        self.forget_tokens(|owner| owner.name == name);
    }
}

/// The base URLs of a gateway, the preferred one first. Browsers omit the default port from `Origin`.
fn base_urls(url: Option<&str>, scheme: &str, addr: SocketAddr) -> Vec<Arc<str>> {
    let local = addr.ip().is_loopback().then(|| format!("{scheme}://localhost:{}", addr.port()));
    let own: Vec<String> = [format!("{scheme}://{addr}")].into_iter().chain(local).collect();
    let short = own.iter().filter_map(|name| name.strip_suffix(if scheme == "https" { ":443" } else { ":80" }));
    url.into_iter().chain(short).chain(own.iter().map(String::as_str)).map(Into::into).collect()
}

fn without_port(name: &str) -> &str {
    name.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(name, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configured_url_and_names_without_a_default_port_come_first() {
        let names = |url, addr: &str| base_urls(url, "http", addr.parse().unwrap()).join(" ");
        assert_eq!(names(None, "192.0.2.1:80"), "http://192.0.2.1 http://192.0.2.1:80");
        let proxied = names(Some("https://localhost"), "127.0.0.1:6080");
        assert_eq!(proxied, "https://localhost http://127.0.0.1:6080 http://localhost:6080");
    }
}
