//! Random histories, with partitions, retries at other hosts, wrong client clocks and ids without a time.

use proptest::prelude::*;

use super::*;
use crate::replica::digest::Digested;
use crate::replica::{entry, merge};
use crate::service::tables::Tables;
use crate::social::tables::view::View;
use gaggle_protocol::model::requests::query::{PostsQuery, Timeline};

/// What happens, at which host, and two numbers that select the details.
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
    let (mut hosts, mut sent, mut now) = (cluster(), Vec::new(), NOW);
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
    records.into_iter().chain(notifications).chain(posts).chain([format!("{:?}", streams::streamed(host))]).collect()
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
        let (mut shuffled, mut trim) = (Tables::default(), Hlc::ZERO);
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
