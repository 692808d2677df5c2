//! The topology file changes while people post: every process notices, and nobody restarts anything.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;

use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::load::Posting;
use gaggle_testkit::processes::{Cluster, HOSTS, LOOK, PATIENCE, Status, Ups, User, cli};

/// When each process of a host was last started.
fn starts(cluster: &Cluster, host: &str) -> BTreeMap<String, (i64, i64)> {
    let files = std::fs::read_dir(cluster.path(&format!("data/{host}/run"))).unwrap().map(Result::unwrap);
    let files = files.filter(|file| file.file_name() != "turn" && file.path().extension().is_none());
    let start = |file: std::fs::DirEntry| {
        let written = file.metadata().unwrap();
        (file.file_name().into_string().unwrap(), (written.mtime(), written.mtime_nsec()))
    };
    files.map(start).collect()
}

/// Writes the topology, and waits until each process of these hosts has started again by itself.
async fn change(cluster: &Cluster, text: &str, hosts: &[&str]) -> Status {
    let before: Vec<_> = hosts.iter().map(|host| starts(cluster, host)).collect();
    // At once: a host that starts just now would refuse an empty file.
    let new = cluster.path("new.toml");
    std::fs::write(&new, text).unwrap();
    std::fs::rename(new, cluster.topology()).unwrap();
    let deadline = Instant::now() + PATIENCE;
    for (host, before) in hosts.iter().zip(before) {
        while starts(cluster, host).iter().any(|(id, start)| before.get(id) == Some(start)) {
            assert!(Instant::now() < deadline, "{host} did not notice: {before:?}, {:?}", starts(cluster, host));
            sleep(LOOK).await;
        }
    }
    cluster.wait("healthy", Status::is_healthy).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_host_is_added_moved_and_removed_and_nobody_sees_an_error() {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    let all = cluster.lenss();
    let without = all[..all.rfind("[[host]]").unwrap()].to_owned();
    std::fs::write(cluster.topology(), &without).unwrap();
    let [first, second, third] = HOSTS;
    cluster.start_host(first);
    cluster.start_host(second);
    cluster.wait("healthy", Status::is_healthy).await;
    let pids = cluster.pids_of(first).await;
    let mut people = Vec::new();
    for number in 0..4 {
        people.push(User::login(&cluster, &format!("poster-{number}")).await);
    }
    let posting = Posting::start(people);
    posting.wait_for_posts(20).await;

    // Nothing changes with a file that cannot be used.
    std::fs::write(cluster.topology(), "cluster = ").unwrap();
    posting.wait_for_posts(20).await;

    std::fs::write(cluster.topology(), &all).unwrap();
    cluster.start_host(third);
    let status = change(&cluster, &all, &[first, second]).await;
    assert_eq!(status.hosts.len(), 3);
    posting.wait_for_posts(20).await;

    // W6 and the relay of its host, W7.
    let moved = all.replace(&cluster.addr(6), &cluster.addr(14)).replace(&cluster.addr(7), &cluster.addr(15));
    let status = change(&cluster, &moved, &HOSTS).await;
    assert!(status.processes().all(|process| process.up));
    posting.wait_for_posts(20).await;

    cluster.stop_host(third);
    posting.wait_for_posts(20).await;
    let moved_without = moved[..moved.rfind("[[host]]").unwrap()].to_owned();
    let status = change(&cluster, &moved_without, &[first, second]).await;
    assert_eq!(status.hosts.len(), 2);
    assert_eq!(cluster.pids_of(first).await, pids, "no process was started by anybody else");
    posting.wait_for_posts(20).await;
    let (history, _) = posting.stop().await;
    cluster.wait_converged(&history.vector()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn one_command_restarts_all_processes_of_a_machine_and_nobody_sees_an_error() {
    let cluster = Cluster::start(Ups::One).await;
    let posting = Posting::start(vec![User::login(&cluster, "ann").await]);
    posting.wait_for_posts(5).await;
    let before = HOSTS.map(|host| starts(&cluster, host));
    // As after a link was turned to a new version.
    let newer = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    std::fs::hard_link(env!("CARGO_BIN_EXE_gaggle"), newer.path().join("gaggle")).unwrap();
    let mut restart = tokio::process::Command::new(newer.path().join("gaggle"));
    let ended =
        cli::run(restart.arg("restart").arg("--topology").arg(cluster.topology()).env("GAGGLE_HOME", newer.path()), "")
            .await;
    assert_eq!((ended.status, ended.out.lines().count()), (Some(0), 10), "{ended:?}");
    assert!(ended.err.contains("not this binary"), "{ended:?}");
    for (host, before) in HOSTS.iter().zip(before) {
        assert!(starts(&cluster, host).iter().all(|(id, start)| before[id] != *start), "{host}");
    }
    cluster.wait("healthy", Status::is_healthy).await;
    posting.wait_for_posts(5).await;
    posting.stop().await;
}

/// All processes of a host, and of the cluster, would end in the same way.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn processes_go_on_if_their_successors_could_not_start() {
    let cluster = Cluster::start(Ups::One).await;
    let pids = cluster.pids_of("lenss1").await;
    let refused = async |id: &str, why: &str| {
        let ended = cluster.gaggle(&["restart"]).await;
        let named = ended.err.contains(&format!("{id} was not restarted")) && ended.err.contains(why);
        assert!(ended.status == Some(1) && named, "{ended:?}");
    };
    let key = cluster.path("certs/private/M1.key");
    let good = std::fs::read(&key).unwrap();
    std::fs::write(&key, "no key").unwrap();
    refused("M1", "M1.key").await;
    std::fs::write(&key, good).unwrap();

    // Its gateway would close.
    let lenss = cluster.lenss();
    let web = "[web]\ncert = \"gone.pem\"\nkey = \"gone.key\"\n\n[people]";
    std::fs::write(cluster.topology(), lenss.replacen("[people]", web, 1)).unwrap();
    refused("M1", "gone.pem").await;
    std::fs::write(cluster.topology(), lenss).unwrap();
    assert_eq!(cluster.pids_of("lenss1").await, pids);

    // Nothing foresees that it cannot write its pid file.
    let blocked = cluster.path("data/lenss1/run/M1.new");
    std::fs::create_dir(&blocked).unwrap();
    refused("M1", "it exited").await;
    refused("M2", "M1 has not come up").await;
    std::fs::remove_dir(blocked).unwrap();
    assert_eq!(cluster.pids_of("lenss1").await[1..], pids[1..]);
}

/// Its data folder has its name. Under another one it would begin empty, and be healthy.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn renamed_hosts_are_an_alarm_and_do_not_start() {
    let mut cluster = Cluster::start(Ups::One).await;
    let renamed = cluster.lenss().replace("name = \"lenss", "name = \"new");
    // Ids often begin with the name of their host.
    std::fs::write(
        cluster.topology(),
        cluster.lenss().replace("lenss3", "new3").replace("W5", "N5").replace("W6", "N6").replace("W7", "N7"),
    )
    .unwrap();
    let status = cluster.gaggle(&["status"]).await;
    assert!(status.out.contains("renames lenss3"), "{status:?}");
    std::fs::write(cluster.topology(), renamed).unwrap();
    let status = cluster.gaggle(&["status"]).await;
    assert!(status.status == Some(8) && status.out.contains("renames lenss1"), "{status:?}");
    let doctor = cluster.gaggle(&["doctor"]).await;
    assert!(doctor.out.contains("renames lenss1"), "{doctor:?}");
    cluster.stop();
    let up = cluster.gaggle(&["up"]).await;
    assert!(up.status == Some(1) && up.err.matches("no host for the data").count() == 1, "{up:?}");
}
