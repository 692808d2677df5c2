//! Verifies the links in profile fields: a page that links back with `rel="me"` belongs to the same person.

use std::sync::Arc;

use futures_util::future::join_all;
use url::Url;

use super::site::Site;
use crate::entities::account::{field_links, page_url};
use crate::error::ApiResult;
use crate::outbound::{PAGE_BYTES_MAX, is_reserved};
use crate::server::federation::Work;
use crate::server::state::Gateway;
use gaggle_client::v2::remote::VerifiedLink;
use gaggle_client::v2::{Collection, Operation, Profile, Value};
use gaggle_federation::{authority, html, http_url};
use gaggle_net::tasks::spawn_blocking;

/// The links of one profile that are checked.
const LINKS_MAX: usize = 8;

/// Checks the links of a local profile in the background, after its user has saved it.
pub fn verify_local(gateway: &Arc<Gateway>, profile: Profile) {
    let Some(site) = Site::of(gateway).filter(|_| !field_links(&profile).is_empty()) else { return };
    if site.federation.take(Work::Refresh, &profile.name).is_err() {
        return;
    }
    gateway.tasks.spawn(async move {
        if let Err(error) = store(&site, profile).await {
            tracing::debug!(error = error.message(), "cannot store the verified links of a profile");
        }
    });
}

async fn store(site: &Site, profile: Profile) -> ApiResult<()> {
    let own = [page_url(&profile, site.base()), site.account_uri(profile.user)];
    let before = profile.verified_links.as_deref().unwrap_or_default();
    let links = verified(site, field_links(&profile), &own, before).await;
    if links != before {
        site.client
            .write_all(vec![Operation::set_account(
                Collection::VerifiedLinks,
                format!("~{}", profile.user),
                Value::of(&links),
            )])
            .await?;
        site.gateway.forget(&profile.name);
    }
    Ok(())
}

/// The links whose pages link back to one of an account's `own` URLs. A page that is unreachable keeps its state.
pub(super) async fn verified(
    site: &Site,
    links: Vec<String>,
    own: &[String],
    before: &[VerifiedLink],
) -> Vec<VerifiedLink> {
    let checks = links.into_iter().take(LINKS_MAX).map(|link| async move {
        let since = before.iter().find(|(known, _)| *known == link).map(|(_, since)| *since);
        let Some(back) = links_back(site, &http_url(&link)?).await else { return Some((link, since?)) };
        let is_own = |target: &String| own.iter().any(|url| url.eq_ignore_ascii_case(target.trim_end_matches('/')));
        back.iter().any(is_own).then(|| (link, since.unwrap_or(site.now())))
    });
    join_all(Vec::from_iter(checks)).await.into_iter().flatten().collect()
}

/// The targets of a page's `rel="me"` links; `None` if it cannot be read now.
async fn links_back(site: &Site, url: &Url) -> Option<Vec<String>> {
    site.check(url).ok().filter(|()| site.gateway.has_link_previews && !is_reserved(url))?;
    site.federation.take(Work::BackgroundFetch, authority(url)).ok()?;
    let _slot = site.federation.background_fetches.acquire().await;
    let page =
        site.gateway.outbound.get(url, "text/html", PAGE_BYTES_MAX).await.ok().filter(|page| !page.is_transient())?;
    // An open redirect must not lend its domain to another.
    let domain = |url| authority(url).trim_start_matches("www.");
    if !page.status.is_success() || domain(&page.url) != domain(url) {
        return Some(Vec::new());
    }
    spawn_blocking(move || html::related(&String::from_utf8_lossy(&page.body), "me", "href")).await.ok()
}
