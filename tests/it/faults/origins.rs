//! A cluster works with nearly as many origins as it can have.

use gaggle_base::id::VersionVector;
use gaggle_base::limits::{ENROLMENT_ORIGINS_MAX, POST_CHARS_MAX};
use gaggle_client::Identity;
use gaggle_client::v2::Client;
use serde_json::json;
use tokio::task::block_in_place;

use gaggle_testkit::http::posts::{post, users};
use gaggle_testkit::processes::cli::Chat;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::store::fill_origins;
use gaggle_testkit::processes::{Cluster, HOSTS, Ups, User, new_request_id};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: writes much data"]
async fn a_cluster_with_the_origins_of_many_former_hosts_serves_its_clients() {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    // The other hosts start empty.
    fill_origins(&cluster, HOSTS[0], ENROLMENT_ORIGINS_MAX);
    cluster.start_what_can();
    let entries = u64::try_from(ENROLMENT_ORIGINS_MAX).unwrap();
    cluster.wait("refilled", |status| status.hosts.iter().all(|host| host.entries >= entries)).await;
    cluster.wait("the alarm", |status| status.alarms.iter().any(|one| one.contains("no machine can be added"))).await;

    let bob = User::login_at(&cluster, "bob", HOSTS[1]).await;
    bob.post(new_request_id(), "first").await.unwrap();
    let cursor = bob.timeline().await.pop().unwrap().cursor;
    let longest = "🪿".repeat(POST_CHARS_MAX);
    bob.post(new_request_id(), &longest).await.unwrap();
    assert_eq!(bob.again_at(&cluster, HOSTS[2]).await.since(cursor).await[0].text.as_str(), longest);

    cluster.gaggle(&["login", "cat", "--json"]).await.json();
    let mut chat = Chat::start(&cluster, "cat", HOSTS[2]);
    chat.say("before").await;
    assert_eq!(chat.next().await, "cat: before");
    cluster.kill_host(HOSTS[1]).await;
    chat.say("after").await;
    assert_eq!(chat.next().await, "cat: after");

    block_in_place(|| {
        let gateway = &cluster.gateways()[1];
        let [dan] = users(gateway, ["dan"]);
        let mut stream = dan.stream(gateway, "public", &[]).unwrap().map(Result::unwrap);
        post(&dan, &json!({"status": "which?", "poll": {"options": ["a", "b"], "expires_in": 600}}));
        assert!(stream.any(|line| line.contains("which?")));
        assert_eq!(dan.get("/api/v1/timelines/public?limit=20").as_array().unwrap().len(), 20);
    });
    // The poll's job makes a gateway write its checkpoint.
    let operator = Identity::load(&cluster.path("certs/private/W5.key")).unwrap();
    let operator = Client::connect(cluster.options().identity(operator)).await.unwrap();
    eventually("a checkpoint", async || {
        let origins = operator.jobs(VersionVector::new()).await.map(|page| page.checkpoint.len());
        if origins.as_ref().is_ok_and(|origins| *origins > ENROLMENT_ORIGINS_MAX) { Ok(()) } else { Err(origins) }
    })
    .await;
}
