//! The chat view, its recipient picker, misspelt names and the unread badge.

use serde_json::{Value, json};

use super::Scene;
use gaggle_testkit::http::posts::{path, post};
use gaggle_testkit::processes::App;

const TEXTS: &str = ".message .text";

pub(super) fn send(from: &App, text: &str) -> Value {
    post(from, &json!({"status": text, "visibility": "direct"}))
}

pub(super) fn check_all(scene: &Scene) {
    check_history(scene);
    check_picker(scene);
    check_unknown_name(scene);
    check_badge(scene);
}

/// None of these messages replies to another, and they fill more than a page.
fn check_history(scene: &Scene) {
    let Scene { ann, bob, .. } = scene;
    let numbers: Vec<String> = (0..41).map(|number| number.to_string()).collect();
    for number in &numbers {
        send(bob, &format!("@ann {number}"));
    }
    scene.open("/conversations");
    scene.wait_for_texts(".conversation .excerpt", &["40"]);
    ann.ask("document.querySelector('.conversation .excerpt').click()");
    // chromedriver does not scroll a reversed column.
    ann.wait_for("[data-action=older]");
    ann.ask("document.querySelector('[data-action=older]').scrollIntoView()");
    ann.click("[data-action=older]");
    ann.write("main textarea", "Enough\n");
    let mut all: Vec<&str> = ["psst"].into_iter().chain(numbers.iter().map(String::as_str)).chain(["Enough"]).collect();
    scene.wait_for_texts(TEXTS, &all);
    let received = &bob.get("/api/v1/conversations")[0]["last_status"];
    assert_eq!([&received["visibility"], &received["mentions"][0]["acct"]], ["direct", "bob"]);
    let sorry = send(bob, "@ann Sorry");
    all.push("Sorry");
    scene.wait_for_texts(TEXTS, &all);
    bob.call("DELETE", &path(&sorry, ""), "", &json!({}));
    all.pop();
    scene.wait_for_texts(TEXTS, &all);
}

fn check_picker(scene: &Scene) {
    let ann = &scene.ann;
    ann.follow_link("/conversations");
    ann.click("[data-action=new-message]");
    ann.click("[data-recipient=cat]");
    ann.write("[name=recipient]", "@bobb\n");
    scene.wait_for_texts("dialog [role=alert]", &["There is no account @bobb on this site."]);
    scene.audit("recipients");
    ann.write("[name=recipient]", "\u{e003}\n");
    ann.write("main textarea", "Hello both\n");
    scene.wait_for_texts(TEXTS, &["Hello both"]);
    send(&scene.cat, "@ann @bob Hello");
    scene.wait_for_texts(TEXTS, &["Hello both", "Hello"]);
    ann.wait_until("(await (await fetch('/api/v1/conversations')).json()).every((one) => !one.unread)");
    scene.audit("chat");
}

/// A name at the end of the text is only checked when the message is sent.
fn check_unknown_name(scene: &Scene) {
    let ann = &scene.ann;
    scene.open("/");
    ann.write("main textarea", "@bobb");
    ann.click("main [name=visibility] [value=direct]");
    ann.click("main [data-action=send]");
    ann.wait_until("document.querySelector('.refused')?.innerText.includes('There is no account @bobb')");
    ann.click(".refused .button");
    ann.write("dialog textarea", " hello");
    scene.wait_for("dialog [data-about=unknown]");
    scene.wait_for("dialog [data-action=send]:disabled");
    ann.click("dialog [aria-label=Close]");
    ann.click(".refused .quiet-button");
    assert_eq!(scene.get("/api/v1/conversations").as_array().unwrap().len(), 2);
}

/// More conversations are unread than the inbox loads. Each subset of six accounts makes one.
fn check_badge(scene: &Scene) {
    let names = ["cat", "dan", "eve", "fay", "gus", "hal"];
    for name in &names[3..] {
        App::register(vec![scene.gateway.clone()], name);
    }
    for subset in 0..42 {
        let others = names.iter().enumerate().filter(|(bit, _)| subset & (1 << bit) != 0);
        send(&scene.bob, &others.fold("@ann".to_owned(), |text, (_, name)| text + " @" + name));
    }
    scene.open("/conversations");
    scene.wait_for_texts("[href='/conversations'] .badge", &["42"]);
    scene.ann.choose(".conversation", "check");
    scene.wait_for_texts("[href='/conversations'] .badge", &["41"]);
}
