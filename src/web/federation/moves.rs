//! Moves the local followers of an account to its successor.

use super::accounts;
use super::fetch::Fetcher;
use super::site::{Site, unless_permanent};
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::UserId;
use gaggle_client::v2::federation_model::AccountState;
use gaggle_client::v2::{Client, Collection, Operation, Query, Related};

/// The followers that one query returns.
const PAGE: u32 = 100;

/// An account with its current aliases. A remote one is fetched again, because its user may have just added one.
pub async fn current_state(site: &Site, user: UserId) -> ApiResult<AccountState> {
    let state = site.client.account_state(user).await?.ok_or_else(ApiError::not_found)?;
    let Some(actor) = &state.actor else { return Ok(state) };
    Ok(accounts::refresh(&mut Fetcher::new(site), &actor.uri.parse().map_err(ApiError::internal)?).await?.state)
}

/// `reader` acts as the old account, which sees all its followers. A follower whom the new account blocks stays.
pub async fn local_followers(site: &Site, reader: &Client, old: UserId, new: UserId) -> ApiResult<()> {
    let (followers, mut before) = (Related::To(format!("~{old}"), Collection::Follow), None);
    loop {
        let page = reader.profiles(Query::new_related(followers.clone(), before, PAGE)).await?;
        let Some(last) = page.last() else { return Ok(()) };
        before = Some(last.user);
        for follower in page.iter().filter(|follower| follower.remote.is_none() && follower.user != new) {
            let ops = vec![Operation::follow(format!("~{new}")), Operation::unfollow(format!("~{old}"))];
            unless_permanent(site.client.as_account(follower.user).write_all(ops).await.map_err(ApiError::from))?;
        }
    }
}
