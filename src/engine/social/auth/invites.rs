//! Invites, recovery invites and lockouts. They are records of the operators.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::iter::successors;
use std::time::Duration;

use super::lockouts::last_lockout;
use super::{issuers, sso};
use crate::replica::keys::{self, Timestamp};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::social::context::{Context, bad_request};
use crate::social::dates;
use crate::social::moderation;
use crate::social::tables::names;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::view::View;
use gaggle_base::convert::to_usize;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{PostText, RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::Registration;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::Record;
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::credentials::{GRANT, invite_id, invite_key, recovery_text};
use gaggle_protocol::model::users::access::{InviteTerms, OpenInvite};

/// The longest that an invite is valid.
const INVITE_MAX: Duration = Duration::from_hours(24 * limits::INVITE_DAYS_MAX);
/// The most invites in a listing.
const LISTED_MAX: usize = 200;

fn invite(rows: &dyn Rows, hash: UserId) -> Option<(Timestamp, RecordRow)> {
    records::last(rows, operator_id(), Collection::Invite, &RecordKey::Id(hash))
}

/// When a lockout has revoked a credential that was written at this timestamp.
pub(crate) fn revoked_at(rows: &dyn Rows, user: UserId, _: &Record, written: Hlc) -> Option<Wall> {
    Some(last_lockout(rows, user)).filter(|lockout| written <= *lockout).map(|lockout| dates::of(rows, lockout))
}

/// The value of an account's password, or of another setting that a thief could abuse, unless a lockout has revoked it.
pub(crate) fn credential(rows: &dyn Rows, user: UserId, collection: Collection) -> Value {
    let last = records::last(rows, user, collection, &RecordKey::Own);
    last.filter(|(at, _)| at.hlc > last_lockout(rows, user)).map_or(Value::Off, |(_, row)| row.record.value)
}

/// Whether this is a valid recovery code for an account. A later password invalidates it, in case the link has leaked.
pub(super) fn is_recovery_code(cx: Context<'_>, user: UserId, code: &str) -> bool {
    let changed = |collection| records::last(cx.rows, user, collection, &RecordKey::Own).map(|(at, _)| at);
    // An e-mailed link is void once the address changes, and any other link once its creator loses authority.
    let is_withdrawn = |issued| match code.starts_with(GRANT) {
        true => changed(Collection::EmailAddress).max(changed(Collection::NewEmailAddress)) > Some(issued),
        false => issuers::is_reset_link_void(cx.view(), user),
    };
    // In capitals it would have another request id, and so allow a second use.
    let is_canonical = code == code.trim().to_lowercase();
    invite(cx.rows, invite_key(&recovery_text(user, code))).is_some_and(|(at, row)| {
        is_canonical
            && row.is_valid_at(dates::of(cx.rows, at.hlc), INVITE_MAX, cx.wall)
            && at.hlc > last_lockout(cx.rows, user)
            && changed(Collection::Password) < Some(at)
            && !is_withdrawn(at)
    })
}

/// Rejects a registration that the topology does not allow.
pub(crate) fn check_registration(cx: Context<'_>, text: Option<&PostText>) -> Result<(), Refusal> {
    let reject = |message: &str| Err(Refusal::new(ErrorCode::NotInvited, message));
    if sso::is_vouched_for(cx.rows, cx.user) {
        return Ok(());
    }
    sso::check_others_may_join(cx)?;

    // A gateway registers an approved sign-up with an invite of its own.
    let needs_approval = !cx.is_import() && cx.view().is_on(operator_id(), Collection::SignUpApproval, &RecordKey::Own);
    let hash = match (cx.rules.registration, text) {
        (Registration::Open, _) if !needs_approval => return Ok(()),
        (Registration::Closed, _) => return reject("registration is closed on this site"),
        (Registration::Open | Registration::Invite, None) => {
            return reject(
                "a new name needs an invite. Ask an operator for one (`gaggle invite`), then: gaggle login NAME --invite TEXT",
            );
        }
        (Registration::Open | Registration::Invite, Some(text)) => invite_key(text.as_str()),
    };
    let Some((at, row)) = invite(cx.rows, hash) else {
        return reject(
            "this invite is not known here: check it for typos, or try again later, because this host may be cut off from the one that created it",
        );
    };
    let is_valid = *cx.id == invite_id(hash)
        && row.is_valid_at(dates::of(cx.rows, at.hlc), INVITE_MAX, cx.wall)
        && used_up_by(cx.view(), hash).is_none()
        && !issuers::is_invite_void(cx.view(), hash);
    if is_valid { Ok(()) } else { reject("this invite has expired or was used: ask for a new one") }
}

/// The accounts that registered, or added a key, by a request with this id.
fn used_by(view: View<'_>, id: &RequestId) -> Vec<UserId> {
    let prefix = keys::all_requests(id);
    let mut found = Vec::new();
    view.rows.ascend(Table::Requests, &prefix, &keys::end(&prefix), &mut |key, row| {
        let row = rows::decode::<RequestRow<Payload>>(row);
        let is_held = row.is_some_and(|row| row.first_in(view.upto).is_some());
        found.extend(key.get(prefix.len()..).and_then(keys::parse_user).filter(|_| is_held));
        Walk::On
    });
    found
}

/// The last of the accounts that registered with an invite, if it has no use left.
fn used_up_by(view: View<'_>, hash: UserId) -> Option<UserId> {
    let terms = view.value(operator_id(), Collection::InviteTerms, &RecordKey::Id(hash)).get::<InviteTerms>();
    let mut users = used_by(view, &invite_id(hash));
    if users.len() < terms.map_or(1, |terms| to_usize(terms.max_uses)) { None } else { users.pop() }
}

/// The newest invites with terms that can still be used.
pub(crate) fn open(view: View<'_>, now: Wall) -> Vec<OpenInvite> {
    let open = |key: RecordKey| {
        let value = view.value(operator_id(), Collection::InviteTerms, &key);
        let RecordKey::Id(id) = key else { return None };
        let (at, row) =
            invite(view.rows, id).filter(|(at, row)| row.is_valid_at(dates::of(view.rows, at.hlc), INVITE_MAX, now))?;
        let terms = value.get::<InviteTerms>()?;
        let until = row.record.value.into_text()?.as_str().parse().ok()?;
        let uses = u32::try_from(used_by(view, &invite_id(id)).len()).ok().filter(|uses| *uses < terms.max_uses)?;
        (!issuers::is_invite_void(view, id)).then_some(OpenInvite {
            id,
            terms,
            created: dates::annotate(view.rows, at.hlc),
            until: Wall(until),
            uses,
        })
    };
    let next = |after: Option<&RecordKey>| view.next_key(operator_id(), Collection::InviteTerms, after);
    let mut all: Vec<OpenInvite> = successors(next(None), |key| next(Some(key))).filter_map(open).collect();
    all.sort_by_key(|invite| Reverse(invite.created));
    all.truncate(LISTED_MAX);
    all
}

/// Rejects the recovery of a deleted account, and the cancellation of an invite that is used up.
pub(crate) fn check_write(cx: Context<'_>, hash: UserId, value: &Value) -> Result<(), Refusal> {
    if *value != Value::Off {
        // A lockout would revoke the key with which gateways store what the account sends.
        if names::is_remote(cx.rows, hash) {
            return Err(bad_request("an account of another server has no credentials here"));
        }
        return moderation::check_not_deleted(cx.rows, hash);
    }
    let name = |user| names::shown_or_id(cx.rows, user);
    if let Some(name) = used_up_by(cx.view(), hash).map(name) {
        return Err(bad_request(format!(
            "{name} has registered with this invite: `gaggle suspend {name}` locks that account out"
        )));
    }
    if let Some(name) = used_by(cx.view(), cx.id).pop().map(name) {
        return Err(bad_request(format!(
            "somebody has logged in as {name} with this code: `gaggle invite --back {name}` revokes that login"
        )));
    }
    Ok(())
}
