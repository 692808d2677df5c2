//! Several passes over a source that changes between them.

use std::collections::BTreeMap;
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};
use rusqlite::Connection;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::super::{FEDERATING, fetch_status};
use super::gotosocial::{self, id};
use super::story::*;
use super::{FINISH, until};
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::garage::Garage;
use gaggle_testkit::processes::{Postgres, skip};

/// The accounts are 11 to 15, and the posts that changes add or touch have these numbers. Few numbers make changes collide.
const POSTS: std::ops::Range<u64> = 100..112;
const READERS: [&str; 5] = ["ann", "bob", "cat", "dan", ""];

/// What a change can do. `{a}` is a member, `{b}` any account, `{p}` and `{q}` are posts, `{new}` is a new id, `{now}` a new
/// date, `{n}` a digit and `{v}` a visibility.
const CHANGES: [&str; 35] = [
    POST,
    POST,
    REPLY,
    REPLY,
    "DELETE FROM statuses WHERE id = '{p}' OR boost_of_id = '{p}'",
    "UPDATE statuses SET visibility = {v} WHERE id = '{p}'",
    "UPDATE statuses SET federated = NOT federated WHERE id = '{p}' AND local AND in_reply_to_id IS NULL
     AND id NOT IN (SELECT in_reply_to_id FROM statuses WHERE in_reply_to_id NOT NULL)",
    "INSERT INTO status_edits (id, text, created_at) SELECT '{new}', text, coalesce(edited_at, created_at) FROM statuses WHERE id = '{p}';
     UPDATE statuses SET edits = json_insert(coalesce(edits, '[]'), '$[#]', '{new}'), text = 'edit {new}', content = 'edit {new}',
     edited_at = '{now}' WHERE id = '{p}'",
    "INSERT INTO mentions (id, status_id, target_account_id) VALUES ('{new}', '{p}', '{a}');
     UPDATE statuses SET mentions = json_array('{new}') WHERE id = '{p}'",
    "UPDATE statuses SET attachments = iif(attachments IS NULL, json_array('{picture}'), NULL) WHERE id = '{p}' AND local",
    "UPDATE statuses SET pinned_at = iif(pinned_at IS NULL, '{now}', NULL) WHERE id = '{p}' AND local AND visibility = 2",
    "DELETE FROM status_faves WHERE account_id = '{a}' AND status_id = '{p}';
     INSERT INTO status_faves (id, account_id, status_id, created_at, uri) VALUES ('{new}', '{a}', '{p}', '{now}', '{base}/{new}')",
    "DELETE FROM status_faves WHERE account_id = '{a}'",
    "INSERT INTO statuses (id, account_id, boost_of_id, created_at, visibility, local, federated, uri)
     SELECT '{new}', '{a}', '{p}', '{now}', 2, 1, 1, '{base}/{new}' FROM statuses WHERE id = '{p}' AND visibility = 2
     AND NOT EXISTS (SELECT 1 FROM statuses WHERE account_id = '{a}' AND boost_of_id = '{p}')",
    "DELETE FROM statuses WHERE account_id = '{a}' AND boost_of_id NOT NULL",
    "INSERT INTO status_bookmarks (id, account_id, status_id, created_at) SELECT '{new}', '{a}', '{p}', '{now}'
     WHERE NOT EXISTS (SELECT 1 FROM status_bookmarks WHERE account_id = '{a}' AND status_id = '{p}')",
    FOLLOW,
    FOLLOW,
    "DELETE FROM follows WHERE account_id = '{b}' AND target_account_id = '{a}' OR account_id = '{a}' AND target_account_id = '{b}'",
    "INSERT INTO follows SELECT * FROM follow_requests; DELETE FROM follow_requests",
    "UPDATE accounts SET locked = NOT locked WHERE id = '{a}'",
    "DELETE FROM follows WHERE account_id IN ('{a}', '{b}') AND target_account_id IN ('{a}', '{b}');
     DELETE FROM follow_requests WHERE account_id IN ('{a}', '{b}') AND target_account_id IN ('{a}', '{b}');
     DELETE FROM blocks WHERE account_id = '{a}' AND target_account_id = '{b}';
     INSERT INTO blocks (id, account_id, target_account_id, created_at, uri)
     SELECT '{new}', '{a}', '{b}', '{now}', '{base}/{new}' WHERE '{a}' <> '{b}'",
    "DELETE FROM blocks WHERE account_id = '{a}'",
    "UPDATE accounts SET display_name = 'Name {n}', note_raw = 'Bio {n}', note = 'Bio {n}' WHERE id = '{b}'",
    "UPDATE accounts SET hides_to_public_from_unauthed_web = {n} % 2 WHERE id = '{a}'",
    "UPDATE accounts SET suspended_at = iif(suspended_at IS NULL AND {n} < 5, '{now}', NULL) WHERE id = '{b}'",
    "UPDATE tokens SET scope = iif(scope = 'read', 'read write', 'read') WHERE user_id = '{a}'",
    "UPDATE lists SET title = 'List {n}'; DELETE FROM filter_keywords WHERE {n} < 3 AND keyword = 'two'",
    "DELETE FROM filter_statuses; INSERT INTO filter_statuses (id, filter_id, status_id) SELECT '{new}', id, '{p}' FROM filters",
    // These change only a part of a post's row, or an account that it names.
    "UPDATE status_edits SET text = 'earlier {n}'",
    "UPDATE media_attachments SET description = 'picture {n}'",
    "UPDATE mentions SET target_account_id = '{b}' WHERE status_id = '{p}'",
    "UPDATE accounts SET sensitized_at = iif(sensitized_at IS NULL, '{now}', NULL) WHERE id = '{b}'",
    // Dan's account goes or returns, and Cat and Dan swap their addresses.
    "UPDATE users SET confirmed_at = iif(confirmed_at IS NULL, '{now}', NULL) WHERE id = '{dan}'",
    "UPDATE users SET email = iif(email LIKE 'cat%', 'dan', 'cat') || '@mail.example' WHERE email LIKE 'cat%' OR email LIKE 'dan%'",
];
const POST: &str = "INSERT INTO statuses (id, account_id, created_at, text, content, visibility, local, federated, uri)
     SELECT '{p}', id, '{now}', 'post {new}', 'post {new}', {v}, domain IS NULL, 1, uri || '/{p}' FROM accounts
     WHERE id = '{b}' AND NOT EXISTS (SELECT 1 FROM statuses WHERE id = '{p}' OR in_reply_to_id = '{p}')";
const REPLY: &str =
    "INSERT INTO statuses (id, account_id, created_at, text, visibility, local, federated, uri, in_reply_to_id)
     SELECT '{p}', '{a}', '{now}', 'reply {new}', {v}, 1, 1, '-', id FROM statuses
     WHERE id = '{q}' AND NOT EXISTS (SELECT 1 FROM statuses WHERE id = '{p}' OR in_reply_to_id = '{p}')";
const FOLLOW: &str = "DELETE FROM follows WHERE account_id = '{b}' AND target_account_id = '{a}';
     DELETE FROM follow_requests WHERE account_id = '{b}' AND target_account_id = '{a}';
     INSERT INTO follows (id, account_id, target_account_id, created_at, uri) SELECT '{new}', '{b}', '{a}', '{now}', uri || '/{new}'
     FROM accounts WHERE id = '{b}' AND id <> '{a}'
     AND NOT EXISTS (SELECT 1 FROM blocks WHERE account_id IN ('{a}', '{b}') AND target_account_id IN ('{a}', '{b}'))";

/// A source, and the changes that it has had.
struct Changing {
    database: Connection,
    base: String,
    random: ChaCha8Rng,
    history: Vec<String>,
}

impl Changing {
    fn below(&mut self, limit: u64) -> u64 {
        self.random.next_u64() % limit
    }

    fn part_of(&mut self, duration: Duration) -> Duration {
        duration * u32::try_from(self.below(100)).unwrap() / 100
    }

    fn change(&mut self, count: usize) {
        for _ in 0..count {
            let number = self.history.len() as u64;
            let mut sql = CHANGES[usize::try_from(self.below(CHANGES.len() as u64)).unwrap()].to_owned();
            let member = 11 + self.below(4);
            let values = [
                ("{a}", id(if member == 14 { 15 } else { member })),
                ("{b}", id(11 + self.below(5))),
                ("{p}", id(POSTS.start + self.below(POSTS.end - POSTS.start))),
                ("{q}", id(POSTS.start + self.below(POSTS.end - POSTS.start))),
                ("{new}", id(1_000 + number)),
                ("{now}", format!("2024-05-03 {:02}:{:02}:00", number / 60, number % 60)),
                ("{n}", self.below(10).to_string()),
                ("{v}", self.below(7).max(2).to_string()),
                ("{picture}", id(31)),
                ("{dan}", id(15)),
                ("{base}", self.base.clone()),
            ];
            values.iter().for_each(|(name, value)| sql = sql.replace(name, value));
            self.database.execute_batch(&sql).unwrap_or_else(|error| panic!("{sql}: {error}"));
            self.history.push(sql);
        }
    }
}

/// Adds Dan, who is like Cat.
fn add_dan(database: &Connection) {
    let copy = |table: &str, changes: &str| {
        let sql = format!(
            "CREATE TEMP TABLE copy AS SELECT * FROM {table} WHERE id = '{}'; UPDATE copy SET id = '{dan}', {changes};
             INSERT INTO {table} SELECT * FROM copy; DROP TABLE copy",
            id(13),
            dan = id(15)
        );
        database.execute_batch(&sql.replace("{dan}", &id(15))).unwrap();
    };
    copy(
        "accounts",
        "username = 'dan', uri = replace(uri, 'cat', 'dan'), public_key_uri = replace(public_key_uri, 'cat', 'dan')",
    );
    copy("users", "account_id = '{dan}', email = 'dan@mail.example'");
    copy("tokens", &format!("user_id = '{{dan}}', access = '{TOKEN}dan'"));
}

/// Removes what differs between two clusters with the same data: a timestamp has the lane of its cluster's host.
fn without_timestamps(value: &mut Value) {
    match value {
        Value::Object(fields) => fields.values_mut().for_each(without_timestamps),
        Value::Array(items) => items.iter_mut().for_each(without_timestamps),
        Value::String(text) => {
            let is_timestamp = |word: &str| word.len() > 16 && word.bytes().take(17).all(|byte| byte.is_ascii_digit());
            let words = text.split(['/', '-']).map(|word| if is_timestamp(word) { &word[..12] } else { word });
            *text = Vec::from_iter(words).join("/");
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// All that each member and a visitor can read.
fn responses(scene: &Scene, known: &Known) -> BTreeMap<String, (u16, Value)> {
    until(200, || fetch_status(&scene.app(""), &json!(format!("{}/actor", scene.base()))));
    let own = ["timelines/home", "timelines/public", "favourites", "bookmarks", "blocks", "follow_requests", "lists"];
    let own = own.into_iter().chain(["accounts/verify_credentials", "conversations", "notifications/unread_count"]);
    let mut paths = Vec::from_iter(own.map(|path| format!("v1/{path}")));
    paths.extend(["v2/filters".to_owned(), "v1/notifications".to_owned()]);
    for post in (1..8).chain(POSTS).map(id) {
        let parts = ["", "/history", "/context", "/favourited_by", "/reblogged_by"];
        paths.extend(parts.map(|part| format!("v1/statuses/{post}{part}")));
    }
    for account in (11..16).map(id) {
        let parts = ["", "/statuses", "/statuses?pinned=true", "/followers", "/following"];
        paths.extend(parts.map(|part| format!("v1/accounts/{account}{part}")));
        paths.push(format!("v1/accounts/relationships?id={account}"));
    }

    let mut all = BTreeMap::new();
    for name in READERS {
        let app = scene.app(name);
        for path in &paths {
            let (status, mut body) = app.ask("GET", &format!("/api/{path}"), "");
            assert!(status < 429, "{name} {path}: {status} {body}");
            // This notification has the date of the last pass.
            for notice in body.as_array_mut().into_iter().flatten().filter(|one| one["changes"].is_string()) {
                *notice = notice["changes"].take();
            }
            without_timestamps(&mut body);
            all.insert(format!("{name} {path}"), (status, body));
        }
        all.insert(format!("{name} writes"), (app.ask("POST", "/api/v1/lists", "{}").0, Value::Null));
    }
    let mut browser = Browser::at(&scene.site.gateway());
    let status = browser.log_in("cat@mail.example", PASSWORD, "").status;
    all.insert("the owner of an address".to_owned(), (status, json!(browser.me().body.contains("\"dan\""))));
    let picture = scene.app("").agent.get(format!("{}{}", scene.base(), known.picture)).call().unwrap();
    all.insert("a picture".to_owned(), (picture.status().as_u16(), Value::Null));
    all
}

/// Begins a pass, and kills it after some time.
async fn interrupt(scene: &Scene, known: &Known, options: &[&str], after: Duration) {
    let mut run = scene.command(known).args(options).stdout(std::process::Stdio::null()).spawn().unwrap();
    if tokio::time::timeout(after, run.wait()).await.is_err() {
        run.kill().await.unwrap();
    }
}

/// Runs passes ahead and last passes, and kills some. Then compares the site with one that has had a single pass.
async fn check_seed(seed: u64, postgres: Option<&Postgres>) {
    let mut scene = Scene::start().await;
    // Otherwise the site would fetch Cy again at a time of its own.
    scene.site.stop();
    let host = |(name, port): (&str, u16)| {
        let addr = format!("127.0.0.1:{}", scene.site.ports.get(port));
        format!(
            "[[host]]\nname = '{name}'\nprocess = [{{ id = '{}1', role = 'worker', addr = '{addr}' }}]\n",
            name.to_uppercase()
        )
    };
    let hosts = scene.site.topology() + &[("b", 3), ("c", 4)].map(host).concat();
    let topology = hosts + &FEDERATING.replace("allow_private = true", "allow_private = false");
    std::fs::write(scene.site.path("topology.toml"), topology).unwrap();
    std::fs::remove_dir_all(scene.site.path("data")).unwrap();
    scene.site.start().await;
    let (mut known, database) = block_in_place(|| gotosocial::write(&scene));
    add_dan(&database);
    // The order of posts with one date is that of their arrival.
    database
        .execute_batch(&format!(
            "UPDATE statuses SET created_at = '{DATE}.' || substr(id, -3) WHERE created_at = '{DATE}'"
        ))
        .unwrap();
    let mut source =
        Changing { database, base: scene.base(), random: ChaCha8Rng::seed_from_u64(seed), history: Vec::new() };
    let change = |source: &mut Changing, known: &mut Known, count| {
        source.change(count);
        postgres.into_iter().for_each(|postgres| gotosocial::copy_to(postgres, &source.database, known));
    };
    change(&mut source, &mut known, 80);

    scene.take_over_with(&known, &["--ahead"]).await.json();
    let mut duration = Duration::ZERO;
    for _ in 0..2 {
        change(&mut source, &mut known, 25);
        let start = tokio::time::Instant::now();
        let ahead = scene.take_over_with(&known, &["--ahead"]).await.json();
        assert!(ahead["changes"]["unchanged"].as_u64() > Some(0), "{ahead}");
        duration = duration.max(start.elapsed());
        for _ in 0..3 {
            change(&mut source, &mut known, 10);
            interrupt(&scene, &known, &["--ahead"], source.part_of(duration)).await;
        }
    }
    change(&mut source, &mut known, 15);
    interrupt(&scene, &known, &FINISH, source.part_of(duration)).await;
    let of_passes = scene.take_over(&known).await.json();
    let after_passes = block_in_place(|| responses(&scene, &known));

    scene.site.stop();
    std::fs::remove_dir_all(scene.site.path("data")).unwrap();
    scene.site.start().await;
    let of_one = scene.take_over(&known).await.json();
    let after_one = block_in_place(|| responses(&scene, &known));

    // The pass that was to be killed may have finished.
    if of_passes["written"] == true {
        assert!(of_passes["changes"]["writes"].as_u64() < of_one["changes"]["writes"].as_u64(), "{of_passes} {of_one}");
        assert_eq!(of_passes["rows"], of_one["rows"], "seed {seed}");
    }
    for (request, expected) in &after_one {
        let (status, body) = &after_passes[request];
        assert!(
            after_passes[request] == *expected,
            "seed {seed}, {request}:\n{status} {body}\n{} {}",
            expected.0,
            expected.1
        );
    }
}

/// Set `GAGGLE_IT_TRIES` for further seeds.
fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("GAGGLE_IT_TRIES").map_or(1, |tries| tries.parse().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn any_passes_give_the_result_of_one_pass_over_the_final_source() {
    for seed in seeds() {
        check_seed(seed, None).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn any_passes_over_postgresql_give_the_result_of_one() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    for seed in seeds() {
        check_seed(1_000 + seed, Some(&postgres)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_later_pass_plans_only_what_has_changed_and_what_depends_on_it() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let scene = Scene::start().await;
    let known = super::mastodon::write(&scene, &postgres).await;
    let [direct, remote, ann] = [3, 5, 11].map(known.id);
    let unchanged_after = async |change: &str, options: &[&str]| {
        postgres.client().await.batch_execute(change).await.unwrap();
        scene.take_over_with(&known, options).await.json()["changes"]["unchanged"].take()
    };
    assert_eq!(unchanged_after("", &["--ahead"]).await, 0);
    // Cy, three follows, a like and three posts. The others lack a file, are damaged, or precede their parent.
    assert_eq!(unchanged_after("", &["--ahead"]).await, 8);
    assert_eq!(unchanged_after(&format!("UPDATE mentions SET account_id = {ann}"), &["--ahead"]).await, 7);
    assert_eq!(unchanged_after(&format!("DELETE FROM statuses WHERE id = {remote}"), &FINISH).await, 6);
    block_in_place(|| {
        until(200, || scene.status());
        let status = |name| scene.app(name).ask("GET", &format!("/api/v1/statuses/{direct}"), "").0;
        assert_eq!(["ann", "cat"].map(status), [200, 404]);
        assert_eq!(scene.app("ann").get("/api/v1/favourites"), json!([]));
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeat_removes_the_journal_that_a_killed_last_pass_has_left() {
    let scene = Scene::start().await;
    let (known, database) = block_in_place(|| gotosocial::write(&scene));
    let [journal, kept, foreign] = ["takeover-journal.sqlite", "kept", "foreign"].map(|name| scene.site.path(name));
    scene.take_over_with(&known, &["--ahead"]).await.json();
    std::fs::copy(&journal, &foreign).unwrap();
    database.execute_batch("UPDATE lists SET title = 'Changed'").unwrap();
    // A second name keeps the file, as a kill just before its removal does.
    std::fs::hard_link(&journal, &kept).unwrap();
    scene.take_over(&known).await.json();
    std::fs::rename(kept, &journal).unwrap();

    assert_eq!(scene.take_over(&known).await.json()["written"], false);
    assert!(!journal.exists());
    // A journal that names another pass may be another cluster's.
    scene.take_over_with(&known, &["--finish", "--journal", foreign.to_str().unwrap()]).await.json();
    assert!(foreign.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_staff_read_a_copy_and_only_until_the_next_pass() {
    let scene = Scene::start().await;
    let (known, database) = block_in_place(|| gotosocial::write(&scene));
    database.execute_batch(&format!("UPDATE users SET admin = 1 WHERE id = '{}'", id(11))).unwrap();
    let estimate = scene.take_over_with(&known, &["--check"]).await.json();
    assert_eq!(block_in_place(|| scene.status()), 200);

    let ahead = scene.take_over_with(&known, &["--ahead"]).await.json();
    assert_eq!([&estimate["rows"], &estimate["bytes"]["media"]], [&ahead["rows"], &json!(PICTURE.len())]);
    assert_eq!(ahead["links"].as_object().unwrap().len(), 1);
    let link = text(&ahead["links"]["ann"]).replace(&scene.base(), "");
    let [mut ann, mut stranger] = [(); 2].map(|()| Browser::at(&scene.site.gateway()));
    block_in_place(|| {
        assert_eq!(ann.get(&link).status, 303);
        ann.get("/api/v1/timelines/home").is(200, "followers");
        ann.post("/api/v1/statuses", json!({"status": "no"})).is(403, "you can only read it");
        assert_eq!([stranger.get("/").status, stranger.get(&format!("{link}x")).status], [503, 503]);
        assert_eq!(scene.app("ann").ask("GET", "/api/v1/timelines/home", "").0, 503);
    });

    let other = scene.site.path("another-journal");
    let ended = scene.take_over_with(&known, &["--finish", "--journal", other.to_str().unwrap()]).await;
    assert!(ended.status == Some(2) && ended.err.contains("is not its latest journal"), "{ended:?}");
    let source = scene.site.path("sqlite.db");
    let ended = scene.take_over_with(&known, &["--finish", "--journal", source.to_str().unwrap()]).await;
    assert!(ended.status == Some(2) && ended.err.contains("is not the journal of a takeover"), "{ended:?}");

    // The deleted post has the only picture.
    database.execute_batch(&format!("DELETE FROM statuses WHERE id = '{}'", id(1))).unwrap();
    let account = text(&block_in_place(|| ann.me().ok())["id"]);
    let posts = block_in_place(|| ann.get(&format!("/api/v1/accounts/{account}/statuses?only_media=true")).ok());
    let picture = text(&posts[0]["media_attachments"][0]["url"]).replace(&scene.base(), "");
    assert_eq!(block_in_place(|| ann.get(&picture).status), 200);
    let last = scene.take_over(&known).await.json();
    assert_eq!([&last["finished"], &last["changes"]["files"]], [&json!(true), &json!(0)]);
    block_in_place(|| {
        until(200, || scene.status());
        let ann = std::cell::RefCell::new(ann);
        until(401, || ann.borrow_mut().me().status);
        assert_eq!([&picture, &known.picture].map(|path| stranger.get(path).status), [404, 404]);
        assert_eq!(scene.app("ann").get("/api/v2/search?q=public&type=statuses")["statuses"], json!([]));
    });
    assert!(!scene.site.gaggle(&["export"], b"").await.out.contains(&format!("was-{}", id(1))));
    assert!(!scene.site.path("takeover-journal.sqlite").exists());
    assert_eq!(scene.peer.received(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Garage"]
async fn media_come_from_a_bucket() {
    use object_store::ObjectStoreExt as _;

    let Some(mut garage) = Garage::start().await else { return skip("this machine has no Garage") };
    let scene = Scene::start().await;
    let (mut known, _database) = block_in_place(|| gotosocial::write(&scene));
    let key = known.picture.replace("/fileserver", "old");
    garage.client().put(&key.into(), PICTURE.into()).await.unwrap();
    let credentials = scene.site.path("s3.env");
    std::fs::write(&credentials, garage.variables().map(|(name, value)| format!("{name}={value}\n")).concat()).unwrap();
    known.media = format!("{}/old", garage.url());
    known.command.extend(["--s3-credentials".to_owned(), credentials.to_str().unwrap().to_owned()]);
    assert_eq!(scene.take_over_with(&known, &["--check"]).await.json()["bytes"]["media"], PICTURE.len());
    assert_eq!(scene.take_over_with(&known, &["--ahead"]).await.json()["changes"]["files"], 1);

    // The second file is missing, so each pass asks for it. An outage must not count as its absence.
    garage.kill().await;
    let ended = scene.take_over(&known).await;
    assert!(ended.status == Some(1) && ended.err.contains("cannot read from the bucket"), "{ended:?}");
    garage.start_again().await;
    assert_eq!(scene.take_over(&known).await.json()["changes"]["files"], 0);
    block_in_place(|| {
        until(200, || scene.status());
        let mut picture = scene.app("").agent.get(format!("{}{}", scene.base(), known.picture)).call().unwrap();
        assert_eq!(picture.body_mut().read_to_vec().unwrap(), PICTURE);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_was_restored_to_the_middle_of_a_pass_is_rejected() {
    let mut scene = Scene::start().await;
    let (known, database) = block_in_place(|| gotosocial::write(&scene));
    // A pipe in place of a file holds the pass up before it writes, and a table that vanishes stops it afterwards.
    let pipe = scene.media().join("missing.png");
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    database.execute_batch("CREATE TABLE other (a)").unwrap();
    let mut run = scene.command(&known).arg("--ahead").spawn().unwrap();
    block_in_place(|| until(503, || scene.status()));

    let backup = scene.site.path("backup");
    let backup = backup.to_str().unwrap();
    scene.site.gaggle(&["backup", "create", backup, "--json"], b"").await.json();
    database.execute_batch("DROP TABLE other").unwrap();
    block_in_place(|| std::fs::File::create(&pipe).unwrap());
    assert_eq!(run.wait().await.unwrap().code(), Some(1));
    std::fs::remove_file(pipe).unwrap();

    scene.site.stop();
    std::fs::remove_dir_all(scene.site.path("data")).unwrap();
    scene.site.gaggle(&["backup", "restore", backup, "--host", "a", "--json"], b"").await.json();
    scene.site.start().await;
    let ended = scene.take_over(&known).await;
    assert!(ended.err.contains("lacks writes of an earlier pass"), "{ended:?}");
}
