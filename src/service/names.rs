//! Names: who is registered under which, and how a contested name is shown.
//!
//! A name belongs to the claim with the smallest timestamp. Later claims (possible only during a partition) are shown with
//! `~`, which names cannot hold, and the first digits of the user's id: four, or as many as tell the claimants apart.

use data_encoding::HEXLOWER_PERMISSIVE;
use serde::{Deserialize, Serialize};

use crate::error::{ErrorCode, Refusal};
use crate::id::{UserId, UserName};
use crate::service::entry::Timestamp;
use crate::service::keys;
use crate::service::records::{self, Carriers, Cause};
use crate::service::register::Register;
use crate::service::rows::{Rows, Table, Walk};

/// The fewest digits of a suffix.
const SUFFIX_DIGITS: usize = 4;
/// The fewest bytes of an id that name somebody alone: nobody can make a key whose id begins like a given one.
const ID_BYTES_MIN: usize = 7;

/// A row of Users.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UserRow {
    pub(super) cause: Cause,
    pub(super) registered: Register,
}

/// A row of Names: what LIST needs of the registration that claims the name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NameRow {
    pub(super) entries: Carriers,
    pub(super) name: UserName,
}

/// Who claims a name, in the order of the claims.
pub(super) type Claims = Vec<(UserId, Timestamp, NameRow)>;

/// A person's registration that counts: the one with the smallest timestamp.
pub(super) fn registration(rows: &dyn Rows, user: UserId) -> Option<(Timestamp, UserRow)> {
    let mut found = None;
    rows.ascend(Table::Users, &user.0, &keys::end(&user.0), &mut |key, value| {
        found = keys::parse_made(key).map(|(_, timestamp)| timestamp).zip(records::decode(value));
        Walk::Stop
    });
    found
}

/// Who owns a name.
pub(super) fn owner(rows: &dyn Rows, folded: &str) -> Option<UserId> {
    let group = keys::name_group(folded);
    let mut owner = None;
    rows.ascend(Table::Names, &group, &keys::end(&group), &mut |key, _| {
        owner = keys::parse_name(key).map(|(_, _, user)| user);
        Walk::Stop
    });
    owner
}

fn claims(rows: &dyn Rows, folded: &str) -> Claims {
    let group = keys::name_group(folded);
    let mut claims = Claims::new();
    rows.ascend(Table::Names, &group, &keys::end(&group), &mut |key, value| {
        if let Some(((_, timestamp, user), row)) = keys::parse_name(key).zip(records::decode(value)) {
            claims.push((user, timestamp, row));
        }
        Walk::On
    });
    claims
}

/// How the claimant at `index` is shown.
pub(super) fn shown(claims: &Claims, index: usize) -> String {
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

/// The name under which a person is shown; none if the person is not registered.
pub fn shown_name(rows: &dyn Rows, user: UserId) -> Option<String> {
    let (_, row) = registration(rows, user)?;
    let folded = row.registered.name.folded();
    if owner(rows, &folded) == Some(user) {
        return Some(row.registered.name.to_string());
    }
    let claims = claims(rows, &folded);
    let index = claims.iter().position(|(claimant, ..)| *claimant == user)?;
    Some(shown(&claims, index))
}

/// The name of somebody whom an entry names: registered, unless rows are missing.
pub(super) fn shown_or_id(rows: &dyn Rows, user: UserId) -> String {
    shown_name(rows, user).unwrap_or_else(|| format!("~{user}"))
}

/// Whom a name means, or the refusal that people read.
pub(super) fn resolve(rows: &dyn Rows, name: &str) -> Result<UserId, Refusal> {
    resolve_name(rows, name).ok_or_else(|| {
        let name: String = name.chars().take(80).filter(|char| !char.is_control()).collect();
        let message = format!("nobody is called {name}");
        Refusal::new(ErrorCode::UnknownUser, message)
    })
}

/// Whether a person was registered under this name, whatever suffix it has got since.
pub(super) fn may_be_called(rows: &dyn Rows, user: UserId, name: &str) -> bool {
    registration(rows, user).map(|(_, row)| row.registered.name.folded()) == parts(name).map(|(base, _)| base)
}

/// A name as it was typed, perhaps as posts mention it, parted: the folded name, and the digits after `~`.
fn parts(text: &str) -> Option<(String, Option<String>)> {
    let text = text.strip_prefix('@').unwrap_or(text);
    let (base, digits) = match text.split_once('~') {
        Some((base, digits)) => (base, Some(digits.to_ascii_lowercase())),
        None => (text, None),
    };
    Some((base.parse::<UserName>().ok()?.folded(), digits))
}

/// The person whose id begins with these bytes, written in hexadecimal.
fn by_id(rows: &dyn Rows, digits: &str) -> Option<UserId> {
    let prefix = HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).ok().filter(|prefix| prefix.len() >= ID_BYTES_MIN)?;
    let mut found = None;
    rows.ascend(Table::Users, &prefix, &keys::end(&prefix), &mut |key, _| {
        found = keys::parse_made(key).map(|(user, _)| user);
        Walk::Stop
    });
    found
}

/// Whether somebody else's id begins like this one. One can search for two keys of one's own that do.
pub(super) fn has_twin(rows: &dyn Rows, user: UserId) -> bool {
    by_id(rows, &HEXLOWER_PERMISSIVE.encode(&user.0[..ID_BYTES_MIN])).is_some_and(|other| other != user)
}

/// Whom a name means: `ann` its owner, `ann~3f2a` the claimant with that id, `~3f2a...` whoever has it; case does not matter.
pub fn resolve_name(rows: &dyn Rows, text: &str) -> Option<UserId> {
    if let Some(id) = text.strip_prefix('~') {
        return by_id(rows, id);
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
