//! A site with a media bucket and automatic backups, whose machines can be copied while they are stopped.

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use serde_json::Value;
use tokio::task::JoinSet;

use crate::federation::{FEDERATING, until};
use crate::setup::Machine;
use crate::setup::backups::files;
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::http::s3::{self, Bucket};
use gaggle_testkit::processes::PATIENCE;
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::site::eventually;

/// The command that only the alarm about a suspect store names.
pub(super) const ACCEPT: &str = "gaggle store accept";
/// Time for two passes over the files, which leave no trace if they delete nothing.
pub(super) const TWO_PASSES: Duration = Duration::from_secs(6);
const HOSTS: [&str; 3] = ["a", "b", "c"];

pub(super) struct Site {
    pub(super) ups: Vec<Up>,
    pub(super) machines: Vec<Machine>,
    pub(super) ports: Ports,
    pub(super) bucket: Arc<Mutex<Bucket>>,
    bucket_url: String,
    _server: JoinSet<std::io::Result<()>>,
}

/// Makes one folder a copy of another.
pub(super) fn copy(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

impl Site {
    /// Starts a site that keeps one backup, and has its media on its disks.
    pub(super) async fn found(hosts: u8) -> Self {
        let mut site = Self::prepare(hosts).await;
        site.ups.push(site.first().up());
        for machine in &site.machines[1..] {
            machine.join(&site.first().token("").await).await.json();
            site.ups.push(machine.up());
        }
        site.wait_healthy().await;
        site
    }

    /// Sets the first machine of such a site up, and does not start it.
    pub(super) async fn prepare(hosts: u8) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut server = JoinSet::new();
        let bucket = Arc::default();
        let bucket_url = format!("http://{}/bucket", listener.local_addr().unwrap());
        server.spawn(axum::serve(listener, s3::serve(Arc::clone(&bucket))).into_future());
        let machines = (1..=hosts).map(Machine::new).collect();
        let site = Self { ups: Vec::new(), machines, ports: Ports::reserve(), bucket, bucket_url, _server: server };
        let backup = format!("[backup]\nto = '{}'\nkeep = 1", site.destination().display());
        site.first()
            .found_with(&site.ports, &format!("public = true\n{FEDERATING}{backup}\n[media]\nscrub_seconds = 600"))
            .await;
        let topology = site.first().path("topology.toml");
        fs::write(&topology, fs::read_to_string(&topology).unwrap().replace("localhost", "127.0.0.1")).unwrap();
        site
    }

    pub(super) async fn use_bucket(&self) {
        self.set_bucket("").await;
        self.wait_healthy().await;
    }

    pub(super) async fn set_bucket(&self, flags: &str) {
        fs::write(self.first().home.path().join("key"), "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=right").unwrap();
        let set = self
            .first()
            .gaggle(&format!("config set media.s3 {} media.s3_credentials key{flags}", self.bucket_url))
            .await;
        assert_eq!(set.status, Some(0), "{set:?}");
    }

    pub(super) fn first(&self) -> &Machine {
        &self.machines[0]
    }

    pub(super) fn gateway(&self) -> String {
        format!("{}:{}", self.first().address, self.ports.get(8))
    }

    pub(super) fn destination(&self) -> PathBuf {
        self.first().home.path().join("backups")
    }

    /// The data folder of each host.
    pub(super) fn folders(&self) -> impl Iterator<Item = PathBuf> {
        self.machines.iter().zip(HOSTS).map(|(machine, host)| machine.path("data").join(host))
    }

    /// Starts all machines under a wrapper, and does not wait for them.
    pub(super) fn launch(&mut self, wrapper: &[String]) {
        self.ups = self.machines.iter().map(|machine| machine.launch(wrapper)).collect();
    }

    pub(super) fn start(&mut self) {
        self.launch(&[]);
        self.ups.iter().for_each(|up| up.wait_ready(PATIENCE));
    }

    pub(super) fn stop(&mut self) {
        std::thread::scope(|threads| self.ups.drain(..).for_each(|up| drop(threads.spawn(|| drop(up)))));
    }

    /// Stops the machines, and saves an image of each.
    pub(super) fn save(&mut self, image: &str) {
        self.stop();
        self.machines.iter().for_each(|machine| copy(&machine.path(""), &machine.home.path().join(image)));
    }

    /// Stops the machines, and puts their images back.
    pub(super) fn load(&mut self, image: &str) {
        self.stop();
        self.machines.iter().for_each(|machine| copy(&machine.home.path().join(image), &machine.path("")));
        // Unlike `cp`, a disk image keeps the inodes, so the store does not notice a move.
        self.folders().for_each(|folder| drop(fs::remove_file(folder.join("store/note-location"))));
    }

    /// Waits until no alarm is raised, although every host has compared its store with the bucket and the backups.
    pub(super) async fn wait_healthy(&self) {
        self.first().wait_healthy(&HOSTS[..self.machines.len()]).await;
        eventually("the comparisons", async || {
            // They run at a low priority, and commands without a pause would starve them.
            tokio::time::sleep(Duration::from_millis(500)).await;
            let status = self.first().gaggle("status").await;
            if status.status == Some(0) && !status.out.contains("_unchecked") { Ok(()) } else { Err(status) }
        })
        .await;
    }

    /// The status of the gateway's readiness check. Other processes may have raised an alarm before it listens.
    pub(super) fn readiness(&self) -> u16 {
        until(true, || TcpStream::connect(self.gateway()).is_ok());
        Browser::at(&self.gateway()).get("/readyz").status
    }

    /// The alarms about a suspect store.
    pub(super) async fn suspicions(&self) -> Vec<Value> {
        let status: Value = serde_json::from_str(&self.first().gaggle("status").await.out).unwrap();
        status["alarms"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|alarm| alarm.to_string().contains(ACCEPT))
            .cloned()
            .collect()
    }

    /// The keys of the media files in the bucket, and their paths on the disks.
    pub(super) fn media(&self) -> (Vec<String>, Vec<PathBuf>) {
        let keys = self.bucket.lock().unwrap().objects.keys().filter(|key| !key.ends_with("probe")).cloned().collect();
        let is_shard = |path: &PathBuf| path.file_name().unwrap().len() == 2;
        let inside = self.folders().flat_map(|folder| fs::read_dir(folder.join("media"))).flatten();
        (keys, inside.map(|one| one.unwrap().path()).filter(is_shard).flat_map(|shard| files(&shard, "")).collect())
    }

    /// Ends the grace period of all media files.
    pub(super) fn age_media(&self) {
        self.date_media(Duration::from_micros(1));
    }

    /// Dates all media files at a time since 1970.
    pub(super) fn date_media(&self, date: Duration) {
        let (keys, paths) = self.media();
        paths.iter().for_each(|path| File::open(path).unwrap().set_modified(SystemTime::UNIX_EPOCH + date).unwrap());
        let objects = &mut self.bucket.lock().unwrap().objects;
        for key in keys {
            let body = objects.remove(&key).unwrap();
            objects.insert(format!("{}/{}", key.rsplit_once('/').unwrap().0, date.as_micros()), body);
        }
    }
}
