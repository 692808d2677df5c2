//! Automatic certificates, against Pebble on loopback.

use std::net::Ipv4Addr;

use gaggle_base::id::UserId;
use gaggle_client::v2::{Client, Collection, Operation, Query, QueryResponse, RecordKey, Scope, Value};
use gaggle_client::{ClientError, ErrorCode, Identity};

use gaggle_testkit::processes::https::{Reply, get, get_tls};
use gaggle_testkit::processes::pebble::Pebble;
use gaggle_testkit::processes::site::{NAME, Site, eventually, states};
use gaggle_testkit::processes::skip;

const YEAR: u64 = 365 * 24 * 3_600;
const NO_PEBBLE: &str = "it needs pebble and pebble-challtestsrv";
/// What Pebble logs for each certificate.
const ISSUED: &str = "Issued certificate serial";

fn ip(last: u8) -> Ipv4Addr {
    Ipv4Addr::new(127, 0, 0, last)
}

/// Waits until a gateway serves the API with a certificate that clients accept.
async fn served(site: &Site, pebble: &Pebble, id: &str) -> Reply {
    eventually(&format!("HTTPS at {id}"), async || {
        let reply =
            get_tls(site.gateway(id), NAME, &pebble.root, "/api/v1/instance").map_err(|error| error.to_string())?;
        if reply.status == 200 { Ok(reply) } else { Err(reply.body) }
    })
    .await
}

async fn records(client: &Client, collection: Collection) -> Result<Vec<(UserId, Value)>, ClientError> {
    let take = |response| if let QueryResponse::ClusterRecords { found, .. } = response { Some(found) } else { None };
    let found = client.query(Query::ClusterRecords(collection, None), take).await?;
    Ok(found.into_iter().map(|(key, _, value)| (key, value)).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble"]
async fn a_certificate_is_obtained_shared_and_renewed_while_a_host_is_down() {
    // The name resolves only to c, whose turn to order comes last.
    let Some(pebble) = Pebble::start(ip(3), 24).await else { return skip(NO_PEBBLE) };
    let mut site = Site::new(&[("A1", Some(ip(1))), ("B1", Some(ip(2))), ("C1", Some(ip(3)))], &pebble.table());
    site.start(&["A1", "B1", "C1"]).await;
    for id in ["A1", "B1", "C1"] {
        assert!(served(&site, &pebble, id).await.chain.len() > 1, "{id} presents the issuer too");
    }

    let plain = |path| get((ip(2), pebble.http_port()).into(), "elsewhere.test", path).unwrap();
    let redirect = plain("/@ann?page=2");
    assert!(
        redirect.status == 308 && redirect.head.contains("location: https://gaggle.test/@ann?page=2"),
        "{redirect:?}"
    );
    assert_eq!(plain("/.well-known/acme-challenge/%3Cb%3E").status, 404);

    site.kill("A1");
    let before = served(&site, &pebble, "B1").await.chain;
    for id in ["B1", "C1"] {
        eventually("a renewal", async || (served(&site, &pebble, id).await.chain != before).then_some(()).ok_or(id))
            .await;
    }

    std::fs::remove_dir_all(site.path("data/a")).unwrap();
    site.start(&["A1"]).await;
    served(&site, &pebble, "A1").await;
    site.wait("C1", "ready gateways", |status| states(status) == ["ready"; 3]).await;
    assert_eq!(pebble.logged("accounts in memory"), 1, "all hosts use one account");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble"]
async fn status_says_why_an_order_failed_and_users_cannot_reach_the_account() {
    let Some(pebble) = Pebble::start(ip(2), YEAR).await else { return skip(NO_PEBBLE) };
    let mut site = Site::new(&[("A1", Some(ip(1)))], &format!("[people]\nregistration = \"open\"\n{}", pebble.table()));
    site.start(&["A1"]).await;
    let next_step = |status: &serde_json::Value| status["gateways"][0]["problem"]["next_step"].to_string();
    let status = site.wait("A1", "a failed order", |status| next_step(status).contains("the last order failed")).await;
    assert!(next_step(&status).contains("connection refused") && status["degraded"] == true, "{status}");
    assert_eq!(get((ip(1), pebble.http_port()).into(), NAME, "/readyz").unwrap().status, 503);
    let renewal = site.gaggle("A1", &["cert", "renew"]).await;
    assert!(renewal.status == Some(1) && renewal.err.contains("acme:error:connection"), "{renewal:?}");

    let operator = site.client(site.identity("A1")).await;
    let ann = Identity::load_or_make(&site.path("ann.key")).unwrap();
    let (key, value) = records(&operator, Collection::AcmeAccount).await.unwrap().remove(0);
    let through_gateway = operator.on_behalf_of(ann.public_key());
    let direct = site.client(ann).await;
    direct.login("ann").await.unwrap();
    let is_rejected = |error| matches!(error, ClientError::Refused(error) if error.code == ErrorCode::NotOperator);
    for user in [&direct, &through_gateway] {
        assert!(is_rejected(records(user, Collection::AcmeAccount).await.unwrap_err()));
        let write = Operation::set(Collection::AcmeAccount, RecordKey::Id(key), value.clone());
        assert!(is_rejected(user.write(write).await.unwrap_err()));
        let read = user.query(Query::Record(Collection::AcmeAccount, RecordKey::Id(key)), Some).await;
        assert!(read.map_or_else(is_rejected, |found| found == QueryResponse::Value(Value::Off)));
    }
    let (exported, ..) = operator.export(Default::default(), Scope::All).await.unwrap();
    assert_eq!(exported.iter().map(|item| item.name.as_str()).collect::<Vec<_>>(), ["ann"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble"]
async fn accounts_from_both_sides_of_a_partition_become_one() {
    let Some(pebble) = Pebble::start(ip(1), YEAR).await else { return skip(NO_PEBBLE) };
    let mut site = Site::new(&[("A1", Some(ip(1))), ("B1", Some(ip(1)))], "behind_proxy = true");
    site.start(&["A1", "B1"]).await;
    // Both hosts must have reached the cluster version that has such records.
    let operator = site.client(site.identity("A1")).await;
    let value = Value::Typed(vec![0xa1, 0, 0x40]);
    let write = Operation::set(Collection::AcmeIssuer, RecordKey::Id(UserId([1; 16])), value);
    eventually("version 5", async || operator.write(write.clone()).await).await;
    // A write that was repeated at the other host has two entries.
    let is_current =
        |host: &serde_json::Value| host["entries"].as_u64() > Some(0) && host["wire"] == gaggle_engine::wire::VERSION;
    let is_replicated =
        |hosts: &[serde_json::Value]| hosts.iter().all(is_current) && hosts[0]["vector"] == hosts[1]["vector"];
    site.wait("B1", "replication", |status| is_replicated(status["hosts"].as_array().unwrap())).await;
    operator.close().await;
    site.running.clear();
    site.configure(&pebble.table());

    let challenge = || get((ip(1), pebble.http_port()).into(), NAME, "/.well-known/acme-challenge/t").unwrap().body;
    let mut responses = Vec::new();
    for id in ["A1", "B1"] {
        site.start(&[id]).await;
        served(&site, &pebble, id).await;
        responses.push(challenge());
        site.kill(id);
    }
    assert!(responses[0] != responses[1] && responses[0].starts_with("t."), "{responses:?}");

    site.start(&["A1", "B1"]).await;
    site.wait("A1", "health", |status| states(status) == ["ready"; 2] && status["degraded"] == false).await;
    site.kill("B1");
    eventually("the later account", async || {
        Some(challenge()).filter(|found| *found == responses[1]).ok_or("the earlier")
    })
    .await;
    assert_eq!(pebble.logged(ISSUED), 2, "neither a restart nor the merge causes an order");

    let renewal = site.gaggle("A1", &["cert", "renew", "--json"]).await;
    assert!(renewal.status == Some(0) && renewal.out.contains(NAME), "{renewal:?}");
    let expires = serde_json::from_str::<serde_json::Value>(&renewal.out).unwrap()["certificate_expires"].take();
    site.wait("A1", "the new certificate", |status| status["gateways"][0]["certificate_expires"] == expires).await;
    assert_eq!(pebble.logged(ISSUED), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_clusters_records_are_listed_in_pages_without_deleted_ones() {
    let mut site = Site::new(&[("A1", None)], "behind_proxy = true");
    site.start(&["A1"]).await;
    let operator = site.client(site.identity("A1")).await;
    let set =
        |key, value| operator.write(Operation::set(Collection::AcmeIssuer, RecordKey::Id(UserId([key; 16])), value));
    let empty = || Value::Typed(vec![0xa1, 0, 0x40]);
    eventually("version 5", async || set(0, empty()).await).await;
    futures_util::future::try_join_all((1..200).map(|key| set(key, empty()).into_future())).await.unwrap();
    set(7, Value::Off).await.unwrap();
    let mut keys = Vec::new();
    let mut after = None;
    for is_last in [false, true] {
        let page = operator.query(Query::ClusterRecords(Collection::AcmeIssuer, after), Some).await.unwrap();
        let QueryResponse::ClusterRecords { found, next, .. } = page else { panic!("{page:?}") };
        keys.extend(found.iter().map(|(key, ..)| key.0[0]));
        assert_eq!(next.is_none(), is_last);
        after = next;
    }
    assert_eq!(keys, (0..200).filter(|key| *key != 7).collect::<Vec<u8>>());
    assert!(records(&operator, Collection::Invite).await.is_err(), "no other collection can be listed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble"]
async fn removing_a_host_replaces_the_account_and_the_certificate() {
    // Short enough for short turns, and too long for a regular renewal while the test waits.
    let Some(pebble) = Pebble::start(ip(1), 140).await else { return skip(NO_PEBBLE) };
    let mut site = Site::new(&[("A1", Some(ip(1)))], &pebble.table());
    site.start(&["A1"]).await;
    let challenge = || get((ip(1), pebble.http_port()).into(), NAME, "/.well-known/acme-challenge/t").unwrap();
    let chain = served(&site, &pebble, "A1").await.chain;
    let exposed = challenge().body;

    let removal = Value::Typed([&[0xa1, 0, 0x50][..], &[9; 16]].concat());
    let removal = Operation::set(Collection::HostRemoval, RecordKey::Id(UserId([9; 16])), removal);
    site.client(site.identity("A1")).await.write(removal).await.unwrap();
    eventually("the end of the old account", async || (challenge().body != exposed).then_some(()).ok_or("answered"))
        .await;
    assert_eq!(served(&site, &pebble, "A1").await.status, 200);
    eventually("another key", async || {
        (served(&site, &pebble, "A1").await.chain != chain).then_some(()).ok_or("the same")
    })
    .await;
    let response = challenge();
    assert!(response.status == 200 && response.body != exposed, "{response:?}");
    assert_eq!((pebble.logged("accounts in memory"), pebble.logged(ISSUED)), (2, 2));
}
