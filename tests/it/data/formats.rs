//! Markdown and the narrow audiences on real processes: settings without a restart, and the largest post.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::access::start;
use crate::federation::peer::path;
use crate::federation::until;
use gaggle_testkit::http::push::{hasten, list, wait};
use gaggle_testkit::http::uploads::send_form;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster, Ups};
use gaggle_testkit::samples::media as samples;

const UPDATE: &str = "/api/v1/accounts/update_credentials";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: starts ten processes"]
async fn the_limits_of_posts_change_without_a_restart() {
    let cluster = Cluster::start(Ups::One).await;
    let pids = async || [cluster.pids_of("lenss3").await, cluster.pids_of("lenss4").await];
    let before = pids().await;
    let ann = block_in_place(|| App::register(cluster.gateways().to_vec(), "ann"));
    let long = json!({"status": "a".repeat(2_000)}).to_string();
    assert_eq!(ann.ask("POST", "/api/v1/statuses", &long).0, 422);

    let ended = cluster.gaggle(&["config", "set", "posts.max_characters", "2000", "posts.max_attachments", "6"]).await;
    assert_eq!(ended.status, Some(0), "{ended:?}");
    for gateway in cluster.gateways() {
        let ann = App::at(vec![gateway], &ann.token);
        block_in_place(|| until(200, || ann.ask("POST", "/api/v1/statuses", &long).0));
        assert_eq!(ann.get("/api/v2/instance")["configuration"]["statuses"]["max_media_attachments"], 6);
    }
    assert_eq!(pids().await, before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_terminal_shows_what_a_reader_sees() {
    let site = start("").await;
    site.gaggle(&["login", "ann", "--json"], b"").await.json();
    let source = "**read** [this](https://x.example/)";
    site.gaggle(&["post", source, "--markdown", "--members-only", "--json"], b"").await.json();
    let shown = site.gaggle(&["timeline", "--user", "ann"], b"").await.out;
    assert!(shown.contains("[members only]: read this <https://x.example/>"), "{shown}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scheduled_post_keeps_its_format_and_audience_and_then_leaves_the_list() {
    let site = start("[people]\nregistration = \"open\"\npublic = false\n").await;
    let ann = block_in_place(|| App::register(vec![site.gateway()], "ann"));
    let (_, upload) = send_form(&ann, "POST", "/api/v1/media", &[("file", &samples::photo())], &[]);
    let later = json!({"status": "*soon*", "content_type": "text/markdown", "members_only": true,
                       "media_ids": [upload["id"]], "scheduled_at": "2090-01-01T00:00:00Z"});
    hasten(&ann, &text(&ann.call("POST", "/api/v1/statuses", "", &later)["id"])).await;

    wait("the publication", || list(&ann, "scheduled_statuses").is_empty()).await;
    let post = &list(&ann, &format!("accounts/{}/statuses", ann.id))[0];
    assert_eq!(json!([post["content"], post["members_only"]]), json!(["<p><em>soon</em></p>", true]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_limits_have_room_for_what_other_servers_allow() {
    let site = start("[posts]\nmax_characters = 10000\nmax_attachments = 6\n").await;
    let long_name = &"n".repeat(64);
    let [ann, named] = ["ann", long_name].map(|name| App::register(vec![site.gateway()], name));
    let mention = ann.post(&format!("@{long_name} hello"));
    assert_eq!(named.get("/api/v1/notifications")[0]["status"]["mentions"][0]["acct"], *long_name);

    for (key, max) in [("display_name", 100), ("note", 5_000)] {
        let set = |length| ann.ask("PATCH", UPDATE, &json!({key: "雁".repeat(length)}).to_string());
        assert_eq!([set(max).0, set(max + 1).0], [200, 422], "{key}");
    }
    for number in 0..100 {
        ann.call("PUT", &path(&mention, ""), "", &json!({"status": number.to_string()}));
    }
    assert_eq!(ann.ask("PUT", &path(&mention, ""), r#"{"status": "once more"}"#).0, 422);

    let upload = |length: usize| {
        send_form(
            &ann,
            "POST",
            "/api/v1/media",
            &[("file", &samples::jpeg((40, 30), 1, None))],
            &[("description", &"雁".repeat(length))],
        )
    };
    assert_eq!(upload(10_001).0, 422);
    let ids = [10_000, 10_000, 10_000, 10_000, 1_500, 1_500, 1].map(|length| upload(length).1["id"].clone());
    let post = |ids: &[Value]| {
        let body = json!({"status": "**雁** ".repeat(1_666), "content_type": "text/markdown", "media_ids": ids});
        ann.ask("POST", "/api/v1/statuses", &body.to_string())
    };
    assert_eq!(post(&ids).0, 422);
    let (status, largest) = post(&ids[..6]);
    assert_eq!(status, 200, "{largest}");
    assert_eq!(text(&named.get(&path(&largest, ""))["media_attachments"][3]["description"]).len(), 30_000);
}
