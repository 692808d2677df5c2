//! The gateway's defences against sign-up abuse: blocked addresses, and the setting `people.confirm_email`.

use std::collections::BTreeSet;
use std::iter::successors;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use data_encoding::HEXLOWER;
use ring::digest;

use crate::error::{ApiError, ApiResult};
use crate::server::caller::Visitor;
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::convert::address_spellings;
use gaggle_base::id::UserId;
use gaggle_base::time::{DAY, micros};
use gaggle_client::ClientError;
use gaggle_client::v2::sign_up_guards::{AddressHolder, EmailBlock, IpSeverity};
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, operator_id, reads};
use gaggle_federation::discovery::parse_domain;

/// The pause between two reads of the blocks of IP addresses.
const RELOAD_PAUSE: Duration = Duration::from_secs(5);
/// How long an unconfirmed address is reserved. Anybody can enter another's address, so that must end.
const RESERVATION: Duration = DAY;

/// Whether new accounts must confirm an address. Without e-mail they could not.
pub fn requires_confirmation(gateway: &Gateway) -> bool {
    gateway.settings.confirms_email && gateway.settings.email.is_some()
}

/// Tells the cluster the setting once, and keeps the blocks of IP addresses current.
#[derive(Default)]
pub(crate) struct Defences {
    is_published: bool,
}

impl Worker for Defences {
    const TASK: &str = "update its rules for sign-ups";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        gateway.ip_blocks.reload(&gateway.client()).await?;
        if !self.is_published {
            publish_setting(gateway).await?;
            self.is_published = true;
            if gateway.settings.confirms_email && !requires_confirmation(gateway) {
                tracing::warn!("people.confirm_email has no effect until email.from and email.smtp are set");
            }
        }
        Ok(RELOAD_PAUSE)
    }

    fn retry_pause(&self) -> Duration {
        RELOAD_PAUSE
    }
}

/// Makes the record that admission reads follow the setting.
async fn publish_setting(gateway: &Gateway) -> Result<(), ClientError> {
    let client = gateway.client();
    let wanted = if requires_confirmation(gateway) { Value::On } else { Value::Off };
    if client.account_record(operator_id(), Collection::ConfirmEmail, RecordKey::Own).await? != wanted {
        client.write_all(vec![Operation::set_own(Collection::ConfirmEmail, wanted)]).await?;
    }
    Ok(())
}

/// Rejects a sign-up because of its IP address or its e-mail address. `user` is the id that its account would have.
pub(super) async fn check_sign_up(visitor: &Visitor, user: UserId, email: Option<&str>) -> ApiResult<()> {
    let gateway = &visitor.gateway;
    if gateway.ip_blocks.has(visitor.ip, IpSeverity::SignUpBlock) {
        return Err(ApiError::new(StatusCode::FORBIDDEN, "This server accepts no sign-ups from your IP address"));
    }
    if requires_confirmation(gateway) {
        email.ok_or_else(|| ApiError::invalid("E-mail address is required"))?;
        publish_setting(gateway).await?;
    }
    let Some(address) = email.map(str::trim) else { return Ok(()) };
    check_not_blocked(gateway, address).await?;
    check_unused(gateway, user, address, RESERVATION).await
}

/// Rejects an address that an account wants to enter or confirm. An unconfirmed claim of another account does not count.
pub async fn check_address(gateway: &Gateway, user: UserId, address: &str) -> ApiResult<()> {
    check_not_blocked(gateway, address).await?;
    check_unused(gateway, user, address, Duration::ZERO).await
}

async fn check_not_blocked(gateway: &Gateway, address: &str) -> ApiResult<()> {
    let client = gateway.client();
    for block in covering(address) {
        if client.account_record(operator_id(), Collection::EmailBlock, RecordKey::Id(block.key())).await? != Value::Off
        {
            return Err(ApiError::invalid("E-mail address is blocked on this server"));
        }
    }
    Ok(())
}

/// Where confirmation is required, an address serves one account. Otherwise one mailbox would confirm any number.
async fn check_unused(gateway: &Gateway, user: UserId, address: &str, reservation: Duration) -> ApiResult<()> {
    if !requires_confirmation(gateway) {
        return Ok(());
    }
    let client = gateway.client();
    let holders = client.read(reads::sign_up_guards::holders(address)).await?;
    let now = client.cluster_time();
    let holds = |one: &AddressHolder| one.is_confirmed || now.0.saturating_sub(one.since.0) < micros(reservation);
    if holders.iter().any(|one| one.user != user && holds(one)) { Err(address_in_use()) } else { Ok(()) }
}

pub(super) fn address_in_use() -> ApiError {
    ApiError::invalid("E-mail address is already in use")
}

/// The blocks that would apply to an address.
fn covering(address: &str) -> Vec<EmailBlock> {
    let domain = address.rsplit_once('@').and_then(|(_, domain)| parse_domain(domain));
    let parents = successors(domain.as_deref(), |name| Some(name.split_once('.')?.1));
    let domains = parents.map(|name| EmailBlock::Domain(name.to_owned()));
    let spellings = address_spellings(address).into_iter().chain([address.to_owned()]);
    let hashes = BTreeSet::from_iter(spellings.map(|spelling| canonical_hash(&spelling)));
    domains.chain(hashes.into_iter().map(EmailBlock::Canonical)).collect()
}

/// The hash that all spellings of an address share, as in Mastodon: case, dots and a `+tag` before the `@` do not count.
pub fn canonical_hash(address: &str) -> String {
    let address = address.trim().to_lowercase();
    let (name, domain) = address.rsplit_once('@').unwrap_or((&address, ""));
    let name = name.split_once('+').map_or(name, |(name, _)| name).replace('.', "");
    HEXLOWER.encode(digest::digest(&digest::SHA256, format!("{name}@{domain}").as_bytes()).as_ref())
}

/// Stores the IP address of a sign-up, together with `more`. The sign-up has succeeded, so a failure is only logged.
pub(super) async fn note_sign_up(visitor: &Visitor, user: UserId, more: Option<Operation>) {
    let client = visitor.gateway.client();
    let mut ops = vec![Operation::set(Collection::SignUpAddress, RecordKey::Id(user), Value::of(&visitor.ip))];
    ops.extend(more);
    if let Err(error) = client.write_all(ops).await {
        tracing::warn!(%error, "cannot store the IP address of a sign-up");
    }
}
