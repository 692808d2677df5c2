//! What expires leaves no rows, and stays away whatever an old replica brings (P5, P13).

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::super::salvage;
use super::expiry::{expire, expire_before};
use super::*;
use crate::replica::commit::Commit;
use crate::replica::rows::Rows;
use crate::social::counts;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::remote::RemoteTally;

/// The number and the bytes of all rows except the log and its digests.
pub(super) fn size(host: &Host) -> (usize, usize) {
    let rows = Table::ALL.into_iter().filter(|table| *table != Table::Log).flat_map(|table| host.rows.table(table));
    let digests = Vec::from_iter(host.rows.table(Table::Meta).into_iter().filter(|(key, _)| key.starts_with(b"b")));
    let rows = rows.filter(|row| !digests.contains(row));
    rows.fold((0, 0), |(count, bytes), (key, value)| (count + 1, bytes + key.len() + value.len()))
}

/// Posts and activities that concern no local user for long.
fn traffic(host: &mut Host, own: &PostId, round: usize) {
    let path = |name: &str| format!("{name}{round}");
    host.meet(FAY);
    let plain = host.store(EVE, &path("plain"), |_| {});
    host.store(FAY, &path("reply"), |draft| draft.parent = Some(plain.clone()));
    host.store(EVE, &path("plain"), |draft| draft.post.updated = Some(Wall(NOW)));
    host.store_with(EVE, EVE.note(&path("long"), "long"), &EVE.content(&path("long"), &"x".repeat(9_000)));
    for voters in 0..3 {
        let poll = Poll::new(&["yes".into(), "no".into()], 600);
        let tally = RemoteTally { counts: vec![voters, 0], voters };
        host.store(EVE, &path("poll"), |draft| draft.poll = Some((poll, None, tally)));
    }
    host.store(EVE, &path("deleted"), |_| {});
    for received in [
        Received::Delete(EVE.url(&path("deleted"))),
        Received::Delete(EVE.url(&path("unknown"))),
        Received::Toggle(EVE.url(&path("boost")), Toggle::Boost(plain)),
        Received::Toggle(EVE.url(&path("like")), Toggle::Like(own.clone())),
        Received::Undo(EVE.url(&path("like")), None),
        Received::Undo(EVE.url(&path("unknown activity")), None),
    ] {
        host.receive(EVE, received);
    }
}

/// Lets everything become old. A pass removes what the previous one has left without a purpose.
pub(super) fn expire_all(host: &mut Host) {
    host.wall.0 += 9 * DAY;
    (0..3).for_each(|_| expire(host));
}

#[test]
fn steady_traffic_leaves_under_a_byte_for_each_entry() {
    let mut host = connected();
    let own = host.publish(ANN, NewPost::new(text("own")));
    let mut after = |rounds: std::ops::Range<usize>| {
        rounds.for_each(|round| traffic(&mut host, &own, round));
        expire_all(&mut host);
        (size(&host), host.store_state().entries)
    };
    let (((rows, bytes), entries), ((rows_later, bytes_later), entries_later)) = (after(0..5), after(5..60));
    assert_eq!(rows_later, rows);
    assert!(((bytes_later - bytes) as u64) < entries_later - entries, "{bytes} and {bytes_later} bytes");
    assert_eq!(counts::verify(&host.rows), Some(Vec::new()));
    assert_eq!(current("b", Some(&host)).store_state().digest, host.store_state().digest);
}

#[test]
fn a_delete_and_an_undo_stay_while_their_server_may_retry() {
    let mut host = connected();
    let own = host.publish(ANN, NewPost::new(text("own")));
    let like = Received::Toggle(EVE.url("like"), Toggle::Like(own.clone()));
    host.receive(EVE, Received::Delete(EVE.url("1")));
    host.receive(EVE, Received::Undo(EVE.url("like"), None));
    (0..3).for_each(|_| expire(&mut host));
    host.receive(EVE, Received::Post(Box::new(EVE.note("1", "late"))));
    host.receive(EVE, like);
    assert_eq!((host.lookup(&EVE.url("1")), host.view(ANN, &own).unwrap().details.likes), (None, 0));
}

#[test]
fn an_old_replica_brings_back_neither_an_expired_nor_a_deleted_post() {
    let mut host = connected();
    for path in ["expired", "deleted", "again"] {
        host.store(EVE, path, |_| {});
    }
    host.store(EVE, "kept", |draft| draft.mentions = vec![user(ANN)]);
    let mut old = current("b", Some(&host));
    host.receive(EVE, Received::Delete(EVE.url("deleted")));
    expire_all(&mut host);
    host.store(EVE, "again", |draft| draft.text = text("fetched again"));
    host.apply(&snapshot_parts(&old));
    old.apply(&snapshot_parts(&host));
    assert_eq!(old.store_state().digest, host.store_state().digest);
    assert_eq!(old.sees(ANN, Timeline::Remote), ["kept", "fetched again"]);
    assert_eq!(counts::verify(&old.rows), Some(Vec::new()));
}

#[test]
fn a_salvage_does_not_wait_for_what_is_erased() {
    let mut host = connected();
    host.store(EVE, "expired", |_| {});
    let free_pages = salvage::rows_of(&host);
    expire(&mut host);
    assert_eq!(salvage::salvage(&mut host, &free_pages), 0);
}

#[test]
fn a_post_with_the_sequence_number_of_an_expired_one_stays() {
    for is_repaired_first in [false, true] {
        let mut host = connected();
        let mut reverted = Host { rows: host.rows.clone(), requests: 1_000, ..Host::new("a", host.wall.0) };
        host.store(EVE, "expired", |_| {});
        if !is_repaired_first {
            expire(&mut host);
            reverted.wall = host.wall;
        }
        reverted.wall.0 += 1_000;
        reverted.store(EVE, "mention", |draft| draft.mentions = vec![user(ANN)]);
        host.write(Write::Repair(snapshot::read_chunk(&reverted.rows, &[], usize::MAX).bytes));
        for path in ["later", "latest"] {
            host.store(EVE, path, |_| {});
            expire(&mut host);
        }
        assert_eq!(host.sees(ANN, Timeline::Remote).last().unwrap(), "mention");
    }
}

#[test]
fn nothing_is_erased_before_all_processes_understand_it() {
    let mut host = Host { rows: super::stored::rows_of_version_11(), ..Host::new("a", NOW + DAY) };
    host.requests = 1_000;
    expire(&mut host);
    assert_eq!(host.sees(CAT, Timeline::Remote), ["edited", "long"]);
    let mut replica = Host { rows: host.rows.clone(), ..Host::new("b", NOW) };
    host.write(Write::RaiseVersion(limits::VERSION_12));
    expire(&mut host);
    replica.pull(&host);
    for one in [&host, &replica] {
        assert_eq!((one.sees(CAT, Timeline::Remote), one.notifiers(BOB).len()), (vec![], 1));
        assert_eq!(one.store_state().digest, host.store_state().digest);
    }
}

#[test]
fn a_local_post_with_the_id_of_a_remote_one_stays() {
    let mut host = connected();
    let id = format!("ap-{}", EVE.id());
    host.request(ANN, &id, Operation::Post(NewPost::new(text("mine")))).unwrap();
    let now = host.wall;
    expire_before(&mut host, Wall(now.0 + DAY));
    assert_eq!(host.sees(BOB, Timeline::Local), ["mine"]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn concurrent_erasures_and_edits_merge_in_any_order(steps in prop::collection::vec((0..3_usize, 0..3_u8, 1..32_u8), 1..12)) {
        let mut first = connected();
        let posts = Vec::from_iter((0..5).map(|number| first.store(EVE, &number.to_string(), |_| {})));
        let mut hosts = ["b", "c", "d"].map(|name| current(name, Some(&first)));
        for (version, (at, action, chosen)) in (1..).zip(steps) {
            let host = &mut hosts[at];
            let chosen = (0..5).filter(|number| chosen >> number & 1 == 1);
            if action > 0 {
                let requests = BTreeSet::from_iter(chosen.map(|number| (EVE.id(), posts[number].request.clone())));
                let mut commit = Commit::<Payload>::begin(&mut host.rows, host.epoch, host.wall, limits::LOG_BLOCK_ENTRIES).unwrap();
                commit.erase(&requests).unwrap();
                commit.finish();
            } else {
                for number in Vec::from_iter(chosen.filter(|number| host.view(ANN, &posts[*number]).is_some())) {
                    host.store(EVE, &number.to_string(), |draft| draft.post.updated = Some(Wall(version)));
                }
            }
        }
        let mut digests = BTreeSet::new();
        for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
            let (mut by_log, mut by_snapshot) = (current("e", Some(&first)), current("f", None));
            for at in order {
                by_log.pull(&hosts[at]);
                by_snapshot.apply(&snapshot_parts(&hosts[at]));
            }
            prop_assert_eq!(by_log.rows.count(Table::Requests), by_snapshot.rows.count(Table::Requests));
            digests.extend([by_log.store_state().digest.0, by_snapshot.store_state().digest.0]);
        }
        prop_assert_eq!(digests.len(), 1);
    }
}
