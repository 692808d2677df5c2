//! The defences against sign-up abuse, and the state of applicants.
//!
//! Admission enforces the confirmation of an address, for every client. Gateways enforce the blocks, because only they
//! see IP addresses and accept e-mail addresses. The tests are in `tests/api/entrance`.

use std::net::IpAddr;

use crate::social::auth::invites::credential;
use crate::social::auth::lockouts::last_lockout;
use crate::social::auth::recovery;
use crate::social::counts::Counter;
use crate::social::dates;
use crate::social::declaration::prelude::*;
use crate::social::moderation::{self, roles};
use crate::social::tables::names;
use crate::social::tables::view::View;
use gaggle_base::error::ErrorCode;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::access::{EmailAddress, SignUp};
use gaggle_protocol::model::users::sign_up_guards::{
    Addresses, Applicant, Decision, EmailBlock, EntranceQuery, IpBlock,
};
use gaggle_protocol::order::Timestamp;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(
        Collection::SignUpAddress,
        Id,
        typed::<IpAddr>(),
        Operators,
        Cluster,
        Always("staff have 30 days to find the sign-ups of an abuser"),
    )
    .flags(&[Transient]),
    declare(
        Collection::Applicant,
        Id,
        typed::<Applicant>(),
        Operators,
        Cluster,
        Always("staff have 30 days to find the sign-ups of an abuser"),
    )
    .flags(&[Transient]),
    declare(Collection::IpBlock, Id, typed::<IpBlock>(), Operators, Cluster, WithSite),
    declare(Collection::EmailBlock, Id, typed::<EmailBlock>(), Operators, Cluster, WithSite),
    declare(Collection::ConfirmEmail, Own, Toggle, Operators, Cluster, WithSite).flags(&[KeepsHistory]),
];

/// Evaluates a query. `caller` is the account that the request acts for.
pub(crate) fn read(view: View<'_>, caller: UserId, query: &EntranceQuery) -> Result<QueryResponse, Refusal> {
    if caller != operator_id() {
        return Err(Refusal::new(ErrorCode::NotOperator, "only operators may read the addresses of accounts"));
    }
    Ok(QueryResponse::Value(match query {
        EntranceQuery::Addresses(users, now) => {
            let users = users.iter().take(limits::SIGN_UPS_MAX);
            Value::of(&Vec::from_iter(users.map(|user| addresses(view, *user, *now))))
        }
        EntranceQuery::Holders(address) => Value::of(&recovery::holders(view, address)),
        EntranceQuery::Decision(user) => Value::of(&decision(view, *user)),
        EntranceQuery::MustConfirm(user) => Value::of(&must_confirm(view, *user)),
        EntranceQuery::NewAddress(user) => credential(view.rows, *user, Collection::NewEmailAddress),
        EntranceQuery::Replaced(user, collection, at) => replaced(view, *user, *collection, *at),
    }))
}

/// The addresses of an account or an applicant. An IP address is hidden on time, even if compaction is late.
pub(crate) fn addresses(view: View<'_>, user: UserId, now: Wall) -> Addresses {
    if moderation::check_not_deleted(view.rows, user).is_err() {
        return Addresses::default();
    }
    let key = RecordKey::Id(user);
    let is_recent = |at: Hlc| now.0.saturating_sub(dates::of(view.rows, at).0) < micros(limits::TRANSIENT_LIFETIME);
    let ip = view.record(operator_id(), Collection::SignUpAddress, &key).filter(|(at, _)| is_recent(at.hlc));
    let ip = ip.and_then(|(_, row)| row.record.value.get());
    if let Some(EmailAddress { address, confirmation }) = credential(view.rows, user, Collection::EmailAddress).get() {
        return Addresses { email: Some(address), is_confirmed: confirmation.is_none(), ip };
    }
    let email = view.value(operator_id(), Collection::SignUp, &key).get::<SignUp>().and_then(|sign_up| sign_up.email);
    Addresses { is_confirmed: email.is_none() && !must_confirm(view, user), email, ip }
}

/// Rejects the post of an account that has yet to confirm an address.
pub(crate) fn check_poster(cx: Context<'_>) -> Result<(), Refusal> {
    if cx.is_remote() || cx.is_import() || !must_confirm(cx.view(), cx.user) {
        return Ok(());
    }
    let message = "Confirm your e-mail address before you post: open the link that was sent to you, or enter an address \
                   in the settings of the web UI";
    Err(Refusal::new(ErrorCode::NotAuthor, message))
}

/// Whether an account registered while confirmation was required, as it still is, and has no confirmed address. An account
/// with posts is exempt: it was imported, or has lost its address since.
fn must_confirm(view: View<'_>, user: UserId) -> bool {
    let is_required = |before| {
        let last = view.record_before(operator_id(), Collection::ConfirmEmail, &RecordKey::Own, before);
        last.is_some_and(|(_, row)| row.is_on())
    };
    let address = || credential(view.rows, user, Collection::EmailAddress).get::<EmailAddress>();
    let has_posted = || {
        let counts = Counter::new(view.rows).account(user);
        counts.posts > 0 || counts.private_posts > 0
    };
    is_required(None)
        && !super::sso::is_vouched_for(view.rows, user)
        && !names::is_remote(view.rows, user)
        && names::registration(view.rows, user).is_some_and(|(at, _)| is_required(Some(at)))
        && address().is_none_or(|address| address.confirmation.is_some())
        && roles::of(view, user).is_none()
        && !has_posted()
}

/// The state of a sign-up that needed approval. It follows from the records, so it is the same however staff decide.
pub(crate) fn decision(view: View<'_>, user: UserId) -> Option<Decision> {
    let (_, row) = view.record(operator_id(), Collection::SignUp, &RecordKey::Id(user))?;
    Some(match names::registration(view.rows, user) {
        Some(_) => Decision::Approved,
        None if row.record.value == Value::Off => Decision::Rejected,
        None => Decision::Pending,
    })
}

/// An account's sign-up or e-mail address before a timestamp. An address from before a lockout may be a thief's.
pub(crate) fn replaced(view: View<'_>, user: UserId, collection: Collection, at: Hlc) -> Value {
    let (owner, key) =
        if collection == Collection::SignUp { (operator_id(), RecordKey::Id(user)) } else { (user, RecordKey::Own) };
    let found = view.record_before(owner, collection, &key, Timestamp::first_of(at));
    let found = found.filter(|(written, _)| written.hlc > last_lockout(view.rows, user));
    found.map_or(Value::Off, |(_, row)| row.record.value)
}
