//! Overwritten records leave the store of every host, on real processes.

use gaggle_base::id::UserId;
use gaggle_client::Identity;
use gaggle_client::v2::{Client, Collection, Operation, Value};
use gaggle_engine::service::rows::{Table, Walk};
use gaggle_engine::social::model::access::Totp;
use gaggle_node::store::Store;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{Cluster, HOSTS, Status, Ups, clock, skip, store};

const SECRET: &[u8] = b"12345678901234567890";

/// The number of a user's stored writes of records, and whether any row has the secret.
fn contents(store: &impl Store, user: UserId) -> (usize, bool) {
    let (mut writes, mut has_secret) = (0, false);
    let read = store.read(&mut |rows| {
        for table in Table::ALL {
            rows.ascend(table, &[], &[], &mut |key, row| {
                writes += usize::from(table == Table::Settings && key.starts_with(&user.0));
                has_secret |= row.windows(SECRET.len()).any(|bytes| bytes == SECRET);
                Walk::On
            });
        }
    });
    read.unwrap();
    (writes, has_secret)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_markers_and_a_removed_secret_leave_every_host_after_nine_days() {
    if clock::library().is_none() {
        return skip("libfaketime is missing");
    }
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    let file = cluster.path("clock");
    clock::set(&file, 0);
    HOSTS.into_iter().for_each(|host| cluster.wrap(host, clock::wrapper(&file)));
    cluster.start_again().await;
    let identity = Identity::generate().unwrap();
    let user = UserId::of(&identity.public_key());
    let client = Client::connect(cluster.options().identity(identity)).await.unwrap();
    client.write(Operation::register("ann".parse().unwrap())).await.unwrap();
    let markers = (0..30).map(|number| (Collection::HomeRead, Value::Text(number.to_string().parse().unwrap())));
    let secrets = [Value::of(&Totp { secret: SECRET.to_vec() }), Value::Off].map(|value| (Collection::Totp, value));
    for (collection, value) in markers.chain(secrets) {
        client.write(Operation::set_own(collection, value)).await.unwrap();
    }
    let stores = HOSTS.map(|host| store::open(&cluster, host));
    let all_have = async |expected| {
        let found = stores.each_ref().map(|store| contents(store, user));
        if found == [expected; 3] { Ok(()) } else { Err(found) }
    };
    eventually("all writes", async || all_have((32, true)).await).await;
    clock::set(&file, 9 * 86_400);
    eventually("the last writes alone", async || all_have((2, false)).await).await;
    cluster.wait("converged", Status::is_converged).await;
}
