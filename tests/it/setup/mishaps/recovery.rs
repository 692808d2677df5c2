//! How the alarm about a suspect store ends, and the ordinary days on which there is none.

use std::fs;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::site::{ACCEPT, Site, TWO_PASSES, copy};
use crate::federation::{until, user_at};
use crate::setup::backups::{files, picture, post_picture};
use crate::setup::{Machine, assert_fails};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::eventually;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn an_upgraded_site_deletes_what_it_has_released_and_strays_only_once_they_are_accepted() {
    let mut site = Site::found(1).await;
    let ann = user_at(site.gateway(), "ann");
    let mut posts = vec![post_picture(&ann, 50)];
    site.use_bucket().await;
    posts.extend((51..58).map(|width| post_picture(&ann, width)));
    posts.iter().for_each(|post| drop(ann.call("DELETE", &format!("{post}?delete_media=true"), "", &Value::Null)));
    site.first().gaggle("backup now").await.json();
    site.stop();
    // Earlier releases leave neither notes nor a mark.
    let notes = site.first().files("data/a/store", "").into_iter().filter(|name| name.starts_with("note-"));
    notes.for_each(|name| fs::remove_file(site.first().path("data/a/store").join(name)).unwrap());
    let put =
        |site: &Site, key: &str| site.bucket.lock().unwrap().objects.insert(format!("club/{key}"), "gaggle".into());
    put(&site, "probe").unwrap();
    (1..=5).for_each(|stray| drop(put(&site, &format!("{stray:064}/1"))));
    site.age_media();
    site.start();
    let counts = || (site.media().0.len(), site.media().1.len());
    until((5, 0), counts);
    assert_eq!(site.first().gaggle("backup now").await.json()["pruned"], 1);
    site.wait_healthy().await;

    put(&site, &format!("{:064}/1", 6));
    site.first().wait_for("status", ACCEPT).await;
    assert_fails(&site.first().gaggle("doctor").await, 8, ACCEPT);
    assert_fails(&site.first().gaggle("store accept").await, 2, "6 media files");
    assert_eq!(counts(), (6, 0));
    site.first().gaggle("store accept --yes").await.json();
    until((0, 0), counts);
    site.wait_healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn an_empty_host_serves_nobody_until_a_peer_has_filled_it_or_it_is_accepted() {
    let mut site = Site::found(2).await;
    site.use_bucket().await;
    let ann = user_at(site.gateway(), "ann");
    let posts = [50, 51, 52, 53, 54, 55].map(|width| post_picture(&ann, width));
    site.first().gaggle("backup now").await.json();
    site.stop();
    fs::remove_dir_all(site.first().path("data")).unwrap();
    site.ups.push(site.first().launch(&[]));
    site.first().wait_for("status", "a found no data").await;
    assert_eq!(site.readiness(), 503);
    assert_ne!(site.first().gaggle("login ann --timeout 2").await.status, Some(0));
    site.ups.push(site.machines[1].up());
    site.wait_healthy().await;
    assert!(!picture(&ann, &posts[0]).is_empty());

    // Two empty hosts do not fill each other.
    site.stop();
    site.folders().for_each(|folder| fs::remove_dir_all(folder).unwrap());
    site.launch(&[]);
    for sign in ["found no data", "6 media files", "was used by a store", "of the site's backups"] {
        site.first().wait_for("store accept", sign).await;
    }
    site.first().gaggle("store accept --yes").await.json();
    site.wait_healthy().await;
    App::register(vec![site.gateway()], "ann");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn an_empty_host_without_a_source_is_not_said_to_catch_up_while_its_gateway_is_down() {
    let mut site = Site::found(1).await;
    site.stop();
    let machine = site.first();
    fs::remove_dir_all(machine.path("data")).unwrap();
    let log = machine.home.path().join("up.log");
    let _worker = Up::node(&[binary().to_owned()], &machine.path("topology.toml"), "a-worker1", log);
    machine.wait_for("status", ACCEPT).await;
    machine.wait_for("status", r#""serving":"a-worker1""#).await;
    let status = machine.gaggle("status").await.out;
    assert!(status.contains(ACCEPT) && !status.contains("is catching up"), "{status}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn two_histories_keep_their_backups_and_a_restore_asks_which_one_is_meant() {
    let mut site = Site::found(1).await;
    let ann = user_at(site.gateway(), "ann");
    site.first().wait_for("events", "saved and verified").await;
    site.save("old");
    site.start();
    (0..20).for_each(|number| drop(ann.post(&format!("lost {number}"))));
    let original = site.first().gaggle("backup now").await.json();
    site.save("real");

    // The snapshot sees the destination only after its vector has overtaken the backup's.
    let aside = site.destination().with_extension("aside");
    site.load("old");
    fs::rename(site.destination(), &aside).and_then(|()| fs::write(site.destination(), "")).unwrap();
    site.start();
    (0..60).for_each(|number| drop(ann.post(&format!("new {number}"))));
    fs::remove_file(site.destination()).and_then(|()| fs::rename(aside, site.destination())).unwrap();
    assert_eq!(site.first().gaggle("backup now").await.json()["pruned"], 0);
    site.first().wait_for("status", ACCEPT).await;
    site.first().gaggle("store accept --yes").await.json();
    site.first().gaggle("backup now").await.json();
    site.wait_healthy().await;
    let manifests = |site: &Site| files(&site.destination(), ".manifest");
    assert_eq!(manifests(&site).len(), 2);
    site.stop();
    let from = site.destination().display().to_string();
    let id = original["id"].as_str().unwrap();
    Machine::new(1).cannot_restore(&site.ports, &from, 2, id).await;

    // For the original, today's only backup is now that of a copy.
    fs::remove_file(&manifests(&site)[0]).unwrap();
    site.load("real");
    site.start();
    site.first().wait_for("status", ACCEPT).await;
    until(2, || manifests(&site).len());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn the_mark_in_the_bucket_reveals_a_rollback_that_has_lost_one_picture() {
    let mut site = Site::found(1).await;
    site.use_bucket().await;
    let ann = user_at(site.gateway(), "ann");
    site.first().wait_for("events", "saved and verified").await;
    site.save("old");
    let mark = |site: &Site| site.bucket.lock().unwrap().objects["club/probe"].clone();
    site.start();
    site.wait_healthy().await;
    sleep(TWO_PASSES).await;
    let before = mark(&site);
    post_picture(&ann, 50);
    until(false, || mark(&site) == before);
    site.save("real");
    site.load("old");
    site.start();
    site.first().wait_for("status", "was used by a store with writes that this one lacks").await;
    site.load("real");
    site.start();
    site.wait_healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn a_fresh_copy_deletes_nothing_from_the_bucket_for_a_day() {
    let mut site = Site::found(1).await;
    site.use_bucket().await;
    let ann = user_at(site.gateway(), "ann");
    let post = post_picture(&ann, 50);
    site.save("real");
    site.age_media();
    copy(&site.first().home.path().join("real"), &site.first().path(""));
    site.start();
    ann.call("DELETE", &format!("{post}?delete_media=true"), "", &Value::Null);
    site.wait_healthy().await;
    let note = site.first().path("data/a/store/note-location");
    let (place, moved): (Value, u64) = serde_json::from_slice(&fs::read(&note).unwrap()).unwrap();
    let backdate = |minutes: u64| {
        let draft = note.with_file_name("draft");
        fs::write(&draft, json!([place, moved - minutes * 60_000_000]).to_string()).unwrap();
        fs::rename(draft, &note).unwrap();
    };
    backdate(1_430);
    sleep(TWO_PASSES).await;
    assert_eq!(site.media().0.len(), 1);
    backdate(1_440);
    until(0, || site.media().0.len());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn a_rollback_to_when_deletions_were_off_accepts_no_later_file() {
    let mut site = Site::found(1).await;
    site.use_bucket().await;
    site.first().gaggle("config set media.s3_delete false").await.json();
    until(true, || site.first().path("data/a/store/note-shared-bucket").exists());
    site.save("old");
    site.start();
    site.first().gaggle("config unset media.s3_delete --yes").await.json();
    let ann = user_at(site.gateway(), "ann");
    (50..56).for_each(|width| drop(post_picture(&ann, width)));
    site.stop();
    copy(&site.first().home.path().join("old/data"), &site.first().path("data"));
    site.start();
    site.first().wait_for("status", "6 media files that this store has never heard of").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hand_written_topology_starts_afresh_without_its_data_unless_a_restore_was_killed() {
    let mut site = Single::prepare();
    for _ in 0..2 {
        site.start().await;
        App::register(vec![site.gateway()], "ann");
        assert_eq!(site.gaggle(&["store", "accept", "--json"], b"").await.json()["accepted"], Value::Array(Vec::new()));
        site.stop();
        fs::remove_dir_all(site.path("data")).unwrap();
    }
    fs::create_dir_all(site.path("data/.restore-killed")).unwrap();
    let _up = Up::start(&[], &site.path("topology.toml"), &[], site.path("up.log"));
    eventually("the alarm", async || {
        let status = site.gaggle(&["status"], b"").await;
        if status.out.contains("did not finish") { Ok(()) } else { Err(status) }
    })
    .await;
}
