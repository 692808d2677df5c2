//! Operators invite, suspend and restore users, and remove posts.

use serde_json::{Value, json};
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};

use crate::site::{OPEN, Site};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster, HOSTS, LOOK, PATIENCE, Status, cli};

/// A site that needs an invite to sign up, and a login to read.
fn start() -> Site {
    Site::replicated("[web]\ncontact = 'help@social.example'\n[people]\nregistration = 'invite'\npublic = false")
}

async fn invite(cluster: &Cluster) -> String {
    let invite = cluster.gaggle(&["invite", "--days", "1", "--json"]).await.json();
    let text = invite["invite"].as_str().unwrap();
    let url = invite["url"].as_str().unwrap();
    assert_eq!(url, format!("http://{}/signup?invite={text}", cluster.gateways()[0]));
    text.to_owned()
}

/// Runs a command that must fail with this error code and exit status 5.
async fn refused(cluster: &Cluster, arguments: &[&str], code: &str) {
    let ended = cluster.gaggle(&[arguments, &["--json"]].concat()).await;
    assert_eq!(ended.status, Some(5), "{arguments:?}: {ended:?}");
    assert!(ended.err.contains(&format!(r#""error":"{code}""#)), "{arguments:?}: {ended:?}");
}

/// Waits until the public timeline has exactly these posts at every host.
async fn wait_for_posts(cluster: &Cluster, texts: &[&str]) {
    for host in HOSTS {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let page = cluster.gaggle(&["timeline", "--all", "--json", "--as", "ann", "--via", host]).await;
            let posts: Vec<Value> = page.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
            if posts.iter().map(|post| post["text"].as_str().unwrap()).eq(texts.iter().copied()) {
                break;
            }
            assert!(Instant::now() < deadline, "{host} shows {posts:?}, not {texts:?}");
            sleep(LOOK).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invites_suspensions_and_removals_apply_at_every_host() {
    let cluster = start();
    refused(&cluster, &["login", "ann"], "not-invited").await;
    let text = invite(&cluster).await;
    for host in ["lenss4", "lenss3"] {
        let ann = cluster.gaggle(&["login", "ann", "--invite", &text, "--via", host, "--json"]).await.json();
        assert_eq!(ann["name"], "ann", "also for the second time, with an invite that is used");
    }
    refused(&cluster, &["login", "bob", "--invite", &text], "not-invited").await;
    let text = invite(&cluster).await;
    let link = format!("https://example.org/signup?invite={text}&from=mail");
    cluster.gaggle(&["login", "bob", "--invite", &link, "--json"]).await.json();
    let post = cluster.gaggle(&["post", "by bob", "--as", "bob", "--via", "lenss3", "--json"]).await.json();
    cluster.gaggle(&["post", "by ann", "--as", "ann", "--via", "lenss3", "--json"]).await.json();
    wait_for_posts(&cluster, &["by bob", "by ann"]).await;

    let suspended = cluster.gaggle(&["suspend", "bob", "--json"]).await.json();
    assert_eq!(suspended["name"], "bob");
    wait_for_posts(&cluster, &["by ann"]).await;
    for host in HOSTS {
        refused(&cluster, &["post", "more", "--as", "bob", "--via", host], "suspended").await;
    }
    cluster.gaggle(&["suspend", "bob", "--undo", "--json"]).await.json();
    wait_for_posts(&cluster, &["by bob", "by ann"]).await;

    let id = post["id"].as_str().unwrap();
    let short = &id[id.len() - 6..];
    assert_eq!(cluster.gaggle(&["remove", short, "--json"]).await.json()["id"], id);
    wait_for_posts(&cluster, &["by ann"]).await;
    cluster.gaggle(&["remove", short, "--undo", "--json"]).await.json();
    wait_for_posts(&cluster, &["by bob", "by ann"]).await;

    let mut command = cluster.command(&["suspend", "ann", "--json"]);
    // Elsewhere there are only the public keys.
    std::fs::rename(cluster.path("certs/private"), cluster.path("certs/elsewhere")).unwrap();
    let ended = gaggle_testkit::processes::cli::run(&mut command, "").await;
    assert_eq!(ended.status, Some(5), "{ended:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stolen_account_goes_back_to_its_owner() {
    let cluster = start();
    let text = invite(&cluster).await;
    cluster.gaggle(&["login", "jonas", "--invite", &text, "--json"]).await.json();
    cluster.gaggle(&["suspend", "jonas", "--json"]).await.json();
    let unknown = cluster.gaggle(&["invite", "--back", "jonah", "--json"]).await;
    assert!(unknown.err.contains("unknown user jonah"), "{unknown:?}");
    let back = cluster.invite_back("jonas").await;
    cluster.gaggle(&["suspend", "jonas", "--undo", "--json"]).await.json();
    refused(&cluster, &["post", "mine now", "--as", "jonas"], "not-registered").await;
    cluster.gaggle(&["logout", "--as", "jonas", "--json"]).await;
    cluster.gaggle(&["login", "jonas", "--code", back["code"].as_str().unwrap(), "--json"]).await.json();
    cluster.gaggle(&["post", "I am back", "--as", "jonas", "--json"]).await.json();
    let used = cluster.gaggle(&["invite", "--back", "jonas", "--undo", back["code"].as_str().unwrap()]).await;
    assert!(used.err.contains("somebody has logged in as jonas with this code"), "{used:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_cluster_gives_no_invite() {
    let cluster = Site::with("[people]\nregistration = 'closed'");
    let refused = cluster.gaggle(&["invite"]).await;
    assert!(refused.status == Some(2) && refused.err.contains("registration is closed"), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_account_is_gone_at_every_host_and_its_name_stays_taken() {
    let cluster = start();
    for name in ["ann", "bob"] {
        let text = invite(&cluster).await;
        cluster.gaggle(&["login", name, "--invite", &text, "--json"]).await.json();
        cluster.gaggle(&["post", "hello", "--as", name, "--json"]).await.json();
    }
    wait_for_posts(&cluster, &["hello", "hello"]).await;
    // At one host: an operator has not seen what bob has, and another host may not have it yet.
    let at_one = async |arguments: &[&str]| cluster.gaggle(&[arguments, &["--via", "lenss3", "--json"]].concat()).await;
    let post = at_one(&["post", "call 0170 1234567", "--as", "bob"]).await.json();
    at_one(&["remove", post["id"].as_str().unwrap()]).await.json();
    at_one(&["profile", "--display-name", "Bob B.", "--as", "bob"]).await.json();
    let wrong = cluster.gaggle(&["profile", "--delete", "ann", "--as", "bob", "--json"]).await;
    assert_eq!(wrong.status, Some(2), "{wrong:?}");
    let deleted = at_one(&["profile", "--delete", "bob", "--as", "bob"]).await.json();
    assert_eq!((&deleted["name"], &deleted["posts"]), (&json!("bob"), &json!(2)));
    let export = at_one(&["export"]).await.out;
    assert!(!export.contains("0170 1234567"), "what operators had removed is deleted, too: {export}");
    let called = export.lines().rfind(|line| line.contains("display_name")).unwrap();
    assert!(called.contains("\"value\":false"), "{called}");
    wait_for_posts(&cluster, &["hello"]).await;
    refused(&cluster, &["post", "more", "--as", "bob"], "suspended").await;
    refused(&cluster, &["invite", "--back", "bob"], "suspended").await;
    let users = cluster.gaggle(&["list", "--as", "ann", "--json"]).await.json();
    assert_eq!(users["users"], json!(["ann"]));
}

/// A removed post is hidden from its author too.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_author_can_delete_a_removed_post_and_never_another_in_its_place() {
    let cluster = Site::replicated(OPEN);
    let ann = block_in_place(|| App::register(cluster.gateways().to_vec(), "ann"));
    let logged_in = cli::run(&mut cluster.command(&["login", "ann", "--password", "--json"]), "correct horse\n").await;
    assert_eq!(logged_in.status, Some(0), "{logged_in:?}");
    let texts = ["first", "second", "third"];
    let [first, second, third] = block_in_place(|| texts.map(|text| ann.post(text)));
    let path = |post: &Value| format!("/api/v1/statuses/{}", post["id"].as_str().unwrap());
    wait_for_posts(&cluster, &texts).await;
    for post in [&second, &third] {
        cluster.gaggle(&["remove", post["url"].as_str().unwrap(), "--json"]).await.json();
    }
    wait_for_posts(&cluster, &["first"]).await;
    let deleted = block_in_place(|| ann.call("DELETE", &path(&third), "", &Value::Null));
    assert_eq!(deleted["text"], "third");
    let last = cluster.gaggle(&["delete", "last", "--as", "ann", "--json"]).await;
    assert!(last.err.contains("was removed by an operator"), "{last:?}");
    cluster.gaggle(&["delete", second["url"].as_str().unwrap(), "--as", "ann", "--json"]).await.json();
    assert_eq!(cluster.gaggle(&["remove", "--json"]).await.out, "", "nothing is left of what was removed");

    let boost = block_in_place(|| ann.call("POST", &format!("{}/reblog", path(&first)), "", &Value::Null));
    let refused = cluster.gaggle(&["delete", boost["url"].as_str().unwrap(), "--as", "ann", "--json"]).await;
    assert_eq!((refused.status, refused.err.contains("`gaggle unboost ")), (Some(2), true), "{refused:?}");
    wait_for_posts(&cluster, &["first"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apps_register_with_an_invite_and_learn_of_a_suspension() {
    let cluster = start();
    let [first, second, _] = cluster.gateways();
    let ask = |gateway: &str, method: &str, path: &str, token: &str, body: &Value| {
        let app = App::at(vec![gateway.to_owned()], token);
        block_in_place(|| app.ask(method, path, &body.to_string()))
    };
    let (_, instance) = ask(&first, "GET", "/api/v2/instance", "", &Value::Null);
    assert_eq!(instance["registrations"]["enabled"], false);
    assert!(instance["registrations"]["message"].as_str().unwrap().contains("invite"), "{instance}");
    let mut ann = json!({"username": "ann", "password": "correct horse", "agreement": true});
    assert_eq!(ask(&first, "GET", "/api/v1/timelines/public", "", &Value::Null).0, 401);
    let (status, refusal) = ask(&first, "POST", "/api/v1/accounts", "", &ann);
    assert_eq!((status, refusal["error"].as_str().unwrap().contains("invite")), (422, true), "{refusal}");
    ann["invite_code"] = invite(&cluster).await.into();
    let (status, token) = ask(&first, "POST", "/api/v1/accounts", "", &ann);
    assert_eq!(status, 200, "{token}");
    let token = token["access_token"].as_str().unwrap();
    let post = |gateway: &str| ask(gateway, "POST", "/api/v1/statuses", token, &json!({"status": "hello"}));
    let (status, posted) = post(&second);
    assert_eq!(status, 200, "{posted}");
    assert_eq!(ask(&second, "GET", "/api/v1/timelines/public", token, &Value::Null).0, 200);
    let link = posted["url"].as_str().unwrap();
    cluster.wait("the post everywhere", Status::is_converged).await;
    for undo in [&["--json"][..], &["--json", "--undo"]] {
        cluster.gaggle(&[&["remove", link], undo].concat()).await.json();
    }
    cluster.gaggle(&["suspend", "ann", "--json"]).await.json();
    let (status, refusal) = post(&first);
    let error = refusal["error"].as_str().unwrap();
    assert_eq!((status, error.contains("suspended")), (403, true), "{refusal}");
    assert!(error.contains("help@social.example"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thread_keeps_the_replies_to_a_removed_post() {
    let cluster = Site::start();
    let login = ["login", "ann", "--json"];
    for command in
        [&login[..], &["post", "first"], &["reply", "last", "rude", "--id", "rude"], &["reply", "last", "kind"]]
    {
        assert_eq!(cluster.gaggle(command).await.status, Some(0), "{command:?}");
    }
    cluster.wait("converged", Status::is_converged).await;
    cluster.gaggle(&["remove", "rude", "--json"]).await.json();
    let context = block_in_place(|| {
        let bob = App::register(cluster.gateways().to_vec(), "bob");
        let first = text(&bob.get("/api/v1/timelines/public")[1]["id"]);
        bob.get(&format!("/api/v1/statuses/{first}/context"))
    });
    assert_eq!(context["descendants"][0]["content"], "<p>kind</p>", "{context}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revoking_a_token_reports_success_only_if_it_is_revoked() {
    let cluster = Site::replicated(OPEN);
    let [gateway, other, _] = cluster.gateways();
    let ann = block_in_place(|| App::register(vec![gateway], "ann"));
    // This gateway does not remember the token.
    let app = App::at(vec![other], "");
    let body = json!({"token": ann.token}).to_string();
    let revoke = || block_in_place(|| app.ask("POST", "/oauth/revoke", &body).0);
    cluster.gaggle(&["suspend", "ann", "--json"]).await.json();
    assert_eq!(revoke(), 200);
    cluster.gaggle(&["suspend", "ann", "--undo", "--json"]).await.json();
    let ann = App::at(app.gateways.clone(), &ann.token);
    assert_ne!(block_in_place(|| ann.ask("GET", "/api/v1/accounts/verify_credentials", "").0), 200);
}
