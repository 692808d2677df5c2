//! The one trait through which the engine learns what entries mean.
//!
//! Most entries carry a request, and leave one row, their *effect*. A *revision* changes or deletes the effect of an
//! earlier request. A *trim* removes old effects. The engine merges these; the implementation says where an effect is
//! stored and keeps the indexes that derive from it.

use std::fmt::Debug;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::replica::digest::Digested;
use crate::replica::keys::Timestamp;
use crate::replica::rows::{Rows, Table};
use gaggle_base::id::{EntryId, Origin, RequestId, Seq, UserId, VersionVector};
use gaggle_base::time::Hlc;

/// What an entry holds. Every method must give the same result at every host of a cluster.
pub trait Payload: Clone + Eq + Debug + Serialize + DeserializeOwned {
    /// The kind of an effect. With the effect's subject, it locates the row.
    type Kind: Copy + Eq + Debug + Serialize + DeserializeOwned;
    /// What a revision changes.
    type Change: Clone + Ord + Debug + Serialize + DeserializeOwned;

    /// The kind of effect that revisions apply to, and that trims remove.
    const EXPIRING: Self::Kind;
    /// The table of those effects. Its keys are those of [`super::keys::listed`], without a prefix.
    const EXPIRING_TABLE: Table;
    /// The kind of effect that overwrites its user's earlier ones with the same subject. Cutoffs are of this kind too.
    const OVERWRITING: Self::Kind;
    /// The table of those effects. Its keys start with the user and the subject.
    const OVERWRITING_TABLE: Table;

    /// How the entry changes the tables.
    fn action(&self) -> MergeAction<'_, Self::Change>;
    /// The payload of a trim.
    fn trim(before: Hlc) -> Self;
    /// The payload of a [cutoff](super::cutoff). Its request must be kept as long as those in its scope would be.
    fn cutoff(scope: &Scope) -> Self;
    /// The inverse of [`Self::cutoff`].
    fn cutoff_scope(&self) -> Option<Scope>;
    /// The payload of a revision.
    fn revision(user: UserId, request: RequestId, change: Self::Change) -> Self;
    /// Whether a revision deletes its target.
    fn is_delete(change: &Self::Change) -> bool;
    /// The effect after a revision.
    #[must_use]
    fn revised(self, change: &Self::Change) -> Self;

    /// Validates the payload for an entry of this user and timestamp. A peer may send anything, so this must reject
    /// what no primary would create.
    fn check(&self, user: UserId, hlc: Hlc) -> Result<(), &'static str>;
    /// The cluster version since which every process understands this payload.
    fn since(&self) -> u16;

    /// Whether later effects may name this one, and be hidden from readers until it is stored.
    fn is_prerequisite(&self) -> bool {
        false
    }

    /// Whether a host that receives this write must check its record against concurrent writes.
    fn may_conflict(&self, _id: &RequestId) -> bool {
        false
    }

    /// Whether the overwriting effects with this subject can get a final cutoff.
    fn can_end(subject: &[u8]) -> bool;

    /// Whether the overwriting effects with this subject are in the [scope of their user](Scope::User).
    fn ends_with_user(subject: &[u8]) -> bool;

    /// Whether an overwriting effect with this subject can be [removed on its own](Scope::Request).
    fn may_have_text(subject: &[u8]) -> bool;

    /// Whether the entries of a request with this id, kind and subject can be [erased](super::erasure).
    fn is_erasable(_id: &RequestId, _kind: Self::Kind, _subject: &[u8]) -> bool {
        false
    }

    /// Whether a request with this id can be erased too, but only by a caller that names it. No scan visits it.
    fn is_replaceable(_id: &RequestId) -> bool {
        false
    }

    /// Whether these rows may have an [erasable](Self::is_erasable) request.
    fn may_have_erasable(_rows: &dyn Rows) -> bool {
        false
    }

    /// The timestamp of its effect, if that is earlier than its entry's. No other effect of its kind may have it.
    fn backdated(&self) -> Option<Hlc>;
    /// The kind of its effect.
    fn kind(&self) -> Self::Kind;
    /// What its effect is about, besides its user. The request row keeps this after the effect is gone.
    fn subject(&self) -> Vec<u8>;
    /// How long requests of this kind and subject are kept.
    fn lifetime(kind: Self::Kind, subject: &[u8]) -> Lifetime;
    /// The table and key of an effect.
    fn locate(effect: &Effect<'_, Self::Kind>) -> (Table, Vec<u8>);
    /// The row of the effect. It starts with the encoding of `cause`.
    fn to_row(&self, cause: &Cause) -> Vec<u8>;
    /// The inverse of [`Self::to_row`].
    fn from_row(kind: Self::Kind, row: &[u8]) -> Option<Self>;

    /// Removes index rows before an effect is written or removed. `old` is what its row holds now.
    fn unindex(rows: &mut Digested<'_>, effect: &Effect<'_, Self::Kind>, old: Option<&Self>);
    /// Adds index rows after an effect was written or removed. `new` is what its row holds now.
    fn index(rows: &mut Digested<'_>, effect: &Effect<'_, Self::Kind>, new: Option<(&Cause, &Self)>);
    /// Updates indexes after the known entries of a request have changed.
    fn index_request(
        rows: &mut Digested<'_>,
        request: (UserId, &RequestId),
        old: Known<'_, Self>,
        new: Known<'_, Self>,
    );
    /// Whether background indexing has work, given the number of entries.
    fn is_index_due(rows: &dyn Rows, entries: u64) -> bool;
}

/// How an entry changes the tables.
pub enum MergeAction<'a, C> {
    /// It carries a request, whose effect is one row.
    Effect,
    /// It revises the effect of this user's earlier request.
    Revise(UserId, &'a RequestId, &'a C),
    /// It removes the expiring effects before this timestamp.
    Trim(Hlc),
}

/// The requests that a cutoff applies to. Entries hold its encoding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// A user's [overwriting](Payload::OVERWRITING) requests with one subject.
    Writes(UserId, #[serde(with = "serde_bytes")] Vec<u8>),
    /// The requests that trims forget. A trim covers whole milliseconds of ids, so this splits one that has too many.
    Forgettable,
    /// The [erasable](Payload::is_erasable) requests' entries in this set, whatever their ids.
    Entries(EntrySet),
    /// A user's overwriting requests that [end with that user](Payload::ends_with_user).
    User(UserId),
    /// One overwriting request, whose id no other cutoff can reach.
    Request(UserId, RequestId),
}

/// Some entries of one block of a log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntrySet {
    pub(crate) origin: Origin,
    pub(crate) block: u64,
    /// No later entry is in the set: a machine that is reverted afterwards may use the same sequence numbers again.
    pub(crate) newest: Hlc,
    /// One bit for each entry of the block, the lowest first.
    #[serde(with = "serde_bytes")]
    pub(crate) bits: Vec<u8>,
}

/// How long the row of a request is kept, from the shortest to the longest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lifetime {
    /// A trim removes the effect by its timestamp, and the request once its id is too old to be retried.
    Expiring,
    /// The effect refers to an expiring one. A trim removes both it and the request once its id is too old.
    Dependent,
    /// No trim removes it.
    Permanent,
}

/// Identifies an effect.
#[derive(Debug, Clone, Copy)]
pub struct Effect<'a, K> {
    pub user: UserId,
    pub kind: K,
    pub subject: &'a [u8],
    /// The timestamp of the first entry that carries the request.
    pub at: Timestamp,
}

/// The entries that carry a request, and the revisions of its effect. Both are sorted by timestamp.
pub type Known<'a, P> = (&'a [Carrier], &'a [KnownRevision<<P as Payload>::Change>]);

/// An entry that carries a request. Carriers sort by timestamp.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "StoredCarrier", into = "StoredCarrier")]
pub struct Carrier {
    /// The timestamp of the entry, unless it is [backdated](super::entry::backdated).
    pub hlc: Hlc,
    pub origin: Origin,
    pub seq: Seq,
    /// A hash of the payload. It distinguishes a retry from an id that is reused for something else.
    pub content: [u8; 8],
    /// Whether the entry itself, as opposed to its payload, has an original timestamp.
    pub is_backdated: bool,
}

/// The released layout of a carrier. It has no spare field, so [`BACKDATED`] is a bit of the sequence number.
#[derive(Serialize, Deserialize)]
struct StoredCarrier(Hlc, Origin, u64, [u8; 8]);

/// A bit that no log is long enough to set.
const BACKDATED: u64 = 1 << 63;

impl From<StoredCarrier> for Carrier {
    fn from(StoredCarrier(hlc, origin, seq, content): StoredCarrier) -> Self {
        Self { hlc, origin, seq: Seq(seq & !BACKDATED), content, is_backdated: seq & BACKDATED != 0 }
    }
}

impl From<Carrier> for StoredCarrier {
    fn from(Carrier { hlc, origin, seq, content, is_backdated }: Carrier) -> Self {
        Self(hlc, origin, if is_backdated { seq.0 | BACKDATED } else { seq.0 }, content)
    }
}

impl Carrier {
    pub fn timestamp(&self) -> Timestamp {
        Timestamp { hlc: self.hlc, origin: self.origin }
    }

    pub fn id(&self) -> EntryId {
        EntryId { origin: self.origin, seq: self.seq }
    }
}

/// A revision, as the row of its target request holds it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KnownRevision<C> {
    pub entry: Carrier,
    /// The idempotency key of the revision itself.
    pub request: RequestId,
    pub change: C,
}

/// The entries that carry the request of an effect. The timestamp and origin of the first are in the key of the row.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Carriers {
    /// The sequence number of the first.
    pub seq: Seq,
    /// The others: retries that other hosts accepted.
    pub also: Vec<EntryId>,
}

impl Carriers {
    /// Whether a vector holds any of them. An effect is visible as soon as one of its entries is.
    pub(crate) fn any_in(&self, vector: &VersionVector, origin: Origin) -> bool {
        vector.holds(EntryId { origin, seq: self.seq }) || self.also.iter().any(|entry| vector.holds(*entry))
    }
}

/// The start of every effect's row: where the effect comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    pub entries: Carriers,
    pub request: RequestId,
    /// Whether a revision has changed the effect.
    pub revised: bool,
}
