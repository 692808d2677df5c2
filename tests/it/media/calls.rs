//! A user's request is one call and one transaction. An older primary gives the same results in several calls.

use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::http::uploads::{send_form, upload};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::samples::media as samples;

const STATUSES: &str = "/api/v1/statuses";
const FILTERS: &str = "/api/v2/filters";
const PROFILE: &str = "/api/v1/accounts/update_credentials";

/// The calls that the gateway has sent for users, apart from the lookups of tokens and accounts, which it caches.
fn calls(site: &Single) -> usize {
    let log = log_so_far(site);
    log.matches("call key=Some").count() - log.matches("cache miss").count()
}

fn log_so_far(site: &Single) -> String {
    const MARK: &str = "token cache miss";
    let read = || std::fs::read_to_string(site.path("up.log")).unwrap();
    // `up` copies the log late, so unknown tokens mark its end. One further mark may be on its way already.
    let marks = read().matches(MARK).count() + 2;
    for _ in 0..2 {
        let stranger = App::at(vec![site.gateway()], "p.unknown");
        assert_eq!(stranger.ask("GET", "/api/v1/accounts/verify_credentials", "").0, 401);
    }
    let marked = eventually("the end of the log", async || {
        Some(read()).filter(|log| log.matches(MARK).count() >= marks).ok_or("it lags")
    });
    let log = block_in_place(|| Handle::current().block_on(marked));
    log.rsplit_once(MARK).unwrap().0.to_owned()
}

/// Sends a post, a reply with pictures, a vote and a profile update. Returns their author, and the calls that each took.
async fn exercise(site: &mut Single) -> (App, Vec<usize>) {
    site.start_with(&["GAGGLE_LOG=warn,gaggle=trace".to_owned()]).await;
    let [ann, bob] = ["ann", "bob"].map(|name| App::register(vec![site.gateway()], name));
    let mut counts = Vec::new();
    let mut send = |app: &App, method, path: &str, key, body: Value| {
        let before = calls(site);
        let response = app.call(method, path, key, &body);
        counts.push(calls(site) - before);
        response
    };
    let poll = json!({"status": "Tea?", "poll": {"options": ["yes", "no"], "expires_in": 600}});
    let parent = send(&bob, "POST", STATUSES, "", poll);

    let media = [(); 4].map(|()| upload(&ann, &samples::jpeg((16, 16), 1, None))["id"].clone());
    let body = json!({"status": "Look", "in_reply_to_id": parent["id"], "media_ids": media});
    let reply = send(&ann, "POST", STATUSES, "reply", body.clone());
    assert_eq!([&reply["in_reply_to_id"], &reply["media_attachments"][3]["id"]], [&parent["id"], &media[3]]);
    assert_eq!(send(&ann, "POST", STATUSES, "reply", body.clone())["id"], reply["id"]);
    assert_eq!(ann.ask("POST", STATUSES, &body.to_string()).0, 422, "the uploads are used");

    let votes = format!("/api/v1/polls/{}/votes", text(&parent["poll"]["id"]));
    assert_eq!(send(&ann, "POST", &votes, "", json!({"choices": [1]}))["options"][1]["votes_count"], 1);

    let form =
        json!({"display_name": "Ann", "note": "Hi", "locked": true, "bot": true, "source": {"privacy": "private"}});
    let me = send(&ann, "PATCH", PROFILE, "", form);
    assert_eq!(
        json!([me["display_name"], me["locked"], me["bot"], me["source"]["privacy"]]),
        json!(["Ann", true, true, "private"])
    );
    (ann, counts)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_takes_one_call_and_a_rejected_one_changes_nothing() {
    let mut site = Single::prepare();
    let (ann, counts) = exercise(&mut site).await;
    assert_eq!(counts, [1; 5]);

    let media = upload(&ann, &samples::photo())["id"].clone();
    let poll = json!({"status": "Mine", "poll": {"options": ["a", "b"], "expires_in": 600}});
    let own = ann.call("POST", STATUSES, "", &poll);
    let before = site.gaggle(&["export"], b"").await.out;
    assert!(before.contains("Mine"), "{before}");
    let tags = Vec::from_iter((0..99).map(|number| format!("#t{number}"))).join(" ");
    for (path, body) in [
        (STATUSES, json!({"status": tags})),
        (STATUSES, json!({"status": tags, "in_reply_to_id": own["id"], "media_ids": [media]})),
        (&format!("/api/v1/polls/{}/votes", text(&own["poll"]["id"])), json!({"choices": [0]})),
    ] {
        assert_eq!(ann.ask("POST", path, &body.to_string()).0, 422, "{body}");
    }
    let form = [("note", "New"), ("locked", "false"), ("display_name", "@bob")];
    assert_eq!(send_form(&ann, "PATCH", PROFILE, &[("avatar", &samples::photo())], &form).0, 422);
    // Only the second step of this one is invalid.
    let bob = text(&ann.get("/api/v1/accounts/lookup?acct=bob")["id"]);
    let options = json!({"languages": vec!["en"; 1_500]}).to_string();
    let (status, error) = ann.ask("POST", &format!("/api/v1/accounts/{bob}/follow"), &options);
    assert_eq!(status, 422, "{error}");
    assert_eq!(site.gaggle(&["export"], b"").await.out, before);
    ann.call("POST", STATUSES, "", &json!({"status": "The upload is still there", "media_ids": [media]}));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_writes_of_a_filter_or_a_list_are_one_call_and_a_rejected_one_changes_nothing() {
    let mut site = Single::prepare();
    site.start_with(&["GAGGLE_LOG=warn,gaggle=trace".to_owned()]).await;
    let [ann, bob, cat, dan] = ["ann", "bob", "cat", "dan"].map(|name| App::register(vec![site.gateway()], name));
    block_in_place(|| wait_for_current_version(&App::at(vec![site.gateway()], "")));
    let send = |method, path: &str, body: Value| {
        let before = calls(&site);
        let response = ann.call(method, path, "", &body);
        (calls(&site) - before, response)
    };
    let keywords = |count: usize| Vec::from_iter((0..count).map(|number| json!({"keyword": format!("word{number}")})));
    let filter = |keywords| json!({"title": "Words", "context": ["home"], "keywords_attributes": keywords});
    let path_of = |filter: &Value| format!("{FILTERS}/{}", text(&filter["id"]));
    // With the filter itself, 31 keywords fill a command.
    let [(one, small), (full, medium), (over, large)] =
        [1, 31, 32].map(|count| send("POST", FILTERS, filter(keywords(count))));
    assert_eq!([one, full, over], [1, 1, 2]);
    assert_eq!(ann.get(&path_of(&large))["keywords"], large["keywords"]);
    // A deletion reads the filters and their rules first.
    assert_eq!([&large, &medium].map(|filter| send("DELETE", &path_of(filter), Value::Null).0), [4, 3]);
    assert_eq!(ann.get(FILTERS), json!([small]));

    for other in [&bob, &cat] {
        ann.call("POST", &format!("/api/v1/accounts/{}/follow", other.id), "", &Value::Null);
    }
    let list = ann.call("POST", "/api/v1/lists", "", &json!({"title": "Friends"}));
    let members = format!("/api/v1/lists/{}/accounts", text(&list["id"]));
    for method in ["POST", "DELETE"] {
        // This reads the lists and the accounts first.
        assert_eq!(send(method, &members, json!({"account_ids": [bob.id, cat.id]})).0, 3);
    }
    assert_eq!(send("POST", "/api/v1/notifications/requests/accept", json!({"id": [bob.id, cat.id]})).0, 1);

    let before = site.gaggle(&["export"], b"").await.out;
    // The primary rejects only the last write of each: a control character, and an account that is not followed.
    let invalid = filter([keywords(2), vec![json!({"keyword": "a\u{7}b"})]].concat());
    for (method, path, body) in [
        ("POST", FILTERS, invalid.clone()),
        ("PUT", &path_of(&small), invalid),
        ("POST", &members, json!({"account_ids": [bob.id, dan.id]})),
    ] {
        assert_eq!(ann.ask(method, path, &body.to_string()).0, 422, "{body}");
    }
    assert_eq!([ann.get(FILTERS), ann.get(&members)], [json!([small]), json!([])]);
    assert_eq!(site.gaggle(&["export"], b"").await.out, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn saving_unchanged_settings_needs_no_quota() {
    let mut site = Single::prepare();
    std::fs::write(site.path("topology.toml"), site.topology() + "[people]\nmegabytes_per_day = 1\n").unwrap();
    site.start().await;
    let ann = App::register(vec![site.gateway()], "ann");
    let marker = json!({"home": {"last_read_id": ann.post("first")["id"]}});
    // Apps send the whole form, including the texts that are empty.
    let form = json!({"display_name": "Ann", "note": "", "locked": true, "bot": true, "source": {"privacy": "public"}});
    let save = || {
        ann.call("POST", "/api/v1/markers", "", &marker);
        assert_eq!(ann.call("PATCH", PROFILE, "", &form)["locked"], true);
    };
    save();
    let long = json!({"status": "🪿".repeat(500)}).to_string();
    assert!((0..1_000).any(|_| ann.ask("POST", STATUSES, &long).1["error"].to_string().contains("quota")));
    save();
    assert_eq!(ann.ask("PATCH", PROFILE, &json!({"display_name": "Anna"}).to_string()).0, 429);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returning_user_takes_one_call_for_each_frequent_request() {
    let mut site = Single::prepare();
    site.start_with(&["GAGGLE_LOG=warn,gaggle=trace".to_owned()]).await;
    let requests = [
        ("GET", "statuses/ID"),
        ("GET", "statuses/ID/context"),
        ("GET", "timelines/home"),
        ("GET", "notifications"),
        ("POST", "statuses/ID/favourite"),
        ("POST", "statuses?status=back"),
    ];
    // Each request has accounts of its own, so that none fills a cache for the next.
    let pairs = Vec::from_iter((0..requests.len()).map(|number| {
        let [reader, author] = ["r", "a"].map(|name| App::register(vec![site.gateway()], &format!("{name}{number}")));
        reader.call("POST", &format!("/api/v1/accounts/{}/follow", author.id), "", &json!({}));
        reader.call("PATCH", PROFILE, "", &json!({"source": {"language": "de"}}));
        let post = text(&author.post(&format!("@{} hi", reader.name))["id"]);
        author.call("POST", STATUSES, "", &json!({"status": "more", "in_reply_to_id": post}));
        (reader, post)
    }));
    tokio::time::sleep(std::time::Duration::from_millis(5_100)).await;
    for ((method, path), (reader, post)) in requests.into_iter().zip(pairs) {
        // Authors are looked up anonymously, and background work has keys of its own.
        let own = format!("key={:?}", Some(gaggle_client::token_key(&reader.token)));
        let count = || {
            let log = log_so_far(&site);
            log.matches(&own).count() + log.matches("account cache miss").count()
        };
        let before = count();
        let response = reader.call(method, &format!("/api/v1/{}", path.replace("ID", &post)), "", &Value::Null);
        assert_eq!(count() - before, 1, "{path}");
        assert!(response.to_string().contains("\"acct\"") && (!path.ends_with("back") || response["language"] == "de"));
    }
}
