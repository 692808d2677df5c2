//! Rebuilds requests from loose rows, as the salvage of a damaged store does.

use crate::replica::rows::Table;
use crate::service::Write;
use crate::service::salvage::{Carved, VisitRow, Wanted};
use crate::service::testing::host::Host;

/// Small enough for several ranges.
const RANGE_BYTES: usize = 400;

pub(crate) type Row = (Table, Vec<u8>, Vec<u8>);

pub(crate) fn rows_of(host: &Host) -> Vec<Row> {
    let of = |table| host.rows.table(table).into_iter().map(move |(key, value)| (table, key, value));
    Table::ALL.into_iter().flat_map(of).collect()
}

pub(crate) fn carve(rows: &[Row], at: &[u8], wanted: Wanted<'_>) -> Carved {
    let scan = |visit: &mut VisitRow<'_>| rows.iter().for_each(|(table, key, value)| visit(*table, key, value));
    Carved::read(&scan, at, wanted, RANGE_BYTES)
}

/// Merges what a host lacks, and returns the number of those requests.
pub(crate) fn salvage(host: &mut Host, rows: &[Row]) -> u64 {
    let mut at = Vec::new();
    let mut count = 0;
    loop {
        let carved = carve(rows, &at, Wanted::LackedBy(&host.rows));
        let chunk = carved.chunk(&at, usize::MAX, Some(&host.rows));
        count += chunk.rows;
        host.write(Write::Repair(chunk.bytes));
        assert_eq!(carved.chunk(&at, usize::MAX, Some(&host.rows)).rows, 0);
        let Some(next) = chunk.next else {
            host.write(Write::Snapshot(carved.last_part()));
            return count;
        };
        at = next;
    }
}
