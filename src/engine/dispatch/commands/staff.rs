//! Which role may take an audited action.
//!
//! Only operators may change a setting or reject a sign-up, so a gateway sends those commands with the operators' key.
//! The primary then checks the role of the user whom the audit event names; an older one relies on the gateway's check.

use crate::social::moderation::roles::needs;
use crate::social::moderation::{self, roles};
use crate::social::standing::strikes;
use crate::social::tables::names;
use crate::social::tables::policy::{Declared, Flag};
use crate::social::tables::view::View;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::Role;

/// Rejects operations that the role of an account does not allow.
pub(super) fn authorize(view: View<'_>, user: UserId, ops: &[Operation]) -> Result<(), Refusal> {
    let accepts_offer = || *ops == [Role::change(user, Some(Role::Admin)).1] && roles::is_offered(view, user);
    let Some(role) = roles::of(view, user) else {
        return if accepts_offer() { Ok(()) } else { Err(needs(Role::Moderator)) };
    };
    ops.iter().try_for_each(|op| {
        let Operation::Record(Record { collection, key, value, .. }) = op.clone() else {
            return Err(forbidden("Staff can change only the site's records"));
        };
        if collection.has(Flag::ConfiguresHosts) {
            return Err(forbidden("Only operators can change hosts and their settings"));
        }
        let key = key.try_map(|name| names::resolve(view.rows, &name))?;
        check(view, user, role, &Record { collection, key, value })
    })
}

/// Rejects operators' writes that a gateway sends for a user, unless the user may order them: moderators decide on sign-ups
/// and bulk actions, and admins on everything else. The gateway validates the values, so staff
/// cannot send these writes themselves.
pub(super) fn authorize_delegated(view: View<'_>, user: UserId, ops: &[Operation]) -> Result<(), Refusal> {
    moderation::check_active(view.rows, user)?;
    let is_for_moderators = |op: &Operation| {
        op.orders_bulk_action() || matches!(op, Operation::Record(Record { collection: Collection::SignUp, .. }))
    };
    let least = if ops.iter().all(is_for_moderators) { Role::Moderator } else { Role::Admin };
    if roles::of(view, user) >= Some(least) { Ok(()) } else { Err(needs(least)) }
}

fn check(view: View<'_>, user: UserId, role: Role, record: &Record) -> Result<(), Refusal> {
    let is_for_moderators = record.collection.has(Flag::ForModerators);
    let restores_own =
        record.value == Value::Off && matches!(&record.key, RecordKey::Post(post) if post.author == user);
    if role < Role::Admin && (!is_for_moderators || record.is_lockout() || restores_own) {
        return Err(needs(Role::Admin));
    }
    let (RecordKey::Account(other) | RecordKey::Id(other)) = record.key else { return Ok(()) };
    let sanctioned = match record.collection == Collection::AppealDecision {
        true => strikes::appealed_sanction(view, other).map(|(_, account, _)| account),
        false => (record.collection.has(Flag::Sanction) || record.is_lockout()).then_some(other),
    };
    if sanctioned.is_some_and(|account| roles::of(view, account) >= Some(role)) {
        return Err(forbidden("This action is not allowed against an equal or higher role"));
    }
    // Otherwise the last admin could lock everybody out of the settings.
    if record.collection == Collection::Role && other == user && record.value.get() != Some(role) {
        return Err(forbidden("You cannot change your own role. Ask another admin"));
    }
    Ok(())
}

fn forbidden(message: &str) -> Refusal {
    Refusal::new(ErrorCode::NotAuthor, message)
}
