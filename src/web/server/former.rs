//! What a gateway knows of the server that the site has taken over. A site that has taken none over reads that once.
//!
//! Apps and other servers keep using that server's paths, ids and tokens. [`super::former_requests`] replaces them before any handler
//! sees them, so the handlers know only Gaggle's. The exceptions are the ids and URIs of members, which [`crate::former`] has.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::watch;

use crate::token::Token;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::limits;
use gaggle_client::v2::federation_model::{FederationSite, SITE_KEY};
use gaggle_client::v2::former::{Alias, FormerAccount, FormerKey, Takeover};
use gaggle_client::v2::{Client, reads};
use gaggle_client::{Alarm, ClientError, LocalStatus};
use gaggle_federation::signature::SigningKey;

/// The code of the alarm that lasts until the last pass.
const UNFINISHED: &str = "takeover_unfinished";
/// The pause between attempts at the first read.
const LOAD_PAUSE: Duration = Duration::from_millis(200);
/// The most aliases and keys in the caches. At its limit, a cache is cleared.
const ALIASES_MAX: usize = 50_000;
const KEYS_MAX: usize = 1_000;

/// How far the site has come with a takeover.
#[derive(Clone, Default)]
pub(crate) enum State {
    /// The cluster has not said yet.
    #[default]
    Unknown,
    None,
    /// With the keys of the sessions that may read the copy.
    Unfinished(Vec<PublicKey>),
    Finished(Arc<Finished>),
}

/// What a finished takeover has left.
pub(crate) struct Finished {
    /// The base of the site's URIs.
    pub(crate) base: String,
    pub(crate) takeover: Takeover,
    /// The former accounts, by their names in lowercase.
    pub(crate) users: BTreeMap<String, UserId>,
}

/// The state of the takeover, and caches of what never changes after it.
#[derive(Default)]
pub(crate) struct Former {
    pub(super) state: watch::Sender<State>,
    /// Whether the host has accounts but no takeover. None can come then, because that needs a cluster without accounts.
    is_ruled_out: AtomicBool,
    aliases: Mutex<BTreeMap<UserId, Option<String>>>,
    keys: Mutex<BTreeMap<UserId, Option<Arc<SigningKey>>>>,
}

impl Former {
    pub(crate) fn state(&self) -> State {
        self.state.borrow().clone()
    }

    pub(crate) fn finished(&self) -> Option<Arc<Finished>> {
        if let State::Finished(finished) = self.state() { Some(finished) } else { None }
    }

    pub(crate) fn is_unfinished(&self) -> bool {
        matches!(*self.state.borrow(), State::Unfinished(_))
    }

    pub(super) fn is_ruled_out(&self) -> bool {
        self.is_ruled_out.load(Ordering::Relaxed)
    }

    /// Reads the state until the cluster has responded. Later changes arrive through [`Self::update`].
    pub(crate) async fn load_once(&self, client: &Client) {
        while self.load(client).await.is_err() {
            tokio::time::sleep(LOAD_PAUSE).await;
        }
    }

    async fn load(&self, client: &Client) -> Result<(), ClientError> {
        let site = client.record::<FederationSite>(SITE_KEY).await?;
        self.update(client, site.as_ref()).await
    }

    /// [`Self::load`], for a host that may have had no data at the last one.
    pub(super) async fn reload(&self, client: &Client) -> Result<(), ClientError> {
        let (accounts, _) = client.read(reads::site::totals()).await?;
        self.load(client).await?;
        self.is_ruled_out.fetch_or(accounts > 0 && matches!(self.state(), State::None), Ordering::Relaxed);
        Ok(())
    }

    /// Follows the site's identity. Once a takeover has finished, this loads its accounts.
    pub(crate) async fn update(&self, client: &Client, site: Option<&FederationSite>) -> Result<(), ClientError> {
        // A host that lags may still report an earlier state.
        if self.finished().is_some() {
            return Ok(());
        }
        let state = match site.and_then(|site| Some((site, site.takeover.clone()?))) {
            None => State::None,
            Some((_, Takeover { finished: None, viewers, .. })) => State::Unfinished(viewers.unwrap_or_default()),
            Some((site, takeover)) => {
                // Reading many accounts can take longer than a request waits, and none may be routed without them.
                if matches!(self.state(), State::Unknown) {
                    self.advance(State::Unfinished(Vec::new()));
                }
                let mut users = BTreeMap::new();
                for account in client.records::<FormerAccount>().await? {
                    users.insert(account.value.name.to_ascii_lowercase(), account.key);
                    crate::former::remember(account.key, account.value);
                }
                State::Finished(Arc::new(Finished { base: site.url.clone(), takeover, users }))
            }
        };
        let next_step = "stop the former server, and run `gaggle takeover` with --finish";
        let alarm = || Alarm::new(UNFINISHED, "a takeover has not finished, so the site is closed", next_step);
        LocalStatus::get().set_alarms(UNFINISHED, Vec::from_iter(matches!(state, State::Unfinished(_)).then(alarm)));
        self.advance(state);
        Ok(())
    }

    /// Sets the state, unless the takeover has finished.
    fn advance(&self, state: State) {
        self.state.send_if_modified(|current| {
            let is_final = matches!(current, State::Finished(_));
            if !is_final {
                *current = state;
            }
            !is_final
        });
    }

    /// The text of an alias. A site without a takeover has none, and reads nothing.
    pub(crate) async fn alias(&self, client: &Client, key: UserId) -> Result<Option<String>, ClientError> {
        if self.finished().is_none() {
            return Ok(None);
        }
        Ok(Box::pin(self.aliases(client, vec![key])).await?.remove(&key))
    }

    /// The texts of those of some aliases that exist. Beyond the limit of one query, none is found.
    pub(super) async fn aliases(
        &self,
        client: &Client,
        keys: Vec<UserId>,
    ) -> Result<BTreeMap<UserId, String>, ClientError> {
        let cache = || self.aliases.lock().unwrap_or_else(PoisonError::into_inner);
        let mut found = BTreeMap::new();
        let mut unknown = Vec::new();
        for key in keys {
            match cache().get(&key) {
                Some(text) => found.extend(text.clone().map(|text| (key, text))),
                None => unknown.push(key),
            }
        }
        unknown.truncate(limits::ANSWER_PEOPLE_MAX);
        if unknown.is_empty() {
            return Ok(found);
        }

        let texts = client.read(reads::federation::aliases(unknown.clone())).await?;
        let mut cache = cache();
        if cache.len() >= ALIASES_MAX {
            cache.clear();
        }
        for (key, text) in unknown.into_iter().zip(texts) {
            found.extend(text.clone().map(|text| (key, text)));
            cache.insert(key, text);
        }
        Ok(found)
    }

    /// The present text of a token. Any other than one of the former server's stays as it is.
    pub(crate) async fn token(&self, client: &Client, text: String) -> Result<String, ClientError> {
        // Each of Gaggle's own has a dot.
        if text.contains('.') {
            return Ok(text);
        }
        let pattern = self.alias(client, Alias::Token.key(&text)).await?;
        Ok(pattern.map(|pattern| Token::text_of_former(&pattern, &text)).unwrap_or(text))
    }

    /// The present id of an app, whose secret has stayed.
    pub(crate) async fn client_id(&self, client: &Client, id: String) -> Result<String, ClientError> {
        Ok(self.alias(client, Alias::Client.key(&id)).await?.unwrap_or(id))
    }

    /// The key with which a former account signs. Other accounts use the site's.
    pub(crate) async fn key(&self, client: &Client, user: UserId) -> Result<Option<Arc<SigningKey>>, ClientError> {
        if crate::former::account(user).is_none() {
            return Ok(None);
        }
        let cache = || self.keys.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(key) = cache().get(&user) {
            return Ok(key.clone());
        }

        let stored = Box::pin(client.record::<FormerKey>(user)).await?;
        let key = stored.and_then(|stored| SigningKey::from_pkcs8(&stored.key).ok()).map(Arc::new);
        let mut cache = cache();
        if cache.len() >= KEYS_MAX {
            cache.clear();
        }
        cache.insert(user, key.clone());
        Ok(key)
    }
}
