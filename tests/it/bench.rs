//! Runs `gaggle bench` on a temporary cluster, and checks that every acknowledged post is stored and that no files or
//! processes remain. Speed is not asserted.

use serde_json::Value;
use tempfile::TempDir;

use crate::faults::drill::{command, left_in, running_in};
use gaggle_testkit::processes::cli;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: writes much data"]
async fn users_who_share_connections_are_all_served() {
    let folder = TempDir::with_prefix("gaggle-it-").unwrap();
    let few = ["--clients", "4", "--connections", "2", "--people", "30", "--seconds", "0.5"];
    for (workload, more) in [("retwis", &[][..]), ("live", &["--rate", "50"])] {
        let ended = cli::run(&mut command(folder.path(), "bench", &[&[workload], &few[..], more].concat()), "").await;
        assert_eq!(ended.status, Some(0), "{ended:?}");
        let lines: Vec<Value> = ended.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let all = &lines[0];
        assert_eq!((&all["workload"], &all["clients"], &all["errors"]), (&workload.into(), &4.into(), &0.into()));
        assert!(all["ops_per_s"].as_f64() > Some(0.0), "{ended:?}");
        assert_eq!(all["posts"]["acknowledged"], all["posts"]["stored"], "{ended:?}");
        assert_eq!((left_in(folder.path()), running_in(folder.path())), (vec![], vec![]));
    }
}
