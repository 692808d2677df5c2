//! What the tables know about a collection. Its feature [declares](crate::social::declaration) that.

use minicbor::{Decode, Encode};

use super::topic::Topic;
use crate::replica::rows::Rows;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::record::{Record, RecordKey, Value, operator_id};
use gaggle_protocol::model::tagged;

/// How many code points a profile's text may have for each character of its limit, because admission counts graphemes.
const CODE_POINTS_PER_CHAR: usize = 5;

/// The types, permissions and storage rules of a collection.
#[derive(Debug, Clone, Copy)]
pub struct Policy {
    pub(crate) key: KeyType,
    pub(crate) value: ValueType,
    pub(crate) writers: Writers,
    pub(crate) access: Access,
    pub(crate) kept: Kept,
    pub(crate) flags: &'static [Flag],
    /// The lists in which an owner's write appears.
    pub(crate) topics: fn(UserId, &Record) -> Vec<Topic>,
}

/// What the keys of a collection are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyType {
    /// There is one record per owner.
    Own,
    /// Other accounts.
    Account,
    /// Posts that the owner may read.
    Post,
    /// The owner's posts.
    OwnPost,
    /// Opaque 16-byte ids.
    Id,
    /// Hashtags.
    Tag,
}

/// What the values of a collection are, besides the tombstone.
#[derive(Debug, Clone, Copy)]
pub enum ValueType {
    /// The record is on or off.
    Toggle,
    /// A text of at most so many characters.
    Text(usize),
    /// A struct with tagged fields, of at most `RECORD_BYTES_MAX`. The function checks its bytes.
    Typed(fn(&[u8]) -> bool),
    /// An attachment. The record keeps its files until it is overwritten.
    Media,
}

/// The value type `T`.
pub(crate) const fn typed<T: Encode<()> + for<'a> Decode<'a, ()>>() -> ValueType {
    ValueType::Typed(|bytes| bytes.len() <= limits::RECORD_BYTES_MAX && tagged::decode_exact::<T>(bytes).is_ok())
}

/// The value type `T`, with a higher limit.
pub(crate) const fn large<T: Encode<()> + for<'a> Decode<'a, ()>>() -> ValueType {
    ValueType::Typed(|bytes| bytes.len() <= limits::LARGE_RECORD_BYTES_MAX && tagged::decode_exact::<T>(bytes).is_ok())
}

/// The value type `T`, which may hold long texts. `Record::since` must say from which size it needs cluster version 16.
pub(crate) const fn long<T: Encode<()> + for<'a> Decode<'a, ()>, const BYTES_MAX: usize>() -> ValueType {
    ValueType::Typed(|bytes| bytes.len() <= BYTES_MAX && tagged::decode_exact::<T>(bytes).is_ok())
}

/// Who may write the records of a collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writers {
    /// Each account writes its own, and has at most so many at a time.
    Owner(usize),
    /// Operators, who all own the same records.
    Operators,
}

/// Who may read the records of a collection, and whether they leave the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// Everybody may read them. They are in exports and mirrors.
    Public,
    /// Only the owner may read them. They are in exports.
    Private,
    /// Only the owner may read them. They are not exported, because they mean nothing in another cluster or grant
    /// access.
    Local,
    /// Only a gateway may read them, on behalf of the owner. They are not exported.
    Secret,
    /// Only the cluster's processes and operators may read them, and never on behalf of a user. They are not exported.
    Cluster,
}

/// How long the records of a collection stay. The [purge](crate::social::compaction) removes what has ended.
///
/// In every case, an overwritten value with text ends too, unless the collection [keeps its history](Flag::KeepsHistory).
#[derive(Debug, Clone, Copy)]
pub enum Kept {
    /// They belong to no account.
    WithSite,
    /// They end with their owner's account.
    WithOwner,
    /// Their text also ends with the account that their key names.
    WithKey,
    /// Their text also ends at the time that this function returns for an owner's last write, and its timestamp.
    Until(fn(&dyn Rows, UserId, &Record, Hlc) -> Option<Wall>),
    /// They outlive the accounts that they concern, for this reason.
    Always(&'static str),
}

/// Why the decisions of moderators, and what has led to them, are kept.
pub(crate) const MODERATION: &str = "deleting an account must not erase what it has done, or what was done about that";

/// A way in which a collection differs from most.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flag {
    /// Compaction keeps its overwritten values, because they still decide something or expire in another way.
    KeepsHistory,
    /// It grants or revokes access, and its timestamp decides which other credentials it ends.
    Credential,
    /// Its values have only ids, numbers and states. So its old ones leave the store only where that saves space.
    NoText,
    /// The undo of a bulk action restores its overwritten value.
    Restorable,
    /// An absent host may have a write that keeps its records from ending.
    AwaitsAllHosts,
    /// Compaction removes each of its writes after `TRANSIENT_LIFETIME`, even the last one.
    Transient,
    /// Retention removes its records, as it does all whose key is a post.
    Expires,
    /// It holds the cutoffs of compaction.
    Cutoffs,
    /// The inverse index lists its records that have a value, as it does toggles that are on.
    Listed,
    /// Like [`Self::Listed`], but the index holds the value too, so that one scan can count the records.
    ListedWithValue,
    /// A gateway may write it for a key without an account. It limits those writes per address, whereas another client
    /// could generate keys without end.
    PrecedesAccount,
    /// It only accompanies an act, so a write that changes nothing is not stored.
    Incidental,
    /// A remote account's activities, and their undos, decide its values.
    SetByActivities,
    /// Its records do not count while their owner is suspended.
    CountedWhileActive,
    /// Only moderators may read it. It may refer to restricted posts.
    Confidential,
    /// Moderators may write it. The operators' other collections need an admin.
    ForModerators,
    /// It may be written only against an account with a lower role.
    Sanction,
    /// It configures the machines, which no role of an account allows.
    ConfiguresHosts,
}

/// Gives the tables a collection's policy, so that they import no feature.
pub trait Declared: Copy {
    fn policy(self) -> &'static Policy;

    fn has(self, flag: Flag) -> bool {
        self.policy().flags.contains(&flag)
    }

    /// Whether only operators write it.
    fn is_for_operators(self) -> bool {
        self.policy().writers == Writers::Operators
    }

    /// Whether its values may have what somebody has written, or a secret.
    fn holds_text(self) -> bool {
        !matches!(self.policy().value, ValueType::Toggle) && !self.has(Flag::NoText)
    }

    /// Whether a deleted account loses its records. The merge depends on this, so it must not change for a released collection.
    fn ends_with_owner(self) -> bool {
        !self.is_for_operators() && !matches!(self.policy().kept, Kept::Always(_))
    }

    /// Whether everybody may read it.
    fn is_public(self) -> bool {
        self.policy().access == Access::Public
    }

    /// Whether only processes of the cluster may read it.
    fn is_secret(self) -> bool {
        matches!(self.policy().access, Access::Secret | Access::Cluster)
    }

    /// Whether it holds the cluster's own state, such as its members and certificates.
    fn is_of_cluster(self) -> bool {
        self.policy().access == Access::Cluster
    }

    /// Whether exports include it.
    fn is_exported(self) -> bool {
        matches!(self.policy().access, Access::Public | Access::Private)
    }
}

/// Whether only operators may write a record, and `owner` is not an operator.
pub(crate) fn is_forbidden_to(record: &Record, owner: UserId) -> bool {
    record.collection.is_for_operators()
        && owner != operator_id()
        && !record.deletes_account_of(owner)
        && !marks_missing_post(record, owner)
}

/// Whether a removal is in the name of a remote post's own author, because that server does not find it.
pub(crate) fn marks_missing_post(record: &Record, owner: UserId) -> bool {
    let (Collection::Remove, RecordKey::Post(post)) = (record.collection, &record.key) else { return false };
    post.author == owner && gaggle_protocol::model::activity_id::parse(&post.request).is_some()
}

/// Rejects a record that does not match the declaration of its collection.
pub(crate) fn check(record: &Record, owner: UserId) -> Result<(), &'static str> {
    let policy = record.collection.policy();
    // Admission rejects this too: only a primary restores a deleted remote account.
    let is_restoration = record.collection == Collection::Suspend && record.key == RecordKey::Account(owner);
    if is_forbidden_to(record, owner) && !is_restoration {
        return Err("only operators may set this");
    }
    let key_fits = match &record.key {
        RecordKey::Own => policy.key == KeyType::Own,
        RecordKey::Account(_) => policy.key == KeyType::Account,
        RecordKey::Post(post) => {
            policy.key == KeyType::Post || (policy.key == KeyType::OwnPost && post.author == owner)
        }
        RecordKey::Id(_) => policy.key == KeyType::Id,
        RecordKey::Tag(_) => policy.key == KeyType::Tag,
    };
    let value_fits = match (&record.value, policy.value) {
        (Value::Off, _) | (Value::On, ValueType::Toggle) => true,
        // Admission counts the characters of a large bio.
        (Value::Text(text), _) if text.is_large() => record.collection == Collection::About,
        (Value::Text(text), ValueType::Text(max)) => {
            let is_profile = Collection::PROFILE_TEXTS.iter().any(|(text, _)| *text == record.collection);
            text.as_str().chars().count() <= if is_profile { CODE_POINTS_PER_CHAR * max } else { max }
        }
        (Value::Typed(bytes), ValueType::Typed(is_valid)) => is_valid(bytes),
        (Value::Typed(bytes), ValueType::Media) => tagged::decode_exact(bytes).is_ok_and(|found: Attachment| {
            found.check().is_ok() && (record.collection != Collection::Upload || record.key == found.files.id.key())
        }),
        (_, _) => false,
    };
    match (key_fits, value_fits) {
        (true, true) => Ok(()),
        (false, _) => Err("this kind of record cannot have that key"),
        (true, false) => Err("this kind of record cannot have that value"),
    }
}
