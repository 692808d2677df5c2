//! A host whose log holds another entry under a name that the others know: every host says so, and between whom.

use std::collections::BTreeSet;

use gaggle::limits;

use gaggle_testkit::processes::store::{fill, origin};
use gaggle_testkit::processes::{Cluster, HOSTS, Status, Ups};

/// Whole blocks of the log.
const BLOCKS: u64 = 3;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_that_differ_under_one_name_are_an_alarm_that_names_hosts_and_block() {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    for host in HOSTS {
        // One has something else in the second block.
        let is_other = |seq| host == "lenss4" && seq == limits::LOG_BLOCK_ENTRIES + 700;
        let text = |seq| if is_other(seq) { "other" } else { "same" }.to_owned();
        fill(&cluster, host, BLOCKS * limits::LOG_BLOCK_ENTRIES, text, None);
    }
    for host in HOSTS {
        cluster.start_host(host);
    }
    let found = |status: &Status| -> BTreeSet<String> {
        let alarms = status.alarms.iter().filter(|alarm| alarm.contains("different entries"));
        alarms.filter_map(|alarm| Some(alarm.split_once(": the hosts repair ")?.0.to_owned())).collect()
    };
    let alarm = |other| {
        let end = 2 * limits::LOG_BLOCK_ENTRIES;
        format!("{other} and lenss4 hold different entries of {} in the block that ends at {end}", origin())
    };
    let both: BTreeSet<String> = ["lenss1", "lenss3"].map(alarm).into();
    let status = cluster.wait("both pairs are named", |status| found(status) == both).await;
    assert!(status.degraded);
}
