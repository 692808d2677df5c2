//! The requests for one row.

use minicbor::{Decode, Encode};

use crate::items::OldId;
use crate::memo::{Key, Memo};
use crate::report::Subject;
use gaggle_base::id::{PublicKey, RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::{Collection, Dated, DatedWrite, Operation, RecordKey, Value, key_of};
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::requests::takeover::{FormerRequest, replaceable_id};

/// Who writes: the first key of an account or the key of an app; `None` for the operators.
pub(crate) type Owner = Option<PublicKey>;

/// What the cluster stores under one id, and so what a later pass replaces as a whole.
#[derive(Encode, Decode)]
pub(crate) struct Write {
    #[n(0)]
    pub(crate) request: FormerRequest,
    /// The edits of a post, the oldest first.
    #[n(1)]
    pub(crate) edits: Vec<FormerRequest>,
    /// Whether its row is not taken without it. Any other write that is rejected only narrows the row.
    #[n(2)]
    pub(crate) is_essential: bool,
}

/// The requests for one row, in their order.
#[derive(Encode, Decode)]
pub(crate) struct Plan {
    /// The table and the id of the row.
    #[n(0)]
    pub(crate) row: String,
    #[n(1)]
    pub(crate) writes: Vec<Write>,
    #[n(2)]
    pub(crate) narrowings: Vec<String>,
    /// When the row was read. Nothing is dated later.
    #[n(3)]
    now: Wall,
    /// Whether the cluster must have the earlier rows of its table first.
    #[n(4)]
    pub(crate) is_ordered: bool,
    /// The account that is told if the row is narrowed or omitted.
    #[n(5)]
    pub(crate) owner: Option<OldId>,
    /// What a later pass may use instead of this plan. It has the numbers of those writes that are in the journal so far.
    #[n(6)]
    pub(crate) memo: Option<(Key, Memo)>,
}

impl Write {
    /// Its account and its id in the cluster.
    pub(crate) fn name(&self) -> (UserId, RequestId) {
        (UserId::of(&self.request.key), self.request.id.clone())
    }

    pub(crate) fn requests(&self) -> impl Iterator<Item = &FormerRequest> {
        std::iter::once(&self.request).chain(&self.edits)
    }
}

/// An account as a request names it.
pub(super) fn name_of(user: UserId) -> String {
    format!("~{user}")
}

impl Plan {
    pub(crate) fn new(row: String, now: Wall) -> Self {
        Self { row, writes: Vec::new(), narrowings: Vec::new(), now, is_ordered: false, owner: None, memo: None }
    }

    /// Its row as the report names it.
    pub(crate) fn subject(&self) -> Subject<'_> {
        (&self.row, self.owner.as_deref())
    }

    pub(super) fn narrow(&mut self, reason: impl Into<String>) {
        let reason = reason.into();
        if !self.narrowings.contains(&reason) {
            self.narrowings.push(reason);
        }
    }

    /// Adds the number of a write to its memo. Without a number, no memo can stand for the plan.
    pub(crate) fn note_write(memo: &mut Option<(Key, Memo)>, number: Option<usize>) {
        match memo.as_mut().zip(number) {
            Some(((_, memo), number)) => memo.writes.push(number),
            None => *memo = None,
        }
    }

    /// Makes all writes so far essential. The first one always is.
    pub(crate) fn require(&mut self) {
        self.writes.iter_mut().for_each(|write| write.is_essential = true);
    }

    /// A key that only this row has for this purpose.
    pub(super) fn key(&self, purpose: &str) -> UserId {
        key_of(format!("takeover {} {purpose}", self.row))
    }

    /// The request id for a purpose, which is the same in every pass.
    pub(super) fn id(&self, purpose: &str) -> RequestId {
        replaceable_id(self.key(purpose))
    }

    /// A date that the cluster can keep. The clock of a server may have been ahead.
    pub(super) fn past(&self, date: Wall) -> Wall {
        date.min(Wall(self.now.0.saturating_sub(1_000_000)))
    }

    /// A request, which keeps its date if it has one.
    pub(super) fn request(&self, owner: Owner, id: RequestId, op: Operation, at: Option<Wall>) -> FormerRequest {
        let dated = |write, at| Operation::Dated(Dated::from_parts(Hlc::at(self.past(at)), write).into());
        let op = match (op, at) {
            (Operation::Register(login), Some(at)) => dated(DatedWrite::Register(login), at),
            (Operation::Record(record), Some(at)) => dated(DatedWrite::Record(record), at),
            (Operation::Revision(revision), Some(at)) => dated(DatedWrite::Revision(revision), at),
            (op, _) => op,
        };
        FormerRequest { key: owner.unwrap_or_else(operator_key), id, op }
    }

    /// Adds such a request.
    pub(super) fn push(&mut self, owner: Owner, id: RequestId, op: Operation, at: Option<Wall>) -> &mut Write {
        let request = self.request(owner, id, op, at);
        self.writes.push_mut(Write { request, edits: Vec::new(), is_essential: self.writes.is_empty() })
    }

    /// Adds the write of a record.
    pub(crate) fn set(
        &mut self,
        owner: Owner,
        (collection, key): (Collection, RecordKey),
        value: Value,
        at: Option<Wall>,
    ) -> &mut Write {
        let date = at.map_or(0, |at| at.0).to_be_bytes();
        let parts = [self.row.as_bytes(), &[0], &date, &key.subject(collection)];
        let id = replaceable_id(key_of(parts.concat()));
        let Ok(key) = key.try_map(|user| Ok::<_, std::convert::Infallible>(name_of(user)));
        self.push(owner, id, Operation::set(collection, key, value), at)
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
