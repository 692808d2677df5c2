//! Tests of a new primary: which origin it writes under, and when it is ready for clients.

use super::*;
use crate::mesh::cluster::membership::ViewSource;
use crate::mesh::testing::{at, committed, id, pair, record, store_state, two_hosts};
use crate::replica::meta::Cursor;
use crate::service::{Write, WriteId, WriteOutcome};
use crate::wire::heartbeat::{Duty, Heartbeat, HostRecord, Life};
use gaggle_base::id::{Origin, Seq};
use gaggle_base::time::Hlc;

/// One process, by default W1 of host `a`, that knows nothing of its peers yet.
struct Rig {
    serving: Serving,
    members: Membership,
}

fn host(name: &str) -> HostId {
    name.parse().unwrap()
}

fn origin() -> Origin {
    Origin { host: host("a"), incarnation: 7 }
}

fn upto(seq: u64) -> VersionVector {
    [(origin(), Seq(seq))].into_iter().collect()
}

impl Rig {
    fn new() -> Self {
        Self::of("W1", "a")
    }

    fn of(process: &str, host_name: &str) -> Self {
        let topology = two_hosts();
        let me = id(process);
        let own = host(host_name);
        let members = Membership::new(&topology, me, own, at(0).mono);
        Self { serving: Serving::new(&topology, me, own, 1), members }
    }

    /// Grants the epoch of this store state.
    fn leads(&mut self, store_state: StoreState) -> Outputs {
        let mut out = Outputs::new();
        self.serving.lead(at(0), store_state, &self.members, &mut out);
        out
    }

    /// Host `b` responds that it holds this host's log up to `seq`.
    fn answered(&mut self, ms: u64, seq: u64) -> Outputs {
        let mut out = Outputs::new();
        self.serving.on_vector(at(ms).mono, host("b"), upto(seq), &mut out);
        out
    }

    fn timeout(&mut self, ms: u64) -> Outputs {
        let mut out = Outputs::new();
        self.serving.handle_timeout(at(ms), &self.members, &mut out);
        out
    }
}

/// The incarnation that the store is to begin.
fn begun(out: &Outputs) -> Option<Origin> {
    let begun = |output: &Output| {
        let Output::Persist { write: Write::SetOrigin(origin), .. } = output else { return None };
        Some(*origin)
    };
    out.iter().find_map(begun)
}

#[test]
fn an_origin_continues_if_no_peer_holds_more_of_it() {
    let mut rig = Rig::new();
    let request = Output::Send { to: id("W2"), message: PeerMessage::VectorRequest };
    assert_eq!(rig.leads(store_state(1, Some(origin()))), [request]);
    assert_eq!(rig.serving.open_epoch(), None);
    assert_eq!(begun(&rig.answered(10, 3)), None);
    assert!(rig.serving.open_epoch().is_some() && rig.serving.is_incarnation_settled());
}

#[test]
fn a_new_incarnation_begins_if_a_peer_holds_more_of_the_log() {
    let mut rig = Rig::new();
    rig.leads(store_state(1, Some(origin())));
    assert!(begun(&rig.answered(10, 4)).is_some());
}

#[test]
fn a_new_incarnation_begins_if_the_relay_reports_that_a_peer_holds_more() {
    let begins = |seq| {
        let mut rig = Rig::new();
        rig.leads(store_state(1, Some(origin())));
        rig.serving.on_held(host("b"), &upto(seq), &mut Outputs::new());
        begun(&rig.answered(10, 3)).is_some()
    };
    assert_eq!([begins(3), begins(4)], [false, true]);
}

/// A process with its own random numbers.
fn started(seed: u64) -> Rig {
    Rig { serving: Serving::new(&two_hosts(), id("W1"), host("a"), seed), ..Rig::new() }
}

#[test]
fn unconfirmed_starts_reuse_no_origin_until_vectors_are_full() {
    let mut state = store_state(1, Some(origin()));
    for (seed, count) in (0..300).zip(2..) {
        let mut rig = started(seed);
        rig.leads(state.clone());
        let next = begun(&rig.timeout(1_000)).unwrap();
        assert_ne!(state.origin.replace(next), Some(next));
        state.vector.raise(next, state.vector.get(next).next());
        assert_eq!(state.vector.len(), limits::EXHAUSTED_ORIGINS.min(count));
    }
}

/// A store with `count` origins of this host, each with three entries.
fn with_origins(count: usize) -> StoreState {
    let origins = (0..).take(count).map(|number| Origin::new(host("a"), 7, number * Origin::LANES));
    StoreState { vector: origins.map(|origin| (origin, Seq(3))).collect(), ..store_state(1, Some(origin())) }
}

#[test]
fn a_retired_origin_is_continued_only_after_all_peers_have_confirmed_it() {
    let resumed = |count, seq, is_refilling| {
        let mut rig = Rig::new();
        let mut out = Outputs::new();
        rig.serving.replacement = if is_refilling { Replacement::Refilling } else { Replacement::Done };
        rig.leads(with_origins(count));
        let state = StoreState { origin: begun(&rig.timeout(1_000)), ..with_origins(count) };
        rig.serving.on_persisted(at(1_001), committed(Vec::new(), state), &mut out);
        assert_eq!(begun(&out), None, "the other host has not responded");
        begun(&rig.answered(2_000, seq))
    };
    assert_eq!(resumed(limits::HOST_ORIGINS_MAX, 3, false), Some(origin()));
    assert_eq!(resumed(limits::HOST_ORIGINS_MAX, 4, false), None);
    assert_ne!(resumed(limits::CROWDED_ORIGINS, 4, false).unwrap(), origin());
    assert_eq!(resumed(limits::CROWDED_ORIGINS, 3, true), None, "salvage may bring more entries");
}

#[test]
fn any_number_of_lost_disks_leaves_a_bounded_vector() {
    let mut vector = VersionVector::new();
    for seed in 0..300 {
        let mut rig = started(seed);
        let mut out = Outputs::new();
        rig.leads(store_state(1, None));
        rig.serving.on_vector(at(1).mono, host("b"), vector.clone(), &mut out);
        let fresh = begun(&out).unwrap();
        let mut refill = |vector: VersionVector| {
            let state = StoreState { vector, ..store_state(1, Some(fresh)) };
            let mut out = Outputs::new();
            rig.serving.on_persisted(at(2), committed(Vec::new(), state), &mut out);
            begun(&out)
        };
        let partly = vector.iter().map(|(origin, _)| (origin, Seq(1))).collect();
        assert_eq!(refill(partly), None, "the other host holds more of each");
        let next = refill(vector.clone()).unwrap_or(fresh);
        vector.raise(next, vector.get(next).next().next());
    }
    assert_eq!(vector.len(), limits::CROWDED_ORIGINS);
}

#[test]
fn refills_that_no_peer_confirms_leave_a_bounded_vector() {
    for is_refilling in [false, true] {
        let mut vector = VersionVector::new();
        for seed in 0..300 {
            let mut rig = started(seed);
            let mut out = Outputs::new();
            rig.serving.replacement = if is_refilling { Replacement::Refilling } else { Replacement::Done };
            rig.leads(store_state(1, None));
            let fresh = begun(&rig.timeout(1_000)).unwrap();
            let refilled = StoreState { vector: vector.clone(), ..store_state(1, Some(fresh)) };
            rig.serving.on_persisted(at(1_001), committed(Vec::new(), refilled), &mut out);
            let next = begun(&out).unwrap_or(fresh);
            vector.raise(next, vector.get(next).next());
        }
        assert_eq!(vector.len(), limits::EXHAUSTED_ORIGINS);
    }
}

/// After a virtual machine is reverted with its memory, its peers would seem to have copies of its new entries.
#[test]
fn a_host_that_is_rolled_back_while_serving_begins_a_new_incarnation() {
    let begins = |upto_then| {
        let mut rig = Rig::new();
        rig.serving.on_incarnation_settled();
        rig.leads(store_state(1, Some(origin())));
        let held = |rig: &mut Rig, seq| {
            let mut out = Outputs::new();
            rig.serving.on_held(host("b"), &upto(seq), &mut out);
            out.iter().find_map(|output| if let Output::Persist { id, .. } = output { Some(*id) } else { None })
        };
        assert_eq!(held(&mut rig, 3), None);
        let asked = held(&mut rig, 4).unwrap();
        assert_eq!(held(&mut rig, 4), None, "the store is asked already");
        let mut out = Outputs::new();
        let state = StoreState { vector: upto(upto_then), ..store_state(1, Some(origin())) };
        rig.serving.on_persisted(at(5), committed(vec![(asked, WriteOutcome::Done)], state), &mut out);
        begun(&out)
    };
    assert_eq!(begins(4), None, "another process knew of the commit earlier");
    assert!(begins(3).is_some());
}

/// Hosts do not repeat their reports.
#[test]
fn vectors_reported_during_a_rollback_check_are_kept() {
    let after_reports = |seq: &[u64], upto_then, id_after: u64| {
        let mut rig = Rig::new();
        rig.serving.on_incarnation_settled();
        rig.leads(store_state(1, Some(origin())));
        let mut out = Outputs::new();
        seq.iter().for_each(|seq| rig.serving.on_held(host("b"), &upto(*seq), &mut out));
        let [Output::Persist { id, .. }] = out[..] else { panic!("{out:?}") };
        out.clear();
        let state = StoreState { vector: upto(upto_then), ..store_state(1, Some(origin())) };
        let done = committed(vec![(WriteId(id.0 + id_after), WriteOutcome::Done)], state);
        rig.serving.on_persisted(at(5), done, &mut out);
        (begun(&out).is_some(), rig.serving.primary().unwrap().token().vector.get(origin()))
    };
    assert_eq!(after_reports(&[4], 4, 0), (false, Seq(4)), "it has a copy");
    assert!(after_reports(&[4, 6], 4, 0).0);
    assert!(after_reports(&[4], 3, 1).0, "the disk was full when the store was asked");
}

#[test]
fn a_host_that_cannot_confirm_its_position_serves_under_a_new_incarnation() {
    let connect = u64::try_from(limits::RECOVERY_CONNECT_WAIT.as_millis()).unwrap();
    let answer = u64::try_from(limits::RECOVERY_WAIT.as_millis()).unwrap();
    for (is_linked, wait) in [(false, connect), (true, answer)] {
        let mut rig = Rig::new();
        rig.leads(store_state(1, Some(origin())));
        if is_linked {
            rig.serving.on_link_up(id("W2"), &mut Outputs::new());
        }
        assert_eq!(begun(&rig.timeout(wait - 1)), None);
        assert_eq!(rig.serving.open_epoch(), None, "it may answer yet");
        assert!(begun(&rig.timeout(wait)).is_some_and(|next| next != origin() && next.lane() == origin().lane()));
        assert_eq!(rig.serving.open_epoch(), Some(Epoch(1)));
    }
}

#[test]
fn a_host_with_an_empty_disk_begins_a_new_log_even_if_its_peers_are_down() {
    let mut rig = Rig::new();
    rig.leads(store_state(1, None));
    assert!(begun(&rig.timeout(u64::try_from(limits::RECOVERY_CONNECT_WAIT.as_millis()).unwrap())).is_some());
}

#[test]
fn two_hosts_never_share_a_lane_though_hosts_came_and_went() {
    let other = |host_name: &str, lane| Origin::new(host(host_name), lane, 7_000);
    let lane = |known: &[Origin]| {
        let mut rig = Rig::new();
        rig.leads(store_state(1, None));
        let vector = known.iter().map(|origin| (*origin, Seq(1))).collect();
        let mut out = Outputs::new();
        rig.serving.on_vector(at(10).mono, host("b"), vector, &mut out);
        begun(&out).unwrap().lane()
    };
    assert_eq!(lane(&[other("b", 1)]), 0);
    assert_eq!(lane(&[other("gone", 0)]), 0, "nobody uses it any more");
    assert_eq!(lane(&[other("b", 0)]), Origin::LANES - 1);
    assert_eq!(lane(&[other("b", 0), other("b", Origin::LANES - 1)]), Origin::LANES - 2);
    assert_eq!(lane(&(0..Origin::LANES).map(|lane| other("b", lane)).collect::<Vec<_>>()), 0);
}

/// An operator may start a new machine before the other hosts have its keys.
#[test]
fn a_host_gives_up_a_lane_that_turns_out_to_be_taken() {
    let begins = |process, (own_name, own_lane, length): (&str, u32, u64), other_name: &str, lane| {
        let origin = Origin::new(host(own_name), own_lane, 7_000);
        let other = Origin::new(host(other_name), lane, 7_000);
        let state =
            |vector: &[_]| StoreState { vector: vector.iter().copied().collect(), ..store_state(1, Some(origin)) };
        let mut rig = Rig::of(process, own_name);
        rig.serving.on_incarnation_settled();
        rig.leads(state(&[(origin, Seq(length))]));
        let mut out = Outputs::new();
        let after_reports = state(&[(origin, Seq(length)), (other, Seq(4))]);
        rig.serving.on_persisted(at(5), committed(vec![(WriteId(1), WriteOutcome::Done)], after_reports), &mut out);
        begun(&out).map(Origin::lane)
    };
    assert_eq!(begins("W1", ("a", 0, 0), "b", 0), Some(Origin::LANES - 1));
    assert_eq!(begins("W1", ("a", 0, 1), "b", 0), None, "both have written: one leaves");
    assert_eq!(begins("W2", ("b", 0, 1), "a", 0), Some(1));
    assert_eq!(begins("W1", ("a", 5, 0), "b", 1), None, "nobody else is there");
    assert_eq!(begins("W1", ("a", 0, 0), "gone", 0), None);
}

#[test]
fn an_incarnation_is_settled_only_once_it_is_stored() {
    let mut rig = Rig::new();
    rig.leads(store_state(1, None));
    let out = rig.answered(10, 0);
    let Some(origin) = begun(&out) else { panic!("no incarnation begins: {out:?}") };
    assert!(!rig.serving.is_incarnation_settled(), "a sibling that takes over now would continue the old origin");
    let store_state = store_state(1, Some(origin));
    let committed = committed(Vec::new(), store_state);
    rig.serving.on_persisted(at(20), committed, &mut Outputs::new());
    assert!(rig.serving.is_incarnation_settled());
}

/// A primary that takes over during a snapshot has not asked what other hosts hold, but its store is incomplete.
#[test]
fn a_host_that_has_half_a_snapshot_is_catching_up() {
    let fitness = |snapshot: Option<Cursor>| {
        let mut rig = Rig::new();
        rig.serving.on_incarnation_settled();
        rig.leads(StoreState { snapshot, ..store_state(1, Some(origin())) });
        rig.serving.status(at(2).mono, 0).unwrap().fitness
    };
    let half = Cursor { at: b"m".to_vec(), vector: VersionVector::new() };
    assert_eq!((fitness(None), fitness(Some(half))), (Fitness::Ready, Fitness::CatchingUp));
}

/// A heartbeat from a primary of host `a` with this fitness.
fn primary_heartbeat(fitness: Fitness) -> Heartbeat {
    let mut primary = Rig::new();
    primary.leads(store_state(1, Some(origin())));
    let status = primary.serving.status(at(0).mono, 0).unwrap();
    Heartbeat {
        boot_id: 1,
        hlc: Hlc::ZERO,
        duties: vec![Duty::Serve],
        epoch: Epoch(1),
        incarnation_settled: false,
        primary: Some(PrimaryStatus { fitness, ..status }),
        number: 0,
        view: None,
    }
}

impl Rig {
    /// Reports that host `b` is up and has written `seq` entries. Returns its vector.
    fn set_view_of_b(&mut self, seq: u64) -> VersionVector {
        let vector: VersionVector = [(Origin { host: host("b"), incarnation: 1 }, Seq(seq))].into_iter().collect();
        let record = HostRecord { version: Hlc(seq), vector: vector.clone(), ..record(host("b"), Some(id("W3"))) };
        self.members.on_view(HostView { record, up: true }, ViewSource::OwnRelay);
        vector
    }

    /// Reports a commit after which the store also holds `others`, and has `free` bytes left.
    fn holds(&mut self, others: &VersionVector, free: u64) {
        let mut state = store_state(1, Some(origin()));
        state.vector.merge(others);
        state.disk.free = free;
        self.serving.on_persisted(at(5), committed(Vec::new(), state), &mut Outputs::new());
    }

    fn fitness(&self) -> Fitness {
        self.serving.fitness(at(6).mono).unwrap()
    }
}

/// Otherwise it would offer names that were registered while the host was away.
#[test]
fn a_new_primary_continues_the_catch_up_of_its_predecessor() {
    for before in [Fitness::Ready, Fitness::CatchingUp] {
        let mut members = Membership::new(&pair(), id("W1"), host("a"), at(0).mono);
        members.on_heartbeat(at(0).mono, id("W2"), &primary_heartbeat(before));
        let mut rig = Rig { serving: Serving::new(&pair(), id("W1"), host("a"), 1), members };
        rig.serving.on_incarnation_settled();
        let others = rig.set_view_of_b(4);
        rig.leads(store_state(2, Some(origin())));
        assert!(rig.serving.open_epoch().is_some(), "it serves at once");
        assert_eq!(rig.fitness(), before);
        rig.holds(&others, u64::MAX);
        assert_eq!(rig.fitness(), Fitness::Ready);
    }
}

/// A full host misses the other hosts' writes.
#[test]
fn a_host_whose_disk_was_full_catches_up_first() {
    let mut rig = Rig::new();
    rig.serving.on_incarnation_settled();
    rig.leads(store_state(1, Some(origin())));
    let watch = |rig: &mut Rig| {
        rig.serving.watch_disk(at(5).mono, &Monitor::new(at(5).mono), &rig.members, &mut Outputs::new());
        rig.fitness()
    };
    rig.holds(&VersionVector::new(), 0);
    assert_eq!(watch(&mut rig), Fitness::DiskFull);
    let others = rig.set_view_of_b(4);
    rig.holds(&VersionVector::new(), u64::MAX);
    assert_eq!([rig.fitness(), watch(&mut rig)], [Fitness::CatchingUp; 2]);
    rig.holds(&others, u64::MAX);
    assert_eq!(rig.fitness(), Fitness::Ready);
}

/// A deposed primary takes the lock once more, to learn that it is deposed, and may be stopped just then.
#[test]
fn a_stopped_sibling_is_killed_when_a_commit_hangs() {
    let mut members = Membership::new(&pair(), id("W1"), host("a"), at(0).mono);
    members.on_life(at(0).mono, id("W2"), Life::Stopped, 2);
    let mut rig = Rig { serving: Serving::new(&pair(), id("W1"), host("a"), 1), members };
    rig.leads(store_state(1, Some(origin())));
    let mut monitor = Monitor::new(at(0).mono);
    monitor.on_persist(at(0).mono, WriteId(1));
    let watch = |ms| {
        let mut out = Outputs::new();
        rig.serving.watch_disk(at(ms).mono, &monitor, &rig.members, &mut out);
        out
    };
    assert_eq!([100, 10_000].map(watch), [vec![], vec![Output::Kill { process: id("W2") }]]);
}

/// Clients of an empty host would find no accounts, and could register names that are taken.
#[test]
fn a_nearly_empty_host_is_not_ready_while_another_one_serves() {
    let mut rig = Rig::new();
    rig.serving.on_incarnation_settled();
    let b = |version, entries, serving| HostRecord { version: Hlc(version), entries, ..record(host("b"), serving) };
    let mut views = [(3_000, Some("W2")), (3_000, None), (1_500, Some("W2"))].into_iter().zip(1..);
    let mut next_view = |rig: &mut Rig| {
        let ((entries, serving), version) = views.next().unwrap();
        let record = b(version, entries, serving.map(id));
        rig.members.on_view(HostView { record, up: true }, ViewSource::OwnRelay);
    };
    // This also holds after a failover, when the primary does not ask the other hosts what they hold.
    next_view(&mut rig);
    rig.leads(store_state(1, Some(origin())));
    let fitness = |rig: &mut Rig| {
        rig.serving.compare_with_others(at(2).mono, &rig.members);
        [1, 90].map(|seconds| rig.serving.status(at(seconds * 1_000).mono, 0).unwrap().fitness)
    };
    assert_eq!(rig.serving.status(at(2).mono, 0).unwrap().fitness, Fitness::CatchingUp);
    assert_eq!(fitness(&mut rig), [Fitness::CatchingUp; 2]);
    next_view(&mut rig);
    assert_eq!(fitness(&mut rig), [Fitness::Ready; 2], "no other host serves");
    next_view(&mut rig);
    assert_eq!(fitness(&mut rig), [Fitness::Ready; 2], "a new cluster");
}

impl Rig {
    /// Host `b` reports that it holds so many entries. Returns whether this host then attracts and accepts clients.
    fn serves_beside(&mut self, seconds: u64, (entries, fitness, up): (u64, Fitness, bool)) -> [bool; 2] {
        let now = at(seconds * 1_000).mono;
        let vector = upto(entries);
        let record =
            HostRecord { version: Hlc(seconds), entries, vector, fitness, ..record(host("b"), Some(id("W2"))) };
        self.members.on_view(HostView { record, up }, ViewSource::OwnRelay);
        self.serving.compare_with_others(now, &self.members);
        [self.serving.fitness(now) == Some(Fitness::Ready), !self.serving.has_better_host(now, &self.members)]
    }
}

#[test]
fn a_returning_host_serves_only_while_no_complete_one_is_reachable() {
    let mut rig = Rig::new();
    rig.leads(StoreState { entries: 3, ..store_state(1, Some(origin())) });
    rig.serving.on_link_up(id("W2"), &mut Outputs::new());
    rig.answered(10, 4);
    assert!(rig.serving.has_better_host(at(10).mono, &rig.members), "before the first heartbeat");
    assert_eq!(rig.serves_beside(1, (4, Fitness::Ready, false)), [false, true]);
    for seconds in [29, 31, 86_400] {
        assert_eq!(rig.serves_beside(seconds, (4, Fitness::Ready, true)), [false; 2]);
    }
    assert_eq!(rig.serves_beside(86_401, (4, Fitness::CatchingUp, true)), [true; 2]);
    assert_eq!(rig.serves_beside(86_402, (4, Fitness::Ready, false)), [true; 2]);
    assert_eq!(rig.serves_beside(86_403, (3, Fitness::Ready, true)), [true; 2], "the other host has lost the entry");
}

#[test]
fn after_a_long_partition_the_host_with_fewer_entries_yields() {
    for (own, apart, serves) in [(3, 29, true), (3, 31, false), (9, 31, true)] {
        let mut rig = Rig::new();
        rig.leads(StoreState { entries: own, ..store_state(1, Some(origin())) });
        rig.answered(10, 3);
        assert_eq!(rig.serves_beside(5, (4, Fitness::Ready, true)), [true; 2], "an ordinary lag");
        assert_eq!(rig.serves_beside(5 + apart, (8, Fitness::Ready, true)), [serves; 2], "{own} {apart}");
    }
}

#[test]
fn a_stopped_sibling_that_may_hold_the_lock_is_killed_at_once_and_the_last_primary_after_a_wait() {
    let wait = u64::try_from(limits::LOCK_HOLDER_TIMEOUT.as_millis()).unwrap();
    let kill = [Output::Kill { process: id("W2") }];
    let waiting = |life, heartbeat: Option<Heartbeat>| {
        let mut members = Membership::new(&pair(), id("W1"), host("a"), at(0).mono);
        members.on_life(at(0).mono, id("W2"), life, 2);
        heartbeat.into_iter().for_each(|heartbeat| members.on_heartbeat(at(0).mono, id("W2"), &heartbeat));
        let mut rig = Rig { serving: Serving::new(&pair(), id("W1"), host("a"), 1), members };
        rig.serving.take_epoch(at(2).mono, &mut Outputs::new());
        rig
    };
    let mut rig = waiting(Life::Stopped, None);
    assert_eq!(rig.timeout(3), [], "it may be for a moment only");
    assert_eq!(rig.timeout(100), kill);

    let mut rig = waiting(Life::Up, None);
    assert_eq!(rig.timeout(2 + wait), [], "it was not the primary");
    let mut rig = waiting(Life::Up, Some(primary_heartbeat(Fitness::Ready)));
    assert_eq!(rig.timeout(1 + wait), []);
    assert_eq!(rig.timeout(1 + wait + 100), kill);
}
