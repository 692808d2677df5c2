//! Home, threads, live counts, quotes, link cards and search.

use std::net::TcpListener;

use serde_json::{Value, json};

use super::{Scene, messages};
use gaggle_testkit::http::pages::respond;
use gaggle_testkit::http::posts::{path, post};
use gaggle_testkit::http::uploads::upload;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

const TEXTS: &str = "main .post .text";

pub(super) fn check_all(scene: &Scene, question: &Value) {
    // Ann does not follow this account.
    let dan = App::register(vec![scene.gateway.clone()], "dan");
    check_home(scene, &dan, question);
    check_live(scene, &dan, question);
    check_embeds(scene);
    check_search(scene);
}

fn check_home(scene: &Scene, dan: &App, question: &Value) {
    let Scene { ann, bob, cat, .. } = scene;
    let rain = dan.post("Rain");
    bob.call("POST", &path(&rain, "/reblog"), "", &json!({}));
    post(cat, &json!({"status": "I do", "in_reply_to_id": question["id"]}));
    messages::send(bob, "@ann psst");
    scene.open("/");
    scene.wait_for_texts(TEXTS, &["Who comes?", "I do", "Rain"]);
    scene.wait_for_texts(".joined .text", &["Who comes?"]);
    scene.audit("home");
    ann.click("[data-show=replies]");
    scene.wait_for_texts(TEXTS, &["Rain", "Who comes?"]);
    ann.click("[data-show=boosts]");
    ann.click("[data-show=messages]");
    scene.open("/");
    scene.wait_for_texts(TEXTS, &["@ann psst", "Who comes?"]);
    for kind in ["replies", "boosts", "messages"] {
        ann.click(&format!("[data-show={kind}]"));
    }

    // A parent that is not in the timeline is loaded, unless its author is muted.
    let tea = dan.post("Tea?");
    crate::browser::answer(ann, &text(&tea["id"]), "Yes");
    let noise = App::register(vec![scene.gateway.clone()], "eve").post("Noise");
    crate::browser::answer(ann, &text(&noise["id"]), "Hush");
    ann.act("mute", "eve");
    scene.open("/");
    scene.wait_for_texts(TEXTS, &["Hush", "Tea?", "Yes", "Who comes?", "I do", "Rain"]);
    ann.act("unmute", "eve");

    // None of Ann's streams reports this edit and this delete.
    dan.call("PUT", &path(&rain, ""), "", &json!({"status": "Sun"}));
    dan.call("DELETE", &path(&tea, ""), "", &json!({}));
    scene.wait_for_texts(TEXTS, &["Hush", "Yes", "Who comes?", "I do", "Sun"]);
}

fn check_live(scene: &Scene, dan: &App, question: &Value) {
    let Scene { ann, cat, .. } = scene;
    scene.open(&format!("/@bob/{}", text(&question["id"])));
    scene.wait_for_texts(TEXTS, &["Who comes?", "I do"]);
    for (user, action) in [(cat, "/favourite"), (dan, "/favourite"), (dan, "/reblog")] {
        user.call("POST", &path(question, action), "", &json!({}));
    }
    scene.wait_for_texts("[data-list]", &["1 boost", "2 likes"]);
    post(dan, &json!({"status": "Me too", "in_reply_to_id": question["id"], "visibility": "unlisted"}));
    ann.click("[data-list=like]");
    ann.wait_for("dialog [aria-label='Following cat']");
    ann.wait_for("dialog [aria-label='Follow dan']");
    scene.audit("likes");
    ann.click("dialog [aria-label=Close]");
    ann.click("[data-list=boost]");
    scene.wait_for_texts("dialog .name", &["dan"]);
    ann.click("dialog [aria-label=Close]");
    scene.wait_for_texts(TEXTS, &["Who comes?", "I do", "Me too"]);
    scene.audit("thread");
}

fn check_embeds(scene: &Scene) {
    let Scene { ann, bob, cat, .. } = scene;
    let picture = samples::jpeg((64, 48), 1, None);
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    cat.post(&format!("http://{}/page", server.local_addr().unwrap()));
    respond(&server, "content-type: text/html", b"<title>Geese</title><meta property=og:image content=a.jpg>");
    respond(&server, "content-type: image/jpeg", &picture);
    let with_picture = |text: &str| json!({"status": text, "media_ids": [upload(bob, &picture)["id"]]});
    scene.open("/");
    ann.wait_until("document.querySelector('.card-link img')?.naturalWidth === 64");

    let mut sensitive = with_picture("Wound");
    sensitive["sensitive"] = true.into();
    post(cat, &json!({"status": "Ouch", "quoted_status_id": post(bob, &sensitive)["id"]}));
    post(bob, &with_picture("Pond"));
    scene.open("/");
    ann.click("main [data-action=boost] + [data-action=quote]");
    ann.write("dialog textarea", "Look");
    ann.click("dialog [data-action=send]");
    ann.wait_until("document.querySelector('[data-author=ann] .quote .tile img')?.naturalWidth === 64");
    scene.wait_for("[data-author=cat] .quote .tile:not(:has(img))");
    scene.audit("embeds");
}

fn check_search(scene: &Scene) {
    scene.ann.follow_link("/search");
    scene.ann.write("main [name=q]", "from:bob\n");
    scene.ann.check(&["Who comes?".into(), "Pond".into()]);
    scene.ann.click("[data-operator='has:media']");
    scene.wait_for_texts(TEXTS, &["Pond", "Wound"]);
    scene.ann.wait_until("document.querySelector('main [name=q]').value === 'from:bob has:media'");
    scene.audit("search");
}
