//! Applies the `Update` of a remote account, which may be the retry of one that a later change has overtaken.
//!
//! One that is older than the stored version changes nothing, and a recent one is believed. Any other has no date or has
//! taken long, so a fetch must confirm it. That may come from a [cache](fetch_may_predate), and is then repeated.

use std::sync::Arc;

use crate::error::ApiResult;
use crate::federation::accounts::{self, Source};
use crate::federation::fetch::{Bounds, Fetcher};
use crate::federation::site::{Site, is_transient, unless_permanent};
use crate::retry::Retry;
use crate::server::state::Gateway;
use gaggle_base::capability;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::remote::{fetch_may_predate, remote_id};
use gaggle_federation::{Activity, Actor};
use gaggle_protocol::model::job::{Job, Task};

/// When its server has changed the account. Mastodon says so only in the id of the activity, in seconds.
fn date(activity: &Activity, actor: &Actor, now: Wall) -> Option<Wall> {
    let of_id = || {
        let seconds: u64 = activity.id.as_ref()?.fragment()?.strip_prefix("updates/")?.parse().ok()?;
        seconds.checked_mul(1_000_000)
    };
    accounts::plausible(actor.updated.or(activity.published).or_else(of_id), now)
}

/// Applies an `Update` that embeds its own actor.
pub(crate) async fn apply(fetcher: &mut Fetcher<'_>, activity: &Activity, actor: &Actor) -> ApiResult<()> {
    let site = fetcher.site;
    let date = date(activity, actor, site.now());
    let known = accounts::stored(site, actor.id.as_str()).await?.map(|account| account.profile()).unwrap_or_default();
    // Only the time of its delivery says that a version without a date is the newer one. Dates have whole seconds.
    let second = |time: Option<Wall>| time.map(|time| time.0 / 1_000_000);
    let may_be_older = known.updated.is_none() && second(date) < second(known.delivered);
    let is_recent = !may_be_older && date.is_some_and(|date| fetch_may_predate(date, site.now()));
    // Until the cluster is upgraded, there is no job that could bring the change later.
    if !is_recent && site.client.supports(capability::LATE_UPDATES).await? {
        match accounts::fetch(fetcher, &actor.id).await {
            Ok(served) if *served == *actor => {}
            Ok(served) => {
                accounts::store(fetcher, &served, Source::Fetch).await?;
                return fetch_later(site, actor).await;
            }
            Err(error) if error.is_gone() => return Ok(()),
            Err(error) if is_transient(&error) => return fetch_later(site, actor).await,
            // Its server will never show the account to this site, so nothing better is known.
            Err(_) => {}
        }
    }
    accounts::store(fetcher, actor, Source::Update(date)).await.map(drop)
}

async fn fetch_later(site: &Site, actor: &Actor) -> ApiResult<()> {
    let due = site.caches_expire();
    Ok(site.client.enqueue_job(&Job::new(Task::RefetchAccount(remote_id(actor.id.as_str()), due), due)).await?)
}

/// One attempt of that job.
pub(crate) async fn refetch(gateway: &Arc<Gateway>, user: UserId) -> Result<(), Retry> {
    let Some(site) = &Site::when_ready(gateway).await else { return Ok(()) };
    let Some(uri) = site.client.uri_of(Object::Account(user)).await? else { return Ok(()) };
    let Some(account) = accounts::stored(site, &uri).await?.filter(|account| !account.state.is_deleted) else {
        return Ok(());
    };
    if account.is_newer_than_caches(site.now()) {
        return Err(Retry { not_before: site.caches_expire(), ..Retry::of("another update has arrived meanwhile") });
    }
    if let Ok(uri) = uri.parse() {
        unless_permanent(accounts::refresh(&mut Fetcher::within(site, Bounds::SINGLE), &uri).await)?;
    }
    Ok(())
}
