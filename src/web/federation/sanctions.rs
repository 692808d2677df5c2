//! Suspends and silences the stored accounts of a domain as its rule says, and lifts that when the rule goes.
//!
//! These are ordinary sanctions, so every read already honours them. Nothing is deleted: a wrong block can be undone.

use super::site::Site;
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::UserId;
use gaggle_client::ClientError;
use gaggle_client::v2::federation_model::{DOMAIN_SANCTION, RemoteAccount, SanctionState, Severity};
use gaggle_client::v2::remote::RemoteActor;
use gaggle_client::v2::{Collection, Operation, Value, reads};

/// Applies the rules to all remote accounts.
pub(super) async fn apply_to_all(site: &Site) -> ApiResult<()> {
    let mut after = None;
    loop {
        let page = site.client.read(reads::federation::remote_accounts(after)).await?;
        for account in &page.items {
            apply(site, account).await?;
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Applies the rules to an account that has just been stored.
pub(super) async fn apply_to_new(site: &Site, actor: &RemoteActor, user: UserId) -> ApiResult<()> {
    let (uri, handle) = (actor.uri.clone(), actor.handle.clone());
    apply(
        site,
        &RemoteAccount {
            user,
            uri,
            handle,
            suspension: SanctionState::Off,
            silence: SanctionState::Off,
            suspended_at_origin: None,
        },
    )
    .await
}

async fn apply(site: &Site, account: &RemoteAccount) -> ApiResult<()> {
    let uri = account.uri.parse().map_err(ApiError::internal)?;
    let of_server = site.federation.severity(&site.rules, gaggle_federation::authority(&uri));
    // A handle may have another domain than its server.
    let of_handle =
        account.handle.split_once('@').and_then(|(_, domain)| site.rules.of(domain)).map(|rule| rule.severity);
    let is = |severity| of_server == severity || of_handle == Some(severity);
    let sanctions = [
        (Collection::Suspend, account.suspension, is(Severity::Suspend)),
        (Collection::Silence, account.silence, is(Severity::Silence)),
    ];
    for (collection, state, is_wanted) in sanctions {
        let value = match (state, is_wanted) {
            (SanctionState::Off, true) => Value::On,
            (SanctionState::ByDomain, false) => Value::Off,
            (SanctionState::Off | SanctionState::ByDomain | SanctionState::ByModerator, _) => continue,
        };
        let id = format!("{DOMAIN_SANCTION}{}", site.client.new_request_id()).parse().map_err(ApiError::internal)?;
        match site.client.write(Operation::set_account(collection, format!("~{}", account.user), value)).id(id).await {
            Err(ClientError::Refused(error)) if error.code.is_no_change() => {}
            written => drop(written?),
        }
    }
    Ok(())
}
