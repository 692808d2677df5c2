//! The rows of a store that has federated, as versions 11 and 12 wrote them.
//!
//! The store of a real site would hold its private key, so the fixtures have the rows of a test's host instead.

use data_encoding::HEXLOWER;

use super::*;
use crate::replica::rows::RowsMut;
use crate::service::tables::Tables;
use crate::social::counts;

fn long_post() -> RemoteContent {
    EVE.content("long", &"x".repeat(limits::POST_BYTES_MAX))
}

#[test]
#[ignore = "prints a new fixture"]
fn record() {
    let mut host = Host { rows: rows_of_version_11(), requests: 1_000, ..Host::new("a", NOW + DAY) };
    host.write(Write::RaiseVersion(limits::VERSION_12));
    super::expiry::expire(&mut host);
    host.store(EVE, "new", |_| {});
    host.receive(EVE, Received::Undo(EVE.url("like"), None));
    host.write(Write::Truncate(host.store_state().vector));
    for table in Table::ALL {
        for (key, value) in host.rows.table(table) {
            println!("{table:?} {} {}", HEXLOWER.encode(&key), HEXLOWER.encode(&value));
        }
    }
}

pub(super) fn rows_of_version_11() -> Tables {
    parse(include_str!("../../../../../../tests/formats/disk-11.txt"))
}

fn parse(fixture: &str) -> Tables {
    let mut rows = Tables::default();
    for line in fixture.lines() {
        let [table, key, value] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let table = Table::ALL.into_iter().find(|one| format!("{one:?}") == table).unwrap();
        rows.put(table, &HEXLOWER.decode(key.as_bytes()).unwrap(), &HEXLOWER.decode(value.as_bytes()).unwrap());
    }
    rows
}

#[test]
fn a_store_of_version_11_keeps_its_remote_posts_and_its_outbox() {
    let mut stored = indexed(Host { rows: rows_of_version_11(), ..Host::new("a", NOW + DAY) });
    let replica = current("b", Some(&stored));
    assert_eq!(stored.store_state().digest, replica.store_state().digest);
    assert_eq!(counts::verify(&stored.rows), Some(Vec::new()));
    stored.requests = 1_000;
    stored.receive(FAY, Received::Post(Box::new(FAY.note("deleted", "late"))));
    for host in [&stored, &replica] {
        assert_eq!(host.sees(CAT, Timeline::Remote), ["edited", "long"]);
        assert_eq!(host.views(CAT, Timeline::Remote)[1].details.remote(), Some(&long_post()));
        assert_eq!(host.notifiers(BOB), [(NotificationKind::Mention, FAY.handle())]);
        assert_eq!(
            host.notifiers(ANN),
            [NotificationKind::Like, NotificationKind::Follow].map(|kind| (kind, EVE.handle()))
        );
        let [(_, waiting)] = &host.outbox()[..] else { panic!() };
        assert_eq!(host.inboxes(waiting), [EVE.url("inbox")]);
    }
}

#[test]
fn a_store_of_version_12_keeps_what_it_has_erased_and_undone() {
    let rows = parse(include_str!("../../../../../../tests/formats/disk-12.txt"));
    let mut stored = indexed(Host { rows, requests: 2_000, ..Host::new("a", NOW + 4 * DAY) });
    stored.apply(&snapshot_parts(&Host { rows: rows_of_version_11(), ..Host::new("a", NOW) }));
    assert_eq!(stored.sees(CAT, Timeline::Remote), ["new"]);
    assert_eq!(stored.notifiers(ANN), [(NotificationKind::Follow, EVE.handle())]);
    assert_eq!(stored.notifiers(BOB), [(NotificationKind::Mention, FAY.handle())]);
    // The stored undo does not end a like that is days later, although that has the same id.
    let liked = stored.views(ANN, Timeline::Home)[0].post_id();
    stored.receive(EVE, Received::Toggle(EVE.url("like"), Toggle::Like(liked.clone())));
    assert_eq!(stored.view(ANN, &liked).unwrap().details.likes, 1);
    super::expiry::expire(&mut stored);
    assert!(stored.sees(CAT, Timeline::Remote).is_empty());
    assert_eq!(counts::verify(&stored.rows), Some(Vec::new()));
}
