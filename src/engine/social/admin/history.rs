//! What staff have done about one account: its entries in the audit log, and its part in bulk actions.

use crate::social::bulk::state::{Pass, State};
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::view::View;
use crate::social::tables::{journal, names};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::requests::admin_views::{EventView, Listing};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::admin::Event;
use gaggle_protocol::model::users::bulk::Measure;

/// Each sanction, and the measures that impose and lift it.
const SANCTIONS: [(Collection, Measure, Measure); 2] = [
    (Collection::Suspend, Measure::Suspend, Measure::Unsuspend),
    (Collection::Silence, Measure::Silence, Measure::Unsilence),
];

pub(super) fn page(view: View<'_>, user: UserId, range: TimeRange) -> Listing<EventView> {
    let Listing { found: mut events, is_full } = journal::page(view, Collection::AuditLog, range, |_, record| {
        record.value.get::<Event>().filter(|event| event.account == Some(user))
    });
    for (collection, on, off) in SANCTIONS {
        let subject = RecordKey::Account(user).subject(collection);
        for (at, row) in records::newest_writes(view.rows, operator_id(), &subject, usize::MAX) {
            let event = Event::new(if row.is_on() { on.event() } else { off.event() }).account(user);
            events.extend(of_bulk_action(view, &row, event).map(|event| (at.hlc, event)));
        }
    }
    let name = |user: Option<UserId>| names::shown_name(view.rows, user?);
    let found =
        range.select(events, |event| Some(EventView { by: name(event.by), account: name(event.account), event }));
    Listing { is_full: is_full || found.len() >= to_usize(range.limit), found }
}

/// Completes the event for a write, if a bulk action or its undo has made that.
fn of_bulk_action(view: View<'_>, row: &RecordRow, event: Event) -> Option<Event> {
    let state = |pass: Pass| State::load(view, pass.action_of(&row.cause.request)?);
    Some(match state(Pass::Apply) {
        Some(state) => Event { by: state.action.order.by, ..event.detail(&state.action.order.text) },
        None => Event { by: state(Pass::Undo)?.undo?.1.by, ..event },
    })
}
