//! Devices: the keys that speak for a person.
//!
//! A person begins with one key, and adds others by a code: a device that is logged in sets the code's hash and end,
//! and whoever shows the code with a new key before that is added. The request that uses a code has an id made from the
//! code, so a second use is the same request of somebody else, and refused. Who has lost all devices gets a code from
//! an operator, who ends all earlier keys, codes and the password before: somebody else may have them. A password is a code that has no
//! end. A key that was revoked speaks for nobody. Whom a key speaks for is looked up in the transaction that admits or answers, so a
//! revocation holds as soon as it is here.
//!
//! A key is named by its hash, which is also the id of the person who begins with it. An access token is a device, too: its
//! key is [`token_key`], which nobody can prove. Only a front door, which has seen the token, speaks with it.

use serde::{Deserialize, Serialize};

use crate::error::{ErrorCode, Refusal};
use crate::id::{PostText, PublicKey, RequestId, UserId};
use crate::limits;
use crate::service::entry::Timestamp;
use crate::service::keys;
use crate::service::kind::{Asker, WriteOp};
use crate::service::names;
use crate::service::operators;
use crate::service::people;
use crate::service::records;
use crate::service::register::{Login, Source};
use crate::service::rows::{Rows, Table, Walk};
use crate::service::set::{self, Set, SetRow, Setting, Subject, Value};
use crate::service::view::View;
use crate::time::{Hlc, Wall};
use crate::topology::Readers;

/// How the code begins that a person grants to an app. Only front doors may exchange it: they see to it that the app may do no
/// more than was granted, while a device may do everything.
pub const GRANT: &str = "grant ";

/// A key that speaks for a person.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// The key's hash.
    pub key: UserId,
    /// When it was added.
    pub added: Hlc,
    /// What it is called; empty if it has no name.
    pub name: String,
}

/// The key of an access token.
pub fn token_key(token: &str) -> PublicKey {
    PublicKey(blake3::derive_key("gaggle access token", token.as_bytes()))
}

impl WriteOp {
    /// Lets somebody who shows this code add a key until then.
    pub fn offer_code(code: &str, until: Wall) -> Result<Self, crate::id::InvalidName> {
        let value = Value::Text(until.0.to_string().parse()?);
        Ok(Self::Set(Set { setting: Setting::DeviceCode, subject: Subject::Key(code_key(code)), value }))
    }

    /// Lets whoever shows this code add keys from now on. It must be as hard to guess as the password that it was made from.
    pub fn set_password(code: &str) -> Result<Self, crate::id::InvalidName> {
        Ok(Self::set_own(Setting::Password, Value::Text(code_key(code).to_string().parse()?)))
    }

    /// Whether it shows a password or a code, which may be a guess.
    pub(crate) fn shows_code(&self) -> bool {
        matches!(self, Self::Set(set) if concerns(set) && matches!(set.value, Value::Text(_)))
    }

    /// Whether it ends a key. No budget refuses that: a thief may have used it up.
    pub(crate) fn revokes(&self) -> bool {
        matches!(self, Self::Set(Set { setting: Setting::Device, value: Value::Off, .. }))
    }

    /// The id that this request must have, if the client may not choose one.
    pub fn fixed_id(&self) -> Option<RequestId> {
        match self {
            Self::Set(Set { setting: Setting::Device, value: Value::Text(code), .. }) => {
                Some(code_id(code_key(code.as_str())))
            }
            Self::Register(Login { invite, .. }) => invite.as_ref().map(operators::registration_id),
            Self::Set(_) | Self::Post(_) | Self::Revision(_) | Self::Trim(_) => None,
        }
    }

    /// Says what a key of one's own is called.
    pub fn name_device(key: UserId, name: PostText) -> Self {
        Self::Set(Set { setting: Setting::DeviceName, subject: Subject::Key(key), value: Value::Text(name) })
    }

    /// Adds the key of this connection to a person's.
    pub fn add_device(name: impl Into<String>, code: PostText) -> Self {
        Self::set_person(Setting::Device, name, Value::Text(code))
    }

    /// Adds the key of this connection to a person's, by the password.
    pub fn add_device_by_password(name: impl Into<String>, code: PostText) -> Self {
        Self::set_person(Setting::Password, name, Value::Text(code))
    }

    /// Revokes a key of one's own.
    pub fn revoke_device(key: UserId) -> Self {
        Self::Set(Set { setting: Setting::Device, subject: Subject::Key(key), value: Value::Off })
    }
}

/// What somebody is told whose key was revoked.
pub(super) fn revoked() -> Refusal {
    let message = "this device was revoked: log in with a new key and a code from another device";
    Refusal::new(ErrorCode::NotRegistered, message)
}

/// What is stored of a code.
fn code_key(code: &str) -> UserId {
    UserId::of(&PublicKey(blake3::derive_key("gaggle device code", code.as_bytes())))
}

/// What somebody is told whose code does not let him in.
pub(super) fn wrong_code() -> Refusal {
    let message = "this code is wrong, too old or used, or older than a logout or a new password: make a new one on the other device";
    Refusal::new(ErrorCode::WrongCode, message)
}

/// Whom a key speaks for, or why it speaks for nobody now.
pub(super) fn speaker(rows: &dyn Rows, key: UserId) -> Result<UserId, Refusal> {
    // Operators are who holds the key of a process, now. Else a thief of one could make himself a device of theirs, or shut them out for good.
    if key == operators::id() {
        return Ok(key);
    }
    let person = person(rows, key).filter(|person| *person != operators::id()).ok_or_else(revoked)?;
    operators::check_person(rows, person)?;
    Ok(person)
}

/// The person whom a key speaks for, if that one has a name.
pub fn named_speaker(rows: &dyn Rows, key: &PublicKey) -> Option<UserId> {
    speaker(rows, UserId::of(key)).ok().filter(|person| names::registration(rows, *person).is_some())
}

/// Who reads with a key, or why nothing is read with it now.
pub(super) fn reader(rows: &dyn Rows, key: UserId, readers: Readers) -> Result<UserId, Refusal> {
    let reader = speaker(rows, key)?;
    let may_read = match readers {
        Readers::Everybody => true,
        // Front doors read as operators, for people whom they know.
        Readers::People => names::registration(rows, reader).is_some() || reader == operators::id(),
    };
    if may_read { Ok(reader) } else { Err(people::not_registered()) }
}

/// Whom a key speaks for, by all that is held; none if it was revoked.
fn person(rows: &dyn Rows, key: UserId) -> Option<UserId> {
    let about = Subject::Key(key);
    let mut person = None;
    set::each_of(rows, Setting::Device, &about, &mut |user| {
        person = Some(user);
        Walk::Stop
    });
    let person = person.or_else(|| match set::last(rows, key, Setting::Device, &about) {
        Some((_, SetRow { set: Set { value: Value::Off, .. }, .. })) => None,
        Some(_) | None => Some(key),
    })?;
    let end = operators::shut_out(rows, person);
    let is_newer = || set::last(rows, person, Setting::Device, &about).is_some_and(|(at, _)| at.hlc > end);
    (end == Hlc::ZERO || is_newer()).then_some(person)
}

/// All keys that speak for a person, the first one first.
pub(super) fn devices(rows: &dyn Rows, user: UserId) -> Vec<Device> {
    let name = |key| {
        let name = set::last(rows, user, Setting::DeviceName, &Subject::Key(key)).and_then(|(_, row)| row.text());
        name.map(String::from).unwrap_or_default()
    };
    let mut first =
        names::registration(rows, user).map(|(at, _)| Device { key: user, added: at.hlc, name: name(user) });
    let mut others: Vec<Device> = Vec::new();
    each_change(rows, user, &mut |at, set| {
        if let Subject::Key(key) = set.subject {
            first.take_if(|device| device.key == key);
            others.pop_if(|device| device.key == key);
            others.extend((set.value == Value::On).then(|| Device { key, added: at.hlc, name: name(key) }));
        }
    });
    let end = operators::shut_out(rows, user);
    first.into_iter().chain(others).filter(|device| device.added > end).collect()
}

/// As many of them as one answer holds, the oldest first: whoever has stolen one can add thousands.
pub(super) fn listed(rows: &dyn Rows, user: UserId) -> Vec<Device> {
    let (mut devices, mut bytes) = (devices(rows, user), 0);
    devices.sort_by_key(|device| device.added);
    let fits = |device: &Device| {
        bytes += size_of::<Device>() + device.name.len();
        bytes <= limits::ANSWER_BYTES_MAX
    };
    devices.into_iter().take_while(fits).collect()
}

/// Whether a key is among them.
fn is_device(rows: &dyn Rows, user: UserId, key: UserId) -> bool {
    let added = match set::last(rows, user, Setting::Device, &Subject::Key(key)) {
        Some((at, row)) => (row.set.value == Value::On).then_some(at),
        None => names::registration(rows, user).map(|(at, _)| at).filter(|_| key == user),
    };
    added.is_some_and(|at| at.hlc > operators::shut_out(rows, user))
}

/// Visits all changes of a person's devices, by key and time.
fn each_change(rows: &dyn Rows, user: UserId, visit: &mut dyn FnMut(Timestamp, Set)) {
    let prefix = [&user.0[..], &[Setting::Device as u8]].concat();
    rows.ascend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
        if let Some((at, row)) = set::parse_timestamp(key).zip(records::decode::<SetRow>(value)) {
            visit(at, row.set);
        }
        Walk::On
    });
}

/// In whose name a request about devices is made: a new key speaks for nobody yet.
pub(super) fn author(asker: Asker<'_>, request: &Set<String>) -> UserId {
    match &request.subject {
        Subject::Person(name) => names::resolve_name(asker.rows, name).unwrap_or(asker.user),
        Subject::Oneself | Subject::Post(_) | Subject::Key(_) | Subject::Tag(_) => asker.user,
    }
}

/// What an admitted code makes.
pub(super) fn added(asker: Asker<'_>) -> Set {
    Set { setting: Setting::Device, subject: Subject::Key(UserId::of(&asker.key)), value: Value::On }
}

/// Whether a request adds or ends a key.
pub(super) fn concerns(request: &Set<String>) -> bool {
    request.setting == Setting::Device
        || (request.setting == Setting::Password && matches!(request.subject, Subject::Person(_)))
}

/// Admits a new key that shows a code, or the end of an old key.
pub(super) fn admit(asker: Asker<'_>, request: &Set<String>) -> Result<Set, Refusal> {
    let refuse = |code, message: &str| Err(Refusal::new(code, message));
    match (&request.subject, &request.value) {
        (Subject::Person(name), Value::Text(code)) => {
            let person = names::resolve(asker.rows, name)?;
            if names::registration(asker.rows, UserId::of(&asker.key)).is_some() {
                return refuse(ErrorCode::OtherName, "this key has a name of its own: log in with a new key");
            }
            if code.as_str().starts_with(GRANT) && asker.rules.source != Source::Door {
                return Err(wrong_code());
            }
            let fits = if request.setting == Setting::Password { is_password } else { is_offered };
            let fits = fits(asker, person, code.as_str());
            match (fits, request.setting) {
                (true, _) => Ok(added(asker)),
                (false, Setting::Password) => refuse(ErrorCode::WrongCode, "this name or password is wrong"),
                (false, _) => Err(wrong_code()),
            }
        }
        (Subject::Key(key), Value::Off) => {
            if !is_device(asker.rows, asker.user, *key) {
                return refuse(ErrorCode::NotJoined, "this is not one of your devices: nothing to revoke");
            }
            // Who revokes another key still has this one. To look through thousands takes long, while others wait.
            let may_be_last = *key == UserId::of(&asker.key) && password(asker.rows, asker.user).is_none();
            if may_be_last && asker.rules.source != Source::Import && devices(asker.rows, asker.user).len() == 1 {
                return refuse(ErrorCode::Oneself, "this is your only device: add another one first");
            }
            Ok(Set { setting: Setting::Device, subject: Subject::Key(*key), value: Value::Off })
        }
        (_, _) => refuse(ErrorCode::BadRequest, "a device is added by a code and revoked by its id"),
    }
}

/// What is stored of a person's password.
pub(super) fn password(rows: &dyn Rows, person: UserId) -> Option<PostText> {
    let last = set::last(rows, person, Setting::Password, &Subject::Oneself);
    last.filter(|(at, _)| at.hlc > operators::shut_out(rows, person))?.1.text()
}

fn is_password(asker: Asker<'_>, person: UserId, code: &str) -> bool {
    password(asker.rows, person).is_some_and(|password| password.as_str() == code_key(code).to_string())
}

/// Whether a person or an operator has offered this code, and it has not ended. That it is used once is up to the request's id.
fn is_offered(asker: Asker<'_>, person: UserId, code: &str) -> bool {
    let key = code_key(code);
    let offered = set::last(asker.rows, person, Setting::DeviceCode, &Subject::Key(key));
    let end = operators::shut_out(asker.rows, person);
    let is_offered = offered.is_some_and(|(at, row)| {
        at.hlc > end && row.holds_at(at, limits::DEVICE_CODE_MAX, asker.wall) && !is_outdated(asker, person, code, at)
    });
    *asker.id == code_id(key) && (is_offered || operators::have_invited_back(asker, person, code))
}

/// Whether a device was revoked or the password changed since a code was offered: a thief may have made it, to come back with.
fn is_outdated(asker: Asker<'_>, person: UserId, code: &str, offered: Timestamp) -> bool {
    let password =
        |before| View::new(asker.rows, asker.held).setting_before(person, Setting::Password, &Subject::Oneself, before);
    let is_grant = code.starts_with(GRANT);
    // The first password ends only what no revocation does.
    let mut is_outdated =
        password(None).is_some_and(|(at, _)| at > offered && (is_grant || password(Some(at)).is_some()));
    // A browser that only lets an app in is revoked before the app comes. And an app offers no further code.
    if !is_grant {
        each_change(asker.rows, person, &mut |at, set| is_outdated |= at > offered && set.value == Value::Off);
    }
    is_outdated
}

/// The id of the one request that uses a code.
#[expect(clippy::expect_used, reason = "hexadecimal digits are an id by its rule")]
fn code_id(code: UserId) -> RequestId {
    format!("code-{code}").parse().expect("a code's id is an id")
}
