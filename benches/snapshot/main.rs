//! What the return of a host costs: `cargo bench --bench snapshot` (`-- --help` for more).
//!
//! Fills two hosts of the reference topology with the same posts, and leaves the third empty. It first measures the two ends
//! of a snapshot alone, and the bytes for a host that has missed 1 %. Between real processes, it then measures how long the
//! empty host takes to fill, what users notice of that, and the scratch space of a backup.
//!
//! The empty host clones a store. With `GAGGLE_WIRE=14` it takes a snapshot, or with `--log` too, the log.
//!
//! All happens in a temporary folder. Nothing is asserted: the figures are for people.

#![expect(clippy::unwrap_used, reason = "a measurement that cannot go on has nothing to say")]
#![expect(clippy::disallowed_methods, reason = "a measurement reads the clock")]

#[path = "../common/mod.rs"]
mod common;
mod fill;
mod mesh;
mod people;

use std::time::{Duration, Instant};

use clap::Parser;
use gaggle::id::{Seq, VersionVector};
use gaggle::limits;
use gaggle::service::commit::{Write, WriteId, WriteOutcome};
use gaggle::service::rows::Rows;
use gaggle::service::snapshot::{self, Chunk, Part};
use gaggle::store::{LmdbStore, Store};
use gaggle::time::Wall;
use tempfile::TempDir;

/// Measures a snapshot.
#[expect(clippy::struct_excessive_bools, reason = "flags of a command")]
#[derive(Debug, Clone, Parser)]
struct Arguments {
    /// Posts that the snapshot holds.
    #[arg(long, default_value_t = 1_000_000)]
    posts: u64,
    /// Their authors.
    #[arg(long, default_value_t = 1_000)]
    people: u64,
    /// Characters of a post.
    #[arg(long, default_value_t = 120)]
    chars: usize,
    /// People who post meanwhile, each one post after the other.
    #[arg(long, default_value_t = 8)]
    clients: usize,
    /// How long each of them waits after an answer, in milliseconds.
    #[arg(long, default_value_t = 10)]
    pause_ms: u64,
    /// How long the latency is measured before the empty host starts, in seconds.
    #[arg(long, default_value_t = 8)]
    before: u64,
    /// The first of eleven UDP ports.
    #[arg(long, default_value_t = 22_000)]
    port: u16,
    /// Keep the log whole.
    #[arg(long)]
    log: bool,
    /// Measure the two ends alone, without processes.
    #[arg(long)]
    alone: bool,
    /// Said by `cargo bench`.
    #[arg(long, hide = true)]
    bench: bool,
}

/// What a snapshot is.
struct Size {
    rows: u64,
    bytes: u64,
}

fn main() {
    let arguments = Arguments::parse();
    let folder = TempDir::with_prefix("gaggle-snapshot-").unwrap();
    let begun = Instant::now();
    let filled: Vec<LmdbStore> = std::thread::scope(|scope| {
        let fill = |host| {
            let (arguments, folder) = (&arguments, folder.path());
            scope.spawn(move || fill::fill(arguments, folder, host).0)
        };
        let threads = ["lenss1", "lenss3"].map(fill);
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    println!("filled two stores with {} posts in {:.1} s", arguments.posts, begun.elapsed().as_secs_f64());
    measure_ends(&filled[1]);
    measure_missed(&arguments, &filled[1]);
    drop(filled);
    if !arguments.alone {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        runtime.block_on(mesh::measure(&arguments, folder.path()));
    }
}

/// What the post with this number says.
fn text(arguments: &Arguments, seq: u64) -> String {
    let words = format!("{seq} is a number, {}", blake3::hash(&seq.to_be_bytes()).to_hex());
    words.chars().cycle().take(arguments.chars).collect()
}

#[expect(clippy::cast_precision_loss, reason = "figures for people")]
fn megabytes(bytes: u64) -> f64 {
    bytes as f64 / 1e6
}

fn rate(bytes: u64, took: Duration) -> f64 {
    megabytes(bytes) / took.as_secs_f64().max(1e-9)
}

/// Reads all of a store as a relay does, and merges it into an empty one as a primary does, each chunk in a commit of
/// its own.
fn measure_ends(from: &LmdbStore) {
    let folder = TempDir::with_prefix("gaggle-snapshot-").unwrap();
    let (into, epoch) = fill::open(folder.path(), "empty");
    let mut size = Size { rows: 0, bytes: 0 };
    let (mut reading, mut merging) = (Duration::ZERO, Duration::ZERO);
    let (mut longest_read, mut longest_merge) = (Duration::ZERO, Duration::ZERO);
    let mut at = Some(Vec::new());
    let mut id = 0;
    let vector: VersionVector = [(fill::origin(), Seq(u64::MAX - 1))].into_iter().collect();
    while let Some(place) = at {
        let started = Instant::now();
        let chunk = read(from, &place);
        reading += started.elapsed();
        longest_read = longest_read.max(started.elapsed());
        size.bytes += u64::try_from(chunk.bytes.len()).unwrap();
        size.rows += chunk.rows;
        let started = Instant::now();
        id += 1;
        let part = Part { at: place, bytes: chunk.bytes, next: chunk.next.clone(), vector: vector.clone() };
        let done = into.commit(epoch, Wall(0), vec![(WriteId(id), Write::Snapshot(part))]).unwrap();
        assert_eq!(done.outcomes, [(WriteId(id), WriteOutcome::Done)]);
        merging += started.elapsed();
        longest_merge = longest_merge.max(started.elapsed());
        at = chunk.next;
    }
    println!("\n{:8} {:>9} {:>9} {:>8} {:>9} {:>10}", "ALONE", "ROWS", "MB", "S", "MB/S", "WORST MS");
    for (what, took, worst) in [("read", reading, longest_read), ("merge", merging, longest_merge)] {
        println!(
            "{what:8} {:>9} {:>9.1} {:>8.2} {:>9.1} {:>10.2}",
            size.rows,
            megabytes(size.bytes),
            took.as_secs_f64(),
            rate(size.bytes, took),
            worst.as_secs_f64() * 1e3
        );
    }
}

/// Compares a snapshot with the log, for a host that lacks the last hundredth of the entries.
fn measure_missed(arguments: &Arguments, from: &LmdbStore) {
    let entries = arguments.people + arguments.posts;
    let held: VersionVector = [(fill::origin(), Seq(entries - entries / 100))].into_iter().collect();
    let (mut at, mut bytes, started) = (Some(Vec::new()), 0, Instant::now());
    while let Some(place) = at.take() {
        let mut read = |rows: &dyn Rows| {
            let chunk = snapshot::read_missed(rows, &place, limits::SNAPSHOT_BYTES_MAX, &held);
            at.clone_from(&chunk.next);
            let part = Part { at: place.clone(), bytes: chunk.bytes, next: chunk.next, vector: held.clone() };
            bytes += gaggle_base::convert::encode(&part).len();
        };
        from.read(&mut read).unwrap();
    }
    let took = started.elapsed().as_secs_f64();
    let log: usize = (0..entries / 100).map(|back| fill::entry(arguments, entries - back).encode().len()).sum();
    println!("\nmissed 1 %: the snapshot has {bytes} bytes and is read in {took:.2} s; the log has {log} bytes");
}

fn read(from: &LmdbStore, at: &[u8]) -> Chunk {
    let mut chunk = None;
    from.read(&mut |rows| chunk = Some(snapshot::read_chunk(rows, at, limits::SNAPSHOT_BYTES_MAX))).unwrap();
    chunk.unwrap()
}
