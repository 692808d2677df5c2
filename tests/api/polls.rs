//! Polls, quotes, trends and suggestions, through the API and the CLI.

use std::net::TcpListener;

use gaggle_client::Identity;
use gaggle_client::v2::{Client, PageOf, PostView, Timeline};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::site::Site;
use gaggle_testkit::http::posts::{STATUSES, eventually, path, post, users};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster};

fn try_post(user: &App, body: &Value) -> u16 {
    user.ask("POST", STATUSES, &body.to_string()).0
}

fn act(user: &App, path: &str) -> Value {
    user.call("POST", path, "", &Value::Null)
}

fn vote(user: &App, status: &Value, choices: Value) -> (u16, Value) {
    let path = format!("/api/v1/polls/{}/votes", text(&status["poll"]["id"]));
    user.ask("POST", &path, &json!({"choices": choices}).to_string())
}

/// The values at a JSON pointer in each item of a list.
fn each(list: &Value, pointer: &str) -> Value {
    list.as_array().unwrap().iter().map(|item| item.pointer(pointer).unwrap().clone()).collect()
}

fn counts(poll: &Value) -> Value {
    each(&poll["options"], "/votes_count")
}

fn check_voting([ann, bob, cat]: &[App; 3]) {
    let ask =
        |options: Value, seconds: u64| json!({"status": "which?", "poll": {"options": options, "expires_in": seconds}});
    let long = "x".repeat(101);
    let many: Value = (0..11).map(|number| number.to_string()).collect();
    for options in [json!(["a"]), json!(["a", " a "]), json!(["a", long]), many] {
        let mut body = ask(options.clone(), 600);
        assert_eq!(try_post(ann, &body), 422, "{options}");
        body["scheduled_at"] = "2090-01-01T00:00:00Z".into();
        assert_eq!(try_post(ann, &body), 422, "scheduled: {options}");
    }
    assert_eq!([0, 2_629_748].map(|seconds| try_post(ann, &ask(json!(["a", "b"]), seconds))), [422; 2]);

    let body = ask(json!(["tea", "<b>coffee"]), 3_600);
    let status = ann.call("POST", STATUSES, "once", &body);
    assert_eq!(ann.call("POST", STATUSES, "once", &body)["id"], status["id"]);
    assert_eq!(each(&status["poll"]["options"], "/title"), json!(["tea", "<b>coffee"]));
    for choices in [json!([]), json!([2]), json!([0, 1]), json!(["tea"])] {
        assert_eq!(vote(bob, &status, choices.clone()).0, 422, "{choices}");
    }
    assert_eq!(vote(ann, &status, json!([0])).0, 422);
    let poll = vote(bob, &status, json!([1])).1;
    assert_eq!([&counts(&poll), &poll["own_votes"], &poll["voted"]], [&json!([0, 1]), &json!([1]), &json!(true)]);
    assert_eq!(vote(bob, &status, json!([0])).0, 422);
    let seen = cat.get(&format!("/api/v1/polls/{}", text(&poll["id"])));
    assert_eq!([&counts(&seen), &seen["own_votes"], &seen["voted"]], [&json!([0, 1]), &json!([]), &json!(false)]);
    assert_eq!(counts(&ann.get("/api/v1/timelines/home")[0]["poll"]), json!([0, 1]));

    let edit = |body: &Value| ann.call("PUT", &path(&status, ""), "", body)["poll"].clone();
    assert_eq!(counts(&edit(&ask(json!(["tea", "<b>coffee"]), 7_200))), json!([0, 1]));
    assert_eq!(counts(&edit(&ask(json!(["tea", "milk"]), 7_200))), json!([0, 0]));
    assert_eq!(counts(&vote(bob, &status, json!([0])).1), json!([1, 0]));
    let history = cat.get(&path(&status, "/history"));
    assert_eq!(each(&history, "/poll/options/1/title"), json!(["<b>coffee", "<b>coffee", "milk"]));
    assert_eq!(edit(&json!({"status": "never mind"})), Value::Null);

    let mut private = ask(json!(["a", "b"]), 600);
    private["visibility"] = "private".into();
    let private = post(ann, &private);
    assert_eq!(vote(cat, &private, json!([0])).0, 404);
    assert_eq!(cat.ask("GET", &format!("/api/v1/polls/{}", text(&private["id"])), "").0, 404);
}

fn check_ending([ann, bob, cat]: &[App; 3]) {
    let ask = |seconds: u64| {
        let poll = json!({"options": ["a", "b", "c"], "expires_in": seconds, "multiple": true, "hide_totals": true});
        json!({"status": "secret ballot", "poll": poll})
    };
    let status = post(ann, &ask(3_600));
    let poll = vote(bob, &status, json!([2, 0])).1;
    assert_eq!(
        [&counts(&poll), &poll["voters_count"], &poll["votes_count"]],
        [&json!([null, null, null]), &json!(1), &json!(2)]
    );
    let stream = bob.stream(&bob.gateways[0], "user/notification", &[]).unwrap();
    ann.call("PUT", &path(&status, ""), "", &ask(1));
    for user in [ann, bob] {
        let found = || Some(user.get("/api/v1/notifications?types[]=poll")).filter(|found| *found != json!([]));
        let found = eventually("the notification", found);
        assert_eq!(
            [each(&found, "/status/id"), each(&found, "/account/acct")],
            [json!([status["id"]]), json!(["ann"])]
        );
        assert_eq!(counts(&found[0]["status"]["poll"]), json!([1, 0, 1]));
    }
    let event = stream.map(Result::unwrap).find(|line| line.starts_with("data:")).unwrap();
    assert!(event.contains(r#""type":"poll""#), "{event}");
    assert_eq!(cat.get("/api/v1/notifications?types[]=poll"), json!([]));
    assert_eq!(vote(cat, &status, json!([1])).0, 422);
    assert_eq!(ann.call("PUT", &path(&status, ""), "", &ask(600))["poll"]["expired"], true);
}

fn check_quotes([ann, bob, cat]: &[App; 3]) {
    let quoting = |status: &Value, visibility: &str| json!({"status": "look", "quoted_status_id": status["id"], "visibility": visibility});
    assert_eq!(ann.get("/api/v2/instance")["api_versions"]["mastodon"], 7, "apps offer no quotes below it");
    let original = post(ann, &json!({"status": "quotable"}));
    assert_eq!(bob.get(&path(&original, ""))["quote_approval"]["current_user"], "automatic");
    let quote = post(bob, &quoting(&original, "public"));
    assert_eq!(
        [&quote["quote"]["state"], &quote["quote"]["quoted_status"]["id"]],
        [&json!("accepted"), &original["id"]]
    );
    let nested = &post(cat, &quoting(&quote, "public"))["quote"]["quoted_status"]["quote"];
    assert_eq!([&nested["quoted_status"], &nested["quoted_status_id"]], [&Value::Null, &original["id"]]);
    post(cat, &quoting(&original, "private"));
    assert_eq!(ann.get(&path(&original, ""))["quotes_count"], 1);
    assert_eq!(each(&ann.get(&path(&original, "/quotes")), "/id"), json!([quote["id"]]));
    assert_eq!(each(&ann.get("/api/v1/notifications?types[]=quote"), "/status/id"), json!([quote["id"]]));

    let policy = path(&original, "/interaction_policy");
    assert_eq!(bob.ask("PUT", &policy, r#"{"quote_approval_policy": "nobody"}"#).0, 404);
    ann.call("PUT", &policy, "", &json!({"quote_approval_policy": "followers"}));
    act(bob, &format!("/api/v1/accounts/{}/follow", ann.id));
    assert_eq!([bob, cat].map(|user| try_post(user, &quoting(&original, "direct"))), [200, 422]);
    let closed = post(ann, &json!({"status": "mine", "quote_approval_policy": "nobody"}));
    assert_eq!([bob, ann].map(|user| try_post(user, &quoting(&closed, "public"))), [422, 200]);

    let later = json!({"status": "look", "quoted_status_id": closed["id"], "scheduled_at": "2090-01-01T00:00:00Z"});
    assert_eq!([bob, ann].map(|user| try_post(user, &later)), [422, 200]);

    let revoke = path(&original, &format!("/quotes/{}/revoke", text(&quote["id"])));
    assert_eq!(cat.ask("POST", &revoke, "").0, 404);
    let revoked = act(ann, &revoke);
    assert_eq!([&revoked["quote"]["state"], &revoked["content"]], ["revoked", "<p>look</p>"]);
    assert_eq!(ann.get(&path(&original, "/quotes")), json!([]));
    assert_eq!(ann.get(&path(&original, ""))["quotes_count"], 0);

    let private = post(ann, &json!({"status": "hush", "visibility": "private"}));
    assert_eq!([ann, bob, cat].map(|user| try_post(user, &quoting(&private, "public"))), [422, 422, 404]);
    let to_both = post(ann, &json!({"status": "@bob @cat", "quoted_status_id": private["id"], "visibility": "direct"}));
    assert_eq!(bob.get(&path(&to_both, ""))["quote"]["quoted_status"]["content"], "<p>hush</p>");
    let outside = cat.get(&path(&to_both, ""));
    assert_eq!(outside["quote"]["state"], "unauthorized");
    assert!(!outside.to_string().contains("hush") && !outside.to_string().contains(&text(&private["id"])));
    ann.call("DELETE", &path(&private, ""), "", &Value::Null);
    assert_eq!(bob.get(&path(&to_both, ""))["quote"]["state"], "deleted");
}

fn check_trends([ann, bob, cat]: &[App; 3]) {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let [link, other] = ["a", "b"].map(|path| format!("http://{}/{path}", server.local_addr().unwrap()));
    let say =
        |user: &App, visibility: &str, words: &str| post(user, &json!({"status": words, "visibility": visibility}));
    let liked = say(ann, "public", &format!("#tea #cake #alone {link}"));
    let shared = say(bob, "public", &format!("#Tea #cake {link}"));
    say(cat, "public", "#tea");
    let hidden = ["unlisted", "private"].map(|visibility| say(ann, visibility, &format!("#secret {other}")));
    say(bob, "public", &format!("#secret {other}"));
    for (user, status) in [(bob, &liked), (cat, &liked), (cat, &shared), (bob, &hidden[0]), (bob, &hidden[1])] {
        act(user, &path(status, "/favourite"));
    }
    let tags = cat.get("/api/v1/trends/tags");
    assert_eq!(each(&tags, "/name"), json!(["tea", "cake"]));
    let uses = |day: &Value| text(&day["uses"]).parse::<u32>().unwrap();
    assert_eq!(tags[0]["history"].as_array().unwrap().iter().map(uses).sum::<u32>(), 3);
    assert_eq!(each(&cat.get("/api/v1/trends?limit=1&offset=1"), "/name"), json!(["cake"]));
    assert_eq!(each(&bob.get("/api/v1/trends/statuses"), "/id"), json!([liked["id"], shared["id"]]));
    assert_eq!(each(&bob.get("/api/v1/trends/links"), "/url"), json!([link]));
    let timeline = |query: &str| each(&cat.get(&format!("/api/v1/timelines/link?url={link}&{query}")), "/id");
    assert_eq!(timeline(""), json!([shared["id"], liked["id"]]));
    assert_eq!(timeline(&format!("max_id={}", text(&shared["id"]))), json!([liked["id"]]));
    assert_eq!(bob.ask("GET", &format!("/api/v1/timelines/link?url={other}"), "").0, 404);
    let weeks = each(&cat.get("/api/v1/instance/activity"), "/registrations");
    let weeks: Vec<u32> = weeks.as_array().unwrap().iter().map(|count| text(count).parse().unwrap()).collect();
    assert_eq!((weeks.len(), weeks.iter().sum::<u32>()), (12, 3));
    let rejected = App::at(cat.gateways.clone(), "unknown");
    assert_eq!(rejected.ask("GET", "/api/v1/timelines/public", "").0, 401);
    for path in ["instance/activity", "trends", "trends/links", "trends/statuses", "trends/tags"] {
        assert_eq!(rejected.get(&format!("/api/v1/{path}")), json!([]), "{path}");
    }
}

/// Bob follows Ann.
fn check_suggestions([ann, bob, cat]: &[App; 3]) {
    assert_eq!(each(&cat.get("/api/v1/suggestions"), "/acct"), json!(["ann", "bob"]));
    assert_eq!(each(&cat.get("/api/v2/suggestions?limit=1"), "/sources/0"), json!(["most_followed"]));
    act(cat, &format!("/api/v1/accounts/{}/follow", bob.id));
    assert_eq!(each(&cat.get("/api/v2/suggestions"), "/sources/0"), json!(["friends_of_friends"]));
    cat.call("DELETE", &format!("/api/v1/suggestions/{}", ann.id), "", &Value::Null);
    assert_eq!(cat.get("/api/v1/suggestions"), json!([]));
}

/// Dan starts a poll and Eve votes.
async fn check_commands(cluster: &Cluster) {
    for name in ["dan", "eve"] {
        cluster.gaggle(&["login", name, "--json"]).await.json();
    }
    let run = async |name: &str, words: &[&str]| cluster.gaggle(&[&["--as", name], words].concat()).await;
    assert_eq!(run("dan", &["poll", "when?", "never"]).await.status, Some(2));
    let poll = ["poll", "when?", "now", "soon", "later", "--multiple", "--duration", "3d", "--id", "when", "--json"];
    run("dan", &poll).await.json();
    cluster.wait("converged", |status| status.is_converged()).await;
    run("eve", &["timeline", "--user", "dan"]).await;
    assert_ne!(run("eve", &["vote", "when", "4"]).await.status, Some(0));
    run("eve", &["vote", "when", "3", "1", "--json"]).await.json();
    let shown = run("eve", &["timeline", "--user", "dan"]).await.out;
    for part in ["1. now: 1 (your vote)", "2. soon: 0", "[multiple-choice poll, 1 voter, "] {
        assert!(shown.contains(part), "{shown}");
    }
}

/// The options, votes and quote state of each of an account's posts.
async fn embeds(cluster: &Cluster, name: &str) -> Vec<Value> {
    let client = Client::connect(cluster.options().identity(Identity::generate().unwrap())).await.unwrap();
    let posts = client.page(Timeline::By(name.to_owned()), PageOf::Newest { before: None }, 40).await.unwrap();
    let embed = |post: PostView| {
        let poll = post.details.poll.map(|view| (view.poll, view.voters, view.counts));
        let quote = post.details.quote;
        json!([post.text, poll, quote.map(|quote| quote.state), post.details.quote_policy])
    };
    posts.into_iter().map(embed).collect()
}

async fn check_export(cluster: &Cluster) {
    cluster.wait("converged", |status| status.is_converged()).await;
    let target = Site::start();
    block_in_place(|| users(&target.gateways()[0], ["zoe"]));
    std::fs::write(target.path("all.jsonl"), cluster.gaggle(&["export"]).await.out).unwrap();
    target.gaggle(&["import", "all.jsonl", "--json"]).await.json();
    target.wait("converged", |status| status.is_converged()).await;
    for name in ["ann", "bob", "cat", "dan"] {
        let before = embeds(cluster, name).await;
        let after = embeds(&target, name).await;
        assert!(!before.is_empty() && before.len() == after.len(), "{before:?} {after:?}");
        assert!(before.iter().all(|post| after.contains(post)), "{before:?} {after:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn polls_quotes_and_trends_work_in_the_api_the_cli_and_exports() {
    let cluster = Site::start();
    let gateway = cluster.gateways()[0].clone();
    block_in_place(|| {
        let users = users(&gateway, ["ann", "bob", "cat"]);
        check_voting(&users);
        check_ending(&users);
        check_quotes(&users);
        check_trends(&users);
        check_suggestions(&users);
    });
    check_commands(&cluster).await;
    check_export(&cluster).await;
}
