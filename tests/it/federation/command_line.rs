//! What users and operators of two sites do on the command line.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::peer::{Peer, uri};
use super::{list, site, until, user};
use gaggle_testkit::http::forms::with_scopes;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::{Ended, binary, run};
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::eventually;

/// Runs a command whose arguments are separated by spaces. In a word without a dot, an underscore stands for a space.
async fn gaggle(site: &Single, line: &str) -> Ended {
    let words: Vec<String> =
        line.split(' ').map(|word| if word.contains('.') { word.to_owned() } else { word.replace('_', " ") }).collect();
    site.gaggle(&Vec::from_iter(words.iter().map(String::as_str)), b"").await
}

async fn ok(site: &Single, line: &str) -> Ended {
    let ended = gaggle(site, line).await;
    assert_eq!(ended.status, Some(0), "{line}: {ended:?}");
    ended
}

#[track_caller]
fn assert_fails(ended: &Ended, status: i32, part: &str) {
    assert!(ended.status == Some(status) && ended.err.contains(part), "expected {status} and {part}: {ended:?}");
}

fn lines(ended: &Ended) -> Vec<Value> {
    ended.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

async fn json(site: &Single, line: &str) -> Value {
    gaggle(site, &format!("{line} --json")).await.json()
}

/// Waits until a command prints a text, and returns the line that has it.
async fn until_shown(site: &Single, line: &str, part: &str) -> String {
    eventually(part, async || {
        let ended = gaggle(site, line).await;
        ended.out.lines().find(|line| line.contains(part)).map(str::to_owned).ok_or_else(|| ended.clone())
    })
    .await
}

/// Publishes a post, and returns its URI.
async fn publish(site: &Single, words: &str) -> String {
    ok(site, &format!("post {words}")).await;
    text(&json(site, "thread last").await["uri"])
}

#[tokio::test(flavor = "multi_thread")]
async fn users_and_operators_federate_on_the_command_line() {
    let (here, there) = tokio::join!(site(""), Box::pin(site_that_is_turned_on()));
    for (site, name) in [(&there, "carl"), (&there, "dora"), (&there, "bob"), (&here, "ann")] {
        ok(site, &format!("login {name}")).await;
    }
    until_shown(&here, "federation status --json", "\"ready\":true").await;
    Box::pin(follow_and_read(&here, &there)).await;
    Box::pin(mention_and_report(&here, &there)).await;
    Box::pin(reply_to_a_quote(&here)).await;
    Box::pin(import_lists(&here, &there)).await;
    Box::pin(block_and_allow(&here, &there)).await;
    Box::pin(diagnose_and_configure(&here)).await;
}

async fn site_that_is_turned_on() -> Single {
    let mut site = Single::prepare();
    std::fs::write(site.path("topology.toml"), site.topology() + "[outbound]\nallow_private = true\n").unwrap();
    site.start().await;
    assert_eq!(json(&site, "federation status").await["enabled"], false);
    ok(&site, "login early").await;
    let handle = format!("ann@127.0.0.1:{}", site.ports.get(7));
    assert_fails(&gaggle(&site, &format!("join {handle}")).await, 3, "this site does not federate");
    assert_eq!(ok(&site, &format!("post --visibility followers @{handle}")).await.err, "", "it is only text");

    let notice = ok(&site, "config set federation.allow_http true federation.enabled true").await.err;
    assert!(notice.contains("other servers will see") && notice.contains(&site.gateway()), "{notice}");
    until_shown(&site, "federation status --json", "\"ready\":true").await;
    site
}

async fn follow_and_read(here: &Single, there: &Single) {
    let ann = format!("ann@{}", here.gateway());
    let bob = format!("bob@{}", there.gateway());
    let uri = publish(there, "before_the_follow").await;
    let fetched = json(here, &format!("search {uri}")).await;
    assert_eq!([&fetched["author"], &fetched["text"], &fetched["uri"]], [&bob, "before the follow", &uri]);
    assert_eq!(json(here, &format!("follow @{}", bob.to_uppercase())).await["name"], bob);
    until_shown(there, "followers", &ann).await;
    until_shown(here, "list", &format!("following (1): {bob}")).await;
    assert!(text(&json(here, &format!("profile {bob}")).await["uri"]).contains(&there.gateway()));
    let dora = format!("dora@{}", there.gateway());
    assert_eq!(json(here, &format!("search @{dora}")).await["name"], dora);

    ok(there, "post --local-only stays_there").await;
    assert_eq!(json(there, "thread last").await.get("uri"), None);
    let uri = publish(there, "Hello_\u{202e}world").await;
    let shown = until_shown(here, "timeline", "Hello").await;
    assert!(shown.contains(&format!("  {bob}: Hello ")) && shown.contains("  http://") && shown.is_ascii(), "{shown}");
    assert_eq!(lines(&ok(here, &format!("timeline --user {bob} --json")).await).len(), 2);
    assert_eq!(json(here, &format!("search hello from:{bob}")).await["uri"], uri);
    let id = shown.split("  ").nth(1).unwrap();
    assert_eq!(ok(here, &format!("like {id}")).await.out, format!("liked {}\n", &id[..6]));
    until_shown(there, "notifications", &format!("{ann} liked your post")).await;
    ok(here, &format!("reply {uri} Welcome")).await;
    until_shown(there, &format!("thread {uri}"), ": Welcome").await;

    eventually("a completion", async || {
        let mut complete = here.program(binary());
        let offered = run(complete.args(["--", "gaggle", "mute", "bob@1"]).env("GAGGLE_COMPLETE", "fish"), "").await;
        if offered.out.trim() == bob { Ok(()) } else { Err(offered) }
    })
    .await;
    for command in ["mute", "unmute"] {
        assert_eq!(json(here, &format!("{command} {bob}")).await["name"], bob);
    }
}

async fn mention_and_report(here: &Single, there: &Single) {
    let [bob, carl, nobody] = ["bob", "carl", "nobody"].map(|name| format!("{name}@{}", there.gateway()));
    let ann = format!("ann@{}", here.gateway());
    // The first line waits for its mention to be fetched, but is still posted before the second.
    let batch = here.gaggle(&["post", "-", "--visibility", "direct"], format!("one @{carl}\ntwo\n").as_bytes()).await;
    assert_eq!(batch.status, Some(0), "{batch:?}");
    assert_eq!(json(here, "thread last").await["text"], "two");
    until_shown(there, &format!("dm {ann} --as carl"), ": one @").await;
    ok(here, &format!("dm {bob} Lunch?")).await;
    until_shown(there, &format!("dm {ann}"), "Lunch?").await;

    assert_fails(&gaggle(here, &format!("dm {bob} @{carl}")).await, 2, "would receive the message too");
    for line in
        [format!("dm {nobody} hi"), format!("post --visibility followers @{nobody}"), format!("reply last @{nobody}")]
    {
        assert_fails(&gaggle(here, &line).await, 3, &format!("there is no user {nobody}"));
    }
    assert!(ok(here, &format!("post @{nobody}")).await.err.contains("a mention reaches nobody"));

    assert_fails(&gaggle(here, "report last --forward").await, 2, "not from another server");
    let admin = block_in_place(|| with_scopes(&user(there, "erin"), "read+admin:read"));
    ok(there, "admin grant erin").await;
    let uri = publish(there, "Buy_now").await;
    ok(here, &format!("report {uri} --forward --comment An_advert")).await;
    let comments = || Vec::from_iter(list(&admin, "admin/reports").iter().map(|report| text(&report["comment"])));
    block_in_place(|| until(["An advert"], comments));

    ok(here, &format!("block {carl}")).await;
    assert_eq!(json(here, "list").await["blocked"], json!([carl]));
    ok(here, &format!("unfollow {bob}")).await;
    until_shown(there, "list", "followers (0)").await;
}

/// Ann may read Bob's followers-only quote of her post, although it does not mention her.
async fn reply_to_a_quote(here: &Single) {
    let peer = Peer::start(here.gateway()).await;
    peer.actor("bob", json!({}));
    let quoted = publish(here, "Quote_me").await;
    let note = block_in_place(|| {
        let flo = user(here, "flo");
        let to = json!([peer.url("bob/followers"), uri(&flo)]);
        let tag = json!([{"type": "Mention", "href": uri(&flo)}]);
        let note = peer.create("bob", "Look", json!({"quote": quoted, "to": to, "tag": tag}));
        peer.deliver("bob", json!({"type": "QuoteRequest", "object": quoted, "instrument": note}));
        text(&note["id"])
    });
    until_shown(here, &format!("thread {note}"), "Look").await;
    let login = here.gaggle(&["login", "flo", "--password"], b"correct horse\n").await;
    assert_eq!(login.status, Some(0), "{login:?}");
    for options in ["--visibility direct", "--visibility followers", "--json"] {
        ok(here, &format!("reply {note} Hush {options}")).await;
    }
    assert_eq!(ok(here, &format!("thread {note}")).await.out.matches("Hush").count(), 3);
    ok(here, "login ann").await;
    assert!(!ok(here, &format!("thread {note}")).await.out.contains("Hush"));
}

/// A row for another server must never mean the local account with the same name.
async fn import_lists(here: &Single, there: &Single) {
    let fay = format!("fay@{}", there.gateway());
    let gus = format!("gus@{}", there.gateway());
    for (site, name) in [(there, "fay"), (there, "bob"), (here, "fay"), (here, "gus"), (here, "ann")] {
        ok(site, &format!("login {name}")).await;
    }
    std::fs::write(here.path("following_accounts.csv"), format!("Account address\n{fay}\n{gus}\n")).unwrap();
    let report = json(here, "import following_accounts.csv").await;
    assert_eq!([&report["imported"], &report["skipped"]], [1, 1], "{report}");
    until_shown(here, "list", &format!("following (1): {fay}")).await;

    std::fs::write(here.path("bookmarks.csv"), publish(there, "Keep_this").await).unwrap();
    assert_eq!(json(here, "import bookmarks.csv").await["imported"], 1);
}

async fn block_and_allow(here: &Single, there: &Single) {
    let domain = there.gateway();
    let bob = format!("bob@{}", there.gateway());
    until_shown(here, "federation status --json", "\"last_success\":\"").await;
    let status = json(here, "federation status").await;
    assert_eq!(
        [&status["url"], &status["servers"][0]["origin"]],
        [&format!("http://{}", here.gateway()), &format!("http://{domain}")]
    );

    assert_eq!(
        ok(here, &format!("federation block {domain} --comment Adverts")).await.out,
        format!("{domain} is blocked\n")
    );
    assert_fails(&gaggle(here, &format!("federation block {domain}")).await, 4, "nothing to change");
    assert!(until_shown(here, "federation status", "blocked").await.contains("Adverts"));
    until_shown(here, "suspend", &bob).await;
    assert_eq!(json(here, &format!("federation allow {domain}")).await["rule"], Value::Null);
    until_shown(here, &format!("profile {bob}"), &bob).await;

    let rule = json(here, "federation block Loud.Example --silence --reject-media").await["rule"].clone();
    assert_eq!(
        [&rule["domain"], &rule["severity"], &rule["reject_media"]],
        [&json!("loud.example"), &json!("silence"), &json!(true)]
    );
    assert_eq!(json(here, "federation allow good.loud.example").await["rule"]["severity"], "allow");
    let rows = (0..40).map(|number| format!("spam{number}.example,suspend\n")).collect::<String>();
    let csv =
        format!("#domain,#severity\nloud.example,suspend\ngood.loud.example,suspend\nb*d.example,suspend\n{rows}");
    std::fs::write(here.path("list.csv"), csv).unwrap();
    assert_eq!(ok(here, "federation block --from list.csv").await.out, "40 added, 1 changed, 0 unchanged, 2 skipped\n");
    assert_eq!(json(here, "federation block --from list.csv").await["unchanged"], 41);
    let removed = ok(here, "federation remove good.loud.example").await.out;
    assert_eq!(removed, "good.loud.example is blocked, by the rule for loud.example\n");
    let too_many = (0..20_000).map(|number| format!("n{number}.example\n")).collect::<String>();
    for (list, is_used, message) in [
        (too_many.as_str(), false, "the limit is 20000"),
        ("<html>", false, "no usable row"),
        ("loud.example;silence", true, "loud.example stays blocked more strictly"),
    ] {
        std::fs::write(here.path("list.csv"), list).unwrap();
        let ended = gaggle(here, "federation block --from list.csv").await;
        assert!((ended.status == Some(0)) == is_used && ended.err.contains(message), "{ended:?}");
    }
    assert_eq!(json(here, "federation status").await["rules"].as_array().unwrap().len(), 41);
}

async fn diagnose_and_configure(here: &Single) {
    let findings = async || {
        let found = lines(&gaggle(here, "doctor --json").await).into_iter().filter(|one| one["check"] == "federation");
        Vec::from_iter(found.map(|one| format!("{} {}", one["ok"], text(&one["message"]))))
    };
    let found = findings().await;
    assert!(
        matches!(&found[..], [http, ok] if http.contains("allow_http") && ok.starts_with("true WebFinger")),
        "{found:?}"
    );

    let values = [
        ("allow_list", json!(true)),
        ("post_max_age", json!("2d")),
        ("media_cache_megabytes", json!(5)),
        ("activities_per_minute", json!(60)),
        ("reject_words", json!("casino,pills")),
    ];
    let keys = Vec::from_iter(values.iter().map(|(key, _)| format!("federation.{key}")));
    let pairs =
        keys.iter().zip(&values).map(|(key, (_, value))| format!("{key} {}", value.to_string().trim_matches('"')));
    ok(here, &format!("config set {}", Vec::from_iter(pairs).join(" "))).await;
    for (key, (_, value)) in keys.iter().zip(&values) {
        assert_eq!(&json(here, &format!("config get {key}")).await["value"], value);
    }
    assert_eq!(json(here, "federation allow friend.example").await["rule"]["severity"], "allow");
    ok(here, &format!("config unset {}", keys.join(" "))).await;
    assert_eq!(json(here, "config get federation.post_max_age").await["value"], "30d");

    let moved = format!("config set web.url http://localhost:{}", here.ports.get(2));
    assert_fails(&gaggle(here, &moved).await, 2, &format!("know this site as http://{}", here.gateway()));
    ok(here, &format!("{moved} --yes")).await;
    let found = findings().await;
    assert!(found.iter().any(|one| one.starts_with("false other servers know this site as")), "{found:?}");

    let port = here.ports.get(3);
    let http = here.ports.get(8);
    let init =
        format!("init c --topology new/t.toml --address 127.0.0.1 --port {port} --http 127.0.0.1:{http} --federate");
    assert_fails(&gaggle(here, &format!("{init} --url http://localhost:{http}")).await, 2, "needs an https URL");
    let notice = ok(here, &format!("{init} --behind-proxy --url https://social.example")).await.err;
    assert!(notice.contains("know the site as https://social.example for good"), "{notice}");
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_know_the_domain_of_the_handles_and_names_with_capitals() {
    let here = site("handle_domain = \"club.example\"\n").await;
    let far = Peer::start(here.gateway()).await;
    let cat = block_in_place(|| user(&here, "cat"));
    for line in ["login ann", "follow cat@club.example", "unfollow cat@club.example", "dm cat@club.example hi"] {
        ok(&here, line).await;
    }
    let posted = here.gaggle(&["post", "--members-only", "@cat@club.example hi"], b"").await;
    assert_eq!(posted.status, Some(0), "{posted:?}");
    assert_eq!(block_in_place(|| super::notifications(&cat)), ["mention ann"; 2]);

    far.actor("dog", json!({"preferredUsername": "Dog"}));
    ok(&here, &format!("follow {}", far.handle("Dog"))).await;
}
