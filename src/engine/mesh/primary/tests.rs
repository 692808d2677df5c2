//! Tests of a primary's queues, limits and maintenance. The tests play the store.

use super::*;
use crate::mesh::io::Length;
use crate::mesh::replication::retention::Retention;
use crate::mesh::requests::feeds::NewFeed;
use crate::mesh::testing::{at, committed, origin, store_state, upto};
use crate::replica::meta::StoreDisk;
use crate::service::WriteOutcome;
use crate::wire::client::{Request, RequestBody};
use gaggle_base::id::UserId;
use gaggle_base::id::{FeedId, Seq};
use gaggle_base::time::Hlc;
use gaggle_base::topology::{PostsKept, Readers};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::query::{Query, StreamKind, Timeline};

/// The primary of a single host with three entries, all of which are visible.
fn alone() -> Primary {
    with_peers(&[], store_state(1, Some(origin())))
}

/// The primary of a host in a cluster with these other hosts.
fn with_peers(others: &[HostId], store_state: StoreState) -> Primary {
    Primary::new(at(0), settings(others), store_state)
}

pub(super) fn settings(others: &[HostId]) -> PrimarySettings {
    let host = origin().host;
    PrimarySettings {
        site: Default::default(),
        host,
        hosts: [&[host], others].concat(),
        level: AckLevel::Host,
        retention: Retention { kept: 1_000, max: 1_000 },
        posts: PostsKept::default(),
        bytes_per_day: 1 << 40,
        admission: Default::default(),
        readers: Readers::Everybody,
    }
}

/// Each client belongs to a different user.
fn share_of(client: u64) -> Share {
    Share::Account(UserId(u128::from(client).to_le_bytes()))
}

fn ask(client: u64, number: u64, seen: u64, body: RequestBody) -> ClientRequest {
    let token = SessionToken { vector: upto(seen), ..SessionToken::default() };
    ClientRequest {
        terms: None,
        client: ClientId(client),
        key: PublicKey([1; 32]),
        share: share_of(client),
        is_cut_off: false,
        request: Request { number, token, key: None, body },
    }
}

fn probe(primary: &mut Primary, client: u64, number: u64, seen: u64) -> Outputs {
    let mut out = Outputs::new();
    primary.handle_request(at(1), ask(client, number, seen, RequestBody::PROBE), &mut out);
    out
}

/// Which requests are handed to the store to read, as client and number.
fn reads(out: &Outputs) -> Vec<(u64, u64)> {
    let read = |output: &Output| {
        if let Output::Evaluate { client, number, .. } = output { Some((client.0, *number)) } else { None }
    };
    out.iter().filter_map(read).collect()
}

/// The requests that were rejected as `Busy`.
fn busy(out: &Outputs) -> Vec<(u64, u64)> {
    let busy = |output: &Output| {
        let Output::Reply { client, frame: ServerFrame::Response { number, result: Err(refusal), .. } } = output else {
            return None;
        };
        assert_eq!(refusal.code, ErrorCode::Busy);
        Some((client.0, *number))
    };
    out.iter().filter_map(busy).collect()
}

/// An anonymous client can create many keys, and send cursors that no host will ever reach.
#[test]
fn waiting_streams_leave_capacity_for_registered_users() {
    let mut primary = alone();
    let mut open = |number: u64, seen| {
        let new = NewFeed {
            id: FeedId(number),
            client: ClientId(number),
            request: crate::wire::client::StreamRequest { key: None, kind: StreamKind::Home },
            seen: VersionVector::new(),
            since: upto(seen),
        };
        let mut out = Outputs::new();
        primary.open_feed(at(1).mono, new, PublicKey([1; 32]), share_of(number), &mut out);
        out
    };
    assert_eq!((0..).take_while(|number| open(*number, 9).is_empty()).count(), limits::NAMELESS_FEEDS_MAX);
    assert!(matches!(open(u64::MAX, 3)[..], [Output::ReadStreams { .. }]));
}

/// Reports a commit after which the store holds the entries up to `seq`.
fn commit(primary: &mut Primary, seq: u64) -> Outputs {
    let store_state = StoreState { vector: upto(seq), ..store_state(1, Some(origin())) };
    let mut out = Outputs::new();
    primary.on_persisted(at(2), committed(Vec::new(), store_state), &mut out);
    primary.check_invariants();
    out
}

#[test]
fn a_request_waits_only_for_earlier_requests_of_its_own_client() {
    let mut primary = alone();
    assert_eq!(reads(&probe(&mut primary, 1, 1, 3)), [(1, 1)], "held");
    assert_eq!(probe(&mut primary, 1, 2, 6), []);
    assert_eq!(probe(&mut primary, 1, 3, 3), [], "held, but a request before it waits");
    assert_eq!(reads(&probe(&mut primary, 1, 9, 0)), [(1, 9)], "a probe waits for nothing");
    assert_eq!(probe(&mut primary, 2, 1, 5), []);
    assert_eq!(probe(&mut primary, 2, 2, 6), []);
    assert_eq!(probe(&mut primary, 2, 3, 3), []);
    assert_eq!(reads(&probe(&mut primary, 3, 1, 3)), [(3, 1)], "nothing of its own waits");
    assert_eq!(reads(&commit(&mut primary, 4)), []);
    assert_eq!(reads(&commit(&mut primary, 5)), [(2, 1)]);
    assert_eq!(probe(&mut primary, 2, 4, 3), [], "it still waits behind another");
    assert_eq!(reads(&commit(&mut primary, 6)), [(1, 2), (1, 3), (2, 2), (2, 3), (2, 4)]);
    assert_eq!(reads(&probe(&mut primary, 1, 4, 6)), [(1, 4)], "nothing waits any more");
}

#[test]
fn a_request_proceeds_when_its_predecessor_expires() {
    let mut primary = alone();
    let mut out = Outputs::new();
    assert_eq!([probe(&mut primary, 1, 1, 6), probe(&mut primary, 1, 2, 3)], [[], []]);
    primary.handle_timeout(at(1_000), |_| true, &mut out);
    assert_eq!(reads(&out), [(1, 2)]);
}

/// A primary that holds three entries, and another host of which nothing is known yet.
fn with_unreported_peer() -> (Primary, HostId) {
    let other: HostId = "b".parse().unwrap();
    let mut primary = with_peers(&[other], store_state(1, Some(origin())));
    primary.progress = ReplicaProgress::new(origin().host, vec![origin().host, other], AckLevel::Peer, upto(3));
    (primary, other)
}

/// After a power failure, clients may connect before the hosts have reached each other.
#[test]
fn a_new_primary_delays_reads_until_its_entries_are_visible() {
    let (mut primary, other) = with_unreported_peer();
    let ask = |number| ask(1, number, 0, RequestBody::Query(Query::Totals));
    let mut out = Outputs::new();
    primary.handle_request(at(1), ask(1), &mut out);
    assert_eq!(out, [], "the other host has not reported yet");
    assert_eq!(reads(&probe(&mut primary, 2, 9, 0)), [(2, 9)], "a probe waits for nothing");
    primary.on_held(other, &upto(2), &mut out);
    assert_eq!(reads(&out), []);
    primary.on_held(other, &upto(3), &mut out);
    assert_eq!(reads(&out), [(1, 1)]);
    primary.handle_request(at(2), ask(2), &mut out);
    assert_eq!(reads(&out), [(1, 1), (1, 2)]);
}

#[test]
fn a_request_that_keeps_waiting_is_not_overtaken() {
    let (mut primary, other) = with_unreported_peer();
    let ask = |number| ask(1, number, 0, RequestBody::Query(Query::Totals));
    let mut out = Outputs::new();
    primary.handle_request(at(1), ask(1), &mut out);
    primary.handle_request(at(200), ask(2), &mut out);
    primary.handle_timeout(at(302), |_| true, &mut out);
    assert_eq!(out, []);
    primary.on_held(other, &upto(3), &mut out);
    assert_eq!(reads(&out), [(1, 1), (1, 2)]);
}

#[test]
fn the_number_of_requests_waiting_for_tokens_is_limited() {
    let mut primary = alone();
    let max = u64::try_from(limits::TOKEN_WAITS_MAX).unwrap();
    for client in 0..max {
        assert_eq!(probe(&mut primary, client, 1, 4), []);
    }
    assert_eq!(busy(&probe(&mut primary, max, 1, 4)), [(max, 1)]);
    assert_eq!(busy(&probe(&mut primary, 0, 2, 4)), [(0, 2)], "the limit applies to every client");
    assert_eq!(reads(&probe(&mut primary, max, 2, 3)), [(max, 2)], "this one need not wait");
    primary.on_client_closed(ClientId(7));
    assert_eq!(probe(&mut primary, max, 3, 4), [], "a place is free");
    assert_eq!(reads(&commit(&mut primary, 4)).len(), limits::TOKEN_WAITS_MAX);
}

#[test]
fn a_users_read_limits_survive_reconnections() {
    let mut primary = alone();
    let mut out = Outputs::new();
    for client in 0..=limits::ACCOUNT_READS_MAX as u64 {
        let request = ClientRequest { share: share_of(0), ..ask(client, 1, 0, RequestBody::Query(Query::Totals)) };
        primary.handle_request(at(1), request, &mut out);
        primary.on_client_closed(ClientId(client));
    }
    let short = out.iter().filter(|output| matches!(output, Output::Evaluate { length: Length::Short, .. }));
    assert_eq!((short.count(), busy(&out).len()), (limits::ACCOUNT_SHORT_READS_MAX, 1));
}

/// The client chooses request numbers, and a probe returns at once, so it could release a slow read's slot.
#[test]
fn a_probe_cannot_reuse_the_number_of_a_pending_read() {
    let search = || RequestBody::Query(Query::Devices);
    for bodies in [[search(), RequestBody::PROBE], [RequestBody::PROBE, search()]] {
        let mut primary = alone();
        let mut out = Outputs::new();
        for body in bodies {
            primary.handle_request(at(1), ask(1, 7, 0, body), &mut out);
        }
        assert_eq!((reads(&out), busy(&out)), (vec![(1, 7)], vec![(1, 7)]));
    }
}

/// After revoking a stolen device, the owner must still be able to change the password.
#[test]
fn a_revocation_uses_no_quota() {
    let settings = PrimarySettings { bytes_per_day: 1, ..settings(&[]) };
    let mut primary = Primary::new(at(0), settings, store_state(1, Some(origin())));
    write(&mut primary, 1, Operation::revoke_device(UserId([2; 16])));
    let entry = EntryId { origin: origin(), seq: Seq(4) };
    let accepted = Accepted { entry, hlc: Hlc::ZERO, user: UserId([1; 16]), name: "ann".into() };
    let outcomes = vec![(WriteId((1 << 32) + 1), WriteOutcome::Request(Ok(accepted)))];
    let state = StoreState { vector: upto(4), ..store_state(1, Some(origin())) };
    primary.on_persisted(at(1), committed(outcomes, state), &mut Outputs::new());
    let password = Operation::set_password("new").unwrap();
    assert!(matches!(write(&mut primary, 1, password)[..], [Output::Persist { .. }]));
}

/// The quota does not limit retries, although they may be slow.
#[test]
fn one_user_cannot_fill_the_write_queues() {
    let max = limits::ACCOUNT_REQUESTS_MAX as u64;
    let post = || Operation::post("hello".parse().unwrap());
    for seen in [3, 4] {
        let mut primary = alone();
        let mut out = Outputs::new();
        let mut repeat = |primary: &mut Primary, client, person| {
            let body = RequestBody::Execute { id: "same".parse().unwrap(), op: post(), ack: None };
            primary.handle_request(
                at(1),
                ClientRequest { share: share_of(person), ..ask(client, 1, seen, body) },
                &mut out,
            );
        };
        (0..=max).for_each(|client| repeat(&mut primary, client, 0));
        repeat(&mut primary, max + 1, 1);
        let stored = (1..=max).map(|number| WriteId((1 << 32) + number));
        let refused = || WriteOutcome::Request(Err(Refusal::new(ErrorCode::NotJoined, "no")));
        let done = committed(stored.map(|id| (id, refused())).collect(), store_state(1, Some(origin())));
        primary.on_persisted(at(2), done, &mut Outputs::new());
        primary.on_client_closed(ClientId(0));
        repeat(&mut primary, max + 2, 0);
        primary.check_invariants();
        assert_eq!(busy(&out), [(max, 1)], "has seen {seen}");
    }
}

/// All operators share one key, and a rejected line of an import would be stored after its successors.
#[test]
fn imports_are_exempt_from_the_limit_per_user() {
    let mut primary = alone();
    let mut out = Outputs::new();
    for client in 0..=limits::ACCOUNT_REQUESTS_MAX as u64 {
        let body = RequestBody::Replay { id: "r1".parse().unwrap(), op: Operation::post("hello".parse().unwrap()) };
        primary.handle_request(at(1), ClientRequest { share: share_of(0), ..ask(client, 1, 3, body) }, &mut out);
    }
    assert_eq!(busy(&out), []);
}

#[test]
fn writes_beyond_the_limit_are_rejected_until_one_finishes() {
    let mut primary = alone();
    let write = |primary: &mut Primary, client| write(primary, client, Operation::post("hello".parse().unwrap()));
    let max = u64::try_from(limits::WRITES_WAITING_MAX).unwrap();
    for number in 0..max {
        assert!(matches!(write(&mut primary, number)[..], [Output::Persist { .. }]));
    }
    assert_eq!(busy(&write(&mut primary, max)), [(max, 1)]);
    let refusal = Refusal::new(ErrorCode::NotJoined, "no");
    let outcomes = vec![(WriteId((1 << 32) + 1), WriteOutcome::Request(Err(refusal)))];
    let store_state = store_state(1, Some(origin()));
    primary.on_persisted(at(2), committed(outcomes, store_state), &mut Outputs::new());
    assert!(matches!(write(&mut primary, max)[..], [Output::Persist { .. }]));
    assert_eq!(busy(&write(&mut primary, max + 1)), [(max + 1, 1)]);
}

/// The ids of the sweeps among these outputs.
fn sweeps(out: &Outputs) -> Vec<WriteId> {
    let sweep = |output: &Output| {
        if let Output::Persist { id, write: Write::Sweep, .. } = output { Some(*id) } else { None }
    };
    out.iter().filter_map(sweep).collect()
}

#[test]
fn snapshot_rows_of_lost_entries_are_swept_one_step_at_a_time() {
    let other: HostId = "b".parse().unwrap();
    let lost = Origin { host: other, incarnation: 1 };
    let orphaned = StoreState { unheld: [(lost, Seq(2))].into_iter().collect(), ..store_state(1, Some(origin())) };
    let mut primary = with_peers(&[other], orphaned.clone());
    let mut out = Outputs::new();
    primary.on_held(other, &[(lost, Seq(2))].into_iter().collect(), &mut out);
    assert_eq!(sweeps(&out), [], "its host has it");
    primary.on_held(other, &VersionVector::new(), &mut out);
    let [step] = sweeps(&out)[..] else { panic!("{out:?}") };
    out.clear();
    primary.on_held(other, &upto(1), &mut out);
    assert_eq!(sweeps(&out), [], "one is under way");
    let done = |store_state| committed(vec![(step, WriteOutcome::Done)], store_state);
    primary.on_persisted(at(3), done(orphaned.clone()), &mut out);
    let [next] = sweeps(&out)[..] else { panic!("{out:?}") };
    out.clear();
    primary.on_full(at(4), &[next], &mut out);
    primary.on_persisted(at(5), committed(Vec::new(), orphaned.clone()), &mut out);
    let [again] = sweeps(&out)[..] else { panic!("{out:?}") };
    out.clear();
    let refused = committed(vec![(again, WriteOutcome::Refused("a damaged row".to_owned()))], orphaned.clone());
    primary.on_persisted(at(6), refused, &mut out);
    assert_eq!(sweeps(&out), [], "it might be refused again");
    let pause = u64::try_from(limits::TIDY_PAUSE.as_millis()).unwrap();
    primary.on_persisted(at(6 + pause), committed(Vec::new(), orphaned), &mut out);
    assert_eq!(sweeps(&out).len(), 1);
}

/// After a restore, the other hosts report their vectors before the new incarnation begins.
#[test]
fn no_sweep_starts_before_the_host_has_an_origin() {
    let other: HostId = "b".parse().unwrap();
    let unheld = [(Origin { host: other, incarnation: 1 }, Seq(2))].into_iter().collect();
    let restored = StoreState { unheld, ..store_state(1, None) };
    let mut primary = with_peers(&[other], restored.clone());
    let mut out = Outputs::new();
    primary.on_held(other, &VersionVector::new(), &mut out);
    assert_eq!(sweeps(&out), []);
    primary.on_persisted(at(2), committed(Vec::new(), StoreState { origin: Some(origin()), ..restored }), &mut out);
    assert_eq!(sweeps(&out).len(), 1);
}

/// Sends a write as this client's request number 1.
fn write(primary: &mut Primary, client: u64, op: Operation) -> Outputs {
    let body = RequestBody::Execute { id: format!("r{client}").parse().unwrap(), op, ack: None };
    let mut out = Outputs::new();
    primary.handle_request(at(1), ask(client, 1, 3, body), &mut out);
    out
}

/// An earlier write could reuse a sequence number of the old incarnation.
#[test]
fn a_new_incarnation_is_begun_before_any_write_even_if_the_disk_is_full_at_first() {
    let mut primary = alone();
    let mut out = Outputs::new();
    let origin = Origin { incarnation: 2, ..origin() };
    let begins = |out: &Outputs| match out[..] {
        [Output::Persist { id, write: Write::SetOrigin(begun), .. }] if begun == origin => id,
        _ => panic!("{out:?}"),
    };
    let post = || Operation::post("hello".parse().unwrap());
    primary.set_origin(origin, &mut out);
    let id = begins(&out);
    assert_eq!(write(&mut primary, 1, post()), [], "it waits");
    let codes = |out: &Outputs| {
        let code = |output: &Output| {
            let Output::Reply { frame: ServerFrame::Response { result: Err(refusal), .. }, .. } = output else {
                panic!("{output:?}")
            };
            refusal.code
        };
        out.iter().map(code).collect::<Vec<_>>()
    };
    out.clear();
    primary.on_full(at(10), &[id], &mut out);
    assert_eq!(codes(&out), [ErrorCode::DiskFull]);
    assert_eq!(codes(&write(&mut primary, 2, post())), [ErrorCode::DiskFull]);
    out.clear();
    primary.handle_timeout(at(10_000), |_| true, &mut out);
    begins(&out);
    let store_state = store_state(1, Some(origin));
    let store_state = StoreState { vector: upto(3), ..store_state };
    let committed = committed(Vec::new(), store_state);
    primary.on_persisted(at(10_001), committed, &mut Outputs::new());
    assert!(matches!(write(&mut primary, 3, post())[..], [Output::Persist { write: Write::Operation(_), .. }]));
}

/// A batch that broke off near its end is sent again, with the same ids.
#[test]
fn a_repeated_write_is_not_charged_again() {
    let mut primary = alone();
    primary.budget = AccountQuota::new(1_000);
    let mut store = |client, entry| {
        let written = write(&mut primary, client, Operation::post("hello".parse().unwrap()));
        let [Output::Persist { id, .. }] = written[..] else { return false };
        let user = UserId::of(&PublicKey([1; 32]));
        let name = "ann".to_owned();
        let accepted = Accepted { entry: EntryId { origin: origin(), seq: Seq(entry) }, hlc: Hlc(entry), user, name };
        let held = StoreState { vector: upto(entry.max(4)), ..store_state(1, Some(origin())) };
        let outcomes = vec![(id, WriteOutcome::Request(Ok(accepted)))];
        primary.on_persisted(at(2), committed(outcomes, held), &mut Outputs::new());
        true
    };
    assert!(store(1, 4));
    assert!((2..9).all(|client| store(client, 4)), "they are one post");
    assert!(store(9, 5) && !store(10, 6), "a second post takes the rest");
    let revoked = write(&mut primary, 11, Operation::revoke_device(UserId([2; 16])));
    assert!(matches!(revoked[..], [Output::Persist { .. }]), "a thief may have used it");
}

/// Otherwise another user could register the same name at a host that does not know of it yet.
#[test]
fn a_registration_waits_for_every_host() {
    let [b, c]: [HostId; 2] = ["b", "c"].map(|host| host.parse().unwrap());
    let answered_after = |op: Operation| {
        let mut primary = with_peers(&[b, c], store_state(1, Some(origin())));
        let [Output::Persist { id, .. }] = write(&mut primary, 1, op)[..] else { panic!("not written") };
        let entry = EntryId { origin: origin(), seq: Seq(4) };
        let accepted = Accepted { entry, hlc: Hlc::ZERO, user: UserId::NOBODY, name: "ann".into() };
        let outcomes = vec![(id, WriteOutcome::Request(Ok(accepted)))];
        let store_state = StoreState { vector: upto(4), ..store_state(1, Some(origin())) };
        let mut out = Outputs::new();
        primary.on_persisted(at(2), committed(outcomes, store_state), &mut out);
        let is_answered = |out: &Outputs| out.iter().any(|output| matches!(output, Output::Reply { .. }));
        let mut copies = 1;
        for host in [b, c] {
            if !is_answered(&out) {
                copies += 1;
                primary.on_held(host, &upto(4), &mut out);
            }
        }
        assert!(is_answered(&out), "{out:?}");
        copies
    };
    assert_eq!(answered_after(Operation::register("ann".parse().unwrap())), 3);
    assert_eq!(answered_after(Operation::post("hello".parse().unwrap())), 1, "as the cluster's level says");
}

#[test]
fn the_log_is_truncated_when_it_is_longer_than_it_has_to_be() {
    let cuts = |out: Outputs| {
        let cut =
            |output| if let Output::Persist { write: Write::Truncate(cut), .. } = output { Some(cut) } else { None };
        out.into_iter().filter_map(cut).collect::<Vec<_>>()
    };
    let mut primary = alone();
    assert_eq!(cuts(commit(&mut primary, 1_000)), []);
    assert_eq!(cuts(commit(&mut primary, 2_000)), [upto(1_000)]);
    assert_eq!(cuts(commit(&mut primary, 2_001)), [], "the store is doing it");
}

/// A rejected post can go to another host. Deletes, trims and replicated entries still fit.
#[test]
fn the_disk_reserve_is_for_writes_that_free_space() {
    let mut primary = alone();
    let mut has = |free: u64, op: Operation| {
        let disk = StoreDisk { free, ..StoreDisk::default() };
        let store_state = StoreState { disk, ..primary.store_state().clone() };
        let committed = committed(Vec::new(), store_state);
        primary.on_persisted(at(1), committed, &mut Outputs::new());
        let is_written = matches!(write(&mut primary, 1, op)[..], [Output::Persist { .. }]);
        let mut out = Outputs::new();
        primary.on_disk(1 << 40, &mut out);
        assert_eq!(out.is_empty(), free >= limits::DISK_RESERVE * 2, "the store is asked how much room there is now");
        (is_written, primary.is_writable())
    };
    let post = || Operation::post("hello".parse().unwrap());
    let delete = || Operation::delete(PostId { author: UserId([1; 16]), request: "p".parse().unwrap() });
    assert_eq!(has(limits::DISK_RESERVE, post()), (true, true));
    assert_eq!(has(limits::DISK_RESERVE - 1, post()), (false, false));
    assert_eq!(has(0, delete()), (true, false));
    assert_eq!(has(limits::DISK_RESERVE * 2 - 1, post()), (false, false), "the state must not flap");
    assert_eq!(has(limits::DISK_RESERVE * 2, post()), (true, true));
}

/// Full hosts reject each other's entries. If each waited for the others to hold its last trim, none would free space.
#[test]
fn a_full_host_does_not_wait_for_the_others_between_trims() {
    let trims_again = |free: u64| {
        let posts = PostsKept { max_count: Some(1), ..PostsKept::default() };
        let settings = PrimarySettings { posts, ..settings(&["z".parse().unwrap()]) };
        let mut primary = Primary::new(at(0), settings, store_state(1, Some(origin())));
        let disk = StoreDisk { free, ..StoreDisk::default() };
        let trimmed = StoreState { disk, trim: Hlc(1), ..primary.store_state().clone() };
        primary.on_persisted(at(1), committed(Vec::new(), trimmed), &mut Outputs::new());
        let mut out = Outputs::new();
        primary.trim_posts(at(3_600_000), Agreement::All, Duration::ZERO, &mut out);
        matches!(out[..], [Output::Persist { write: Write::Trim(_), .. }])
    };
    assert_eq!([limits::DISK_RESERVE * 2, limits::DISK_RESERVE / 4].map(trims_again), [false, true]);
}

#[test]
fn a_search_cannot_reuse_the_number_of_a_pending_one() {
    let mut primary = alone();
    let mut search = || {
        let of = Timeline::Search("x".into());
        let body = RequestBody::Query(Query::Posts(PostsQuery {
            of,
            limit: 1,
            since: None,
            before: None,
            after: None,
            floor: None,
            selection: None,
        }));
        let mut out = Outputs::new();
        primary.handle_request(at(1), ask(1, 1, 3, body), &mut out);
        out
    };
    assert_eq!(reads(&search()), [(1, 1)]);
    assert_eq!(busy(&search()), [(1, 1)]);
}

/// It may hold a flood of posts, and not yet their deletes.
#[test]
fn a_host_that_catches_up_keeps_one_more_post_for_each_entry_that_it_lacks() {
    let kept = |free: u64| {
        let other = "z".parse().unwrap();
        let posts = PostsKept { max_count: Some(10), ..PostsKept::default() };
        let mut primary =
            Primary::new(at(0), PrimarySettings { posts, ..settings(&[other]) }, store_state(1, Some(origin())));
        let state = StoreState { disk: StoreDisk { free, ..StoreDisk::default() }, ..primary.store_state().clone() };
        primary.on_persisted(at(1), committed(Vec::new(), state), &mut Outputs::new());
        let mut held = upto(3);
        held.set(Origin { host: other, ..origin() }, Seq(500));
        primary.on_held(other, &held, &mut Outputs::new());
        let mut out = Outputs::new();
        primary.trim_posts(at(3_600_000), Agreement::All, Duration::ZERO, &mut out);
        let [Output::Persist { write: Write::Trim(keep), .. }] = &out[..] else { panic!("{out:?}") };
        keep.posts
    };
    // A full host takes no entries, and must make room.
    assert_eq!([8, 3, 1].map(|quarters| kept(limits::DISK_RESERVE / 4 * quarters)), [Some(510), Some(510), Some(10)]);
}

/// The host that created the entry may have lost its disk.
#[test]
fn a_forwarded_entry_does_not_count_as_a_copy_at_its_maker() {
    let [b, c] = ["b", "c"].map(|name| name.parse().unwrap());
    let entry = EntryId { origin: Origin { host: b, incarnation: 1 }, seq: Seq(1) };
    let copies = |sender: HostId| {
        let mut primary = with_peers(&[b, c], store_state(1, None));
        let mut out = Outputs::new();
        let batch = crate::replica::log::EntryBatch { origin: entry.origin, from: Seq(1), entries: vec![vec![0]] };
        for message in [SenderMessage::Open, SenderMessage::Batch { hlc: Hlc::ZERO, batches: vec![batch] }] {
            primary.handle_sender(at(1).mono, "C1".parse().unwrap(), sender, 1, message, &mut out);
        }
        let Some(Output::Persist { id, .. }) = out.pop() else { panic!("{out:?}") };
        let vector: VersionVector = [(entry.origin, entry.seq)].into_iter().collect();
        let proved = [(entry.origin, vector.clone())].into();
        let done = committed(vec![(id, WriteOutcome::Done)], StoreState { vector, ..store_state(1, None) });
        primary.on_persisted(at(2), Committed { proved, ..done }, &mut out);
        primary.progress.count(entry)
    };
    assert_eq!([copies(b), copies(c)], [2, 1]);
}

#[test]
fn other_servers_cannot_take_the_last_space_of_local_users() {
    let is_written = |free: u64, key: PublicKey| {
        let mut primary = alone();
        let state = StoreState { disk: StoreDisk { free, ..StoreDisk::default() }, ..primary.store_state().clone() };
        primary.on_persisted(at(1), committed(Vec::new(), state), &mut Outputs::new());
        let op = Operation::post("hello".parse().unwrap());
        let mut out = Outputs::new();
        let body = RequestBody::Execute { id: "r".parse().unwrap(), op, ack: None };
        primary.handle_request(at(1), ClientRequest { key, ..ask(1, 1, 3, body) }, &mut out);
        matches!(out[..], [Output::Persist { .. }])
    };
    let keys = [PublicKey([1; 32]), gaggle_protocol::model::remote::remote_key("https://eve.example/actor")];
    assert_eq!(keys.map(|key| is_written(limits::DISK_RESERVE * 2, key)), [true, true]);
    assert_eq!(keys.map(|key| is_written(limits::DISK_RESERVE * 2 - 1, key)), [true, false]);
}
