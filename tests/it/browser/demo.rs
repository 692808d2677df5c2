//! `gaggle up --demo`: its fault buttons and figures, and a page that outlives the host that served it.

use std::path::Path;

use rustix::process::Signal;
use serde_json::{Value, json};

use super::{Driver, Page};
use crate::federation::until;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::{App, PATIENCE};

/// Waits until the text of an element matches a regular expression.
fn shows(page: &Page, selector: &str, pattern: &str) {
    page.wait_until(&format!("/{pattern}/s.test(document.querySelector({selector:?})?.textContent)"));
}

fn press(page: &Page, fault: &str) {
    let button = format!("document.querySelector('[data-fault=\"{fault}\"]:enabled')");
    // Alarms come and go, and would move the button away from under a pointer.
    page.wait_until(&format!("{button} && !{button}.click()"));
    page.wait_until(&format!("document.querySelector('[data-outcome=\"{fault}\"]')"));
}

fn go(page: &Page, path: &str) {
    page.ask(&format!("document.querySelector('nav [data-place=\"{path}\"]').click()"));
}

/// Only a page of one of the demo's gateways may use the cookie, and no other website may use even a token.
fn check_guards(page: &Page, gateway: &str) {
    let cookies = page.send("/goog/cdp/execute", &json!({"cmd": "Network.getCookies", "params": {}}));
    let token = text(&cookies["cookies"][0]["value"]);
    let other = text(&App::at(vec![gateway.to_owned()], "").get("/api/gaggle/gateways")[4]);
    let cookie = ("cookie", format!("gaggle={token}"));
    let bearer = ("authorization", format!("Bearer {token}"));
    for (origin, (name, value), status) in [
        (other.as_str(), &cookie, 422),
        ("http://localhost:1", &cookie, 401),
        ("https://elsewhere.example", &cookie, 401),
        ("https://elsewhere.example", &bearer, 403),
    ] {
        let request = page.agent.post(format!("http://{gateway}/api/gaggle/demo")).header("origin", origin);
        let response = request.header(*name, value).send(r#"{"id":1,"action":"stop","target":"unknown"}"#).unwrap();
        assert_eq!(response.status(), status, "{origin} with {name}");
        assert_eq!(response.headers().contains_key("access-control-allow-credentials"), origin == other);
    }
}

/// A page whose gateway stops before the code has arrived moves to another gateway.
fn check_failed_load(page: &Page, gateway: &str) {
    page.devtools("Network.enable", &json!({}));
    page.devtools("Network.setBypassServiceWorker", &json!({"bypass": true}));
    let urls = ["static", "api"].map(|folder| format!("http://{gateway}/{folder}/*"));
    page.devtools("Network.setBlockedURLs", &json!({"urls": urls}));
    page.open(&format!("{gateway}/everybody"));
    page.wait_across_reloads("document.querySelector('main[data-place=\"/everybody\"] article')");
    assert_ne!(page.ask("return location.host"), gateway);
}

/// Both ends of a cut link stay up, and the third host forwards.
fn check_cut_link(page: &Page) {
    press(page, "cut lenss1,lenss3");
    shows(page, ".mesh", "lenss1 and lenss3 cannot reach each other");
    shows(page, "[data-link='lenss1,lenss3']", "is cut.*lenss4 forwards");
    shows(page, ".summary", "3 of 3");
    // The hosts' own reports, which a real cluster draws, must say the same.
    page.wait_until(
        "fetch('/api/gaggle/status').then((response) => response.json()).then(({ links }) => (window.reported = links[0])) \
         && window.reported?.state === 'cut' && window.reported.via[0] === 'lenss4'",
    );
    page.wait_until(
        "document.querySelectorAll('.ways .forwards').length === 4 && !document.querySelector('.host.down')",
    );
    press(page, "restore lenss1,lenss3");
}

/// Each gateway shows the view of its own host, wherever the director is.
fn check_views(page: &Page, gateway: &str, isolated: &str) {
    let cookies = page.send("/goog/cdp/execute", &json!({"cmd": "Network.getCookies", "params": {}}));
    let token = text(&cookies["cookies"][0]["value"]);
    for origin in App::at(vec![gateway.to_owned()], "").get("/api/gaggle/gateways").as_array().unwrap() {
        let app = App::at(vec![text(origin).trim_start_matches("http://").to_owned()], &token);
        until(true, || {
            let status = app.get("/api/gaggle/status");
            let is_on_this_side = |host: &Value| (host["name"] == isolated) == (status["served_by"] == isolated);
            status["hosts"].as_array().unwrap().iter().all(|host| host["up"] == is_on_this_side(host))
        });
    }
}

/// Each side has only its own posts, and then both have all.
fn check_partition(page: &Page, gateway: &str) {
    press(page, "isolate lenss1");
    for host in ["lenss1", "lenss4"] {
        shows(page, &format!("[data-side={host}] ol"), &format!("^(Post [0-9]+ via {host}){{3,}}$"));
    }
    shows(page, ".host.unreachable", "unreachable from here.*primary");
    page.wait_until("document.querySelectorAll('.ways .cross').length === 2 && !document.querySelector('.forwards')");
    page.check_accessibility("partition");
    check_views(page, gateway, "lenss1");
    page.wait_until("!document.body.innerText.includes('no master is running')");
    press(page, "stop lenss1");
    shows(page, ".partition", "^lenss1 is stopped");
    press(page, "start lenss1");
    shows(page, "[data-outcome]", "lenss1 has no link");
    press(page, "reconnect lenss1");
    shows(page, ".partition", "^Merged.*Posts on lenss1: (.+)Posts on lenss4: \\1$");
}

#[test]
#[ignore = "slow: takes over a minute, and needs Chromium"]
fn the_demo_measures_each_fault_and_its_page_outlives_its_host() {
    let Some(driver) = Driver::start() else { return };
    let folder = tempfile::tempdir().unwrap();
    let temporary = format!("TMPDIR={}", folder.path().display());
    let up = Up::other(&["env", &temporary, binary(), "up", "--demo", "--json"], folder.path());
    let [topology, link] = ["topology", "url"].map(|key| text(&up.line(PATIENCE).parse::<Value>().unwrap()[key]));
    let page = Page::new(&driver, "guest");
    let link = link.trim_start_matches("http://");
    page.open(link);
    page.click("form button");
    shows(&page, "main article", "demo bot");
    shows(&page, ".demo-link", "demo");
    check_guards(&page, link.split('/').next().unwrap());
    page.wait_until("navigator.serviceWorker.controller");
    go(&page, "/mesh");

    shows(&page, ".summary", "served by lenss1");
    shows(&page, "[aria-label=lenss3] .serve b", "W");
    let primary = text(&page.ask("return document.querySelector('[aria-label=lenss3] .serve b').textContent"));
    press(&page, &format!("kill {primary}"));
    shows(&page, "[data-outcome]", "[1-9][0-9,]* ms.*caught up");

    // The page came from this host.
    press(&page, "stop lenss1");
    shows(&page, ".events", "lenss1 is down");
    shows(&page, ".summary", "2 of 3.*served by lenss[34]");
    shows(&page, ".host.down h2", "lenss1 no contact");
    go(&page, "/admin");
    page.wait_until("document.querySelector('main a[href=\"/admin/log\"]')");
    go(&page, "/");
    page.post("still here");
    page.check(&["still here".into()]);
    shows(&page, ".incidents", "lenss1 is down");
    page.check_accessibility("alert");
    go(&page, "/mesh");
    page.wait_until("document.querySelectorAll('.plots svg').length === 6");
    shows(&page, ".figures table", "lenss3.*B");
    page.check_accessibility("demo");

    page.set_size(390, 844);
    press(&page, "start lenss1");
    shows(&page, "[data-outcome]", "caught up.*[1-9][0-9,]* missed.*elected primary on lenss1");
    check_cut_link(&page);
    check_partition(&page, link.split('/').next().unwrap());
    shows(&page, "[data-outcome]", "caught up");
    let checked = "Number(document.querySelector('[data-count=checked]').textContent.replaceAll(',', ''))";
    page.wait_until(&format!("{checked} > {} + 30", page.ask(&format!("return {checked}"))));
    for count in ["lost", "doubled"] {
        shows(&page, &format!("[data-count={count}]"), "^0$");
    }
    check_failed_load(&page, link.split('/').next().unwrap());
    up.signal(Signal::INT);
    assert_eq!(up.wait(PATIENCE), Some(0));
    assert!(!Path::new(&topology).parent().unwrap().exists());
}
