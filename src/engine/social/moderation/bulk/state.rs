//! The progress and the outcome of a bulk action.

use std::collections::BTreeMap;

use crate::replica::keys::Timestamp;
use crate::social::moderation::causes::{History, Write};
use crate::social::tables::names;
use crate::social::tables::scan::Ids;
use crate::social::tables::view::View;
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::users::access::SignUp;
use gaggle_protocol::model::users::bulk::{
    BulkAction, BulkOutcome, BulkUndo, BulkView, Measure, PART_ACCOUNTS, Pass, Skip, part_key,
};
use gaggle_protocol::model::users::sanction::{Source, Step};

/// The changed accounts that an outcome names, and the skipped ones.
const NAMED_MAX: usize = 100;

/// All that is stored of an action, except its accounts.
pub(crate) struct State {
    pub(crate) id: UserId,
    pub(crate) ordered: Hlc,
    pub(crate) action: BulkAction,
    pub(crate) undo: Option<(Hlc, BulkUndo)>,
    begun: u32,
    applied: u32,
    undone: u32,
    pub(super) skipped: u32,
}

impl State {
    pub(crate) fn load(view: View<'_>, id: UserId) -> Option<Self> {
        let record = |collection| view.record(operator_id(), collection, &RecordKey::Id(id));
        let position =
            |key| view.value(operator_id(), Collection::BulkProgress, &RecordKey::Id(key)).get().unwrap_or(0);
        let (at, row) = record(Collection::BulkAction)?;
        Some(Self {
            id,
            ordered: at.hlc,
            action: row.record.value.get()?,
            undo: record(Collection::BulkUndo).and_then(|(at, row)| Some((at.hlc, row.record.value.get()?))),
            begun: position(id),
            applied: position(Pass::Apply.progress_key(id)),
            undone: position(Pass::Undo.progress_key(id)),
            skipped: position(Skip::count_key(id)),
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

    /// Whether it is about sign-ups, and not about accounts.
    pub(super) fn rejects(&self) -> bool {
        self.action.order.measure == Measure::Reject
    }

    /// The sanction that it imposes or lifts, if that can have several causes.
    pub(super) fn sanction(&self) -> Option<Collection> {
        match self.action.order.measure {
            Measure::Suspend | Measure::Unsuspend => Some(Collection::Suspend),
            Measure::Silence | Measure::Unsilence => Some(Collection::Silence),
            Measure::Reject | Measure::Disable => None,
        }
    }

    /// The present and former staff for whom it still counts after its undo, whose author did not outrank them.
    pub(super) fn kept(&self, view: View<'_>) -> Vec<UserId> {
        let Some(of) = self.sanction().filter(|_| self.undo.is_some() && self.next().is_none()) else {
            return Vec::new();
        };
        let counts = |user: &UserId| {
            let history = History::load(view.rows, of, *user);
            let mut current = history.unrevoked().rev().take_while(|write| !matches!(write.step, Step::Reset(_)));
            current.any(|write| action_of(&write) == Some(self.id))
        };
        Ids::keys_of(view.rows, operator_id(), Collection::Role).descending(None).filter(counts).collect()
    }

    pub(super) fn into_view(self, view: View<'_>) -> BulkView {
        let is_finished = self.next().is_none();
        let is_undone = self.undo.is_some();
        let total = self.action.total;
        let done = self.next().map_or(total, |(_, position)| position);
        let kept = u32::try_from(self.kept(view).len()).ok().filter(|kept| *kept > 0);
        let skipped = (self.skipped > 0).then_some(self.skipped);
        BulkView {
            id: self.id,
            order: self.action.order,
            total,
            done,
            is_undone,
            is_finished,
            kept,
            skipped,
            outcome: None,
        }
    }

    /// The first of the accounts that it has passed.
    pub(super) fn outcome(&self, view: View<'_>) -> BulkOutcome {
        let listed = |key| accounts_under(view, key).unwrap_or_default();
        let name = |user| names::shown_name(view.rows, user).or_else(|| self.applicant_name(view, user));
        let mut outcome = BulkOutcome::default();
        for start in (0..self.applied).step_by(to_usize(PART_ACCOUNTS)) {
            if outcome.changed.len() >= NAMED_MAX && outcome.skipped.len() >= NAMED_MAX.min(to_usize(self.skipped)) {
                break;
            }
            let with_reason = |why: Skip| listed(why.key(self.id, start)).into_iter().map(move |user| (user, why));
            let skipped = BTreeMap::from_iter(Skip::ALL.into_iter().flat_map(with_reason));
            let changed = listed(part_key(self.id, start)).into_iter().filter(|user| !skipped.contains_key(user));
            outcome.changed.extend(changed.take(NAMED_MAX - outcome.changed.len()).filter_map(name));
            let skipped = skipped.into_iter().take(NAMED_MAX - outcome.skipped.len());
            outcome.skipped.extend(skipped.filter_map(|(user, why)| Some((name(user)?, why))));
        }
        outcome
    }

    /// The name of a sign-up that it has rejected, until that is purged.
    fn applicant_name(&self, view: View<'_>, user: UserId) -> Option<String> {
        let before = Timestamp::first_of(self.ordered);
        let (_, row) = view.record_before(operator_id(), Collection::SignUp, &RecordKey::Id(user), before)?;
        Some(row.record.value.get::<SignUp>()?.name.to_string())
    }
}

/// A part of an action's accounts.
pub(super) fn accounts_under(view: View<'_>, key: UserId) -> Option<Vec<UserId>> {
    view.value(operator_id(), Collection::BulkPart, &RecordKey::Id(key)).get()
}

/// The bulk action that has made a write of a sanction.
pub(crate) fn action_of(write: &Write) -> Option<UserId> {
    if let Step::Impose(Source::Bulk(id)) | Step::Lift(Source::Bulk(id)) = write.step { Some(id) } else { None }
}
