//! Overwritten records leave the store of every host, on real processes.

use gaggle_client::Identity;
use gaggle_client::v2::{Client, Collection, Operation, Value};
use gaggle_engine::service::rows::{Table, Walk};
use gaggle_node::store::Store;
use gaggle_protocol::model::users::access::Totp;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{App, Cluster, HOSTS, Status, Ups, clock, skip, store};
use serde_json::json;

const SECRET: &[u8] = b"12345678901234567890";
const COUNTED: [Collection; 4] =
    [Collection::HomeRead, Collection::NotificationsRead, Collection::Like, Collection::Totp];

/// Writes a like and both markers five times each, as an app that gives every request an `Idempotency-Key`.
fn overwrite_through_the_api(app: &App) {
    // A write is kept as long as its key can be retried, which ends only for a key that holds its time.
    let key = || uuid::Uuid::now_v7().to_string();
    for number in 0..5 {
        let read = json!({"last_read_id": app.post(&format!("post-{number}"))["id"]});
        app.call("POST", "/api/v1/markers", &key(), &json!({"home": read, "notifications": read}));
    }
    let id = text(&app.post("liked")["id"]);
    for action in ["favourite", "unfavourite"].into_iter().cycle().take(5) {
        app.call("POST", &format!("/api/v1/statuses/{id}/{action}"), &key(), &json!({}));
    }
}

/// The number of the stored writes of markers, likes and secrets, and whether any row has the secret.
fn contents(store: &impl Store) -> (usize, bool) {
    let (mut writes, mut has_secret) = (0, false);
    let read = store.read(&mut |rows| {
        for table in Table::ALL {
            rows.ascend(table, &[], &[], &mut |key, row| {
                writes += usize::from(
                    table == Table::Settings && COUNTED.iter().any(|collection| key[16] == *collection as u8),
                );
                has_secret |= row.windows(SECRET.len()).any(|bytes| bytes == SECRET);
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
    let secrets = [Value::of(&Totp { secret: SECRET.to_vec() }), Value::Off].map(|value| (Collection::Totp, value));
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
