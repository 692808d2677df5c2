//! Single sign-on through the `oidc-provider` package, limits on replies, translation, and several accounts in one browser.

use std::io::{BufRead, BufReader};
use std::net::Ipv4Addr;
use std::process::{Child, Command, Stdio};

use serde_json::json;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

use super::{Driver, PASSWORD, Page, in_browser};
use crate::access::start;
use crate::organisation::Translator;
use gaggle_testkit::http::posts::{post, users};
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::site::{NAME, Site, eventually, states};

/// The provider's process. It ends when its standard input closes.
struct Provider {
    process: Child,
    url: String,
    _ports: Ports,
}

impl Provider {
    fn start(gateways: &[String]) -> Self {
        let ports = Ports::reserve();
        let mut process = Command::new("node")
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/organisation/oidc-provider.mjs"))
            .arg(ports.get(1).to_string())
            .args(gateways.iter().map(|gateway| format!("http://{gateway}/auth/callback")))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let line = BufReader::new(process.stdout.take().unwrap()).lines().next();
        assert!(line.is_some(), "the provider has not started: see GAGGLE_OIDC_PROVIDER in docs/design/testing.md");
        Self { process, url: format!("http://127.0.0.1:{}", ports.get(1)), _ports: ports }
    }

    fn change(&self, login: &str, change: &serde_json::Value) {
        ureq::put(format!("{}/accounts/{login}", self.url)).send(change.to_string()).unwrap();
    }
}

impl Drop for Provider {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        self.process.wait().unwrap();
    }
}

impl Page {
    /// Clicks a link, which `click` cannot, because a link is never `:enabled`.
    fn click_link(&self, selector: &str) {
        self.wait_until(&format!("document.querySelector({selector:?})"));
        self.ask(&format!("document.querySelector({selector:?}).click()"));
    }

    fn enter_at_provider(&self, login: &str) {
        self.wait_for("input[name=login]");
        self.ask("document.querySelector('input[name=login]').value = ''");
        self.write("input[name=login]", login);
        self.write("input[name=password]", "any");
        self.click("input[value=login] ~ button");
    }

    fn consent_at_provider(&self) {
        self.click("input[value=consent] ~ button");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium and oidc-provider"]
async fn a_member_logs_in_although_a_host_is_killed_in_the_middle() {
    let Some(driver) = Driver::start() else { return };
    let here = Some(Ipv4Addr::LOCALHOST);
    let mut site = Site::new(&[("A1", here), ("B1", here), ("C1", here)], "");
    let [first, second, _] = ["A1", "B1", "C1"].map(|id| site.gateway(id).to_string());
    let provider = Provider::start(std::slice::from_ref(&first));
    site.configure(&format!(
        "[sso]\nissuer = '{}'\nclient_id = 'gaggle'\nclient_secret = 'provider-secret'\nname = 'Directory'\n\
         allowed_groups = 'members'\ncheck_every = '2s'",
        provider.url
    ));
    for id in ["a", "b", "c"] {
        let file = site.path(id).join("site.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        std::fs::write(file, text.replace(&format!("https://{NAME}"), &format!("http://{first}"))).unwrap();
    }
    site.start(&["A1", "B1", "C1"]).await;
    site.wait("A1", "three gateways", |status| states(status) == ["ready"; 3]).await;

    let maria = Page::new(&driver, "maria");
    maria.open(&first);
    maria.wait_for_text("Log in with Directory");
    maria.check_accessibility("sso-login");
    maria.click_link("[data-action=sso]");
    maria.enter_at_provider("maria.garcia");
    maria.wait_for("input[value=consent] ~ button");
    site.kill("A1");
    // The site's address now leads to another host, as its DNS name or its load balancer would.
    let _balancer = forward(&first, second).await;
    maria.consent_at_provider();

    maria.wait_for("input[name=username][value=maria_garcia]");
    maria.check_accessibility("sso-username");
    maria.click("form button");
    maria.wait_for(".compose-here textarea");
    maria.post("first day");
    maria.check(&["first day".into()]);

    maria.open(&format!("{first}/settings"));
    maria.click("[data-action=login-code]");
    maria.click_link("dialog [data-action=confirm-sso]");
    maria.enter_at_provider("maria.garcia");
    maria.consent_at_provider();
    maria.click("[data-action=login-code]");
    maria.check_accessibility("sso-confirmed");
    maria.click("dialog [data-action=confirm]");
    maria.wait_for_text("gaggle login maria_garcia --code");

    provider.change("maria.garcia", &json!({"disabled": true}));
    maria.wait_until("(await fetch('/api/v1/accounts/verify_credentials')).status === 403");
    maria.open(&first);
    maria.wait_until("document.querySelector('.login [role=alert]')");
}

/// Passes the connections to one address on to another.
#[expect(clippy::disallowed_methods, reason = "the handle ends the task")]
async fn forward(from: &str, to: String) -> AbortOnDropHandle<()> {
    let listener = eventually("the address", async || TcpListener::bind(from).await).await;
    AbortOnDropHandle::new(tokio::spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((mut browser, _)) = listener.accept().await {
            let mut gateway = TcpStream::connect(&to).await.unwrap();
            connections.spawn(async move { copy_bidirectional(&mut browser, &mut gateway).await });
        }
    }))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_author_limits_replies_and_a_reader_is_told() {
    in_browser(|driver, gateway| {
        let [ann, bob] = ["ann", "bob"].map(|name| Page::register(driver, gateway, name, PASSWORD));
        ann.write(".compose-here textarea", "no strangers");
        ann.click(".compose-here [data-action=limit-replies]");
        ann.write(".compose-here [name=replies]", "Only");
        ann.check_accessibility("reply-limit");
        ann.click("main [data-action=send]");
        ann.check(&["no strangers".into()]);

        bob.open(&format!("{gateway}/everybody"));
        bob.click("main article [data-action=reply].dimmed");
        bob.wait_for_text("The author has limited who can reply.");
        ann.click("main article .menu button");
        ann.click("[role=menuitem][data-action=reply]");
        ann.write("dialog [name=replies]", "Anyone");
        ann.click("dialog [data-action=confirm]");
        ann.wait_until("!document.querySelector('dialog')");
        bob.click("main article [data-action=reply]");
        bob.wait_for("dialog textarea");

        ann.click("main article .menu button");
        ann.click("[role=menuitem][data-action=markdown]");
        ann.wait_until("document.querySelector('dialog [name=code]')?.value.includes('no strangers')");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_translation_says_who_made_it() {
    let Some(driver) = Driver::start() else { return };
    let translator = Translator::start().await;
    let site = start(&translator.settings()).await;
    let [ann] = users(&site.gateway(), ["ann"]);
    post(&ann, &json!({"status": "eine Gans", "language": "de"}));
    let bob = Page::register(&driver, &site.gateway(), "bob", PASSWORD);
    bob.open(&format!("{}/everybody", site.gateway()));
    bob.click("[data-action=translate]");
    bob.wait_for_text("Translated by LibreTranslate. Original language: German.");
    bob.wait_for_texts("main article .text", &["eine Gans", "eine goose"]);
    bob.check_accessibility("translation");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn two_accounts_in_one_browser_keep_their_drafts_apart() {
    in_browser(|driver, gateway| {
        users(gateway, ["bob"]);
        let page = Page::register(driver, gateway, "ann", PASSWORD);
        let open_accounts = || {
            page.click("[aria-label='Account menu']");
            page.click("[role=menuitem][data-action=members]");
        };
        let draft_is = |name: &str, text: &str| {
            page.wait_until(&format!("JSON.parse(localStorage.me ?? '{{}}').acct === '{name}'"));
            page.wait_until(&format!("document.querySelector('.compose-here textarea')?.value === '{text}'"));
        };
        page.write(".compose-here textarea", "of ann");
        open_accounts();
        page.click("[data-action=add-account]");
        page.wait_for("[data-about=accounts] [data-action=use-account]");
        page.check_accessibility("accounts-login");
        page.write(".login [name=username]", "bob");
        page.write(".login [name=password]", PASSWORD);
        page.click("[data-action=log-in]");
        draft_is("bob", "");
        page.write(".compose-here textarea", "of bob");

        open_accounts();
        page.click("dialog [data-action=use-account]");
        draft_is("ann", "of ann");
        page.click("[aria-label='Account menu']");
        page.click("[data-action=logout]");
        page.click("[data-about=accounts] [data-action=use-account]");
        draft_is("bob", "of bob");
    })
    .await;
}
