//! What other servers get of Markdown and of the narrow audiences, signed fetches, and handles at another domain.

use axum::response::Redirect;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::neighbours::Neighbours;
use super::peer::{Peer, path, uri};
use super::{fetch_status, send, site, user};
use gaggle_federation::PUBLIC;
use gaggle_testkit::processes::app::text;

fn markdown_arrives_as_html_and_code_mentions_nobody(Neighbours { ann, near, far, .. }: &Neighbours) {
    let code = format!("@{}", near.handle("bob"));
    send(ann, "statuses", json!({"status": format!("**new** `{code}`"), "content_type": "text/markdown"}));
    let note = &far.take("Create")["object"];
    assert_eq!(note["content"], format!("<p><strong>new</strong> <code>{code}</code></p>"));
    assert_eq!(note["tag"], json!([]));
}

fn a_post_for_members_stays_here(all @ Neighbours { ann, far, .. }: &Neighbours) {
    let post =
        send(ann, "statuses", json!({"status": format!("for us, not @{}", far.handle("cy")), "members_only": true}));
    for action in ["/reblog", "/pin"] {
        ann.call("POST", &path(&post, action), "", &json!({}));
    }
    assert_eq!(ann.ask("POST", &format!("/api/gaggle/statuses/{}/share", text(&post["id"])), "{}").0, 422);
    let outbox = text(&far.fetch(&uri(ann))["outbox"]);
    for url in [text(&post["uri"]), format!("{outbox}?before=now"), outbox.replace("outbox", "featured")] {
        assert!(!far.fetch_as("cy", &url).to_string().contains("for us"), "{url}");
    }
    assert_eq!(all.reached_far(), [""; 0]);
}

fn a_followers_only_boost_is_addressed_to_them(Neighbours { ann, dot, far, .. }: &Neighbours) {
    ann.call("POST", &path(&dot.post("worth it"), "/reblog"), "", &json!({"visibility": "private"}));
    let boost = far.take("Announce");
    assert_eq!(boost["to"], json!([far.fetch(&uri(ann))["followers"]]));
    assert!(!boost.to_string().contains(PUBLIC), "{boost}");
}

fn a_post_that_is_hidden_from_visitors_needs_a_signature(Neighbours { dot, near, .. }: &Neighbours) {
    dot.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"web_visibility": "none"}));
    let post = dot.post("not for visitors");
    let outbox = json!(format!("{}?before=now", text(&near.fetch(&uri(dot))["outbox"])));
    assert_eq!([&post["uri"], &post["url"]].map(|url| fetch_status(dot, url)), [404; 2]);
    assert!(!near.fetch(&outbox).to_string().contains("not for visitors"));
    assert_eq!(near.fetch(&near.fetch(&uri(dot))["outbox"])["totalItems"], 0);
    // A server fetches a boosted post as an actor that this site has never seen.
    for (name, url) in [("one", &post["uri"]), ("two", &post["url"]), ("three", &outbox)] {
        near.actor(name, json!({"type": "Application"}));
        assert!(near.fetch_as(name, &text(url)).to_string().contains("not for visitors"), "{url}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_servers_get_each_format_and_only_their_audiences() {
    Neighbours::run(&[
        markdown_arrives_as_html_and_code_mentions_nobody,
        a_post_for_members_stays_here,
        a_followers_only_boost_is_addressed_to_them,
        a_post_that_is_hidden_from_visitors_needs_a_signature,
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_public_site_can_require_signed_fetches() {
    let here = site("signed_fetches = true\n").await;
    let peer = Peer::start(here.gateway()).await;
    block_in_place(|| {
        let ann = user(&here, "ann");
        let post = ann.post("signed only");
        assert_eq!([&post["uri"], &uri(&ann)].map(|url| fetch_status(&ann, url)), [401; 2]);
        peer.actor("bob", json!({}));
        assert_eq!(peer.fetch_as("bob", &text(&post["uri"]))["content"], "<p>signed only</p>");
        assert_eq!(
            gaggle_testkit::processes::App::at(vec![here.gateway()], "").get(&path(&post, ""))["id"],
            post["id"]
        );
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn handles_have_their_own_domain_and_doctor_checks_its_redirect() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let domain = listener.local_addr().unwrap().to_string();
    let here = site(&format!("handle_domain = \"{domain}\"\n")).await;
    let ann = block_in_place(|| user(&here, "ann"));
    let doctor = async || here.gaggle(&["doctor"], b"").await.out;
    assert!(doctor().await.contains(&format!("other servers cannot find the handles at {domain}")));

    let base = format!("http://{}", here.gateway());
    let redirect = async move |uri: axum::http::Uri| Redirect::permanent(&format!("{base}{uri}"));
    let mut server = tokio::task::JoinSet::new();
    server.spawn(axum::serve(listener, axum::Router::new().fallback(redirect)).into_future());
    assert!(doctor().await.contains(&format!("WebFinger at {domain} leads to")));

    for at in [&domain, &here.gateway()] {
        let found: Value = ann.get(&format!("/.well-known/webfinger?resource=acct:ann@{at}"));
        assert_eq!(found["subject"], format!("acct:ann@{domain}"));
        assert_eq!(ann.get(&format!("/api/v1/accounts/lookup?acct=ann@{at}"))["id"], ann.id);
    }
    assert_eq!(ann.get("/api/v2/instance")["domain"], domain);
    here.gaggle(&["login", "bob", "--json"], b"").await.json();
    let message = format!("@ann@{domain} hello");
    here.gaggle(&["post", &message, "--visibility", "direct", "--json"], b"").await.json();
    assert_eq!(ann.get("/api/v1/notifications")[0]["status"]["mentions"][0]["acct"], "ann");
    assert_eq!(ann.post(&message)["mentions"][0]["acct"], "ann");
}
