//! Applies each [deferred] activity once its target has arrived, no host can have that, or it has waited too long.

use std::sync::Arc;
use std::time::Duration;

use super::activities::{self, Knowledge};
use super::fetch::Fetcher;
use super::site::{Site, known_elsewhere, unless_permanent};
use super::{accounts, deferred, inbox, unknown};
use crate::error::ApiResult;
use crate::server::state::Gateway;
use gaggle_base::limits;
use gaggle_client::LocalStatus;
use gaggle_federation::Document;

/// The pause before each pass.
const PAUSE: Duration = Duration::from_secs(10);

/// One pause and one pass. An activity that fails delays no other.
pub(super) async fn pass(gateway: &Arc<Gateway>) -> ApiResult<()> {
    tokio::time::sleep(PAUSE).await;
    let site = Site::required(gateway).await?;
    let waiting = deferred::all(&site).await?;
    let is_complete = waiting.is_empty() || site.hosts_catch_up().await?;
    let cutoff = LocalStatus::get().expiry_time().await.cutoff(limits::DEFERRED_WAIT);
    for one in waiting {
        let is_overdue = one.arrived.wall() < cutoff;
        let knowledge = if is_complete || is_overdue { Knowledge::Complete } else { Knowledge::Partial };
        let is_done = match &one.body {
            Some(body) => unless_permanent(Box::pin(apply(&site, body, knowledge)).await).is_ok(),
            None => false,
        };
        if is_done || is_overdue {
            one.remove(&site).await?;
        }
    }
    Ok(())
}

/// Blocks and suspensions count as they are now.
async fn apply(site: &Site, body: &[u8], knowledge: Knowledge) -> ApiResult<()> {
    let Ok(Document::Activity(activity)) = gaggle_federation::parse(body) else { return Ok(()) };
    let Some(sender) = accounts::stored(site, activity.actor.as_str()).await? else { return Ok(()) };
    if !inbox::is_retraction(&activity) {
        site.check(&activity.actor)?;
    }
    if inbox::is_ignored(site, &sender, &activity).await? {
        return Ok(());
    }
    if knowledge != Knowledge::Complete && unknown::lacks_target(site, &sender, &activity).await? {
        return Err(known_elsewhere("post or account"));
    }
    activities::apply(&mut Fetcher::new(site), &sender, &activity, knowledge).await.map(drop)
}
