//! `gaggle takeover`, with one small story as the source of each program.

mod choices;
mod gotosocial;
mod mastodon;
mod passes;
mod restrictions;
mod servers;
mod story;

use data_encoding::BASE64;
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RsaKeyPair, UnparsedPublicKey};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::peer::{Peer, path};
use super::{fetch_status, list, relationship, resolve, send, site, texts, until};
use gaggle_federation::signature::SigningKey;
use gaggle_testkit::http::browser::{Browser, code_at};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::{Ended, binary};
use gaggle_testkit::processes::{App, Postgres, skip};
use story::*;

/// The options of a last pass. Each source lacks one file.
const FINISH: [&str; 2] = ["--finish", "--accept-missing-files"];

impl Scene {
    async fn start() -> Self {
        let site = site("").await;
        let peer = Peer::start(site.gateway()).await;
        let cy = peer.actor("cy", json!({}));
        Self { site, peer, cy }
    }

    fn command(&self, known: &Known) -> tokio::process::Command {
        let mut command = self.site.program(binary());
        command.arg("takeover").args(&known.command).arg("--media").arg(&known.media).arg("--json");
        command.arg("--exceptions").arg(self.site.path("exceptions.txt")).kill_on_drop(true);
        command.current_dir(self.site.path(""));
        command
    }

    async fn take_over(&self, known: &Known) -> Ended {
        self.take_over_with(known, &FINISH).await
    }

    async fn take_over_with(&self, known: &Known, options: &[&str]) -> Ended {
        gaggle_testkit::processes::cli::run(self.command(known).args(options), "").await
    }

    /// An app with the old token of a member. The name of a visitor is empty.
    fn app(&self, name: &str) -> App {
        App::at(vec![self.site.gateway()], &if name.is_empty() { String::new() } else { format!("{TOKEN}{name}") })
    }

    /// The status of a request for the site's description, or 0 while the site restarts.
    fn status(&self) -> u16 {
        let response = self.app("").agent.get(format!("{}/api/v2/instance", self.base())).call();
        response.map_or(0, |response| response.status().as_u16())
    }

    /// Runs the last pass, and waits until the site serves.
    async fn finish(&self, known: &Known) -> Value {
        let summary = self.take_over(known).await.json();
        block_in_place(|| until(200, || self.status()));
        summary
    }

    fn exceptions(&self) -> String {
        std::fs::read_to_string(self.site.path("exceptions.txt")).unwrap()
    }

    /// Checks that a takeover stops with this text, and that the site has not begun to move.
    async fn check_stops(&self, known: &Known, part: &str) {
        let ended = self.take_over(known).await;
        assert!(ended.status == Some(2) && ended.err.contains(part), "{ended:?}");
        assert_eq!(block_in_place(|| self.status()), 200);
    }
}

fn members(scene: &Scene, known: &Known) {
    let ann = scene.app("ann");
    let id = known.id;
    assert_eq!(ann.get("/api/v1/accounts/verify_credentials")["id"], id(11));
    assert_eq!(scene.app("cat").ask("POST", "/api/v1/statuses", r#"{"status": "no"}"#).0, 403);
    assert_eq!(relationship(&scene.app("cat"), &id(12))["requested"], true);
    assert_eq!(list(&ann, &format!("lists/{}/accounts", id(50))).len(), 2);
    assert_eq!(ann.get(&format!("/api/v2/filters/{}", id(51)))["keywords"].as_array().unwrap().len(), 2);
    assert_eq!(scene.app("bob").get("/api/v1/notifications/unread_count")["count"], 0);
    let notice = &list(&ann, "notifications")[0];
    assert!(text(&notice["changes"]).contains("1 × posts, narrowed: the file"), "{notice}");
    assert_eq!(ann.get("/api/v1/notifications/unread_count")["count"], 1);

    let credentials =
        json!({"grant_type": "client_credentials", "client_id": CLIENT_ID, "client_secret": CLIENT_SECRET});
    assert_eq!(scene.app("").ask("POST", "/oauth/token", &credentials.to_string()).0, 200);
    let log_in = |name: &str, password: &str, code: &str| {
        Browser::at(&scene.site.gateway()).log_in(&format!("{name}@mail.example"), password, code).status == 200
    };
    assert_eq!(
        [hash(PASSWORD).as_str(), PASSWORD, PASSWORD].map(|password| log_in("ann", password, "")),
        [false, true, true]
    );
    let codes = ["", &code_at(TOTP_SECRET, 0), RECOVERY_CODE, RECOVERY_CODE];
    assert_eq!(codes.map(|code| log_in("bob", PASSWORD, code)), [false, true, true, false]);
}

/// `seventh` are the readers of the post that differs between the sources.
fn posts(scene: &Scene, known: &Known, seventh: &[&str]) {
    let ann = scene.app("ann");
    let path = |number| format!("/api/v1/statuses/{}", (known.id)(number));
    let everybody = ["ann", "bob", "cat", ""];
    let readers: [&[&str]; 7] = [&everybody, &["ann", "bob"], &["bob", "cat"], &everybody, &everybody, &[], seventh];
    for (number, expected) in (1..).zip(readers) {
        let reads = |name: &&str| scene.app(name).ask("GET", &path(number), "").0 == 200;
        assert_eq!(Vec::from_iter(everybody.into_iter().filter(reads)), expected, "post {number}");
    }

    let first = ann.get(&path(1));
    assert_eq!([&first["created_at"], &first["edited_at"]], ["2024-05-01T10:00:00.000Z", "2024-05-02T10:00:00.000Z"]);
    assert_eq!(texts(ann.get(&format!("{}/history", path(1))).as_array().unwrap()), ["public", "first"]);
    assert_eq!(first["media_attachments"].as_array().unwrap().len(), 1);
    let mut picture = ann.agent.get(format!("{}{}", scene.base(), known.picture)).call().unwrap();
    assert_eq!(picture.body_mut().read_to_vec().unwrap(), PICTURE);

    let page = format!("{}/@ann/{}", scene.base(), (known.id)(1));
    assert_eq!(resolve(&ann, "statuses", &page).unwrap()["id"], first["id"]);
    assert_eq!(scene.app("").ask("GET", "/api/v1/timelines/public", "").0, 401);

    // The reply has an earlier id than its parent.
    let remote = ann.get(&path(5));
    assert_eq!([&remote["content"], &remote["id"]], [&json!("<p>remote</p>"), &ann.get(&path(4))["in_reply_to_id"]]);
    let older = list(&ann, &format!("accounts/{}/statuses?max_id={}", (known.id)(11), (known.id)(4)));
    assert_eq!(texts(&older).first().map(String::as_str), Some("public"));
    assert!(!texts(&older).contains(&"reply".to_owned()));
}

/// Waits for an activity, and checks that Ann's old key has signed it.
fn take_signed(scene: &Scene, known: &Known, kind: &str) -> Value {
    let activity = scene.peer.take(kind);
    let header = |name: &str| scene.peer.header(&activity, name).unwrap();
    let signature = header("signature");
    let field = |name: &str| signature.split_once(&format!("{name}=\"")).unwrap().1.split('"').next().unwrap();
    let line =
        |name| format!("{name}: {}", if name == "(request-target)" { "post /inbox".to_owned() } else { header(name) });
    let signed = Vec::from_iter(field("headers").split(' ').map(line)).join("\n");

    let pair = RsaKeyPair::from_pkcs8(&MEMBER_KEY).unwrap();
    let key = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, pair.public());
    key.verify(signed.as_bytes(), &BASE64.decode(field("signature").as_bytes()).unwrap()).unwrap();
    assert_eq!(field("keyId"), known.key_id);
    activity
}

fn other_server(scene: &Scene, known: &Known) {
    let Scene { peer, .. } = scene;
    let ann = scene.app("ann");
    let actor = format!("{}/users/ann", scene.base());
    let [own, remote] = [1, 5].map(|number| json!({"id": (known.id)(number)}));
    let uri = json!(format!("{actor}/statuses/{}", text(&own["id"])));
    assert_eq!(peer.received(), [""; 0]);
    let document = peer.fetch_as("cy", &actor);
    assert_eq!(document["publicKey"]["publicKeyPem"], SigningKey::from_pkcs8(&MEMBER_KEY).unwrap().public_pem());
    assert_eq!([&document["id"], &document["followers"]], [&json!(actor), &json!(format!("{actor}/followers"))]);
    assert_eq!(peer.fetch_as("cy", &text(&uri))["id"], uri);

    peer.act("cy", "Like", &uri);
    until(1, || ann.get(&path(&own, ""))["favourites_count"].clone());
    ann.call("POST", &path(&remote, "/unfavourite"), "", &json!({}));
    assert_eq!(take_signed(scene, known, "Undo")["object"]["id"], known.like);
    ann.call("PUT", &path(&own, ""), "", &json!({"status": "edited", "media_ids": [known.picture_id]}));
    assert_eq!(take_signed(scene, known, "Update")["object"]["id"], uri);
    ann.call("DELETE", &path(&own, ""), "", &json!({}));
    assert_eq!(take_signed(scene, known, "Delete")["object"]["id"], uri);
    peer.act("cy", "Delete", &json!(peer.url("cy/1")));
    until(404, || ann.ask("GET", &path(&remote, ""), "").0);

    let cy = (known.id)(14);
    send(&ann, &format!("accounts/{cy}/unfollow"), json!({}));
    assert_eq!(take_signed(scene, known, "Undo")["object"]["id"], format!("{}/old-follow", scene.base()));
    assert_eq!(relationship(&ann, &cy)["followed_by"], true);
    peer.act("cy", "Undo", &json!(peer.url("old-follow")));
    until(false, || relationship(&ann, &cy)["followed_by"].clone());
}

/// Takes a source over, and checks all that stays. `seventh` is as in [`posts`].
async fn check_takeover(scene: &mut Scene, known: &Known, seventh: &[&str]) {
    let summary = scene.take_over(known).await.json();
    let row = summary["rows"].as_array().unwrap().iter().find(|row| row["what"] == "posts").unwrap();
    assert_eq!([&row["narrowed"], &row["omitted"]], [1, 1], "{summary}");
    let exceptions = scene.exceptions();
    let damaged = format!("omitted\tstatuses {}\tits column created_at is damaged", (known.id)(6));
    assert!(exceptions.contains(&damaged) && exceptions.contains("cannot be read"), "{exceptions}");

    // A gateway finds the old identities again.
    scene.site.stop();
    scene.site.start().await;
    block_in_place(|| {
        until(200, || fetch_status(&scene.app(""), &json!(format!("{}/actor", scene.base()))));
        members(scene, known);
        posts(scene, known, seventh);
        other_server(scene, known);
    });

    assert_eq!(scene.take_over(known).await.json()["written"], false);
    let deleted = format!("/api/v1/statuses/{}", (known.id)(1));
    assert_eq!(block_in_place(|| scene.app("ann").ask("GET", &deleted, "").0), 404);
    let export = scene.site.gaggle(&["export"], b"").await.out;
    assert!(export.contains("followers"), "{export}");
    for secret in [TOKEN, CLIENT_SECRET, "$2b$", "former_key", "alias", "password", "totp"] {
        assert!(!export.contains(secret), "{secret} is in {export}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gotosocial_moves_in_although_the_first_run_is_killed() {
    let mut scene = Scene::start().await;
    let (known, database) = block_in_place(|| gotosocial::write(&scene));
    let change = |sql: &str| database.execute_batch(sql).unwrap();
    change("ALTER TABLE statuses ADD COLUMN circle");
    scene.check_stops(&known, "the column statuses.circle").await;
    change("ALTER TABLE statuses DROP COLUMN circle; UPDATE statuses SET visibility = 7 WHERE text = 'direct'");
    scene.check_stops(&known, "of visibility in statuses").await;
    change(
        "UPDATE statuses SET visibility = 6 WHERE text = 'direct'; INSERT INTO bun_migrations VALUES ('20260101000000')",
    );
    scene.check_stops(&known, "the schema version 20260101000000").await;
    change("DELETE FROM bun_migrations WHERE name > '2026'");

    // A host that has no data yet must not log an app out.
    assert_eq!(block_in_place(|| scene.app("ann").ask("GET", "/api/v1/bookmarks", "").0), 503);
    let mut first = scene.command(&known).args(FINISH).spawn().unwrap();
    block_in_place(|| until(503, || scene.status()));
    first.kill().await.unwrap();
    let newcomer = scene.site.gaggle(&["login", "ann"], b"").await;
    assert!(newcomer.err.contains("the server that is moving in"), "{newcomer:?}");

    let [main, log] = ["sqlite.db", "sqlite.db-wal"].map(|name| scene.site.path(name));
    let files = || [&main, &log].map(|path| blake3::hash(&std::fs::read(path).unwrap()));
    let before = files();
    check_takeover(&mut scene, &known, &["ann", "bob", "cat"]).await;
    assert_eq!(files(), before);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_mastodon_moves_in() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let mut scene = Scene::start().await;
    let known = mastodon::write(&scene, &postgres).await;
    let database = postgres.client().await;
    database.batch_execute("ALTER TABLE statuses ADD COLUMN circle_id bigint").await.unwrap();
    scene.check_stops(&known, "the column statuses.circle_id").await;
    database.batch_execute("ALTER TABLE statuses DROP circle_id; ALTER TABLE users ADD admin boolean").await.unwrap();
    scene.check_stops(&known, "post-deployment migrations").await;
    database.batch_execute("ALTER TABLE users DROP admin").await.unwrap();

    let path = scene.site.path("env");
    let environment = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, environment.replace("the salt", "another salt")).unwrap();
    scene.check_stops(&known, "cannot be decrypted").await;
    std::fs::write(&path, environment).unwrap();
    // A pass ahead reads without a snapshot, and a column of JSON may have line breaks.
    let change = "ALTER TABLE media_attachments ALTER file_meta TYPE json USING E'{\\n}'::json";
    database.batch_execute(change).await.unwrap();
    scene.take_over_with(&known, &["--ahead"]).await.json();
    check_takeover(&mut scene, &known, &[]).await;
}
