//! Automatic backups to a folder and to a bucket, and `gaggle init --restore`.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use age::secrecy::ExposeSecret;
use data_encoding::HEXLOWER;
use object_store::ObjectStoreExt;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::{Machine, assert_fails};
use gaggle_testkit::http::s3;
use gaggle_testkit::http::uploads::{download, upload};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::Ended;
use gaggle_testkit::processes::garage::Garage;
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::site::{Site, eventually};
use gaggle_testkit::processes::{App, LOOK, PATIENCE, skip};
use gaggle_testkit::samples::media as samples;

const OPEN: &str = "[people]\nregistration = 'open'\n";

impl Machine {
    /// Creates a cluster with more settings.
    pub(super) async fn found_with(&self, ports: &Ports, settings: &str) {
        self.found(ports).await;
        let path = self.path("topology.toml");
        let more = format!("{OPEN}{settings}\n[web]");
        fs::write(&path, fs::read_to_string(&path).unwrap().replacen("[web]", &more, 1)).unwrap();
    }

    pub(super) async fn restore(&self, ports: &Ports, from: &str) -> Ended {
        self.gaggle(&format!("init --address {} --port {} --restore {from}", self.address, ports.get(1))).await
    }

    pub(super) async fn cannot_restore(&self, ports: &Ports, from: &str, status: i32, reason: &str) {
        assert_fails(&self.restore(ports, from).await, status, reason);
        assert!(!self.path("").exists(), "{reason}");
    }

    /// Repeats a command until it prints a text.
    pub(super) async fn wait_for(&self, command: &str, wanted: &str) {
        let deadline = Instant::now() + PATIENCE * 2;
        loop {
            let ended = self.gaggle(command).await;
            if ended.out.contains(wanted) || ended.err.contains(wanted) {
                return;
            }
            assert!(Instant::now() < deadline, "no {wanted}: {ended:?}");
            sleep(LOOK * 6).await;
        }
    }
}

/// The files below a folder whose names end like this, in order.
pub(super) fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<_> =
        entries.flat_map(|path| if path.is_dir() { files(&path, "") } else { vec![path] }).collect();
    found.retain(|path| path.to_str().unwrap().ends_with(ending));
    found.sort();
    found
}

/// A second call repairs the file.
fn flip(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(path, bytes).unwrap();
}

/// Writes a new private key, and returns the public one.
#[expect(deprecated, reason = "X25519 keys are what age-keygen creates")]
fn new_key(path: &str) -> String {
    let key = age::x25519::Identity::generate();
    fs::write(path, format!("# a comment\r\n{}\r\n", key.to_string().expose_secret())).unwrap();
    key.to_public().to_string()
}

fn register(ports: &Ports, name: &str) -> App {
    App::register(vec![format!("127.0.0.1:{}", ports.get(8))], name)
}

/// Returns the post's path in the API.
pub(super) fn post_picture(app: &App, width: u32) -> String {
    let media = upload(app, &samples::jpeg((width, 40), 1, None));
    let post = app.call("POST", "/api/v1/statuses", "", &json!({"status": "confidential", "media_ids": [media["id"]]}));
    format!("/api/v1/statuses/{}", text(&post["id"]))
}

pub(super) fn picture(app: &App, post: &str) -> Vec<u8> {
    download(&app.get(post)["media_attachments"][0]["url"])
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn an_encrypted_folder_is_pruned_repaired_and_restored_only_whole() {
    let ports = Ports::reserve();
    let [a, new, partial] = [1, 1, 1].map(Machine::new);
    let [to, key, wrong] = ["to", "key", "wrong"].map(|name| format!("{}/{name}", a.home.path().display()));
    let root = Path::new(&to);
    let recipient = new_key(&key);
    new_key(&wrong);
    a.found_with(&ports, &format!("[backup]\nto = '{to}'\nkeep = 2\nencrypt_to = '{recipient}'")).await;
    let up = a.up();
    a.wait_for("events", "saved and verified the backup 1-").await;
    let ann = register(&ports, "ann");
    let kept = post_picture(&ann, 50);
    let deleted = post_picture(&ann, 60);
    let bytes = picture(&ann, &kept);
    let both = a.gaggle("backup now").await.json();
    let media = || files(&root.join("media"), "");
    assert_eq!(both["new_media_files"], media().len());

    ann.call("DELETE", &format!("{deleted}?delete_media=true"), "", &Value::Null);
    assert_eq!(a.gaggle("backup now").await.json()["new_media_files"], 0);
    assert_eq!(both["media_files"], media().len(), "an older backup needs them");
    assert_eq!(a.gaggle("backup now").await.json()["pruned"], 1);
    assert_eq!(both["media_files"], media().len() * 2);
    flip(&media()[0]);
    let last = a.gaggle("backup now").await.json();
    assert_eq!(last["new_media_files"], 1);
    assert_eq!(a.gaggle(&format!("backup check --identity {key}")).await.json()["id"], last["id"]);
    for path in [media(), files(root, ".rows"), files(root, ".inventory")].concat() {
        assert!(fs::read(path).unwrap().starts_with(b"age-encryption.org/v1\n"));
    }
    drop(up);

    let from = format!("{to} --identity {key}");
    let old = files(root, "");
    new.cannot_restore(&ports, &to, 2, "a key is needed").await;
    new.cannot_restore(&ports, &format!("{to} --identity {wrong}"), 2, "wrong key").await;
    new.cannot_restore(&ports, &format!("{from} other"), 2, "has no backup of other").await;
    for path in [".manifest", ".rows", ".inventory", ""].map(|ending| files(root, ending).pop().unwrap()) {
        flip(&path);
        new.cannot_restore(&ports, &from, 1, "is damaged").await;
        flip(&path);
    }
    flip(&media()[0]);
    assert_fails(&partial.restore(&ports, &format!("{from} --skip-damaged-media")).await, 0, "1 media files");
    flip(&media()[0]);
    assert_eq!(new.restore(&ports, &from).await.json()["restored"], last["id"]);
    let _up = new.up();
    assert_eq!(picture(&ann, &kept), bytes);
    register(&ports, "bob").post("registration is still open");

    // The restored cluster has the same name and destination.
    for _ in 0..3 {
        new.gaggle("backup now").await.json();
    }
    assert!(old.iter().all(|path| path.exists()));
    assert_eq!(new.gaggle("backup list").await.out.lines().count(), 4);
    assert_ne!(new.gaggle(&format!("backup check {from}")).await.json()["series"], last["series"]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn the_surviving_host_backs_up_and_raises_alarms_while_it_cannot() {
    let ports = Ports::reserve();
    let [a, b] = [1, 2].map(Machine::new);
    let to = a.home.path().join("to");
    let aside = a.home.path().join("aside");
    a.found_with(&ports, &format!("[backup]\nto = '{}'\nkeep = 1", to.display())).await;
    let up_a = a.up();
    a.wait_for("events", "saved and verified").await;
    post_picture(&register(&ports, "ann"), 50);
    a.gaggle("backup now").await.json();
    b.join(&a.token("").await).await.json();
    let up_b = b.up();
    b.wait_healthy(&["a", "b"]).await;
    b.wait_for("backup now", r#""new_media_files":0"#).await;
    // A new host fetches older media in the background. The names of media files are hashes.
    let media = |folder: PathBuf| {
        let all = if folder.exists() { files(&folder, "") } else { Vec::new() };
        all.iter().filter(|path| path.file_name().unwrap().len() == 64).count()
    };
    let has_all = async || (media(b.path("data/b/media")) == media(a.path("data/a/media"))).then_some(()).ok_or(());
    assert_ne!(media(a.path("data/a/media")), 0);
    eventually("b has the picture", has_all).await;
    drop((up_a, up_b));

    // The backups are years old, and their folder is unusable.
    for path in files(&to.join("backups"), "") {
        let name = path.file_name().unwrap().to_str().unwrap();
        fs::rename(&path, path.with_file_name(name.replace(name.split('-').nth(1).unwrap(), "20010909T014640Z")))
            .unwrap();
    }
    fs::write(b.path("data/b/backup.last"), "1000000000").unwrap();
    fs::rename(&to, &aside).and_then(|()| fs::write(&to, "")).unwrap();
    let _up_b = b.up();
    b.wait_for("status", "the backup on b failed").await;
    b.wait_for("status", "no backup has finished since 2001-09-09").await;
    b.wait_for("events", "the backup on b failed").await;
    fs::remove_file(&to).and_then(|()| fs::rename(&aside, &to)).unwrap();
    b.gaggle("host remove a --force").await.json();
    b.wait_for("events", "saved and verified the backup 4-").await;
    b.wait_healthy(&["b"]).await;
    assert_eq!(b.gaggle("backup check").await.json()["host"], "b");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn the_backup_of_a_host_that_has_not_caught_up_never_counts_for_the_day() {
    let mut site = Site::new(&[("A1", None), ("B1", None)], &format!("{OPEN}[backup]\nto = '../to'"));
    let gaggle = async |site: &Site, id, words: &str| {
        site.gaggle(id, &words.split(' ').chain(["--json"]).collect::<Vec<_>>()).await
    };
    let to = site.path("to");
    let aside = site.path("aside");
    site.start(&["A1", "B1"]).await;
    site.wait("A1", "both hosts", |status| status["alarms"] == json!([])).await;
    gaggle(&site, "B1", "login ann").await.json();
    for number in 0..10 {
        gaggle(&site, "B1", &format!("post {number} --ack all")).await.json();
    }
    let whole = gaggle(&site, "B1", "backup now --host b").await.json();

    // a returns with an empty disk while b is down, and takes a write of its own.
    ["A1", "B1"].into_iter().for_each(|id| site.kill(id));
    fs::remove_dir_all(site.path("data/a")).unwrap();
    site.start(&["A1"]).await;
    gaggle(&site, "A1", "login bob").await.json();
    site.wait("A1", "its write", |status| status["hosts"][0]["entries"].as_u64() > Some(0)).await;
    let lacks = format!("a lacks most writes of the backup {}", text(&whole["id"]));
    assert_fails(&gaggle(&site, "A1", "backup now --host a").await, 1, &lacks);

    // Without an earlier backup, a cannot know what it lacks.
    fs::rename(&to, aside).unwrap();
    assert_eq!(gaggle(&site, "A1", "backup now --host a").await.json()["unreached_hosts"], json!(["b"]));
    site.start(&["B1"]).await;
    eventually("a backup with the writes of b", async || {
        let newest = gaggle(&site, "A1", "backup check").await;
        if newest.out.contains(r#""unreached_hosts":[]"#) { Ok(()) } else { Err(newest) }
    })
    .await;
    ["A1", "B1"].into_iter().for_each(|id| site.kill(id));
    let ports = Ports::reserve();
    let new = Machine::new(1);
    new.restore(&ports, &format!("{} --url http://localhost:{}", to.display(), ports.get(8))).await.json();
    let _up = new.up();
    assert_eq!(new.gaggle("export").await.out.matches(r#""text":"#).count(), 10);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Garage"]
async fn media_in_a_bucket_are_backed_up_and_restored_under_a_new_prefix() {
    let Some(garage) = Garage::start().await else { return skip("garage is not installed") };
    let ports = Ports::reserve();
    let [a, new] = [1, 1].map(Machine::new);
    let url = garage.url();
    let file = format!("{}/s3.env", a.home.path().display());
    fs::write(&file, garage.variables().map(|(name, value)| format!("{name}={value}\n")).concat()).unwrap();
    let access = format!("s3_credentials = '{file}'");
    a.found_with(&ports, &format!("[backup]\nto = '{url}'\nkeep = 1\n{access}\n[media]\ns3 = '{url}/live'\n{access}"))
        .await;
    let up = a.up();
    let site = format!("http://127.0.0.1:{}", ports.get(8));
    a.gaggle(&format!("config set web.url {site} --yes")).await.json();
    a.wait_for("backup list", "series").await;
    let ann = register(&ports, "ann");
    let post = post_picture(&ann, 50);
    let bytes = picture(&ann, &post);
    drop(up);
    fs::remove_dir_all(a.path("data/a/media/cache")).unwrap();
    let made = a.gaggle("backup now").await.json();
    assert_eq!(made["new_media_files"], garage.keys("media").await.len());
    assert_eq!(a.gaggle("backup list").await.json()["id"], made["id"]);

    let old = garage.keys("live").await;
    new.cannot_restore(&ports, &format!("{url}-typo --s3-credentials {file}"), 1, "NoSuchBucket").await;
    new.restore(&ports, &format!("{url} --s3-credentials {file}")).await.json();
    for key in old {
        assert!(garage.keys("live").await.contains(&key));
        garage.client().delete(&key).await.unwrap();
    }
    assert_eq!(made["media_files"], garage.keys("live").await.len());
    drop(a);
    let _up = new.up();
    assert_eq!(picture(&ann, &post), bytes);
    assert!(text(&ann.get(&post)["url"]).starts_with(&site));

    // Clusters that shared a prefix would collect each other's files.
    post_picture(&ann, 60);
    let setting = new.gaggle("config get media.s3").await.json();
    let prefix = setting["value"].as_str().unwrap().strip_prefix(format!("{url}/").as_str()).unwrap();
    assert!(prefix.starts_with("live/restored-"), "{setting}");
    let keys = garage.keys("live").await;
    assert!(keys.iter().all(|key| key.to_string().starts_with(prefix)), "{keys:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Garage"]
async fn a_copy_from_a_single_file_deletes_nothing_in_the_bucket_of_the_original() {
    let Some(garage) = Garage::start().await else { return skip("garage is not installed") };
    let ports = Ports::reserve();
    let [a, copy] = [1, 2].map(Machine::new);
    let client = garage.client();
    let file = format!("{}/s3.env", a.home.path().display());
    fs::write(&file, garage.variables().map(|(name, value)| format!("{name}={value}\n")).concat()).unwrap();
    a.found_with(&ports, "").await;
    let up = a.up();
    let keys = fs::read_to_string(&file).unwrap().replace("AWS_REGION", "#").replace("AWS_DEFAULT_REGION", "#");
    fs::write(format!("{file}.keys"), keys).unwrap();
    let refused =
        a.gaggle(&format!("config set media.s3 {}/live media.s3_credentials {file}.keys", garage.url())).await;
    assert!(refused.status != Some(0) && refused.err.to_lowercase().contains("region"), "{refused:?}");
    let set = a.gaggle(&format!("config set media.s3 {}/live media.s3_credentials {file}", garage.url())).await;
    assert_eq!(set.status, Some(0), "{set:?}");
    a.gaggle("backup create cluster/backup").await.json();
    post_picture(&register(&ports, "ann"), 50);
    drop(up);
    // The original's newer files are past the grace period.
    let files = async || {
        let keys = garage.keys("live").await;
        keys.into_iter().filter(|key| key.filename() != Some("probe")).collect::<Vec<_>>()
    };
    for key in files().await {
        client.rename(&key, &key.parent().unwrap().join("1")).await.unwrap();
    }
    let newer = files().await;
    assert!(!newer.is_empty());

    copy.found(&ports).await;
    copy.gaggle(&format!("backup restore {} --host a", a.path("backup").display())).await.json();
    let _up = copy.up();
    eventually("a pass over the bucket", async || {
        let status = copy.gaggle("status").await;
        let is_over = status.out.contains("media.s3_delete") || files().await != newer;
        if is_over { Ok(()) } else { Err(status) }
    })
    .await;
    assert_eq!(files().await, newer);
    assert_fails(&copy.gaggle("config unset media.s3_delete").await, 2, "even if another does");
    copy.gaggle("config unset media.s3_delete --yes").await.json();
    eventually("the collection", async || files().await.is_empty().then_some(()).ok_or(())).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn a_typed_keep_prunes_only_after_it_is_confirmed() {
    let ports = Ports::reserve();
    let a = Machine::new(1);
    a.found_with(&ports, "[backup]\nto = 'to'\nkeep = 3").await;
    let _up = a.up();
    a.wait_for("events", "saved and verified").await;
    let path = a.path("topology.toml");
    fs::write(&path, fs::read_to_string(&path).unwrap().replace("keep = 3", "keep = 1")).unwrap();
    assert_eq!(a.gaggle("backup now").await.json()["pruned"], 0);
    a.wait_for("status", "`backup.keep` would delete backups permanently").await;
    assert_eq!(a.gaggle("restart").await.status, Some(0));
    eventually("the pruning", async || {
        a.gaggle("backup now").await.json();
        Some(files(&a.path("to"), ".manifest")).filter(|kept| kept.len() == 1).ok_or(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn a_drill_sends_no_mail_and_leaves_no_backup_for_a_real_restore_to_choose() {
    let ports = Ports::reserve();
    let [a, drill, flagged, real] = [1, 1, 1, 1].map(Machine::new);
    let to = a.home.path().join("to");
    let smtp = TcpListener::bind("127.0.0.1:0").unwrap();
    let mail = format!("[email]\nfrom = 'club@example.org'\nsmtp = 'smtp://{}'", smtp.local_addr().unwrap());
    a.found_with(&ports, &format!("{mail}\n[backup]\nto = '{}'", to.display())).await;
    let up = a.up();
    a.wait_for("events", "saved and verified").await;
    drop(up);
    let from = to.display().to_string();
    let stored = files(&to, "");
    let gateway = format!("127.0.0.1:{}", ports.get(8));
    let has_mail = || {
        let instance = App::at(vec![gateway.clone()], "").get("/api/v2/instance");
        instance.to_string().contains(r#""email_enabled":true"#)
    };

    drill.restore(&ports, &format!("{from} --url http://{gateway}")).await.json();
    let up = drill.up();
    assert!(!has_mail());
    assert_fails(&drill.gaggle("backup now").await, 2, "this cluster is a practice restore");
    drop(up);
    assert_eq!(files(&to, ""), stored);

    assert_eq!(flagged.restore(&ports, &format!("{from} --drill")).await.json()["url"], "http://localhost:6080");
    assert_fails(&flagged.gaggle("backup now").await, 2, "this cluster is a practice restore");
    real.restore(&ports, &from).await.json();
    let _up = real.up();
    assert!(has_mail());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_from_before_a_bucket_was_published_restores_its_credentials() {
    let ports = Ports::reserve();
    let [a, drill] = [1, 1].map(Machine::new);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/bucket", listener.local_addr().unwrap());
    let mut server = JoinSet::new();
    server.spawn(axum::serve(listener, s3::bucket(0)).into_future());
    let to = a.home.path().join("to");
    a.found_with(&ports, &format!("[backup]\nto = '{}'", to.display())).await;
    let up = a.up();
    a.wait_for("events", "saved and verified").await;
    drop(up);

    // Only a running host writes such settings to its store.
    fs::write(a.home.path().join("key"), "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=right").unwrap();
    let set = a.gaggle(&format!("config set media.s3 {url} media.s3_credentials key --offline")).await;
    assert_eq!(set.status, Some(0), "{set:?}");
    a.gaggle("backup now").await.json();

    let gateway = format!("127.0.0.1:{}", ports.get(8));
    drill.restore(&ports, &format!("{} --drill --url http://{gateway}", to.display())).await.json();
    let _up = drill.up();
    upload(&App::register(vec![gateway], "ann"), &samples::photo());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_keeps_the_failover_command_unless_it_gets_a_url() {
    let ports = Ports::reserve();
    let a = Machine::new(1);
    let floating = "203.0.113.9";
    let addresses = format!("--address 127.0.0.1 --port {} --http 127.0.0.1:{}", ports.get(1), ports.get(8));
    let site = "--url https://club.example --behind-proxy";
    a.gaggle(&format!("init club {site} {addresses}")).await.json();
    let path = a.path("topology.toml");
    let to = a.home.path().join("to").display().to_string();
    let web = format!("[web]\nfloating_address = '{floating}'");
    fs::write(&path, fs::read_to_string(&path).unwrap().replacen("[web]", &web, 1)).unwrap();
    a.gaggle("config set failover.command true --offline").await.json();
    let up = a.up();
    a.wait_for("events", "moved it to a").await;
    a.gaggle(&format!("config set backup.to {to}")).await.json();
    a.wait_for("events", "saved and verified").await;
    drop(up);
    let moved = format!("{site} --http 0.0.0.0:1 --floating-address {floating} --failover-command new");
    for (flags, command) in [("--http 0.0.0.0:1", json!("true")), (&moved, json!("new")), (site, Value::Null)] {
        let new = Machine::new(1);
        new.restore(&ports, &format!("{to} {flags}")).await.json();
        assert_eq!(new.gaggle("config get failover.command").await.json()["value"], command, "{flags}");
    }
}

/// The recorded cluster had a hand-written topology.
#[tokio::test(flavor = "multi_thread")]
async fn a_recorded_destination_is_restored_under_another_url() {
    let ports = Ports::reserve();
    let new = Machine::new(1);
    for (key, hex) in include_str!("../../formats/destination-1.txt").lines().filter_map(|line| line.split_once(' ')) {
        let path = new.home.path().join("from").join(key);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, HEXLOWER.decode(hex.as_bytes()).unwrap()).unwrap();
    }
    new.restore(&ports, &format!("from --url http://localhost:{}", ports.get(8))).await.json();
    let _up = new.up();
    new.gaggle("config set people.public true").await.json();
    let post = &App::at(vec![format!("127.0.0.1:{}", ports.get(8))], "").get("/api/v1/timelines/public")[0];
    assert_eq!(post["content"], "<p>recorded</p>");
    assert_eq!(image::load_from_memory(&download(&post["media_attachments"][0]["url"])).unwrap().width(), 8);
}

/// A backup's rows are uploaded while they are read, so their size is not known in advance.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Garage"]
async fn a_streamed_object_appears_whole_or_not_at_all() {
    const PART: usize = 5 << 20;
    let Some(garage) = Garage::start().await else { return skip("garage is not installed") };
    let file = tempfile::NamedTempFile::new().unwrap();
    let url = garage.url();
    fs::write(&file, garage.variables().map(|(name, value)| format!("{name}={value}\n")).concat()).unwrap();
    let (endpoint, name) = url.rsplit_once('/').unwrap();
    let config = gaggle_base::topology::BucketConfig {
        endpoint: Some(endpoint.to_owned()),
        name: name.to_owned(),
        prefix: "streamed".to_owned(),
        credentials: Some(file.path().to_owned()),
        cache_bytes: 0,
        may_delete: true,
    };
    let objects = gaggle_node::files::Objects::open(&config, "/".as_ref()).unwrap();
    for (size, is_finished) in [(0, true), (PART, true), (PART + 1, true), (2 * PART, true), (PART + 2, false)] {
        let key = size.to_string();
        let bytes = Vec::from_iter((0..251).cycle().take(size));
        let mut stored = Vec::new();
        let mut upload = objects.create(&key, 0);
        std::io::copy(&mut &bytes[..], &mut upload).unwrap();
        is_finished.then_some(upload).into_iter().for_each(|upload| upload.finish().unwrap());
        assert_eq!(
            objects.get(&key, &mut stored).ok().map(|()| stored == bytes),
            is_finished.then_some(true),
            "{size}"
        );
    }
}
