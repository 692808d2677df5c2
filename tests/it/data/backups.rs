//! Backs up a host under load, and restores it after its disk is lost.

use std::path::Path;

use serde_json::Value;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::{Cluster, LOOK, Load, PATIENCE, Status, Ups};

const AUTHORS: usize = 8;
const HOST: &str = "lenss3";

/// Runs a restore that must fail with `status`, and returns its error message.
async fn refused(cluster: &Cluster, file: &str, host: &str, status: i32) -> String {
    let ended = cluster.gaggle(&["backup", "restore", file, "--host", host, "--json"]).await;
    assert_eq!(ended.status, Some(status), "{ended:?}");
    let error: Value = serde_json::from_str(&ended.err).unwrap();
    error["message"].as_str().unwrap().to_owned()
}

/// The names in a folder.
fn names(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).unwrap();
    let mut names: Vec<String> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_backup_made_under_load_is_restored_and_the_host_fetches_the_rest() {
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    let load = Load::start(&cluster, AUTHORS).await;
    load.wait_for_posts(10 * AUTHORS).await;
    cluster.gaggle(&["login", "yan", "--via", HOST, "--json"]).await.json();
    let several = cluster.gaggle(&["backup", "create", "file", "--json"]).await;
    assert_eq!(several.status, Some(2), "{several:?}");
    let made = cluster.gaggle(&["backup", "create", "file", "--host", HOST, "--json"]).await.json();
    assert_eq!((made["backup"].as_str(), made["host"].as_str()), (Some("created"), Some(HOST)));
    let verified = cluster.gaggle(&["backup", "verify", "file", "--json"]).await.json();
    assert_eq!((&verified["digest"], &verified["rows"]), (&made["digest"], &made["rows"]));
    let again = cluster.gaggle(&["backup", "create", "file", "--host", HOST]).await;
    assert_eq!(again.status, Some(1), "{again:?}");

    load.wait_for_posts(10 * AUTHORS).await;
    let origin = |name: &str| name.starts_with(&format!("{HOST}."));
    let former: String = made["vector"].as_object().unwrap().keys().find(|name| origin(name)).unwrap().clone();
    assert!(refused(&cluster, "file", HOST, 1).await.contains("processes of lenss3 are running"));
    let data = cluster.path("data/lenss3");
    let moved = cluster.path("moved");
    cluster.kill_host(HOST).await;
    cluster.wait("seen as down", |status| !status.host(HOST).up).await;
    // The killed processes may take a moment to exit.
    let deadline = Instant::now() + PATIENCE;
    while !refused(&cluster, "file", HOST, 1).await.contains("already has a store") {
        assert!(Instant::now() < deadline, "a process of {HOST} is still running");
        sleep(LOOK).await;
    }
    std::fs::rename(&data, &moved).unwrap();
    assert!(refused(&cluster, "file", "lenss4", 2).await.contains("is a backup of lenss/lenss3"));
    assert!(refused(&cluster, "file", "lenss9", 2).await.contains("no host lenss9"));
    assert!(!data.exists());
    let restored = cluster.gaggle(&["backup", "restore", "file", "--host", HOST, "--json"]).await.json();
    assert_eq!(restored["digest"], made["digest"]);
    assert_eq!(names(&data), ["events", "store"]);

    cluster.start_host(HOST);
    cluster.wait("back", |status| status.is_healthy()).await;
    load.wait_for_posts(10 * AUTHORS).await;
    // Check that no client saw an error, and that every host shows all posts in the same order.
    let (history, _people) = load.finish(&cluster).await;
    cluster.wait_converged(&history.vector()).await;
    // An incarnation appears in the vector only with its first entry. The load may never have returned to this host, so
    // write one.
    let login = cluster.gaggle(&["login", "zoe", "--via", HOST]).await;
    assert_eq!(login.status, Some(0), "{login:?}");
    let renewed = |name: &String| origin(name) && *name != former;
    cluster
        .wait("of a new incarnation", |status| {
            status.is_healthy() && status.is_converged() && status.host(HOST).vector.keys().any(renewed)
        })
        .await;
    assert!(refused(&cluster, "file", HOST, 1).await.contains("processes of lenss3 are running"));
}

/// A scheduled backup of an empty host would replace a good one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_host_that_waits_for_its_data_makes_no_backup() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    let mut made = Vec::new();
    // On a busy machine, another host may seem down for a moment.
    while made.len() < 3 && !cluster.path("new").exists() {
        cluster.wait("healthy", Status::is_healthy).await;
        made.push(cluster.gaggle(&["backup", "create", "new", "--host", HOST]).await);
    }
    assert!(cluster.path("new").exists(), "of a new, empty cluster: {made:?}");
    cluster.gaggle(&["login", "ann", "--json", "--via", "lenss4"]).await.json();
    for host in ["lenss1", "lenss4", HOST] {
        cluster.kill_host(host).await;
    }
    cluster.gaggle(&["backup", "create", "stopped", "--host", "lenss4", "--json"]).await.json();
    std::fs::rename(cluster.path("data/lenss3"), cluster.path("lost")).unwrap();
    cluster.start_host(HOST);
    cluster.wait("alone", |status| status.host(HOST).up && !status.host("lenss4").up).await;
    for copy in [&["backup", "create", "file", "--host", HOST][..], &["export"]] {
        let made = cluster.gaggle(copy).await;
        assert!(made.status == Some(1) && made.err.contains("may be missing data that other hosts"), "{made:?}");
    }
}
