//! Two-factor authentication: time-based one-time passwords (RFC 6238), and recovery codes.
//!
//! The primary checks the code in the transaction that adds the device, so no client or gateway can skip it. A login's
//! request id is derived from its code, which makes each code single-use. During a partition, each side may accept it once.

use super::invites::credential;
use crate::replica::requests::RequestRow;
use crate::replica::rows::Rows;
use crate::social::context::Context;
use gaggle_base::error::{Reason, Refusal};
use gaggle_base::id::{UserId, VersionVector};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::requests::credentials::second_factor_id;
use gaggle_protocol::model::users::access::Totp;

fn is_used(rows: &dyn Rows, held: &VersionVector, user: UserId, code: &str) -> bool {
    RequestRow::<Payload>::get(rows, user, &second_factor_id(code)).is_some_and(|row| row.first_in(held).is_some())
}

/// Rejects a login by password without a valid code, if the account needs one.
pub(super) fn check(cx: Context<'_>, user: UserId, code: Option<&str>) -> Result<(), Refusal> {
    let Some(totp) = credential(cx.rows, user, Collection::Totp).get::<Totp>() else { return Ok(()) };
    let code = code.ok_or(Reason::SecondFactorMissing)?;
    let is_valid = (totp.is_current(code, cx.wall) || totp.recovery_codes().any(|known| known == code))
        && *cx.id == second_factor_id(code)
        && !is_used(cx.rows, cx.held, user, code);
    if is_valid { Ok(()) } else { Err(Reason::SecondFactorWrong.into()) }
}

/// The number of unused recovery codes; `None` while two-factor authentication is off.
pub(super) fn recovery_codes_left(rows: &dyn Rows, held: &VersionVector, user: UserId) -> Option<u32> {
    let totp: Totp = credential(rows, user, Collection::Totp).get()?;
    Some(totp.recovery_codes().map(|code| u32::from(!is_used(rows, held, user, &code))).sum())
}
