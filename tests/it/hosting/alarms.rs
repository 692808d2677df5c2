//! Every host reports another host's problem within seconds, and the alarm clears when its cause does.

use std::fs;
use std::os::unix::fs::{FileExt, PermissionsExt};

use gaggle_client::Identity;
use rustix::process::Signal;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::{Cluster, HOSTS, LOOK, PATIENCE, Status, Ups, cli, clock, skip};

/// Waits until every host reports exactly one alarm, which starts with `prefix`.
async fn wait_everywhere(cluster: &Cluster, prefix: &str) {
    let begun = Instant::now();
    for host in HOSTS {
        loop {
            let ended = cluster.gaggle(&["status", "--json", "--via", host]).await;
            let status: Option<Status> = serde_json::from_str(&ended.out).ok();
            if let Some(status) = &status
                && let [alarm] = status.alarms.as_slice()
                && alarm.starts_with(prefix)
            {
                assert_eq!(ended.status, Some(8));
                break;
            }
            assert!(begun.elapsed() < PATIENCE, "{host} does not say {prefix:?}: {status:#?} {}", ended.err);
            sleep(LOOK).await;
        }
    }
    println!("{prefix:?} was reported everywhere after {:?}", begun.elapsed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn every_host_reports_the_problems_of_the_others() {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    let file = cluster.path("clock");
    let has_clock = clock::library().is_some();
    if has_clock {
        clock::set(&file, 0);
        cluster.wrap("lenss4", clock::wrapper(&file));
    }
    cluster.start_again().await;

    cluster.gaggle(&["drain", "W6", "--json"]).await.json();
    wait_everywhere(&cluster, "W6 of lenss3 is drained").await;
    cluster.kill_host("lenss3").await;
    cluster.start_host("lenss3");
    cluster.wait("healthy", Status::is_healthy).await;

    if has_clock {
        clock::set(&file, 86_400);
        wait_everywhere(&cluster, "the clock of lenss4 is 24h ahead").await;
        clock::set(&file, 0);
        cluster.wait("healthy", Status::is_healthy).await;
    } else {
        skip("no clock can be wrong, because libfaketime is not installed");
    }

    cluster.kill_host("lenss4").await;
    // Use a separate file, because the running processes would reload a change to theirs.
    let other = cluster.path("other.toml");
    fs::write(&other, cluster.lenss().replacen("public = true", "public = false", 1)).unwrap();
    cluster.start_host_with("lenss4", other);
    wait_everywhere(&cluster, "lenss4 uses a different topology file").await;
}

/// A dead battery can set a client's clock back by decades. Its request ids and codes must not look expired.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn a_client_whose_clock_is_behind_can_post_and_issue_codes() {
    if clock::library().is_none() {
        return skip("no clock can be wrong, because libfaketime is not installed");
    }
    let cluster = Cluster::start_small(Ups::One).await;
    let file = cluster.path("clock");
    clock::set(&file, -1_500_000_000);
    let run = async |arguments: &[&str], home: &str| {
        let mut command = cluster.command(&[arguments, &["--json"]].concat());
        command.env("GAGGLE_HOME", cluster.path(home));
        if home == "home" {
            let words = clock::wrapper(&file);
            command.envs(words.iter().filter_map(|word| word.split_once('=')));
        }
        cli::run(&mut command, "").await.json()
    };
    run(&["login", "ann"], "home").await;
    run(&["post", "What time is it?"], "home").await;
    let code = run(&["device", "add"], "home").await["code"].as_str().unwrap().to_owned();
    assert_eq!(run(&["login", "ann", "--code", &code], "laptop").await["name"], "ann");
    let invite = run(&["invite"], "home").await["invite"].as_str().unwrap().to_owned();
    assert_eq!(run(&["login", "bob", "--invite", &invite], "phone").await["name"], "bob");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn doctor_finds_bad_keys_and_a_damaged_journal() {
    let cluster = Cluster::start(Ups::One).await;
    let find = async || {
        let ended = cluster.gaggle(&["doctor", "--json"]).await;
        let findings = ended.out.lines().map(|line| serde_json::from_str(line).unwrap());
        let findings: Vec<serde_json::Value> = findings.collect();
        assert_eq!(ended.status, Some(if findings.iter().all(|one| one["ok"] == true) { 0 } else { 8 }), "{ended:?}");
        // Ignore findings about the disk, the buffers and the load, which depend on the test machine.
        let ours = ["keys", "ports", "data", "network"];
        let failed =
            findings.into_iter().filter(|one| one["ok"] == false && ours.contains(&one["check"].as_str().unwrap()));
        failed.map(|one| one["message"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(find().await, [""; 0]);

    // A machine that was replaced has a new key, and the others still have the old one.
    let replaced = cluster.path("replaced");
    fs::create_dir_all(replaced.join("certs/private")).unwrap();
    fs::copy(cluster.topology(), replaced.join("t.toml")).unwrap();
    for file in fs::read_dir(cluster.path("certs")).unwrap().map(Result::unwrap).filter(|file| file.path().is_file()) {
        fs::copy(file.path(), replaced.join("certs").join(file.file_name())).unwrap();
    }
    let new = Identity::load_or_make(&replaced.join("certs/private/W9.key")).unwrap();
    fs::write(replaced.join("certs/W9.pub"), new.public_key().to_string()).unwrap();
    let ended = cluster.gaggle(&["doctor", "--json", "--topology", replaced.join("t.toml").to_str().unwrap()]).await;
    assert!(ended.out.contains("does not match the key presented by W9 at"), "{}", ended.out);
    assert!(ended.out.contains("lenss1 does not have this machine's current public keys"), "{}", ended.out);

    let key = cluster.path("certs/private/W5.key");
    fs::rename(&key, cluster.path("aside")).unwrap();
    let found = find().await;
    assert!(found.len() == 1 && found[0].contains("W5.key is missing"), "{found:?}");
    fs::rename(cluster.path("aside"), &key).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o644)).unwrap();
    fs::remove_file(cluster.path("certs/W6.pub")).unwrap();
    let status = cluster.gaggle(&["status"]).await;
    assert!(status.status == Some(8) && status.out.contains("is missing W6.pub"), "{status:?}");
    let found = find().await;
    assert!(found.len() == 2 && found[0].contains("W5.key") && found[1].contains("W6.pub is missing"), "{found:?}");
    // Stop the host, so that it cannot repair the damage before `doctor` runs.
    cluster.pids_of("lenss3").await.into_iter().for_each(|pid| signal(pid, Signal::STOP));
    let journal = fs::File::options().write(true).open(cluster.path("data/lenss3/store/journal")).unwrap();
    journal.write_all_at(&[0xaa; 100], 0).unwrap();
    let found = find().await;
    assert!(found.iter().any(|message| message.starts_with("lenss3: ") && message.contains("is damaged")), "{found:?}");
}

/// The bytes that precede the text in the row of the "needle" post.
const BEFORE_NEEDLE: &[u8] = b"in-the-hay\x00\x06";

/// Posts "needle", and then more than the journal holds, so that it is in the tables of every host.
async fn post_needle_in_hay(cluster: &Cluster) -> Status {
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["post", "needle", "--id", "in-the-hay", "--json"]).await.json();
    let hay = format!("{}\n", "x".repeat(950)).repeat(200);
    assert_eq!(cli::run(&mut cluster.command(&["post"]), &hay).await.status, Some(0));
    cluster.wait("converged", |status| status.is_healthy() && status.is_converged()).await
}

/// Corrupts each "needle" in the data file of lenss3, free pages included, if `is_chosen` accepts the preceding bytes.
fn damage_needle(cluster: &Cluster, is_chosen: impl Fn(&[u8]) -> bool) {
    let path = cluster.path("data/lenss3/store/data.mdb");
    let bytes = fs::read(&path).unwrap();
    let file = fs::File::options().write(true).open(&path).unwrap();
    let is_place = |at: &usize| bytes[*at..].starts_with(b"needle") && is_chosen(&bytes[..*at]);
    let places: Vec<usize> = (0..bytes.len()).filter(is_place).collect();
    assert!(!places.is_empty(), "the post is not where it was");
    for at in places {
        file.write_all_at(b"N", u64::try_from(at).unwrap()).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_host_with_an_unrepairable_row_keeps_running_and_raises_an_alarm() {
    let cluster = Cluster::start(Ups::One).await;
    let before = post_needle_in_hay(&cluster).await;
    // Prevent a repair: the host has already set aside the maximum number of damaged stores.
    (1..=3).for_each(|number| fs::create_dir(cluster.path(&format!("data/lenss3/damaged-{number}"))).unwrap());
    // Damage the post's row, but not its log entry.
    damage_needle(&cluster, |before| before.ends_with(BEFORE_NEEDLE));
    let all = ["timeline", "--user", "ann", "-n", "1000"];
    let refused = cluster.gaggle(&[&all[..], &["--via", "lenss3", "--timeout", "2"]].concat()).await;
    assert!(refused.status == Some(6) && refused.err.contains("damaged row in Posts"), "{refused:?}");
    wait_everywhere(&cluster, "the data of lenss3 is damaged").await;
    let timeline = cluster.gaggle(&all).await;
    assert!(timeline.status == Some(0) && timeline.out.contains("needle"), "another host has it: {timeline:?}");
    let pids = |status: &Status| status.processes().map(|process| process.pid).collect::<Vec<_>>();
    assert_eq!(pids(&cluster.status().await.unwrap()), pids(&before), "no process crashed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_host_is_filled_from_one_whose_log_is_damaged() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    post_needle_in_hay(&cluster).await;
    cluster.kill_host("lenss4").await;
    cluster.kill_host("lenss1").await;
    // Damage the post's log entry, but not its row.
    damage_needle(&cluster, |before| !before.ends_with(BEFORE_NEEDLE));
    fs::remove_dir_all(cluster.path("data/lenss4")).unwrap();
    cluster
        .wait("reporting the damage", |status| status.alarms.iter().any(|alarm| alarm.contains("lenss3 is damaged")))
        .await;
    cluster.start_host("lenss4");
    // The host responds once it has caught up with ann's session token.
    let timeline = ["timeline", "--user", "ann", "-n", "1000", "--via", "lenss4", "--timeout", "25"];
    let timeline = cluster.gaggle(&timeline).await;
    assert!(timeline.out.contains("needle"), "{timeline:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn the_doctor_says_once_why_a_host_is_down() {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    fs::create_dir_all(cluster.path("certs")).unwrap();
    let report = cluster.gaggle(&["doctor"]).await.out;
    assert!(report.contains("has never run here") && !report.contains(".pub"), "{report}");
    cluster.start_again().await;
    let frozen = cluster.pids_of("lenss3").await;
    cluster.kill_host("lenss4").await;
    frozen.iter().for_each(|pid| signal(*pid, Signal::STOP));
    cluster.wait("two hosts are down", |status| !status.host("lenss3").up && !status.host("lenss4").up).await;
    let report = cluster.gaggle(&["doctor"]).await.out;
    frozen.iter().for_each(|pid| signal(*pid, Signal::CONT));
    assert!(report.contains("W5, W6, W7 of lenss3") && report.contains("no process of lenss4 is running"), "{report}");
    for wrong in ["gaggle doctor", "is down or unreachable", "every process"] {
        assert!(!report.contains(wrong), "{wrong}: {report}");
    }
}
