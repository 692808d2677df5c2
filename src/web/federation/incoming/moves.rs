//! Carries local users' follows, lists, blocks, mutes and notes over to an account's successor.

use url::Url;

use crate::error::{ApiError, ApiResult};
use crate::federation::accounts;
use crate::federation::fetch::Fetcher;
use crate::federation::site::{Site, unless_permanent};
use gaggle_base::id::UserId;
use gaggle_client::v2::federation_model::AccountState;
use gaggle_client::v2::reads;

/// An account with its current aliases. A remote one is fetched again, because its user may have just added one.
pub async fn current_state(site: &Site, user: UserId) -> ApiResult<AccountState> {
    let state = site.client.account_state(user).await?.ok_or_else(ApiError::not_found)?;
    let Some(actor) = &state.actor else { return Ok(state) };
    with_aliases(&mut Fetcher::new(site), &actor.uri.parse().map_err(ApiError::internal)?).await
}

/// Fetches an account. It has the aliases of that document and of a recent `Update`, because either may be the newer one.
pub(crate) async fn with_aliases(fetcher: &mut Fetcher<'_>, uri: &Url) -> ApiResult<AccountState> {
    let actor = accounts::fetch(fetcher, uri).await?;
    let mut state = accounts::store(fetcher, &actor, accounts::Source::Fetch).await?.state;
    state.migration.aliases.extend(actor.also_known_as.iter().map(Url::to_string));
    Ok(state)
}

/// A retry continues where an attempt has ended. A follower whom the new account blocks stays.
pub async fn carry_over(site: &Site, old: UserId, new: UserId) -> ApiResult<()> {
    let mut after = None;
    loop {
        let page = site.client.read(reads::federation::carry_over(old, new, after)).await?;
        for (user, ops) in page.items {
            unless_permanent(site.client.as_account(user).write_in_batches(ops).await.map_err(ApiError::from))?;
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}
