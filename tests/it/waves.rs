//! A spam wave outlives the hosts that detect and suspend it.

use gaggle_client::Identity;
use gaggle_client::v2::wave::Selection;
use gaggle_client::v2::{Client, Operation, reads};
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{Cluster, Ups};

async fn spam(cluster: &Cluster, number: u32) {
    let name = format!("junk{number}");
    let identity = Identity::load_or_make(&cluster.path(&name)).unwrap();
    let client = Client::connect(cluster.options().identity(identity)).await.unwrap();
    client.login(&name).await.unwrap();
    let words = format!("Claim your free tokens before the giveaway ends: https://{name}.example/");
    client.write(Operation::post(words.parse().unwrap())).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: another gateway waits for its turn at the job"]
async fn a_wave_is_found_and_suspended_although_the_first_host_dies() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    for number in 0..4 {
        spam(&cluster, number).await;
    }
    cluster.kill_host("lenss1").await;
    spam(&cluster, 4).await;
    let identity = Identity::load(&cluster.path("certs/private/W5.key")).unwrap();
    let operator = Client::connect(cluster.options().identity(identity)).await.unwrap();
    let open = async || operator.read(reads::waves::cases(Selection::Open)).await.unwrap().pop().ok_or("none");
    let case = eventually("the wave", open).await;
    assert_eq!([case.accounts, case.posts], [5, 5]);

    // This only stores the order, as a gateway does that dies before its first step.
    operator.suspend_wave(&case, None).await.unwrap();
    eventually("the suspensions", async || {
        let names = operator.read(reads::admin::suspended()).await.unwrap();
        if names.len() == 5 { Ok(()) } else { Err(names) }
    })
    .await;
}
