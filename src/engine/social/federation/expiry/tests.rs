//! Which remote posts expire. They leave no rows, and an old replica cannot bring them back (P5, P13).

use std::collections::BTreeSet;

use proptest::prelude::*;

use crate::dispatch::admission::OperationRequest;
use crate::replica::commit::Commit;
use crate::replica::rows::{Rows, Table};
use crate::service;
use crate::service::Write;
use crate::service::testing::club::{ANN, BOB, CAT, mark, merge, reply, text};
use crate::service::testing::federation::{
    DAY, EVE, FAY, NOW, Remote, connected, current, expire, expire_all, expire_before, rows_of_version_11, size,
    snapshot_parts,
};
use crate::service::testing::host::{Host, user};
use crate::service::testing::salvage::{rows_of, salvage};
use crate::social::counts;
use crate::social::tables::remote;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::consent::Interaction;
use gaggle_protocol::model::federation::{Arrival, Received, RemoteDraft, Toggle};
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::posts::preview::LinkPreview;
use gaggle_protocol::model::record::{RecordKey, Value, operator_key};
use gaggle_protocol::model::remote::{RemoteContent, RemoteState, RemoteTally};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;

#[test]
fn only_remote_posts_that_concern_nobody_here_expire() {
    let mut host = connected();
    let own = host.publish(ANN, NewPost::new(text("own")));
    (0..=limits::REMOTE_POSTS_SCANNED).for_each(|number| _ = host.store(EVE, &format!("n{number}"), |_| {}));
    let [liked, saved, answered, pinned, removed, liked_elsewhere] =
        ["liked", "saved", "answered", "pinned", "removed", "elsewhere"].map(|path| host.store(EVE, path, |_| {}));
    host.store(EVE, "mention", |draft| draft.mentions = vec![user(BOB)]);
    host.store(EVE, "reply", |draft| draft.parent = Some(own));
    host.run(ANN, mark(Collection::Like, &liked));
    host.run(BOB, mark(Collection::Bookmark, &saved));
    host.publish(CAT, reply(&answered, Visibility::Direct, "hello"));
    host.receive(EVE, Received::Pins(vec![pinned]));
    host.receive(FAY, Received::Toggle(FAY.url("like"), Toggle::Like(liked_elsewhere)));
    host.run_as_operator(mark(Collection::Remove, &removed));
    expire(&mut host);
    // The removed post must not return when it is fetched again.
    host.store(EVE, "removed", |_| {});
    let mut left = host.sees(ANN, Timeline::Public);
    left.sort();
    assert_eq!(left, ["answered", "liked", "mention", "own", "pinned", "reply", "saved"]);
}

#[test]
fn an_expired_post_loses_its_parts_and_can_return_unless_it_was_deleted() {
    let mut host = connected();
    let content = EVE.content("1", &"x".repeat(20_000));
    let first = host.store_with(EVE, EVE.note("1", "long"), &content);
    let parts = remote::parts_of(&host.rows, &first);
    expire(&mut host);
    let value = |key: &UserId| remote::value(&host.rows, EVE.id(), Collection::RemotePart, &RecordKey::Id(*key));
    assert!(!parts.is_empty() && parts.iter().all(|key| value(key) == Value::Off));
    assert_eq!(host.lookup(&content.uri), None);
    let second = host.store_with(EVE, EVE.note("1", "long"), &content);
    assert_eq!(second, first);
    assert_eq!(host.view(ANN, &second).unwrap().details.remote(), Some(&content));
    expire(&mut host);
    host.receive(EVE, Received::Delete(content.uri.clone()));
    host.receive(EVE, Received::Post(Box::new(EVE.note("1", "long"))));
    assert_eq!(host.lookup(&content.uri), None);
}

#[test]
fn a_post_stays_while_it_has_a_reply_or_a_recent_boost() {
    let mut host = connected();
    let [root, boosted] = ["root", "boosted"].map(|path| host.store(EVE, path, |_| {}));
    let middle = host.store(FAY, "middle", |draft| draft.parent = Some(root));
    let leaf = host.store(EVE, "leaf", |draft| draft.parent = Some(middle));
    host.run(ANN, mark(Collection::Like, &leaf));
    host.wall.0 += 2 * DAY;
    host.receive(FAY, Received::Toggle(FAY.url("boost"), Toggle::Boost(boosted)));
    (0..3).for_each(|_| expire_before(&mut host, Wall(NOW + DAY)));
    assert_eq!(host.sees(ANN, Timeline::Remote), ["root", "boosted", "middle", "leaf"]);
    host.run(ANN, Operation::set_post(Collection::Like, leaf, Value::Off));
    (0..3).for_each(|_| expire(&mut host));
    assert_eq!(host.sees(ANN, Timeline::Remote), [""; 0]);
}

#[test]
fn the_retention_of_an_old_post_counts_from_its_fetch() {
    let mut host = connected();
    let post = host.store(EVE, "old", |draft| draft.backdated = Some(Wall(NOW - 100 * DAY)));
    assert_eq!(host.view(ANN, &post).unwrap().details.created.wall().0 / DAY, NOW / DAY - 100);
    expire_before(&mut host, Wall(NOW - DAY));
    assert!(host.view(ANN, &post).is_some());
    expire(&mut host);
    assert!(host.view(ANN, &post).is_none());
}

#[test]
fn a_host_that_is_cut_off_does_not_expire_what_the_other_side_touches() {
    let mut host = connected();
    let post = host.store(EVE, "1", |_| {});
    let mut other = current("b", Some(&host));
    other.run(ANN, mark(Collection::Bookmark, &post));
    host.rules.is_cut_off = true;
    expire(&mut host);
    merge(&mut host, &mut other);
    assert!(host.view(ANN, &post).is_some());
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
        let tally = RemoteTally { counts: vec![voters, 0], voters, ends: None };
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

#[test]
fn steady_traffic_leaves_under_a_byte_for_each_entry() {
    let mut host = connected();
    let own = host.publish(ANN, NewPost::new(text("own")));
    let mut after = |rounds: std::ops::Range<usize>| {
        rounds.for_each(|round| traffic(&mut host, &own, round));
        expire_all(&mut host);
        (size(&host), host.store_state().entries)
    };
    let ((rows, bytes), entries) = after(0..5);
    let ((rows_later, bytes_later), entries_later) = after(5..60);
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
    let free_pages = rows_of(&host);
    expire(&mut host);
    assert_eq!(salvage(&mut host, &free_pages), 0);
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
        host.write(Write::Repair(service::read_chunk(&reverted.rows, &[], usize::MAX).bytes));
        for path in ["later", "latest"] {
            host.store(EVE, path, |_| {});
            expire(&mut host);
        }
        assert_eq!(host.sees(ANN, Timeline::Remote).last().unwrap(), "mention");
    }
}

#[test]
fn the_remote_posts_of_version_11_expire_after_the_upgrade() {
    let mut host = Host { rows: rows_of_version_11(), ..Host::new("a", NOW + DAY) };
    host.requests = 1_000;
    assert_eq!(host.sees(CAT, Timeline::Remote), ["edited", "long"]);
    host.take_epoch();
    let mut replica = Host { rows: host.rows.clone(), epoch: host.epoch, ..Host::new("b", NOW) };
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
            let mut by_log = current("e", Some(&first));
            let mut by_snapshot = current("f", None);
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

#[test]
fn counts_stamps_and_previews_expire_with_their_posts() {
    let mut host = connected();
    let sizes = [0, 1, 2].map(|round| {
        let name = format!("guest{round}");
        let link = "https://news.example/".to_owned();
        let guest = Remote(&name);
        host.meet(guest);
        let state = Some((RemoteState { likes: Some(3), ..RemoteState::default() }, Arrival::Fetch));
        let post = host.store_with(
            guest,
            RemoteDraft { state, ..guest.note("1", "news") },
            &RemoteContent { link: Some(link.clone()), ..guest.content("1", "news") },
        );
        host.receive(EVE, Received::Approve(post.clone(), Interaction::Quote, EVE.url("stamp")));
        let id = Task::Preview(post.clone(), link.clone(), Hlc(1)).request_id();
        let op = Operation::set_post(
            Collection::LinkPreview,
            post.clone(),
            Value::of(&LinkPreview { url: link, ..LinkPreview::default() }),
        );
        host.write(Write::Operation(OperationRequest::from_parts(operator_key(), id, op, host.rules.clone())));
        let details = host.view(ANN, &post).unwrap().details;
        assert_eq!((details.likes, details.preview.is_some()), (3, true));
        (0..5).for_each(|_| expire(&mut host));
        [Table::Requests, Table::Settings, Table::Posts, Table::Users].map(|table| host.rows.table(table).len())
    });
    assert_eq!(sizes[1..], [sizes[0]; 2]);
}
