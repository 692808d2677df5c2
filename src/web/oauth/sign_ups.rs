//! Sign-ups that await approval. Until then there is no account, so an applicant can neither read nor be seen.

use std::time::Duration;

use crate::error::{ApiError, ApiResult};
use crate::ids;
use crate::oauth::{mail, sign_up_guards};
use crate::server::caller::Caller;
use crate::server::staff::{Event, Staff};
use crate::server::state::Gateway;
use crate::token::typed_code;
use gaggle_base::convert::is_same_address;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::topology::Registration;
use gaggle_client::v2::access::SignUp;
use gaggle_client::v2::{Action, Collection, Operation, RecordKey, Stored, Value, reads};
use gaggle_client::{AckLevel, ErrorCode};

/// How long the invite is valid with which a gateway registers an approved account.
const INVITE_LIFETIME: Duration = Duration::from_secs(600);

/// Whether a sign-up without an invite awaits approval.
pub async fn is_approval_required(gateway: &Gateway) -> ApiResult<bool> {
    Ok(gateway.registration() != Registration::Closed
        && gateway.client().read(reads::auth::is_approval_required()).await?)
}

/// All sign-ups that await approval, the oldest first.
pub async fn list(gateway: &Gateway) -> ApiResult<Vec<Stored<SignUp>>> {
    let mut all = gateway.client().records::<SignUp>().await?;
    all.sort_by_key(|sign_up| sign_up.written);
    Ok(all)
}

/// Rejects a sign-up whose name is not available, or for which the queue has no place.
pub(super) async fn check(gateway: &Gateway, sign_up: &SignUp) -> ApiResult<()> {
    let name = &sign_up.name;
    let mut others = list(gateway).await?;
    others.retain(|other| other.value.key != sign_up.key);
    let is_wanted = others.iter().any(|other| other.value.name.folded() == name.folded());
    let is_reserved = name.is_reserved_in(&gateway.topology.cluster) || name.as_str().starts_with('-');
    // Unlike profiles, relationships include suspended and deleted accounts.
    let owners = gateway.client().relationships(vec![name.to_string()]).await?;
    if is_wanted || is_reserved || !owners.is_empty() {
        return Err(ApiError::invalid(format!("Username {name} is not available")));
    }
    let shares_address = |other: &Stored<SignUp>| {
        other.value.email.as_ref().zip(sign_up.email.as_ref()).is_some_and(|(one, own)| is_same_address(one, own))
    };
    if sign_up_guards::requires_confirmation(gateway) && others.iter().any(shares_address) {
        return Err(sign_up_guards::address_in_use());
    }
    if others.len() >= limits::SIGN_UPS_MAX {
        return Err(ApiError::unprocessable("Too many sign-ups await approval. Try again in a few days"));
    }
    Ok(())
}

/// A sign-up that awaits approval, by its id in the API.
pub async fn find(gateway: &Gateway, id: &str) -> ApiResult<Stored<SignUp>> {
    list(gateway).await?.into_iter().find(|sign_up| ids::of_user(sign_up.key) == id).ok_or_else(ApiError::not_found)
}

/// Creates the account of a sign-up. After a failure it can be repeated.
pub async fn approve(staff: &Staff, sign_up: &Stored<SignUp>) -> ApiResult<()> {
    let SignUp { key, name, email, device, .. } = sign_up.value.clone();
    let operator = staff.operator();
    let Caller { gateway, base, .. } = &staff.caller;
    let owners = operator.relationships(vec![name.to_string()]).await?;
    if owners.iter().any(|owner| owner.user != sign_up.key) {
        return Err(ApiError::invalid(format!("Username {name} is not available")));
    }
    let code = typed_code()?;
    let invite = Operation::invite(&code, operator.time_in(INVITE_LIFETIME)).map_err(ApiError::internal)?;
    // The registration is the applicant's write. The audit event comes before it, so that no account is admitted unlogged.
    staff.act(Event::new("approve_account").account(sign_up.key), invite).await?;
    let client = operator.on_behalf_of(key);
    client.write(Operation::register_with(name, Some(code.parse().map_err(ApiError::internal)?))).await?;
    let ops = Vec::from_iter(device.parse().ok().map(|device| Operation::name_device(sign_up.key, device)));
    match email.filter(|_| gateway.settings.email.is_some()) {
        Some(address) => mail::set_address(gateway, base, &client, address, ops).await?,
        None => client.write_in_batches(ops).await?,
    }
    operator.write(removal(sign_up.key)).ack(AckLevel::All).await?;
    Ok(())
}

/// Discards a sign-up and its password. Its name is free again.
pub async fn reject(staff: &Staff, sign_up: &Stored<SignUp>) -> ApiResult<()> {
    let operator = staff.operator();
    // An interrupted approval may have created the account.
    if operator.relationships(vec![format!("~{}", sign_up.key)]).await?.is_empty() {
        let applicant = operator.on_behalf_of(sign_up.value.key);
        applicant.write_unless(ErrorCode::NotJoined, Operation::set_own(Collection::Password, Value::Off)).await?;
    }
    let event = Event { by: Some(staff.user), ..Event::new("reject_account").detail(sign_up.value.name.as_str()) };
    let action = Action::Moderate(vec![event], vec![removal(sign_up.key)]);
    staff.delegate().perform_as(operator.new_request_id(), action, Some(AckLevel::All)).await?;
    Ok(())
}

fn removal(user: UserId) -> Operation {
    Operation::set(Collection::SignUp, RecordKey::Id(user), Value::Off)
}
