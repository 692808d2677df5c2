//! Responses against Mastodon's documentation. Strictly typed apps fail at a missing key, and all apps at an error
//! that is not JSON.

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::site::{OPEN, Site};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const ACCOUNT: &str = "id username acct url uri display_name note avatar avatar_static avatar_description header header_static \
                       header_description locked fields emojis bot group discoverable indexable created_at last_status_at statuses_count \
                       followers_count following_count hide_collections show_media show_media_replies show_featured roles feature_approval";
const SOURCE: &str = "note fields privacy sensitive language follow_requests_count hide_collections discoverable indexable quote_policy \
                      attribution_domains";
const STATUS: &str = "id uri created_at account content visibility sensitive spoiler_text media_attachments mentions tags emojis \
                      reblogs_count favourites_count quotes_count replies_count url in_reply_to_id in_reply_to_account_id reblog poll card \
                      language edited_at quote quote_approval application favourited reblogged muted bookmarked pinned filtered";
const RELATIONSHIP: &str = "id following showing_reblogs notifying languages followed_by blocking blocked_by muting muting_notifications \
                            muting_expires_at requested requested_by domain_blocking endorsed note";
const APPLICATION: &str = "id name website scopes redirect_uris redirect_uri vapid_key";
const VERSION: &str = "content spoiler_text sensitive created_at account media_attachments emojis";
const INSTANCE: &str = "domain title version source_url description usage thumbnail icon languages configuration registrations \
                        api_versions contact rules";
const FIRST_INSTANCE: &str = "uri title short_description description email version urls stats thumbnail languages registrations \
                              approval_required invites_enabled configuration contact_account rules";
const GROUP: &str = "group_key notifications_count type most_recent_notification_id page_min_id page_max_id latest_page_notification_at \
                     sample_account_ids status_id";
const NOTIFICATION: &str = "id type group_key created_at account status";

/// Fails unless an object has all these keys.
fn check(what: &str, object: &Value, keys: &str) {
    let missing: Vec<&str> = keys.split_whitespace().filter(|key| object.get(key).is_none()).collect();
    assert!(missing.is_empty(), "{what} lacks {missing:?}: {object}");
}

fn check_accounts(ann: &App, bob: &App) {
    let me = ann.get("/api/v1/accounts/verify_credentials");
    check("the own account", &me, ACCOUNT);
    check("the source", &me["source"], SOURCE);
    // Apps that decode it as a string cannot read `null`.
    assert_eq!(me["source"]["language"], "");
    // Nor can those that choose the language of a post by it.
    assert_eq!(ann.get("/api/v1/preferences")["posting:default:language"], "en");
    // Some apps send an array, others keys of their own.
    let fields = json!([{"name": "t\u{1b}ea", "value": "green"}]);
    let expected = json!({"name": "tea"});
    let empty = json!({"0": {"name": "", "value": ""}});
    let keyed = json!({"420": fields[0]});
    for (fields, nothing) in [(&fields, &empty), (&keyed, &json!({}))] {
        let me = ann.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"fields_attributes": fields}));
        assert_eq!(me["source"]["fields"][0]["name"], expected["name"], "{me}");
        // The last one can be removed too.
        let nothing = json!({"fields_attributes": nothing});
        let me = ann.call("PATCH", "/api/v1/accounts/update_credentials", "", &nothing);
        assert_eq!(me["source"]["fields"], json!([]));
    }
    check("an account", &ann.get(&format!("/api/v1/accounts/{}", bob.id)), ACCOUNT);
    let relations = ann.get(&format!("/api/v1/accounts/relationships?id[]={}", bob.id));
    check("a relationship", &relations[0], RELATIONSHIP);
    for list in ["endorsements", "featured_tags", "identity_proofs", "lists"] {
        assert_eq!(ann.get(&format!("/api/v1/accounts/{}/{list}", bob.id)), json!([]));
    }
}

fn check_posts(ann: &App, bob: &App) {
    let post = ann.post("tea for @bob #tea");
    check("a status", &post, STATUS);
    let path = format!("/api/v1/statuses/{}", text(&post["id"]));
    assert_eq!(text(&ann.call("PUT", &path, "", &json!({"status": "coffee"}))["content"]), "<p>coffee</p>");
    let versions = bob.get(&format!("{path}/history"));
    let contents: Vec<&str> = versions.as_array().unwrap().iter().map(|one| one["content"].as_str().unwrap()).collect();
    assert!(contents.len() == 2 && contents[0].contains("tea for") && contents[1] == "<p>coffee</p>", "{contents:?}");
    check("a version", &versions[0], VERSION);
    let (status, answer) = bob.ask("POST", &format!("{path}/reblog"), "{\"visibility\": \"direct\"}");
    assert_eq!(status, 422, "{answer}");
    let boost = bob.call("POST", &format!("{path}/reblog"), "", &json!({"visibility": "unlisted"}));
    check("a boost", &boost, STATUS);
    check("what is boosted", &boost["reblog"], STATUS);
    assert_eq!(boost["reblog"]["id"], post["id"]);
    // An app retries if the response was lost.
    bob.post("something else");
    assert_eq!(bob.call("POST", &format!("{path}/reblog"), "", &Value::Null)["id"], boost["id"]);
    // Deleting a boost keeps the post.
    let own = ann.call("POST", &format!("{path}/reblog"), "", &Value::Null);
    for (who, boost) in [(bob, boost), (ann, own)] {
        who.call("DELETE", &format!("/api/v1/statuses/{}", text(&boost["id"])), "", &Value::Null);
        let post = who.get(&path);
        assert_eq!((&post["content"], &post["reblogged"]), (&json!("<p>coffee</p>"), &json!(false)));
    }
}

/// A user who has muted a post's author still sees its ancestors.
fn check_muted(ann: &App, others: [&App; 2]) {
    let [bob, carl] = others;
    let first = bob.post("who has seen the kettle?");
    let muted = reply(carl, &first, "not me");
    let path = format!("/api/v1/accounts/{}", carl.id);
    let last = reply(bob, &muted, "then who?");
    ann.call("POST", &format!("{path}/mute"), "", &Value::Null);
    let context = ann.get(&format!("/api/v1/statuses/{}/context", text(&last["id"])));
    assert_eq!(contents(&context["ancestors"]), ["<p>who has seen the kettle?</p>"]);
    ann.call("POST", &format!("{path}/unmute"), "", &Value::Null);
}

/// Apps show replies in the given order, so each must be followed by its own replies.
fn check_thread(ann: &App) {
    let question = ann.post("tea or coffee?");
    let tea = reply(ann, &question, "tea");
    reply(ann, &question, "coffee");
    reply(ann, &tea, "green");
    let context = ann.get(&format!("/api/v1/statuses/{}/context", text(&question["id"])));
    assert_eq!(contents(&context["descendants"]), ["<p>tea</p>", "<p>green</p>", "<p>coffee</p>"]);
}

fn check_unlisted(ann: &App, bob: &App) {
    ann.call("POST", "/api/v1/statuses", "aside", &json!({"status": "a whisper #aside", "visibility": "unlisted"}));
    for words in ["whisper", "%23aside"] {
        let found = [ann, bob].map(|who| contents(&who.get(&format!("/api/v2/search?q={words}"))["statuses"]).len());
        assert_eq!(found, [1, 0], "{words}");
    }
}

/// An edit keeps the visibility and the language unless it names them. It removes an omitted warning, because that is
/// how apps remove one.
fn check_edits(ann: &App) {
    let post = json!({"status": "quiet", "visibility": "unlisted", "language": "de", "spoiler_text": "hush"});
    let post = ann.call("POST", "/api/v1/statuses", "quiet", &post);
    let path = format!("/api/v1/statuses/{}", text(&post["id"]));
    let edited = ann.call("PUT", &path, "", &json!({"status": "quieter", "spoiler_text": "hush"}));
    assert_eq!(edited["content"], "<p>quieter</p>");
    for key in ["visibility", "language", "spoiler_text", "sensitive"] {
        assert_eq!(edited[key], post[key], "{key}");
    }
    // An app sends a part of a poll with each edit.
    let open = ann.call("PUT", &path, "", &json!({"status": "quieter", "poll": {"multiple_answers": false}}));
    assert_eq!(ann.ask("PUT", &path, r#"{"status": "which?", "poll": {"options": ["a", "b"]}}"#).0, 422);
    assert_eq!((&open["spoiler_text"], &open["sensitive"]), (&json!(""), &json!(false)));
}

fn contents(statuses: &Value) -> Vec<&str> {
    statuses.as_array().unwrap().iter().map(|status| status["content"].as_str().unwrap()).collect()
}

fn reply(who: &App, to: &Value, status: &str) -> Value {
    who.call("POST", "/api/v1/statuses", status, &json!({"status": status, "in_reply_to_id": to["id"]}))
}

/// Apps fetch the parent of a reply, and some fail if it is missing.
fn check_deleted_parent(ann: &App) {
    let question = ann.post("rash");
    let path = |post: &Value| format!("/api/v1/statuses/{}", text(&post["id"]));
    let reply = path(&reply(ann, &question, "very rash"));
    assert_eq!(ann.get(&reply)["in_reply_to_id"], question["id"]);
    ann.call("DELETE", &path(&question), "", &json!({}));
    let left = ann.get(&reply);
    assert_eq!((&left["in_reply_to_id"], &left["in_reply_to_account_id"]), (&Value::Null, &question["account"]["id"]));
    ann.call("DELETE", &reply, "", &json!({}));
}

/// The public timeline omits replies to other users, but has replies to one's own posts.
fn check_public_timeline(ann: &App, bob: &App) {
    let question = ann.post("who has time?");
    let told = ann.stream(&ann.gateways[0], "public", &[]).unwrap();
    reply(bob, &question, "I have");
    reply(ann, &question, "tonight");
    assert_eq!(contents(&bob.get("/api/v1/timelines/public?limit=2")), ["<p>tonight</p>", "<p>who has time?</p>"]);
    let first = told.map(Result::unwrap).find(|line| line.starts_with("data")).unwrap();
    assert!(first.contains("tonight"), "{first}");
}

/// Apps stop at an empty page, so a page is filled even if most posts are filtered out.
fn check_profile(ann: &App, carl: &App) {
    let story = carl.post("a story");
    let question = ann.post("what do you do?");
    reply(carl, &story, "its end");
    for number in 0..9 {
        reply(carl, &question, &format!("I do {number}"));
    }
    for part in ["", "&min_id=1"] {
        let path = format!("/api/v1/accounts/{}/statuses?exclude_replies=true&limit=2{part}", carl.id);
        assert_eq!(contents(&ann.get(&path)), ["<p>its end</p>", "<p>a story</p>"], "{part}");
    }
    let path = format!("/api/v2/search?q=do&type=statuses&account_id={}&limit=1", ann.id);
    assert_eq!(contents(&ann.get(&path)["statuses"]), ["<p>what do you do?</p>"]);
    let [first, second] = ["a #garden party", "another #garden party"].map(|status| ann.post(status)["id"].clone());
    let found = ann.get(&format!("/api/v2/search?q=%23garden+party&max_id={}", text(&second)));
    assert_eq!((&found["statuses"][0]["id"], &found["statuses"][1]), (&first, &Value::Null));
    let found = ann.get(&format!("/api/v2/search?q=party&account_id={}&min_id={}", carl.id, text(&first)));
    assert_eq!(found["statuses"], json!([]));
    // Apps resolve a link, and open a browser only if they find nothing.
    carl.post("see https://example.org/@films");
    let found = |resolve| ann.get(&format!("/api/v2/search?q=https://example.org/@films&resolve={resolve}"));
    assert_eq!([false, true].map(|resolve| contents(&found(resolve)["statuses"]).len()), [1, 0]);
}

/// The response to a reply was lost, and its parent is deleted before the retry.
fn check_repeated(ann: &App, bob: &App) {
    let question = bob.post("who was that?");
    let first = reply(ann, &question, "it was me");
    bob.call("DELETE", &format!("/api/v1/statuses/{}", text(&question["id"])), "", &Value::Null);
    assert_eq!(reply(ann, &question, "it was me")["id"], first["id"]);
}

/// A page is empty only at the end of its list, even after a thousand replies by one user.
fn check_long_run_of_replies(ann: &App, bob: &App) {
    let question = ann.post("who counts to a thousand?");
    bob.call("POST", &format!("/api/v1/statuses/{}/favourite", text(&question["id"])), "", &Value::Null);
    std::thread::scope(|scope| {
        for part in 0..8 {
            let bob = bob.clone();
            let question = &question;
            scope.spawn(move || (0..140).for_each(|number| drop(reply(&bob, question, &format!("{part} {number}")))));
        }
    });
    assert_eq!(contents(&ann.get("/api/v1/timelines/public?limit=1")), ["<p>who counts to a thousand?</p>"]);
    assert_eq!(ann.get("/api/v1/notifications?types[]=favourite&limit=1")[0]["status"]["id"], question["id"]);
    assert_eq!(ann.get("/api/v1/notifications?types[]=poll"), json!([]));
}

/// A list of several hashtags has each post once, and its pages lack nothing.
fn check_hashtags(ann: &App) {
    let texts = ["1 #red", "2 #blue", "3 #red #blue", "4 #red", "5 #red", "6 #green", "7 #blue #wet"];
    let ids = texts.map(|text| ann.post(text)["id"].clone());
    let list = "/api/v1/timelines/tag/red?any[]=blue&none[]=wet&limit=2";
    let page = |part: &str, at: usize| {
        let found = ann.get(&format!("{list}&{part}={}", text(&ids[at])));
        let found = found.as_array().unwrap().iter();
        found.map(|status| ids.iter().position(|id| *id == status["id"]).unwrap() + 1).collect::<Vec<_>>()
    };
    assert_eq!([page("max_id", 6), page("max_id", 3), page("max_id", 1)], [vec![5, 4], vec![3, 2], vec![1]]);
    assert_eq!([page("min_id", 0), page("min_id", 2), page("min_id", 4)], [vec![3, 2], vec![5, 4], vec![]]);
    assert_eq!(page(&format!("since_id={}&min_id", text(&ids[5])), 0), [3, 2], "as elsewhere, `min_id` counts");
}

/// There is nothing before the first page. Some libraries fail without a link to it.
fn check_followers(ann: &App, others: [&App; 2]) {
    for other in others {
        other.call("POST", &format!("/api/v1/accounts/{}/follow", ann.id), "", &Value::Null);
    }
    let path = format!("http://{}/api/v1/accounts/{}/followers?limit=1", ann.gateways[0], ann.id);
    let answer = ureq::get(path).call().unwrap();
    let links = answer.headers()["link"].to_str().unwrap();
    assert!(links.contains("rel=\"next\"") && links.contains("rel=\"prev\""), "{links}");
    let before = links.split(['<', '>']).find(|link| link.contains("min_id")).unwrap();
    assert_eq!(ureq::get(before).call().unwrap().into_body().read_to_string().unwrap(), "[]");
}

/// Some proxies send each request to another gateway.
#[test]
fn a_new_post_is_found_at_another_gateway() {
    let site = Site::replicated(OPEN);
    let [ann] = site.users(["ann"]);
    let mut elsewhere = ann.clone();
    elsewhere.gateways.rotate_left(1);
    let mut late = 0;
    for number in 0..30 {
        let id = text(&ann.post(&format!("gateway {number}"))["id"]);
        let path = format!("/api/v1/statuses/{id}");
        let asked = Instant::now();
        let (status, answer) = elsewhere.ask("GET", &path, "");
        // A gateway waits only so long for a slow host.
        let has_waited = status == 404 && asked.elapsed() >= gaggle_base::limits::TOKEN_WAIT;
        assert!(answer["id"] == id || has_waited, "{status}: {answer}");
        late += usize::from(has_waited);
    }
    assert!(late < 10, "{late} were not found");
}

/// Two likes of one post form one group.
fn check_notifications(ann: &App, others: [&App; 2]) {
    let post = text(&ann.post("cake")["id"]);
    for other in others {
        other.call("POST", &format!("/api/v1/statuses/{post}/favourite"), "", &Value::Null);
    }
    let found = ann.get("/api/v2/notifications?types[]=favourite&limit=1");
    let groups = found["notification_groups"].as_array().unwrap();
    assert_eq!((groups.len(), &groups[0]["notifications_count"]), (1, &json!(2)), "{found}");
    check("a group", &groups[0], GROUP);
    let unread = ["v1", "v2"].map(|api| ann.get(&format!("/api/{api}/notifications/unread_count?types[]=favourite")));
    assert_eq!(unread, [json!({"count": 2}), json!({"count": 1})]);
    let people: Vec<&Value> = found["accounts"].as_array().unwrap().iter().map(|account| &account["id"]).collect();
    assert!(others.iter().all(|other| people.contains(&&json!(other.id))), "{found}");
    // Some apps page backwards from this number.
    let all = ann.get("/api/v2/notifications?limit=80");
    let last = &all["notification_groups"].as_array().unwrap().last().unwrap()["most_recent_notification_id"];
    let older = ann.get(&format!("/api/v2/notifications?max_id={last}"));
    assert_eq!(older["notification_groups"], json!([]));
    let path = format!("/api/v2/notifications/{}", text(&groups[0]["group_key"]));
    assert_eq!(ann.get(&path)["notification_groups"][0]["notifications_count"], 2);
    assert_eq!(ann.get(&format!("{path}/accounts")).as_array().unwrap().len(), 2);
    let single = ann.get("/api/v1/notifications?limit=1");
    check("a notification", &single[0], NOTIFICATION);
    let number = &groups[0]["most_recent_notification_id"];
    assert_eq!(ann.get(&format!("/api/v1/notifications/{number}"))["id"], single[0]["id"]);
    assert_eq!(single[0]["group_key"], groups[0]["group_key"]);
    // The second is as JavaScript prints it.
    for before in [number.to_string(), number.as_f64().unwrap().to_string()] {
        let older = ann.get(&format!("/api/v2/notifications?types[]=favourite&max_id={before}"));
        assert_ne!(older["notification_groups"][0]["group_key"], groups[0]["group_key"], "the app has this group");
        let marked = ann.call("POST", "/api/v1/markers", "", &json!({"notifications": {"last_read_id": before}}));
        assert_eq!(marked["notifications"]["last_read_id"], single[0]["id"], "other apps count up to this one");
    }
}

/// Apps that read events without knowing the standard expect exactly two lines.
fn check_stream(ann: &App) {
    let accept = ("accept", "text/event-stream");
    for (headers, expected) in [(&[][..], &["event", "data"][..]), (&[accept], &["event", "data", "id"])] {
        let lines = ann.stream(&ann.gateways[0], "user", headers).unwrap();
        ann.post(&format!("{} lines", expected.len()));
        let lines =
            lines.map(Result::unwrap).skip_while(|line| !line.starts_with("event")).take_while(|line| !line.is_empty());
        let names: Vec<String> = lines.map(|line| line.split(':').next().unwrap().to_owned()).collect();
        assert_eq!(names, expected);
    }
}

fn check_service(ann: &App) {
    check("the service", &ann.get("/api/v2/instance"), INSTANCE);
    check("the service, as it was", &ann.get("/api/v1/instance"), FIRST_INSTANCE);
    // Phanpy and others look there for the name of the service, before anything else.
    let meta = ureq::get(format!("http://{}/.well-known/host-meta", ann.gateways[0])).call().unwrap();
    let meta = meta.into_body().read_to_string().unwrap();
    let link =
        format!("<Link rel=\"lrdd\" template=\"http://{}/.well-known/webfinger?resource={{uri}}\"/>", ann.gateways[0]);
    assert!(meta.contains(&link), "{meta}");
    let finger = format!("/.well-known/webfinger?resource=acct:{}@{}", ann.name, ann.gateways[0]);
    assert_eq!(ann.get(&finger)["links"][0]["href"], format!("http://{}/@{}", ann.gateways[0], ann.name));
    // A user's token identifies its app.
    let app = json!({"client_name": "tea", "redirect_uris": ["urn:x"], "scopes": "read write"}).to_string();
    let (_, app) = ann.ask("POST", "/api/v1/apps", &app);
    check("an app", &app, APPLICATION);
    let (_, token) = grant(ann, &app, "read write:statuses");
    assert_eq!(token["scope"], "read write:statuses");
    let app = App { token: text(&token["access_token"]), ..ann.clone() };
    let known = app.get("/api/v1/apps/verify_credentials");
    check("the app of a token", &known, APPLICATION);
    assert_eq!((&known["name"], &known["scopes"]), (&json!("tea"), &json!(["read", "write"])));
}

/// The response to a password grant.
fn grant(who: &App, app: &Value, scope: &str) -> (u16, Value) {
    let grant = json!({"grant_type": "password", "client_id": app["client_id"], "client_secret": app["client_secret"],
                       "username": who.name, "password": "correct horse", "scope": scope});
    who.ask("POST", "/oauth/token", &grant.to_string())
}

/// An app gets the scopes that it has registered, and the response names them. Single sign-on reveals only the
/// profile.
fn check_scopes(ann: &App) {
    let app = json!({"client_name": "figures", "redirect_uris": "urn:x", "scopes": "read:accounts profile"});
    let (_, app) = ann.ask("POST", "/api/v1/apps", &app.to_string());
    for scope in ["read write", "write:media", "follow", "push", "admin:read", "profile garbage"] {
        let (status, answer) = grant(ann, &app, scope);
        assert_eq!((status, &answer["error"]), (400, &json!("invalid_scope")), "{scope}: {answer}");
    }
    assert_eq!(grant(ann, &app, "read").1["scope"], "read:accounts");
    for (scope, expected) in [("read:accounts", [200, 200, 403]), ("profile", [200, 403, 403])] {
        let token = grant(ann, &app, scope).1;
        assert_eq!(token["scope"], scope);
        let app = App { token: text(&token["access_token"]), ..ann.clone() };
        let [me, read, write] = [("GET", "accounts/verify_credentials"), ("GET", "preferences"), ("POST", "statuses")]
            .map(|(method, path)| app.ask(method, &format!("/api/v1/{path}"), "{\"status\": \"x\"}").0);
        assert_eq!([me, read, write], expected, "{scope}");
    }
    let (status, answer) =
        ann.ask("POST", "/api/v1/apps", "{\"client_name\": \"x\", \"redirect_uris\": \"urn:x\", \"scopes\": \"all\"}");
    assert_eq!(status, 422, "{answer}");
    for uri in ["http://x/\u{1}", "http://x/#f"] {
        let app = json!({"client_name": "x", "redirect_uris": uri}).to_string();
        assert_eq!(ann.ask("POST", "/api/v1/apps", &app).0, 422, "{uri}");
    }
}

/// Logs a browser in, and returns its cookie.
fn log_in(who: &App) -> String {
    let address = format!("http://{}", who.gateways[0]);
    let login = json!({"username": who.name, "password": "correct horse"}).to_string();
    let answer = ureq::post(format!("{address}/login")).header("origin", &address).content_type("application/json");
    let cookie = answer.send(login).unwrap().headers()["set-cookie"].to_str().unwrap().to_owned();
    cookie.split(';').next().unwrap().to_owned()
}

/// Using the web UI renews its cookie. An app's token never becomes a cookie.
fn check_cookie(ann: &App) {
    let address = format!("http://{}/api/v1/accounts/verify_credentials", ann.gateways[0]);
    let cookie = log_in(ann);
    let renewed = |name, value: &str| {
        ureq::get(&address).header(name, value).call().unwrap().headers().get("set-cookie").cloned()
    };
    assert!(
        renewed("cookie", &cookie)
            .unwrap()
            .to_str()
            .unwrap()
            .starts_with(&format!("{cookie}; Path=/; Max-Age=31536000"))
    );
    assert_eq!(renewed("authorization", &format!("Bearer {}", ann.token)), None);
}

/// A name with a capital I must not pass for `lena`, above all on login pages.
fn check_capitals(gateways: Vec<String>) {
    let iena = App::register(gateways, "Iena");
    let app = json!({"client_name": "tea", "redirect_uris": ["urn:x"], "scopes": "read"}).to_string();
    let (_, app) = iena.ask("POST", "/api/v1/apps", &app);
    let authorize = format!("/oauth/authorize?redirect_uri=urn:x&client_id={}", text(&app["client_id"]));
    let finger = format!("/.well-known/webfinger?resource=acct:Iena@{}", iena.gateways[0]);
    for (path, cookie, name) in [
        (finger.as_str(), "", "acct:iena@"),
        ("/login?username=Iena&code=x", "", "Log in as @iena"),
        (&authorize, &log_in(&iena), "Logged in as <b>iena</b>"),
    ] {
        let answer = ureq::get(format!("http://{}{path}", iena.gateways[0])).header("cookie", cookie).call().unwrap();
        let answer = answer.into_body().read_to_string().unwrap();
        assert!(answer.contains(name) && !answer.contains("Iena"), "{path}: {answer}");
    }
}

/// A browser session can list the apps that have access.
fn check_access(ann: &App) {
    let address = format!("http://{}", ann.gateways[0]);
    let cookie = log_in(ann);
    let mut answer = ureq::get(format!("{address}/api/gaggle/access")).header("cookie", cookie).call().unwrap();
    let access: Value = serde_json::from_str(&answer.body_mut().read_to_string().unwrap()).unwrap();
    let devices = access["devices"].as_array().unwrap().iter();
    let mut names: Vec<_> = devices.filter_map(|device| device["name"].as_str()).collect();
    names.sort_unstable();
    assert_eq!(names, ["Browser", "it", "tea"]);
}

fn check_errors(ann: &App) {
    let long = "9".repeat(300);
    let many = "x".repeat(500_000);
    let me = format!("/api/v1/accounts/{}", ann.id);
    let long_field = json!({"fields_attributes": {"0": {"name": "tea", "value": long}}}).to_string();
    for (method, path, body, expected) in [
        ("DELETE", "/api/v1/timelines/home", "", 405),
        ("GET", "/api/v1/apps", "", 405),
        ("GET", "/api/v9/nothing", "", 404),
        ("GET", "/api/v1/streaming", "", 404),
        ("GET", "/api/v1/accounts/%ff", "", 400),
        ("GET", &format!("/api/v1/statuses/{long}"), "", 404),
        ("GET", &format!("/api/v1/timelines/home?limit=many&max_id={long}"), "", 200),
        ("POST", "/api/v1/statuses", "{\"status\":", 400),
        ("POST", "/api/v1/statuses", "{\"status\": \" \"}", 422),
        ("POST", "/api/v1/statuses", &many, 413),
        ("POST", "/api/v1/statuses", "{\"status\": \"as she said\", \"quote_id\": \"7\"}", 404),
        ("GET", "/api/v1/timelines/tag/a?all[]=b&all[]=c&all[]=d&all[]=e&all[]=f", "", 422),
        ("POST", "/api/v1/lists", "{\"title\": \" \"}", 422),
        ("PUT", "/api/v1/statuses/7/interaction_policy", "", 404),
        ("GET", "/api/v1/push/subscription", "", 403),
        ("POST", "/oauth/revoke", "", 403),
        ("POST", &format!("{me}/mute"), "{\"duration\": 3600}", 422),
        ("POST", &format!("{me}/follow"), "{\"reblogs\": false}", 422),
        ("PATCH", "/api/v1/accounts/update_credentials", &long_field, 422),
        ("PATCH", "/api/v1/accounts/update_credentials", "{\"source\": {\"privacy\": \"friends\"}}", 422),
    ] {
        let (status, answer) = ann.ask(method, path, body);
        assert_eq!(status, expected, "{method} {path}: {answer}");
        assert!(status == 200 || answer["error"].is_string(), "{method} {path}: {answer}");
    }
    let long = json!({"status": "x".repeat(950), "spoiler_text": "y".repeat(60)}).to_string();
    let post = text(&ann.post("short")["id"]);
    for (method, path) in [("POST", "/api/v1/statuses"), ("PUT", &format!("/api/v1/statuses/{post}"))] {
        let (_, answer) = ann.ask(method, path, &long);
        assert!(text(&answer["error"]).contains("is 10 characters too long"), "{method}: {answer}");
    }
    for (field, length, limit) in [("display_name", 101, "100 characters"), ("note", 5_001, "5000 characters")] {
        let texts = json!({field: "x".repeat(length)}).to_string();
        let (_, answer) = ann.ask("PATCH", "/api/v1/accounts/update_credentials", &texts);
        assert!(text(&answer["error"]).contains(limit), "{field}: {answer}");
    }
    for mut wrong in [json!({"note": "x".repeat(5_001)}), json!({"fields_attributes": [{"value": "without a label"}]})]
    {
        wrong["display_name"] = json!("Half");
        assert_eq!(ann.ask("PATCH", "/api/v1/accounts/update_credentials", &wrong.to_string()).0, 422);
        assert_ne!(ann.get("/api/v1/accounts/verify_credentials")["display_name"], "Half");
    }
}

/// An outdated device cannot mark notifications as unread. The timeline's marker may move back.
fn check_markers(ann: &App) {
    let [old, new] = ["old", "new"].map(|text| ann.post(text)["id"].clone());
    let ahead = json!(i64::MAX.to_string());
    for (set, notifications) in [(&ahead, &ahead), (&new, &new), (&old, &new)] {
        let marker = json!({"last_read_id": set});
        ann.call("POST", "/api/v1/markers", "", &json!({"home": marker, "notifications": marker}));
        let found = ann.get("/api/v1/markers?timeline[]=home&timeline[]=notifications");
        assert_eq!([&found["home"]["last_read_id"], &found["notifications"]["last_read_id"]], [set, notifications]);
    }
}

/// A rejected picture is read to its end, because apps would otherwise report a broken connection.
fn check_files(ann: &App) {
    let picture =
        format!("--x\r\ncontent-disposition: form-data; name=file; filename=a.png\r\n\r\n{}", "9".repeat(3 << 20));
    let agent: ureq::Agent = ureq::Agent::config_builder().http_status_as_error(false).build().into();
    for (method, path, cause) in [
        ("POST", "/api/v2/media", "type of file"),
        ("PATCH", "/api/v1/accounts/update_credentials", "cannot be a file"),
    ] {
        let request = ureq::http::Request::builder().method(method).uri(format!("http://{}{path}", ann.gateways[0]));
        let request = request.header("authorization", format!("Bearer {}", ann.token));
        let request = request.header("content-type", "multipart/form-data; boundary=x").body(picture.clone());
        let answer = agent.run(request.unwrap());
        let answer = answer.unwrap().body_mut().read_to_string().unwrap();
        assert!(answer.contains(cause), "{path}: {answer}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_have_the_fields_and_errors_that_apps_expect() {
    let cluster = Site::start();
    let gateways = vec![cluster.gateway()];
    tokio::task::block_in_place(|| {
        let [ann, bob, carl] = ["ann", "bob", "carl"].map(|name| App::register(gateways.clone(), name));
        check_accounts(&ann, &bob);
        check_posts(&ann, &bob);
        check_edits(&ann);
        check_deleted_parent(&ann);
        check_public_timeline(&ann, &bob);
        check_profile(&ann, &carl);
        check_hashtags(&ann);
        check_followers(&ann, [&bob, &carl]);
        check_notifications(&ann, [&bob, &carl]);
        check_stream(&ann);
        check_service(&ann);
        check_cookie(&carl);
        check_access(&ann);
        check_scopes(&ann);
        check_muted(&ann, [&bob, &carl]);
        check_thread(&ann);
        check_unlisted(&ann, &bob);
        check_errors(&ann);
        check_files(&ann);
        check_repeated(&ann, &bob);
        check_long_run_of_replies(&ann, &bob);
        check_markers(&ann);
        check_capitals(gateways);
    });
}
