//! On a phone, a reader keeps their place, and gets all of a post with or without sight and hearing.

use serde_json::{Value, json};

use super::{PASSWORD, Page, in_browser};
use gaggle_testkit::http::uploads::upload;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::skip;
use gaggle_testkit::samples::media as samples;

fn post(user: &App, form: &Value) -> String {
    format!("[data-post='{}']", text(&user.call("POST", "/api/v1/statuses", "", form)["id"]))
}

/// Uploads a file with an alt text, and returns it as `media_ids`.
fn described(user: &App, file: &[u8], description: &str) -> Value {
    let id = text(&upload(user, file)["id"]);
    user.call("PUT", &format!("/api/v1/media/{id}"), "", &json!({"description": description}));
    json!([id])
}

impl Page {
    /// What Chromium gives a screen reader as the description of an element.
    fn description(&self, selector: &str) -> String {
        self.wait_until(&format!("document.querySelector({selector:?})"));
        let devtools = |cmd: &str, params| self.send("/goog/cdp/execute", &json!({"cmd": cmd, "params": params}));
        let found =
            devtools("Runtime.evaluate", json!({"expression": format!("document.querySelector({selector:?})")}));
        let only_it = json!({"objectId": found["result"]["objectId"], "fetchRelatives": false});
        let tree = devtools("Accessibility.getPartialAXTree", only_it);
        tree["nodes"][0]["description"]["value"].as_str().unwrap_or_default().to_owned()
    }

    /// Clicks an element in the middle of the screen, and returns its distance from the top.
    fn touch(&self, selector: &str) -> Value {
        self.wait_until(&format!("document.querySelector({selector:?})"));
        self.ask(&format!(
            "const element = document.querySelector({selector:?});
            element.scrollIntoView({{ block: 'center' }});
            const {{ top }} = element.getBoundingClientRect();
            element.click();
            return top"
        ))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn back_restores_what_was_open_and_the_line_that_was_on_the_screen() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let [bob, cat] = ["bob", "cat"].map(|name| App::register(vec![gateway.to_owned()], name));
        cat.post("suggest me");
        ann.act("follow", "bob");
        (0..12).for_each(|number| drop(bob.post(&format!("short {number}"))));
        let long = post(&bob, &json!({"status": format!("{}#heron", "a line\n".repeat(60))}));
        let picture = described(&bob, &samples::photo(), "a pier");
        let warned = post(&bob, &json!({"status": "one\ntwo\nthree", "spoiler_text": "birds"}));
        let covered = post(&bob, &json!({"media_ids": picture, "sensitive": true}));

        // The welcome loads its suggestions after each return.
        ann.ask("localStorage.removeItem('welcomed')");
        ann.set_size(390, 800);
        ann.open(gateway);
        ann.wait_for("[data-action=follow-everyone]");
        for (post, action) in [(&covered, "reveal"), (&warned, "unfold"), (&long, "show-all")] {
            ann.touch(&format!("{post} [data-action={action}]"));
        }
        let hashtag = format!("{long} a[href$='/tags/heron']");
        let top = ann.touch(&hashtag);
        ann.wait_until("location.pathname === '/tags/heron' && document.querySelector('main .folded')");

        ann.send("/back", &json!({}));
        ann.wait_for("[data-action=follow-everyone]");
        assert_eq!(ann.ask("return document.querySelectorAll('main .folded, main [aria-expanded=false]:not([aria-haspopup])').length"), 0);
        ann.wait_until(&format!("Math.abs(document.querySelector({hashtag:?}).getBoundingClientRect().top - {top}) < 2"));

        // Nothing pulls a reader back who has scrolled on.
        ann.ask("scrollBy(0, 300); return new Promise((done) => addEventListener('scroll', () => done(), { once: true }))");
        ann.ask("document.body.style.paddingBottom = '50px'; return new Promise((done) => setTimeout(done, 100))");
        ann.wait_until(&format!("document.querySelector({hashtag:?}).getBoundingClientRect().top < {top} - 290"));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_screen_reader_hears_all_of_a_post_that_is_open() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let bob = App::register(vec![gateway.to_owned()], "bob");
        let picture = |description| described(&bob, &samples::photo(), description);
        let quoted = bob.post("the quoted words");
        let cases = [
            (json!({"media_ids": picture("a heron on a pier")}), "a heron on a pier"),
            (json!({"media_ids": described(&bob, &samples::mp3(), "a kettle whistles")}), "a kettle whistles"),
            (json!({"status": "which?", "poll": {"options": ["egret", "stork"], "expires_in": 600}}), "stork"),
            (json!({"status": "look", "quoted_status_id": quoted["id"]}), "the quoted words"),
        ];
        let posts = cases.map(|(form, heard)| (post(&bob, &form), heard));
        let warned = post(&bob, &json!({"status": "secret", "spoiler_text": "birds", "media_ids": picture("a crane")}));

        ann.set_size(390, 800);
        ann.open(&format!("{gateway}/@bob"));
        for (post, heard) in &posts {
            assert!(ann.description(post).contains(heard), "{heard}: {}", ann.description(post));
        }
        let spoken = || ["birds", "secret", "a crane"].map(|words| ann.description(&warned).contains(words));
        assert_eq!(spoken(), [true, false, false]);
        ann.touch(&format!("{warned} [data-action=unfold]"));
        crate::federation::until([true; 3], spoken);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_tap_shows_the_alt_text_of_a_player_and_an_animation_loops() {
    in_browser(|driver, gateway| {
        let folder = tempfile::tempdir().unwrap();
        let Some(animation) = samples::silent_video(folder.path(), 2) else { return skip("it needs ffmpeg") };
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let bob = App::register(vec![gateway.to_owned()], "bob");
        let posts = [(samples::mp3(), "a kettle whistles"), (animation, "a heron dives")]
            .map(|(file, alt)| (post(&bob, &json!({"media_ids": described(&bob, &file, alt)})), alt));

        ann.set_size(390, 800);
        ann.open(&format!("{gateway}/@bob"));
        for (post, alt) in &posts {
            ann.touch(&format!("{post} [data-action=show-alt]"));
            ann.wait_until(&format!("document.querySelector({post:?}).innerText.includes({alt:?})"));
        }
        assert_eq!(ann.ask("return [location.pathname, document.querySelector('video').loop]"), json!(["/@bob", true]));
        ann.check_accessibility("players");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_redraft_starts_with_every_setting_of_its_post() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let form = json!({
            "status": "wich?", "spoiler_text": "birds", "visibility": "unlisted", "language": "nl",
            "quote_approval_policy": "nobody",
            "poll": {"options": ["egret", "stork"], "expires_in": 7_200, "multiple": true, "hide_totals": true},
        });
        let request =
            json!({"method": "POST", "headers": {"Content-Type": "application/json"}, "body": form.to_string()});
        let first =
            ann.ask(&format!("return fetch('/api/v1/statuses', {request}).then((response) => response.json())"));

        ann.set_size(390, 800);
        ann.open(&format!("{gateway}/@ann"));
        ann.touch("main article [aria-haspopup=menu]");
        ann.touch("[role=menuitem][data-action=undo]");
        ann.click("[data-action=confirm]");
        ann.wait_for("dialog .poll-fields input");
        ann.click("dialog [data-action=send]");

        let visitor = App::at(vec![gateway.to_owned()], "");
        let newest = || visitor.get(&format!("/api/v1/accounts/{}/statuses", text(&first["account"]["id"])))[0].clone();
        crate::federation::until(true, || newest()["id"].is_string() && newest()["id"] != first["id"]);
        let settings = |status: &Value| {
            let time = |value: &Value| text(value).parse::<jiff::Timestamp>().unwrap().as_second();
            let minutes = (time(&status["poll"]["expires_at"]) - time(&status["created_at"]) + 30) / 60;
            let parts = [
                "/spoiler_text",
                "/visibility",
                "/language",
                "/quote_approval/automatic",
                "/poll/multiple",
                "/poll/options",
            ];
            json!([minutes, parts.map(|part| status.pointer(part))])
        };
        assert_eq!(settings(&newest()), settings(&first));
    })
    .await;
}
