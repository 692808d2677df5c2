//! What staff have done about one account: its entries in the audit log, and its part in bulk actions.

use crate::social::moderation::bulk::state::{State, action_of};
use crate::social::moderation::causes::{History, Write};
use crate::social::tables::view::View;
use crate::social::tables::{journal, names};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::requests::admin_views::{EventView, Listing};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::admin::Event;
use gaggle_protocol::model::users::bulk::{BulkUndo, Measure};
use gaggle_protocol::model::users::sanction::Step;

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
        let history = History::load(view.rows, collection, user);
        for (index, write) in history.writes.iter().enumerate() {
            let event = Event::new(if write.is_on { on.event() } else { off.event() }).account(user);
            let event = of_bulk_action(view, write, &history.writes[..index], event);
            events.extend(event.map(|event| (write.at.hlc, event)));
        }
    }
    let name = |user: Option<UserId>| names::shown_name(view.rows, user?);
    let found =
        range.select(events, |event| Some(EventView { by: name(event.by), account: name(event.account), event }));
    Listing { is_full: is_full || found.len() >= to_usize(range.limit), found }
}

/// Completes the event for a write, if a bulk action has made that, or an undo that has changed the account's state.
fn of_bulk_action(view: View<'_>, write: &Write, earlier: &[Write], event: Event) -> Option<Event> {
    if let Some(id) = action_of(write) {
        let order = State::load(view, id)?.action.order;
        return Some(Event { by: order.by, ..event.detail(&order.text) });
    }
    let last = earlier.last().filter(|last| last.is_on != write.is_on)?;
    let undone = match write.step {
        Step::Revoke(key) => earlier.iter().find(|one| one.key == key)?,
        Step::Reset(_) => last,
        Step::Impose(_) | Step::Lift(_) | Step::Unblock | Step::Derive => return None,
    };
    let key = RecordKey::Id(action_of(undone)?);
    let (_, undo) = view.record_before(operator_id(), Collection::BulkUndo, &key, Some(write.at))?;
    Some(Event { by: undo.record.value.get::<BulkUndo>()?.by, ..event })
}
