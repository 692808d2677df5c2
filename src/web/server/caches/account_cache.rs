//! A short-lived cache of public account entities. Every status embeds its author's account, so a timeline would
//! otherwise look up the same profiles again and again. A profile change made through this gateway is visible at once.
//!
//! All callers share the cache. That is safe because `Query::Profiles` returns the same for every viewer: its post count
//! and date of the last post ignore restricted posts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use tokio::time::Instant;

use crate::entities::account::{Account, Accounts};
use crate::error::{ApiError, ApiResult};
use gaggle_client::v2::{Client, Query, SitePictures};
use gaggle_client::v2::{Profile, tagged};

/// How long an account stays in the cache.
const TTL: Duration = Duration::from_secs(5);
/// The most accounts in the cache. At the limit, the half that was looked up longest ago is dropped.
const ACCOUNTS_MAX: usize = 10_000;
/// The most accounts in one query.
const QUERY_MAX: usize = 50;
/// After so many lookups without a miss, the next one probably has none either.
const WARM_HITS: u64 = 16;

/// Accounts by lowercase name and by base URL, which is part of their JSON.
#[derive(Debug, Default)]
pub(crate) struct AccountCache {
    known: Mutex<Known>,
    /// The lookups since an account was last missing or had expired.
    hits: AtomicU64,
}

type Key = (String, Arc<str>);
type Known = BTreeMap<Key, (Instant, Arc<Account>)>;

/// One version of an account. It does not keep that version in memory.
pub(crate) struct AccountRef(Key, Weak<Account>);

impl AccountRef {
    pub(crate) fn new(account: &Arc<Account>, base: &Arc<str>) -> Self {
        Self((account.profile.name.to_lowercase(), Arc::clone(base)), Arc::downgrade(account))
    }
}

/// The cached account, unless it has expired or was made with other emoji.
fn current<'a>(known: &'a Known, key: &Key, site: &Arc<SitePictures>, now: Instant) -> Option<&'a Arc<Account>> {
    known.get(key).filter(|(at, user)| now - *at < TTL && Arc::ptr_eq(&user.site, site)).map(|(_, user)| user)
}

impl AccountCache {
    fn lock(&self) -> MutexGuard<'_, Known> {
        // A panic elsewhere cannot leave the map half changed.
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Looks up accounts by name. Misses are not cached, because the user may be signing up right now.
    pub(crate) async fn find(
        &self,
        client: &Client,
        base: &Arc<str>,
        site: &Arc<SitePictures>,
        names: BTreeSet<String>,
    ) -> ApiResult<Accounts> {
        let mut found = Accounts::new();
        let mut unknown = Vec::new();
        {
            let known = self.lock();
            let now = Instant::now();
            for name in names {
                let key = (name.to_lowercase(), Arc::clone(base));
                match current(&known, &key, site, now) {
                    Some(user) => drop(found.insert(key.0, Some(Arc::clone(user)))),
                    None => unknown.push(key.0),
                }
            }
        }
        self.hits.fetch_add(1, Ordering::Relaxed);
        for names in unknown.chunks(QUERY_MAX) {
            self.hits.store(0, Ordering::Relaxed);
            tracing::trace!("account cache miss");
            let profiles = Box::pin(client.profiles(Query::Profiles(names.to_vec()))).await?;
            found.extend(names.iter().map(|name| (name.clone(), None)));
            for profile in profiles {
                let key = (profile.name.to_lowercase(), Arc::clone(base));
                let expired = self.lock().get(&key).map(|(_, user)| Arc::clone(user));
                // An account that has not changed keeps its version, so its cached statuses stay valid.
                let user = match expired.filter(|user| user.profile == profile && Arc::ptr_eq(&user.site, site)) {
                    Some(user) => user,
                    None => Arc::new(Account::new(profile, base, Arc::clone(site))?),
                };
                found.insert(key.0, Some(user));
            }
            for (name, user) in names.iter().filter_map(|name| Some((name, found.get(name)?.clone()?))) {
                self.remember((name.clone(), Arc::clone(base)), user);
            }
        }
        Ok(found)
    }

    pub(crate) fn is_warm(&self) -> bool {
        self.hits.load(Ordering::Relaxed) >= WARM_HITS
    }

    /// Takes the lowercase names and encoded profiles that have come with a page. Only those that differ are decoded.
    pub(crate) fn renew(
        &self,
        base: &Arc<str>,
        site: &Arc<SitePictures>,
        profiles: Vec<(String, Vec<u8>)>,
    ) -> ApiResult<()> {
        let now = Instant::now();
        for (name, encoded) in profiles {
            let key = (name, Arc::clone(base));
            let mut known = self.lock();
            let cached = known.get_mut(&key).filter(|(_, user)| Arc::ptr_eq(&user.site, site));
            if cached.as_ref().is_none_or(|(at, _)| now - *at >= TTL) {
                self.hits.store(0, Ordering::Relaxed);
            }
            match cached {
                Some((at, user)) if *user.encoded == encoded => *at = now,
                // The counts of a busy account change all the time, and each version needs its statuses rendered again.
                Some((at, _)) if now - *at < TTL / 2 => {}
                Some(_) | None => {
                    drop(known);
                    let profile: Profile = tagged::decode(&encoded).map_err(ApiError::internal)?;
                    let key = (profile.name.to_lowercase(), key.1);
                    self.remember(key, Arc::new(Account::new(profile, base, Arc::clone(site))?));
                }
            }
        }
        Ok(())
    }

    /// Whether [`Self::find`] would return this very version.
    pub(crate) fn is_current(&self, account: &AccountRef, base: &str, site: &Arc<SitePictures>, now: Instant) -> bool {
        let AccountRef(key, version) = account;
        *key.1 == *base
            && current(&self.lock(), key, site, now).is_some_and(|user| Arc::as_ptr(user) == version.as_ptr())
    }

    fn remember(&self, key: Key, user: Arc<Account>) {
        let mut known = self.lock();
        if known.len() >= ACCOUNTS_MAX {
            // Clearing it would also invalidate every cached status.
            let mut times: Vec<Instant> = known.values().map(|(at, _)| *at).collect();
            let (_, median, _) = times.select_nth_unstable(known.len() / 2);
            known.retain(|_, (at, _)| at > median);
        }
        known.insert(key, (Instant::now(), user));
    }

    /// Drops an account whose profile has changed.
    pub(crate) fn forget(&self, name: &str) {
        let name = name.to_lowercase();
        let all_urls = (name.clone(), Arc::default())..(name + "\0", Arc::default());
        self.lock().extract_if(all_urls, |_, _| true).for_each(drop);
    }
}
