//! Single sign-on, and the accounts that staff create: who may join, who may use a password, and whose access is paused.
//!
//! Gateways talk to the provider, and store what it says. The rules here apply that to every client.

use super::lockouts::last_lockout;
use crate::replica::rows::Rows;
use crate::social::context::Source;
use crate::social::declaration::prelude::*;
use crate::social::tables::policy::large;
use crate::social::tables::records;
use crate::social::{dates, moderation};
use gaggle_base::error::{ErrorCode, Reason};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::users::access::CreatedAccount;
use gaggle_protocol::model::users::admin::Role;
use gaggle_protocol::model::users::sso::{Member, PROOF, Standing};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::SsoAccount, Id, typed::<UserId>(), Operators, Private, Always(MODERATION)).flags(&[
        Confidential,
        ConfiguresHosts,
        NoText,
    ]),
    declare(Collection::SsoMember, Id, large::<Member>(), Operators, Cluster, Until(member_end))
        .flags(&[ConfiguresHosts]),
    declare(Collection::CreatedAccount, Id, typed::<CreatedAccount>(), Operators, Private, WithSite).flags(&[NoText]),
];

fn value(rows: &dyn Rows, collection: Collection, user: UserId) -> Option<Value> {
    records::last(rows, operator_id(), collection, &RecordKey::Id(user)).map(|(_, row)| row.record.value)
}

fn member(rows: &dyn Rows, user: UserId) -> Option<Member> {
    let stored = value(rows, Collection::SsoMember, user)?.get::<Member>();
    stored.filter(|member| !member.is_revoked_by(last_lockout(rows, user)))
}

fn created(rows: &dyn Rows, user: UserId) -> Option<CreatedAccount> {
    value(rows, Collection::CreatedAccount, user)?.get()
}

/// A member's token ends with the account.
fn member_end(rows: &dyn Rows, _: UserId, last: &Record, _: Hlc) -> Option<Wall> {
    let RecordKey::Id(user) = last.key else { return None };
    moderation::deleted_at(rows, user).map(|at| dates::of(rows, at))
}

/// Whether an account can log in through the provider.
pub(crate) fn is_member(rows: &dyn Rows, user: UserId) -> bool {
    member(rows, user).is_some()
}

/// Whether the provider no longer confirms an account.
pub(crate) fn is_paused(rows: &dyn Rows, user: UserId) -> bool {
    member(rows, user).is_some_and(|member| member.standing == Standing::Paused)
}

/// Whether the provider or staff have let an account in. It then needs neither an invite nor a confirmed address.
pub(crate) fn is_vouched_for(rows: &dyn Rows, user: UserId) -> bool {
    is_member(rows, user) || created(rows, user).is_some()
}

/// Whether a code says that a gateway has seen the provider identify this account.
pub(super) fn is_proof(cx: Context<'_>, user: UserId, code: &str) -> bool {
    code.starts_with(PROOF) && cx.rules.source == Source::Gateway && is_member(cx.rows, user)
}

/// Rejects the registration of an account that nobody vouches for, if members must come through the provider.
pub(super) fn check_others_may_join(cx: Context<'_>) -> Result<(), Refusal> {
    if cx.site.settings.is_sso_only && !cx.is_import() {
        return Err(Refusal::new(ErrorCode::NotInvited, "new members join this site with single sign-on"));
    }
    Ok(())
}

/// Rejects the use of a password by an account that must use the provider.
pub(super) fn check_may_use_password(cx: Context<'_>, user: UserId) -> Result<(), Refusal> {
    let is_exempt = || {
        moderation::roles::of(cx.view(), user) == Some(Role::Admin)
            || created(cx.rows, user).is_some_and(|created| created.is_bot)
    };
    if !cx.site.settings.is_sso_only || cx.is_import() || is_exempt() {
        Ok(())
    } else {
        Err(Reason::SingleSignOnOnly.into())
    }
}
