//! Copying a cluster's data elsewhere: exports, imports into another cluster, and the mirror in PostgreSQL.

use std::collections::BTreeSet;
use std::process::Stdio;

use gaggle_client::PostId;
use gaggle_client::v2::Operation;
use rustix::process::Signal;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;
use tokio::time::{Instant, sleep, timeout};

use gaggle_testkit::processes::cli;
use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::status::Process;
use gaggle_testkit::processes::{Cluster, LOOK, PATIENCE, Postgres, Status, Ups, User, new_request_id, skip};

fn lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The texts of the posts among these lines, in order.
fn texts(lines: &[Value]) -> Vec<&str> {
    lines.iter().filter_map(|line| line["text"].as_str()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: writes much data"]
async fn a_live_export_survives_failovers_and_imports_idempotently() {
    let cluster = Cluster::start(Ups::One).await;
    for arguments in
        [&["login", "ann"][..], &["login", "bob"], &["post", "one", "--as", "ann"], &["join", "ann", "--as", "bob"]]
    {
        assert_eq!(cluster.gaggle(arguments).await.status, Some(0), "{arguments:?}");
    }
    let mut command = cluster.command(&["export", "--follow"]);
    let mut export = command.kill_on_drop(true).stdout(Stdio::piped()).spawn().unwrap();
    let mut printed = BufReader::new(export.stdout.take().unwrap()).lines();
    let mut all = String::new();
    let mut killed = BTreeSet::new();
    for text in ["one", "two", "three"] {
        if text != "one" {
            cluster.gaggle(&["post", text, "--as", "ann"]).await;
        }
        while !all.contains(&format!(r#""text":"{text}""#)) {
            all += &timeout(PATIENCE, printed.next_line()).await.expect("a line").unwrap().expect("no end");
            all.push('\n');
        }
        // A status may be a second old, so wait until it lists no killed process.
        let is_new = |status: &Status| status.processes().all(|process| !killed.contains(&process.pid));
        let status = cluster.wait("healthy again", |status| status.is_healthy() && is_new(status)).await;
        for process in status.processes().filter(|process| process.duties.iter().any(|duty| duty == "serve")) {
            signal(process.pid, Signal::KILL);
            killed.insert(process.pid);
        }
    }
    drop(export);
    let followed = lines(&all);
    assert_eq!(texts(&followed), ["one", "two", "three"]);
    let ids: BTreeSet<&str> = followed.iter().map(|line| line["id"].as_str().unwrap()).collect();
    assert_eq!(ids.len(), followed.len(), "each once");
    let since = followed[followed.len() - 2]["cursor"].as_str().unwrap();
    // A primary that has just started may not know yet that the last post is replicated.
    cluster.wait("healthy", Status::is_healthy).await;
    let rest = cluster.gaggle(&["export", "--since", since]).await;
    assert_eq!(texts(&lines(&rest.out)), ["three"], "{rest:?}");

    let other = Cluster::start(Ups::One).await;
    // The lines before a malformed one are imported.
    std::fs::write(other.path("cut.jsonl"), format!("{all}\n{{\"v\":")).unwrap();
    let cut = other.gaggle(&["import", "cut.jsonl"]).await;
    assert_eq!((cut.status, cut.out), (Some(2), format!("imported {} lines\n", followed.len())));
    std::fs::write(other.path("all.jsonl"), &all).unwrap();
    for _ in 0..2 {
        let imported = other.gaggle(&["import", "all.jsonl", "--json"]).await.json();
        assert_eq!((&imported["imported"], &imported["idle"]), (&followed.len().into(), &0.into()));
    }
    // Ann's key also works in the other cluster.
    let mut timeline = other.command(&["timeline", "--all", "--json", "--as", "ann"]);
    let shown = cli::run(timeline.env("GAGGLE_HOME", cluster.path("home")), "").await;
    assert_eq!(texts(&lines(&shown.out)), ["one", "two", "three"]);
    let times = |lines: &[Value]| -> Vec<Value> {
        lines.iter().filter(|line| line["kind"] == "post").map(|line| line["at"].clone()).collect()
    };
    other.wait("converged", |status| status.is_healthy() && status.is_converged()).await;
    assert_eq!(times(&lines(&other.gaggle(&["export"]).await.out)), times(&followed));
    let wrong = all.replace(r#""text":"two""#, r#""text":2"#);
    std::fs::write(other.path("wrong.jsonl"), wrong).unwrap();
    let refused = other.gaggle(&["import", "wrong.jsonl"]).await;
    let line = followed.iter().position(|line| line["text"] == "two").unwrap() + 1;
    assert!(refused.status == Some(2) && refused.err.contains(&format!("line {line}: ")), "{refused:?}");
}

/// Starts a mirror of the cluster.
pub(crate) fn mirror(cluster: &Cluster, postgres: &Postgres) -> Child {
    let mut command = cluster.command(&["mirror", &postgres.address()]);
    command.kill_on_drop(true).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn a_mirror_reports_an_unresponsive_database() {
    let cluster = Cluster::start_small(Ups::One).await;
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("postgres://gaggle@{}/gaggle?sslmode=disable", silent.local_addr().unwrap());
    let mut child = cluster.command(&["mirror", &address]).kill_on_drop(true).stderr(Stdio::piped()).spawn().unwrap();
    let mut printed = BufReader::new(child.stderr.take().unwrap()).lines();
    while !timeout(PATIENCE, printed.next_line()).await.unwrap().unwrap().unwrap().contains("is not responding") {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_mirror_exits_on_a_permanent_error() {
    let Some(postgres) = Postgres::start().await else {
        return skip("this machine has no PostgreSQL");
    };
    let cluster = Cluster::start_small(Ups::One).await;
    let database = postgres.client().await;
    database.batch_execute("CREATE TABLE gaggle_cursor (other text)").await.unwrap();
    let ended = cluster.gaggle(&["mirror", &postgres.address()]).await;
    database.batch_execute("DROP TABLE gaggle_cursor").await.unwrap();
    assert!(ended.status == Some(1) && ended.err.contains("database: "), "{ended:?}");

    // A dropped table is not a permanent error. Even a running mirror recreates and refills it.
    let _running = mirror(&cluster, &postgres);
    let deadline = Instant::now() + PATIENCE;
    for (name, tables) in [("ann", "gaggle_people"), ("bob", "gaggle_cursor, gaggle_people"), ("cat", "gaggle_people")]
    {
        cluster.gaggle(&["login", name, "--json"]).await.json();
        for person in [name, "ann"] {
            while database.query_one("SELECT FROM gaggle_people WHERE name = $1", &[&person]).await.is_err() {
                assert!(Instant::now() < deadline, "{person} is not mirrored when {name} has come");
                sleep(LOOK).await;
            }
        }
        database.batch_execute(&format!("DROP TABLE {tables}")).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn posts_are_mirrored_once_despite_crashes_of_mirror_database_and_primaries() {
    let Some(mut postgres) = Postgres::start().await else {
        return skip("this machine has no PostgreSQL");
    };
    let cluster = Cluster::start(Ups::One).await;
    let ann = User::login(&cluster, "ann").await;
    let bob = User::login(&cluster, "bob").await;
    bob.join("ann").await;
    let mut running = mirror(&cluster, &postgres);
    let mut expected = Vec::new();
    for round in 0..6 {
        for number in 0..40 {
            let text = format!("{round}/{number}");
            ann.post(new_request_id(), &text).await.unwrap();
            expected.push(text);
            if number == 20 {
                match round % 3 {
                    0 => {
                        running.kill().await.unwrap();
                        running = mirror(&cluster, &postgres);
                    }
                    1 => {
                        postgres.crash().await;
                        postgres.start_again().await;
                    }
                    _ => {
                        let status = cluster.wait("known", |status| status.hosts.iter().any(|host| host.up)).await;
                        let serves = |process: &&Process| process.duties.iter().any(|duty| duty == "serve");
                        let pids = status.processes().filter(serves).map(|process| process.pid);
                        pids.for_each(|pid| signal(pid, Signal::KILL));
                    }
                }
            }
        }
    }
    let gone = new_request_id();
    let post = PostId { author: ann.client.who_am_i().await.unwrap().user, request: gone.clone() };
    ann.post(gone, "gone").await.unwrap();
    ann.client.write(Operation::delete(post)).await.unwrap();
    bob.client.unfollow("ann").await.unwrap();
    let last = new_request_id();
    ann.post(last, "last").await.unwrap();
    expected.push("last".to_owned());
    let database = postgres.client().await;
    let deadline = Instant::now() + PATIENCE;
    loop {
        // A mirror that was just started may not have made the tables yet.
        let rows = database.query("SELECT text FROM gaggle_posts ORDER BY written_at", &[]).await.unwrap_or_default();
        let texts: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
        let relation = "SELECT value FROM gaggle_relations WHERE relation = 'join'";
        let joined = database.query(relation, &[]).await.unwrap_or_default();
        let joined: Vec<Option<String>> = joined.iter().map(|row| row.get(0)).collect();
        if texts == expected && joined == [None] {
            break;
        }
        assert!(Instant::now() < deadline, "the database has {joined:?} and {texts:?}, not {expected:?}");
        sleep(LOOK).await;
    }
    let people = database.query("SELECT name FROM gaggle_people ORDER BY name", &[]).await.unwrap();
    assert_eq!(people.iter().map(|row| row.get(0)).collect::<Vec<String>>(), ["ann", "bob"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: writes much data"]
async fn an_import_longer_than_the_retained_log_reaches_all_hosts() {
    let mut cluster = Cluster::prepare_small(Ups::One);
    std::fs::write(cluster.topology(), cluster.lenss() + "\n[log]\nkept = 50\n").unwrap();
    cluster.start_again().await;
    let by = serde_json::json!({"key": "07".repeat(32)});
    let person = serde_json::json!({"v": 1, "id": "ann", "by": by, "kind": "person", "registered": "ann"});
    let post = |number: u32| {
        let text = number.to_string();
        serde_json::json!({"v": 1, "id": format!("p{number}"), "by": by, "kind": "post", "post": "", "text": text})
    };
    // With 2,000 entries, a gateway would add a checkpoint of its jobs to the log.
    let file: Vec<String> = std::iter::once(person).chain((1..1_999).map(post)).map(|line| line.to_string()).collect();
    std::fs::write(cluster.path("long.jsonl"), file.join("\n")).unwrap();
    for _ in 0..2 {
        // On a busy machine the import would move to another host, and log its pending requests there again.
        let imported = cluster.gaggle(&["import", "long.jsonl", "--json", "--via", "lenss3"]).await.json();
        assert_eq!(imported["imported"], 1_999);
        let all = |status: &Status| status.is_converged() && status.hosts[0].entries == 1_999;
        cluster.wait("the same at all hosts", all).await;
    }
    assert_eq!(cluster.gaggle(&["export"]).await.out.lines().count(), 1_999, "from the tables");
}

/// Without the warning, an operator might shut down the old cluster while the data has only one copy.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_import_at_an_isolated_host_warns_of_too_few_copies() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    cluster.gaggle(&["login", "ann", "--json", "--via", "lenss3"]).await.json();
    let export = cluster.gaggle(&["export", "--via", "lenss3"]).await.out;
    cluster.kill_host("lenss1").await;
    cluster.kill_host("lenss4").await;
    let ann = &lines(&export)[0];
    let bob = gaggle_base::id::PublicKey([7; 32]);
    let mut other = ann.clone();
    other["by"] = serde_json::json!({"user": gaggle_base::id::UserId::of(&bob).to_string(), "name": "bob", "key": bob.to_string()});
    let other = other.to_string().replace("\"ann\"", "\"bob\"");
    let imported = cli::run(&mut cluster.command(&["import", "-"]), &format!("{other}\n")).await;
    assert!(imported.status == Some(0) && imported.err.contains("too few copies"), "{imported:?}");
}

/// An import treats the different spellings of a UUID as one id, so a member can create ids that collide.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_cannot_keep_an_export_from_being_imported() {
    let cluster = Cluster::start_small(Ups::One).await;
    let other = Cluster::start_small(Ups::One).await;
    cluster.gaggle(&["login", "mal", "--json"]).await.json();
    let id = uuid::Uuid::now_v7();
    cluster.gaggle(&["post", "one", "--id", &id.to_string(), "--json"]).await.json();
    cluster.gaggle(&["post", "its twin", "--id", &id.simple().to_string(), "--json"]).await.json();
    let third = gaggle_client::RequestId::from(id).to_string();
    cluster.gaggle(&["post", "a deleted twin", "--id", &third, "--json"]).await.json();
    cluster.gaggle(&["delete", &format!("mal/{third}"), "--json"]).await.json();
    cluster.gaggle(&["post", "two", "--ack", "all", "--json"]).await.json();
    cluster.wait("healthy", Status::is_healthy).await;
    std::fs::write(other.path("all.jsonl"), cluster.gaggle(&["export"]).await.out).unwrap();
    let imported = other.gaggle(&["import", "all.jsonl"]).await;
    assert_eq!((imported.status, &*imported.out), (Some(2), "imported 4 lines\n"), "{imported:?}");
    assert!(imported.err.contains("skipped line 4"), "{imported:?}");
    let kept = other.gaggle(&["export"]).await.out;
    assert!(["\"one\"", "its twin", "\"two\""].iter().all(|text| kept.contains(text)), "{kept}");
}

/// An export can contain a name twice if two users registered it during a partition.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_import_may_repeat_a_name_but_cannot_take_an_existing_one() {
    let cluster = Cluster::start_small(Ups::One).await;
    let other = Cluster::start_small(Ups::One).await;
    for name in ["zoe", "twin"] {
        cluster.gaggle(&["login", name, "--json"]).await.json();
    }
    cluster.wait("healthy", |status| status.is_healthy() && status.is_converged()).await;
    let all = cluster.gaggle(&["export"]).await.out.replace("twin", "zoe");
    std::fs::write(other.path("all.jsonl"), &all).unwrap();
    std::fs::write(other.path("second.jsonl"), all.lines().last().unwrap()).unwrap();
    for _ in 0..2 {
        assert_eq!(other.gaggle(&["import", "all.jsonl", "--json"]).await.json()["imported"], 2);
    }
    let refused = other.gaggle(&["import", "second.jsonl"]).await;
    assert!(refused.status == Some(5) && refused.err.contains("another account has the name zoe"), "{refused:?}");
}
