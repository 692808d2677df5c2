//! Sign-ups that await approval. Until then there is no account, so an applicant can neither read nor be seen.

use std::time::Duration;

use crate::error::{ApiError, ApiResult};
use crate::ids;
use crate::oauth::mail;
use crate::server::state::Gateway;
use crate::token::typed_code;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::topology::Registration;
use gaggle_client::v2::access::SignUp;
use gaggle_client::v2::{Collection, Operation, RecordKey, Stored, Value};
use gaggle_client::{AckLevel, ClientError, ErrorCode};

/// How long the invite is valid with which a gateway registers an approved account.
const INVITE_LIFETIME: Duration = Duration::from_secs(600);

/// Whether a sign-up without an invite awaits approval.
pub(crate) async fn is_approval_required(gateway: &Gateway) -> ApiResult<bool> {
    Ok(gateway.topology.registration != Registration::Closed && gateway.client().is_approval_required().await?)
}

/// All sign-ups that await approval, the oldest first.
pub(crate) async fn list(gateway: &Gateway) -> ApiResult<Vec<Stored<SignUp>>> {
    let mut all = match gateway.client().records::<SignUp>().await {
        Err(ClientError::Refused(error)) if error.code == ErrorCode::NeedsUpgrade => Vec::new(),
        all => all?,
    };
    all.sort_by_key(|sign_up| sign_up.written);
    Ok(all)
}

/// Rejects a sign-up whose name is not available, or for which the queue has no place.
pub(super) async fn check(gateway: &Gateway, sign_up: &SignUp) -> ApiResult<()> {
    let (name, mut others) = (&sign_up.name, list(gateway).await?);
    others.retain(|other| other.value.key != sign_up.key);
    let is_wanted = others.iter().any(|other| other.value.name.folded() == name.folded());
    let is_reserved = name.is_reserved_in(&gateway.topology.cluster) || name.as_str().starts_with('-');
    // Unlike profiles, relationships include suspended and deleted accounts.
    let owners = gateway.client().relationships(vec![name.to_string()]).await?;
    if is_wanted || is_reserved || !owners.is_empty() {
        return Err(ApiError::invalid(format!("Username {name} is not available")));
    }
    if others.len() >= limits::SIGN_UPS_MAX {
        return Err(ApiError::unprocessable("Too many sign-ups await approval. Try again in a few days"));
    }
    Ok(())
}

/// A sign-up that awaits approval, by its id in the API.
pub(crate) async fn find(gateway: &Gateway, id: &str) -> ApiResult<Stored<SignUp>> {
    list(gateway).await?.into_iter().find(|sign_up| ids::of_user(sign_up.key) == id).ok_or_else(ApiError::not_found)
}

/// Creates the account of a sign-up. After a failure it can be repeated.
pub(crate) async fn approve(gateway: &Gateway, base: &str, sign_up: &Stored<SignUp>) -> ApiResult<()> {
    let (SignUp { key, name, email, device, .. }, operator) = (sign_up.value.clone(), gateway.client());
    let code = typed_code()?;
    operator.write(Operation::invite(&code, operator.time_in(INVITE_LIFETIME)).map_err(ApiError::internal)?).await?;
    let client = operator.on_behalf_of(key);
    client.write(Operation::register_with(name, Some(code.parse().map_err(ApiError::internal)?))).await?;
    if let Ok(device) = device.parse() {
        client.write(Operation::name_device(sign_up.key, device)).await?;
    }
    if let Some(address) = email.filter(|_| gateway.settings.email.is_some()) {
        mail::set_address(gateway, base, &client, address).await?;
    }
    remove(gateway, sign_up.key).await
}

/// Discards a sign-up and its password. Its name is free again.
pub(crate) async fn reject(gateway: &Gateway, sign_up: &Stored<SignUp>) -> ApiResult<()> {
    // An interrupted approval may have created the account.
    if gateway.client().relationships(vec![format!("~{}", sign_up.key)]).await?.is_empty() {
        let applicant = gateway.client().on_behalf_of(sign_up.value.key);
        applicant.write_unless(ErrorCode::NotJoined, Operation::set_own(Collection::Password, Value::Off)).await?;
    }
    remove(gateway, sign_up.key).await
}

async fn remove(gateway: &Gateway, user: UserId) -> ApiResult<()> {
    let op = Operation::set(Collection::SignUp, RecordKey::Id(user), Value::Off);
    gateway.client().write(op).ack(AckLevel::All).await?;
    Ok(())
}
