//! A process as systemd starts it: `Type=notify`, with a watchdog and `ExecReload` (packaging/gaggle@.service).

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use rustix::process::Signal;
use tokio::time::Instant;

use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::{App, Cluster, PATIENCE, Ups};

/// A table needs several pages before a scan of it reads ahead.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_store_is_scanned_under_the_system_call_filter() {
    let mut site = Single::prepare();
    site.start().await;
    let ann = App::register(vec![site.gateway()], "ann");
    (0..200).for_each(|number| _ = ann.post(&format!("goose{number} {}", "honk ".repeat(150))));
    site.gaggle(&["backup", "create", "backup", "--host", "a", "--json"], b"").await.json();
    site.stop();
    site.start().await;
    assert_eq!(ann.get("/api/v2/search?q=goose199")["statuses"].as_array().unwrap().len(), 1);
}

#[test]
fn systemd_gets_ready_and_watchdog_notifications_across_a_reload() {
    let cluster = Cluster::prepare(Ups::One);
    let path = cluster.path("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let next = || {
        let mut text = [0; 256];
        let count = socket.recv(&mut text).unwrap();
        String::from_utf8_lossy(&text[..count]).trim().to_owned()
    };
    let log = cluster.path("W5.log");
    let journal = File::create(&log).and_then(|file| file.metadata()).unwrap();
    let journal = format!("JOURNAL_STREAM={}:{}", journal.dev(), journal.ino());
    let program = ["env", &format!("NOTIFY_SOCKET={}", path.display()), "WATCHDOG_USEC=90000", &journal, binary()];
    let node = Up::node(&program.map(str::to_owned), &cluster.topology(), "W5", log.clone());
    assert_eq!([next(), next(), next()], ["READY=1\nWATCHDOG=1", "WATCHDOG=1", "WATCHDOG=1"]);
    node.signal(Signal::USR1);
    while next() != "READY=1\nWATCHDOG=1" {}
    assert_eq!(next(), "WATCHDOG=1");
    node.signal(Signal::TERM);
    assert_eq!(node.wait(PATIENCE), Some(0));
    let log = fs::read_to_string(log).unwrap();
    // It is alone, and warns of that if it lives long enough.
    let has_priority = |line: &str| line.starts_with("<6> INFO ") || line.starts_with("<4> WARN ");
    assert!(log.starts_with("<6> INFO up ") && log.lines().all(has_priority), "the journal has the time: {log}");
}

#[test]
fn a_reload_during_a_restart_does_not_kill_the_process() {
    const PAUSE: Duration = Duration::from_millis(1);

    let cluster = Cluster::prepare(Ups::One);
    let path = cluster.path("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    let program = ["env", &format!("NOTIFY_SOCKET={}", path.display()), binary()];
    let node = Up::node(&program.map(str::to_owned), &cluster.topology(), "W5", cluster.path("W5.log"));
    let is_ready = |patience| {
        let mut text = [0; 256];
        socket.set_read_timeout(Some(patience)).unwrap();
        socket.recv(&mut text).is_ok() && text.starts_with(b"READY=1")
    };
    assert!(is_ready(PATIENCE));

    // The first signal asks for the restart, and the others arrive during each of its steps.
    let deadline = Instant::now() + PATIENCE;
    while !is_ready(PAUSE) {
        assert!(Instant::now() < deadline, "it has not restarted: {}", node.log_tail());
        node.signal(Signal::USR1);
    }
}
