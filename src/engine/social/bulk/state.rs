//! The progress of a bulk action, and the request ids by which its writes are recognised.

use crate::social::tables::view::View;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, key_of, operator_id};
use gaggle_protocol::model::users::bulk::{BulkAction, BulkUndo, BulkView};

/// One of the two passes over an action's accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pass {
    Apply,
    Undo,
}

impl Pass {
    fn prefix(self) -> &'static str {
        match self {
            Self::Apply => "bulk-",
            Self::Undo => "undo-",
        }
    }

    /// The id of one of its writes. It is the same on every host, so repeated writes merge into the earliest.
    #[expect(clippy::expect_used, reason = "a short word and hexadecimal digits are a valid id")]
    pub(super) fn request_id(self, action: UserId, label: &[u8]) -> RequestId {
        format!("{}{action}-{:.24}", self.prefix(), key_of(label).to_string()).parse().expect("a derived id is valid")
    }

    /// The action whose pass has made the write with this id.
    pub(crate) fn action_of(self, id: &RequestId) -> Option<UserId> {
        id.as_str().strip_prefix(self.prefix())?.split_once('-')?.0.parse().ok()
    }

    /// The key of its position. Each position is written under an id of its own, so the last write is the highest.
    pub(super) fn progress_key(self, action: UserId) -> RecordKey {
        RecordKey::Id(key_of(format!("{}{action}", self.prefix())))
    }
}

/// All that is stored of an action, except its accounts.
pub(crate) struct State {
    pub(crate) id: UserId,
    pub(crate) ordered: Hlc,
    pub(crate) action: BulkAction,
    pub(crate) undo: Option<(Hlc, BulkUndo)>,
    begun: u32,
    applied: u32,
    undone: u32,
}

impl State {
    pub(crate) fn load(view: View<'_>, id: UserId) -> Option<Self> {
        let record = |collection| view.record(operator_id(), collection, &RecordKey::Id(id));
        let position = |key| view.value(operator_id(), Collection::BulkProgress, &key).get().unwrap_or(0);
        let (at, row) = record(Collection::BulkAction)?;
        Some(Self {
            id,
            ordered: at.hlc,
            action: row.record.value.get()?,
            undo: record(Collection::BulkUndo).and_then(|(at, row)| Some((at.hlc, row.record.value.get()?))),
            begun: position(RecordKey::Id(id)),
            applied: position(Pass::Apply.progress_key(id)),
            undone: position(Pass::Undo.progress_key(id)),
        })
    }

    /// The pass that has work left, and its position.
    pub(crate) fn next(&self) -> Option<(Pass, u32)> {
        // Entries replicate one by one, so a dead host may have left half a part. It is completed before it is undone.
        if self.undo.is_some() && self.applied >= self.begun {
            (self.undone < self.applied).then_some((Pass::Undo, self.undone))
        } else {
            (self.applied < self.action.total).then_some((Pass::Apply, self.applied))
        }
    }

    /// When it was ordered, or undone.
    pub(super) fn decided(&self) -> Hlc {
        self.undo.as_ref().map_or(self.ordered, |(at, _)| *at)
    }

    pub(super) fn into_view(self) -> BulkView {
        let (is_finished, is_undone, total) = (self.next().is_none(), self.undo.is_some(), self.action.total);
        let done = self.next().map_or(total, |(_, position)| position);
        BulkView { id: self.id, order: self.action.order, total, done, is_undone, is_finished }
    }
}
