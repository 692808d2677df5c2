//! Keeps dates right after a clock was ahead. [`Calendar`] has the arithmetic.
//!
//! Corrections are ordinary records, so hosts with the same entries show the same dates. No merge depends on them. The
//! primary asks for one only while most hosts agree on the time (see `mesh::clocks::clock_correction`).

mod annotate;
pub(crate) mod collections;
pub(crate) mod retention;

#[cfg(test)]
mod tests;

pub(crate) use annotate::{Annotate, annotate};

use std::time::Duration;

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::calendar;
use crate::social::tables::names;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::cluster::calendar::{CREDIBLE_SINCE, Calendar, Correction};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value};

/// When the entry with this timestamp was written.
pub(crate) fn of(rows: &dyn Rows, hlc: Hlc) -> Wall {
    calendar::load(rows).date(hlc)
}

/// The correction that a host with entries up to `newest` needs at this time, and how far those are dated ahead.
pub(crate) fn due_correction(rows: &dyn Rows, newest: Hlc, now: Wall) -> Option<(Correction, Duration)> {
    let calendar = calendar::load(rows);
    let lead = Duration::from_micros(calendar.date(newest).0.saturating_sub(now.0));
    (lead > limits::DATE_LEAD_MAX && now >= CREDIBLE_SINCE).then(|| {
        let is_retroactive = shows_jump(rows, &calendar, newest, now);
        (Correction { from: Correction::start_after(newest), date: now, is_retroactive }, lead)
    })
}

/// Whether the entries after `now` come from a clock that jumped ahead. Most clocks may instead be behind, and must not
/// redate the site's history. A jump leaves a gap: the site is older than `now`, and the posts after `now` are further from
/// it than from each other.
fn shows_jump(rows: &dyn Rows, calendar: &Calendar, newest: Hlc, now: Wall) -> bool {
    let mut first = newest;
    let mut is_older = false;
    let future = calendar.timestamp(Wall(now.0.saturating_add(micros(limits::DATE_LEAD_MAX))));
    rows.ascend(Table::Posts, &keys::timestamp_of(future), &[], &mut |key, _| {
        first = keys::clock(key).unwrap_or(first);
        Walk::Stop
    });
    rows.ascend(Table::Names, &[], &[], &mut |key, _| {
        is_older = names::parse_claim_key(key).is_some_and(|(_, at, _)| at.hlc < future);
        if is_older { Walk::Stop } else { Walk::On }
    });
    is_older && newest.wall().0.saturating_sub(first.wall().0) < first.wall().0.saturating_sub(now.0)
}

/// The request id and record of a correction. Of the corrections that several hosts make at one timestamp, the earliest sorts last.
pub(crate) fn correction_record(correction: Correction) -> Option<(RequestId, Record)> {
    let key = UserId((u128::from(correction.from.0) << 64 | u128::from(!correction.date.0)).to_be_bytes());
    let record =
        Record { collection: Collection::ClockCorrection, key: RecordKey::Id(key), value: Value::of(&correction) };
    Some((format!("clock-{key}").parse().ok()?, record))
}
