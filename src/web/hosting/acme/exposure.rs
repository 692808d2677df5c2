//! Which keys a removed host knows. Every store holds them, and a host may be removed because it was stolen.

use gaggle_base::id::UserId;
use gaggle_client::ClientError;
use gaggle_client::v2::Client;
use gaggle_client::v2::acme::{Account, Certificate};
use gaggle_engine::hosts::Removal;

/// The account, and whether it is older than the removal of a host. Gateways must not answer challenges for such an account.
pub(super) async fn account(client: &Client, key: UserId) -> Result<Option<(Account, bool)>, ClientError> {
    let stored = client.records::<Account>().await?.into_iter().find(|stored| stored.key == key);
    let removals = client.records::<Removal>().await?;
    Ok(stored.map(|stored| (stored.value, removals.iter().any(|removal| removal.written > stored.written))))
}

/// The time of the last removal in seconds since 1970, if the account or the certificate with these keys is older.
pub(super) async fn since(client: &Client, account: UserId, certificate: UserId) -> Result<Option<u64>, ClientError> {
    let Some(removed) = client.records::<Removal>().await?.iter().map(|removal| removal.written).max() else {
        return Ok(None);
    };
    let is_exposed = client.records::<Account>().await?.iter().any(|one| one.key == account && one.written < removed)
        || client.records::<Certificate>().await?.iter().any(|one| one.key == certificate && one.written < removed);
    Ok(if is_exposed { Some(client.recent_date(removed).await.0 / 1_000_000) } else { None })
}
