//! The twin of the mishaps: after an ordinary move, the site is healthy unaided, and its deleted pictures go.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use tokio::time::sleep;

use super::site::{Site, TWO_PASSES};
use crate::federation::{until, user_at};
use crate::setup::assert_fails;
use crate::setup::backups::{picture, post_picture};
use Move::*;
use gaggle_testkit::http::uploads::download;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, PATIENCE, clock, skip};

/// A plain delete keeps the pictures for a redraft, so the next day's backups still have them.
const FOR_REDRAFT: &str = "";
const WITH_MEDIA: &str = "?delete_media=true";

/// Each move, the number of posts that were deleted before it, and how. Six unknown files would be an alarm.
const MOVES: [(Move, u32, &str); 6] = [
    (InitRestore, 6, FOR_REDRAFT),
    (BackupRestore, 6, FOR_REDRAFT),
    (MediaToBucket, 6, WITH_MEDIA),
    (MediaToBucket, 1, WITH_MEDIA),
    (PlainCopy, 6, WITH_MEDIA),
    (NewAddress, 6, WITH_MEDIA),
];

#[derive(Debug, Clone, Copy)]
enum Move {
    InitRestore,
    BackupRestore,
    MediaToBucket,
    /// `cp -r`, which dates every file at the time of the copy.
    PlainCopy,
    /// Such a copy, to a machine with another address.
    NewAddress,
}

impl Move {
    /// Moves a stopped site, and starts it.
    async fn perform(self, site: &mut Site) {
        let data = site.first().path("data");
        match self {
            InitRestore => {
                fs::remove_dir_all(site.first().path("")).unwrap();
                site.first().restore(&site.ports, site.destination().to_str().unwrap()).await.json();
            }
            BackupRestore => {
                fs::remove_dir_all(data).unwrap();
                site.first().gaggle("backup restore last.backup --host a").await.json();
            }
            MediaToBucket => {
                site.set_bucket(" --offline").await;
                site.first().gaggle("media move").await.json();
            }
            PlainCopy => copy_in_place(&data),
            NewAddress => {
                copy_in_place(&data);
                site.first().gaggle("host set-address a 127.0.0.9 --timeout 1").await.json();
                site.machines[0].address = "127.0.0.9".to_owned();
            }
        }
        // A site believes that 30 hours have passed only after it has run for a day. This stands for that day.
        let now = jiff::Timestamp::now().as_microsecond().to_string();
        fs::write(site.first().path("data/a/store/note-measured-time"), now).unwrap();
        site.start();
    }
}

fn copy_in_place(folder: &Path) {
    let old = folder.with_extension("old");
    fs::rename(folder, &old).unwrap();
    assert!(Command::new("cp").arg("-r").args([&old, folder]).status().unwrap().success());
}

/// Posts, deletes and backs up 30 hours ago, and stops the site. Returns Ann, and the one post that she has kept.
async fn live(site: &mut Site, deleted: u32, how: &str) -> (App, String) {
    let home = site.first().home.path().to_owned();
    clock::set(&home.join("clock"), -30 * 3_600);
    let wrapper = clock::wrapper(&home.join("clock"));
    site.launch(&wrapper);
    site.ups[0].wait_ready(PATIENCE);
    let ann = user_at(site.gateway(), "ann");
    let kept = post_picture(&ann, 50);
    for width in 51..51 + deleted {
        ann.call("DELETE", &(post_picture(&ann, width) + how), "", &Value::Null);
    }
    for command in ["backup now", "backup create last.backup"] {
        site.first().gaggle_under(&wrapper, command).await.json();
    }
    site.stop();
    (ann, kept)
}

async fn check((kind, deleted, how): (Move, u32, &str)) {
    let mut site = Site::prepare(1).await;
    let (ann, kept) = live(&mut site, deleted, how).await;
    kind.perform(&mut site).await;
    sleep(TWO_PASSES).await;
    assert_eq!(site.suspicions().await, [Value::Null; 0], "{kind:?}");
    let count = || site.media().0.len() + site.media().1.len();
    assert_eq!(count(), 1 + deleted as usize, "{kind:?}");
    // Their grace period ends, and they are still much newer than their posts.
    site.date_media(jiff::Timestamp::now().as_duration().unsigned_abs() - Duration::from_hours(2));
    until(1, count);
    site.wait_healthy().await;
    let post = App::at(vec![site.gateway()], &ann.token).get(&kept);
    let url = text(&post["media_attachments"][0]["url"]).replace("127.0.0.1", &site.first().address);
    assert!(!download(&url.into()).is_empty(), "{kind:?}");
}

#[test]
#[ignore = "needs faketime"]
fn an_ordinary_move_raises_no_alarm_and_deleted_pictures_go() {
    if clock::library().is_none() {
        return skip("libfaketime is missing");
    }
    let runtime = &tokio::runtime::Runtime::new().unwrap();
    // The sites mostly wait for timers.
    std::thread::scope(|threads| {
        for row in MOVES {
            threads.spawn(move || runtime.block_on(check(row)));
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs faketime"]
async fn an_old_store_keeps_a_deleted_picture_that_was_posted_again_later() {
    if clock::library().is_none() {
        return skip("libfaketime is missing");
    }
    let mut site = Site::prepare(1).await;
    let (ann, _) = live(&mut site, 1, WITH_MEDIA).await;
    site.save("old");
    site.start();
    post_picture(&ann, 51);
    site.stop();
    fs::remove_dir_all(site.destination()).unwrap();
    super::site::copy(&site.first().home.path().join("old/data/a/store"), &site.first().path("data/a/store"));
    site.age_media();
    site.start();
    site.wait_healthy().await;
    sleep(TWO_PASSES).await;
    assert_eq!(site.media().1.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn after_a_restore_the_timer_keeps_the_old_files_and_saves_the_new_writes() {
    let mut site = Site::found(1).await;
    let ann = user_at(site.gateway(), "ann");
    site.first().wait_for("events", "saved and verified").await;
    for day in ["Sat", "Thu", "Fri"] {
        (0..10).for_each(|number| drop(ann.post(&format!("{day} {number}"))));
        site.first().gaggle(&format!("backup create {day}.backup")).await.json();
    }
    site.stop();
    fs::remove_dir_all(site.first().path("data")).unwrap();
    site.first().gaggle("backup restore Thu.backup --host a").await.json();
    site.start();
    site.first().gaggle("store accept --yes").await.json();

    let home = site.first().home.path();
    let timer = "backup create Sat.backup.new --supersedes Sat.backup";
    let beside = home.join("Sat.suspect-1.backup");
    for text in ["this Saturday", "next Saturday"] {
        ann.post(text);
        assert_fails(&site.first().gaggle(timer).await, 1, "Sat.backup stays");
        assert!(String::from_utf8_lossy(&fs::read(&beside).unwrap()).contains(text));
    }
    fs::remove_file(home.join("Sat.backup")).unwrap();
    site.first().gaggle("backup create Sat.backup --supersedes Sat.backup").await.json();
    site.first().gaggle("backup verify Sat.suspect-1.backup").await.json();
    site.first().gaggle("store accept --yes").await.json();
    site.first().gaggle(timer).await.json();
    assert!(!beside.exists() && home.join("Fri.backup").exists());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn a_host_with_the_last_copy_of_a_picture_is_not_removed() {
    let mut site = Site::found(2).await;
    let ann = user_at(site.gateway(), "ann");
    let post = post_picture(&ann, 50);
    site.stop();
    // As after a clone, the first host has the rows but not the file. The lock keeps it from repairing that.
    fs::remove_file(&site.media().1[0]).unwrap();
    let maintainer = fs::File::create(site.first().path("data/a/media/maintainer")).unwrap();
    maintainer.lock().unwrap();
    site.start();
    site.wait_healthy().await;
    assert_fails(&site.first().gaggle("host remove b").await, 1, "only b has");
    site.ups.pop();
    assert_fails(&site.first().gaggle("host remove b").await, 1, "only b may have");

    site.ups.push(site.machines[1].up());
    drop(maintainer);
    until(2, || site.media().1.len());
    site.first().gaggle("host remove b").await.json();
    site.first().wait_healthy(&["a"]).await;
    assert!(!picture(&ann, &post).is_empty());
}
