//! Devices: the keys that act for an account.
//!
//! An account starts with one key, whose hash is its id. It adds others by a code or the password. An access token is a
//! device too. The account of a key is looked up in the transaction that admits a write or answers a query, so a
//! revocation takes effect as soon as a host has it.

#[cfg(test)]
mod tests;

use super::invites;
use super::lockouts::last_lockout;
use super::{sso, totp};
use crate::replica::keys::{self, Timestamp};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{Rows, Walk};
use crate::social::context::{Context, Source, bad_request};
use crate::social::dates;
use crate::social::moderation;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::{names, records};
use gaggle_base::error::{ErrorCode, Reason, Refusal};
use gaggle_base::id::{PostText, PublicKey, UserId};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::job_account;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::credentials::{GRANT, code_id, code_key, factors};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::account::Device;

/// The error for a key that was revoked.
pub(crate) fn revoked() -> Refusal {
    Refusal::new(
        ErrorCode::NotRegistered,
        "this device was revoked: log in with a new key and a code from another device",
    )
}

/// The error for a key without an account.
pub(crate) fn not_registered() -> Refusal {
    Refusal::new(ErrorCode::NotRegistered, "this key has no account here: it is new, or its device was revoked")
}

/// The error for a code that is not valid.
pub(crate) fn wrong_code() -> Refusal {
    let message = "this code is wrong, expired, used, or older than a logout or a new password: create a new one on the other device";
    Refusal::new(ErrorCode::WrongCode, message)
}

/// The account that a key acts for, or why it may not act now.
pub(crate) fn authenticate(rows: &dyn Rows, key: UserId) -> Result<UserId, Refusal> {
    // An operator is any client that holds a current process key, so operators have no devices. Otherwise a stolen
    // process key could add a lasting device for them, or lock them out.
    if key == operator_id() {
        return Ok(key);
    }
    let user = active_holder(rows, key)?;
    check_enabled(rows, user)?;
    Ok(user)
}

/// Whether staff have disabled an account's login, or the provider for single sign-on no longer confirms it.
pub(crate) fn is_barred(rows: &dyn Rows, user: UserId) -> bool {
    check_enabled(rows, user).is_err()
}

fn check_enabled(rows: &dyn Rows, user: UserId) -> Result<(), Refusal> {
    moderation::check_enabled(rows, user)?;
    if sso::is_paused(rows, user) { Err(Reason::AccessPaused.into()) } else { Ok(()) }
}

/// The active account that has a key, even if its login is disabled.
pub(crate) fn active_holder(rows: &dyn Rows, key: UserId) -> Result<UserId, Refusal> {
    let user = account_of(rows, key).filter(|user| *user != operator_id()).ok_or_else(revoked)?;
    moderation::check_active(rows, user).map(|()| user)
}

/// [`authenticate`] for a write, which a gateway may also send for an account in a background job.
pub(crate) fn authenticate_writer(rows: &dyn Rows, key: &PublicKey, source: Source) -> Result<UserId, Refusal> {
    match job_account(key) {
        Some(user) if source == Source::Gateway => moderation::check_job(rows, user).map(|()| user),
        Some(_) => Err(not_registered()),
        // A suspended remote account may still take things back. The authorization of its commands checks that.
        None if source == Source::Gateway && gaggle_protocol::model::remote::is_remote_key(key) => {
            moderation::check_not_deleted(rows, UserId::of(key)).map(|()| UserId::of(key))
        }
        None => authenticate(rows, UserId::of(key)),
    }
}

/// The account that a key acts for, if it is registered and active.
pub fn named_speaker(rows: &dyn Rows, key: &PublicKey) -> Option<UserId> {
    authenticate(rows, UserId::of(key)).ok().filter(|user| names::registration(rows, *user).is_some())
}

/// [`authenticate`] for a read, which a private site allows only to registered accounts and operators.
pub(crate) fn authenticate_reader(rows: &dyn Rows, key: UserId, readers: Readers) -> Result<UserId, Refusal> {
    let user = authenticate(rows, key)?;
    let may_read = readers == Readers::Everybody || names::registration(rows, user).is_some() || user == operator_id();
    if may_read { Ok(user) } else { Err(not_registered()) }
}

/// The account of a key; `None` if the key was revoked.
fn account_of(rows: &dyn Rows, key: UserId) -> Option<UserId> {
    let device = RecordKey::Id(key);
    let mut owner = None;
    records::each_owner(rows, Collection::Device, &device, &mut |user| {
        owner = Some(user);
        Walk::Stop
    });
    let is_revoked = || records::last(rows, key, Collection::Device, &device).is_some_and(|(_, row)| !row.is_on());
    let user = owner.or_else(|| (!is_revoked()).then_some(key))?;
    let lockout = last_lockout(rows, user);
    let is_newer = || records::last(rows, user, Collection::Device, &device).is_some_and(|(at, _)| at.hlc > lockout);
    (lockout == Hlc::ZERO || is_newer()).then_some(user)
}

/// Whether this host holds the revocation of a key. A key that is merely unknown here may be valid on another host.
pub(crate) fn is_revoked(rows: &dyn Rows, key: UserId) -> bool {
    let has_tombstone = || Derived::open(rows).is_some_and(|derived| derived.number(Index::Revoked, &key.0) > 0);
    account_of(rows, key).is_none_or(|user| user == key && has_tombstone())
}

/// The keys of an account's devices that are not revoked, each with when it was added, the oldest first.
fn all(rows: &dyn Rows, user: UserId) -> impl Iterator<Item = (Hlc, UserId)> {
    let lockout = last_lockout(rows, user);
    let has_record = records::last(rows, user, Collection::Device, &RecordKey::Id(user)).is_some();
    let mut found =
        Vec::from_iter(names::registration(rows, user).filter(|_| !has_record).map(|(at, _)| (at.hlc, user)));
    let valid = TimeRange { after: Some(lockout), from_oldest: true, ..TimeRange::ALL };
    let indexed = Derived::open(rows).map(|derived| derived.dated(Index::Keys(user, Collection::Device), valid));
    if indexed.is_none() {
        records::each_write(rows, user, Collection::Device, &mut |at, row| {
            if let RecordKey::Id(key) = row.record.key {
                found.pop_if(|(_, last)| *last == key);
                found.extend(row.is_on().then_some((at.hlc, key)));
            }
        });
        found.sort_unstable();
    }
    found.into_iter().filter(move |(added, _)| *added > lockout).chain(indexed.into_iter().flatten())
}

/// As many devices as fit in one response, the oldest first. The thief of one key can add thousands.
pub(crate) fn list(rows: &dyn Rows, user: UserId) -> Vec<Device> {
    let name = |key| {
        let label = records::last(rows, user, Collection::DeviceName, &RecordKey::Id(key));
        label.and_then(|(_, row)| row.record.value.into_text()).map(String::from).unwrap_or_default()
    };
    let mut bytes = 0;
    let fits = |device: &Device| {
        bytes += size_of::<Device>() + device.name.len();
        bytes <= limits::ANSWER_BYTES_MAX
    };
    all(rows, user).map(|(added, key)| Device { key, added, name: name(key) }).take_while(fits).collect()
}

fn is_device(rows: &dyn Rows, user: UserId, key: UserId) -> bool {
    let added = match records::last(rows, user, Collection::Device, &RecordKey::Id(key)) {
        Some((at, row)) => row.is_on().then_some(at),
        None => names::registration(rows, user).map(|(at, _)| at).filter(|_| key == user),
    };
    added.is_some_and(|at| at.hlc > last_lockout(rows, user))
}

/// The record that adds the caller's key to an account.
pub(crate) fn added(cx: Context<'_>) -> Record {
    Record { collection: Collection::Device, key: RecordKey::Id(UserId::of(&cx.key)), value: Value::On }
}

/// Admits a new key that presents a code or the password, or the revocation of a key.
pub(crate) fn admit(cx: Context<'_>, request: &Record<String>) -> Result<Record, Refusal> {
    let reject = |code, message: &str| Err(Refusal::new(code, message));
    match (&request.key, &request.value) {
        (RecordKey::Account(name), Value::Text(code)) => {
            // Where names are private, an unknown name fails like an account without credentials.
            let nobody = cx.hides_names().then_some(UserId::NOBODY);
            let user = claimant(cx, name, request).or(nobody).ok_or_else(|| names::unknown(name))?;
            let code = code.as_str();
            if names::registration(cx.rows, UserId::of(&cx.key)).is_some() {
                return reject(ErrorCode::OtherName, "this key has an account of its own: log in with a new key");
            }
            // Only its server acts for a remote account, whatever recovery code an admin creates.
            if names::is_remote(cx.rows, user) || (code.starts_with(GRANT) && cx.rules.source != Source::Gateway) {
                return Err(wrong_code());
            }
            if request.collection == Collection::Password {
                check_password(cx, user, code)?;
                sso::check_may_use_password(cx, user)?;
            } else if !is_offered(cx, user, code) {
                return Err(wrong_code());
            }
            // This comes last, so that only the account's owner learns of a suspension.
            check_login(cx, user, code).map(|()| added(cx))
        }
        (RecordKey::Id(key), Value::On) if cx.is_takeover() => {
            Ok(Record { collection: Collection::Device, key: RecordKey::Id(*key), value: Value::On })
        }
        (RecordKey::Id(key), Value::Off) => {
            let key = &added_with_code(cx, *key).filter(|_| cx.is_job()).unwrap_or(*key);
            if !is_device(cx.rows, cx.user, *key) {
                return reject(ErrorCode::NotJoined, "this is not one of your devices: nothing to revoke");
            }
            // Only the caller's own key can be the last one: after revoking any other key, the caller still has this
            // one.
            let may_be_last = *key == UserId::of(&cx.key)
                && password(cx.rows, cx.user).is_none()
                && !sso::is_member(cx.rows, cx.user);
            if may_be_last && !cx.is_import() && all(cx.rows, cx.user).nth(1).is_none() {
                return reject(ErrorCode::Oneself, "this is your only device: add another one first");
            }
            Ok(Record { collection: Collection::Device, key: RecordKey::Id(*key), value: Value::Off })
        }
        (_, _) => Err(bad_request("a device is added by a code and revoked by its id")),
    }
}

/// A suspended user may log in at a gateway, in order to appeal, export or leave, but may not authorize an app.
fn check_login(cx: Context<'_>, user: UserId, code: &str) -> Result<(), Refusal> {
    check_enabled(cx.rows, user)?;
    if cx.rules.source == Source::Gateway && !code.starts_with(GRANT) {
        return moderation::check_not_locked(cx.rows, user);
    }
    moderation::check_active(cx.rows, user)
}

/// Rejects a wrong password, and a missing or wrong two-factor code.
fn check_password(cx: Context<'_>, user: UserId, presented: &str) -> Result<(), Refusal> {
    let (proof, second_factor) = factors(presented);
    match password(cx.rows, user).is_some_and(|stored| stored.as_str() == code_key(proof).to_string()) {
        true => totp::check(cx, user, second_factor),
        false => Err(Refusal::new(ErrorCode::WrongCode, "this name or password is wrong")),
    }
}

/// The device that the code with this hash has added to the caller's account.
fn added_with_code(cx: Context<'_>, hash: UserId) -> Option<UserId> {
    let request = RequestRow::<Payload>::get(cx.rows, cx.user, &code_id(hash))?;
    keys::parse_user(request.subject.get(1..)?)
}

/// The stored hash of an account's password, unless a lockout has revoked it.
pub(crate) fn password(rows: &dyn Rows, user: UserId) -> Option<PostText> {
    invites::credential(rows, user, Collection::Password).into_text()
}

/// Whether the account or an operator has offered this code, and it is still valid. The request id makes it single-use.
fn is_offered(cx: Context<'_>, user: UserId, code: &str) -> bool {
    let hash = code_key(code);
    let is_offered =
        records::last(cx.rows, user, Collection::DeviceCode, &RecordKey::Id(hash)).is_some_and(|(at, row)| {
            at.hlc > last_lockout(cx.rows, user)
                && row.is_valid_at(dates::of(cx.rows, at.hlc), limits::DEVICE_CODE_MAX, cx.wall)
                && !is_outdated(cx, user, code, at)
        });
    *cx.id == code_id(hash)
        && (is_offered || invites::is_recovery_code(cx, user, code) || sso::is_proof(cx, user, code))
}

/// Whether a device was revoked or the password changed after a code was offered. That invalidates the code, because an
/// attacker may have created it in order to regain access.
fn is_outdated(cx: Context<'_>, user: UserId, code: &str, offered: Timestamp) -> bool {
    let password = |before| cx.view().record_before(user, Collection::Password, &RecordKey::Own, before);
    let is_grant = code.starts_with(GRANT);
    // Setting the first password invalidates only grants to apps, which a revocation leaves valid.
    let is_outdated = password(None).is_some_and(|(at, _)| at > offered && (is_grant || password(Some(at)).is_some()));
    // A browser that only authorizes an app is revoked before the app exchanges its code. An app offers no codes.
    is_outdated || (!is_grant && has_revoked_since(cx.rows, user, offered))
}

fn has_revoked_since(rows: &dyn Rows, user: UserId, since: Timestamp) -> bool {
    if let Some(derived) = Derived::open(rows) {
        return derived.newest(Index::Revocations(user), None).next().is_some_and(|(at, _)| at >= since.hlc);
    }
    let mut found = false;
    records::each_write(rows, user, Collection::Device, &mut |at, row| found |= at > since && !row.is_on());
    found
}

/// The account that a login names: the claimant whose password or code it presents, or else the owner.
pub(crate) fn claimant(cx: Context<'_>, name: &str, login: &Record<String>) -> Option<UserId> {
    let has_secret = |user: &UserId| {
        let Value::Text(secret) = &login.value else { return false };
        if login.collection == Collection::Password {
            let hash = code_key(factors(secret.as_str()).0).to_string();
            return password(cx.rows, *user).is_some_and(|stored| stored.as_str() == hash);
        }
        records::last(cx.rows, *user, Collection::DeviceCode, &RecordKey::Id(code_key(secret.as_str()))).is_some()
            || invites::is_recovery_code(cx, *user, secret.as_str())
    };
    names::rivals(cx.rows, name).into_iter().find(has_secret).or_else(|| names::resolve_name(cx.rows, name))
}
