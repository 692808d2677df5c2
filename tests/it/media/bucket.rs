//! Media in a real S3 store: the change from local disks, the cache, an outage, damage, collection and backups.

use std::fs;

use object_store::ObjectStoreExt;
use object_store::path::Path as Key;
use serde_json::Value;
use tokio::task::block_in_place;

use super::durability::{Posted, gauge, kill, move_data_away, start, until};
use gaggle_testkit::http::uploads::{fetch, send_form};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::garage::Garage;
use gaggle_testkit::processes::{App, Cluster, HOSTS, Status, cli, skip};
use gaggle_testkit::samples::media as samples;

struct Site {
    cluster: Cluster,
    app: App,
    garage: Garage,
}

fn hash(post: &Posted) -> String {
    blake3::hash(&post.content).to_string()
}

/// Silence of more than one part of a multipart upload.
fn long_recording() -> Vec<u8> {
    let mut frame = vec![0; 417];
    frame[..4].copy_from_slice(&[0xff, 0xfb, 0x90, 0]);
    frame.repeat(13_000)
}

impl Site {
    fn topology(&self, more: &str) -> String {
        let url = self.garage.url();
        format!("{}\n[media]\nscrub_seconds = 2\ns3 = \"{url}/site\"\ncache = \"1 MB\"\n{more}\n", self.cluster.lenss())
    }

    async fn objects(&self, post: &Posted) -> Vec<Key> {
        self.garage.keys(&format!("site/lenss/{}", hash(post))).await
    }

    /// Waits until duplicates are gone, and returns the file's object.
    async fn object(&self, post: &Posted) -> Key {
        let mut objects = Vec::new();
        until("stored once", async || {
            objects = self.objects(post).await;
            objects.len() == 1
        })
        .await;
        objects.remove(0)
    }

    fn cached(&self, post: &Posted, host: &str) -> std::path::PathBuf {
        self.cluster.path(&format!("data/{host}/media/cache/{}/{}", &hash(post)[..2], hash(post)))
    }

    fn uncache(&self, post: &Posted) {
        HOSTS.iter().for_each(|host| drop(fs::remove_file(self.cached(post, host))));
    }

    fn upload(&self) -> (u16, Value) {
        block_in_place(|| send_form(&self.app, "POST", "/api/v1/media", &[("file", &samples::gif(2))], &[]))
    }

    /// The status and body at one of the gateways, which share a disk. Each may have in memory what it has served.
    fn get(&self, post: &Posted, gateway: usize) -> (u16, Vec<u8>) {
        let url = text(&post.url).replace(&self.app.gateways[0], &self.app.gateways[gateway]);
        let response = block_in_place(|| fetch(&url.into(), &[]));
        (response.status().as_u16(), response.into_body())
    }

    async fn serves(&self, post: &Posted, gateway: usize) {
        until("served", async || self.get(post, gateway).1 == post.content).await;
    }

    /// Gives the bucket to the gateways' host, then to all, and moves the files. Returns a post of the time between.
    async fn change_over(&mut self, old: &Posted) -> Posted {
        until("replicated", async || old.copies(&self.cluster) == 3).await;
        let without = self.cluster.gaggle(&["media", "move"]).await;
        assert!(without.status == Some(2) && without.err.contains("names no bucket"), "{without:?}");

        let topology = self.topology("s3_credentials = \"s3.env\"");
        fs::write(self.cluster.path("first.toml"), &topology).unwrap();
        fs::write(self.cluster.path("s3.env"), "").unwrap();
        kill(&mut self.cluster, "lenss1").await;
        self.cluster.start_host_with("lenss1", self.cluster.path("first.toml"));
        let is_alarmed =
            |status: &Status| status.alarms.iter().any(|alarm| alarm.contains("AWS_ACCESS_KEY_ID is not set"));
        self.cluster.wait("alarmed", is_alarmed).await;
        let variables = self.garage.variables().map(|(name, value)| format!("{name}={value}\n")).concat();
        fs::write(self.cluster.path("s3.env"), variables).unwrap();
        self.cluster.wait("healthy", Status::is_healthy).await;

        let mixed = block_in_place(|| Posted::new(&self.app, 2));
        assert!(!self.objects(&mixed).await.is_empty(), "the acknowledgement waits for the bucket");
        self.uncache(&mixed);
        until("on the disks of the others", async || mixed.copies(&self.cluster) == 2).await;
        self.object(old).await;

        // The command may take its credentials from the environment, and runs while the hosts are stopped.
        self.cluster.kill_all();
        fs::write(self.cluster.topology(), self.topology("")).unwrap();
        let mut command = self.cluster.command(&["media", "move", "--json"]);
        command.env_remove("AWS_SESSION_TOKEN").envs(self.garage.variables());
        let wrong = cli::run(command.env("AWS_SECRET_ACCESS_KEY", "wrong"), "").await;
        assert!(wrong.status == Some(1) && wrong.err.contains("403") && old.copies(&self.cluster) == 3, "{wrong:?}");
        let moved = cli::run(command.envs(self.garage.variables()), "").await.json();
        assert!(moved["moved"].as_u64() >= Some(5), "{moved}");
        assert_eq!([old.copies(&self.cluster), mixed.copies(&self.cluster)], [0, 0]);
        fs::write(self.cluster.topology(), topology).unwrap();
        self.cluster.start_again().await;
        self.serves(old, 0).await;
        mixed
    }

    async fn check_outage(&mut self, cached: &Posted, uncached: &Posted) {
        self.serves(cached, 0).await;
        self.uncache(uncached);
        self.garage.kill().await;
        let (status, error) = self.upload();
        assert!(status == 503 && error["error"] == "the media storage is unavailable: try again later", "{error}");
        self.serves(cached, 1).await;
        assert_eq!(self.get(uncached, 0).0, 503);
        block_in_place(|| self.app.post("text still works"));
        let is_alarmed =
            |status: &Status| status.alarms.iter().any(|alarm| alarm.contains("cannot use the media bucket"));
        self.cluster.wait("alarmed", is_alarmed).await;
        let backup = self.cluster.gaggle(&["backup", "create", "partial", "--host", "lenss3"]).await;
        assert!(backup.status == Some(1) && backup.err.contains("media bucket"), "{backup:?}");

        self.garage.start_again().await;
        self.cluster.wait("healthy", Status::is_healthy).await;
        until("taking uploads", async || self.upload().0 == 200).await;
        self.serves(uncached, 0).await;
    }

    async fn check_damage(&self, post: &Posted) {
        let client = self.garage.client();
        let key = self.object(post).await;
        let mut flipped = post.content.clone();
        flipped[100] ^= 1;
        client.put(&key, flipped.into()).await.unwrap();
        self.uncache(post);
        assert_eq!(self.get(post, 2).0, 503, "wrong bytes are never served");

        // A copy in another host's cache heals it.
        let copy = self.cached(post, "lenss4");
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::write(self.cluster.path("copy"), &post.content).unwrap();
        fs::rename(self.cluster.path("copy"), copy).unwrap();
        self.serves(post, 2).await;
        let healed = self.object(post).await;
        assert_eq!(client.get(&healed).await.unwrap().bytes().await.unwrap(), post.content);

        client.delete(&healed).await.unwrap();
        self.object(post).await;
    }

    /// Makes a file's object older than the grace period.
    async fn age(&self, post: &Posted) {
        let client = self.garage.client();
        let key = self.object(post).await;
        // Hosts delete the older of two objects, and replace a missing one from their caches.
        self.uncache(post);
        client.delete(&key).await.unwrap();
        client.put(&key.parent().unwrap().join("1"), post.content.clone().into()).await.unwrap();
    }

    async fn check_collection(&mut self, deleted: &Posted, kept: &Posted) {
        let foreign = Key::from(format!("site/lenss/{}/notes", hash(deleted)));
        self.age(kept).await;
        self.age(deleted).await;
        kill(&mut self.cluster, "lenss3").await;
        block_in_place(|| {
            self.app.call("DELETE", &format!("/api/v1/statuses/{}?delete_media=true", deleted.id), "", &Value::Null)
        });
        // Of three duplicates, one of the two running hosts deletes two, with an attempt to collect in between.
        for _ in 0..3 {
            let older = Key::from(format!("site/lenss/{}/0", hash(kept)));
            self.garage.client().put(&older, kept.content.clone().into()).await.unwrap();
            self.object(kept).await;
        }
        assert_eq!(self.objects(deleted).await.len(), 1, "lenss3 has not passed the delete");
        self.garage.client().put(&foreign, "not Gaggle's".into()).await.unwrap();
        self.cluster.start_host("lenss3");
        until("collected", async || self.objects(deleted).await == std::slice::from_ref(&foreign)).await;
        assert_eq!(self.objects(kept).await.len(), 1);
    }

    /// Loses all disks and the bucket's objects.
    async fn check_backup(&mut self, posts: [&Posted; 2]) {
        posts.iter().for_each(|post| self.uncache(post));
        self.cluster.wait("converged", |status| status.is_healthy() && status.is_converged()).await;
        let exported = self.cluster.gaggle(&["export", "--media", "files"]).await;
        assert_eq!(exported.status, Some(0), "{exported:?}");
        assert!(
            posts.iter().all(|post| fs::read(self.cluster.path("files").join(hash(post))).unwrap() == post.content)
        );

        self.cluster.kill_all();
        posts.iter().for_each(|post| self.uncache(post));
        let made = self.cluster.gaggle(&["backup", "create", "file", "--host", "lenss3", "--json"]).await.json();
        assert_eq!(made["missing_media_files"], 0);
        HOSTS.iter().for_each(|host| move_data_away(&self.cluster, host));
        for key in self.garage.keys("site").await {
            self.garage.client().delete(&key).await.unwrap();
        }
        self.cluster.gaggle(&["backup", "restore", "file", "--host", "lenss3", "--json"]).await.json();
        assert_eq!(made["media_files"], self.garage.keys("site").await.len());
        for post in posts {
            let restored = self.garage.client().get(&self.object(post).await).await.unwrap();
            assert!(restored.bytes().await.unwrap() == post.content && post.copies(&self.cluster) == 0);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Garage"]
async fn files_move_to_a_bucket_and_survive_its_outage() {
    let Some(garage) = Garage::start().await else { return skip("garage is not installed") };
    let (cluster, app) = start().await;
    let old = block_in_place(|| Posted::new(&app, 1));
    let mut site = Site { cluster, app, garage };
    let mixed = site.change_over(&old).await;

    let large = block_in_place(|| Posted::with(&site.app, 3, &long_recording()));
    assert!(large.content.len() > 5 << 20 && large.copies(&site.cluster) == 0);
    until("evicted", async || !site.cached(&large, "lenss1").exists()).await;
    site.serves(&large, 0).await;
    until("measured", async || gauge(&site.cluster, 0, "media_bucket_bytes").await > Some(5 << 20)).await;
    let is_bounded = |bytes: u64| (1..=1_000_000).contains(&bytes);
    until("trimmed", async || gauge(&site.cluster, 0, "media_cache_bytes").await.is_some_and(is_bounded)).await;
    assert!(site.cluster.gaggle(&["status"]).await.out.contains("BUCKET"));

    site.check_outage(&old, &mixed).await;
    site.check_damage(&old).await;
    site.check_collection(&mixed, &old).await;
    site.check_backup([&old, &large]).await;
}
