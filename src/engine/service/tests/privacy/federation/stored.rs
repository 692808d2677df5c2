//! The rows of a store that has federated, as version 11 wrote them.
//!
//! The store of a real site would hold its private key, so `tests/formats/disk-11.txt` has the rows of [`record`] instead.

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
    let mut host = connected();
    host.store_with(EVE, EVE.note("long", "long"), &long_post());
    let direct = |draft: &mut RemoteDraft| (draft.visibility, draft.mentions) = (Visibility::Direct, vec![user(BOB)]);
    host.store(FAY, "direct", direct);
    host.store(FAY, "old", |draft| draft.backdated = Some(Wall(NOW - DAY)));
    host.store(FAY, "old", |draft| (draft.text, draft.post.updated) = (text("edited"), Some(Wall(NOW))));
    host.receive(FAY, Received::Delete(FAY.url("deleted")));
    let post = host.publish(ANN, new_post(Visibility::Private, "waiting"));
    host.receive(EVE, Received::Toggle(EVE.url("like"), Toggle::Like(post)));
    for table in Table::ALL {
        for (key, value) in host.rows.table(table) {
            println!("{table:?} {} {}", HEXLOWER.encode(&key), HEXLOWER.encode(&value));
        }
    }
}

#[test]
fn a_store_of_version_11_keeps_its_remote_posts_and_its_outbox() {
    let mut rows = Tables::default();
    for line in include_str!("../../../../../../tests/formats/disk-11.txt").lines() {
        let [table, key, value] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let table = Table::ALL.into_iter().find(|one| format!("{one:?}") == table).unwrap();
        rows.put(table, &HEXLOWER.decode(key.as_bytes()).unwrap(), &HEXLOWER.decode(value.as_bytes()).unwrap());
    }
    let mut stored = Host { rows, ..Host::new("a", NOW + DAY) };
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
