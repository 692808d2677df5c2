//! Logins with the password and the recovery codes of a former server, which has stored them as bcrypt hashes.
//!
//! The cluster never accepts such a hash as a proof, because old backups contain it. A gateway checks what the user has typed,
//! and then goes on as for any other account.

use crate::error::{ApiError, ApiResult};
use crate::server::caller::Visitor;
use crate::server::quotas::rate_limits::Principal;
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::access::Totp;
use gaggle_client::v2::former::{REHASH, former_key, is_bcrypt};
use gaggle_client::v2::{Collection, Dated, DatedWrite, Operation, RecordKey};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_protocol::model::requests::credentials::derived_id;

/// The digits of a code from an authenticator app.
const APP_CODE_DIGITS: usize = 6;

fn user_named(gateway: &Gateway, name: &str) -> Option<UserId> {
    gateway.former.finished()?.users.get(&name.to_ascii_lowercase()).copied()
}

/// Replaces an account's former hash by the usual one, if it is that of this password.
pub async fn rehash(gateway: &Gateway, principal: Principal, name: &str, password: &str) -> ApiResult<()> {
    let Some((user, account)) = user_named(gateway, name).and_then(|user| Some((user, crate::former::account(user)?)))
    else {
        return Ok(());
    };
    let stored = gateway.client().dated_account_record(user, Collection::Password, RecordKey::Own).await?;
    let Some((written, Some(hash))) = stored.map(|(written, value)| (written, value.into_text())) else {
        return Ok(());
    };
    if !is_bcrypt(hash.as_str())
        || gateway.passwords.find_bcrypt(principal, password, vec![hash.into()]).await?.is_none()
    {
        return Ok(());
    }

    let proof = gateway.passwords.proof(principal, name, password).await?;
    let Operation::Record(record) = Operation::set_password(proof.as_str()).map_err(ApiError::internal)? else {
        return Ok(());
    };
    // With this date it loses to a new password and to a lockout, also to one that only another host has so far.
    let at = Hlc::at(Wall(written.wall().0 + 1));
    let op = Operation::Dated(Dated::from_parts(at, DatedWrite::Record(record)).into());
    match gateway.client().on_behalf_of(former_key(&account.uri)).import(derived_id(REHASH, user), op).await {
        Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::BadRequest | ErrorCode::IdReused) => Ok(()),
        result => Ok(result.map(drop)?),
    }
}

/// The recovery code that one of the former server's stands for. The cluster accepts that once.
pub(super) async fn recovery_code(visitor: &Visitor, name: &str, typed: &str) -> ApiResult<Option<String>> {
    let Visitor { gateway, addr, .. } = visitor;
    let typed = typed.trim();
    let Some(user) = user_named(gateway, name).filter(|_| typed.replace(' ', "").len() > APP_CODE_DIGITS) else {
        return Ok(None);
    };
    let totp = gateway.client().account_record(user, Collection::Totp, RecordKey::Own).await?.get::<Totp>();
    let Some((hashes, totp)) = totp.and_then(|totp| Some((totp.former_codes.clone()?, totp))) else { return Ok(None) };

    let index = gateway.passwords.find_bcrypt(Principal::Address(*addr), typed, hashes).await?;
    Ok(index.and_then(|index| totp.recovery_codes().nth(index)))
}
