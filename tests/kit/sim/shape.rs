//! The configuration that a seed chooses: the cluster's hosts and roles, its retention, its kinds of user and its wire
//! versions. Clusters have one to five hosts, with or without masters.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use gaggle_base::topology::{
    AckLevel, Budgets, HostSpec, PostsKept, ProcessSpec, Readers, Registration, Role, Topology, Web,
};
use gaggle_engine::wire::Versions;

use super::dice::SeededRng;
use super::{Mutant, Options, Scenario, named};

const M: Role = Role::Master;
const W: Role = Role::Worker;
const C: Role = Role::Connector;

/// A layout of hosts and processes, which `--shape` selects by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// The layout of `topology/lenss.toml`.
    Lenss,
    /// The layout of `topology/spread.toml`.
    Spread,
    Pair,
    Alone,
    Uneven,
    Workers,
}

impl Shape {
    const ALL: [Self; 6] = [Self::Lenss, Self::Spread, Self::Pair, Self::Alone, Self::Uneven, Self::Workers];

    pub fn name(self) -> &'static str {
        match self {
            Self::Lenss => "lenss",
            Self::Spread => "spread",
            Self::Pair => "pair",
            Self::Alone => "alone",
            Self::Uneven => "uneven",
            Self::Workers => "workers",
        }
    }

    /// The roles of the processes on each host.
    fn hosts(self) -> &'static [&'static [Role]] {
        match self {
            Self::Lenss => &[&[M, M, M, C], &[W, W, C], &[W, W, C]],
            Self::Spread => &[&[M, W, W, C], &[M, W, W, C], &[M, W, W, C]],
            Self::Pair => &[&[W, C], &[W, C]],
            Self::Alone => &[&[M, W, C]],
            Self::Uneven => &[&[M, W], &[W, C], &[W], &[W, W], &[C, C]],
            Self::Workers => &[&[W], &[W], &[W]],
        }
    }
}

impl std::str::FromStr for Shape {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        named(&Self::ALL, Self::name, "shape", name)
    }
}

/// The random stream that decides how many posts are kept.
const POSTS: u64 = u64::MAX;

/// Whether a run needs short logs, which force snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Logs {
    Any,
    Short,
}

/// Whether a run needs retention that keeps few posts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Posts {
    Any,
    Few,
}

/// Builds a topology of the requested shape, or of a random one. The two reference shapes are the most likely.
pub(crate) fn topology(dice: &mut SeededRng, logs: Logs, asked: Option<Shape>) -> Topology {
    let among = if dice.chance(600) { &Shape::ALL[..2] } else { &Shape::ALL[..] };
    let drawn = among[dice.index(among.len())];
    let mut topology = build(asked.unwrap_or(drawn).hosts());
    if logs == Logs::Short || dice.chance(400) {
        // With short logs, a host that was away for a while needs a snapshot.
        topology.log_entries_kept = dice.between(1, 40);
        topology.log_entries_max = topology.log_entries_kept + dice.between(0, 60);
    }
    topology
}

/// How many posts are kept. Most runs keep all, and so do those with apps, whose checker has no model of retention.
pub(crate) fn posts(options: &Options) -> PostsKept {
    if has_apps(options) {
        return PostsKept::default();
    }
    let mut dice = SeededRng::of(options.seed, POSTS);
    let age = |dice: &mut SeededRng| Some(Duration::from_millis(dice.between(500, 6_000)));
    let count = |dice: &mut SeededRng| Some(dice.between(1, 40));
    let sides = if options.mutant.map(Mutant::posts) == Some(Posts::Few) { 3 } else { 12 };
    match dice.between(0, sides) {
        0 => PostsKept { max_age: age(&mut dice), max_count: None },
        1 => PostsKept { max_age: None, max_count: count(&mut dice) },
        2 => PostsKept { max_age: age(&mut dice), max_count: count(&mut dice) },
        _ => PostsKept::default(),
    }
}

/// The random stream that decides how many members there are.
const MEMBERS: u64 = 1 << 36;

/// How many members a run has. Some have none, so that quiet clusters are tested too.
pub(crate) fn members(options: &Options) -> u64 {
    let mut dice = SeededRng::of(options.seed, MEMBERS);
    let share = match options.mutant {
        _ if has_apps(options) => 0,
        None if options.members && options.scenario == Scenario::Drawn => 800,
        Some(Mutant::Leak(_)) => 1_000,
        None | Some(_) => 0,
    };
    if dice.chance(share) { dice.between(3, 5) } else { 0 }
}

/// The random stream that decides whether there are apps.
const APPS: u64 = 1 << 44;

/// Whether a run has apps. It then has no members, whose checker would not know the apps' posts, and its cluster begins at
/// the current version.
pub(crate) fn has_apps(options: &Options) -> bool {
    let is_drawn = || options.scenario == Scenario::Drawn && SeededRng::of(options.seed, APPS).chance(250);
    options.apps || options.mutant.map_or_else(is_drawn, |mutant| matches!(mutant, Mutant::App(_)))
}

/// The random stream that decides which wire versions the processes support.
const WIRES: u64 = u64::MAX - 1;

/// The version in which the cluster of a run began.
pub(crate) fn first_version(options: &Options) -> u16 {
    let mut dice = SeededRng::of(options.seed, WIRES);
    let is_upgraded = dice.chance(300)
        && options.scenario != Scenario::Compaction
        && options.scenario != Scenario::Accidents
        && !has_apps(options);
    if options.scenario == Scenario::Week || is_upgraded {
        gaggle_engine::wire::VERSION_OLDEST
    } else {
        gaggle_engine::wire::VERSION
    }
}

/// The wire versions that a process supports in one life. Any start may upgrade it, and it is never downgraded.
pub(crate) fn versions(options: &Options, proc: usize, life: u32) -> Versions {
    let first = first_version(options);
    let is_upgraded_at = |life: u32| {
        if options.scenario == Scenario::Week {
            return life == 2;
        }
        let place = (proc as u64) << 32 | u64::from(life);
        SeededRng::of(options.seed ^ WIRES, place).chance(500)
    };
    if (1..=life).any(is_upgraded_at) { Versions::OURS } else { Versions::upto(first) }
}

fn build(shape: &[&[Role]]) -> Topology {
    let mut port = 6_001;
    let mut hosts = Vec::new();
    for (index, roles) in shape.iter().enumerate() {
        let host = format!("host{}", index + 1).parse().unwrap();
        let mut processes = Vec::new();
        for role in *roles {
            let letter = match role {
                Role::Master => 'M',
                Role::Worker => 'W',
                Role::Connector => 'C',
            };
            let addr = SocketAddr::from(([127, 0, 0, 1], port));
            let id = format!("{letter}{}", port - 6_000).parse().unwrap();
            processes.push(ProcessSpec { id, host, role: *role, addr, http: None, metrics: None });
            port += 1;
        }
        hosts.push(HostSpec { id: host, processes });
    }
    Topology {
        cluster: "simulated".to_owned(),
        hosts,
        data: PathBuf::from("data"),
        certs: PathBuf::from("certs"),
        ack: AckLevel::Peer,
        log_entries_kept: 1_000_000,
        log_entries_max: 1_000_000,
        posts: PostsKept::default(),
        web: Web::default(),
        registration: Registration::Open,
        budgets: Budgets::default(),
        readers: Readers::Everybody,
    }
}
