//! A member's everyday use, once on a phone and once on a desktop. The other accounts act through the API.

mod messages;
mod reading;
mod site;

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::{Driver, PASSWORD, Page};
use crate::access::start;
use gaggle_testkit::http::forms::{wait_for_current_version, with_scopes};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const PHONE: [u32; 2] = [390, 844];
const DESKTOP: [u32; 2] = [1280, 800];

/// Ann's browser, and the other members. Bob is an admin.
struct Scene {
    ann: Page,
    bob: App,
    cat: App,
    gateway: String,
    size: [u32; 2],
}

impl Scene {
    fn open(&self, path: &str) {
        self.ann.open(&format!("{}{path}", self.gateway));
    }

    /// The check covers both sizes, so only one of the two runs makes it.
    fn audit(&self, view: &str) {
        if self.size == PHONE {
            self.ann.check_accessibility(view);
        }
    }

    fn wait_for(&self, selector: &str) {
        self.ann.wait_until(&format!("document.querySelector({selector:?})"));
    }

    /// Waits until the matching elements have exactly these texts.
    fn wait_for_texts(&self, selector: &str, texts: &[&str]) {
        self.ann.wait_for_texts(selector, texts);
    }

    /// Reads from the API as Ann.
    fn get(&self, path: &str) -> Value {
        self.ann.ask(&format!("return fetch({path:?}).then((response) => response.json())"))
    }
}

/// The welcome names the inviter, and outlasts the first follow.
fn join(scene: &Scene) {
    let Scene { ann, bob, .. } = scene;
    let invite = bob.call("POST", "/api/gaggle/admin/invites", "", &json!({}));
    ann.open(text(&invite["url"]).trim_start_matches("http://"));
    ann.write("[name=username]", "ann");
    ann.write("[name=password]", PASSWORD);
    ann.click("[data-action=register]");
    ann.click("[aria-label='You were invited by'] [aria-label='Follow bob']");
    ann.check(&["Who comes?".into()]);
    scene.audit("welcome");
    ann.click("[data-action=follow-everyone]");
    scene.wait_for_texts("dialog [data-action=confirm]", &["Follow 1 account"]);
    ann.click("dialog [data-action=confirm]");
    ann.wait_for(".first-steps [aria-label='Following cat']");
    ann.click("[data-action=set-up-profile]");
    ann.write("dialog [name=display_name]", "Ann :goose:");
    ann.click("dialog [data-action=save]");
    ann.wait_for_text("Welcome, Ann");
    ann.click("[data-action=set-up-push]");
    ann.wait_for("dialog [name=push]");
    ann.click("dialog [aria-label=Close]");
    ann.click("[data-action=close-welcome]");
    scene.open("/");
    ann.check(&["Who comes?".into()]);
    assert_eq!(ann.ask("return document.querySelector('.first-steps')"), Value::Null);
}

/// Without a server, Home shows its last posts and other views show placeholders. Logging out removes the posts at once.
fn check_offline(scene: &Scene) {
    let ann = &scene.ann;
    let is_stored = |text: &str| ann.ask(&format!("return JSON.stringify(localStorage).includes({text:?})"));
    scene.open("/");
    scene.wait_for("[data-about=offline]");
    ann.check(&["Last words".into()]);
    assert_eq!([is_stored("Last words"), is_stored("Last secret")], [true, false]);
    scene.audit("offline");
    ann.follow_link("/conversations");
    scene.wait_for_texts("main h1", &["Messages"]);
    scene.wait_for("main .placeholders");
    scene.audit("placeholders");
    ann.set_size(DESKTOP[0], DESKTOP[1]);
    ann.choose(".account", "logout");
    assert_eq!(is_stored("Last words"), false);
    scene.open("/");
    ann.wait_for_text("You will be logged out");
    assert_eq!(ann.ask("return document.querySelector('main article')"), Value::Null);
}

async fn spend_a_day(size: [u32; 2]) {
    let Some(driver) = Driver::start() else { return };
    let mut single = start("[outbound]\nallow_private = true\nlink_previews = true\n").await;
    let gateway = single.gateway();
    let scene = block_in_place(|| {
        let [bob, cat] = ["bob", "cat"].map(|name| App::register(vec![gateway.clone()], name));
        wait_for_current_version(&bob);
        let bob = with_scopes(&bob, "read+write+admin:read+admin:write");
        Scene { ann: Page::new(&driver, "ann"), bob, cat, gateway, size }
    });
    single.gaggle(&["admin", "grant", "bob", "--json"], b"").await.json();
    block_in_place(|| {
        scene.ann.set_size(size[0], size[1]);
        let question = scene.bob.post("Who comes?");
        join(&scene);
        site::check_first_load(&scene);
        reading::check_all(&scene, &question);
        messages::check_all(&scene);
        site::check_all(&scene);
        scene.bob.post("Last words");
        messages::send(&scene.bob, "@ann Last secret");
        scene.open("/");
        scene.ann.check(&["Last words".into()]);
        scene.ann.wait_until("await caches.match('/')");
    });
    single.stop();
    block_in_place(|| check_offline(&scene));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: takes over a minute, and needs Chromium"]
async fn a_member_spends_a_day_on_a_phone() {
    spend_a_day(PHONE).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: takes over a minute, and needs Chromium"]
async fn a_member_spends_a_day_on_a_desktop() {
    spend_a_day(DESKTOP).await;
}
