//! Salvage rebuilds requests from the loose rows of a damaged store.

use crate::replica::rows::Table;
use crate::replica::snapshot::Part;
use crate::service::Write;
use crate::service::salvage::Wanted;
use crate::service::testing::club::{ANN, club, new_post, replica_of, text};
use crate::service::testing::host::Host;
use crate::service::testing::salvage::{Row, carve, rows_of, salvage};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{Change, Revision, Visibility};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;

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
        host.run(ANN, Operation::Revision(Revision { post, change: Change { text, ..Change::default() } }));
    }
    let rows = [outdated.clone(), rows_of(&host), outdated].concat();
    (host, peer, rows)
}

#[test]
fn every_write_survives_the_loss_of_any_one_table() {
    for lost in Table::ALL {
        let (host, mut peer, mut rows) = history();
        rows.retain(|(table, ..)| *table != lost);
        assert_eq!([salvage(&mut peer, &rows), salvage(&mut peer, &rows)], [8, 0], "{lost:?}");
        assert_eq!(peer.rows.of_users(), host.rows.of_users(), "{lost:?}");
        assert!(peer.store_state().vector.covers(&host.store_state().vector));
    }
}

#[test]
fn two_damaged_stores_make_a_whole_one() {
    let (host, _, rows) = history();
    let without = |word: &[u8]| {
        Vec::from_iter(rows.iter().filter(|row| !row.2.windows(word.len()).any(|part| part == word)).cloned())
    };
    let mut filled = Host::new("c", 5_000);
    let mut next = Some(Vec::new());
    let vector = host.store_state().vector;
    while let Some(at) = next {
        let chunk = carve(&without(b"needle"), &at, Wanted::HeldIn(&vector)).chunk(&at, 100, None);
        next = chunk.next;
        filled.write(Write::Snapshot(Part { at, bytes: chunk.bytes, next: next.clone(), vector: vector.clone() }));
    }
    assert_eq!(filled.sees(ANN, Timeline::By("ann".into())), ["final"]);
    assert_eq!(salvage(&mut filled, &without(b"final")), 1);
    assert_eq!(filled.rows.of_users(), host.rows.of_users());
}
