//! What is wrong with a host is told by every host, within seconds, and ends with its cause.

use std::fs;
use std::os::unix::fs::{FileExt, PermissionsExt};

use gaggle_client::Identity;
use rustix::process::Signal;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::{Cluster, HOSTS, LOOK, PATIENCE, Status, Ups, cli, clock, skip};

/// Waits until each host says this when it is asked, and nothing else.
async fn wait_everywhere(cluster: &Cluster, begins: &str) {
    let begun = Instant::now();
    for host in HOSTS {
        loop {
            let ended = cluster.gaggle(&["status", "--json", "--via", host]).await;
            let status: Option<Status> = serde_json::from_str(&ended.out).ok();
            if let Some(status) = &status
                && let [alarm] = status.alarms.as_slice()
                && alarm.starts_with(begins)
            {
                assert_eq!(ended.status, Some(8));
                break;
            }
            assert!(begun.elapsed() < PATIENCE, "{host} does not say {begins:?}: {status:#?} {}", ended.err);
            sleep(LOOK).await;
        }
    }
    println!("{begins:?} was told everywhere after {:?}", begun.elapsed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn every_host_tells_what_is_wrong_with_another_one() {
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
    // A file of its own: running processes would take over what changes in theirs.
    let other = cluster.path("other.toml");
    fs::write(&other, cluster.lenss().replacen("public = true", "public = false", 1)).unwrap();
    cluster.start_host_with("lenss4", other);
    wait_everywhere(&cluster, "lenss4 uses a different topology file").await;
}

/// After a dead battery a clock may stand decades back, and then nobody could write there, nor let anybody in.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn where_the_clock_is_behind_people_write_and_let_others_in() {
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
async fn the_doctor_finds_what_is_wrong_here() {
    let cluster = Cluster::start(Ups::One).await;
    let find = async || {
        let ended = cluster.gaggle(&["doctor", "--json"]).await;
        let findings = ended.out.lines().map(|line| serde_json::from_str(line).unwrap());
        let findings: Vec<serde_json::Value> = findings.collect();
        assert_eq!(ended.status, Some(if findings.iter().all(|one| one["ok"] == true) { 0 } else { 8 }), "{ended:?}");
        // The disk, the buffers and the load are this machine's.
        let ours = ["keys", "ports", "data", "network"];
        let ill =
            findings.into_iter().filter(|one| one["ok"] == false && ours.contains(&one["check"].as_str().unwrap()));
        ill.map(|one| one["message"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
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
    // Stopped, the host cannot repair it first.
    cluster.pids_of("lenss3").await.into_iter().for_each(|pid| signal(pid, Signal::STOP));
    let journal = fs::File::options().write(true).open(cluster.path("data/lenss3/store/journal")).unwrap();
    journal.write_all_at(&[0xaa; 100], 0).unwrap();
    let found = find().await;
    assert!(found.iter().any(|message| message.starts_with("lenss3: ") && message.contains("is damaged")), "{found:?}");
}

/// What stands before the text in the row of that post.
const BEFORE_NEEDLE: &[u8] = b"in-the-hay\x00\x06";

/// Posts "needle", and then more than the journal holds, so that it is in the tables of every host.
async fn post_needle_in_hay(cluster: &Cluster) -> Status {
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["post", "needle", "--id", "in-the-hay", "--json"]).await.json();
    let hay = format!("{}\n", "x".repeat(950)).repeat(200);
    assert_eq!(cli::run(&mut cluster.command(&["post"]), &hay).await.status, Some(0));
    cluster.wait("converged", |status| status.is_healthy() && status.is_converged()).await
}

/// Changes a letter of it on the disk of lenss3, also in free pages, wherever the bytes before it are chosen.
fn damage_needle(cluster: &Cluster, is_chosen: impl Fn(&[u8]) -> bool) {
    let path = cluster.path("data/lenss3/store/data.mdb");
    let (bytes, file) = (fs::read(&path).unwrap(), fs::File::options().write(true).open(&path).unwrap());
    let is_place = |at: &usize| bytes[*at..].starts_with(b"needle") && is_chosen(&bytes[..*at]);
    let places: Vec<usize> = (0..bytes.len()).filter(is_place).collect();
    assert!(!places.is_empty(), "the post is not where it was");
    for at in places {
        file.write_all_at(b"N", u64::try_from(at).unwrap()).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_host_that_cannot_replace_a_damaged_row_goes_on_and_every_host_tells_of_it() {
    let cluster = Cluster::start(Ups::One).await;
    let before = post_needle_in_hay(&cluster).await;
    // It has already set aside as many stores as it may.
    (1..=3).for_each(|number| fs::create_dir(cluster.path(&format!("data/lenss3/damaged-{number}"))).unwrap());
    // The row of the post, but not its entry in the log.
    damage_needle(&cluster, |before| before.ends_with(BEFORE_NEEDLE));
    let all = ["timeline", "--user", "ann", "-n", "1000"];
    let refused = cluster.gaggle(&[&all[..], &["--via", "lenss3", "--timeout", "2"]].concat()).await;
    assert!(refused.status == Some(6) && refused.err.contains("damaged row in Posts"), "{refused:?}");
    wait_everywhere(&cluster, "the data of lenss3 is damaged").await;
    let timeline = cluster.gaggle(&all).await;
    assert!(timeline.status == Some(0) && timeline.out.contains("needle"), "another host has it: {timeline:?}");
    let pids = |status: &Status| status.processes().map(|process| process.pid).collect::<Vec<_>>();
    assert_eq!(pids(&cluster.status().await.unwrap()), pids(&before), "nobody died of it");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_host_is_filled_from_one_whose_log_is_damaged() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    post_needle_in_hay(&cluster).await;
    cluster.kill_host("lenss4").await;
    cluster.kill_host("lenss1").await;
    // The entry of the post, but not its row.
    damage_needle(&cluster, |before| !before.ends_with(BEFORE_NEEDLE));
    fs::remove_dir_all(cluster.path("data/lenss4")).unwrap();
    cluster.wait("told", |status| status.alarms.iter().any(|alarm| alarm.contains("lenss3 is damaged"))).await;
    cluster.start_host("lenss4");
    // It answers when it has all that ann has seen.
    let timeline = ["timeline", "--user", "ann", "-n", "1000", "--via", "lenss4", "--timeout", "25"];
    let timeline = cluster.gaggle(&timeline).await;
    assert!(timeline.out.contains("needle"), "{timeline:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn the_doctor_says_once_why_a_host_is_down() {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    fs::create_dir_all(cluster.path("certs")).unwrap();
    let told = cluster.gaggle(&["doctor"]).await.out;
    assert!(told.contains("has never run here") && !told.contains(".pub"), "{told}");
    cluster.start_again().await;
    let frozen = cluster.pids_of("lenss3").await;
    cluster.kill_host("lenss4").await;
    frozen.iter().for_each(|pid| signal(*pid, Signal::STOP));
    cluster.wait("two hosts are down", |status| !status.host("lenss3").up && !status.host("lenss4").up).await;
    let told = cluster.gaggle(&["doctor"]).await.out;
    frozen.iter().for_each(|pid| signal(*pid, Signal::CONT));
    assert!(told.contains("W5, W6, W7 of lenss3") && told.contains("no process of lenss4 is running"), "{told}");
    for wrong in ["gaggle doctor", "is down or unreachable", "every process"] {
        assert!(!told.contains(wrong), "{wrong}: {told}");
    }
}
