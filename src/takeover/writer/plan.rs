//! The requests for one row.

use gaggle_base::id::{PublicKey, RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::{Collection, Dated, DatedWrite, Operation, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::credentials::derived_id;

/// Who writes: the first key of an account or the key of an app; `None` for the operators.
pub(crate) type Owner = Option<PublicKey>;

/// One request.
pub(crate) struct Write {
    pub(crate) owner: Owner,
    pub(crate) id: RequestId,
    pub(crate) op: Operation,
    /// What shows that it has had its effect.
    pub(crate) evidence: Option<Evidence>,
    /// What is written if it is rejected. Its row then counts as omitted.
    pub(crate) undo: Option<Operation>,
}

/// What a read finds after a write.
pub(crate) enum Evidence {
    /// The post with this alias.
    Post(UserId),
    /// A record of this owner.
    Record(UserId, Collection, RecordKey),
}

/// The requests for one row, which are sent one after the other.
pub(crate) struct Plan {
    /// The table and the id of the row.
    pub(crate) row: String,
    pub(crate) writes: Vec<Write>,
    /// The number of the first writes without which the row is not taken. Any other that is rejected only narrows it.
    pub(crate) essential: usize,
    pub(crate) narrowings: Vec<String>,
    /// It is sent after the plans of its batch that have a lower level.
    pub(crate) level: usize,
    /// When the takeover began. Nothing is dated later.
    began: Wall,
}

/// An account as a request names it.
pub(super) fn name_of(user: UserId) -> String {
    format!("~{user}")
}

impl Plan {
    pub(crate) fn new(row: String, began: Wall) -> Self {
        Self { row, writes: Vec::new(), essential: 1, narrowings: Vec::new(), level: 0, began }
    }

    pub(super) fn narrow(&mut self, reason: impl Into<String>) {
        let reason = reason.into();
        if !self.narrowings.contains(&reason) {
            self.narrowings.push(reason);
        }
    }

    /// Makes all writes so far essential.
    pub(super) fn require(&mut self) {
        self.essential = self.writes.len();
    }

    /// A key that only this row has for this purpose.
    pub(super) fn key(&self, purpose: &str) -> UserId {
        key_of(format!("takeover {} {purpose}", self.row))
    }

    /// A request id for a purpose. It is a UUID, because compaction can erase only the writes that have one.
    pub(super) fn id(&self, purpose: &str) -> RequestId {
        let [hash @ .., _, _, _, _, _, _] = self.key(purpose).0;
        uuid::Builder::from_unix_timestamp_millis(self.began.0 / 1_000, &hash).into_uuid().into()
    }

    /// A request id that an import stores as it is, so that an alias can depend on it.
    pub(super) fn lasting_id(&self, purpose: &str) -> RequestId {
        derived_id("former", self.key(purpose))
    }

    /// A date that the cluster can keep. The clock of a server may have been ahead.
    pub(super) fn past(&self, date: Wall) -> Wall {
        date.min(Wall(self.began.0.saturating_sub(1_000_000)))
    }

    /// Adds a request, which keeps its date if it has one.
    pub(super) fn push(&mut self, owner: Owner, id: RequestId, op: Operation, at: Option<Wall>) -> &mut Write {
        let dated = |write, at| Operation::Dated(Dated::from_parts(Hlc::at(self.past(at)), write).into());
        let op = match (op, at) {
            (Operation::Register(login), Some(at)) => dated(DatedWrite::Register(login), at),
            (Operation::Record(record), Some(at)) => dated(DatedWrite::Record(record), at),
            (Operation::Revision(revision), Some(at)) => dated(DatedWrite::Revision(revision), at),
            (op, _) => op,
        };
        self.writes.push_mut(Write { owner, id, op, evidence: None, undo: None })
    }

    /// Adds the write of a record.
    pub(crate) fn set(
        &mut self,
        owner: Owner,
        (collection, key): (Collection, RecordKey),
        value: Value,
        at: Option<Wall>,
    ) -> &mut Write {
        let user = owner.as_ref().map_or_else(operator_id, UserId::of);
        let id = self.id(&format!("{user} {:?} {:?}", key.subject(collection), at.map(|at| at.0)));
        let evidence = (value != Value::Off).then(|| Evidence::Record(user, collection, key.clone()));
        let Ok(key) = key.try_map(|user| Ok::<_, std::convert::Infallible>(name_of(user)));

        let write = self.push(owner, id, Operation::set(collection, key, value), at);
        write.evidence = evidence;
        write
    }

    /// Adds the write of a record about its owner.
    pub(super) fn set_own(&mut self, owner: PublicKey, collection: Collection, value: Value) -> &mut Write {
        self.set(Some(owner), (collection, RecordKey::Own), value, None)
    }

    /// Adds what an old id, path or token stands for now.
    pub(super) fn alias(&mut self, kind: Alias, old: &str, new: &str) {
        self.alias_at(kind.key(old), new);
    }

    /// The same, given the key of the alias.
    pub(super) fn alias_at(&mut self, key: UserId, new: &str) {
        self.set(None, (Collection::Alias, RecordKey::Id(key)), Value::of(&new), None);
    }
}
