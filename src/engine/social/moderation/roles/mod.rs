//! Roles, and the offer of the admin role to the first account of a new site.
//!
//! Nothing here derives the offer from an account's age: the first account of an upgraded or imported site must not get it.
//! A gateway writes the offer when it has registered an account at a site that had none.

use crate::replica::rows::Table;
use crate::social::declaration::prelude::*;
use crate::social::moderation;
use crate::social::tables::names;
use crate::social::tables::view::View;
use gaggle_base::error::ErrorCode;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::users::admin::Role;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Role, Account, typed::<Role>(), Operators, Private, WithSite)
        .verb("appoint", "appointed")
        .admission(check_grant)
        .repeats(revocation_repeats)
        .flags(&[NoText]),
    declare(Collection::AdminOffer, Account, Toggle, Operators, Local, WithSite)
        .verb("make an offer to", "made an offer to")
        .admission(check_offer),
];

/// The role of an account. A change counts as soon as the host stores it, as a suspension does.
pub(crate) fn of(view: View<'_>, user: UserId) -> Option<Role> {
    view.unbounded().value(operator_id(), Collection::Role, &RecordKey::Account(user)).get()
}

/// Whether an account may make itself the admin. The offer ends once any account has been given a role.
pub(crate) fn is_offered(view: View<'_>, user: UserId) -> bool {
    view.unbounded().is_on(operator_id(), Collection::AdminOffer, &RecordKey::Account(user))
        && !view.has_written(operator_id(), Collection::Role)
}

/// Rejects an offer unless the site certainly has only one account. An unreachable host may know others.
fn check_offer(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let is_new = cx.rows.count(Table::Names) == 1 && !cx.rules.is_cut_off;
    if is_new || record.value != Value::On {
        Ok(())
    } else {
        Err(bad_request("only the first account of a new site is offered the admin role"))
    }
}

/// Rejects a role for a deleted or remote account.
fn check_grant(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (&RecordKey::Account(user), Value::Typed(_)) = (&record.key, &record.value) else { return Ok(()) };
    if names::is_remote(cx.rows, user) {
        return Err(bad_request("an account of another server cannot have a role"));
    }
    if cx.is_import() { Ok(()) } else { moderation::check_not_deleted(cx.rows, user) }
}

/// A redundant revocation is stored by an import, and during a partition, whose other side may hold the grant.
fn revocation_repeats(cx: Context<'_>, record: &Record) -> Option<bool> {
    (record.value == Value::Off).then(|| cx.is_import() || cx.rules.is_cut_off)
}

/// The error for an action that needs a higher role.
pub(crate) fn needs(role: Role) -> Refusal {
    Refusal::new(ErrorCode::NotAuthor, format!("This action needs the {} role", role.name()))
}
