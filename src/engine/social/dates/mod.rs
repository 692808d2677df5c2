//! Keeps dates right after a clock was ahead. [`Calendar`] has the arithmetic.
//!
//! Corrections are ordinary records, so hosts with the same entries show the same dates. No merge depends on them. The
//! primary asks for one only while most hosts agree on the time (see `core::clock_correction`).

mod annotate;
pub(crate) mod retention;

pub(crate) use annotate::{Annotate, annotate};

use std::time::Duration;

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::model::calendar::{CREDIBLE_SINCE, Calendar, Correction};
use crate::social::model::collection::Collection;
use crate::social::model::record::{Record, RecordKey, Value, operator_id};
use crate::social::tables::names;
use crate::social::tables::records::RecordRow;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};

impl Calendar {
    /// The newest corrections that a host holds. Usually there are none, and this is one seek.
    pub fn load(rows: &dyn Rows) -> Self {
        let (prefix, mut found) = ([&operator_id().0[..], &[Collection::ClockCorrection as u8]].concat(), Vec::new());
        rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
            found.extend(RecordRow::parse(key, value).and_then(|(_, row)| row.record.value.get::<Correction>()));
            if found.len() < limits::CLOCK_CORRECTIONS_MAX { Walk::On } else { Walk::Stop }
        });
        found.reverse();
        Self(found)
    }
}

/// When the entry with this timestamp was written.
pub(crate) fn of(rows: &dyn Rows, hlc: Hlc) -> Wall {
    Calendar::load(rows).date(hlc)
}

/// The correction that a host with entries up to `newest` needs at this time, and how far those are dated ahead.
pub(crate) fn due_correction(rows: &dyn Rows, newest: Hlc, now: Wall) -> Option<(Correction, Duration)> {
    let calendar = Calendar::load(rows);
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
    let (mut first, mut is_older) = (newest, false);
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

impl Correction {
    /// Its request id and record. Of the corrections that several hosts make at one timestamp, the earliest sorts last.
    pub(crate) fn record(self) -> Option<(RequestId, Record)> {
        let key = UserId((u128::from(self.from.0) << 64 | u128::from(!self.date.0)).to_be_bytes());
        let record =
            Record { collection: Collection::ClockCorrection, key: RecordKey::Id(key), value: Value::of(&self) };
        Some((format!("clock-{key}").parse().ok()?, record))
    }
}
