//! Fixtures for the tests of the state machines: small topologies, nodes and store states.

#![allow(clippy::unwrap_used, reason = "test code, which the tests of `gaggle-node` use too")]

use std::collections::BTreeMap;

use crate::mesh::node::{Node, NodeConfig};
use crate::replica::meta::{StoreDisk, StoreState};
use crate::service::{Committed, WriteId, WriteOutcome};
use crate::wire::Versions;
use crate::wire::heartbeat::{Fitness, HostRecord};
use gaggle_base::id::{Digest, Epoch, HostId, Origin, ProcessId, Seq, VersionVector};
use gaggle_base::time::{Hlc, Instant, Now, Wall};
use gaggle_base::topology::Topology;

/// Two hosts of one worker each.
pub const TWO_HOSTS: &str = r#"
    cluster = "test"

    [[host]]
    name = "a"

    [[host.process]]
    id = "W1"
    role = "worker"
    addr = "127.0.0.1:7001"

    [[host]]
    name = "b"

    [[host.process]]
    id = "W2"
    role = "worker"
    addr = "127.0.0.1:7002"
"#;

/// The id of a process.
pub fn id(name: &str) -> ProcessId {
    name.parse().unwrap()
}

/// The moment at which all clocks show so many milliseconds.
pub fn at(ms: u64) -> Now {
    let mono = Instant::from_micros(ms * 1_000);
    Now { mono, boot: mono, wall: Wall(ms * 1_000) }
}

/// A host of two workers.
pub fn pair() -> Topology {
    let one_host = TWO_HOSTS.replace("[[host]]\n    name = \"b\"", "");
    Topology::parse(&one_host, "t.toml").unwrap()
}

/// Two hosts of one worker each.
pub fn two_hosts() -> Topology {
    Topology::parse(TWO_HOSTS, "t.toml").unwrap()
}

/// The configuration of process `me` in a topology.
pub fn config(topology: Topology, me: &str) -> NodeConfig {
    NodeConfig {
        topology,
        topology_hash: 0,
        me: id(me),
        boot_id: 1,
        pid: 1,
        seed: 1,
        versions: Versions::OURS,
        block: 4,
        newest: Hlc::ZERO,
    }
}

/// A node of [`pair`] that does not know yet whether its sibling is running. W1 ranks first for `Serve`.
pub fn one_of_two(me: &str) -> Node {
    Node::new(config(pair(), me), at(0))
}

/// The log of the host `a`.
pub fn origin() -> Origin {
    Origin { host: "a".parse().unwrap(), incarnation: 1 }
}

/// A vector with the first `seq` entries of [`origin`].
pub fn upto(seq: u64) -> VersionVector {
    [(origin(), Seq(seq))].into_iter().collect()
}

/// The state of a store in this epoch. If it has an origin, it holds three entries of it.
pub fn store_state(epoch: u64, origin: Option<Origin>) -> StoreState {
    StoreState {
        epoch: Epoch(epoch),
        origin,
        vector: origin.iter().map(|origin| (*origin, Seq(3))).collect(),
        hlc: Hlc::ZERO,
        digest: Digest::default(),
        entries: 0,
        cut: VersionVector::new(),
        snapshot: None,
        trim: Hlc::ZERO,
        unheld: VersionVector::new(),
        version: 1,
        is_index_due: false,
        disk: StoreDisk::default(),
    }
}

/// The result of a commit with these outcomes and this final state.
pub fn committed(outcomes: Vec<(WriteId, WriteOutcome)>, store_state: StoreState) -> Committed {
    Committed { outcomes, store_state, proved: BTreeMap::new(), made: None }
}

/// The record of a ready host without entries, whose clock is at 0.
pub fn record(host: HostId, serving: Option<ProcessId>) -> HostRecord {
    HostRecord {
        host,
        version: Hlc::ZERO,
        wall: Wall(0),
        serving,
        relaying: None,
        directing: None,
        epoch: Epoch::ZERO,
        fitness: Fitness::Ready,
        sessions: 0,
        vector: VersionVector::new(),
        digest: Digest::default(),
        entries: 0,
        disk_bytes: 0,
        topology: 0,
        processes: Vec::new(),
    }
}
