//! The tables of registrations and names, and how a contested name is shown.
//!
//! A name belongs to the claim with the smallest timestamp. Later claims (possible only during a partition) are shown with
//! `~`, which names cannot hold, and the first digits of the user's id: four, or as many as tell the claimants apart.
//!
//! A remote account claims no name. It is shown by its handle, `name@domain`, which belongs to its latest claimant.

#[cfg(test)]
mod tests;

use data_encoding::HEXLOWER_PERMISSIVE;
use serde::{Deserialize, Serialize};

use crate::replica::digest::Digested;
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::{Carriers, Cause};
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use crate::social::tables::cards::{Card, CardName};
use crate::social::tables::records;
use gaggle_base::convert::folded_handle;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{UserId, UserName};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, key_of};
use gaggle_protocol::model::remote::{RemoteActor, is_remote_key};
use gaggle_protocol::model::users::account::Register;

/// The fewest digits of a suffix.
const SUFFIX_DIGITS: usize = 4;
/// The shortest prefix of an id that identifies an account. Generating a key that matches a given one is infeasible.
const ID_BYTES_MIN: usize = 7;

/// A row of Users.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserRow {
    pub cause: Cause,
    pub registered: Register,
}

impl UserRow {
    pub(crate) fn is_remote(&self) -> bool {
        is_remote_key(&self.registered.key)
    }
}

/// A row of Names: what LIST needs of the registration that claims the name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NameRow {
    pub(crate) entries: Carriers,
    pub(crate) name: UserName,
}

/// The claimants of a name, in the order of their claims.
pub(crate) type Claims = Vec<(UserId, Timestamp, NameRow)>;

/// The prefix of the keys of all claims of a lowercase name.
pub(crate) fn claims_prefix(folded: &str) -> Vec<u8> {
    [folded.as_bytes(), &[0]].concat()
}

fn claim_key(name: &UserName, at: Timestamp, user: UserId) -> Vec<u8> {
    keys::listed(&claims_prefix(&name.folded()), at, user)
}

/// Parses a key of Names into the lowercase name, the timestamp of the claim, and the account.
pub(crate) fn parse_claim_key(key: &[u8]) -> Option<(String, Timestamp, UserId)> {
    let folded = std::str::from_utf8(&key[..key.len().checked_sub(keys::TIMESTAMP + keys::USER + 1)?]).ok()?;
    keys::parse_listed(key).map(|(at, user)| (folded.to_owned(), at, user))
}

/// Parses a key of Users.
pub(super) fn parse_user_key(key: &[u8]) -> Option<(UserId, Timestamp)> {
    Some((keys::parse_user(key.get(..keys::USER)?)?, keys::parse_timestamp(key.get(keys::USER..)?)?))
}

/// Removes an account's claim before its registrations change: an earlier one may give it another name.
pub(super) fn unindex(rows: &mut Digested<'_>, user: UserId) {
    if let Some((at, row)) = registration(rows, user) {
        rows.delete(Table::Names, &claim_key(&row.registered.name, at, user));
    }
}

/// Adds an account's claim after its registrations have changed.
pub(super) fn index(rows: &mut Digested<'_>, user: UserId) {
    if let Some((at, row)) = registration(rows, user).filter(|(_, row)| !row.is_remote()) {
        let claim = NameRow { entries: row.cause.entries, name: row.registered.name };
        rows.put(Table::Names, &claim_key(&claim.name, at, user), &rows::encode(&claim));
    }
}

/// The registration of an account that counts: the one with the smallest timestamp.
pub(crate) fn registration(rows: &dyn Rows, user: UserId) -> Option<(Timestamp, UserRow)> {
    let mut found = None;
    rows.ascend(Table::Users, &user.0, &keys::end(&user.0), &mut |key, value| {
        found = parse_user_key(key).map(|(_, timestamp)| timestamp).zip(rows::decode(value));
        Walk::Stop
    });
    found
}

/// Whether an account belongs to another server.
pub(crate) fn is_remote(rows: &dyn Rows, user: UserId) -> bool {
    registration(rows, user).is_some_and(|(_, row)| row.is_remote())
}

/// The remote account with a lowercase handle. A server may give the name of a deleted account to a new one.
fn handle_owner(rows: &dyn Rows, handle: &str) -> Option<UserId> {
    let key = RecordKey::Id(key_of(handle));
    let claimed = |user: &UserId| records::last(rows, *user, Collection::RemoteHandle, &key).map(|(at, _)| at);
    let claimants = records::owners(rows, &[Collection::RemoteHandle], &key);
    if claimants.len() > 1 { claimants.into_iter().max_by_key(claimed) } else { claimants.first().copied() }
}

/// The account that owns a lowercase name: its earliest claimant.
pub(crate) fn owner(rows: &dyn Rows, folded: &str) -> Option<UserId> {
    let group = claims_prefix(folded);
    let mut owner = None;
    rows.ascend(Table::Names, &group, &keys::end(&group), &mut |key, _| {
        owner = parse_claim_key(key).map(|(_, _, user)| user);
        Walk::Stop
    });
    owner
}

fn claims(rows: &dyn Rows, folded: &str) -> Claims {
    let group = claims_prefix(folded);
    let mut claims = Claims::new();
    rows.ascend(Table::Names, &group, &keys::end(&group), &mut |key, value| {
        if let Some(((_, timestamp, user), row)) = parse_claim_key(key).zip(rows::decode(value)) {
            claims.push((user, timestamp, row));
        }
        Walk::On
    });
    claims
}

/// The local accounts that claim the name of a registration.
pub(super) fn claimants(rows: &dyn Rows, row: &UserRow) -> Vec<UserId> {
    let all = if row.is_remote() { Claims::new() } else { claims(rows, &row.registered.name.folded()) };
    all.into_iter().map(|(user, ..)| user).collect()
}

/// All claimants of a name without a suffix, its owner first; none unless it is contested.
pub(crate) fn rivals(rows: &dyn Rows, name: &str) -> Vec<UserId> {
    let Some((folded, None)) = parts(name) else { return Vec::new() };
    let claims = Some(claims(rows, &folded)).filter(|claims| claims.len() > 1);
    claims.into_iter().flatten().map(|(user, ..)| user).collect()
}

/// How the claimant at `index` is shown.
pub(crate) fn shown(claims: &Claims, index: usize) -> String {
    let (user, _, row) = &claims[index];
    if index == 0 {
        return row.name.to_string();
    }
    let digits = user.to_string();
    let others: Vec<String> =
        claims.iter().filter(|(other, ..)| other != user).map(|(id, ..)| id.to_string()).collect();
    let length = (SUFFIX_DIGITS..digits.len())
        .find(|length| others.iter().all(|other| other[..*length] != digits[..*length]))
        .unwrap_or(digits.len());
    format!("{}~{}", row.name, &digits[..length])
}

/// The name of an account, with its suffix if it has one; `None` if it is not registered.
pub fn shown_name(rows: &dyn Rows, user: UserId) -> Option<String> {
    match Card::load(rows, user).map(|card| card.name) {
        Some(CardName::Sole(name)) => return Some(name),
        Some(CardName::Missing) => return None,
        Some(CardName::Contested) | None => {}
    }
    let (_, row) = registration(rows, user)?;
    if row.is_remote() {
        let (_, row) = records::last(rows, user, Collection::RemoteActor, &RecordKey::Own)?;
        let handle = row.record.value.get::<RemoteActor>()?.handle;
        return (handle_owner(rows, &handle) == Some(user)).then_some(handle);
    }
    let folded = row.registered.name.folded();
    if owner(rows, &folded) == Some(user) {
        return Some(row.registered.name.to_string());
    }
    let claims = claims(rows, &folded);
    let index = claims.iter().position(|(claimant, ..)| *claimant == user)?;
    Some(shown(&claims, index))
}

/// The name of an account, or `~` and its id if its registration is missing.
pub(crate) fn shown_or_id(rows: &dyn Rows, user: UserId) -> String {
    shown_name(rows, user).unwrap_or_else(|| format!("~{user}"))
}

/// The account with a name, or the error for an unknown one.
pub fn resolve(rows: &dyn Rows, name: &str) -> Result<UserId, Refusal> {
    resolve_name(rows, name).ok_or_else(|| unknown(name))
}

/// The error for a name that no visible account has.
pub(crate) fn unknown(name: &str) -> Refusal {
    let name: String = name.chars().take(80).filter(|char| !char.is_control()).collect();
    Refusal::new(ErrorCode::UnknownUser, format!("there is no user {name}"))
}

/// Whether an account was registered under this name, whatever suffix it has got since.
pub(crate) fn may_be_called(rows: &dyn Rows, user: UserId, name: &str) -> bool {
    registration(rows, user).map(|(_, row)| row.registered.name.folded()) == parts(name).map(|(base, _)| base)
}

/// Splits a name or a mention into the lowercase name and the digits after `~`.
fn parts(text: &str) -> Option<(String, Option<String>)> {
    let text = text.strip_prefix('@').unwrap_or(text);
    let (base, digits) = match text.split_once('~') {
        Some((base, digits)) => (base, Some(digits.to_ascii_lowercase())),
        None => (text, None),
    };
    Some((base.parse::<UserName>().ok()?.folded(), digits))
}

/// The earliest account whose id starts with these hexadecimal digits.
fn by_id(rows: &dyn Rows, digits: &str) -> Option<UserId> {
    let prefix = HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).ok().filter(|prefix| prefix.len() >= ID_BYTES_MIN)?;
    with_prefix(rows, &prefix).first().copied()
}

/// The account of each registration whose id starts with these bytes, the earliest first.
fn with_prefix(rows: &dyn Rows, prefix: &[u8]) -> Vec<UserId> {
    let mut found = Vec::new();
    rows.ascend(Table::Users, prefix, &keys::end(prefix), &mut |key, _| {
        found.extend(parse_user_key(key));
        Walk::On
    });
    found.sort_by_key(|(_, at)| *at);
    found.into_iter().map(|(user, _)| user).collect()
}

/// The account that apps mean by the short form of this id. Like a name, that belongs to the earliest registration.
pub(crate) fn short_id_owner(rows: &dyn Rows, user: UserId) -> Option<UserId> {
    with_prefix(rows, &user.0[..ID_BYTES_MIN]).first().copied()
}

/// Whether the short form of this id belongs to another account. An attacker can generate two such keys of their own.
pub(crate) fn has_twin(rows: &dyn Rows, user: UserId) -> bool {
    short_id_owner(rows, user).is_some_and(|owner| owner != user)
}

/// The accounts that have the same short id as this one, and do not own it. Different hosts registered them.
pub(crate) fn later_twins(rows: &dyn Rows, user: UserId) -> Vec<UserId> {
    let all = with_prefix(rows, &user.0[..ID_BYTES_MIN]);
    all.iter().copied().filter(|twin| Some(twin) != all.first()).collect()
}

/// Resolves a name, ignoring case: `ann` is its owner, `ann~3f2a` a later claimant, `ann@example.org` a remote account, and
/// `~3f2a...` an account id.
pub fn resolve_name(rows: &dyn Rows, text: &str) -> Option<UserId> {
    if let Some(id) = text.strip_prefix('~') {
        return by_id(rows, id);
    }
    if let Some(handle) = Some(text.trim_start_matches('@')).filter(|handle| handle.contains('@')) {
        return handle_owner(rows, &folded_handle(handle));
    }
    let (folded, digits) = parts(text)?;
    let Some(digits) = digits else { return owner(rows, &folded) };
    if digits.len() < SUFFIX_DIGITS {
        return None;
    }
    let mut matching =
        claims(rows, &folded).into_iter().map(|(user, ..)| user).filter(|user| user.to_string().starts_with(&digits));
    let found = matching.next()?;
    matching.next().is_none().then_some(found)
}

/// The key of a record as messages name it.
pub(crate) fn of_key(rows: &dyn Rows, owner: UserId, key: &RecordKey) -> String {
    match key {
        RecordKey::Own => shown_or_id(rows, owner),
        RecordKey::Account(user) => shown_or_id(rows, *user),
        RecordKey::Post(post) => post.request.to_string(),
        RecordKey::Id(id) => id.to_string(),
        RecordKey::Tag(tag) => format!("#{tag}"),
    }
}
