//! Records: `(owner, collection, key) -> value`, where the latest timestamp wins.
//!
//! Their positional encoding extends that of the version 1 `Set`, so every stored `Set` is a record.

use std::fmt;

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use super::collection::Collection;
use super::job::ScheduledPost;
pub use super::key::key_of;
use super::media::attachment::Attachment;
use super::media::files::MediaId;
pub use super::operator_record::OperatorRecord;
use super::posts::post::PostId;
use super::posts::post::Visibility;
use super::posts::preview::LinkPreview;
use super::tagged::{self, positional};
use super::users::bulk::{BulkAction, Measure};
use super::users::preferences::WebVisibility;
use crate::model::media::attachment;
use gaggle_base::convert::join;
use gaggle_base::id::{Hashtag, PostText, PublicKey, UserId};
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// The cluster version since which an invite record can revoke credentials. An older process would store it and ignore it.
const LOCKOUT_SINCE: u16 = 3;
/// The key under which all operators act. Nobody can prove it: a process substitutes it for the proven key of a process.
pub fn operator_key() -> PublicKey {
    // `derive_key("gaggle operators", &[])`. This and the id are literals, because every authentication needs them.
    PublicKey([
        0xc4, 0x86, 0x17, 0xd2, 0x22, 0xf7, 0x85, 0x98, 0xfd, 0x41, 0xd2, 0x5f, 0x60, 0x23, 0x6f, 0xcb, 0x74, 0x9c,
        0x4a, 0xfe, 0x71, 0x6e, 0x17, 0x3b, 0x18, 0xce, 0x48, 0x98, 0x5f, 0xf6, 0x8a, 0x81,
    ])
}

/// The owner of the operators' records. With one owner, the latest change by any operator wins.
pub fn operator_id() -> UserId {
    UserId([0x3e, 0x59, 0xb1, 0xa4, 0x0b, 0x2e, 0x64, 0x15, 0xb7, 0x08, 0x99, 0x48, 0xd1, 0xf6, 0xad, 0x7c])
}

/// An [`OperatorRecord`] as it is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored<T> {
    pub key: UserId,
    /// The timestamp of its last write.
    pub written: Hlc,
    pub value: T,
}

impl<T: OperatorRecord> Stored<T> {
    /// Decodes an item of a listing.
    pub fn decode((key, written, value): (UserId, Hlc, Value)) -> Option<Self> {
        Some(Self { key, written, value: value.get()? })
    }
}

/// The key of a record. A request names an account by its name (`A = String`), an entry by its id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RecordKey<A = UserId> {
    /// The owner's only record in the collection.
    Own,
    /// Another account.
    Account(A),
    /// A post.
    Post(PostId),
    /// An opaque id, such as the hash of a key.
    Id(UserId),
    /// A hashtag, in lowercase and without `#`.
    Tag(Hashtag),
}

impl<A> RecordKey<A> {
    /// The same key with the account named in another way.
    pub fn try_map<B, E>(self, account: impl FnOnce(A) -> Result<B, E>) -> Result<RecordKey<B>, E> {
        Ok(match self {
            Self::Own => RecordKey::Own,
            Self::Account(name) => RecordKey::Account(account(name)?),
            Self::Post(post) => RecordKey::Post(post),
            Self::Id(id) => RecordKey::Id(id),
            Self::Tag(tag) => RecordKey::Tag(tag),
        })
    }
}

impl RecordKey {
    /// The collection and this key as part of a table key. Within a collection, no such key is a prefix of another.
    pub fn subject(&self, collection: Collection) -> Vec<u8> {
        let collection = &[collection as u8][..];
        match self {
            Self::Own => collection.to_vec(),
            Self::Account(id) | Self::Id(id) => join([collection, &id.0]),
            Self::Post(post) => join([collection, &post.key()]),
            Self::Tag(tag) => join([collection, tag.as_str().as_bytes(), &[0]]),
        }
    }
}

impl MediaId {
    /// The key of the upload's record.
    pub fn key<A>(self) -> RecordKey<A> {
        RecordKey::Id(self.0)
    }
}

/// The value of a record.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    /// A toggle is on.
    On,
    /// The tombstone: a toggle is off, or the value is deleted.
    Off,
    /// A text.
    Text(PostText),
    /// The tagged bytes of the collection's value type.
    Typed(#[serde(with = "serde_bytes")] Vec<u8>),
}

/// Omits typed values, which may hold private keys and must not reach a log.
impl fmt::Debug for Value {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::On => out.write_str("On"),
            Self::Off => out.write_str("Off"),
            Self::Text(text) => out.debug_tuple("Text").field(text).finish(),
            Self::Typed(bytes) => write!(out, "Typed({} bytes)", bytes.len()),
        }
    }
}

impl Value {
    /// Encodes a value of a collection's declared type.
    pub fn of<T: Encode<()>>(value: &T) -> Self {
        Self::Typed(tagged::encode(value))
    }

    /// Decodes a value of a collection's declared type; `None` for the tombstone.
    pub fn get<T: for<'a> Decode<'a, ()>>(&self) -> Option<T> {
        if let Self::Typed(bytes) = self { tagged::decode(bytes).ok() } else { None }
    }

    /// The text, if the value is one.
    pub fn into_text(self) -> Option<PostText> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }
}

/// One write of a record. Its owner is the user of the entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record<A = UserId> {
    /// The collection.
    pub collection: Collection,
    /// The key within it.
    pub key: RecordKey<A>,
    /// The new value.
    pub value: Value,
}

positional!(Record<String>, RecordKey<String>, RecordKey, Value);

impl<A> Record<A> {
    /// Its value, if that is an attachment.
    pub fn attachment(&self) -> Option<Attachment> {
        self.collection.holds_media().then(|| self.value.get()).flatten()
    }
}

impl Record {
    /// Whether writing this record deletes its owner's account.
    pub fn deletes_account_of(&self, owner: UserId) -> bool {
        self.collection == Collection::Suspend && self.key == RecordKey::Account(owner) && self.value == Value::On
    }

    /// The picture in its value, if that is a link preview.
    pub(crate) fn preview_image(&self) -> Option<Attachment> {
        (self.collection == Collection::LinkPreview).then(|| self.value.get::<LinkPreview>()?.image)?
    }

    /// Whether it is a lockout, which revokes all credentials of an account: an invite for the account's id that expired at 0.
    pub fn is_lockout(&self) -> bool {
        self.collection == Collection::Invite && matches!(&self.value, Value::Text(until) if until.as_str() == "0")
    }

    /// The cluster version since which every process understands it.
    pub fn since(&self) -> u16 {
        if self.needs_version_18() {
            return 18;
        }
        if self.needs_version_17() {
            return 17;
        }
        if self.is_large() {
            return 16;
        }
        let scheduled =
            (self.collection == Collection::ScheduledPost).then(|| self.value.get::<ScheduledPost>()).flatten();
        if scheduled.is_some_and(|one| one.post.local_only.is_some() || one.post.federated.is_some()) {
            return 11;
        }
        if self.preview_image().is_some() {
            return 10;
        }
        if self.exceeds_version_4() {
            return 6;
        }
        if self.is_lockout() { LOCKOUT_SINCE } else { self.collection.since() }
    }

    /// Whether a process before version 18 rejects its value.
    fn needs_version_18(&self) -> bool {
        match (&self.value, self.collection) {
            (Value::Typed(_), Collection::DomainRule) => {
                self.value.get().is_some_and(|rule: super::federation::DomainRule| rule.is_obfuscated.is_some())
            }
            (Value::Typed(_), Collection::RemoteTally) => {
                self.value.get().is_some_and(|tally: super::remote::RemoteTally| tally.ends.is_some())
            }
            (Value::Typed(_), Collection::ScheduledPost) => {
                self.value.get().is_some_and(|scheduled: ScheduledPost| scheduled.post.reply_policy.is_some())
            }
            (Value::Typed(_), Collection::BulkAction) => {
                self.value.get().is_some_and(|action: BulkAction| action.order.measure == Measure::Disable)
            }
            (_, _) => false,
        }
    }

    /// Whether a process before version 17 rejects its value. Admission holds profile texts to that version's limits.
    fn needs_version_17(&self) -> bool {
        match (&self.value, self.collection) {
            (Value::Typed(_), Collection::ScheduledPost) => {
                self.value.get().is_some_and(|ScheduledPost { post, media, .. }| {
                    post.needs_version_17() || media.len() > limits::POST_ATTACHMENTS_MAX
                })
            }
            (Value::Typed(_), Collection::FederationSite) => {
                self.value.get().is_some_and(|site: super::federation::FederationSite| {
                    site.handle_domain.is_some() || site.takeover.is_some()
                })
            }
            (Value::Typed(_), Collection::Totp) => {
                self.value.get().is_some_and(|totp: super::users::access::Totp| totp.former_codes.is_some())
            }
            (Value::Text(hash), Collection::Password) => hash.as_str().chars().count() > limits::PASSWORD_HASH_CHARS,
            (_, _) => attachment::need_version_17(self.attachment().as_slice()),
        }
    }

    /// Whether a process before version 16 rejects its value for its size.
    pub(crate) fn is_large(&self) -> bool {
        let has_large_text = |ScheduledPost { post, .. }| {
            post.text.is_large()
                || post.presentation.and_then(|options| options.warning).is_some_and(|text| text.is_large())
        };
        match (&self.value, self.collection) {
            (Value::Text(text), _) => text.is_large(),
            (Value::Typed(bytes), Collection::SiteSetting) => bytes.len() > limits::RECORD_BYTES_MAX,
            (Value::Typed(bytes), Collection::ProfileExtras) => bytes.len() > limits::LARGE_RECORD_BYTES_MAX,
            (Value::Typed(bytes), Collection::Evidence) => {
                bytes.len() > limits::POST_BYTES_MAX + limits::EVIDENCE_EXTRA_BYTES
            }
            (Value::Typed(bytes), Collection::ScheduledPost) => {
                bytes.len() > limits::LARGE_RECORD_BYTES_MAX || self.value.get().is_some_and(has_large_text)
            }
            (_, _) => self.attachment().is_some_and(|attachment| attachment.is_large()),
        }
    }

    /// Whether a process before version 6 would reject its hashtag, or the number of code points in its text.
    pub fn exceeds_version_4(&self) -> bool {
        let limit = Collection::PROFILE_TEXTS.into_iter().find(|(text, _)| *text == self.collection);
        match (&self.key, &self.value, limit) {
            (RecordKey::Tag(tag), _, _) => tag.has_joiner(),
            (_, Value::Text(text), Some((_, max))) => text.as_str().chars().count() > max,
            (_, _, _) => false,
        }
    }
}

/// A record that is not deleted: its key, the timestamp of its last write, and its value.
pub type Item = (RecordKey, Hlc, Value);

impl Visibility {
    /// The visibility in a `BoostVisibility` record; `None` if the boost has that of its post.
    pub fn of_boost(value: &Value) -> Option<Self> {
        let Value::Text(name) = value else { return None };
        name.as_str().parse().ok()
    }

    /// The inverse of [`Self::of_boost`].
    pub fn boost_value(self) -> Value {
        self.name().parse().map_or(Value::Off, Value::Text)
    }
}

impl WebVisibility {
    /// The choice that a record holds. An unknown one must not widen an audience.
    pub fn of(value: Value) -> Self {
        if value == Value::Off { Self::Unlisted } else { value.get().unwrap_or(Self::None) }
    }

    /// The value of its record. The default has none, so that a site without other choices needs no checks.
    pub fn value(self) -> Value {
        if self == Self::Unlisted { Value::Off } else { Value::of(&self) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operators_key_and_id_are_the_derived_ones() {
        assert_eq!(operator_key(), PublicKey(blake3::derive_key("gaggle operators", &[])));
        assert_eq!(operator_id(), UserId::of(&operator_key()));
    }
}
