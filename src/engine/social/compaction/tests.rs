//! Compaction removes overwritten writes, and changes no result of a query or a stream.

mod ended;
mod purge;
mod unreadable;

use proptest::prelude::*;
use uuid::Uuid;

use crate::dispatch::admission::OperationRequest;
use crate::dispatch::query::QueryRequest;
use crate::replica::digest::Digested;
use crate::replica::digest::digest_of;
use crate::replica::memory_tables::Tables;
use crate::replica::rows::{Rows, Table};
use crate::replica::snapshot::Part;
use crate::replica::trim::RetentionLimits;
use crate::replica::{entry, merge};
use crate::service;
use crate::service::AdmissionResult;
use crate::service::testing::federation::{EVE, connected, newest};
use crate::service::testing::host::{Host, key, refused, user};
use crate::service::{Write, WriteOutcome};
use crate::social::compaction::CompactionStep;
use crate::social::context::AdmissionRules;
use crate::social::counts;
use crate::social::tables::records;
use crate::social::tables::view::View;
use crate::social::timelines::streams::{StreamSubscription, advance_streams};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{FeedId, RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{NewPost, PostId};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id, operator_key};
use gaggle_protocol::model::requests::export::ExportCursor;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Scope, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{QueryResponse, StreamEvent};
use gaggle_protocol::model::users::access::Totp;

const NOW: u64 = 1_780_000_000_000_000;
const DAY: u64 = 86_400_000_000;
const ANN: u8 = 1;
const BOB: u8 = 2;

fn uuid_at(micros: u64, number: usize) -> Uuid {
    let mut bytes = [0; 10];
    bytes[2..].copy_from_slice(&(number as u64).to_be_bytes());
    uuid::Builder::from_unix_timestamp_millis(micros / 1_000, &bytes).into_uuid()
}

fn request(host: &mut Host, who: u8, id: &RequestId, op: Operation) -> AdmissionResult {
    let request = OperationRequest::from_parts(key(who), id.clone(), op, host.rules.clone());
    let WriteOutcome::Request(result) = host.write(Write::Operation(request)) else { panic!("not a result") };
    result
}

/// Advances the clock by a millisecond, and sends a write whose request id has that time.
#[track_caller]
fn run(host: &mut Host, who: u8, op: Operation) -> RequestId {
    host.wall.0 += 1_000;
    let id = uuid_at(host.wall.0, 0).into();
    request(host, who, &id, op).unwrap();
    id
}

fn post() -> Operation {
    Operation::Post(NewPost::new("hello".parse().unwrap()))
}

fn marker(number: usize) -> Operation {
    Operation::set_own(Collection::HomeRead, Value::Text(number.to_string().parse().unwrap()))
}

/// Sets a toggle on Ann's post.
fn mark(collection: Collection, value: Value) -> Operation {
    Operation::set_post(collection, PostId { author: user(ANN), request: "post".parse().unwrap() }, value)
}

/// Hosts that hold two accounts and a post.
fn cluster() -> [Host; 3] {
    let mut hosts = ["a", "b", "c"].map(|name| Host::new(name, NOW));
    hosts.iter_mut().for_each(|host| drop(host.commit(vec![Write::Index])));
    hosts[0].register(ANN, "ann");
    hosts[0].register(BOB, "bob");
    request(&mut hosts[0], ANN, &"post".parse().unwrap(), post()).unwrap();
    let [a, others @ ..] = &mut hosts;
    others.iter_mut().for_each(|other| other.pull(a));
    hosts
}

/// The same at the newest version.
fn current() -> [Host; 3] {
    cluster().map(newest)
}

/// Lets some days pass and runs a whole compaction. Returns the largest number of requests that one step removed.
fn compact_after(host: &mut Host, days: u64) -> u64 {
    host.wall.0 += days * DAY;
    let has_counts = counts::verify(&host.rows).is_some();
    let mut outcome = WriteOutcome::Compacting(CompactionStep::first(host.wall, host.store_state().vector));
    let mut most = 0;
    while let WriteOutcome::Compacting(step) = outcome {
        let before = host.rows.count(Table::Requests);
        outcome = host.write(Write::Compact(step));
        most = most.max(before - host.rows.count(Table::Requests));
    }
    assert_eq!(outcome, WriteOutcome::Done);
    assert_eq!(counts::verify(&host.rows), has_counts.then(Vec::new));
    most
}

/// Lets some days pass and runs a whole purge.
fn purge_after(host: &mut Host, days: u64) {
    host.wall.0 += days * DAY;
    let mut outcome = WriteOutcome::Compacting(CompactionStep::first_of_purge(host.wall, host.store_state().vector));
    while let WriteOutcome::Compacting(step) = outcome {
        let before = host.rows.count(Table::Log);
        outcome = host.write(Write::Compact(step));
        assert!(before.saturating_sub(host.rows.count(Table::Log)) <= limits::CUT_ENTRIES_MAX);
    }
}

/// A whole snapshot.
fn snapshot_of(host: &Host) -> Part {
    let chunk = service::read_chunk(&host.rows, &[], usize::MAX);
    Part { at: Vec::new(), bytes: chunk.bytes, next: chunk.next, vector: host.store_state().vector }
}

fn respond(host: &Host, key: UserId, query: Query) -> QueryResponse {
    let high_watermark = host.store_state().vector;
    let request = QueryRequest::new(key, query, Readers::Everybody, high_watermark);
    request.evaluate(&host.rows).unwrap()
}

/// The stored values of one of Bob's records.
fn values(host: &Host, collection: Collection, key: &RecordKey) -> Vec<Value> {
    records::history(&host.rows, user(BOB), collection, key).into_iter().map(|(_, value)| value).collect()
}

fn follows(host: &Host) -> Vec<Value> {
    values(host, Collection::Follow, &RecordKey::Account(user(ANN)))
}

fn sizes(host: &Host) -> [u64; 3] {
    [Table::Requests, Table::Settings, Table::Topics].map(|table| host.rows.count(table))
}

fn trim(host: &mut Host) {
    let keep = RetentionLimits { since: Hlc::at(host.wall), posts: None, rows_min: 1 };
    assert_eq!(host.write(Write::Trim(keep)), WriteOutcome::Done);
}

#[test]
fn an_overwritten_record_shrinks_to_one_write_and_a_cutoff_in_bounded_steps() {
    let [mut host, ..] = cluster();
    run(&mut host, BOB, marker(0));
    run(&mut host, BOB, mark(Collection::Like, Value::On));
    let [requests, records, topics] = sizes(&host);
    (1..=5_000).for_each(|number| drop(run(&mut host, BOB, marker(number))));
    for value in [Value::Off, Value::On].into_iter().cycle().take(100) {
        run(&mut host, BOB, mark(Collection::Like, value));
    }
    assert_eq!(compact_after(&mut host, 7), 0, "they may still be retried");
    assert!(compact_after(&mut host, 2) <= limits::COMPACTION_WRITES_MAX as u64 + 100);
    assert_eq!(sizes(&host), [requests + 2, records + 2, topics]);
    assert_eq!(values(&host, Collection::HomeRead, &RecordKey::Own), [Value::Text("5000".parse().unwrap())]);
    let entries = host.store_state().entries;
    compact_after(&mut host, 1);
    assert_eq!(host.store_state().entries, entries, "nothing is left to do");
    trim(&mut host);
    assert_eq!(host.rows.count(Table::Settings), 2, "the like's cutoff expires with it");
}

#[test]
fn nothing_is_removed_before_every_host_holds_the_later_write() {
    let mut host = Host::new("a", NOW);
    host.register(BOB, "bob");
    run(&mut host, BOB, marker(0));
    let stable = host.store_state().vector;
    (1..5).for_each(|number| drop(run(&mut host, BOB, marker(number))));
    host.wall.0 += 9 * gaggle_base::time::micros(gaggle_base::time::DAY);
    host.write(Write::Compact(CompactionStep::first(host.wall, stable)));
    assert_eq!(values(&host, Collection::HomeRead, &RecordKey::Own).len(), 5);
}

#[test]
fn a_secret_leaves_the_tables_and_the_log_of_every_host() {
    const SECRET: &[u8] = b"12345678901234567890";
    let has_secret = |host: &Host| {
        let mut rows = Table::ALL.into_iter().flat_map(|table| host.rows.table(table));
        rows.any(|(_, row)| row.windows(SECRET.len()).any(|bytes| bytes == SECRET))
    };
    let deletion = Operation::set_account(Collection::Suspend, "bob", Value::On);
    for end in [Operation::set_own(Collection::Totp, Value::Off), deletion] {
        let [mut a, mut b, _] = current();
        run(&mut a, BOB, Operation::set_own(Collection::Totp, Value::of(&Totp::new(SECRET.to_vec()))));
        purge_after(&mut a, 9);
        assert_eq!(values(&a, Collection::Totp, &RecordKey::Own).len(), 1);
        run(&mut a, BOB, end);
        b.pull(&a);
        purge_after(&mut a, 7);
        b.pull(&a);
        assert_eq!((has_secret(&a), has_secret(&b)), (false, true));
        purge_after(&mut b, 16);
        assert!(!has_secret(&b));
    }
}

#[test]
fn the_ip_address_of_a_sign_up_leaves_every_host_after_30_days() {
    const IP: [u8; 4] = [203, 0, 113, 77];
    let has_address = |host: &Host| {
        let mut rows = Table::ALL.into_iter().flat_map(|table| host.rows.table(table));
        rows.any(|(_, row)| row.windows(IP.len()).any(|bytes| bytes == IP))
    };
    let [mut a, mut b, _] = cluster();
    let op =
        Operation::set(Collection::SignUpAddress, RecordKey::Id(user(BOB)), Value::of(&std::net::IpAddr::from(IP)));
    let id = uuid_at(a.wall.0, 0).into();
    a.write(Write::Operation(OperationRequest::from_parts(operator_key(), id, op, a.rules.clone())));
    compact_after(&mut a, 29);
    b.pull(&a);
    assert!(has_address(&a) && has_address(&b));
    compact_after(&mut a, 1);
    b.pull(&a);
    purge_after(&mut a, 0);
    purge_after(&mut b, 30);
    assert_eq!((has_address(&a), has_address(&b)), (false, false));
    assert_eq!(a.rows.merged(), b.rows.merged());
}

#[test]
fn a_host_that_returns_after_a_year_restores_nothing_and_loses_nothing() {
    let [mut a, mut away, _] = cluster();
    let follow = run(&mut a, BOB, Operation::follow("ann"));
    run(&mut a, BOB, Operation::unfollow("ann"));
    (0..3).for_each(|number| drop(run(&mut a, BOB, marker(number))));
    // The retry has a later timestamp than the unfollow.
    away.wall.0 += DAY;
    request(&mut away, BOB, &follow, Operation::follow("ann")).unwrap();
    run(&mut away, BOB, marker(7));
    compact_after(&mut a, 365);
    a.pull(&away);
    assert_eq!(away.write(Write::Snapshot(snapshot_of(&a))), WriteOutcome::Done);
    assert_eq!(a.rows.merged(), away.rows.merged());
    assert_eq!(follows(&a), []);
    assert_eq!(values(&a, Collection::HomeRead, &RecordKey::Own).pop(), Some(Value::Text("7".parse().unwrap())));
    // The second host's clock is still within the week.
    for host in [&mut a, &mut away] {
        assert_eq!(refused(request(host, BOB, &follow, Operation::follow("ann"))), ErrorCode::TooOld);
    }
}

#[test]
fn an_old_export_learns_of_a_removed_unfollow_and_its_import_restores_nothing() {
    let [mut host, ..] = cluster();
    let follow = run(&mut host, BOB, Operation::follow("ann"));
    let held = host.store_state().vector;
    let unfollow = run(&mut host, BOB, Operation::unfollow("ann"));
    compact_after(&mut host, 9);
    for cut in [VersionVector::new(), host.store_state().vector] {
        host.write(Write::Truncate(cut));
        let query = Query::Export(ExportCursor { held: held.clone(), tables: None }, Scope::All);
        let QueryResponse::Exported { items, .. } = respond(&host, operator_id(), query) else { panic!() };
        let [item] = &items[..] else { panic!("{items:?}") };
        assert_eq!((item.user, &item.request, item.about.as_str()), (user(BOB), &unfollow, "ann"));
        assert!(matches!(&item.payload, Payload::Record(record) if record.value == Value::Off));
    }
    host.rules = AdmissionRules::of_import();
    assert_eq!(refused(request(&mut host, BOB, &follow, Operation::follow("ann"))), ErrorCode::AlreadyJoined);
    assert_eq!(follows(&host), []);
}

#[test]
fn a_cutoff_from_a_wrong_clock_blocks_no_write() {
    let [mut host, ..] = cluster();
    host.wall.0 += 365 * DAY;
    run(&mut host, BOB, Operation::follow("ann"));
    run(&mut host, BOB, Operation::unfollow("ann"));
    compact_after(&mut host, 9);
    host.wall.0 = NOW + DAY;
    let id = run(&mut host, BOB, Operation::follow("ann"));
    request(&mut host, BOB, &id, Operation::follow("ann")).unwrap();
    assert_eq!(follows(&host), [Value::On]);
}

#[test]
fn a_cutoff_that_only_a_lost_host_held_is_created_again() {
    let [mut lost, mut b, mut c] = cluster();
    (0..3).for_each(|number| drop(run(&mut lost, BOB, marker(number))));
    b.pull(&lost);
    c.pull(&lost);
    compact_after(&mut lost, 9);
    b.write(Write::Snapshot(Part { next: Some(vec![0xff]), ..snapshot_of(&lost) }));
    b.write(Write::Sweep);
    c.pull(&b);
    assert_eq!(b.rows.merged(), c.rows.merged());
}

#[test]
fn no_client_writes_a_cutoff() {
    let [mut host, ..] = cluster();
    let value = Value::Typed(crate::replica::rows::encode(&crate::replica::cutoff::Scope::Forgettable));
    let op = Operation::set_own(Collection::Cutoff, value);
    assert_eq!(refused(request(&mut host, BOB, &uuid_at(NOW, 0).into(), op)), ErrorCode::BadRequest);
}

#[test]
fn ids_of_one_millisecond_expire_in_bounded_steps() {
    let [mut host, mut late, _] = cluster();
    let id = |number: usize| RequestId::FORMS[number % 2](uuid_at(NOW, number));
    for number in 0..limits::TRIM_ROWS_MAX + 10 {
        let value = if number % 2 == 0 { Value::On } else { Value::Off };
        request(&mut host, BOB, &id(number), mark(Collection::Bookmark, value)).unwrap();
    }
    request(&mut late, BOB, &id(0), mark(Collection::Bookmark, Value::On)).unwrap();
    host.wall.0 += 9 * DAY;
    trim(&mut host);
    host.pull(&late);
    assert_eq!(host.rows.count(Table::Settings), 10 + 1);
    assert_eq!(late.write(Write::Snapshot(snapshot_of(&host))), WriteOutcome::Done);
    assert_eq!(host.rows.merged(), late.rows.merged());
    trim(&mut host);
    assert_eq!(host.rows.count(Table::Settings), 1);
}

/// The posts of Bob's home stream from the beginning.
fn streamed(host: &Host) -> Vec<RequestId> {
    let kind = StreamKind::Home;
    let readers = Readers::Everybody;
    let stream =
        StreamSubscription { is_for_app: false, feed: FeedId(1), user: user(BOB), account: None, kind, readers };
    let (steps, _) = advance_streams(&host.rows, &VersionVector::new(), &host.store_state().vector, &[stream]);
    let events = steps.into_iter().flat_map(|step| step.events.unwrap());
    let posts = events.filter_map(StreamEvent::into_post).filter(|post| post.details.boosted_by.is_none());
    posts.map(|post| post.post_id().request).collect()
}

#[test]
fn undone_follows_mutes_and_blocks_stay_until_their_posts_expire() {
    let [mut host, ..] = cluster();
    run(&mut host, BOB, Operation::follow("ann"));
    let wanted = [run(&mut host, ANN, post())];
    for (who, collection, other) in
        [(BOB, Collection::Mute, "ann"), (BOB, Collection::Block, "ann"), (ANN, Collection::Block, "bob")]
    {
        run(&mut host, who, Operation::set_account(collection, other, Value::On));
        let parent = PostId { author: user(ANN), request: wanted[0].clone() };
        run(&mut host, ANN, Operation::reply(parent, "hidden".parse().unwrap()));
        run(&mut host, who, Operation::set_account(collection, other, Value::Off));
    }
    // The last block has ended the follow.
    run(&mut host, ANN, post());
    run(&mut host, BOB, Operation::follow("ann"));
    assert_eq!(streamed(&host), wanted);
    compact_after(&mut host, 9);
    assert_eq!(streamed(&host), wanted);
    host.write(Write::Truncate(host.store_state().vector));
    assert_eq!(streamed(&host), wanted, "from the tables");
    trim(&mut host);
    compact_after(&mut host, 1);
    for collection in [Collection::Mute, Collection::Block] {
        assert_eq!(values(&host, collection, &RecordKey::Account(user(ANN))), []);
    }
}

#[test]
fn the_history_that_stays_for_streams_is_bounded() {
    let [mut host, ..] = cluster();
    for _ in 0..50 {
        run(&mut host, BOB, Operation::follow("ann"));
        run(&mut host, ANN, post());
        run(&mut host, BOB, Operation::unfollow("ann"));
    }
    let tag = |number: usize| RecordKey::Tag(format!("t{number}").parse().unwrap());
    for number in 0..limits::SUBJECTS_MAX + 2 {
        run(&mut host, BOB, Operation::set(Collection::FollowTag, tag(number), Value::On));
        if number < 3 {
            run(&mut host, ANN, post());
            run(&mut host, BOB, Operation::set(Collection::FollowTag, tag(number), Value::Off));
        }
    }
    assert_eq!(compact_after(&mut host, 9), (100 - 64 - 1) + 2);
    assert_eq!(follows(&host).len(), 64);
}

/// One step of a random history: its kind, its host, and two numbers that select the details. The histories include
/// partitions, retries at other hosts, wrong client clocks and request ids without a time.
type Event = (u8, usize, usize, usize);

fn events() -> impl Strategy<Value = Vec<Event>> {
    prop::collection::vec((0..20_u8, 0..3_usize, 0..16_usize, 0..16_usize), 40..140)
}

fn operation(number: usize) -> (u8, Operation) {
    let value = if number.is_multiple_of(2) { Value::On } else { Value::Off };
    match number {
        0..6 => (BOB, Operation::set_account(Collection::Follow, "ann", value)),
        6..8 => (BOB, mark(Collection::Like, value)),
        8..10 => (BOB, mark(Collection::Boost, value)),
        10..12 => (ANN, Operation::set_own(Collection::Locked, value)),
        12 => (ANN, Operation::approve_follower("bob")),
        13 => (ANN, post()),
        _ => (BOB, marker(number)),
    }
}

fn pull(hosts: &mut [Host; 3], to: usize, from: usize) {
    if let Ok([to, from]) = hosts.get_disjoint_mut([to, from]) {
        to.pull(from);
    }
}

fn heal(hosts: &mut [Host; 3]) {
    [(0, 1), (0, 2), (1, 0), (2, 0)].into_iter().for_each(|(to, from)| pull(hosts, to, from));
}

/// The hosts after some events. `maintain` gets a host's index and a random number.
fn play(events: &[Event], maintain: impl Fn(&mut [Host; 3], usize, usize)) -> [Host; 3] {
    let mut hosts = cluster();
    let mut sent = Vec::new();
    let mut now = NOW;
    for (index, &(what, host, op, detail)) in events.iter().enumerate() {
        now += DAY / 3;
        hosts.iter_mut().for_each(|host| host.wall.0 = now);
        let id: RequestId = match detail {
            0 => format!("chosen-{index}").parse().unwrap(),
            1 => uuid_at(now - 5 * DAY, index).into(),
            2 => uuid_at(now + 5 * DAY, index).into(),
            _ => RequestId::FORMS[detail % 2](uuid_at(now, index)),
        };
        sent.extend((what < 12).then(|| (id, operation(op))));
        match (what, sent.iter().rev().nth(if what < 12 { 0 } else { detail })) {
            (..14, Some((id, (who, op)))) => drop(request(&mut hosts[host], *who, id, op.clone())),
            (..18, _) => pull(&mut hosts, host, detail % 3),
            (_, _) => maintain(&mut hosts, host, detail),
        }
    }
    hosts
}

/// What users see, without the sequence numbers that cutoffs shift.
fn results(host: &Host) -> Vec<String> {
    let held = host.store_state().vector;
    let view = View::new(&host.rows, &held);
    let QueryResponse::Notifications { found, .. } = respond(host, user(ANN), Query::notifications(40)) else {
        panic!()
    };
    let home = Query::Posts(PostsQuery::newest(Timeline::Home, 40));
    let QueryResponse::Posts { posts, .. } = respond(host, user(BOB), home) else { panic!() };
    let records =
        [view.text(user(BOB), Collection::HomeRead), format!("{:?}", view.keys_on(user(BOB), Collection::Follow))];
    let notifications = found.iter().map(|one| format!("{:?} {:?}", one.kind, one.timestamp));
    let posts = posts.iter().map(|post| format!("{:?} {:?}", post.post_id(), post.details));
    records.into_iter().chain(notifications).chain(posts).chain([format!("{:?}", streamed(host))]).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn users_see_the_same_with_and_without_compaction(events in events()) {
        let mut plain = play(&events, |hosts, _, _| heal(hosts));
        let mut compacted = play(&events, |hosts, host, _| {
            heal(hosts);
            compact_after(&mut hosts[host], 0);
        });
        heal(&mut plain);
        heal(&mut compacted);
        prop_assert_eq!(results(&plain[0]), results(&compacted[0]));
        compact_after(&mut compacted[0], 30);
        prop_assert_eq!(results(&plain[0]), results(&compacted[0]));
    }

    /// Here hosts compact and trim without waiting for each other.
    #[test]
    fn cutoffs_merge_in_any_order(events in events(), seed in any::<[u8; 32]>()) {
        let mut hosts = play(&events, |hosts, host, number| match number {
            0..2 => trim(&mut hosts[host]),
            _ => _ = compact_after(&mut hosts[host], 0),
        });
        let mut by_snapshots = Host::new("d", NOW);
        for host in &hosts {
            prop_assert_eq!(by_snapshots.write(Write::Snapshot(snapshot_of(host))), WriteOutcome::Done);
        }
        let mut entries: Vec<_> = hosts.iter().flat_map(|host| host.rows.table(Table::Log)).enumerate().collect();
        entries.sort_by_cached_key(|(index, _)| *blake3::keyed_hash(&seed, &index.to_le_bytes()).as_bytes());
        let mut shuffled = Tables::default();
        let mut trim = Hlc::ZERO;
        for (_, (_, bytes)) in entries {
            let entry = entry::decode::<Payload>(&bytes).unwrap();
            merge::apply(&mut Digested::new(&mut shuffled, Table::Posts), &mut trim, &entry);
        }
        heal(&mut hosts);
        for host in hosts.iter().chain([&by_snapshots]) {
            prop_assert_eq!(host.rows.merged(), shuffled.merged());
            prop_assert_eq!(host.store_state().digest, digest_of(&host.rows));
        }
    }
}
