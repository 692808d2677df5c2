//! Bulk actions: their records, and the work that follows from those.
//!
//! An action is a list of accounts with two positions in it: how far it is applied, and how far it is undone. No record says
//! that it is finished. So if one side of a partition undoes it while the other still applies it, the undo continues after
//! the merge.

pub(crate) mod state;
pub(crate) mod step;
#[cfg(test)]
mod tests;

use crate::replica::rows::Walk;
use crate::social::dates;
use crate::social::declaration::prelude::*;
use crate::social::tables::journal;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::requests::admin_views::Listing;
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::bulk::{BulkAction, BulkUndo, BulkView};
use state::State;

/// The actions, or the undos, that may begin while an earlier one is unfinished.
const OVERTAKING_MAX: usize = 32;
/// The newest actions, and undos, among which gateways look for work. Each side of a partition may add its own.
const WATCHED: usize = 2 * OVERTAKING_MAX;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::BulkAction, Id, typed::<BulkAction>(), Operators, Cluster, Always(MODERATION))
        .admission(admit)
        .topics(by_time),
    declare(Collection::BulkUndo, Id, typed::<BulkUndo>(), Operators, Cluster, Always(MODERATION))
        .admission(admit)
        .topics(by_time),
    declare(Collection::BulkPart, Id, typed::<Vec<UserId>>(), Operators, Cluster, Always(MODERATION)).flags(&[NoText]),
    declare(Collection::BulkProgress, Id, typed::<u32>(), Operators, Cluster, Always(MODERATION)).flags(&[NoText]),
];

fn admit(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let view = cx.view();
    let undone = state_of(view, record).filter(|_| record.collection == Collection::BulkUndo);
    let by = record.value.get().and_then(|undo: BulkUndo| undo.by);
    let restores_more = undone.iter().flat_map(|state| state.kept(view)).any(|user| step::outranks(view, by, user));
    if view.record(cx.user, record.collection, &record.key).is_some() && !restores_more {
        return Err(Refusal::new(gaggle_base::error::ErrorCode::AlreadyJoined, "this was ordered already"));
    }
    if undone.is_some_and(|state| step::has_lost_applicants(view, &state)) {
        return Err(bad_request("It is too late to undo this: the rejected sign-ups have been erased"));
    }
    let recent = newest(view, record.collection);
    if recent.iter().skip(OVERTAKING_MAX).any(|state| state.next().is_some()) {
        return Err(bad_request("too many bulk actions are running: wait until the oldest has finished"));
    }
    Ok(())
}

fn by_time(_: UserId, record: &Record) -> Vec<Topic> {
    vec![Topic::Marked(operator_id(), record.collection)]
}

fn newest(view: View<'_>, collection: Collection) -> Vec<State> {
    let mut found = Vec::new();
    journal::walk(view, collection, TimeRange::ALL, &mut |_, record| {
        found.extend(state_of(view, &record));
        if found.len() < WATCHED { Walk::On } else { Walk::Stop }
    });
    found
}

fn state_of(view: View<'_>, record: &Record) -> Option<State> {
    let RecordKey::Id(id) = record.key else { return None };
    State::load(view, id)
}

/// The jobs of the unfinished actions and undos.
pub(crate) fn jobs(view: View<'_>) -> Vec<Job> {
    let applying = newest(view, Collection::BulkAction).into_iter().filter(|state| state.undo.is_none());
    let unfinished = applying.chain(newest(view, Collection::BulkUndo)).filter(|state| state.next().is_some());
    unfinished.map(|state| Job::new(Task::Bulk(state.id), dates::of(view.rows, state.decided()))).collect()
}

/// An action, and the time at which it was ordered.
pub(crate) fn read(view: View<'_>, id: UserId) -> Option<(Hlc, BulkView)> {
    let state = State::load(view, id)?;
    let outcome = Some(state.outcome(view));
    Some((state.ordered, BulkView { outcome, ..state.into_view(view) }))
}

/// One page of the actions, or of those with a subject.
pub(crate) fn list(view: View<'_>, subject: Option<UserId>, range: TimeRange) -> Listing<BulkView> {
    journal::page(view, Collection::BulkAction, range, |_, record| {
        let action = record.value.get::<BulkAction>()?;
        (subject.is_none() || action.order.subject == subject)
            .then(|| state_of(view, &record))?
            .map(|state| state.into_view(view))
    })
}
