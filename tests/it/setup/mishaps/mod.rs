//! An operator's mishap destroys nothing: once the real data is back, everything that users had is readable.

mod moves;
mod recovery;
mod site;

use std::fs;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::assert_fails;
use super::backups::{files, picture, post_picture};
use crate::federation::followers::{claim, page};
use crate::federation::peer::{Peer, path, uri};
use crate::federation::{fetch_status, home, list, send, until, user_at};
use gaggle_testkit::http::archives::import;
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::http::uploads::{download, upload};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{App, PATIENCE, clock, skip};
use gaggle_testkit::samples::{archives, media};
use site::{ACCEPT, Site, TWO_PASSES, copy};
use {Outcome::*, Step::*};

/// What happens to every machine, and how the site responds.
const MISHAPS: [(&str, &[Step], Outcome); 6] = [
    ("an unmounted disk", &[Remove("")], Closed),
    ("a lost store beside its media", &[Remove("store")], Closed),
    ("an old snapshot", &[RollBack], Suspect),
    ("a restore of an old file", &[Remove(""), Run("backup restore old.backup --host a")], Suspect),
    ("a staging copy", &[RollBack, Run("config set backup.drill true --offline")], Staging),
    ("a clock a year ahead", &[SetClock(365 * 86_400)], Serves),
];

enum Step {
    /// Removes a path in each host's data folder.
    Remove(&'static str),
    RollBack,
    /// Runs a command on the first machine.
    Run(&'static str),
    SetClock(i64),
}

#[derive(Clone, Copy, PartialEq)]
enum Outcome {
    /// It raises the alarm, and serves nobody.
    Closed,
    /// It raises the alarm, and serves its old data.
    Suspect,
    /// It raises the alarm, and neither federates nor makes backups.
    Staging,
    /// It has the real data.
    Serves,
}

/// What the users have.
struct Life {
    ann: App,
    browser: Browser,
    peer: Peer,
    /// The path and the picture of each post. The first is on the disks, and the snapshot has the first two.
    pictures: Vec<(String, Vec<u8>)>,
    /// An old post, which Ann has pinned after the snapshot.
    pinned: Value,
    /// An upload that she has yet to attach.
    upload: Value,
    /// The newest post.
    newest: Value,
}

/// Saves a policy that deletes every old post that is not pinned. With the password it applies at once.
fn save_policy(browser: &mut Browser, password: &str) {
    let mut policy = browser.get("/api/gaggle/auto_delete").ok();
    policy["now"] = jiff::Timestamp::now().as_second().into();
    policy["current_password"] = password.into();
    browser.send("PUT", "/api/gaggle/auto_delete", &policy).ok();
}

impl Life {
    /// Uses a site, and saves its images `old` and `real`.
    async fn live(site: &mut Site) -> Self {
        let ann = user_at(site.gateway(), "ann");
        let mut browser = Browser::at(&site.gateway());
        let peer = Peer::start(site.gateway()).await;
        let mut posts = vec![post_picture(&ann, 50)];
        let upload = upload(&ann, &media::photo());
        until(2 * site.machines.len(), || site.media().1.len());
        site.use_bucket().await;
        posts.push(post_picture(&ann, 51));
        let outbox = json!({"orderedItems": [archives::create(1, archives::PUBLIC, "old", &Value::Null)]});
        import(&ann, "", &archives::zip(&vec![("outbox.json", outbox.to_string().into())]));
        browser.log_in("ann", PASSWORD, "").ok();
        save_policy(&mut browser, "");
        site.first().gaggle("backup create old.backup").await.json();
        site.save("old");

        site.start();
        posts.extend((52..58).map(|width| post_picture(&ann, width)));
        let old = list(&ann, &format!("accounts/{}/statuses", ann.id)).pop().unwrap();
        let pinned = ann.call("POST", &path(&old, "/pin"), "", &json!({}));
        let newest = ann.post("newest");
        until(200, || fetch_status(&ann, &newest["uri"]));
        peer.actor("bob", json!({}));
        peer.followed_by("bob", &ann);
        peer.act("bob", "Follow", &uri(&ann));
        peer.take("Accept");
        peer.create("bob", "for my followers", json!({"to": peer.url("bob/followers")}));
        site.first().gaggle("backup now").await.json();
        site.first().gaggle("backup create real.backup").await.json();
        let pictures = posts.into_iter().map(|post| (post.clone(), picture(&ann, &post))).collect();
        site.stop();
        site.age_media();
        site.folders().for_each(|folder| drop(fs::remove_dir_all(folder.join("media/cache"))));
        site.save("real");
        Self { ann, browser, peer, pictures, pinned, upload, newest }
    }

    /// Does what would cause a loss if the site trusted its store.
    async fn provoke(&mut self, site: &Site, outcome: Outcome) {
        let Self { ann, peer, .. } = self;
        if outcome != Serves {
            site.first().wait_for("status", ACCEPT).await;
            // While the other hosts start, there is another reason to reject it.
            let supersede = "backup create new --supersedes real.backup";
            site.first().wait_for(supersede, "real.backup").await;
            assert_fails(&site.first().gaggle(supersede).await, 1, "real.backup");
        }
        if outcome == Closed {
            assert_fails(&site.first().gaggle("backup now").await, 1, "found no data");
            until(503, || site.readiness());
        } else {
            site.ups.iter().for_each(|up| up.wait_ready(PATIENCE));
        }
        if outcome == Staging {
            ann.call("DELETE", &format!("{}?delete_media=true", self.pictures[1].0), "", &Value::Null);
        } else if outcome == Suspect {
            save_policy(&mut self.browser, PASSWORD);
            // The vector of a lone host now covers that of the real backup.
            (0..60).for_each(|number| drop(send(ann, "statuses", json!({"status": number.to_string()}))));
            assert_eq!(site.first().gaggle("backup now").await.json()["pruned"], 0);
            claim(peer, "bob", &[ann], &page(peer, "list", &[ann], json!({})));
            let followers = text(&peer.fetch_as("bob", &text(&uri(ann)))["followers"]) + "_synchronization";
            assert!(text(&peer.fetch_as("bob", &followers)["error"]).contains("Try again later"));
            assert_eq!(fetch_status(ann, &self.newest["uri"]), 503);
        }
        sleep(TWO_PASSES).await;
        let expected = usize::from(outcome != Serves);
        // The process that responds may lack the others' reports for a moment.
        let alarms = eventually("the alarm", async || {
            let alarms = site.suspicions().await;
            if alarms.len() >= expected { Ok(alarms) } else { Err(alarms) }
        });
        assert_eq!(alarms.await.len(), expected);
        if outcome == Closed && site.machines.len() == 1 {
            let status = site.first().gaggle("status").await.out;
            assert!(!status.contains("is catching up"), "{status}");
        } else if outcome == Suspect {
            ann.get(&path(&self.pinned, ""));
        }
    }

    fn check_readable(&self) {
        let Self { ann, peer, .. } = self;
        assert!(self.pictures.iter().all(|(post, bytes)| picture(ann, post) == *bytes));
        assert!(!download(&self.upload["url"]).is_empty());
        assert_eq!(ann.get(&path(&self.pinned, ""))["pinned"], true);
        assert!(home(ann).contains(&"for my followers".to_owned()));
        assert_eq!(["followers", "following"].map(|of| list(ann, &format!("accounts/{}/{of}", ann.id)).len()), [1, 1]);
        assert!(!peer.received().iter().any(|kind| ["Undo", "Reject", "Delete"].contains(&kind.as_str())));
    }
}

async fn survive_each_mishap(hosts: u8) {
    if clock::library().is_none() {
        return skip("libfaketime is missing");
    }
    let mut site = Site::found(hosts).await;
    let mut life = Life::live(&mut site).await;
    let [saved_backups, clock] = ["saved", "clock"].map(|name| site.first().home.path().join(name));
    let bucket = site.bucket.lock().unwrap().clone();
    let backups = files(&site.destination(), "");
    copy(&site.destination(), &saved_backups);
    for (name, steps, outcome) in MISHAPS {
        println!("{name}");
        let mut wrapper = Vec::new();
        for step in steps {
            match step {
                Remove(path) => site.folders().for_each(|folder| fs::remove_dir_all(folder.join(path)).unwrap()),
                RollBack => site.load("old"),
                Run(command) => drop(site.first().gaggle(command).await.json()),
                SetClock(seconds) => {
                    clock::set(&clock, *seconds);
                    wrapper = clock::wrapper(&clock);
                }
            }
        }
        let media = site.media();
        site.launch(&wrapper);
        life.provoke(&site, outcome).await;
        site.stop();
        assert_eq!(site.media(), media);
        if outcome != Serves {
            assert!(backups.iter().all(|path| path.exists()));
            site.load("real");
        }
        site.start();
        life.check_readable();

        site.load("real");
        *site.bucket.lock().unwrap() = bucket.clone();
        copy(&saved_backups, &site.destination());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs faketime"]
async fn one_host_survives_each_mishap() {
    survive_each_mishap(1).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: takes over a minute, and needs faketime"]
async fn three_hosts_survive_each_mishap() {
    survive_each_mishap(3).await;
}
