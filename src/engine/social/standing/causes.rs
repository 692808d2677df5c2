//! The causes of an account's sanctions as staff see them, each with its author, its reason and its strike.

use crate::social::dates;
use crate::social::moderation::causes::{Cause, History, SANCTIONS};
use crate::social::tables::names;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::users::admin::Event;
use gaggle_protocol::model::users::bulk::BulkAction;
use gaggle_protocol::model::users::sanction::{CauseView, Source};
use gaggle_protocol::model::users::strike::Measure;

/// The accounts of a query, the newest causes of a sanction, and the characters of a reason. These fit in a response.
pub(super) const ACCOUNTS_MAX: usize = 200;
const CAUSES_MAX: usize = 4;
const REASON_CHARS_MAX: usize = 100;

pub(super) fn describe(view: View<'_>, user: UserId) -> Vec<CauseView> {
    let stored = |of, key| view.value(operator_id(), of, &RecordKey::Id(key));
    let mut all = Vec::new();
    for (collection, measure) in SANCTIONS.into_iter().zip([Measure::Suspend, Measure::Silence]) {
        let history = History::load(view.rows, collection, user);
        let strikes = history.strikes(view.rows);
        for Cause { at, key, source } in history.causes().into_iter().rev().take(CAUSES_MAX) {
            let found = match source {
                // A command's first event is stored under the hash of the id that its first write has.
                Source::Decision => stored(Collection::AuditLog, key)
                    .get()
                    .map(|of: Event| (of.by, of.detail.unwrap_or_default(), None)),
                Source::Bulk(id) => {
                    let action = stored(Collection::BulkAction, id).get::<BulkAction>();
                    action.map(|BulkAction { order, .. }| (order.by, order.text, order.subject))
                }
                Source::Block | Source::Origin => None,
            };
            let (by, reason, wave) = found.unwrap_or_default();
            all.push(CauseView {
                measure,
                source,
                date: dates::of(view.rows, at.hlc),
                by: by.and_then(|by| names::shown_name(view.rows, by)),
                reason: reason.chars().take(REASON_CHARS_MAX).collect(),
                strike: strikes.iter().find(|(_, write)| *write == key).map(|(strike, _)| *strike),
                is_wave: wave.is_some(),
            });
        }
    }
    all
}
