//! Compaction removes overwritten writes, and changes no result.

mod properties;
mod purge;
mod streams;

use uuid::Uuid;

use super::{Host, key, refused, user};
use crate::dispatch::admission::OperationRequest;
use crate::dispatch::query::QueryRequest;
use crate::replica::rows::{Rows, Table};
use crate::replica::snapshot::Part;
use crate::replica::trim::RetentionLimits;
use crate::service::admission::AdmissionRules;
use crate::service::write::{AdmissionResult, Write, WriteOutcome};
use crate::service::{digest_of, snapshot};
use crate::social::compaction::CompactionStep;
use crate::social::counts;
use crate::social::tables::records;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{NewPost, PostId};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::export::ExportCursor;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Scope};
use gaggle_protocol::model::requests::response::QueryResponse;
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
    let request = OperationRequest::from_parts(key(who), id.clone(), op, host.rules.clone(), Scope::All);
    let WriteOutcome::Request(result) = host.write(Write::Operation(request)) else { panic!("not a result") };
    result
}

/// Writes a millisecond later, with an id of that time.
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
    hosts.iter_mut().for_each(|host| drop(host.commit(vec![Write::RaiseVersion(limits::VERSION_10), Write::Index])));
    hosts[0].register(ANN, "ann");
    hosts[0].register(BOB, "bob");
    request(&mut hosts[0], ANN, &"post".parse().unwrap(), post()).unwrap();
    let [a, others @ ..] = &mut hosts;
    others.iter_mut().for_each(|other| other.pull(a));
    hosts
}

/// Runs a pass some days later. Returns the most requests that one step removed.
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

/// A whole snapshot.
fn snapshot_of(host: &Host) -> Part {
    let chunk = snapshot::read_chunk(&host.rows, &[], usize::MAX);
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
fn nothing_is_removed_before_the_upgrade_or_before_every_host_holds_the_later_write() {
    let mut host = Host::new("a", NOW);
    host.register(BOB, "bob");
    run(&mut host, BOB, marker(0));
    let stable = host.store_state().vector;
    (1..5).for_each(|number| drop(run(&mut host, BOB, marker(number))));
    assert_eq!(compact_after(&mut host, 9), 0);
    host.write(Write::RaiseVersion(limits::VERSION_10));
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
        let [mut a, mut b, _] = cluster();
        run(&mut a, BOB, Operation::set_own(Collection::Totp, Value::of(&Totp { secret: SECRET.to_vec() })));
        compact_after(&mut a, 9);
        assert_eq!(values(&a, Collection::Totp, &RecordKey::Own).len(), 1);
        run(&mut a, BOB, end);
        b.pull(&a);
        compact_after(&mut a, 9);
        b.pull(&a);
        assert_eq!((has_secret(&a), has_secret(&b)), (false, true));
        compact_after(&mut b, 18);
        assert!(!has_secret(&b));
    }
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
