//! The stored corrections of the clock.

use super::records::RecordRow;
use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use gaggle_base::limits;
use gaggle_protocol::model::cluster::calendar::{Calendar, Correction};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::operator_id;

/// The newest corrections that a host holds. Usually there are none, and this is one seek.
pub fn load(rows: &dyn Rows) -> Calendar {
    let prefix = [&operator_id().0[..], &[Collection::ClockCorrection as u8]].concat();
    let mut found = Vec::new();
    rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
        found.extend(RecordRow::parse(key, value).and_then(|(_, row)| row.record.value.get::<Correction>()));
        if found.len() < limits::CLOCK_CORRECTIONS_MAX { Walk::On } else { Walk::Stop }
    });
    found.reverse();
    Calendar(found)
}
