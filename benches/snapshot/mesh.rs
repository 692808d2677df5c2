//! The snapshot between real processes, people at work meanwhile.

use std::path::Path;
use std::time::{Duration, Instant};

use gaggle::client::{Client, ClientOptions, HostStatus};
use gaggle::id::{Seq, VersionVector};

use crate::common::{Up, lay_topology};
use crate::people::Crowd;
use crate::{Arguments, Size, fill, megabytes, rate};

/// How often is looked how far it is.
const LOOK: Duration = Duration::from_millis(50);
/// The host that gets the snapshot.
const EMPTY: &str = "lenss4";

async fn status(watcher: &Client) -> Vec<HostStatus> {
    watcher.status().await.unwrap().hosts
}

fn vector_of(hosts: &[HostStatus], name: &str) -> VersionVector {
    let host = hosts.iter().find(|host| host.name.to_string() == name);
    host.map(|host| host.vector.clone()).unwrap_or_default()
}

/// Starts two hosts and then the empty one, and reports the cost of filling it.
pub(crate) async fn measure(arguments: &Arguments, folder: &Path, size: &Size) {
    let (kept, max) = if arguments.log { (2_000_000_000, 2_000_000_000) } else { (2_000, 1_000_000) };
    let topology = lay_topology(folder, arguments.port, &format!("[log]\nkept = {kept}\nmax = {max}\n"));
    let mut full = Up::start(&topology, &["lenss1", "lenss3"]);
    full.wait_ready();
    let options = ClientOptions::from_topology(&topology).unwrap();
    let watcher = Client::connect(options.clone()).await.unwrap();
    let pause = Duration::from_millis(arguments.pause_ms);
    let crowd = Crowd::start(&options, "lenss3", arguments.clients, pause).await;
    tokio::time::sleep(Duration::from_secs(arguments.before)).await;

    crowd.enter(1);
    let began = Instant::now();
    let _empty = Up::start(&topology, &[EMPTY]);
    let wanted = Seq(arguments.people + arguments.posts);
    let mut opened = None;
    loop {
        let hosts = status(&watcher).await;
        let is_up = hosts.iter().any(|host| host.name.to_string() == EMPTY && host.serving.is_some());
        if is_up {
            opened.get_or_insert_with(|| began.elapsed());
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
    let latencies = crowd.finish().await;
    let streamed = adopted - opened.unwrap_or_default();
    println!("\n{:26} {:>9}", "BETWEEN PROCESSES", "");
    println!("{:26} {:>9.2} s", "the empty host is up", opened.unwrap_or_default().as_secs_f64());
    println!("{:26} {:>9.2} s", "and holds what was noted", adopted.as_secs_f64());
    println!("{:26} {:>9.2} s", "and what came meanwhile", whole.as_secs_f64());
    println!(
        "{:26} {:>9.1} MB/s ({:.1} MB, {} rows)",
        "streamed",
        rate(size.bytes, streamed),
        megabytes(size.bytes),
        size.rows
    );
    println!("\n{:10} {:>9} {:>9} {:>9} {:>9} {:>9}", "POSTS", "COUNT", "P50 MS", "P90 MS", "P99 MS", "WORST MS");
    for (phase, latency) in ["before", "meanwhile"].iter().zip(&latencies) {
        let ms = |at: f64| std::time::Duration::from_micros(latency.value_at_quantile(at)).as_secs_f64() * 1e3;
        let (p50, p90, p99, worst) = (ms(0.5), ms(0.9), ms(0.99), ms(1.0));
        println!("{phase:10} {:>9} {p50:>9.2} {p90:>9.2} {p99:>9.2} {worst:>9.2}", latency.len());
    }
}
