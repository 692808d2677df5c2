//! Acknowledged files survive dead hosts, lost disks and damage, and go when every host has passed their delete.

use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};

use gaggle_testkit::http::uploads::{add_emoji, download, fetch, get_when, send_form, upload};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster, HOSTS, LOOK, PATIENCE, Status, Ups};
use gaggle_testkit::samples::media as samples;

/// The host of all gateways.
const GATEWAYS: &str = "lenss1";

/// A post with one picture.
pub(super) struct Posted {
    pub(super) id: String,
    pub(super) url: Value,
    pub(super) content: Vec<u8>,
}

impl Posted {
    /// Uploads and posts a picture that differs from those with other numbers.
    pub(super) fn new(app: &App, number: u32) -> Self {
        Self::with(app, number, &samples::jpeg((64 + number, 32), 1, None))
    }

    pub(super) fn with(app: &App, number: u32, file: &[u8]) -> Self {
        let media = upload(app, file);
        let body = json!({"status": "a picture", "media_ids": [media["id"]]});
        let post = app.call("POST", "/api/v1/statuses", &format!("picture-{number}"), &body);
        let url = post["media_attachments"][0]["url"].clone();
        Self { id: text(&post["id"]), content: download(&url), url }
    }

    fn path(&self, cluster: &Cluster, host: &str) -> PathBuf {
        let hash = blake3::hash(&self.content).to_hex();
        cluster.path(&format!("data/{host}/media/{}/{hash}", &hash[..2]))
    }

    /// The URL at a gateway that does not have the file in memory.
    fn uncached(&self, app: &App) -> Value {
        text(&self.url).replace(&app.gateways[0].to_string(), &app.gateways[1].to_string()).into()
    }

    /// The number of hosts that have an intact copy.
    pub(super) fn copies(&self, cluster: &Cluster) -> usize {
        HOSTS.iter().filter(|host| fs::read(self.path(cluster, host)).is_ok_and(|bytes| bytes == self.content)).count()
    }
}

pub(super) async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !is_so().await {
        assert!(Instant::now() < deadline, "still not {what}");
        sleep(LOOK).await;
    }
}

/// Starts a cluster that scrubs all the time, and registers an account once it accepts uploads.
pub(super) async fn start() -> (Cluster, App) {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    fs::write(cluster.topology(), cluster.lenss() + "\n[media]\nscrub_seconds = 2\n").unwrap();
    cluster.start_again().await;
    let app = block_in_place(|| App::register(cluster.gateways().to_vec(), "ann"));
    let probe = || send_form(&app, "POST", "/api/v1/media", &[("file", &samples::gif(1))], &[]).0;
    until("at version 6", async || block_in_place(probe) == 200).await;
    (cluster, app)
}

/// Kills a host, and returns when its ports are free.
pub(super) async fn kill(cluster: &mut Cluster, host: &str) {
    cluster.kill_host(host).await;
    let numbers = [1..=4, 5..=7, 8..=10][HOSTS.iter().position(|name| *name == host).unwrap()].clone();
    until("dead", async || numbers.clone().all(|number| std::net::UdpSocket::bind(cluster.addr(number)).is_ok())).await;
}

pub(super) fn move_data_away(cluster: &Cluster, host: &str) {
    fs::rename(cluster.path(&format!("data/{host}")), cluster.path(&format!("lost-{host}"))).unwrap();
}

/// The gauge that a host's maintainer reports.
pub(super) async fn gauge(cluster: &Cluster, host: usize, name: &str) -> Option<u64> {
    let status: Value = serde_json::from_str(&cluster.gaggle(&["status", "--json"]).await.out).ok()?;
    status["hosts"][host]["processes"].as_array()?.iter().find_map(|process| process["gauges"][name].as_u64())
}

/// Posts pictures while a host is killed. Returns them.
async fn post_through_a_kill(cluster: &mut Cluster, app: &App) -> Vec<Posted> {
    let count = Arc::new(AtomicUsize::new(0));
    let is_done = Arc::new(AtomicBool::new(false));
    let post_all = {
        let app = app.clone();
        let count = Arc::clone(&count);
        let is_done = Arc::clone(&is_done);
        move || {
            let posts = (1..).take_while(|_| !is_done.load(Relaxed)).map(|number| Posted::new(&app, number));
            posts.inspect(|_| _ = count.fetch_add(1, Relaxed)).collect::<Vec<_>>()
        }
    };
    let poster = thread::Builder::new().spawn(post_all).unwrap();
    until("posting", async || count.load(Relaxed) >= 3 || poster.is_finished()).await;
    kill(cluster, "lenss3").await;
    let before = count.load(Relaxed);
    until("posting again", async || count.load(Relaxed) >= before + 3 || poster.is_finished()).await;
    is_done.store(true, Relaxed);
    block_in_place(|| poster.join().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn files_survive_a_kill_a_lost_disk_and_damage_and_go_after_their_delete() {
    let (mut cluster, app) = start().await;
    let posts = post_through_a_kill(&mut cluster, &app).await;

    // The gateways' host loses its disk before repair could matter: the acknowledged second copies must do.
    kill(&mut cluster, GATEWAYS).await;
    move_data_away(&cluster, GATEWAYS);
    assert!(posts.iter().all(|post| post.copies(&cluster) >= 1));
    cluster.start_host("lenss3");
    cluster.start_host(GATEWAYS);
    until("repaired", async || posts.iter().all(|post| post.copies(&cluster) == 3)).await;
    cluster.wait("healthy", Status::is_healthy).await;

    let [damaged, deleted, lost, ..] = &posts[..] else { panic!("too few posts") };
    let mut flipped = damaged.content.clone();
    flipped[100] ^= 1;
    for host in [GATEWAYS, "lenss4"] {
        fs::write(damaged.path(&cluster, host), &flipped).unwrap();
    }
    until("scrubbed", async || damaged.copies(&cluster) == 3).await;
    fs::remove_file(damaged.path(&cluster, GATEWAYS)).unwrap();
    assert_eq!(block_in_place(|| download(&damaged.uncached(&app))), damaged.content, "a miss is fetched");

    kill(&mut cluster, "lenss3").await;
    block_in_place(|| {
        app.call("DELETE", &format!("/api/v1/statuses/{}?delete_media=true", deleted.id), "", &Value::Null)
    });
    until("unserved", async || block_in_place(|| fetch(&deleted.url, &[])).status() == 404).await;
    let past_grace = SystemTime::UNIX_EPOCH + Duration::from_secs(1);
    for (post, host) in posts.iter().flat_map(|post| HOSTS.map(|host| (post, host))) {
        File::open(post.path(&cluster, host)).unwrap().set_modified(past_grace).unwrap();
    }
    // Two repairs by lenss4 prove that it has made a whole pass, with its attempt to collect.
    for _ in 0..2 {
        fs::remove_file(lost.path(&cluster, "lenss4")).unwrap();
        until("repaired again", async || lost.copies(&cluster) == 3).await;
    }
    assert_eq!(deleted.copies(&cluster), 3, "lenss3 has not passed the delete");
    cluster.start_host("lenss3");
    until("collected", async || deleted.copies(&cluster) == 0).await;
    assert!(posts.iter().all(|post| post.id == deleted.id || post.copies(&cluster) == 3));

    until("lost everywhere", async || {
        HOSTS.iter().for_each(|host| drop(fs::remove_file(lost.path(&cluster, host))));
        gauge(&cluster, 2, "media_missing_files").await == Some(1)
    })
    .await;
    cluster.wait("alarmed", |status| status.alarms.iter().any(|alarm| alarm.contains("lacks 1 media file"))).await;
    assert_eq!(block_in_place(|| fetch(&lost.uncached(&app), &[])).status(), 503);
    assert!(gauge(&cluster, 2, "media_bytes").await >= Some(damaged.content.len() as u64));
    assert!(cluster.gaggle(&["status"]).await.out.contains("MISSING"));
    cluster.gaggle(&["backup", "create", "file", "--host", "lenss4", "--json"]).await.json();
    assert_eq!(cluster.gaggle(&["backup", "verify", "file", "--json"]).await.json()["missing_media_files"], 1);

    // Hosts that take posts but no files must not let an upload pass with one copy.
    for host in ["lenss3", "lenss4"] {
        let temporary = cluster.path(&format!("data/{host}/media/tmp"));
        let block = || fs::remove_dir_all(&temporary).and_then(|()| fs::write(&temporary, ""));
        until("blocked", async || block().is_ok()).await;
    }
    assert_eq!(block_in_place(|| send_form(&app, "POST", "/api/v1/media", &[("file", &samples::photo())], &[])).0, 507);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn backups_and_exports_include_files() {
    let (mut cluster, app) = start().await;
    let post = block_in_place(|| Posted::new(&app, 1));
    assert!(post.copies(&cluster) >= 2, "an upload has as many copies as a post");
    let avatar = samples::jpeg((40, 40), 1, None);
    let changed =
        block_in_place(|| send_form(&app, "PATCH", "/api/v1/accounts/update_credentials", &[("avatar", &avatar)], &[]));
    let avatar = (changed.1["avatar"].clone(), block_in_place(|| download(&changed.1["avatar"])));
    let emoji = add_emoji_twice(&cluster, &app).await;
    cluster.wait("converged", |status| status.is_healthy() && status.is_converged()).await;

    let exported = cluster.gaggle(&["export", "--media", "files"]).await;
    assert_eq!((exported.status, exported.out.matches("\"v\":3").count()), (Some(0), 3), "{exported:?}");
    fs::write(cluster.path("all.jsonl"), exported.out).unwrap();
    // The host may lack a file, and the backup then takes it from another.
    drop(fs::remove_file(post.path(&cluster, "lenss3")));
    let made = cluster.gaggle(&["backup", "create", "file", "--host", "lenss3", "--json"]).await;
    assert!(made.err.is_empty() && made.json()["media_files"].as_u64() >= Some(2), "{made:?}");

    cluster.stop();
    HOSTS.iter().for_each(|host| move_data_away(&cluster, host));
    let restored = cluster.gaggle(&["backup", "restore", "file", "--host", "lenss3", "--json"]).await.json();
    assert_eq!((&restored["media_files"], post.copies(&cluster)), (&made.json()["media_files"], 1));
    cluster.start_again().await;
    until("repaired", async || post.copies(&cluster) == 3).await;
    assert_eq!(block_in_place(|| download(&post.url)), post.content);

    cluster.stop();
    fs::remove_dir_all(cluster.path("data")).unwrap();
    cluster.start_again().await;
    let without = cluster.gaggle(&["import", "all.jsonl"]).await;
    assert!(without.status == Some(0) && without.err.contains("media files were not imported"), "{without:?}");
    let with = cluster.gaggle(&["import", "all.jsonl", "--media", "files"]).await;
    assert!(with.status == Some(0) && !with.err.contains("not imported"), "{with:?}");
    cluster.wait("complete", |status| status.is_healthy() && status.is_converged()).await;
    assert_eq!(block_in_place(|| [download(&post.url), download(&avatar.0)]), [post.content, avatar.1]);
    assert_eq!(block_in_place(|| download(&emoji.0)), emoji.1);

    let recorded = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/formats/export-3.txt");
    assert_eq!(cluster.gaggle(&["import", recorded, "--json"]).await.json()["imported"], 3);
    cluster.gaggle(&["login", "reader", "--json"]).await.json();
    let post = cluster.gaggle(&["timeline", "--user", "recorded", "--json"]).await.json();
    assert_eq!([&post["text"], &post["attachments"][0]["alt"]], ["A picture", "A grey square"]);
}

/// Adds an emoji and replaces it. Returns its URL and its content.
async fn add_emoji_twice(cluster: &Cluster, app: &App) -> (Value, Vec<u8>) {
    let old = add_emoji(cluster, app, "flag", &samples::gif(2)).await;
    let new = add_emoji(cluster, app, "flag", &samples::photo()).await;
    get_when(app, "/api/v1/custom_emojis", |all| all[0]["url"] == new).await;
    assert_eq!(block_in_place(|| fetch(&old, &[])).status(), 404);
    let content = block_in_place(|| download(&new));
    (new, content)
}
