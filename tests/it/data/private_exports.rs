//! Private and direct posts outside their cluster: an export marks them, an import restores their audience, and a mirror never
//! has them.

use std::collections::BTreeMap;

use gaggle_base::error::ErrorCode;
use gaggle_base::id::UserId;
use gaggle_client::v2::{Client, Collection, FollowState, NewPost, Operation, PostId, Timeline, Value, Visibility};
use gaggle_client::{ClientError, ExportCursor, Identity};
use serde_json::Value as Json;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::{Cluster, LOOK, PATIENCE, Postgres, Ups, cli, skip};

/// The accounts, in the order of their ids. An export from the tables reads records in that order, so each kind of follower
/// comes once before ann and once after her.
const NAMES: [&str; 11] =
    ["early1", "approved1", "pending1", "removed1", "ann", "early2", "approved2", "pending2", "removed2", "bob", "cat"];

/// Every restricted post has this word in its text and in its request id.
const SECRET: &str = "secret";

/// The keys of the accounts, by name.
struct Accounts(BTreeMap<&'static str, Identity>);

/// What an account can see.
#[derive(Debug, PartialEq, Eq)]
struct Seen {
    /// Each post's text, visibility, recipients and likes, and whether it shows a parent.
    posts: BTreeMap<String, (Visibility, Vec<String>, u32, bool)>,
    follows_ann: FollowState,
    /// Whether the account is locked, its default visibility, and its pending follow requests.
    profile: (bool, Option<Visibility>, u32),
}

impl Accounts {
    fn generate() -> Self {
        let mut keys = NAMES.map(|_| Identity::generate().unwrap());
        keys.sort_by_key(|key| UserId::of(&key.public_key()));
        Self(NAMES.into_iter().zip(keys).collect())
    }

    fn id(&self, name: &str) -> UserId {
        UserId::of(&self.0[name].public_key())
    }

    /// Connects all accounts to one host, so that each sees the others' writes at once.
    async fn connect(&self, cluster: &Cluster) -> BTreeMap<&'static str, Client> {
        let mut clients = BTreeMap::new();
        for (name, key) in &self.0 {
            let options = cluster.options().identity(key.clone()).via(Some("lenss3".parse().unwrap()));
            clients.insert(*name, Client::connect(options).await.unwrap());
        }
        clients
    }

    /// Locks ann's account, gives her followers in every state, and writes posts of every visibility.
    async fn populate(&self, cluster: &Cluster) {
        let clients = self.connect(cluster).await;
        let write = async |name: &str, id: &str, op: Operation| {
            let deadline = Instant::now() + PATIENCE;
            while let Err(error) = clients[name].write(op.clone()).id(id.parse().unwrap()).await {
                let is_early = matches!(&error, ClientError::Refused(error) if error.code == ErrorCode::NeedsUpgrade);
                assert!(is_early && Instant::now() < deadline, "{name} {id}: {error}");
                sleep(LOOK).await;
            }
        };
        let by_ann = |id: &str| PostId { author: self.id("ann"), request: id.parse().unwrap() };
        let post = |text: &str, visibility, parent: Option<&str>| {
            let mut post = NewPost::new(text.parse().unwrap());
            post.visibility = Some(visibility);
            post.reply_to = parent.map(by_ann);
            Operation::Post(post)
        };
        let like = |id| Operation::set_post(Collection::Like, by_ann(id), Value::On);
        for name in NAMES {
            clients[name].login(name).await.unwrap();
        }
        for name in ["early1", "early2", "removed1", "removed2"] {
            write(name, "follow", Operation::follow("ann")).await;
        }
        write("ann", "lock", Operation::set_own(Collection::Locked, Value::On)).await;
        write("ann", "default", Operation::set_default_visibility(Visibility::Private)).await;
        for name in ["approved1", "approved2", "pending1", "pending2"] {
            write(name, "follow", Operation::follow("ann")).await;
        }
        for name in ["approved1", "approved2"] {
            write("ann", name, Operation::approve_follower(name)).await;
        }
        write("ann", "open", post("public", Visibility::Public, None)).await;
        write("ann", "quiet", post("unlisted", Visibility::Unlisted, None)).await;
        write("ann", "secret-1", post("secret for followers", Visibility::Private, None)).await;
        write("ann", "secret-2", Operation::direct(vec!["bob".into()], "secret draft".parse().unwrap())).await;
        write("ann", "edit", Operation::edit(by_ann("secret-2"), "secret for bob".parse().unwrap())).await;
        write("ann", "secret-3", post("secret mistake", Visibility::Private, None)).await;
        write("ann", "delete", Operation::delete(by_ann("secret-3"))).await;
        write("ann", "pin", Operation::set_post(Collection::Pin, by_ann("secret-1"), Value::On)).await;
        write("ann", "boost", Operation::set_post(Collection::Boost, by_ann("secret-1"), Value::On)).await;
        write("bob", "secret-4", post("@ann secret reply", Visibility::Direct, Some("secret-2"))).await;
        write("early1", "reply", post("public reply", Visibility::Public, Some("secret-1"))).await;
        write("cat", "like", like("open")).await;
        for name in ["removed1", "removed2"] {
            write(name, "like", like("secret-1")).await;
            write("ann", name, Operation::RemoveFollower(name.into())).await;
        }
        write("cat", "last", post("last", Visibility::Public, None)).await;
        cluster.wait_converged(&clients["cat"].token().vector).await;
    }

    async fn seen(&self, cluster: &Cluster) -> BTreeMap<&'static str, Seen> {
        let mut seen = BTreeMap::new();
        for (name, client) in self.connect(cluster).await {
            let mut posts = BTreeMap::new();
            for post in client.timeline().posts(Timeline::Readable).limit(10_000).await.unwrap().posts {
                let details = &post.details;
                let has_parent = post.details.reply_to.is_some();
                let shown = (details.visibility(), details.recipient_names.clone(), details.likes, has_parent);
                posts.insert(post.text, shown);
            }
            let follows_ann = client.relationships(vec!["ann".into()]).await.unwrap()[0].outgoing;
            let profile = client.profile(None).await.unwrap();
            let profile = (profile.locked, profile.default_visibility, profile.follow_requests);
            seen.insert(name, Seen { posts, follows_ann, profile });
        }
        seen
    }

    /// Imports an export twice into a new cluster, and checks that every account sees there what it sees in `source`.
    async fn check_import(&self, source: &Cluster, export: &str) {
        let target = Cluster::start_small(Ups::One).await;
        std::fs::write(target.path("all.jsonl"), export).unwrap();
        let expected = self.seen(source).await;
        check_audiences(&expected);
        for _ in 0..2 {
            target.gaggle(&["import", "all.jsonl", "--json"]).await.json();
            target.wait("converged", |status| status.is_healthy() && status.is_converged()).await;
            for (name, seen) in self.seen(&target).await {
                assert_eq!(seen, expected[name], "{name}");
            }
        }
    }
}

/// Checks who follows ann, and who reads which restricted posts.
fn check_audiences(seen: &BTreeMap<&str, Seen>) {
    let private = ["secret for followers"];
    let direct = ["@ann secret reply", "secret for bob"];
    for (name, seen) in seen {
        let (state, secrets) = match name.trim_end_matches(['1', '2']) {
            "ann" => (FollowState::None, [&direct[..], &private].concat()),
            "bob" => (FollowState::None, direct.to_vec()),
            "early" | "approved" => (FollowState::Following, private.to_vec()),
            "pending" => (FollowState::Requested, vec![]),
            _ => (FollowState::None, vec![]),
        };
        let found: Vec<&str> = seen.posts.keys().map(String::as_str).filter(|text| text.contains(SECRET)).collect();
        assert_eq!((seen.follows_ann, found), (state, secrets), "{name}");
        assert_eq!(seen.posts["public"].0, Visibility::Public, "{name}");
    }
    assert_eq!(seen["ann"].profile, (true, Some(Visibility::Private), 2));
}

fn lines(export: &str) -> Vec<Json> {
    export.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_marks_restricted_posts_and_an_import_restores_their_audience() {
    let cluster = Cluster::start_small(Ups::One).await;
    let accounts = Accounts::generate();
    accounts.populate(&cluster).await;
    let export = cluster.gaggle(&["export"]).await.out;
    for line in lines(&export) {
        let is_restricted = line["post"].as_str().is_some_and(|post| post.contains(SECRET));
        let is_new = ["locked", "follow_approval", "posting_defaults"].iter().any(|name| line["setting"] == *name);
        assert_eq!(line.get("visibility").is_some(), is_restricted, "{line}");
        // The first release rejects version 2, and would take an unknown key for a public post.
        let version = if is_restricted || is_new { 2 } else { 1 };
        assert_eq!(line["v"], if line["pending"] == true { 6 } else { version }, "{line}");
    }
    let direct = lines(&export).into_iter().find(|line| line["id"] == "secret-2").unwrap();
    assert_eq!(direct["visibility"], "direct");
    assert_eq!(direct["recipients"], serde_json::json!([accounts.id("bob").to_string()]));
    let without = cluster.gaggle(&["export", "--no-private-posts"]).await.out;
    assert!(without.contains("public reply") && !without.contains(SECRET), "{without}");
    accounts.check_import(&cluster, &export).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: writes much data"]
async fn audiences_survive_an_export_after_the_log_was_truncated() {
    let mut cluster = Cluster::prepare_small(Ups::One);
    let accounts = Accounts::generate();
    std::fs::write(cluster.topology(), cluster.lenss() + "\n[log]\nkept = 50\n").unwrap();
    cluster.start_again().await;
    accounts.populate(&cluster).await;
    cluster.gaggle(&["login", "filler", "--json", "--via", "lenss3"]).await.json();
    let deadline = Instant::now() + PATIENCE;
    let export = loop {
        let filled = cli::run(&mut cluster.command(&["post", "-", "--via", "lenss3"]), &"filler\n".repeat(300)).await;
        assert_eq!(filled.status, Some(0), "{filled:?}");
        let export = cluster.gaggle(&["export"]).await.out;
        let cursor: ExportCursor =
            gaggle_base::convert::from_text(lines(&export)[0]["cursor"].as_str().unwrap()).unwrap();
        if cursor.tables.is_some() {
            break export;
        }
        assert!(Instant::now() < deadline, "the log is not truncated");
    };
    let without = cluster.gaggle(&["export", "--no-private-posts"]).await.out;
    assert!(without.contains("public reply") && !without.contains(SECRET));
    accounts.check_import(&cluster, &export).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_mirror_has_no_trace_of_restricted_posts() {
    let Some(postgres) = Postgres::start().await else {
        return skip("this machine has no PostgreSQL");
    };
    let cluster = Cluster::start_small(Ups::One).await;
    let accounts = Accounts::generate();
    let _mirror = crate::faults::copies::mirror(&cluster, &postgres);
    accounts.populate(&cluster).await;
    let database = postgres.client().await;
    let deadline = Instant::now() + PATIENCE;
    while database.query_one("SELECT FROM gaggle_posts WHERE text = 'last'", &[]).await.is_err() {
        assert!(Instant::now() < deadline, "the last post is not mirrored");
        sleep(LOOK).await;
    }
    let column = async |sql: &str| -> Vec<String> {
        database.query(sql, &[]).await.unwrap().iter().map(|row| row.get(0)).collect()
    };
    let texts = column("SELECT text FROM gaggle_posts WHERE reply_to IS NULL ORDER BY written_at").await;
    assert_eq!(texts, ["public", "unlisted", "public reply", "last"]);
    let about_posts = column("SELECT relation || ' ' || about FROM gaggle_relations WHERE about LIKE '%/%'").await;
    assert_eq!(about_posts, [format!("like {}/open", accounts.id("ann"))]);
    let followers = "SELECT name FROM gaggle_relations JOIN gaggle_people USING (person)
        WHERE relation = 'join' AND value = 'on' ORDER BY name";
    assert_eq!(column(followers).await, ["approved1", "approved2", "early1", "early2"]);
    for table in ["gaggle_people", "gaggle_posts", "gaggle_relations"] {
        let rows = column(&format!("SELECT whole::text FROM {table} AS whole")).await;
        assert!(!rows.is_empty() && rows.iter().all(|row| !row.contains(SECRET)), "{rows:?}");
    }
}
