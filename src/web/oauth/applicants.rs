//! Tells an applicant who tries to log in how the sign-up stands. Only the right password reveals that.

use crate::error::{ApiError, ApiResult};
use crate::oauth::error::oauth_error;
use crate::oauth::sign_ups;
use crate::server::caller::Visitor;
use crate::server::quotas::rate_limits::Principal;
use crate::server::unknown_tokens::{DECLINED, PENDING};
use gaggle_base::convert::address_spellings;
use gaggle_base::id::UserId;
use gaggle_client::v2::access::SignUp;
use gaggle_client::v2::sign_up_guards::{Applicant, Decision};
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, key_of, operator_id, reads};
use gaggle_protocol::model::requests::credentials::code_key;

fn key<A>(name: &str) -> RecordKey<A> {
    RecordKey::Id(key_of(name.to_ascii_lowercase()))
}

/// The write that lets a login recognise an applicant, given the stretched password.
pub(super) fn remember(sign_up: &SignUp, proof: &str) -> Operation {
    let applicant = Applicant { user: UserId::of(&sign_up.key), password: code_key(proof) };
    Operation::set(Collection::Applicant, key(sign_up.name.as_str()), Value::of(&applicant))
}

fn pending() -> ApiError {
    oauth_error("invalid_grant", PENDING).with_reason("sign_up_pending")
}

/// Fails if a name and a stretched password are those of a recent applicant who has no account.
pub(super) async fn check_recent(visitor: &Visitor, name: &str, proof: &str) -> ApiResult<()> {
    let client = visitor.gateway.client();
    let stored = client.account_record(operator_id(), Collection::Applicant, key(name)).await?.get::<Applicant>();
    let Some(applicant) = stored.filter(|applicant| applicant.password == code_key(proof)) else { return Ok(()) };
    match client.read(reads::sign_up_guards::decision(applicant.user)).await? {
        Some(Decision::Pending) => Err(pending()),
        Some(Decision::Rejected) => Err(oauth_error("invalid_grant", DECLINED).with_reason("sign_up_declined")),
        Some(Decision::Approved) | None => Ok(()),
    }
}

/// Fails if the queue has a sign-up with this name or e-mail address, and this password, however old it is.
pub(super) async fn check_queue(visitor: &Visitor, typed: &str, password: &str) -> ApiResult<()> {
    let Visitor { gateway, addr, .. } = visitor;
    if !sign_ups::is_approval_required(gateway).await? {
        return Ok(());
    }
    // What was typed may be as long as a request, so it is converted only once.
    let [typed, _] = address_spellings(typed);
    let is_typed = |text: &str| address_spellings(text)[0].eq_ignore_ascii_case(&typed);
    let mut queue = sign_ups::list(gateway).await?;
    queue.retain(|one| is_typed(one.value.name.as_str()) || one.value.email.as_deref().is_some_and(is_typed));
    let Some(found) = queue.pop() else { return Ok(()) };
    Box::pin(super::former::rehash(gateway, Principal::Address(*addr), found.value.name.as_str(), password)).await?;
    let proof = gateway.passwords.proof(Principal::Address(*addr), found.value.name.as_str(), password).await?;
    let stored = gateway.client().account_record(found.key, Collection::Password, RecordKey::Own).await?.into_text();
    if stored.is_some_and(|hash| hash.as_str() == code_key(proof.as_str()).to_string()) {
        Err(pending())
    } else {
        Ok(())
    }
}
