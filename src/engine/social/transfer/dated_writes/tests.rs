//! Imported posts and other writes that keep their original time.

use crate::replica::rows::Table;
use crate::replica::snapshot;
use crate::service;
use crate::service::Write;
use crate::service::testing::club::{ANN, BOB, CAT, DAN, club, lock, mark, merge, new_post, replica_of, reply, text};
use crate::service::testing::host::{Host, refused, user};
use crate::social::context::AdmissionRules;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::VersionVector;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::dated::{Dated, DatedWrite};
use gaggle_protocol::model::requests::export::ExportCursor;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Scope, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{QueryResponse, StreamEvent};

/// Times in 2020 and 2026.
const THEN: u64 = 1_600_000_000_000_000;
const NOW: u64 = 1_780_000_000_000_000;

fn upgraded_club() -> Host {
    let mut host = club();
    host.wall = Wall(NOW);
    host
}

fn dated(micros: u64, post: NewPost) -> NewPost {
    NewPost { created: Some(Hlc::at(Wall(micros))), ..post }
}

fn public(micros: u64, words: &str) -> NewPost {
    dated(micros, new_post(Visibility::Public, words))
}

#[test]
fn imported_posts_are_listed_at_their_time_and_never_streamed() {
    let mut host = upgraded_club();
    let start = host.store_state().vector;
    host.publish(ANN, new_post(Visibility::Public, "today"));
    host.publish(ANN, public(THEN + 1, "second"));
    host.publish(ANN, public(THEN, "first"));
    for timeline in [Timeline::Public, Timeline::Home, Timeline::HomeWithHistory, Timeline::By("ann".into())] {
        assert_eq!(host.sees(BOB, timeline), ["first", "second", "today"]);
    }
    let streamed = |host: &Host| -> Vec<String> {
        let events = host.events(BOB, StreamKind::Home, &start);
        events.into_iter().filter_map(StreamEvent::into_post).map(|post| post.text).collect()
    };
    assert_eq!(streamed(&host), ["today"]);
    host.write(Write::Truncate(host.store_state().vector));
    assert_eq!(streamed(&host), ["today"], "from the tables");
    let query = PostsQuery { since: Some(VersionVector::new()), ..PostsQuery::newest(Timeline::Public, 1) };
    let QueryResponse::Posts { posts, .. } = host.response(BOB, Query::Posts(query)) else { panic!() };
    assert_eq!(posts[0].text, "today", "a cursor after an imported post would have skipped it");
}

#[test]
fn posts_of_one_time_get_different_ids_and_a_partition_doubles_none() {
    let mut one = upgraded_club();
    let mut other = replica_of(&one);
    for host in [&mut one, &mut other] {
        for (who, words) in [(ANN, "ann's"), (BOB, "bob's"), (ANN, "ann's")] {
            host.request(who, "same", Operation::Post(public(THEN, words))).unwrap();
        }
    }
    merge(&mut one, &mut other);
    let posts = one.views(CAT, Timeline::Public);
    let [first, second] = [0, 1].map(|at| posts[at].details.created);
    assert!(posts.len() == 2 && first < second, "{posts:?}");
    assert_eq!([first.wall(), second.wall()], [Wall(THEN); 2]);
}

#[test]
fn a_mention_in_an_imported_post_adds_no_reader() {
    let mut host = upgraded_club();
    let private = host.publish(ANN, dated(THEN, new_post(Visibility::Private, "@cat hello")));
    let direct = host.publish(ANN, dated(THEN, new_post(Visibility::Direct, "@cat hello")));
    assert_eq!((host.readers(&private), host.readers(&direct)), (vec![ANN, BOB], vec![ANN]));
    assert_eq!(host.notifiers(CAT), []);
}

#[test]
fn an_impossible_time_or_a_reply_to_another_account_is_rejected() {
    let mut host = upgraded_club();
    let bobs = host.publish(BOB, new_post(Visibility::Public, "bob's"));
    let reply = dated(THEN, reply(&bobs, Visibility::Public, "I said it first"));
    for post in [public(NOW * 2, "future"), public(5, "1970"), reply] {
        assert_eq!(refused(host.try_run(ANN, Operation::Post(post))), ErrorCode::BadRequest);
    }
}

fn dated_record(op: Operation) -> Operation {
    let Operation::Record(record) = op else { panic!("not a record") };
    Operation::Dated(Dated::from_parts(Hlc::at(Wall(THEN + 1)), DatedWrite::Record(record)).into())
}

#[test]
fn records_of_one_time_keep_their_order_on_every_host_and_are_never_streamed() {
    let mut host = upgraded_club();
    let post = host.publish(CAT, public(THEN, "boosted"));
    let boost = |value| dated_record(Operation::set_post(Collection::Boost, post.clone(), value));
    assert_eq!(refused(host.try_run(ANN, boost(Value::On))), ErrorCode::NotOperator);
    let start = host.store_state().vector;
    host.publish(ANN, new_post(Visibility::Public, "today"));
    host.rules = AdmissionRules::of_import();
    for value in [Value::On, Value::Off].into_iter().cycle().take(21) {
        host.run(ANN, boost(value));
    }
    let by_log = replica_of(&host);
    let mut by_snapshot = Host::new("c", NOW);
    let chunk = service::read_chunk(&host.rows, &[], usize::MAX);
    let vector = host.store_state().vector;
    by_snapshot.write(Write::Snapshot(snapshot::Part { at: Vec::new(), bytes: chunk.bytes, next: chunk.next, vector }));
    for other in [by_log, by_snapshot] {
        assert_eq!(other.rows.table(Table::Topics), host.rows.table(Table::Topics));
        assert_eq!(other.store_state().digest, host.store_state().digest);
        assert_eq!(other.sees(BOB, Timeline::Home), ["boosted", "today"]);
        let events = other.events(BOB, StreamKind::Home, &start).into_iter();
        assert_eq!(events.filter_map(StreamEvent::into_post).map(|post| post.text).collect::<Vec<_>>(), ["today"]);
    }
}

#[test]
fn a_dated_line_does_not_precede_an_undated_lock_or_follow() {
    let mut host = upgraded_club();
    host.run(DAN, Operation::follow("ann"));
    host.run(ANN, lock(Value::On));
    let private = host.publish(ANN, new_post(Visibility::Private, "hush"));
    host.rules = AdmissionRules::of_import();
    host.run(CAT, dated_record(Operation::follow("ann")));
    host.run(DAN, dated_record(Operation::unfollow("ann")));
    assert_eq!(host.readers(&private), [ANN, BOB]);
}

#[test]
fn pages_after_a_cursor_have_imported_posts_and_boosts_once_in_the_order_of_arrival() {
    let mut host = upgraded_club();
    let boosted = host.publish(CAT, public(THEN - 9, "boosted"));
    host.publish(ANN, public(THEN + 2, "before the cursor"));
    let start = host.store_state().vector;
    host.publish(ANN, public(THEN + 5, "newer"));
    host.publish(ANN, new_post(Visibility::Public, "today"));
    host.publish(ANN, dated(THEN, new_post(Visibility::Direct, "hidden")));
    host.publish(ANN, public(THEN, "older"));
    host.rules = AdmissionRules::of_import();
    host.run(ANN, dated_record(mark(Collection::Boost, &boosted)));
    for limit in [1, 9, 1, 2] {
        let mut since = start.clone();
        let mut found = Vec::new();
        for _ in 0..6 {
            let query = PostsQuery { since: Some(since), ..PostsQuery::newest(Timeline::HomeWithHistory, limit) };
            let QueryResponse::Posts { posts, cursor, .. } = host.response(BOB, Query::Posts(query)) else { panic!() };
            found.extend(posts.first().map(|post| post.text.clone()));
            since = posts.first().map_or(cursor, |post| post.cursor.clone());
        }
        assert_eq!(found, ["newer", "today", "older", "boosted"], "{limit}");
        if limit == 9 {
            host.write(Write::Truncate(host.store_state().vector));
        }
    }
}

#[test]
fn an_imported_post_whose_id_is_taken_keeps_its_own_edits_and_delete() {
    let uuid: uuid::Uuid = "019e6f00-0000-7000-8000-000000000001".parse().unwrap();
    let [short, long] = gaggle_base::id::RequestId::FORMS.map(|form| form(uuid).to_string());
    for (taken, id) in [("news", "news"), (&*short, &*long), (&*long, &*uuid.simple().to_string())] {
        let mut host = upgraded_club();
        host.rules = AdmissionRules::of_import();
        host.request(ANN, taken, Operation::Post(public(THEN - 5_000, "here"))).unwrap();
        let post = PostId { author: user(ANN), request: id.parse().unwrap() };
        let Operation::Revision(revision) = Operation::delete(post.clone()) else { panic!() };
        let at = Hlc::at(Wall(THEN + 9));
        let write = DatedWrite::Tombstone(revision);
        let delete = Operation::Dated(Dated { post_created: Some(Wall(THEN)), ..Dated::from_parts(at, write) }.into());
        assert_eq!(refused(host.try_run(ANN, delete.clone())), ErrorCode::IdReused);
        for _ in 0..2 {
            host.request(ANN, id, Operation::Post(public(THEN, "imported"))).unwrap();
            host.request(ANN, "edit", Operation::edit(post.clone(), text("edited"))).unwrap();
            assert_eq!(host.sees(CAT, Timeline::Public), ["here", "edited"], "{id}");
        }
        host.run(ANN, delete);
        host.request(ANN, id, Operation::Post(public(THEN, "imported"))).unwrap();
        assert_eq!(host.sees(CAT, Timeline::Public), ["here"], "{id}");
    }
}

fn dated_delete(micros: u64, post: &PostId, parent: Option<&PostId>) -> Dated {
    let Operation::Revision(mut revision) = Operation::delete(post.clone()) else { panic!() };
    revision.change.parent = parent.cloned();
    Dated::from_parts(Hlc::at(Wall(micros)), DatedWrite::Revision(revision))
}

#[test]
fn a_delete_of_an_older_export_spares_another_post_with_its_chosen_id() {
    let mut host = upgraded_club();
    host.rules = AdmissionRules::of_import();
    let native = new_post(Visibility::Public, "native");
    let hashed = format!("app-{}", user(ANN));
    for (id, post, deleted, is_same) in [
        ("native", native.clone(), NOW + 9_000_000, false),
        ("later", public(THEN, "later"), THEN - 5_000, false),
        ("earlier", public(THEN, "earlier"), THEN + 5_000, true),
        (&hashed, native, NOW + 9_000_000, true),
    ] {
        host.request(ANN, id, Operation::Post(post)).unwrap();
        let post = PostId { author: user(ANN), request: id.parse().unwrap() };
        let result = host.try_run(ANN, Operation::Dated(dated_delete(deleted, &post, None).into()));
        assert_eq!((result.is_ok(), host.view(CAT, &post).is_none()), (is_same, is_same), "{id}");
    }
}

#[test]
fn the_imported_delete_of_a_restricted_post_connects_its_thread_only_for_its_audience() {
    let mut host = upgraded_club();
    host.rules = AdmissionRules::of_import();
    let root = host.publish(ANN, public(THEN, "root"));
    let gone = PostId { author: user(ANN), request: "gone".parse().unwrap() };
    let leaf = host.publish(ANN, dated(THEN + 5, reply(&gone, Visibility::Public, "leaf")));
    let post_restriction = Some((Visibility::Private, vec![user(CAT)]));
    host.run(ANN, Operation::Dated(Dated { post_restriction, ..dated_delete(THEN + 9, &gone, Some(&root)) }.into()));
    for (post, alone) in [(root, "root"), (leaf.clone(), "leaf")] {
        let seen = [BOB, CAT, DAN].map(|who| host.sees(who, Timeline::Thread(post.clone())).join(" "));
        assert_eq!(seen, ["root leaf", "root leaf", alone]);
    }
    assert_eq!(host.view(DAN, &leaf).unwrap().details.reply_to, None);
    let exported = [Scope::All, Scope::Public].map(|scope| {
        let response =
            host.evaluate(gaggle_protocol::model::record::operator_id(), Query::Export(ExportCursor::default(), scope));
        let Ok(QueryResponse::Exported { mut items, .. }) = response else { panic!("{response:?}") };
        items.pop().filter(|item| item.about == "gone").map(|item| item.post_recipients)
    });
    assert_eq!(exported, [Some(Some(vec![user(CAT)])), None]);
}
