//! Runs `documented.txt`: the scope and the parameters of every route.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use tokio::task::block_in_place;

use super::start;
use gaggle_testkit::http::forms::{
    Reply, act, authorize, code_of, cookie_of, log_in, register_app, send, with_scopes, with_token,
};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;
use gaggle_web::server::api_routes::{Public, Scope};

/// One route.
pub(super) struct Row {
    pub(super) method: String,
    pub(super) path: String,
    /// The parameters that every request needs.
    pub(super) required: String,
    pub(super) scope: String,
    pub(super) parameters: Vec<String>,
}

pub(super) fn rows() -> Vec<Row> {
    let table = include_str!("documented.txt").replace("\n    ", " ");
    let row = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().filter(|word| *word != "|").collect();
        let (path, required) = words[1].split_once('?').unwrap_or((words[1], ""));
        Row {
            method: words[0].to_owned(),
            path: if path.starts_with('/') { path.to_owned() } else { format!("/api/{path}") },
            required: required.to_owned(),
            scope: words[2].to_owned(),
            parameters: words[3..].iter().map(|word| (*word).to_owned()).collect(),
        }
    };
    table.lines().filter(|line| !line.starts_with('#')).map(row).collect()
}

#[test]
fn every_scope_exists() {
    for route in gaggle_web_api::resources().iter() {
        let (Scope(scopes) | Public(scopes)) = route.access;
        let exists = |scope| gaggle_web::scopes::NAMES.contains(&scope) || ["none", "write:*"].contains(&scope);
        assert!(scopes.split(' ').all(exists), "{}", route.path);
    }
}

#[test]
fn every_served_route_is_listed() {
    let served: BTreeSet<String> =
        gaggle_web_api::resources().iter().map(|route| format!("{} {}", route.method, route.path)).collect();
    let listed = rows().into_iter().filter(|row| !row.path.starts_with("/oauth/"));
    let listed: BTreeSet<String> = listed.map(|row| format!("{} {}", row.method, row.path)).collect();
    assert_eq!(Vec::from_iter(served.symmetric_difference(&listed)), Vec::<&String>::new());
}

/// The values of the table's placeholders.
type Names = BTreeMap<&'static str, String>;

/// Creates content on which every parameter has an effect.
fn populate(ann: &App, [bob, bobby, gone]: &[App; 3]) -> Names {
    for (follower, followee) in [(ann, bob), (bob, ann), (bobby, ann), (bobby, bob)] {
        act(follower, &format!("accounts/{}/follow", followee.id), "");
    }
    let other = act(bob, "statuses", "status=@ann+is+bob+here?+%23cake");
    let post = act(ann, "statuses", "status=for+bob+%23tea");
    act(ann, "statuses", &format!("status=yes&in_reply_to_id={other}"));
    act(ann, &format!("statuses/{other}/reblog"), "");
    act(ann, &format!("statuses/{post}/pin"), "");
    act(ann, "markers", &format!("home[last_read_id]={other}"));
    let notification = ann.get("/api/v1/notifications")[0].clone();
    Names::from([
        ("{ann}", ann.id.clone()),
        ("{bob}", bob.id.clone()),
        ("{bobby}", bobby.id.clone()),
        ("{gone}", gone.id.clone()),
        ("{post}", post),
        ("{notification}", text(&notification["id"])),
        ("{group}", text(&notification["group_key"])),
        ("{tag}", "tea".to_owned()),
        ("{kind}", "tags".to_owned()),
        ("{name}", "tea".to_owned()),
    ])
}

fn fill(text: &str, names: &Names) -> String {
    names.iter().fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
}

fn request(ann: &App, row: &Row, names: &Names, parameters: &str) -> Reply {
    let id = match row.path.split('/').nth(3) {
        Some("accounts") if row.method == "GET" => "{ann}",
        Some("accounts" | "admin") => "{bobby}",
        Some("notifications") => "{notification}",
        _ => "{post}",
    };
    let path = format!("{}?{}&{parameters}", row.path.replace("{id}", id), row.required);
    send(ann, &row.method, &fill(&path, names), &[], "")
}

/// Which items a response has, and where. Counters in cached accounts may change between two requests.
fn items(json: &Value) -> Value {
    let is_kept =
        |key: &str, value: &Value| key.ends_with("id") || key == "count" || value.is_array() || value.is_object();
    if let Value::Object(fields) = json {
        let kept = fields.iter().filter(|(key, value)| is_kept(key, value));
        return kept.map(|(key, value)| (key.clone(), items(value))).collect();
    }
    json.as_array().map_or_else(|| json.clone(), |list| list.iter().map(items).collect())
}

/// Whether a parameter does what the table says.
fn holds(parameter: &str, names: &Names, request: impl Fn(&str) -> Reply, method: &str) -> bool {
    let is_default = |reply: &Reply| items(&reply.json) == items(&request("").json);
    match (parameter, parameter.split_at(1)) {
        ("PAGED", _) | (_, ("@", _)) => true,
        ("EMPTY", _) => request("limit=1&offset=1&max_id=9&since_id=1&min_id=1").json == Value::Array(Vec::new()),
        ("UNSUPPORTED", _) => request("").status == 422,
        (_, ("!", sent)) => request(sent).status == 422,
        (_, ("+", sent)) => Some(request(sent)).is_some_and(|reply| reply.status == 200 && !is_default(&reply)),
        (_, ("=", sent)) => {
            Some(request(sent)).is_some_and(|reply| reply.status == 200 && (method != "GET" || is_default(&reply)))
        }
        (_, _) => {
            let (sent, pointer) = parameter.split_once('>').unwrap();
            let value = fill(sent.rsplit('=').next().unwrap(), names);
            let shows =
                |reply: Reply| reply.json.pointer(pointer).is_some_and(|shown| shown.to_string().contains(&value));
            !shows(request("")) && shows(request(sent))
        }
    }
}

fn check_parameters(ann: &App, names: &Names) {
    let mut rows = rows();
    // Writes change what reads return, and the profile has the defaults for new posts.
    rows.sort_by_key(|row| (row.method != "GET", row.method == "PATCH"));
    let mut wrong = Vec::new();
    for row in &rows {
        for parameter in &row.parameters {
            if !holds(parameter, names, |sent| request(ann, row, names, sent), &row.method) {
                wrong.push(format!("{} {} {parameter}", row.method, row.path));
            }
        }
    }
    assert_eq!(wrong, Vec::<String>::new());
}

/// Every token that writes may read this too.
const OWN_ACCOUNT: &str = "/api/v1/accounts/verify_credentials";

/// Each route accepts a token with only its scope, and rejects one with every unrelated scope.
fn check_scopes(ann: &App, anonymous: &App) {
    let rows = rows();
    let cookie = cookie_of(&log_in(ann, ""));
    let app = register_app(anonymous, "urn:x", "read+write+follow+push+profile+admin:read+admin:write");
    let token = |scope: &str| {
        let allowed = authorize(anonymous, &cookie, &format!("{app}&scope={scope}"));
        let form = format!("{app}&grant_type=authorization_code&code={}", code_of(&allowed));
        with_token(ann, &text(&send(anonymous, "POST", "/oauth/token", &[], form).json["access_token"]))
    };
    let status = |app: &App, row: &Row| {
        let path = row.path.replace("{*stream}", "public").replace(['{', '}'], "");
        send(app, &row.method, &format!("{path}?{}", row.required), &[], "").status
    };
    let granular: BTreeSet<&str> =
        rows.iter().map(|row| row.scope.as_str()).filter(|scope| scope.contains(':')).collect();
    for scope in &granular {
        // Mastodon's server accepts these in place of `read:statuses` at some routes.
        let is_related =
            |other: &str| *scope == "read:statuses" && ["read:accounts", "read:notifications"].contains(&other);
        let is_other = |other: &&str| !scope.starts_with(*other) && !is_related(other);
        let others: Vec<&str> = granular.iter().copied().filter(is_other).collect();
        let only = token(scope);
        let without = token(&others.join("+"));
        for row in rows.iter().filter(|row| row.scope == *scope) {
            assert!(![401, 403, 405].contains(&status(&only, row)), "{} {} with {scope}", row.method, row.path);
            assert_eq!(
                status(&without, row),
                if row.path == OWN_ACCOUNT { 200 } else { 403 },
                "{} {} without {scope}",
                row.method,
                row.path
            );
        }
    }
    let follow = token("follow");
    let all = token("read+write");
    for row in &rows {
        let is_relationship = [":blocks", ":follows", ":mutes"].iter().any(|what| row.scope.ends_with(what));
        let is_allowed = row.scope == "-" || is_relationship || row.path == OWN_ACCOUNT;
        if row.path != "/oauth/revoke" {
            assert_eq!(status(&follow, row) != 403, is_allowed, "{} {} with follow", row.method, row.path);
            let is_reserved = ["session", "push"].contains(&row.scope.as_str()) || row.scope.starts_with("admin:");
            assert_eq!(status(&all, row) == 403, is_reserved, "{} {}", row.method, row.path);
        }
    }
    let [posts, notifications] = ["read:statuses", "read:notifications"].map(token);
    for (app, expected) in [(posts, [200, 403]), (notifications, [403, 200])] {
        let open = |stream| send(&app, "GET", &format!("/api/v1/streaming/{stream}"), &[], "").status;
        assert_eq!(["user", "user/notification"].map(open), expected);
    }
}

/// The cases that need several steps.
fn check_flows(ann: &App, bob: &App, names: &Names) {
    let order = |order: &str| {
        let found = bob.get(&format!("/api/v1/directory?order={order}"));
        found.as_array().unwrap().iter().map(|account| text(&account["acct"])).collect::<Vec<_>>()
    };
    assert_eq!([order("active"), order("new")], [["ann", "bob", "bobby"], ["bobby", "bob", "ann"]]);
    assert_eq!(ann.get("/api/v1/accounts/search?q=bob&following=true").as_array().unwrap().len(), 1);
    let familiar = bob.get(&format!("/api/v1/accounts/familiar_followers?id[]={}&id[]={}", bob.id, ann.id));
    assert_eq!(
        (&familiar[0]["accounts"][0]["id"], &familiar[1]["accounts"][0]),
        (&Value::from(&*ann.id), &Value::Null)
    );

    for (form, visibility) in [("visibility=unlisted", "unlisted"), ("", "public")] {
        let boost = act(bob, &format!("statuses/{}/reblog", names["{post}"]), form);
        let boost = ann.get(&format!("/api/v1/statuses/{boost}"));
        assert_eq!([&boost["visibility"], &boost["reblog"]["visibility"]], [visibility, "public"]);
        act(bob, &format!("statuses/{}/unreblog", names["{post}"]), "");
    }

    let delete = |id: &str, query: &str| send(ann, "DELETE", &format!("/api/v1/statuses/{id}?{query}"), &[], "").status;
    let post = || send(ann, "POST", "/api/v1/statuses", &[("idempotency-key", "once")], "status=rash");
    assert_eq!(delete(&text(&post().json["id"]), "delete_media=false"), 200);
    let again = post();
    assert!(again.status == 422 && again.error().1.contains("has since been deleted"), "{again:?}");

    let part = b"--x\r\ncontent-disposition: form-data; name=file; filename=a.jpg\r\n\r\n";
    let form = [&part[..], &samples::photo()[..], &b"\r\n--x--\r\n"[..]].concat();
    let upload = send(ann, "POST", "/api/v1/media", &[("content-type", "multipart/form-data; boundary=x")], form);
    let picture = act(ann, "statuses", &format!("media_ids[]={}", text(&upload.json["id"])));
    assert_eq!(["delete_media=false", "delete_media=true"].map(|query| delete(&picture, query)), [200, 404]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_documented_scope_and_parameter_works_or_is_rejected() {
    let (site, anonymous) = start();
    let register = |name| block_in_place(|| App::register(anonymous.gateways.clone(), name));
    let ann = register("ann");
    let others = ["bob", "bobby", "gone"].map(register);
    site.gaggle(&["suspend", "gone", "--json"]).await.json();
    site.gaggle(&["admin", "grant", "ann", "--json"]).await.json();
    block_in_place(|| {
        let names = populate(&ann, &others);
        check_flows(&ann, &others[0], &names);
        check_parameters(&with_scopes(&ann, "read+write+push+admin:read+admin:write"), &names);
        check_scopes(&ann, &anonymous);
    });
}
