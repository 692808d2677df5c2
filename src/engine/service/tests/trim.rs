//! Retention: which rows a trim removes, which it keeps, and when it is skipped.

use crate::dispatch::admission::OperationRequest;
use crate::replica::digest::digest_of;
use crate::replica::memory_tables::Tables;
use crate::replica::rows::{Rows, Table};
use crate::replica::snapshot;
use crate::replica::trim::{RetentionLimits, Trim};
use crate::replica::{keys, request_age};
use crate::service;
use crate::service::testing::host::{Host, key, own_entry, say, user};
use crate::service::testing::public_site::{home, new_posts};
use crate::service::{Write, WriteOutcome};
use crate::social::context::Source;
use crate::social::tables::schema::Entry;
use crate::social::timelines::streams;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::RequestId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::{limits, time};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;

/// Long after 1970, in microseconds.
const START: u64 = 1 << 50;
const DAY: u64 = time::DAY.as_secs() * 1_000_000;

fn keep(since: u64, posts: Option<u64>) -> Write {
    Write::Trim(RetentionLimits { since: Hlc::at(Wall(since)), posts, rows_min: 1 })
}

fn newest(posts: u64) -> Write {
    keep(0, Some(posts))
}

/// The id that a client makes at this time.
fn made_at(wall: u64) -> String {
    let millis = wall / 1_000;
    RequestId::from(uuid::Builder::from_unix_timestamp_millis(millis, &[0; 10]).into_uuid()).to_string()
}

fn check_digest(host: &Host) {
    assert_eq!(host.store_state().digest, digest_of(&host.rows));
}

#[test]
fn a_count_limit_keeps_the_newest_posts_across_all_accounts() {
    let mut host = Host::new("a", START);
    host.register(1, "ann");
    host.register(2, "bob");
    host.join(1, "bob");
    (1..=3).for_each(|number| {
        host.post(1, &format!("ann {number}"));
        host.post(2, &format!("bob {number}"));
    });
    host.write(newest(6));
    assert_eq!(host.store_state().trim, Hlc::ZERO, "nothing is over the count");
    host.write(newest(3));
    assert_eq!(host.texts(1, Timeline::Home), ["bob 2", "ann 3", "bob 3"]);
    let store_state = host.store_state();
    host.write(newest(3));
    assert_eq!(host.store_state(), store_state, "nothing to do makes no entry");
    assert_eq!(host.rows.table(Table::Settings).len(), 1, "who follows whom stays");
    check_digest(&host);
}

#[test]
fn an_age_limit_keeps_newer_posts() {
    let mut host = Host::new("a", START);
    host.register(1, "ann");
    host.post(1, "old");
    host.wall.0 += DAY;
    host.post(1, "new");
    host.write(keep(START, None));
    assert_eq!(host.texts(1, Timeline::Home), ["old", "new"]);
    host.write(keep(START + DAY, None));
    assert_eq!(host.texts(1, Timeline::Home), ["new"]);
    assert_eq!(host.store_state().trim, Hlc::at(Wall(START + DAY)));
    check_digest(&host);
}

#[test]
fn one_trim_removes_a_bounded_number_of_rows() {
    let mut host = Host::new("a", START);
    host.register(1, "ann");
    let count = limits::TRIM_ROWS_MAX as u64 + 10;
    let posts = (0..count).map(|number| {
        let id = made_at(START + number * 1_000).parse().unwrap();
        Write::Operation(OperationRequest::from_parts(key(1), id, say("hello"), Default::default()))
    });
    host.commit(posts.collect());
    // The request rows of what was trimmed before count as well.
    host.write(newest(count - 8));
    assert_eq!(host.rows.count(Table::Posts), count - 8);
    host.wall.0 += 20 * DAY;
    host.write(keep(host.wall.0 - DAY, None));
    assert_eq!(host.rows.count(Table::Posts), 2 + 8 - 8);
    assert_eq!(host.rows.count(Table::Requests), count + 1, "their ids are remembered");
    host.write(keep(host.wall.0 - DAY, None));
    let left = host.rows.count(Table::Posts) + host.rows.count(Table::Requests);
    assert!((2..=13).contains(&left), "{left} rows are left");
    host.write(keep(host.wall.0 - DAY, None));
    assert_eq!((host.rows.count(Table::Posts), host.rows.count(Table::Requests)), (0, 1));
    check_digest(&host);
}

/// The accounts have different numbers of rows, to cover both stepping over rows and seeking past them.
#[test]
fn a_trim_removes_the_old_rows_of_every_account() {
    const HOUR: u64 = DAY / 24;
    let mut host = Host::new("a", START);
    let many = [0, 1, 7, 8, 9, 10, 40, 0, 40, 3];
    (0..).zip(many).for_each(|(who, _)| drop(host.register(who, &format!("p{who}"))));
    for round in 0..40 {
        host.wall.0 = START + round * HOUR;
        for (who, _) in (0..).zip(many).filter(|(_, posts)| round < *posts) {
            let id = match round % 3 {
                0 => format!("{}-{who}-{round}", if round % 2 == 0 { "0" } else { "z" }),
                1 => made_at(host.wall.0),
                _ => made_at(host.wall.0).parse::<RequestId>().unwrap().uuid().unwrap().to_string(),
            };
            host.try_ask(who, &id, say("hello")).unwrap();
        }
    }
    let table = |host: &Host, table| host.rows.table(table).into_iter().map(|(key, _)| key).collect::<Vec<_>>();
    // Rows above the trim stay. Posts are compared by their timestamps, and requests by the time in their ids.
    let hours = [1, 8, 20, 39];
    for trim in hours.into_iter().chain(hours.map(|hours| 8 * 24 + hours)).map(|hours| START + hours * HOUR) {
        let before = Hlc::at(Wall(trim));
        let mut posts = table(&host, Table::Posts);
        let mut requests = table(&host, Table::Requests);
        posts.retain(|key| keys::parse_listed(key).unwrap().0.hlc >= before);
        requests.retain(|key| !request_age::forgotten(&keys::parse_request(key).unwrap().1, before));
        host.wall.0 = host.wall.0.max(trim);
        host.write(keep(trim, None));
        assert_eq!(host.store_state().trim, before);
        assert_eq!((table(&host, Table::Posts), table(&host, Table::Requests)), (posts, requests), "{trim}");
        check_digest(&host);
    }
    let chosen: u64 = many.iter().map(|posts| posts.div_ceil(3)).sum();
    assert_eq!(host.rows.count(Table::Requests), 10 + chosen, "only chosen ids are remembered");
}

/// A clock that was wrong has put the posts into the future.
#[test]
fn a_trim_forgets_no_request_id_that_is_still_accepted() {
    let mut host = Host::new("a", START + 30 * DAY);
    host.register(1, "ann");
    host.wall.0 = START;
    for number in 1..=10 {
        host.try_ask(1, &made_at(START + number * 1_000), say("hello")).unwrap();
    }
    host.write(newest(5));
    assert_eq!((host.rows.count(Table::Posts), host.store_state().trim), (10, Hlc::ZERO));
    assert!(host.try_ask(1, &made_at(START + 11_000), say("again")).is_ok());
}

#[test]
fn imported_posts_are_as_old_as_their_import() {
    let mut host = Host::new("a", START + 200 * DAY);
    host.register(1, "ann");
    host.rules.source = Source::Import;
    let ids: Vec<String> = (0..10).map(|tens| made_at(START + tens * 10 * DAY)).collect();
    let like = |id: &str| {
        let post = PostId { author: user(1), request: id.parse().unwrap() };
        Operation::set_post(Collection::Like, post, Value::On)
    };
    for _ in 0..2 {
        ids.iter().for_each(|id| drop(host.try_ask(1, id, say(id)).unwrap()));
        host.try_ask(1, &made_at(START + 100 * DAY), like(&ids[9])).unwrap();
    }
    host.rules.source = Source::User;
    host.post(1, "new");
    host.write(newest(10));
    assert_eq!(host.texts(1, Timeline::Home), [&ids[1..], &["new".to_owned()]].concat());
    assert_eq!(host.rows.count(Table::SettingsBySubject), 1, "the like");
    check_digest(&host);
}

#[test]
fn a_trim_waits_for_enough_rows() {
    let mut host = Host::new("a", START);
    host.register(1, "ann");
    (1..=9).for_each(|_| drop(host.post(1, "hello")));
    let trim = |rows_min| Write::Trim(RetentionLimits { since: Hlc::ZERO, posts: Some(4), rows_min });
    host.write(trim(6));
    assert_eq!(host.rows.count(Table::Posts), 9);
    host.write(trim(5));
    assert_eq!(host.rows.count(Table::Posts), 4);
}

#[test]
fn a_retry_of_a_trimmed_post_succeeds_and_restores_nothing() {
    let mut here = Host::new("a", START);
    let mut there = Host::new("b", START + 500);
    here.register(1, "ann");
    there.pull(&here);
    let id = made_at(START);
    let first = here.try_ask(1, &id, say("once")).unwrap();
    // Another host accepts the retry without knowing of the first attempt.
    there.try_ask(1, &id, say("once")).unwrap();
    here.write(newest(0));
    assert_eq!(here.try_ask(1, &id, say("once")).unwrap().entry, first.entry);
    here.pull(&there);
    there.pull(&here);
    for host in [&here, &there] {
        assert!(host.texts(1, Timeline::Home).is_empty());
        check_digest(host);
    }
    assert_eq!(here.store_state().digest, there.store_state().digest);
}

#[test]
fn an_entry_with_a_forgotten_id_has_no_effect_anywhere() {
    let mut here = Host::new("a", START);
    let mut there = Host::new("b", START);
    here.register(1, "ann");
    there.pull(&here);
    let id = made_at(START);
    here.try_ask(1, &id, say("here")).unwrap();
    // This host is cut off for a month, so no other host sees its attempt.
    there.try_ask(1, &id, say("there")).unwrap();
    here.wall.0 += 30 * DAY;
    let now = here.wall.0;
    here.write(keep(now - 10 * DAY, None));
    assert_eq!(here.rows.table(Table::Requests).len(), 1, "only the registration");
    here.pull(&there);
    there.pull(&here);
    for host in [&mut here, &mut there] {
        assert!(host.texts(1, Timeline::Home).is_empty());
        assert_eq!(host.rows.table(Table::Requests).len(), 1);
        check_digest(host);
        host.wall.0 = START;
        let refused = host.try_ask(1, &id, say("here")).unwrap_err();
        assert_eq!(refused.code, ErrorCode::TooOld, "even by a clock that runs behind");
    }
}

/// A like is newer than its post, so the post has always expired by the time that the like's id is forgotten.
#[test]
fn likes_boosts_and_bookmarks_expire_after_their_post() {
    let mut host = Host::new("a", START);
    host.register(1, "ann");
    let post = PostId { author: user(1), request: made_at(START).parse().unwrap() };
    host.try_ask(1, post.request.as_str(), say("hello")).unwrap();
    for (hours, setting) in (1..).zip([Collection::Like, Collection::Boost, Collection::Bookmark, Collection::Pin]) {
        host.wall.0 = START + hours * DAY / 24;
        host.try_ask(1, &made_at(host.wall.0), Operation::set_post(setting, post.clone(), Value::On)).unwrap();
    }
    let tables = [Table::Settings, Table::SettingsBySubject, Table::Topics];
    let counts = |host: &Host| tables.map(|table| host.rows.count(table));
    assert_eq!(counts(&host), [4, 4, 6]);
    host.wall.0 += 30 * DAY;
    let now = host.wall.0;
    host.write(keep(now - 10 * DAY, None));
    assert_eq!((counts(&host), host.rows.count(Table::Requests)), ([0, 0, 0], 1));
    check_digest(&host);
}

#[test]
fn a_late_post_below_the_trim_is_not_kept() {
    let mut here = Host::new("a", START);
    let mut there = Host::new("b", START);
    here.register(1, "ann");
    there.pull(&here);
    there.post(1, "late");
    here.wall.0 += 2 * DAY;
    here.post(1, "new");
    here.write(keep(START + DAY, None));
    here.write(newest(0));
    here.pull(&there);
    there.pull(&here);
    assert!(here.texts(1, Timeline::Home).is_empty());
    assert!(there.texts(1, Timeline::Home).is_empty());
    // This host's clock is two days behind, but its next post still gets a timestamp above the trim.
    there.post(1, "next");
    assert_eq!(there.texts(1, Timeline::Home), ["next"]);
}

#[test]
fn a_snapshot_carries_the_trim_and_the_ids_of_trimmed_posts() {
    let mut source = Host::new("a", START);
    let mut target = Host::new("b", START);
    source.register(1, "ann");
    let id = made_at(START);
    source.try_ask(1, &id, say("gone")).unwrap();
    target.pull(&source);
    assert_eq!(target.texts(1, Timeline::Home), ["gone"]);
    source.write(newest(0));
    let mut empty = Host::new("c", START);
    for host in [&mut target, &mut empty] {
        let chunk = service::read_chunk(&source.rows, &[], usize::MAX);
        let vector = source.store_state().vector;
        let part = snapshot::Part { at: Vec::new(), bytes: chunk.bytes, next: chunk.next, vector };
        assert_eq!(host.write(Write::Snapshot(part)), WriteOutcome::Done);
        assert_eq!(host.rows.merged(), source.rows.merged());
        assert_eq!(host.store_state().trim, source.store_state().trim);
        check_digest(host);
        assert!(host.try_ask(1, &id, say("gone")).is_ok(), "a retry");
        assert!(host.texts(1, Timeline::Home).is_empty());
        host.post(1, "new");
        assert_eq!(host.texts(1, Timeline::Home), ["new"], "its timestamps continue above the trim");
    }
}

#[test]
fn a_stream_skips_trimmed_posts() {
    let mut host = Host::new("a", START);
    host.register(1, "ann");
    let from = host.store_state().vector;
    host.post(1, "old");
    host.post(1, "new");
    host.write(newest(1));
    let shown = host.store_state().vector;
    let feeds = [home(1, 1)];
    let delivered = |rows: &Tables| {
        let (steps, reached) = streams::advance_streams(rows, &from, &shown, &feeds);
        assert_eq!(reached, shown);
        steps.into_iter().flat_map(|step| new_posts(step.events.unwrap())).map(|post| post.text).collect::<Vec<_>>()
    };
    assert_eq!(delivered(&host.rows), ["new"], "by the log");
    host.write(Write::Truncate(shown.clone()));
    assert_eq!(delivered(&host.rows), ["new"], "by the tables");
}

#[test]
fn a_trim_in_the_future_or_by_an_account_is_rejected() {
    let good = own_entry("a", 1, 50, Payload::Trim(Trim { before: Hlc(50) }));
    assert_eq!(Entry::decode(&good.encode()), Ok(good.clone()));
    let future = Entry { hlc: Hlc(49), ..good.clone() };
    let named = Entry { user: user(1), ..good };
    for bad in [future, named] {
        assert!(Entry::decode(&bad.encode()).is_err(), "{bad:?}");
    }
}
