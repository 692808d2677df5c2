//! Single sign-on with a provider that the test controls. `browser/organisation.rs` has a real one.

use std::net::Ipv4Addr;

use serde_json::{Value, json};

use super::provider::{Provider, REFRESH, SECRET, Signature};
use super::visitor::Visitor;
use super::wait_for_alarm;
use crate::access::start;
use gaggle_testkit::http::actions::each;
use gaggle_testkit::http::browser::{Browser, PASSWORD, Reply};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::{self, Site, states};

const GROUPS: &str = "allowed_groups = 'staff'\nadmin_groups = 'it'\ncheck_every = '1s'\n[alerts]\nafter = '1s'\n";

impl Visitor {
    /// Goes to the provider, and returns the path that leads back.
    fn leave_for(&mut self, provider: &Provider, start: &str, user: &str) -> String {
        // The cluster version may still be too low.
        eventually("the redirect", || (self.get(start).status == 303).then_some(()));
        provider.approve(&self.location, user)
    }

    pub(crate) fn log_in(&mut self, provider: &Provider, user: &str) -> Reply {
        let back = self.leave_for(provider, "/auth/sso", user);
        self.get(&back)
    }

    fn join(gateway: &str, provider: &Provider, user: &str) -> Self {
        let mut visitor = Self::at(gateway);
        visitor.log_in(provider, user).is(303, "");
        visitor.submit("/auth/username", &format!("username={user}")).is(303, "");
        visitor
    }

    fn confirm(&mut self, provider: &Provider, user: &str) -> Reply {
        let back = self.leave_for(provider, "/auth/sso?confirm=true", user);
        self.get(&back)
    }

    fn wait_for(&mut self, status: u16, role: &str) {
        eventually(&format!("{status} as {role:?}"), || {
            let me = self.me();
            (me.status == status && me.json()["role"]["name"].as_str().unwrap_or_default() == role).then_some(())
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_kind_of_bad_id_token_is_rejected() {
    let provider = Provider::start().await;
    let site = start(&provider.settings()).await;
    Visitor::join(&site.gateway(), &provider, "ann");

    let valid = Signature::Valid;
    let table = [
        ("another issuer", json!({"iss": "https://other.example"}), valid),
        ("no issuer", json!({"iss": null}), valid),
        ("another audience", json!({"aud": "other"}), valid),
        ("a further audience", json!({"aud": ["gaggle", "other"]}), valid),
        ("no audience", json!({"aud": null}), valid),
        ("another party", json!({"azp": "other"}), valid),
        ("expired", json!({"exp": 1_700_000_000}), valid),
        ("no expiry", json!({"exp": null}), valid),
        ("another nonce", json!({"nonce": "other"}), valid),
        ("no nonce", json!({"nonce": null}), valid),
        ("an empty subject", json!({"sub": ""}), valid),
        ("no subject", json!({"sub": null}), valid),
        ("oversized", json!({"name": "x".repeat(1 << 20)}), valid),
        ("another key", json!({}), Signature::AnotherKey),
        ("unsigned", json!({}), Signature::Absent),
        ("an algorithm that is not listed", json!({}), Signature::Symmetric),
        ("not a token", json!({}), Signature::Garbage),
        ("absent", json!({}), Signature::NoToken),
    ];
    let attempt = |overrides: Value, signature| {
        provider.directory().overrides = overrides;
        provider.directory().signature = signature;
        let mut visitor = Visitor::at(&site.gateway());
        let page = visitor.log_in(&provider, "ann");
        let names_cause = page.body.contains("ID token") || page.body.contains("larger than");
        (page.status, names_cause, visitor.me().status, page.body)
    };
    for (kind, overrides, signature) in table {
        let (status, names_cause, session, page) = attempt(overrides, signature);
        assert_eq!((status, names_cause, session), (502, true, 401), "{kind}: {page}");
    }
    assert_eq!(attempt(json!({}), valid).2, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_login_ends_once_and_only_in_the_browser_that_began_it() {
    let provider = Provider::start().await;
    let site = start(&provider.settings()).await;
    Visitor::join(&site.gateway(), &provider, "ann");
    let [mut own, mut other] = [(); 2].map(|()| Visitor::at(&site.gateway()));
    let back = own.leave_for(&provider, "/auth/sso?next=/lists", "ann");
    other.get(&back).is(400, "another browser");
    other.leave_for(&provider, "/auth/sso", "bob");
    other.get(&back).is(400, "another browser");

    let mut copy = own.clone();
    own.get(&back).is(303, "");
    assert_eq!(own.location, "/lists");
    copy.get(&back).is(400, "expired");
    own.get("/auth/sso?next=//far.example").is(400, "path of this site");
    assert_eq!([own.me().status, other.me().status, copy.me().status], [200, 401, 401]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_its_owner_links_an_account() {
    let provider = Provider::start().await;
    let site = start(&provider.settings()).await;
    let mut ann = Visitor::at(&site.gateway());
    ann.call("POST", "/signup", &json!({"username": "ann", "password": PASSWORD, "email": "ann@example.org"})).ok();

    // The same name and address lead to a new account.
    let mut namesake = Visitor::at(&site.gateway());
    namesake.log_in(&provider, "ann").is(303, "");
    namesake.get("/auth/username").is(200, "value=\"ann\"");
    namesake.submit("/auth/username", "username=ann").is(422, "not available");
    namesake.submit("/auth/username", "username=%3Cb%3E").is(422, "&lt;b&gt;");
    namesake.submit("/auth/username", "username=ann2").is(303, "");
    assert_eq!(namesake.me().ok()["acct"], "ann2");

    ann.call("POST", "/api/gaggle/sso/link", &json!({"current_password": "wrong"})).is(422, "password is wrong");
    let mut link = |user| {
        let url = text(&ann.call("POST", "/api/gaggle/sso/link", &json!({"current_password": PASSWORD})).ok()["url"]);
        ann.get(&provider.approve(&url, user))
    };
    link("ann").is(403, "another account");
    link("a.smith").is(303, "");
    link("colleague").is(403, "linked to another login");
    let mut elsewhere = Visitor::at(&site.gateway());
    elsewhere.log_in(&provider, "a.smith").is(303, "");
    assert_eq!(elsewhere.me().ok()["acct"], "ann");

    // A further login logs nobody out.
    elsewhere.log_in(&provider, "ann").is(303, "");
    assert_eq!(each(&elsewhere.get("/login/accounts").ok(), "/acct"), ["ann2", "ann"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leaver_loses_every_credential_but_an_outage_logs_nobody_out() {
    let provider = Provider::start().await;
    let site = start(&(provider.settings() + GROUPS)).await;
    for (user, groups) in [("ann", ["it"]), ("bob", ["staff"]), ("cat", ["staff"]), ("eve", ["guests"])] {
        provider.set_groups(user, &groups);
    }
    Visitor::at(&site.gateway()).log_in(&provider, "eve").is(403, "no group");
    let [mut ann, mut bob, mut cat] = ["ann", "bob", "cat"].map(|user| Visitor::join(&site.gateway(), &provider, user));
    ann.wait_for(200, "Admin");
    bob.confirm(&provider, "bob").is(303, "");
    let code = text(&bob.call("POST", "/api/gaggle/access/code", &json!({})).ok()["code"]);
    site.gaggle(&["login", "bob", "--code", &code, "--json"], b"").await.json();
    bob.call("POST", "/api/gaggle/password", &json!({"password": PASSWORD})).ok();

    provider.directory().is_down = true;
    wait_for_alarm(&site, Some("single sign-on")).await;
    assert_eq!([ann.me().status, bob.me().status, cat.me().status], [200; 3]);
    provider.directory().is_down = false;
    wait_for_alarm(&site, None).await;

    // An absent claim is not an empty one.
    provider.directory().users.insert("ann".to_owned(), json!({}));
    wait_for_alarm(&site, Some("no claim `groups` for @ann")).await;
    ann.wait_for(200, "Admin");

    provider.set_groups("ann", &["staff"]);
    provider.directory().users.remove("bob");
    provider.set_groups("cat", &[]);
    ann.wait_for(200, "");
    bob.wait_for(403, "");
    cat.wait_for(403, "");
    assert_ne!(site.gaggle(&["--as", "bob", "post", "still here"], b"").await.status, Some(0));
    assert_eq!(Browser::at(&site.gateway()).log_in("bob", PASSWORD, "").status, 403);

    provider.set_groups("bob", &["staff"]);
    Visitor::at(&site.gateway()).log_in(&provider, "bob").is(303, "");
    site.gaggle(&["--as", "bob", "post", "back again", "--json"], b"").await.json();

    let export = site.gaggle(&["export"], b"").await.out;
    assert!(export.contains("back again"));
    std::fs::write(site.path("everything"), export).unwrap();
    let found = site.program("grep").args(["-rla", "-e", REFRESH, "-e", SECRET, "everything", "up.log"]).output().await;
    let found = found.unwrap();
    assert_eq!((found.status.code(), found.stdout), (Some(1), Vec::new()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_login_at_the_provider_stands_for_the_password() {
    let provider = Provider::start().await;
    let site = start(&provider.settings()).await;
    let [mut ann, _] = ["ann", "bob"].map(|user| Visitor::join(&site.gateway(), &provider, user));
    let mut stolen = Visitor::at(&site.gateway());
    stolen.log_in(&provider, "ann").is(303, "");
    let delete = |visitor: &mut Visitor| visitor.call("DELETE", "/api/gaggle/account", &json!({}));
    delete(&mut ann).is(422, "needs-confirmation");
    ann.call("POST", "/api/gaggle/password", &json!({"password": PASSWORD})).is(422, "needs-confirmation");

    ann.confirm(&provider, "bob").is(403, "another account");
    provider.directory().overrides = json!({"auth_time": 1_700_000_000});
    ann.confirm(&provider, "ann").is(403, "just logged in");
    provider.directory().overrides = json!({});
    ann.confirm(&provider, "ann").is(303, "");
    delete(&mut stolen).is(422, "needs-confirmation");
    delete(&mut ann).ok();

    ann.log_in(&provider, "ann").is(303, "");
    assert_eq!(ann.location, "/auth/username");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_sso_only_a_password_is_for_admins_and_bots() {
    let provider = Provider::start().await;
    let mut site = start(&provider.settings()).await;
    let gateway = site.gateway();
    for name in ["ann", "bob"] {
        Browser::at(&gateway).sign_up(name, json!({})).ok();
    }
    site.gaggle(&["admin", "grant", "ann", "--json"], b"").await.json();
    site.stop();
    std::fs::write(site.path("topology.toml"), site.topology() + &provider.settings() + "only = true\n").unwrap();
    site.start().await;

    Browser::at(&gateway).log_in("ann", PASSWORD, "").ok();
    Browser::at(&gateway).log_in("bob", PASSWORD, "").is(403, "single sign-on");
    assert_ne!(Browser::at(&gateway).sign_up("cat", json!({})).status, 200);
    Visitor::join(&gateway, &provider, "cat").me().ok();
    let bot = site.gaggle(&["admin", "create", "weather", "--bot", "--json"], b"").await.json();
    site.gaggle(&["login", "weather", "--code", &text(&bot["code"]), "--json"], b"").await.json();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_sides_of_a_partition_create_one_account() {
    let provider = Provider::start().await;
    let here = Some(Ipv4Addr::LOCALHOST);
    let mut site = Site::new(&[("A1", here), ("B1", here)], &format!("behind_proxy = true\n{}", provider.settings()));
    let [first, second] = ["A1", "B1"].map(|id| site.gateway(id).to_string());
    site.start(&["A1", "B1"]).await;
    site.wait("A1", "both gateways", |status| states(status) == ["ready"; 2]).await;
    Visitor::join(&second, &provider, "ann");

    site.kill("B1");
    let mut one = Visitor::join(&first, &provider, "bob");
    let id = one.me().ok()["id"].take();
    one.call("POST", "/api/v1/statuses", &json!({"status": "one side"})).ok();
    site.kill("A1");
    site.start(&["B1"]).await;
    site::eventually("the gateway", async || std::net::TcpStream::connect(&second)).await;
    let mut other = Visitor::join(&second, &provider, "bob");
    other.call("POST", "/api/v1/statuses", &json!({"status": "other side"})).ok();
    assert_eq!(other.me().ok()["id"], id);

    site.start(&["A1"]).await;
    site.wait("A1", "both gateways", |status| states(status) == ["ready"; 2]).await;
    for visitor in [&mut one, &mut other] {
        let mut me = || Some(visitor.me()).filter(|me| me.status == 200).map(|me| me.json());
        let me = eventually("both posts", || me().filter(|me| me["statuses_count"] == 2));
        assert_eq!([&me["id"], &me["acct"]], [&id, &json!("bob")]);
    }
}
