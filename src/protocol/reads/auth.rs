//! Apps, tokens, invites and the protection of accounts. Only gateways and operators may read most of these.

use super::read::{Read, decoder};
use crate::model::collection::Collection;
use crate::model::record::{RecordKey, Value};
use crate::model::requests::query::Query;
use crate::model::users::access::{Mailbox, OpenInvite, Security, SignUp};
use crate::model::users::personal::PersonalQuery;
use gaggle_base::id::{PostText, UserId};
use gaggle_base::time::Wall;

/// The registration of an OAuth app, as JSON.
pub fn app(id: UserId) -> Read<Option<PostText>> {
    Read::new(Query::App(id), decoder!(Value(value) => value.into_text()))
}

/// The state of an app's own token.
pub fn app_token(id: UserId) -> Read<Option<PostText>> {
    Read::new(Query::AppToken(id), decoder!(Value(value) => value.into_text()))
}

/// Whether a device is known to be revoked.
pub fn is_revoked(device: UserId) -> Read<bool> {
    Read::tagged(Query::Personal(PersonalQuery::IsRevoked(device)))
}

/// When an invite expires, if staff have issued it.
pub fn invite_expiry(code: &str) -> Read<Option<Wall>> {
    Read::new(
        Query::invite_expiry(code),
        decoder!(Value(value) => value.into_text().and_then(|until| until.as_str().parse().ok()).map(Wall)),
    )
}

/// The invites that can be used at a time, the newest first.
pub fn invites(now: Wall) -> Read<Vec<OpenInvite>> {
    Read::tagged(Query::Invites(now))
}

/// The accounts with a confirmed e-mail address that have this name or address.
pub fn mailboxes(name_or_address: String) -> Read<Vec<Mailbox>> {
    Read::tagged(Query::Mailboxes(name_or_address))
}

/// What protects the caller's account besides its password.
pub fn security() -> Read<Security> {
    Read::tagged(Query::Security)
}

/// Whether sign-ups without an invite await approval.
pub fn is_approval_required() -> Read<bool> {
    Read::new(Query::Record(Collection::SignUpApproval, RecordKey::Own), decoder!(Value(value) => value == Value::On))
}

/// The sign-up that would become this account.
pub fn sign_up(user: UserId) -> Read<Option<SignUp>> {
    Read::new(Query::Record(Collection::SignUp, RecordKey::Id(user)), decoder!(Value(value) => value.get()))
}
