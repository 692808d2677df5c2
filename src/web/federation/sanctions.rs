//! Suspends and silences the stored accounts of a domain as its rule says, and lifts that when the rule goes. An account
//! is also suspended for as long as its own server says so.
//!
//! Each is one cause of an ordinary sanction, so every read honours it. Nothing is deleted: a wrong block can be undone.

use super::site::Site;
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::UserId;
use gaggle_client::Barrier;
use gaggle_client::ClientError;
use gaggle_client::v2::federation_model::{RemoteAccount, SanctionState, Severity};
use gaggle_client::v2::remote::remote_id;
use gaggle_client::v2::sanction::{Source, Step};
use gaggle_client::v2::{Collection, Operation, Value, reads};
use gaggle_federation::Actor;

/// Applies the rules to all remote accounts.
pub(super) async fn apply_to_all(site: &Site) -> ApiResult<()> {
    let mut after = None;
    let mut may_be_unconfirmed = false;
    loop {
        let page = site.client.read(reads::federation::remote_accounts(after)).await?;
        for account in &page.items {
            apply(site, account).await?;
            may_be_unconfirmed |= account.unconfirmed.is_some()
                || (account.suspension == SanctionState::Off && is_blocked(site, account)?);
        }
        after = page.next;
        if after.is_none() {
            return if may_be_unconfirmed { confirm(site).await } else { Ok(()) };
        }
    }
}

/// Records which suspensions every host knows of. No later post has reached their servers, so no delete of one must wait
/// for the end of the block. If a host is down, the next pass tries again.
async fn confirm(site: &Site) -> ApiResult<()> {
    let mut after = None;
    loop {
        let page = site.client.read(reads::federation::remote_accounts(after)).await?;
        let confirmation = |account: &RemoteAccount| {
            let value = Value::of(&account.unconfirmed?);
            Some(Operation::set_account(Collection::KnownSuspension, format!("~{}", account.user), value))
        };
        let confirmations = Vec::from_iter(page.items.iter().filter_map(confirmation));
        // The second round brings what a host wrote before it knew, so that the confirmations get later timestamps.
        if !(confirmations.is_empty()
            || (site.passes(Barrier::EVERYWHERE).await? && site.passes(Barrier::EVERYWHERE).await?))
        {
            return Ok(());
        }
        site.client.write_in_batches(confirmations).await?;
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Applies the rules to an account that has just been stored.
pub(super) async fn apply_to_new(site: &Site, actor: &Actor, handle: String) -> ApiResult<()> {
    let uri = actor.id.to_string();
    let off = SanctionState::Off;
    let user = remote_id(&uri);
    let suspended_at_origin = actor.suspended.then_some(true);
    let account = RemoteAccount {
        user,
        uri,
        handle,
        suspension: off,
        silence: off,
        suspended_at_origin,
        unconfirmed: None,
        by_server: None,
    };
    apply(site, &account).await
}

/// Applies the rules to an account whose server has suspended it, or has lifted that.
pub(super) async fn apply_to_stored(site: &Site, user: UserId) -> ApiResult<()> {
    let Some(account) = site.client.read(reads::federation::remote_account(user)).await? else { return Ok(()) };
    apply(site, &account).await
}

/// Whether an account is suspended for no reason that this gateway knows. Sanctions and rules lag each other by seconds.
pub(super) async fn is_changing(site: &Site, user: UserId) -> ApiResult<bool> {
    let Some(account) = site.client.read(reads::federation::remote_account(user)).await? else { return Ok(false) };
    Ok(account.suspension != SanctionState::ByModerator
        && account.suspended_at_origin.is_none()
        && !is_blocked(site, &account)?)
}

fn is_blocked(site: &Site, account: &RemoteAccount) -> ApiResult<bool> {
    Ok(severities(site, account)?.contains(&Some(Severity::Suspend)))
}

/// What the rules say about an account's server and about its handle, which may have another domain.
fn severities(site: &Site, account: &RemoteAccount) -> ApiResult<[Option<Severity>; 2]> {
    let uri = account.uri.parse().map_err(ApiError::internal)?;
    let of_server = site.federation.severity(&site.rules, gaggle_federation::authority(&uri));
    let of_handle = account.handle.split_once('@').and_then(|(_, domain)| site.rules.of(domain));
    Ok([Some(of_server), of_handle.map(|rule| rule.severity)])
}

async fn apply(site: &Site, account: &RemoteAccount) -> ApiResult<()> {
    let severities = severities(site, account)?;
    let is = |severity| severities.contains(&Some(severity));
    let has = |collection| account.by_server.as_ref().is_some_and(|all| all.contains(&collection));
    let blocked = |severity| is(severity).then_some(Source::Block);
    let by_origin = account.suspended_at_origin.map(|_| Source::Origin);
    let sanctions = [
        (Collection::Suspend, account.suspension, blocked(Severity::Suspend).or(by_origin)),
        (Collection::Silence, account.silence, blocked(Severity::Silence)),
    ];
    for (collection, state, wanted) in sanctions {
        let (step, value) = match (wanted, has(collection)) {
            (Some(source), _) if state == SanctionState::Off => (Step::Impose(source), Value::On),
            (Some(Source::Block), false) => (Step::Impose(Source::Block), Value::On),
            (None, true) => (Step::Unblock, Value::Off),
            (_, _) => continue,
        };
        let id = step.request_id(&site.client.new_request_id());
        match site.client.write(Operation::set_account(collection, format!("~{}", account.user), value)).id(id).await {
            Err(ClientError::Refused(error)) if error.code.is_no_change() => {}
            written => drop(written?),
        }
    }
    Ok(())
}
