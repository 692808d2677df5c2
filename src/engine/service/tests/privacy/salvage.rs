//! Requests that are rebuilt from the loose rows of a damaged store.

use super::*;
use crate::replica::snapshot::Part;
use crate::service::salvage::{Carved, VisitRow, Wanted};
use gaggle_base::build;
use gaggle_protocol::model::posts::post::{Change, Revision};

type Row = (Table, Vec<u8>, Vec<u8>);

/// Small enough for several ranges.
const RANGE_BYTES: usize = 400;

pub(super) fn rows_of(host: &Host) -> Vec<Row> {
    let of = |table| host.rows.table(table).into_iter().map(move |(key, value)| (table, key, value));
    Table::ALL.into_iter().flat_map(of).collect()
}

fn carve(rows: &[Row], at: &[u8], wanted: Wanted<'_>) -> Carved {
    let scan = |visit: &mut VisitRow<'_>| rows.iter().for_each(|(table, key, value)| visit(*table, key, value));
    Carved::read(&scan, at, wanted, RANGE_BYTES)
}

/// A host, a peer that lacks its last writes, and all rows that the host ever had, as in its free pages.
fn history() -> (Host, Host, Vec<Row>) {
    let mut host = club();
    let shared = host.publish(ANN, new_post(Visibility::Public, "shared"));
    let peer = replica_of(&host);
    let [edited, deleted, _] =
        ["draft", "regret", "needle"].map(|words| host.publish(ANN, new_post(Visibility::Private, words)));
    let outdated = rows_of(&host);
    host.register(7, "eve");
    host.run(ANN, Operation::set_account(Collection::Block, "bob", Value::On));
    for (post, text) in [(edited, Some(text("final"))), (deleted, None), (shared, None)] {
        host.run(ANN, Operation::Revision(Revision::from_parts(post, build!(Change { text, ..Change::default() }))));
    }
    let rows = [outdated.clone(), rows_of(&host), outdated].concat();
    (host, peer, rows)
}

/// Merges what a host lacks, and returns the number of those requests.
pub(super) fn salvage(host: &mut Host, rows: &[Row]) -> u64 {
    let (mut at, mut count) = (Vec::new(), 0);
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

#[test]
fn every_write_survives_the_loss_of_any_one_table() {
    for lost in Table::ALL {
        let (host, mut peer, mut rows) = history();
        rows.retain(|(table, ..)| *table != lost);
        assert_eq!([salvage(&mut peer, &rows), salvage(&mut peer, &rows)], [6, 0], "{lost:?}");
        assert_eq!(peer.rows.merged(), host.rows.merged(), "{lost:?}");
        assert!(peer.store_state().vector.covers(&host.store_state().vector));
    }
}

#[test]
fn two_damaged_stores_make_a_whole_one() {
    let (host, _, rows) = history();
    let without = |word: &[u8]| {
        Vec::from_iter(rows.iter().filter(|row| !row.2.windows(word.len()).any(|part| part == word)).cloned())
    };
    let (mut filled, mut next, vector) = (upgraded("c", 5_000), Some(Vec::new()), host.store_state().vector);
    while let Some(at) = next {
        let chunk = carve(&without(b"needle"), &at, Wanted::HeldIn(&vector)).chunk(&at, 100, None);
        next = chunk.next;
        filled.write(Write::Snapshot(Part { at, bytes: chunk.bytes, next: next.clone(), vector: vector.clone() }));
    }
    assert_eq!(filled.sees(ANN, Timeline::By("ann".into())), ["final"]);
    assert_eq!(salvage(&mut filled, &without(b"final")), 1);
    assert_eq!(filled.rows.merged(), host.rows.merged());
}
