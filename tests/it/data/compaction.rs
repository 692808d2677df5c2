//! Overwritten records and deleted text leave the store of every host, on real processes.

use crate::data::released::{start, unpack_into};
use gaggle_client::Identity;
use gaggle_client::v2::{Client, Collection, Operation, Value};
use gaggle_engine::replica::rows::{Table, Walk};
use gaggle_node::store::Store;
use gaggle_protocol::model::users::access::Totp;
use gaggle_testkit::http::uploads::upload;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{App, Cluster, HOSTS, Status, Ups, cli, clock, skip, store};
use gaggle_testkit::samples::media as samples;
use serde_json::json;

const SECRET: &[u8] = b"12345678901234567890";
const COUNTED: [Collection; 4] =
    [Collection::HomeRead, Collection::NotificationsRead, Collection::Like, Collection::Totp];

/// Writes a like and both markers five times each, as an app that gives every request an `Idempotency-Key`.
/// Also cancels a scheduled post that has the secret, and whose key has no time.
fn overwrite_through_the_api(app: &App) {
    // A write is kept as long as its key can be retried, which ends only for a key that holds its time.
    let key = || uuid::Uuid::now_v7().to_string();
    for number in 0..5 {
        let read = json!({"last_read_id": app.post(&format!("post-{number}"))["id"]});
        app.call("POST", "/api/v1/markers", &key(), &json!({"home": read, "notifications": read}));
    }
    let draft = json!({"status": str::from_utf8(SECRET).unwrap(), "scheduled_at": "2099-01-01T00:00:00Z"});
    let id = text(&app.call("POST", "/api/v1/statuses", "5f0c2a9e-3b1d-4c7a-9e2f-6a8b0c1d2e3f", &draft)["id"]);
    app.call("DELETE", &format!("/api/v1/scheduled_statuses/{id}"), "", &json!({}));
    let id = text(&app.post("liked")["id"]);
    for action in ["favourite", "unfavourite"].into_iter().cycle().take(5) {
        app.call("POST", &format!("/api/v1/statuses/{id}/{action}"), &key(), &json!({}));
    }
}

fn contains_secret(bytes: &[u8]) -> bool {
    bytes.windows(SECRET.len()).any(|bytes| bytes == SECRET)
}

/// The number of the stored writes of markers, likes and secrets, and whether any row has the secret.
fn contents(store: &impl Store) -> (usize, bool) {
    let mut writes = 0;
    let mut has_secret = false;
    let read = store.read(&mut |rows| {
        for table in Table::ALL {
            rows.ascend(table, &[], &[], &mut |key, row| {
                writes += usize::from(
                    table == Table::Settings && COUNTED.iter().any(|collection| key[16] == *collection as u8),
                );
                has_secret |= contains_secret(key) || contains_secret(row);
                Walk::On
            });
        }
    });
    read.unwrap();
    (writes, has_secret)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn old_markers_and_a_removed_secret_leave_every_host_after_nine_days() {
    if clock::library().is_none() {
        return skip("libfaketime is missing");
    }
    let mut cluster = Cluster::prepare_small(Ups::ForEachHost);
    let file = cluster.path("clock");
    clock::set(&file, 0);
    HOSTS.into_iter().for_each(|host| cluster.wrap(host, clock::wrapper(&file)));
    cluster.start_again().await;
    let identity = Identity::generate().unwrap();
    let client = Client::connect(cluster.options().identity(identity)).await.unwrap();
    client.write(Operation::register("ann".parse().unwrap())).await.unwrap();
    let markers = (0..30).map(|number| (Collection::HomeRead, Value::Text(number.to_string().parse().unwrap())));
    let secrets = [Value::of(&Totp::new(SECRET.to_vec())), Value::Off].map(|value| (Collection::Totp, value));
    for (collection, value) in markers.chain(secrets) {
        client.write(Operation::set_own(collection, value)).await.unwrap();
    }
    tokio::task::block_in_place(|| overwrite_through_the_api(&App::register(cluster.gateways().into(), "bob")));
    let stores = HOSTS.map(|host| store::open(&cluster, host));
    let all_have = async |expected| {
        let found = stores.each_ref().map(contents);
        if found == [expected; 3] { Ok(()) } else { Err(found) }
    };
    eventually("all writes", async || all_have((32 + 15, true)).await).await;
    clock::set(&file, 9 * 86_400);
    eventually("the last writes alone", async || all_have((2 + 3, false)).await).await;
    cluster.wait("converged", Status::is_converged).await;
}

/// Writes and edits posts that have the secret, with each kind of key. Returns their paths.
fn post_secrets(app: &App) -> [String; 3] {
    let secret = str::from_utf8(SECRET).unwrap();
    let poll = json!({"options": [secret, "no"], "expires_in": 600});
    [("", "public"), ("a bot's key", "unlisted"), (&uuid::Uuid::now_v7().to_string(), "direct")].map(|(key, visibility)| {
        let mut post = json!({"status": format!("#a{secret}"), "spoiler_text": secret, "visibility": visibility, "poll": poll});
        let path = format!("/api/v1/statuses/{}", text(&app.call("POST", "/api/v1/statuses", key, &post)["id"]));
        post["status"] = format!("edited #b{secret}").into();
        app.call("PUT", &path, key, &post);
        path
    })
}

/// Puts the secret into records, and ends each of them in another way.
fn end_records(ann: &App) {
    let secret = str::from_utf8(SECRET).unwrap();
    let send = |app: &App, method, path: &str, body| app.call(method, &format!("/api/{path}"), "", &body);
    let joy = App::register(ann.gateways.clone(), "joy");
    for note in [secret, "kept bio"] {
        send(
            ann,
            "PATCH",
            "v1/accounts/update_credentials",
            json!({"note": note, "fields_attributes": [{"name": "a", "value": note}]}),
        );
    }
    let list = send(ann, "POST", "v1/lists", json!({"title": secret}));
    send(ann, "DELETE", &format!("v1/lists/{}", text(&list["id"])), json!({}));

    let picture = upload(ann, &samples::jpeg((64, 48), 1, None));
    send(ann, "PUT", &format!("v1/media/{}", text(&picture["id"])), json!({"description": secret}));
    let message = send(
        ann,
        "POST",
        "v1/statuses",
        json!({"status": "@joy", "visibility": "direct", "media_ids": [picture["id"]]}),
    );
    send(ann, "DELETE", &format!("v1/statuses/{}?delete_media=true", text(&message["id"])), json!({}));

    send(ann, "POST", &format!("v1/accounts/{}/note", joy.id), json!({"comment": secret}));
    send(&joy, "POST", &format!("v1/accounts/{}/note", ann.id), json!({"comment": secret}));
    send(&joy, "POST", &format!("v1/tags/a{secret}/follow"), json!({}));
    send(&joy, "POST", "v1/lists", json!({"title": secret}));
    send(
        &joy,
        "POST",
        "v2/filters",
        json!({"title": secret, "context": ["home"], "keywords_attributes": [{"keyword": secret}]}),
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn what_release_17_has_kept_of_deleted_data_leaves_too() {
    if clock::library().is_none() {
        return skip("libfaketime is missing");
    }
    let mut cluster = unpack_into(Cluster::prepare(Ups::ForEachHost), "host-0217f2c2-audiences.txt");
    let file = cluster.path("clock");
    clock::set(&file, 0);
    HOSTS.into_iter().for_each(|host| cluster.wrap(host, clock::wrapper(&file)));
    start(&mut cluster).await;
    let export = cluster.gaggle(&["export"]).await.out;
    let of_joy = Vec::from_iter(export.lines().filter(|line| line.contains(r#""name":"joy""#)));
    assert!(of_joy.iter().all(|line| !line.contains("join") && !line.contains("bookmark")), "{of_joy:?}");

    clock::set(&file, 30 * 86_400);
    for host in HOSTS {
        eventually("a backup without them", async || {
            let name = uuid::Uuid::now_v7().to_string();
            cluster.gaggle(&["backup", "create", &name, "--host", host, "--json"]).await.json();
            let backup = String::from_utf8_lossy(&std::fs::read(cluster.path(&name)).unwrap()).into_owned();
            assert!(backup.contains("kept bio") && backup.contains("kept post"));
            let texts = ["gone bio", "gone note", "gone list", "gone filter", "gone keyword"];
            texts.into_iter().find(|text| backup.contains(text)).map_or(Ok(()), Err)
        })
        .await;
    }
    cluster.wait("converged", Status::is_converged).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn deleted_text_leaves_a_quiet_site_within_eight_days_although_a_host_is_away() {
    if clock::library().is_none() {
        return skip("libfaketime is missing");
    }
    let mut cluster = Cluster::prepare_small(Ups::ForEachHost);
    let file = cluster.path("clock");
    clock::set(&file, 0);
    HOSTS.into_iter().for_each(|host| cluster.wrap(host, clock::wrapper(&file)));
    cluster.start_again().await;
    let ann = App::register(cluster.gateways().into(), "ann");
    let kept = ann.post("kept");
    let early = post_secrets(&ann);
    tokio::task::block_in_place(|| end_records(&ann));
    cli::run(&mut cluster.command(&["login", "joy", "--password", "--json"]), "correct horse").await.json();
    let stores = HOSTS.map(|host| store::open(&cluster, host));
    eventually("the text", async || stores.iter().all(|store| contents(store).1).then_some(()).ok_or(())).await;
    cluster.kill_host("lenss4").await;
    let late =
        format!("/api/v1/statuses/{}", text(&ann.post(&format!("{} late", str::from_utf8(SECRET).unwrap()))["id"]));
    for path in early.iter().chain([&late]) {
        ann.call("DELETE", path, "", &json!({}));
    }
    cluster.gaggle(&["profile", "--delete", "joy", "--as", "joy", "--json"]).await.json();
    let has_text = |cluster: &Cluster, path: &str| contains_secret(&std::fs::read(cluster.path(path)).unwrap());
    let check = async |cluster: &Cluster, hosts: &[usize], hours: i64| {
        clock::set(&file, hours * 3_600);
        for &host in hosts {
            eventually("no row with it", async || (!contents(&stores[host]).1).then_some(()).ok_or(host)).await;
            cluster.gaggle(&["backup", "create", HOSTS[host], "--host", HOSTS[host], "--json"]).await.json();
            assert!(!has_text(cluster, HOSTS[host]));
        }
        clock::set(&file, (hours + 2) * 3_600);
        for journal in hosts.iter().map(|&host| format!("data/{}/store/journal", HOSTS[host])) {
            eventually("no journal with it", async || (!has_text(cluster, &journal)).then_some(()).ok_or(&journal))
                .await;
        }
    };
    cluster.gaggle(&["backup", "create", "before", "--host", "lenss3", "--json"]).await.json();
    assert!(has_text(&cluster, "before"));
    check(&cluster, &[0, 1], 7 * 24).await;

    cluster.start_host("lenss4");
    cluster.wait("converged", Status::is_converged).await;
    check(&cluster, &[2], 7 * 24 + 3).await;
    let posts = App::at(vec![cluster.gateways()[2].clone()], &ann.token).get("/api/v1/timelines/home");
    assert_eq!(json!([posts[0]["id"], posts[1]]), json!([kept["id"], null]));
    assert_eq!(posts[0]["account"]["note"], "<p>kept bio</p>");
}
