//! What a full store costs: `cargo bench --profile dist --bench growth` (`-- --help` for options).
//!
//! Fills the stores of the reference topology with posts. Then it runs `gaggle bench post` in turns against an empty
//! cluster and the filled one, and prints the ratio of their rates and the bytes on disk per post. The CPU time and the
//! bytes written cover all processes and the clients, and depend less on other load than the rates do.

#![expect(clippy::unwrap_used, reason = "a measurement that cannot go on has nothing to say")]
#![expect(clippy::cast_precision_loss, reason = "53 bits are enough for these figures")]

mod common;

use std::net::UdpSocket;
use std::path::Path;
use std::process::{Command, Stdio};

use clap::Parser;
use gaggle::id::{EntryId, Origin, PublicKey, Seq, UserId, VersionVector};
use gaggle::service::commit::{EntryBatch, Write, WriteId, WriterMark};
use gaggle::service::entry::Entry;
use gaggle::service::kind::Payload;
use gaggle::service::post::Post;
use gaggle::service::register::Register;
use gaggle::store::{LmdbStore, Store, StoreIdentity};
use gaggle::time::{Hlc, Wall};
use tempfile::TempDir;

/// Measures how the rate of posts and the disk space depend on the number of stored posts.
#[derive(Debug, Parser)]
struct Arguments {
    /// Posts in the filled cluster.
    #[arg(long, default_value_t = 1_000_000)]
    posts: u64,
    /// Their authors.
    #[arg(long, default_value_t = 1_000)]
    people: u64,
    /// Clients that post during a measurement, each with its own account.
    #[arg(long, default_value_t = 256)]
    clients: u32,
    /// The duration of a measurement.
    #[arg(long, default_value_t = 3)]
    seconds: u32,
    /// Pairs of measurements.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    times: u32,
    /// Set by `cargo bench`.
    #[arg(long, hide = true)]
    bench: bool,
}

const HOSTS: [&str; 3] = ["lenss1", "lenss3", "lenss4"];
/// Entries of each origin in one commit while a store is filled.
const BATCH: u64 = 1_000;
/// Entries of each origin that a log keeps by default.
const LOG_KEPT: u64 = 100_000;
/// The time of the first entry, in microseconds since 1970.
const FIRST: u64 = 1_780_000_000_000_000;

fn main() {
    let arguments = Arguments::parse();
    let filled = cluster(arguments.people, arguments.posts);
    let (mut ratios, mut stored) = (Vec::new(), arguments.posts);
    println!("{:>10} {:>9} {:>12} {:>16}", "STORED", "POSTS/S", "CPU US/POST", "WRITTEN KB/POST");
    for _ in 0..arguments.times {
        let (empty_rate, _) = measure(&arguments, cluster(arguments.people, 0).path(), 0);
        let (rate, posts) = measure(&arguments, filled.path(), stored);
        ratios.push(rate / empty_rate);
        stored += posts;
    }
    ratios.sort_by(f64::total_cmp);
    let (median, least, most) = (ratios[ratios.len() / 2], ratios[0], ratios[ratios.len() - 1]);
    println!("filled against empty: {median:.2} ({least:.2} to {most:.2})");
    let size = |host| filled.path().join("data").join(host).join("store/data.mdb").metadata().unwrap().len();
    println!("bytes per post on the largest host: {}", HOSTS.map(size).iter().max().unwrap() / stored.max(1));
}

/// Starts a cluster and posts to it. Returns the rate and the number of posts.
fn measure(arguments: &Arguments, folder: &Path, stored: u64) -> (f64, u64) {
    let topology = common::lay_topology(folder, free_ports(), "");
    let before = children_usage();
    let mut up = common::Up::start(&topology, &[]);
    up.wait_ready();
    let mut bench = Command::new(env!("CARGO_BIN_EXE_gaggle"));
    bench.args(["bench", "post", "--here", "--json", "--connections", "8", "--topology"]).arg(&topology);
    bench.args(["--clients", &arguments.clients.to_string(), "--seconds", &arguments.seconds.to_string()]);
    let output = bench.stderr(Stdio::inherit()).output().unwrap();
    drop(up);
    assert!(output.status.success(), "gaggle bench failed");
    let report: serde_json::Value =
        serde_json::from_slice(output.stdout.split(|byte| *byte == b'\n').next().unwrap()).unwrap();
    let (rate, posts) = (report["ops_per_s"].as_f64().unwrap(), report["posts"]["stored"].as_u64().unwrap());
    let after = children_usage();
    let [cpu, written] = [0, 1].map(|at| (after[at] - before[at]) as f64 / posts as f64);
    println!("{stored:>10} {rate:>9.0} {cpu:>12.0} {:>16.1}", written / 1e3);
    (rate, posts)
}

/// The CPU time in microseconds of all child processes that have ended, and the bytes that they and this one wrote.
fn children_usage() -> [u64; 2] {
    let [stat, io] = ["/proc/self/stat", "/proc/self/io"].map(|path| std::fs::read_to_string(path).unwrap());
    let fields = stat.rsplit_once(") ").unwrap().1.split(' ');
    let ticks: u64 = fields.skip(13).take(2).map(|ticks| ticks.parse::<u64>().unwrap()).sum();
    let written = io.lines().find_map(|line| line.strip_prefix("wchar: ")).unwrap();
    [ticks * 1_000_000 / rustix::param::clock_ticks_per_second(), written.parse().unwrap()]
}

/// A port after which ten are free.
fn free_ports() -> u16 {
    let is_free = |port: u16| UdpSocket::bind(("127.0.0.1", port)).is_ok();
    (23_000..32_000).step_by(10).find(|port| (port + 1..=port + 10).all(is_free)).unwrap()
}

/// A folder with the stores of all hosts.
fn cluster(people: u64, posts: u64) -> TempDir {
    let folder = TempDir::with_prefix("gaggle-growth-").unwrap();
    let data = folder.path().join("data");
    std::thread::scope(|scope| {
        for host in HOSTS {
            let folder = data.join(host);
            scope.spawn(move || fill(&folder, host, people, posts));
        }
    });
    folder
}

/// Commits what a host would commit if the two hosts with workers took the posts: entries, truncations and the index.
fn fill(folder: &Path, host: &str, people: u64, posts: u64) {
    let identity = StoreIdentity { cluster: "lenss".to_owned(), host: host.parse().unwrap() };
    let store = LmdbStore::open(folder, &identity).unwrap();
    let epoch = store.take_epoch(&WriterMark { process: "W0".parse().unwrap(), pid: 1, version: 1 }).unwrap().epoch;
    let commit = |writes: Vec<Write>| {
        store.commit(epoch, Wall(0), writes.into_iter().map(|write| (WriteId(0), write)).collect()).unwrap().store_state
    };
    let origins = [1, 2].map(|number| Origin { host: HOSTS[number as usize].parse().unwrap(), incarnation: number });
    let own = origins.into_iter().filter(|origin| origin.host == identity.host).map(Write::SetOrigin);
    commit(own.chain([Write::RaiseVersion(gaggle::wire::VERSION)]).collect());
    let last = (people + posts).div_ceil(2);
    for from in (0..last.div_ceil(BATCH)).map(|batch| batch * BATCH + 1) {
        let batch = |origin| {
            let entries = (from..=last.min(from + BATCH - 1)).map(|seq| entry(origin, seq, people).encode());
            Write::Batch(EntryBatch { origin, from: Seq(from), entries: entries.collect() })
        };
        let cut = origins.into_iter().map(|origin| (origin, Seq(from.saturating_sub(LOG_KEPT)))).collect();
        let mut state = commit(origins.into_iter().map(batch).chain([Write::Truncate(cut)]).collect());
        while state.is_index_due {
            state = commit(vec![Write::Index]);
        }
    }
}

/// A registration, or a post like those of `gaggle bench post`. The entries of the two origins alternate in time.
fn entry(origin: Origin, seq: u64, people: u64) -> Entry {
    let number = (seq - 1) * 2 + u64::from(origin.incarnation) - 1;
    let key = PublicKey(*blake3::hash(&(number % people).to_be_bytes()).as_bytes());
    let at = FIRST + number * 100;
    let random = *blake3::hash(&at.to_be_bytes()).as_bytes();
    let payload = if number < people {
        Payload::Register(Register { key, name: format!("p{number}").parse().unwrap() })
    } else {
        let text = format!("{:070x}", u64::from_be_bytes(*random.last_chunk().unwrap()));
        Payload::Post(Post::new(text.parse().unwrap()))
    };
    let request = uuid::Builder::from_unix_timestamp_millis(at / 1_000, random.first_chunk().unwrap());
    Entry {
        id: EntryId { origin, seq: Seq(seq) },
        hlc: Hlc::at(Wall(at)),
        user: UserId::of(&key),
        request: request.into_uuid().into(),
        after: VersionVector::new(),
        payload,
    }
}
