//! How a feature declares a collection.
//!
//! Admission, merging, snapshots, compaction, reads and exports follow from the declaration. Topics and counts are stored,
//! so those of a released collection cannot change without a new cluster version.

use crate::replica::rows::Rows;
use crate::social::context::{Context, bad_request};
use crate::social::tables::derived::{CountRule, Counted};
use crate::social::tables::policy::{Access, Declared, Flag, Kept, KeyType, Policy, ValueType, Writers};
use crate::social::tables::topic::Topic;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value};

/// The vocabulary of declarations.
pub(crate) mod prelude {
    pub(crate) use super::{ANY, Declaration, FEW, declare, keeps_out, marked, only_primary};
    pub(crate) use crate::social::context::{Context, bad_request};
    pub(crate) use crate::social::tables::derived::{Count, Index, Keys, LastWrite};
    pub(crate) use crate::social::tables::policy::{Access::*, Flag::*, Kept::*, KeyType::*, ValueType::*, Writers::*};
    pub(crate) use crate::social::tables::policy::{MODERATION, large, typed};
    pub(crate) use crate::social::tables::topic::Topic;
    pub(crate) use gaggle_base::error::Refusal;
    pub(crate) use gaggle_base::id::UserId;
    pub(crate) use gaggle_base::limits;
    pub(crate) use gaggle_protocol::model::collection::Collection;
    pub(crate) use gaggle_protocol::model::record::{Record, RecordKey, Value};
}

/// The limit of collections that every timeline read loads whole.
pub(crate) const FEW: usize = limits::SUBJECTS_MAX;
/// The limit of collections that only the owner's daily quota bounds.
pub(crate) const ANY: usize = usize::MAX;

type AdmissionRule = fn(Context<'_>, &Record) -> Result<(), Refusal>;
type RepeatRule = fn(Context<'_>, &Record) -> Option<bool>;
type BlockRule = fn(&dyn Rows, UserId) -> Option<RecordKey>;

/// Everything about one collection. [`declare`] creates it, and the methods of the same names explain its fields.
#[derive(Clone, Copy)]
pub(crate) struct Declaration {
    pub(crate) collection: Collection,
    pub(crate) policy: Policy,
    pub(crate) verb: (&'static str, &'static str),
    pub(crate) admission: AdmissionRule,
    pub(crate) repeats: RepeatRule,
    pub(crate) blocks: Option<BlockRule>,
    counts: CountRule,
}

/// Declares a collection that has no rules of its own.
pub(crate) const fn declare(
    collection: Collection,
    key: KeyType,
    value: ValueType,
    writers: Writers,
    access: Access,
    kept: Kept,
) -> Declaration {
    assert!(
        collection.holds_media() == matches!(value, ValueType::Media),
        "clients must know the collections of media"
    );
    assert!(
        !matches!((writers, kept), (Writers::Operators, Kept::WithOwner) | (Writers::Owner(_), Kept::WithSite)),
        "say whose records these are"
    );
    Declaration {
        collection,
        policy: Policy { key, value, writers, access, kept, flags: &[], topics: marked },
        verb: ("store", "stored"),
        admission: |_, _| Ok(()),
        repeats: |_, _| None,
        blocks: None,
        counts: |_, _| {},
    }
}

impl Declaration {
    /// Sets the words of error messages: "you cannot ... yourself" and "you have ... already".
    pub(crate) const fn verb(mut self, present: &'static str, past: &'static str) -> Self {
        self.verb = (present, past);
        self
    }

    /// Sets the ways in which it differs from most collections.
    pub(crate) const fn flags(mut self, flags: &'static [Flag]) -> Self {
        self.policy.flags = flags;
        self
    }

    /// Adds a check of requests. It runs before the key and the value are compared with their declared types.
    pub(crate) const fn admission(mut self, admission: AdmissionRule) -> Self {
        self.admission = admission;
        self
    }

    /// Decides whether a toggle is stored although it has that value already. `None` leaves that to the general rule.
    pub(crate) const fn repeats(mut self, repeats: RepeatRule) -> Self {
        self.repeats = repeats;
        self
    }

    /// Sets the lists in which an owner's write appears, in place of [`marked`].
    pub(crate) const fn topics(mut self, topics: fn(UserId, &Record) -> Vec<Topic>) -> Self {
        self.policy.topics = topics;
        self
    }

    /// Sets the counts and index rows that a record contributes.
    pub(crate) const fn counts(mut self, counts: CountRule) -> Self {
        self.counts = counts;
        self
    }

    /// Makes its records [block](super::blocks) accounts. The function returns the key of the record that covers an account.
    pub(crate) const fn blocks(mut self, key_of: BlockRule) -> Self {
        self.blocks = Some(key_of);
        self
    }
}

/// Finds declarations. The list of features implements it, so that shared code imports no feature.
pub(crate) trait Registered {
    fn declaration(self) -> &'static Declaration;
    /// The declarations that [block](Declaration::blocks) accounts.
    fn blocking() -> impl Iterator<Item = &'static Declaration>;
}

impl Declared for Collection {
    fn policy(self) -> &'static Policy {
        &self.declaration().policy
    }
}

impl Counted for Collection {
    fn count_rule(self) -> CountRule {
        self.declaration().counts
    }
}

/// The usual topics: a toggle that is on for a post is in its owner's list of that collection.
pub(crate) fn marked(owner: UserId, record: &Record) -> Vec<Topic> {
    let is_mark = matches!((&record.key, &record.value), (RecordKey::Post(_), Value::On));
    Vec::from_iter(is_mark.then_some(Topic::Marked(owner, record.collection)))
}

/// The admission of records that the primary writes on its own.
pub(crate) fn only_primary(_: Context<'_>, _: &Record) -> Result<(), Refusal> {
    Err(bad_request("only the cluster writes these records"))
}

/// The [repeat rule](Declaration::repeats) for records such as blocks. A host that is cut off stores a repeat, so that
/// it overrides an earlier undo on the other side of the partition. An import stores it too.
pub(crate) fn keeps_out(cx: Context<'_>, record: &Record) -> Option<bool> {
    (record.value == Value::On).then(|| cx.is_import() || cx.rules.is_cut_off)
}
