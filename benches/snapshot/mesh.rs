//! Fills an empty host between real processes, while users post.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use gaggle::client::{Client, ClientOptions, HostId, HostStatus, Identity};
use gaggle::id::{Seq, VersionVector};
use tokio::task::JoinSet;

use crate::common::{Up, lay_topology};
use crate::people::Crowd;
use crate::{Arguments, fill, megabytes};

/// How often is looked how far it is.
const LOOK: Duration = Duration::from_millis(50);
/// The host that is filled.
const EMPTY: &str = "lenss4";

async fn status(watcher: &Client) -> Vec<HostStatus> {
    watcher.status().await.unwrap().hosts
}

fn vector_of(hosts: &[HostStatus], name: &str) -> VersionVector {
    let host = hosts.iter().find(|host| host.name.to_string() == name);
    host.map(|host| host.vector.clone()).unwrap_or_default()
}

/// Starts two hosts and then the empty one, and reports the cost of filling it.
pub(crate) async fn measure(arguments: &Arguments, folder: &Path) {
    let (bytes, copied) = copy_store(folder);
    let (kept, max) = if arguments.log { (2_000_000_000, 2_000_000_000) } else { (2_000, 1_000_000) };
    let topology = lay_topology(folder, arguments.port, &format!("[log]\nkept = {kept}\nmax = {max}\n"));
    let mut full = Up::start(&topology, &["lenss1", "lenss3"]);
    full.wait_ready();
    let options = ClientOptions::from_topology(&topology).unwrap().identity(Identity::generate().unwrap());
    let watcher = Client::connect(options.clone()).await.unwrap();
    watcher.login("watcher").await.unwrap();
    let pause = Duration::from_millis(arguments.pause_ms);
    let crowd = Crowd::start(&options, "lenss3", arguments.clients, pause).await;
    tokio::time::sleep(Duration::from_secs(arguments.before)).await;

    crowd.enter(1);
    let began = Instant::now();
    let _empty = Up::start(&topology, &[EMPTY]);
    let wanted = Seq(arguments.people + arguments.posts);
    let (mut opened, mut reads) = (None, JoinSet::new());
    loop {
        let hosts = status(&watcher).await;
        let is_up = hosts.iter().any(|host| host.name.to_string() == EMPTY && host.serving.is_some());
        if is_up {
            opened.get_or_insert_with(|| began.elapsed());
            reads.spawn(is_read_wrong(options.clone()));
        }
        if vector_of(&hosts, EMPTY).get(fill::origin()) >= wanted {
            break;
        }
        tokio::time::sleep(LOOK).await;
    }
    let adopted = began.elapsed();
    let came = vector_of(&status(&watcher).await, "lenss3");
    while !vector_of(&status(&watcher).await, EMPTY).covers(&came) {
        tokio::time::sleep(LOOK).await;
    }
    let whole = began.elapsed();
    let (latencies, reads) = (crowd.finish().await, reads.join_all().await);
    let (wrong, reads) = (reads.iter().filter(|is_wrong| **is_wrong).count(), reads.len());
    println!("\n{:26} {:>9}", "BETWEEN PROCESSES", "");
    println!("{:26} {:>9.2} s", "the empty host is up", opened.unwrap_or_default().as_secs_f64());
    println!("{:26} {:>9.2} s", "and holds what was noted", adopted.as_secs_f64());
    println!("{:26} {:>9.2} s", "and what came meanwhile", whole.as_secs_f64());
    println!("{:26} {:>9.3} s ({:.1} MB)", "a synced copy of the file", copied.as_secs_f64(), megabytes(bytes));
    println!("{:26} {:>9.1} times", "filling against that copy", adopted.div_duration_f64(copied));
    println!("{:26} {wrong:>9} of {reads}", "wrong reads sent to it");
    println!("{:26} {:>9.1} MB", "scratch space of a backup", megabytes(scratch_of_backup(&topology)));
    println!("\n{:10} {:>9} {:>9} {:>9} {:>9} {:>9}", "POSTS", "COUNT", "P50 MS", "P90 MS", "P99 MS", "WORST MS");
    for (phase, latency) in ["before", "meanwhile"].iter().zip(&latencies) {
        let ms = |at: f64| std::time::Duration::from_micros(latency.value_at_quantile(at)).as_secs_f64() * 1e3;
        let (p50, p90, p99, worst) = (ms(0.5), ms(0.9), ms(0.99), ms(1.0));
        println!("{phase:10} {:>9} {p50:>9.2} {p90:>9.2} {p99:>9.2} {worst:>9.2}", latency.len());
    }
}

/// Whether a new client that prefers the empty host does not find an old account.
async fn is_read_wrong(options: ClientOptions) -> bool {
    let client = Client::connect(options.via(EMPTY.parse::<HostId>().unwrap())).await.unwrap();
    client.profile(Some("p0".to_owned())).await.inspect_err(|error| eprintln!("{error}")).is_err()
}

/// The size of a store's file, and the median time to copy and sync it.
fn copy_store(folder: &Path) -> (u64, Duration) {
    let mut runs = [0, 1, 2].map(|number| {
        let (started, copy) = (Instant::now(), folder.join(format!("copy-{number}")));
        let bytes = fs::copy(folder.join("data/lenss3/store/data.mdb"), &copy).unwrap();
        File::open(copy).unwrap().sync_all().unwrap();
        (bytes, started.elapsed())
    });
    runs.sort_unstable();
    runs[1]
}

/// The most bytes that an encrypted backup has in open temporary files, sampled every millisecond.
#[expect(deprecated, reason = "X25519 keys are what age-keygen creates")]
fn scratch_of_backup(topology: &Path) -> u64 {
    let (file, key) = (topology.with_file_name("backup.toml"), age::x25519::Identity::generate().to_public());
    let settings = format!("\n[backup]\nto = 'backups'\nencrypt_to = '{key}'\n");
    fs::write(&file, fs::read_to_string(topology).unwrap() + &settings).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_gaggle"));
    command.args(["backup", "now", "--host", "lenss3", "--topology"]).arg(file).stdout(Stdio::null());
    let (mut child, mut most) = (command.spawn().unwrap(), 0);
    while child.try_wait().unwrap().is_none() {
        let open =
            fs::read_dir(format!("/proc/{}/fd", child.id())).into_iter().flatten().flatten().map(|one| one.path());
        let scratch =
            open.filter(|link| link.read_link().is_ok_and(|path| path.to_string_lossy().ends_with(" (deleted)")));
        most = scratch.filter_map(|link| Some(link.metadata().ok()?.blocks() * 512)).sum::<u64>().max(most);
        std::thread::sleep(Duration::from_millis(1));
    }
    assert!(child.wait().unwrap().success(), "the backup has failed");
    most
}
