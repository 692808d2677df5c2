//! Background jobs: scheduled posts and Web Push. `tests/clients/web_push.py` checks the content of push messages.

use gaggle_client::v2::{Collection, Query, QueryResponse, Value as Stored};
use serde_json::Value;
use tokio::task::block_in_place;

use super::start;
use crate::site::Site;
use gaggle_testkit::http::forms::{act, send};
use gaggle_testkit::http::push::{LATER, PushService, hasten, list, push_token, subscribe, wait};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::samples::media as samples;

pub(super) fn upload(app: &App) -> String {
    let part = b"--x\r\ncontent-disposition: form-data; name=file; filename=a.jpg\r\n\r\n";
    let form = [&part[..], &samples::photo()[..], &b"\r\n--x--\r\n"[..]].concat();
    text(&send(app, "POST", "/api/v1/media", &[("content-type", "multipart/form-data; boundary=x")], form).json["id"])
}

/// The status with which the first attachment is served.
fn media_status(app: &App, post: &Value) -> u16 {
    let url = text(&post["media_attachments"][0]["url"]);
    send(app, "GET", &url[url.find("/media/").unwrap()..], &[], "").status
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scheduled_post_is_private_until_it_is_published_cancelled_or_rejected() {
    let (site, anonymous) = start();
    let [ann, bob] = ["ann", "bob"].map(|name| block_in_place(|| App::register(anonymous.gateways.clone(), name)));
    let form = format!("status=@bob+surprise&visibility=direct&media_ids[]={}&{LATER}", upload(&ann));
    let schedule = || send(&ann, "POST", "/api/v1/statuses", &[("idempotency-key", "once")], &form).json;
    let scheduled = schedule();
    assert_eq!((&schedule(), media_status(&ann, &scheduled)), (&scheduled, 200), "a retry changes nothing");
    let id = text(&scheduled["id"]);
    let posts = format!("accounts/{}/statuses", ann.id);
    assert_eq!(send(&bob, "GET", &format!("/api/v1/scheduled_statuses/{id}"), &[], "").status, 404);
    assert!(list(&bob, "scheduled_statuses").is_empty() && list(&ann, &posts).is_empty());

    let form = format!("status=never&media_ids[]={}&{LATER}", upload(&ann));
    let cancelled = send(&ann, "POST", "/api/v1/statuses", &[], form).json;
    let cancel = || send(&ann, "DELETE", &format!("/api/v1/scheduled_statuses/{}", text(&cancelled["id"])), &[], "");
    assert_eq!([cancel().status, cancel().status, media_status(&ann, &cancelled)], [200, 404, 404]);

    let parent = act(&bob, "statuses", "status=soon+gone");
    let orphan = act(&ann, "statuses", &format!("status=too+late&in_reply_to_id={parent}&{LATER}"));
    assert_eq!(send(&bob, "DELETE", &format!("/api/v1/statuses/{parent}"), &[], "").status, 200);
    let export = site.gaggle(&["export"]).await.out;
    assert_eq!(export.matches("\"scheduled_post\"").count(), 3, "two posts and a tombstone: {export}");
    let public = site.gaggle(&["export", "--no-private-posts"]).await.out;
    assert!(public.contains("bob") && !public.contains("scheduled_"), "{public}");

    hasten(&ann, &id).await;
    hasten(&ann, &orphan).await;
    wait("both jobs", || matches!(&list(&ann, "scheduled_statuses")[..], [left] if left["error"].is_string())).await;
    assert_eq!(list(&ann, "scheduled_statuses")[0]["id"], orphan.as_str());
    let [post] = &list(&ann, &posts)[..] else { panic!("there must be one post") };
    assert_eq!((post["visibility"].as_str(), media_status(&bob, post)), (Some("direct"), 200));
    assert_eq!(list(&bob, "notifications")[0]["status"]["id"], post["id"]);
    assert_eq!(send(&ann, "DELETE", &format!("/api/v1/statuses/{}", text(&post["id"])), &[], "").status, 200);
    assert_eq!(media_status(&bob, post), 404, "nothing else holds the file");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_push_endpoint_on_loopback_is_rejected_by_default() {
    let (_site, anonymous) = start();
    let service = PushService::start().await;
    let ann = block_in_place(|| push_token(&App::register(anonymous.gateways.clone(), "ann")));
    for (scheme, reason) in [("http", "must be an HTTPS URL"), ("https", "not a public address")] {
        let reply = subscribe(&ann, &format!("{scheme}://{}/", service.addr), "");
        assert!(reply.status == 422 && reply.error().1.contains(reason), "{reply:?}");
    }
    assert_eq!(send(&ann, "GET", "/api/v1/push/subscription", &[], "").status, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pushes_share_a_token_never_collapse_and_pause_when_asked() {
    let settings = "[people]\nregistration = \"open\"\n[outbound]\nallow_private = true";
    let site = Site::behind_proxy(settings);
    let service = PushService::start().await;
    let gateways = vec![site.gateway()];
    let [ann, bob] = ["ann", "bob"].map(|name| block_in_place(|| App::register(gateways.clone(), name)));
    for path in ["/all", "/limited"] {
        let reply = subscribe(&push_token(&ann), &format!("http://{}{path}", service.addr), "");
        assert_eq!(reply.status, 200);
        super::decoding::assert_decodes("Subscription", &reply.json);
    }
    let operator = site.operator().await;
    let in_an_hour = u64::try_from(jiff::Timestamp::now().as_microsecond()).unwrap() + 3_590_000_000;
    for (count, status) in [(1, "status=@ann+first"), (2, "status=@ann+second")] {
        act(&bob, "statuses", status);
        eventually("a push, and one that waits for an hour", async || {
            let jobs = operator.query(Query::ClusterRecords(Collection::Job, None), Some).await.unwrap();
            let QueryResponse::ClusterRecords { found, .. } = jobs else { panic!("{jobs:?}") };
            let waiting = found.iter().filter(|(.., job)| due_time(job) > in_an_hour).count();
            (waiting == count && service.count("/all") == count).then_some(()).ok_or(found)
        })
        .await;
    }
    assert_eq!(service.headers("/limited", "ttl").len(), 1);
    let tokens = service.headers("/all", "authorization");
    assert_eq!((&tokens[0], service.headers("/all", "topic")), (&tokens[1], vec![]));
}

/// When a stored job is due, in microseconds since 1970.
fn due_time(job: &Stored) -> u64 {
    #[derive(minicbor::Decode)]
    #[cbor(map)]
    struct Job(#[n(1)] gaggle_base::time::Wall);
    let Stored::Typed(bytes) = job else { return 0 };
    minicbor::decode::<Job>(bytes).unwrap().0.0
}
