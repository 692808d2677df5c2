//! Private posts through the gateway: every route and stream, tried from outside the audience; conversations; follow requests.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::site::Site;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::{App, Cluster, PATIENCE, Ups};

const UPDATE: &str = "/api/v1/accounts/update_credentials";
/// The streams that need no login, and those that do.
pub(crate) const PUBLIC_STREAMS: [&str; 5] =
    ["public", "public/local", "public/replies", "hashtag?tag=tea", "hashtag/local?tag=tea"];
const USER_STREAMS: [&str; 3] = ["user", "user/notification", "direct"];
/// The text of the posts that end what a test reads from a stream.
pub(crate) const SENTINEL: &str = "sentinel";

/// The lines of a stream.
pub(crate) type Lines = Box<dyn Iterator<Item = std::io::Result<String>>>;

/// Runs a test with these users and an anonymous client.
fn with_users<const N: usize>(names: [&str; N], test: impl FnOnce([App; N], App)) {
    let site = Site::start();
    test(site.users(names), site.anonymous());
}

pub(crate) fn update(user: &App, body: &Value) -> Value {
    user.call("PATCH", UPDATE, "", body)
}

fn post(user: &App, visibility: &str, status: &str, parent: &Value) -> Value {
    let body = json!({"status": status, "visibility": visibility, "in_reply_to_id": parent["id"]});
    user.call("POST", "/api/v1/statuses", "", &body)
}

pub(crate) fn act(user: &App, path: &str) -> Value {
    user.call("POST", &format!("/api/v1/{path}"), "", &Value::Null)
}

pub(crate) fn path_of(status: &Value) -> String {
    format!("/api/v1/statuses/{}", text(&status["id"]))
}

/// The permanent id, from the status's `uri`.
pub(crate) fn slug(status: &Value) -> String {
    text(&status["uri"]).rsplit('/').next().unwrap().to_owned()
}

/// One field of each item of a list.
fn each(list: &Value, key: &str) -> Vec<String> {
    list.as_array().unwrap().iter().map(|item| text(&item[key])).collect()
}

pub(crate) fn open(user: &App, stream: &str) -> Lines {
    Box::new(user.stream(&user.gateways[0], stream, &[]).unwrap())
}

/// Everything that a stream delivers up to and including the line with this text.
pub(crate) fn read_until(lines: &mut Lines, end: &str) -> String {
    let mut all = String::new();
    let deadline = Instant::now() + PATIENCE;
    while !all.contains(end) {
        assert!(Instant::now() < deadline, "no {end:?} in {all}");
        all += &lines.next().unwrap().unwrap();
        all.push('\n');
    }
    all
}

/// Opens a WebSocket with these streams, and waits until each has started. A "line" is the text of one frame.
pub(crate) fn open_socket(user: &App, streams: &[&str]) -> Lines {
    let mut socket = TcpStream::connect(&user.gateways[0]).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let upgrade = "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
                   sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==";
    let host = &user.gateways[0];
    let token = &user.token;
    write!(socket, "GET /api/v1/streaming?access_token={token} HTTP/1.1\r\nhost: {host}\r\n{upgrade}\r\n\r\n").unwrap();
    let mut reader = BufReader::new(socket.try_clone().unwrap());
    let head: Vec<String> = reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    assert!(head[0].contains("101"), "{head:?}");
    let mut frames: Lines = Box::new(std::iter::repeat_with(move || read_frame(&mut reader)));
    for stream in streams {
        let command = json!({"type": "subscribe", "stream": stream, "tag": "tea", "since": ""}).to_string();
        let header = [0x81, 0x80 | u8::try_from(command.len()).unwrap(), 0, 0, 0, 0];
        socket.write_all(&[&header, command.as_bytes()].concat()).unwrap();
        read_until(&mut frames, r#""event":"open""#);
    }
    frames
}

/// Reads a frame, and answers it if it is a ping.
fn read_frame(reader: &mut BufReader<TcpStream>) -> std::io::Result<String> {
    let mut header = [0; 2];
    reader.read_exact(&mut header)?;
    let mut length = [0, header[1]];
    if header[1] == 126 {
        reader.read_exact(&mut length)?;
    }
    let mut payload = vec![0; u16::from_be_bytes(length).into()];
    reader.read_exact(&mut payload)?;
    if header[0] == 0x89 {
        reader.get_mut().write_all(&[0x8a, 0x80, 0, 0, 0, 0])?;
    }
    Ok(String::from_utf8_lossy(&payload).into_owned())
}

/// A restricted post, with everything that would reveal it.
struct Secret {
    status: Value,
    traces: Vec<String>,
}

impl Secret {
    /// Posts a reply to `parent`, and causes every kind of event about it, and about a deleted post of the same kind.
    fn write(author: &App, reader: &App, visibility: &str, parent: &Value) -> Self {
        let word = format!("secret{visibility}");
        let content = format!("@{} {word} #tea #{word}", reader.name);
        let [status, deleted] = [parent, &Value::Null].map(|parent| post(author, visibility, &content, parent));
        let edit = json!({"status": format!("{content} edited"), "visibility": visibility});
        assert_eq!(author.call("PUT", &path_of(&status), "", &edit)["visibility"], visibility);
        author.call("DELETE", &path_of(&deleted), "", &Value::Null);
        let id = text(&status["id"]);
        act(reader, &format!("statuses/{id}/favourite"));
        act(reader, &format!("statuses/{id}/bookmark"));
        let mut traces = vec![word, id.clone(), slug(&status), text(&deleted["id"])];
        if visibility == "private" {
            act(author, &format!("statuses/{id}/pin"));
            traces.push(text(&act(author, &format!("statuses/{id}/reblog"))["id"]));
        }
        Self { status, traces }
    }

    fn assert_absent(&self, output: &str, context: &str) {
        for trace in &self.traces {
            assert!(!output.contains(trace), "{context} reveals {trace}: {output}");
        }
    }

    /// Every route that names the post must respond exactly as it does for a post that never existed.
    fn assert_unreachable(&self, outsider: &App) {
        let reads = ["", "/context", "/source", "/history", "/favourited_by", "/reblogged_by", "/quotes"];
        let writes =
            ["/favourite", "/unfavourite", "/reblog", "/unreblog", "/bookmark", "/unbookmark", "/pin", "/unpin"];
        let routes = reads.map(|end| ("GET", end)).into_iter().chain(writes.map(|end| ("POST", end)));
        let routes: Vec<_> = routes.chain([("PUT", ""), ("DELETE", "")]).collect();
        let responses = |id: &str| -> Vec<(u16, Value)> {
            let body = json!({"status": "probe", "in_reply_to_id": id}).to_string();
            let by_path = routes.iter().map(|(method, end)| (*method, format!("/api/v1/statuses/{id}{end}")));
            let others = [
                ("POST", "/api/v1/statuses".to_owned()),
                ("GET", format!("/api/v1/statuses?id[]={id}")),
                ("GET", format!("/api/v2/search?resolve=true&q=http://{}/@ann/{id}", outsider.gateways[0])),
                ("GET", format!("/api/v1/notifications/{id}")),
                ("GET", format!("/api/v2/notifications/ungrouped-{id}")),
            ];
            by_path.chain(others).map(|(method, path)| outsider.ask(method, &path, &body)).collect()
        };
        let missing = responses("7");
        assert_eq!(missing[0].0, 404);
        for id in [text(&self.status["id"]), slug(&self.status)] {
            assert_eq!(responses(&id), missing, "{:?} asks for {id}", outsider.name);
        }
    }
}

/// The lists in which the recipient of both secrets finds one.
fn lists_with_secrets(author: &App, root: &Value) -> Vec<String> {
    let lists = ["v1/timelines/home", "v1/bookmarks", "v1/favourites", "v1/notifications", "v2/notifications"];
    let lists = lists.into_iter().chain(["v1/conversations", "v2/search?q=secret", "v2/search?q=%23tea"]);
    let profile = ["", "?pinned=true", "?tagged=tea", "?min_id=1"];
    let profile = profile.map(|query| format!("/api/v1/accounts/{}/statuses{query}", author.id));
    lists.map(|list| format!("/api/{list}")).chain(profile).chain([format!("{}/context", path_of(root))]).collect()
}

/// The lists in which nobody finds a restricted post.
const PUBLIC_LISTS: [&str; 5] = [
    "/api/v1/timelines/public",
    "/api/v1/timelines/tag/tea",
    "/api/v1/timelines/tag/secretprivate",
    "/api/v1/timelines/tag/secretdirect",
    "/api/v2/search?q=secret&type=hashtags",
];

/// The gateway's cache of accounts is shared, so what a follower loads into it must not count private posts.
fn check_counts(author: &App, follower: &App, outsider: &App, root: &Value) {
    update(author, &json!({"note": "empties the cache"}));
    follower.get(&path_of(root));
    let seen = outsider.get(&path_of(root));
    assert_eq!([&seen["account"]["statuses_count"], &seen["replies_count"]], [1, 0], "{seen}");
    assert_eq!(outsider.get(&format!("/api/v1/accounts/{}", author.id))["statuses_count"], 1);
}

#[test]
fn no_route_or_stream_reveals_a_post_outside_its_audience() {
    let names = ["ann", "bob", "follower", "stranger", "pending", "removed", "blocked"];
    with_users(names, |[ann, bob, follower, stranger, pending, removed, blocked], anonymous| {
        for user in [&bob, &follower, &removed, &blocked] {
            act(user, &format!("accounts/{}/follow", ann.id));
        }
        // The streams open while some outsiders still follow.
        let outsiders = [&follower, &stranger, &pending, &removed, &blocked, &anonymous];
        let streams = outsiders.map(|user| {
            let own = if user.token.is_empty() { &[][..] } else { &USER_STREAMS };
            let mut streams: Vec<_> = PUBLIC_STREAMS.iter().chain(own).map(|name| (*name, open(user, name))).collect();
            let names = ["public", "hashtag"].into_iter().chain(own.iter().copied().filter(|name| !name.contains('/')));
            streams.extend(names.map(|name| (name, open_socket(user, &[name]))));
            streams
        });
        let mut controls = [open(&bob, "user"), open(&bob, "direct"), open_socket(&bob, &["public", "direct"])];
        act(&ann, &format!("accounts/{}/remove_from_followers", removed.id));
        act(&ann, &format!("accounts/{}/block", blocked.id));
        update(&ann, &json!({"locked": true}));
        act(&pending, &format!("accounts/{}/follow", ann.id));

        let root = post(&ann, "public", "root #tea", &Value::Null);
        let secrets = ["direct", "private"].map(|visibility| Secret::write(&ann, &bob, visibility, &root));
        let replies = secrets.each_ref().map(|secret| post(&bob, "public", "an open reply", &secret.status));
        for visibility in ["public", "direct"] {
            let all = outsiders.map(|user| format!("@{}", user.name)).join(" ");
            post(&bob, visibility, &format!("{SENTINEL} #tea {all}"), &Value::Null);
        }

        let lists = lists_with_secrets(&ann, &root);
        for list in &lists {
            assert!(bob.get(list).to_string().contains("secret"), "the recipient misses both posts in {list}");
        }
        for lines in &mut controls {
            read_until(lines, "secretdirect");
        }
        assert_eq!(follower.get(&path_of(&secrets[1].status))["visibility"], "private");
        for list in PUBLIC_LISTS {
            secrets.iter().for_each(|secret| secret.assert_absent(&bob.get(list).to_string(), list));
        }
        for (user, mut streams) in outsiders.into_iter().zip(streams) {
            let hidden = if user.name == "follower" { &secrets[..1] } else { &secrets };
            let replies = replies.iter().flat_map(|reply| [path_of(reply), format!("{}/context", path_of(reply))]);
            let paths = lists.iter().cloned().chain(PUBLIC_LISTS.map(String::from)).chain(replies);
            let mut outputs: Vec<_> = paths.map(|path| (user.ask("GET", &path, "").1.to_string(), path)).collect();
            outputs.extend(streams.iter_mut().map(|(name, lines)| (read_until(lines, SENTINEL), (*name).to_owned())));
            for secret in hidden {
                outputs
                    .iter()
                    .for_each(|(output, from)| secret.assert_absent(output, &format!("{} {from}", user.name)));
                secret.assert_unreachable(user);
            }
        }
        for stream in USER_STREAMS {
            assert_eq!(anonymous.ask("GET", &format!("/api/v1/streaming/{stream}"), "").0, 401, "{stream}");
        }
        assert_eq!(blocked.ask("GET", &path_of(&root), "").0, 404, "a blocked user reads no public post either");
        check_counts(&ann, &follower, &stranger, &root);
        check_counts(&ann, &ann, &anonymous, &root);
    });
}

/// The next `conversation` event of a stream.
fn next_conversation(lines: &mut Lines) -> Value {
    read_until(lines, "event: conversation");
    serde_json::from_str(lines.next().unwrap().unwrap().strip_prefix("data: ").unwrap()).unwrap()
}

/// A token that may only write must not get a message back from a write.
fn check_write_only_token(user: &App, own_message: &Value, conversation: &str) {
    let app = json!({"client_name": "bot", "redirect_uris": "urn:x", "scopes": "write"});
    let app = user.call("POST", "/api/v1/apps", "", &app);
    let grant = json!({"grant_type": "password", "client_id": app["client_id"], "client_secret": app["client_secret"],
                       "username": user.name, "password": "correct horse", "scope": "write"});
    let bot = App { token: text(&user.call("POST", "/oauth/token", "", &grant)["access_token"]), ..user.clone() };
    let status = path_of(own_message);
    let marks = ["unbookmark", "favourite", "reblog"].map(|action| ("POST", format!("{status}/{action}")));
    for (method, path) in marks.into_iter().chain([("POST", format!("{conversation}/read")), ("DELETE", status)]) {
        assert_eq!(bot.ask(method, &path, "").0, 403, "{method} {path}");
    }
    act(&bot, &format!("statuses/{}/favourite", text(&bot.post("in public")["id"])));
}

#[test]
fn direct_messages_form_conversations() {
    with_users(["ann", "bob", "carl"], |[ann, bob, carl], anonymous| {
        let list = |user: &App, query: &str| user.get(&format!("/api/v1/conversations{query}"));
        let mut sent = open(&ann, "direct");
        let mut received = open(&bob, "direct");
        let first = post(&ann, "direct", "@bob tea?", &Value::Null);
        assert_eq!(each(&first["mentions"], "acct"), ["bob"]);
        for (lines, user, other, unread) in [(&mut sent, &ann, "bob", false), (&mut received, &bob, "ann", true)] {
            let event = next_conversation(lines);
            assert_eq!((&event["last_status"]["id"], &event["unread"]), (&first["id"], &json!(unread)));
            assert_eq!(each(&event["accounts"], "acct"), [other]);
            assert_eq!(each(&list(user, ""), "id"), [text(&event["id"])]);
        }
        let pair = text(&list(&bob, "")[0]["id"]);
        let path = format!("/api/v1/conversations/{pair}");
        let read = format!("/api/v1/conversations/{pair}/read");
        for (user, status) in [(&carl, 404), (&anonymous, 401)] {
            assert_eq!([user.ask("POST", &read, "").0, user.ask("DELETE", &path, "").0], [status; 2]);
        }
        check_write_only_token(&ann, &first, &path);
        assert_eq!(list(&bob, "")[0]["unread"], true);
        assert_eq!(bob.call("POST", &read, "", &Value::Null)["unread"], false);
        assert_eq!(list(&bob, "")[0]["unread"], false);

        // A reply that names no visibility is not wider than its parent.
        let reply = json!({"status": "@ann yes", "in_reply_to_id": first["id"]});
        let reply = bob.call("POST", "/api/v1/statuses", "", &reply);
        assert_eq!(reply["visibility"], "direct");
        post(&carl, "direct", "@ann @bob cake?", &Value::Null);
        post(&ann, "direct", "a note to myself", &Value::Null);
        let all = list(&ann, "");
        let participants = all.as_array().unwrap().iter().map(|one| each(&one["accounts"], "acct").join(" "));
        assert_eq!(participants.collect::<Vec<_>>(), ["ann", "carl bob", "bob"]);
        let ids = each(&all, "id");
        let last = |at: usize| text(&all[at]["last_status"]["id"]);
        for (query, at) in
            [(format!("max_id={}", last(0)), 1), (format!("min_id={}", last(2)), 1), ("since_id=1".into(), 0)]
        {
            assert_eq!(each(&list(&ann, &format!("?limit=1&{query}")), "id"), ids[at..=at], "{query}");
        }

        ann.call("DELETE", &path, "", &Value::Null);
        assert_eq!(each(&list(&ann, ""), "id"), ids[..2]);
        assert!(each(&list(&bob, ""), "id").contains(&pair), "it is removed for one participant only");
        post(&bob, "direct", "@ann still there?", &reply);
        assert_eq!((&list(&ann, "")[0]["id"], &list(&ann, "")[0]["unread"]), (&json!(pair), &json!(true)));
        ann.call("DELETE", &path_of(&first), "", &Value::Null);
        read_until(&mut received, &format!("event: delete\ndata: {}", text(&first["id"])));
    });
}

/// The fields of a relationship that are true.
fn flags(relationship: &Value) -> Vec<&'static str> {
    ["following", "followed_by", "requested", "requested_by"]
        .into_iter()
        .filter(|key| relationship[key] == true)
        .collect()
}

#[test]
fn a_locked_account_chooses_its_followers() {
    with_users(["ann", "bob", "carl", "dan"], |[ann, bob, carl, dan], anonymous| {
        let earlier = ["public", "private"].map(|visibility| post(&ann, visibility, visibility, &Value::Null));
        assert_eq!(update(&ann, &json!({"locked": true}))["locked"], true);
        assert_eq!(anonymous.get(&format!("/api/v1/accounts/{}", ann.id))["locked"], true);
        let mut notifications = open(&ann, "user/notification");
        for user in [&bob, &carl, &dan] {
            assert_eq!(flags(&act(user, &format!("accounts/{}/follow", ann.id))), ["requested"]);
        }
        read_until(&mut notifications, r#""type":"follow_request""#);
        assert_eq!(each(&ann.get("/api/v1/notifications?types[]=follow_request"), "type"), ["follow_request"; 3]);
        assert_eq!(each(&ann.get("/api/v2/notifications")["notification_groups"], "type"), ["follow_request"; 3]);
        assert_eq!(flags(&ann.get(&format!("/api/v1/accounts/relationships?id[]={}", bob.id))[0]), ["requested_by"]);
        assert!(flags(&act(&dan, &format!("accounts/{}/unfollow", ann.id))).is_empty());
        let mut pending = each(&ann.get("/api/v1/follow_requests"), "acct");
        pending.sort();
        assert_eq!(pending, ["bob", "carl"]);
        let me = ann.get("/api/v1/accounts/verify_credentials");
        assert_eq!([&me["source"]["follow_requests_count"], &me["followers_count"]], [2, 0]);
        assert_eq!(bob.get("/api/v1/follow_requests"), json!([]));
        assert_eq!(anonymous.ask("GET", "/api/v1/follow_requests", "").0, 401);
        assert_eq!(bob.get("/api/v1/timelines/home"), json!([]));

        assert_eq!(flags(&act(&ann, &format!("follow_requests/{}/authorize", bob.id))), ["followed_by"]);
        assert!(flags(&act(&ann, &format!("follow_requests/{}/reject", carl.id))).is_empty());
        for (user, decision) in [(&bob, "reject"), (&carl, "authorize"), (&dan, "authorize")] {
            assert_eq!(ann.ask("POST", &format!("/api/v1/follow_requests/{}/{decision}", user.id), "").0, 404);
        }
        assert_eq!(each(&anonymous.get(&format!("/api/v1/accounts/{}/followers", ann.id)), "acct"), ["bob"]);
        let home = each(&bob.get("/api/v1/timelines/home"), "id");
        assert_eq!(home, [text(&earlier[1]["id"]), text(&earlier[0]["id"])], "home has the earlier posts");
        assert_eq!(carl.get("/api/v1/timelines/home"), json!([]));

        assert!(flags(&act(&ann, &format!("accounts/{}/remove_from_followers", bob.id))).is_empty());
        assert_eq!(bob.get("/api/v1/timelines/home"), json!([]));
        assert_eq!(flags(&act(&bob, &format!("accounts/{}/follow", ann.id))), ["requested"], "the approval is used up");
        update(&ann, &json!({"locked": false}));
        assert_eq!(flags(&bob.get(&format!("/api/v1/accounts/relationships?id[]={}", ann.id))[0]), ["following"]);
    });
}

fn check_default_visibility(ann: &App) {
    for visibility in ["private", "unlisted", "direct", "public"] {
        assert_eq!(update(ann, &json!({"source": {"privacy": visibility}}))["source"]["privacy"], visibility);
        assert_eq!(ann.get("/api/v1/preferences")["posting:default:visibility"], visibility);
        assert_eq!(ann.post(&format!("by default {visibility}"))["visibility"], visibility);
    }
    assert_eq!(ann.ask("PATCH", UPDATE, r#"{"source": {"privacy": "friends"}}"#).0, 422);
    assert_eq!(ann.ask("POST", "/api/v1/statuses", r#"{"status": "x", "visibility": "friends"}"#).0, 422);
}

fn check_permanent_ids(ann: &App, bob: &App) {
    let status = ann.post("permanent");
    let id = text(&status["id"]);
    let slug = slug(&status);
    assert!(slug.parse::<u64>().is_err() && !text(&status["uri"]).contains("@ann"), "{status}");
    assert_eq!(status["url"], format!("http://{}/@ann/{id}", ann.gateways[0]), "clients parse the id out of it");
    assert_eq!(bob.get(&format!("/api/v1/statuses/{slug}"))["id"], id);
    assert_eq!(post(bob, "public", "a reply", &json!({"id": slug}))["in_reply_to_id"], id);
    for link in [text(&status["url"]), text(&status["uri"]), format!("http://{}/@ann/{slug}", ann.gateways[0])] {
        assert_eq!(each(&bob.get(&format!("/api/v2/search?q={link}"))["statuses"], "id"), [id.as_str()], "{link}");
    }
    let found = bob.get(&format!("/api/v2/search?q={}", text(&status["account"]["uri"])));
    assert_eq!(each(&found["accounts"], "id"), [ann.id.as_str()]);
}

#[test]
fn visibilities_follow_mastodons_rules() {
    with_users(["ann", "bob", "carl"], |[ann, bob, carl], anonymous| {
        act(&bob, &format!("accounts/{}/follow", ann.id));
        let [public, unlisted, private, direct] =
            ["public", "unlisted", "private", "direct"].map(|kind| post(&ann, kind, "@bob #tea", &Value::Null));
        for list in ["public", "tag/tea"] {
            assert_eq!(each(&bob.get(&format!("/api/v1/timelines/{list}")), "visibility"), ["public"], "{list}");
        }
        let profile = format!("/api/v1/accounts/{}/statuses", ann.id);
        assert_eq!(each(&anonymous.get(&profile), "visibility"), ["unlisted", "public"]);
        assert_eq!(each(&bob.get("/api/v1/timelines/home"), "visibility"), ["direct", "private", "unlisted", "public"]);
        let mention = post(&ann, "private", "@carl does not follow", &Value::Null);
        assert_eq!(each(&carl.get(&path_of(&mention))["mentions"], "acct"), ["carl"]);

        for (user, status, action) in
            [(&bob, &private, "reblog"), (&ann, &direct, "reblog"), (&bob, &direct, "reblog"), (&ann, &direct, "pin")]
        {
            let (code, error) = user.ask("POST", &format!("{}/{action}", path_of(status)), "");
            assert!([403, 422].contains(&code), "{action}: {code} {error}");
        }
        let boost = ann.call("POST", &format!("{}/reblog", path_of(&private)), "", &json!({"visibility": "private"}));
        assert_eq!((&boost["visibility"], &boost["reblog"]["id"]), (&json!("private"), &private["id"]));

        for (status, edit) in [
            (&private, json!({"status": "wider", "visibility": "public"})),
            (&public, json!({"status": "narrower", "visibility": "private"})),
            (&direct, json!({"status": "@bob and now @carl"})),
        ] {
            assert_eq!(ann.ask("PUT", &path_of(status), &edit.to_string()).0, 422, "{edit}");
        }
        let listed = ann.call("PUT", &path_of(&unlisted), "", &json!({"status": "listed", "visibility": "public"}));
        assert_eq!(listed["visibility"], "unlisted");
        check_default_visibility(&ann);
        check_permanent_ids(&ann, &bob);
    });
}

/// What the release before private posts offered.
fn check_released_features(ann: &App, bob: &App) {
    let mut public = open(bob, "public");
    let mut home = open(bob, "user");
    let _direct = open(bob, "direct");
    assert_eq!(flags(&act(bob, &format!("accounts/{}/follow", ann.id))), ["following"]);
    let saved = update(ann, &json!({"display_name": "Ann", "locked": false, "source": {"privacy": "unlisted"}}));
    assert_eq!([&saved["display_name"], &saved["source"]["privacy"]], ["Ann", "unlisted"]);
    assert_eq!(ann.post("quiet #tea")["visibility"], "unlisted");
    update(ann, &json!({"source": {"privacy": "public"}}));
    let loud = ann.post("loud #tea");
    assert!(!read_until(&mut public, "loud").contains("quiet"));
    assert!(read_until(&mut home, "loud").contains("quiet"));
    assert_eq!(each(&bob.get("/api/v1/timelines/home"), "visibility"), ["public", "unlisted"]);
    for list in ["public", "tag/tea"] {
        assert_eq!(each(&bob.get(&format!("/api/v1/timelines/{list}")), "visibility"), ["public"], "{list}");
    }
    let found = |user: &App| each(&user.get("/api/v2/search?q=%23tea")["statuses"], "visibility").len();
    assert_eq!([found(ann), found(bob)], [2, 1]);
    act(bob, &format!("statuses/{}/reblog", text(&loud["id"])));
    assert_eq!(each(&ann.get("/api/v1/notifications"), "type"), ["reblog", "follow"]);
    assert_eq!(ann.call("PUT", &path_of(&loud), "", &json!({"status": "louder"}))["content"], "<p>louder</p>");
    ann.call("DELETE", &path_of(&loud), "", &Value::Null);
    for list in ["conversations", "follow_requests"] {
        assert_eq!(ann.get(&format!("/api/v1/{list}")), json!([]));
    }
    check_permanent_ids(ann, bob);
}

/// Only the gateway's process is upgraded. `GAGGLE_IT_OLD` names the last release's binary for the others; without it they
/// are this one, limited to that release's version.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: starts ten processes"]
async fn a_new_gateway_works_with_old_processes() {
    let cluster = Cluster::prepare(Ups::One);
    let wire = format!("GAGGLE_WIRE={}", gaggle_base::capability::VERSION_OLDEST);
    let limited = ["env", &wire, binary()].map(String::from).to_vec();
    let old = std::env::var("GAGGLE_IT_OLD").map_or(limited, |old| vec![old]);
    let new = [binary().to_owned()];
    let _nodes = ["M1", "M2", "M3", "M4", "W5", "W6", "W7", "W8", "W9", "W10"].map(|id| {
        Up::node(if id == "M1" { &new } else { &old }, &cluster.topology(), id, cluster.path(&format!("{id}.log")))
    });
    cluster.wait("healthy", |status| status.is_healthy()).await;
    tokio::task::block_in_place(|| {
        let [ann, bob] = ["ann", "bob"].map(|name| App::register(vec![cluster.gateways()[0].clone()], name));
        check_released_features(&ann, &bob);
        let boost = format!("/api/v1/statuses/{}/reblog", text(&bob.post("boosted")["id"]));
        assert_eq!(ann.call("POST", &boost, "", &Value::Null)["reblogged"], true);
        bob.call("POST", &format!("/api/v1/accounts/{}/follow", ann.id), "", &Value::Null);
        let relationship = ann.call("POST", &format!("/api/v1/accounts/{}/block", bob.id), "", &Value::Null);
        assert_eq!([&relationship["blocking"], &relationship["followed_by"]], [true, false]);
    });
}
