//! Codes, passwords and invites as operations. The cluster stores only their hashes.
//!
//! The request that uses a code or an invite has an id derived from it. A second use is then the same request with other
//! content, and is rejected. During a partition, each side may accept one use.

use crate::model::collection::Collection;
use crate::model::record::{Record, RecordKey, Value};
use crate::model::requests::operation::Operation;
use crate::model::requests::query::Query;
use crate::model::users::access::InviteTerms;
use crate::model::users::account::Login;
use gaggle_base::id::{InvalidName, PostText, PublicKey, RequestId, UserId};
use gaggle_base::time::Wall;

/// The prefix of a code that a user grants to an app. Only a gateway may exchange it, because the gateway limits the app
/// to its scopes, while a device may do everything.
pub const GRANT: &str = "grant ";

/// The key that represents an access token. It has no private key, so only a gateway that saw the token can use it.
pub fn token_key(token: &str) -> PublicKey {
    PublicKey(blake3::derive_key("gaggle access token", token.as_bytes()))
}

/// The stored hash of a code.
pub fn code_key(code: &str) -> UserId {
    UserId::of(&PublicKey(blake3::derive_key("gaggle device code", code.as_bytes())))
}

/// The stored hash of an invite. Users may type an invite in capitals.
pub fn invite_key(text: &str) -> UserId {
    UserId::of(&PublicKey(blake3::derive_key("gaggle invite", text.trim().to_lowercase().as_bytes())))
}

/// The text of a recovery invite. Nobody can register with it, because no typed text has a zero byte.
pub fn recovery_text(user: UserId, code: &str) -> String {
    format!("{user}\0{code}")
}

/// The id of the one request that uses a code.
pub fn code_id(code: UserId) -> RequestId {
    derived_id("code", code)
}

/// The id of the one request that uses an invite.
pub fn invite_id(invite: UserId) -> RequestId {
    derived_id("invite", invite)
}

/// The id of the one login that uses a two-factor code.
pub fn second_factor_id(code: &str) -> RequestId {
    derived_id("factor", code_key(code))
}

/// What separates the stretched password from the two-factor code in a login.
const SECOND_FACTOR: &str = "+totp:";

/// The stretched password and the two-factor code of a login.
pub fn factors(text: &str) -> (&str, Option<&str>) {
    text.split_once(SECOND_FACTOR).map_or((text, None), |(proof, code)| (proof, Some(code)))
}

/// A request id that is derived from a hash.
#[expect(clippy::expect_used, reason = "a short word and hexadecimal digits are a valid id")]
pub fn derived_id(purpose: &'static str, hash: UserId) -> RequestId {
    format!("{purpose}-{hash}").parse().expect("a derived id is valid")
}

fn expiry(until: Wall) -> Result<Value, InvalidName> {
    until.0.to_string().parse().map(Value::Text)
}

impl Record<String> {
    /// Whether this request adds or revokes a key.
    pub fn changes_devices(&self) -> bool {
        self.collection == Collection::Device
            || (self.collection == Collection::Password && matches!(self.key, RecordKey::Account(_)))
    }

    /// Whether it presents a password or a code.
    pub fn presents_code(&self) -> bool {
        self.changes_devices() && matches!(self.value, Value::Text(_))
    }
}

impl Query {
    /// The expiry of an invite, in decimal. Only for operators.
    pub fn invite_expiry(text: &str) -> Self {
        Self::Record(Collection::Invite, RecordKey::Id(invite_key(text)))
    }
}

impl Operation {
    /// Offers a code with which one new key can be added to the caller's account, until the given time.
    pub fn offer_code(code: &str, until: Wall) -> Result<Self, InvalidName> {
        Ok(Self::set(Collection::DeviceCode, RecordKey::Id(code_key(code)), expiry(until)?))
    }

    /// Sets the password with which keys can be added to the caller's account. `code` is the stretched password.
    pub fn set_password(code: &str) -> Result<Self, InvalidName> {
        Ok(Self::set_own(Collection::Password, Value::Text(code_key(code).to_string().parse()?)))
    }

    /// Labels one of the caller's devices.
    pub fn name_device(key: UserId, name: PostText) -> Self {
        Self::set(Collection::DeviceName, RecordKey::Id(key), Value::Text(name))
    }

    /// Adds the caller's key to an account, using a code.
    pub fn add_device(name: impl Into<String>, code: PostText) -> Self {
        Self::set_account(Collection::Device, name, Value::Text(code))
    }

    /// Adds the caller's key to an account, using the stretched password.
    pub fn add_device_by_password(name: impl Into<String>, code: PostText) -> Self {
        Self::set_account(Collection::Password, name, Value::Text(code))
    }

    /// Adds a two-factor code, as the user typed it, to a login by password.
    pub fn with_second_factor(mut self, typed: &str) -> Result<Self, InvalidName> {
        let code: String = typed.chars().filter(char::is_ascii_alphanumeric).take(32).collect();
        if let Self::Record(Record { collection: Collection::Password, value: Value::Text(proof), .. }) = &mut self
            && !code.is_empty()
        {
            *proof = format!("{}{SECOND_FACTOR}{}", proof.as_str(), code.to_lowercase()).parse()?;
        }
        Ok(self)
    }

    /// The hash of the password, if this login presents a two-factor code. Guesses are counted under that hash, so an
    /// attacker without the password cannot use up an account's attempts.
    pub fn second_factor_guess(&self) -> Option<UserId> {
        let Self::Record(Record { collection: Collection::Password, value: Value::Text(text), .. }) = self else {
            return None;
        };
        let (proof, code) = factors(text.as_str());
        code.map(|_| code_key(proof))
    }

    /// Revokes one of the caller's devices.
    pub fn revoke_device(key: UserId) -> Self {
        Self::set(Collection::Device, RecordKey::Id(key), Value::Off)
    }

    /// Revokes the device that was added with this code. Only for a gateway that writes as the account.
    pub fn revoke_device_of(code: &str) -> Self {
        Self::revoke_device(code_key(code))
    }

    /// Lets one user register with this text, until the given time. Only for operators.
    pub fn invite(text: &str, until: Wall) -> Result<Self, InvalidName> {
        Ok(Self::set(Collection::Invite, RecordKey::Id(invite_key(text)), expiry(until)?))
    }

    /// Gives an invite several uses or a note. It is written before the invite.
    pub fn invite_terms(text: &str, terms: &InviteTerms) -> Self {
        Self::set(Collection::InviteTerms, RecordKey::Id(invite_key(text)), Value::of(terms))
    }

    /// Revokes every key, code and password that an account has now. Only for operators.
    pub fn lockout(user: UserId) -> Result<Self, InvalidName> {
        Ok(Self::set(Collection::Invite, RecordKey::Id(user), expiry(Wall(0))?))
    }

    /// Lets a user who has lost all credentials add a key with this code, until the given time or a new password.
    pub fn invite_back(user: UserId, code: &str, until: Wall) -> Result<Self, InvalidName> {
        Self::invite(&recovery_text(user, code), until)
    }

    /// Cancels an unused invite or, if an account is given, its recovery invite. A used recovery invite is rejected
    /// only if this request has the id of the one that used the code.
    pub fn end_invite(user: Option<UserId>, text: &str) -> Self {
        let text = user.map_or_else(|| text.to_owned(), |user| recovery_text(user, text));
        Self::set(Collection::Invite, RecordKey::Id(invite_key(&text)), Value::Off)
    }

    /// The id that this request must have, if the client may not choose one.
    pub fn fixed_id(&self) -> Option<RequestId> {
        match self {
            Self::Record(Record { collection: Collection::Device, value: Value::Text(code), .. }) => {
                Some(code_id(code_key(code.as_str())))
            }
            Self::Record(Record { collection: Collection::Password, value: Value::Text(text), .. }) => {
                factors(text.as_str()).1.map(second_factor_id)
            }
            Self::Register(Login { invite, .. }) => invite.as_ref().map(|text| invite_id(invite_key(text.as_str()))),
            Self::Record(_) | Self::Post(_) | Self::Revision(_) | Self::RemoveFollower(_) | Self::Dated(_) => None,
        }
    }

    /// Whether it presents a password or a code, which may be a guess.
    pub fn presents_code(&self) -> bool {
        matches!(self, Self::Record(record) if record.presents_code())
    }

    /// Whether it revokes a key. No quota rejects that, because a thief may have used the quota up.
    pub fn revokes(&self) -> bool {
        matches!(self, Self::Record(Record { collection: Collection::Device, value: Value::Off, .. }))
    }
}

/// An id that follows from another. That of a UUIDv7 keeps its time, so that both are forgotten together.
pub fn step_id(id: &RequestId, label: &[u8]) -> RequestId {
    let hash = blake3::derive_key("gaggle command step", &[id.as_str().as_bytes(), &[0], label].concat());
    let UserId(mut bytes) = UserId::of(&PublicKey(hash));
    let Some(uuid) = id.uuid() else { return derived_id("step", UserId(bytes)) };
    bytes[..6].copy_from_slice(&uuid.as_bytes()[..6]);
    let builder = uuid::Builder::from_bytes(bytes).with_variant(uuid::Variant::RFC4122);
    builder.with_version(uuid::Version::SortRand).into_uuid().into()
}
