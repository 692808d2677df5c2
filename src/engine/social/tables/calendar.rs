//! The stored corrections of the clock.

use super::records::RecordRow;
use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::model::calendar::{Calendar, Correction};
use crate::social::model::collection::Collection;
use crate::social::model::record::operator_id;
use gaggle_base::limits;

/// The newest corrections that a host holds. Usually there are none, and this is one seek.
pub fn load(rows: &dyn Rows) -> Calendar {
    let (prefix, mut found) = ([&operator_id().0[..], &[Collection::ClockCorrection as u8]].concat(), Vec::new());
    rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
        found.extend(RecordRow::parse(key, value).and_then(|(_, row)| row.record.value.get::<Correction>()));
        if found.len() < limits::CLOCK_CORRECTIONS_MAX { Walk::On } else { Walk::Stop }
    });
    found.reverse();
    Calendar(found)
}
