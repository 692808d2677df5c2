//! Posts for members only, posts that are hidden from visitors, followers-only boosts and barred logins, on every route.

mod choices;
mod copies;
mod derived;
mod random;

use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::site::{OPEN, Site};
use crate::visibility::{PUBLIC_STREAMS, SENTINEL, act, open, open_socket, path_of, read_until, slug, update};
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::http::federation::{FEDERATING, user_at};
use gaggle_testkit::http::forms::with_scopes;
use gaggle_testkit::http::peer::{Peer, uri};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

/// A public site that federates. Cy follows Ann and Bob from the server `far`.
struct Federating {
    site: Site,
    ann: App,
    bob: App,
    far: Peer,
}

impl Federating {
    async fn start() -> Self {
        let site = Site::with(&format!("{OPEN}{FEDERATING}"));
        let far = Peer::start(site.gateway()).await;
        let [ann, bob] = block_in_place(|| {
            far.actor("cy", json!({}));
            ["ann", "bob"].map(|name| {
                let user = user_at(site.gateway(), name);
                far.act("cy", "Follow", &uri(&user));
                far.take("Accept");
                user
            })
        });
        Self { site, ann, bob, far }
    }

    /// Runs a test that blocks.
    async fn run(test: impl FnOnce(&Self)) {
        let all = Self::start().await;
        block_in_place(|| test(&all));
    }

    /// All that a server has got, up to a post with which Ann marks the end.
    fn received_by(&self, server: &Peer) -> Vec<Value> {
        let last = send(&self.ann, json!({"status": SENTINEL}), &json!({"visibility": "public"}));
        server.take_until(&json!(format!("{}/activity", text(&last["uri"]))))
    }
}

/// A way to keep a post from anonymous clients.
struct Row {
    author: &'static str,
    /// The author's settings.
    settings: Value,
    /// The parameters of the post.
    post: Value,
}

fn rows() -> [Row; 4] {
    let row = |author, settings, post| Row { author, settings, post };
    [
        row("members", json!({}), json!({"members_only": true})),
        row("quiet", json!({}), json!({"members_only": true, "visibility": "unlisted"})),
        row("careful", json!({"web_visibility": "public"}), json!({"visibility": "unlisted"})),
        row("shy", json!({"web_visibility": "none"}), json!({})),
    ]
}

fn send(user: &App, mut body: Value, more: &Value) -> Value {
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    user.call("POST", "/api/v1/statuses", "", &body)
}

/// The status and the body of a page or of the API.
fn fetch(reader: &App, path: &str) -> (u16, String) {
    reader.send(&reader.gateways[0], "GET", path, "", "").unwrap()
}

/// Writes a hidden reply to `root` and a hidden quote of it, and causes every kind of event about them. Returns the reply,
/// and everything that would reveal one of them.
fn write_secret(author: &App, member: &App, root: &Value, more: &Value) -> (Value, Vec<String>) {
    let word = format!("secret{}", author.name);
    let status = format!("{word} #tea #{word} https://{word}.example/");
    let reply = send(author, json!({"status": status, "in_reply_to_id": root["id"]}), more);
    let quote = send(author, json!({"status": status, "quoted_status_id": root["id"]}), more);
    let deleted = send(author, json!({"status": status}), more);
    let poll = send(author, json!({"status": status, "poll": {"options": [word, "no"], "expires_in": 600}}), more);
    let edit = json!({"status": format!("{status} edited"), "visibility": more["visibility"]});
    author.call("PUT", &path_of(&reply), "", &edit);
    author.call("DELETE", &path_of(&deleted), "", &Value::Null);

    let id = text(&reply["id"]);
    act(author, &format!("statuses/{id}/pin"));
    act(member, &format!("statuses/{id}/favourite"));
    let boost = act(member, &format!("statuses/{id}/reblog"));
    send(member, json!({"status": "an answer", "in_reply_to_id": id}), &json!({}));
    send(member, json!({"status": "a quote", "quoted_status_id": id}), &json!({}));
    let ids = [&reply, &quote, &deleted, &poll, &boost].map(|status| text(&status["id"]));
    let traces = [word, slug(&reply)].into_iter().chain(ids).collect();
    (reply, traces)
}

/// The lists, pages and feeds in which a post of `author`, or a reaction of `member` to it, could appear.
fn lists(author: &App, member: &App, root: &Value) -> Vec<String> {
    let word = format!("secret{}", author.name);
    let mut paths = vec![format!("{}/context", path_of(root)), format!("{}/quotes", path_of(root))];
    for App { id, name, .. } in [author, member] {
        let queries = ["", "?pinned=true", "?tagged=tea", "?min_id=1"];
        paths.extend(queries.map(|query| format!("/api/v1/accounts/{id}/statuses{query}")));
        paths.extend([format!("/@{name}"), format!("/@{name}.rss"), format!("/api/v1/accounts/{id}/featured_tags")]);
    }
    let lists =
        ["timelines/public", "timelines/tag/tea", "trends/statuses", "trends/tags", "trends/links", "directory"];
    paths.extend(lists.map(|list| format!("/api/v1/{list}")));
    paths.extend(["secret", "%23tea", "secret&type=hashtags"].map(|query| format!("/api/v2/search?q={query}")));
    paths.extend([format!("/api/v1/timelines/tag/{word}"), format!("/@{}/{}", member.name, text(&root["id"]))]);
    paths
}

/// Every route that names the post must respond as it does for a post that never existed.
fn assert_unreachable(visitor: &App, author: &App, status: &Value) {
    let responses = |id: &str| {
        let page = format!("/@{}/{id}", author.name);
        let url = format!("http://{}{page}", visitor.gateways[0]);
        let ends = ["", "/context", "/source", "/history", "/favourited_by", "/reblogged_by", "/quotes"];
        let others = [
            format!("/api/v1/statuses?id[]={id}"),
            format!("/api/v2/search?q={url}"),
            format!("/api/oembed?url={url}"),
            format!("{page}/embed"),
            page,
        ];
        let paths = ends.map(|end| format!("/api/v1/statuses/{id}{end}")).into_iter().chain(others);
        Vec::from_iter(paths.map(|path| fetch(visitor, &path)))
    };
    let missing = responses("7");
    assert_eq!(missing[0].0, 404);
    for id in [text(&status["id"]), slug(status)] {
        assert_eq!(responses(&id), missing, "a visitor asks for a post of {}", author.name);
    }
}

#[test]
fn no_route_or_stream_shows_a_visitor_what_is_for_members() {
    let site = Site::start();
    let [member, other] = site.users(["member", "other"]);
    let visitor = site.anonymous();
    for Row { author, settings, post } in rows() {
        let [author] = site.users([author]);
        update(&author, &settings);
        let mut streams = Vec::from_iter(PUBLIC_STREAMS.map(|name| open(&visitor, name)));
        streams.push(open_socket(&visitor, &["public"]));
        let root = member.post(&format!("root for {} #tea", author.name));
        let (secret, traces) = write_secret(&author, &member, &root, &post);
        member.post(&format!("{SENTINEL} for {} #tea", author.name));

        // A member reads first, so that the caches are full.
        let paths = lists(&author, &member, &root);
        let read = |reader: &App| Vec::from_iter(paths.iter().map(|path| (path.as_str(), fetch(reader, path).1)));
        let found = read(&other).into_iter().filter(|(_, body)| body.contains(&traces[0])).count();
        assert!(found >= 8, "a member finds the posts of {} in {found} lists", author.name);
        let streamed = streams.iter_mut().map(|lines| ("a stream", read_until(lines, SENTINEL)));
        for (from, output) in read(&visitor).into_iter().chain(streamed) {
            let trace = traces.iter().find(|trace| output.contains(*trace));
            assert_eq!(trace, None, "{from} reveals a post of {}: {output}", author.name);
        }
        assert_unreachable(&visitor, &author, &secret);

        let counts = |reader: &App| {
            let root = reader.get(&path_of(&root));
            let account = reader.get(&format!("/api/v1/accounts/{}", author.id));
            json!([
                root["replies_count"],
                root["quotes_count"],
                account["statuses_count"],
                account["last_status_at"].is_null()
            ])
        };
        assert_eq!(
            [counts(&other), counts(&visitor)],
            [json!([1, 1, 3, false]), json!([0, 0, 0, true])],
            "{}",
            author.name
        );
    }
}

#[test]
fn hiding_applies_at_once_to_earlier_posts_and_can_be_undone() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let visitor = site.anonymous();
    let posts = ["public", "unlisted"].map(|kind| send(&ann, json!({"status": kind}), &json!({"visibility": kind})));
    let choices =
        [("unlisted", [true, true]), ("none", [false, false]), ("public", [true, false]), ("unlisted", [true, true])];
    for (choice, expected) in choices {
        assert_eq!(update(&ann, &json!({"web_visibility": choice}))["source"]["web_visibility"], choice);
        let on_page = |post: &Value| {
            fetch(&visitor, &format!("/@ann/{}", text(&post["id"])))
                .1
                .contains(&format!(r#"content="{}""#, text(&post["visibility"])))
        };
        assert_eq!(posts.each_ref().map(|post| fetch(&visitor, &path_of(post)).0 == 200), expected, "{choice}");
        assert_eq!(posts.each_ref().map(on_page), expected, "{choice}");
        assert_eq!(fetch(&visitor, "/@ann.rss").1.contains(&text(&posts[0]["id"])), expected[0], "{choice}");
    }
    assert_eq!(ann.ask("PATCH", "/api/v1/accounts/update_credentials", r#"{"web_visibility": "few"}"#).0, 422);

    for noindex in [true, false] {
        assert_eq!(update(&ann, &json!({"noindex": noindex}))["noindex"], noindex);
        for page in ["/@ann".to_owned(), format!("/@ann/{}", text(&posts[0]["id"]))] {
            assert_eq!(fetch(&visitor, &page).1.contains(r#"content="noindex""#), noindex, "{page}");
        }
    }
}

#[test]
fn replies_and_quotes_inherit_members_only_and_an_edit_keeps_it() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let post = send(&ann, json!({"status": "for us"}), &json!({"members_only": true}));
    assert_eq!(json!([post["members_only"], post["local_only"], post["visibility"]]), json!([true, true, "public"]));
    for key in ["in_reply_to_id", "quoted_status_id"] {
        assert_eq!(send(&bob, json!({"status": "yes"}), &json!({key: post["id"]}))["members_only"], true, "{key}");
    }
    assert_eq!(ann.call("PUT", &path_of(&post), "", &json!({"status": "still for us"}))["members_only"], true);
    assert_eq!(ann.ask("PUT", &path_of(&post), r#"{"status": "for all", "members_only": false}"#).0, 422);
    assert_eq!(ann.ask("PUT", &path_of(&bob.post("open")), r#"{"status": "x", "members_only": true}"#).0, 422);
}

#[test]
fn only_followers_see_a_followers_only_boost() {
    let site = Site::start();
    let [ann, bob, follower, stranger] = site.users(["ann", "bob", "follower", "stranger"]);
    let visitor = site.anonymous();
    act(&follower, &format!("accounts/{}/follow", bob.id));
    let post = ann.post("worth a boost");
    let mut home = open(&follower, "user");
    let boost = bob.call("POST", &format!("{}/reblog", path_of(&post)), "", &json!({"visibility": "private"}));
    assert_eq!([&boost["visibility"], &boost["reblog"]["visibility"]], ["private", "public"]);
    read_until(&mut home, &text(&boost["id"]));
    // A repeat must not make it public.
    assert_eq!(bob.get(&path_of(&post))["reblogged"], true);
    assert_eq!(bob.call("POST", &format!("{}/reblog", path_of(&post)), "", &json!({}))["visibility"], "private");

    let own = format!("/api/v1/accounts/{}", bob.id);
    let paths = [format!("{own}/statuses"), path_of(&boost), format!("{}/reblogged_by", path_of(&post))];
    for (reader, sees) in [(&bob, true), (&follower, true), (&stranger, false), (&visitor, false)] {
        for path in &paths {
            assert_eq!(fetch(reader, path).1.contains(r#""acct":"bob""#), sees, "{:?} reads {path}", reader.name);
        }
        assert_eq!(reader.get(&own)["last_status_at"].is_string(), sees, "{:?}", reader.name);
    }
    assert_eq!(stranger.get(&path_of(&post))["reblogs_count"], 0);
    assert!(!fetch(&visitor, &format!("/@bob/{}", text(&boost["id"]))).1.contains("worth"));
    assert_eq!(bob.ask("POST", &format!("{}/reblog", path_of(&post)), r#"{"visibility": "direct"}"#).0, 422);

    act(&bob, &format!("statuses/{}/unreblog", text(&post["id"])));
    assert_eq!(act(&bob, &format!("statuses/{}/reblog", text(&post["id"])))["visibility"], "public");
    assert_eq!(visitor.get(&path_of(&post))["reblogs_count"], 1);
}

#[test]
fn a_disabled_account_cannot_log_in_while_its_posts_stay() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let ann = with_scopes(&ann, "read+write+admin:read+admin:write");
    ann.call("POST", "/api/gaggle/admin/offer", "", &json!({}));
    let post = bob.post("still here");
    let admin = format!("/api/v1/admin/accounts/{}", bob.id);
    let disable = r#"{"type": "disable"}"#;
    let attempts = || {
        let read = bob.ask("GET", "/api/v1/timelines/home", "");
        let write = bob.ask("POST", "/api/v1/statuses", r#"{"status": "again"}"#);
        let login = Browser::at(&site.gateway()).log_in("bob", "correct horse", "");
        [read, write, (login.status, login.json())]
    };

    assert_eq!(ann.ask("POST", &format!("/api/v1/admin/accounts/{}/action", ann.id), disable).0, 403);
    assert_eq!(ann.ask("POST", &format!("{admin}/action"), disable).0, 200);
    for (status, body) in attempts() {
        assert!(status == 403 && body.to_string().contains("your login is disabled"), "{status} {body}");
    }
    assert_eq!(site.anonymous().get(&path_of(&post))["content"], "<p>still here</p>");
    let listed = ann.get("/api/v2/admin/accounts?status=disabled");
    assert_eq!(json!([listed[0]["username"], listed[0]["disabled"], listed[1]]), json!(["bob", true, null]));

    assert_eq!(ann.call("POST", &format!("{admin}/enable"), "", &json!({}))["disabled"], false);
    assert_eq!(attempts().map(|(status, _)| status), [200; 3]);
}

#[test]
fn a_disabled_account_can_log_out_and_leaves_the_directory() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let ann = with_scopes(&ann, "read+write+admin:read+admin:write");
    ann.call("POST", "/api/gaggle/admin/offer", "", &json!({}));
    bob.post("hello");
    let [mut browser, mut stolen] = [(); 2].map(|()| Browser::at(&site.gateway()));
    browser.log_in("bob", "correct horse", "").ok();
    stolen.cookie.clone_from(&browser.cookie);
    let is_listed = || {
        ["v1/directory", "v2/suggestions"].map(|list| ann.get(&format!("/api/{list}")).to_string().contains(&bob.id))
    };
    assert_eq!(is_listed(), [true; 2]);

    let admin = format!("/api/v1/admin/accounts/{}", bob.id);
    ann.call("POST", &format!("{admin}/action"), "", &json!({"type": "disable"}));
    assert_eq!(is_listed(), [false; 2]);
    site.anonymous().call("POST", "/oauth/revoke", "", &json!({"token": bob.token}));
    browser.post("/logout", json!({})).ok();
    ann.call("POST", &format!("{admin}/enable"), "", &json!({}));
    assert_eq!([bob.ask("GET", "/api/v1/bookmarks", "").0, stolen.me().status], [401; 2]);
}

#[test]
fn a_relationship_says_who_has_blocked_the_user() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    for (action, is_blocked) in [("block", true), ("unblock", false)] {
        assert_eq!(act(&ann, &format!("accounts/{}/{action}", bob.id))["blocked_by"], false);
        assert_eq!(bob.get(&format!("/api/v1/accounts/relationships?id={}", ann.id))[0]["blocked_by"], is_blocked);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visitors_read_only_a_part_of_an_obfuscated_domain() {
    Federating::run(|Federating { site, ann, .. }| {
        let ann = with_scopes(ann, "read+write+admin:read+admin:write");
        ann.call("POST", "/api/gaggle/admin/offer", "", &json!({}));
        ann.call("PATCH", "/api/gaggle/admin/site", "", &json!({"publish_blocks": true}));
        let block = json!({"domain": "slurs.example", "obfuscate": true});
        assert_eq!(ann.call("POST", "/api/v1/admin/domain_blocks", "", &block)["obfuscate"], true);
        assert_eq!(site.anonymous().get("/api/v1/instance/domain_blocks")[0]["domain"], "slu**.****ple");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_marks_a_scheduled_post_for_members_and_has_every_undo_of_a_boost() {
    let site = Site::start();
    block_in_place(|| {
        let [ann, bob] = site.users(["ann", "bob"]);
        let later = json!({"status": "soon", "members_only": true, "scheduled_at": "2090-01-01T00:00:00Z"});
        ann.call("POST", "/api/v1/statuses", "", &later);
        let path = path_of(&ann.post("worth a boost"));
        for (action, visibility) in [("reblog", "public"), ("unreblog", "public"), ("reblog", "private")] {
            bob.call("POST", &format!("{path}/{action}"), "", &json!({"visibility": visibility}));
        }
    });
    let values = |export: &str, setting: &str, key: &str| -> Vec<Value> {
        let lines = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        lines.filter(|line| line["setting"] == setting).map(|line| line[key].clone()).collect()
    };

    // An older importer would publish it.
    assert_eq!(values(&site.gaggle(&["export"]).await.out, "scheduled_post", "v"), [5]);
    assert_eq!(values(&site.gaggle(&["export", "--no-private-posts"]).await.out, "boost", "value"), [false]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_command_line_keeps_a_private_boost_but_makes_a_new_one_public() {
    let site = Site::start();
    let [ann, bob] = block_in_place(|| site.users(["ann", "bob"]));
    let post = block_in_place(|| ann.post("worth a boost"));
    site.gaggle_with(&["login", "bob", "--password", "--json"], b"correct horse").await.json();
    let by_app =
        |action| bob.call("POST", &format!("{}/{action}", path_of(&post)), "", &json!({"visibility": "private"}));
    let boost = async || {
        site.gaggle(&["boost", &text(&post["url"]), "--json"]).await;
        block_in_place(|| bob.get(&format!("/api/v1/accounts/{}/statuses", bob.id))[0]["visibility"].clone())
    };

    block_in_place(|| by_app("reblog"));
    assert_eq!(boost().await, "private");
    block_in_place(|| by_app("unreblog"));
    assert_eq!(boost().await, "public");
}

#[test]
fn a_site_can_keep_its_timelines_from_visitors() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let ann = with_scopes(&ann, "read+write+admin:read+admin:write");
    ann.call("POST", "/api/gaggle/admin/offer", "", &json!({}));
    let post = path_of(&ann.post("#tea"));
    let paths = ["/api/v1/timelines/public", "/api/v1/timelines/tag/tea", &post];
    let statuses = |reader: &App| paths.map(|path| fetch(reader, path).0);

    ann.call("PATCH", "/api/gaggle/admin/site", "", &json!({"hide_timelines": true}));
    assert_eq!([statuses(&site.anonymous()), statuses(&ann)], [[401, 401, 200], [200; 3]]);
    assert_eq!(fetch(&site.anonymous(), "/api/v1/streaming/public").0, 401);
    ann.call("PATCH", "/api/gaggle/admin/site", "", &json!({"hide_timelines": false}));
    assert_eq!(statuses(&site.anonymous()), [200; 3]);
}

/// The fixture is the export of a site on which Ann has used everything that needs line version 5.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_of_version_5_keeps_every_format_and_audience() {
    let site = Site::start();
    let recorded = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/formats/export-5.txt");
    site.gaggle(&["import", recorded, "--json"]).await.json();
    let lines = |export: &str| -> Vec<Value> {
        let lines = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let keys = ["registered", "text", "content_type", "members_only", "setting", "value"];
        lines.filter(|line| line["v"] == 5).map(|line| json!(keys.map(|key| &line[key]))).collect()
    };
    let expected = lines(&std::fs::read_to_string(recorded).unwrap());
    assert_eq!((expected.len(), &lines(&site.gaggle(&["export"]).await.out)), (8, &expected));

    block_in_place(|| {
        let [member] = site.users(["member"]);
        let contents = |reader: &App| {
            let id = text(&reader.get("/api/v1/accounts/lookup?acct=ann")["id"]);
            let posts = reader.get(&format!("/api/v1/accounts/{id}/statuses"));
            Vec::from_iter(posts.as_array().unwrap().iter().map(|post| text(&post["content"])))
        };
        let public = "<p><strong>bolder</strong></p>";
        assert_eq!(contents(&member), ["<p>unlisted</p>", "<p>for members</p>", public]);
        assert_eq!(contents(&site.anonymous()), [public]);
        let booster = text(&member.get(&format!("/api/v1/accounts/lookup?acct={}", "b".repeat(40)))["id"]);
        let boosts = || member.get(&format!("/api/v1/accounts/{booster}/statuses"));
        assert_eq!(boosts(), json!([]));
        act(&member, &format!("accounts/{booster}/follow"));
        assert_eq!(boosts()[0]["visibility"], "private");
    });
}
