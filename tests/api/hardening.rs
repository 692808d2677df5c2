//! Attempts to gain access or to lock users out. They use TCP, because several limits apply to connections.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use gaggle_base::convert;
use gaggle_base::id::{Origin, Seq, VersionVector};
use gaggle_base::limits::ACCOUNT_FEEDS_MAX;
use serde_json::{Value, json};
use tokio::time::Instant;
use ureq::Agent;
use ureq::http::{Request, Response};

use crate::site::{OPEN, Site};
use gaggle_testkit::processes::{PATIENCE, Status, cli};

/// The header with which a browser marks requests of the web UI.
const OWN_PAGE: (&str, &str) = ("sec-fetch-site", "same-origin");
const BACK: &str = "https://app.example/back";

/// A client that sends arbitrary requests.
struct Intruder {
    agent: Agent,
    gateway: String,
}

impl Intruder {
    fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &Value) -> Response<String> {
        let request = Request::builder().method(method).uri(format!("http://{}{path}", self.gateway));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let request = request.header("content-type", "application/json").body(body.to_string()).unwrap();
        self.agent.run(request).unwrap().map(|mut body| body.read_to_string().unwrap())
    }

    fn json(&self, path: &str, body: &Value) -> Value {
        serde_json::from_str(self.send("POST", path, &[], body).body()).unwrap()
    }

    /// Authorizes an app with this cookie, and returns the code.
    fn authorize(&self, cookie: &str, app: &Value, scope: &str) -> Option<String> {
        let wanted = json!({"client_id": app["client_id"], "redirect_uri": BACK, "scope": scope});
        let answer = self.send("POST", "/oauth/authorize", &[OWN_PAGE, ("cookie", cookie)], &wanted);
        let target = answer.headers().get("location")?.to_str().unwrap().to_owned();
        Some(target.split_once("code=")?.1.to_owned())
    }
}

fn cookie(answer: &Response<String>) -> Option<String> {
    Some(answer.headers().get("set-cookie")?.to_str().unwrap().split(';').next()?.to_owned())
}

/// A recovered account has no password and no other device.
fn check_app_by_code(intruder: &Intruder, code: &Value) {
    let app =
        intruder.json("/api/v1/apps", &json!({"client_name": "phone", "redirect_uris": [BACK], "scopes": "read"}));
    let login = json!({"client_id": app["client_id"], "redirect_uri": BACK, "username": "cat", "code": code});
    let allowed = intruder.send("POST", "/oauth/authorize", &[OWN_PAGE], &login);
    assert!(allowed.status() == 303 && cookie(&allowed).is_none(), "{}", allowed.body());
}

/// An app knows its authorization code, and can derive all that a gateway derives from it.
fn check_app(intruder: &Intruder, anns: &str) {
    let app =
        intruder.json("/api/v1/apps", &json!({"client_name": "figures", "redirect_uris": [BACK], "scopes": "read"}));
    // The browser may be borrowed.
    let login =
        json!({"client_id": app["client_id"], "redirect_uri": BACK, "username": "ann", "password": "correct horse"});
    let allowed = intruder.send("POST", "/oauth/authorize", &[OWN_PAGE], &login);
    assert_eq!((allowed.status().as_u16(), cookie(&allowed)), (303, None), "only the app gets in");
    let code = intruder.authorize(anns, &app, "read").unwrap();
    let parts = [&code, app["client_id"].as_str().unwrap(), BACK, ""].join("\n");
    let device = blake3::Hash::from(blake3::derive_key("gaggle authorization code", parts.as_bytes())).to_hex();
    for code in [format!("grant {device}"), device.to_string()] {
        let answer = intruder.send("POST", "/login", &[OWN_PAGE], &json!({"username": "ann", "code": code}));
        assert_eq!((answer.status().as_u16(), cookie(&answer)), (400, None), "{}", answer.body());
    }
    let token = intruder.json(
        "/oauth/token",
        &json!({
        "grant_type": "authorization_code", "client_id": app["client_id"], "client_secret": app["client_secret"],
        "redirect_uri": BACK, "code": code}),
    );
    assert_eq!(token["scope"], "read");
    let as_cookie = format!("gaggle={}", token["access_token"].as_str().unwrap());
    assert_eq!(intruder.authorize(&as_cookie, &app, "read write"), None, "it grants itself nothing");
    let mut taken = json!({"username": "ann", "password": "of the app", "link": token["access_token"]});
    intruder.send("POST", "/signup", &[OWN_PAGE], &taken);
    taken.as_object_mut().unwrap().remove("link");
    let answer = intruder.send("POST", "/login", &[OWN_PAGE], &taken);
    assert_eq!((answer.status().as_u16(), cookie(&answer)), (400, None), "it sets no password");
}

/// Logging another user into an app, or opening their link, must not replace the browser's session. That may be its
/// user's only credential.
fn check_others(intruder: &Intruder, anns: &str) {
    let bob = json!({"username": "bob", "password": "correct horse"});
    intruder.send("POST", "/signup", &[OWN_PAGE], &bob);
    let app = intruder.json("/api/v1/apps", &json!({"client_name": "x", "redirect_uris": [BACK], "scopes": "read"}));
    let id = app["client_id"].as_str().unwrap();
    for (force, has_form) in [("", false), ("&force_login=true", true)] {
        let path = format!("/oauth/authorize?response_type=code&client_id={id}&redirect_uri={BACK}{force}");
        let page = intruder.send("GET", &path, &[("cookie", anns)], &Value::Null);
        assert_eq!(page.body().contains("name=\"username\""), has_form, "{}", page.body());
        assert!(page.body().contains("at <b>app.example</b>"), "an app may call itself anything: {}", page.body());
    }
    let mut wanted = json!({"client_id": id, "redirect_uri": BACK, "scope": "read"});
    wanted.as_object_mut().unwrap().extend(bob.as_object().unwrap().clone());
    let answer = intruder.send("POST", "/oauth/authorize", &[OWN_PAGE, ("cookie", anns)], &wanted);
    assert_eq!(cookie(&answer), None);
    let code = answer.headers()["location"].to_str().unwrap().split_once("code=").unwrap().1;
    let token = json!({"grant_type": "authorization_code", "client_id": id, "client_secret": app["client_secret"],
                       "redirect_uri": BACK, "code": code});
    let token = format!("Bearer {}", intruder.json("/oauth/token", &token)["access_token"].as_str().unwrap());
    let me = intruder.send("GET", "/api/v1/accounts/verify_credentials", &[("authorization", &token)], &Value::Null);
    assert!(me.body().contains("\"username\":\"bob\""), "{}", me.body());

    for (name, target) in [("ann", "/"), ("bob", "/?username=bob&code=a+b")] {
        let path = format!("/login?username={name}&code=a+b");
        let answer = intruder.send("GET", &path, &[("cookie", anns)], &Value::Null);
        assert_eq!((answer.headers()["location"].to_str().unwrap(), cookie(&answer)), (target, None));
    }
}

fn check_pages_elsewhere(intruder: &Intruder) {
    let elsewhere = [("origin", "https://evil.example"), ("sec-fetch-site", "cross-site")];
    let login = json!({"username": "ann", "password": "correct horse", "redirect_uri": "urn:x", "client_id": "x"});
    let app = intruder.json("/api/v1/apps", &json!({"client_name": "x", "redirect_uris": [BACK], "scopes": "read"}));
    let grant = json!({"grant_type": "password", "client_id": app["client_id"], "client_secret": app["client_secret"],
                       "username": "ann", "password": "correct horse"});
    for (method, path, body, expected) in [
        ("POST", "/oauth/authorize", &login, 403),
        ("POST", "/api/v1/accounts", &login, 403),
        ("POST", "/oauth/token", &grant, 400),
        // As from Mastodon, so that a web app asks for a login.
        ("GET", "/api/v1/timelines/public", &Value::Null, 401),
        ("GET", "/api/v1/timelines/home", &Value::Null, 401),
    ] {
        for headers in [&elsewhere[..], &[elsewhere[0], OWN_PAGE, ("sec-fetch-mode", "navigate")]] {
            let answer = intruder.send(method, path, headers, body);
            assert_eq!(
                (answer.status().as_u16(), cookie(&answer)),
                (expected, None),
                "{method} {path}: {}",
                answer.body()
            );
        }
    }
    // A browser gets the page at any address, also at those that apps may ask.
    for path in ["/", "/nodeinfo/x"] {
        let page = intruder.send("GET", path, &[("accept", "text/html")], &Value::Null);
        let policy = page.headers().get("content-security-policy").and_then(|policy| policy.to_str().ok());
        assert!(policy.is_some_and(|policy| policy.contains("frame-ancestors 'none'")), "{path} can be framed");
    }
}

/// Opens a WebSocket with additional headers; `None` if the gateway rejects it.
fn open_socket(gateway: &str, headers: &str) -> std::io::Result<Option<TcpStream>> {
    let mut socket = TcpStream::connect(gateway)?;
    let upgrade = "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: AAAA";
    socket.write_all(
        format!("GET /api/v1/streaming HTTP/1.1\r\nhost: {gateway}\r\n{headers}{upgrade}\r\n\r\n").as_bytes(),
    )?;
    let mut status = [0; 12];
    socket.read_exact(&mut status)?;
    Ok((&status == b"HTTP/1.1 101").then_some(socket))
}

/// The gateway does not buffer what an anonymous client sends on a WebSocket.
fn check_socket(intruder: &Intruder) {
    let open = || open_socket(&intruder.gateway, "").unwrap().unwrap();
    let mut socket = open();
    socket.set_write_timeout(Some(Duration::from_secs(1))).unwrap();
    let pings = [&b"\x89\xfd\0\0\0\0"[..], &[0; 125]].concat().repeat(8_000);
    assert!((0..100).any(|_| socket.write_all(&pings).is_err()), "it takes 100 MB of pings whose answers nobody reads");

    let mut socket = open();
    // A frame of 1 MiB begins.
    socket.write_all(b"\x81\xff\0\0\0\0\0\x10\0\0\0\0\0\0").unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
    let end = socket.read_to_end(&mut Vec::new());
    assert!(!end.is_err_and(|error| error.kind() == ErrorKind::WouldBlock), "it waits for the rest");

    let mut socket = open();
    for tag in 0..17 {
        let said = json!({"type": "subscribe", "stream": "hashtag", "tag": format!("t{tag}")}).to_string();
        socket.write_all(&[&[0x81, 0x80 | said.len().to_le_bytes()[0], 0, 0, 0, 0], said.as_bytes()].concat()).unwrap();
    }
    socket.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
    let mut told = BufReader::new(socket).split(b'}').map_while(Result::ok);
    assert!(told.any(|text| String::from_utf8_lossy(&text).contains("up to 16 streams")), "one too many is dropped");
}

/// An app gets exactly the scopes that the user was shown, and no request may break the connection that all users
/// share.
fn check_words(intruder: &Intruder, anns: &str) {
    let app =
        intruder.json("/api/v1/apps", &json!({"client_name": "x", "redirect_uris": [BACK], "scopes": "read write"}));
    assert_eq!(intruder.authorize(anns, &app, "read+write"), None);
    let long =
        json!({"client_id": app["client_id"], "redirect_uri": BACK, "refused": true, "state": "ü".repeat(5_000)});
    assert_eq!(intruder.send("POST", "/oauth/authorize", &[OWN_PAGE], &long).status().as_u16(), 422);
    let people = (10..2_500).map(|id| format!("id[]={id}")).collect::<Vec<_>>().join("&");
    for path in [format!("/api/v1/accounts?{people}"), format!("/api/v2/search?q={}", "x".repeat(30_000))] {
        let begun = Instant::now();
        let status = intruder.send("GET", &path, &[], &Value::Null).status().as_u16();
        assert!(status < 500 && begun.elapsed() < PATIENCE / 6, "{status} after {:?}", begun.elapsed());
    }
}

/// A cursor with unknown hosts must not enter the session token that all of a gateway's users share.
fn check_cursor(intruder: &Intruder) {
    let origin = |incarnation| (Origin { host: "x".parse().unwrap(), incarnation }, Seq(5));
    let cursor: VersionVector = (1..256).map(origin).collect();
    let path = format!("/api/v1/streaming/public?since={}", convert::to_text(&cursor));
    let stream = intruder.agent.get(format!("http://{}{path}", intruder.gateway)).call().unwrap();
    for _ in 0..20 {
        let answer = intruder.send("GET", "/api/v1/timelines/public", &[], &Value::Null);
        assert_eq!(answer.status().as_u16(), 200, "{}", answer.body());
    }
    drop(stream);
}

/// One HTTP/2 connection could hold hundreds of requests with endless bodies.
fn check_versions(intruder: &Intruder) {
    let mut stream = TcpStream::connect(&intruder.gateway).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    // The connection preface, and a POST of / without its body (RFC 9113 and 7541).
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").unwrap();
    stream.write_all(b"\0\0\x06\x01\x04\0\0\0\x01\x83\x84\x86\x41\x01x").unwrap();
    // The gateway resets the stream (frame type 3).
    let mut answer = Vec::new();
    while !answer.windows(6).any(|frame| frame[0] == 3 && frame[2..] == [0, 0, 0, 1]) {
        let mut bytes = [0; 64];
        let length = stream.read(&mut bytes).unwrap();
        assert!(length > 0, "{answer:?}");
        answer.extend_from_slice(&bytes[..length]);
    }
}

/// The session on a stolen phone must not suffice to take the account over or to delete it.
fn check_password(intruder: &Intruder, anns: &str) {
    let headers = [OWN_PAGE, ("cookie", anns)];
    let change = |password| json!({"current_password": "correct horse", "password": password});
    let stolen = json!({"password": "stolen horse"});
    let right = change("better horse");
    let late = change("late horse");
    for (method, path, body, expected) in [
        ("POST", "/api/gaggle/password", &stolen, 422),
        ("DELETE", "/api/gaggle/account", &stolen, 422),
        ("POST", "/api/gaggle/password", &right, 200),
        // The web UI retries if a response was lost.
        ("POST", "/api/gaggle/password", &right, 200),
        ("POST", "/api/gaggle/password", &late, 422),
    ] {
        let key = blake3::hash(format!("{path} {body}").as_bytes()).to_hex();
        let answer = intruder.send(method, path, &[&headers[..], &[("idempotency-key", &key)]].concat(), body);
        assert_eq!(answer.status().as_u16(), expected, "{method} {path}: {}", answer.body());
        assert_eq!(
            answer.body().contains("`gaggle password`"),
            expected == 422,
            "it says what helps: {}",
            answer.body()
        );
    }
    // That session may not guess again, but the owner's other sessions may.
    let set = |anns: &str, body| {
        let headers = [OWN_PAGE, ("cookie", anns)];
        intruder.send("POST", "/api/gaggle/password", &headers, body).status().as_u16()
    };
    let last = (0..20).map(|_| set(anns, &stolen)).find(|status| *status != 422);
    assert_eq!(last, Some(429));
    let login = json!({"username": "ann", "password": "better horse"});
    let owners = cookie(&intruder.send("POST", "/login", &[OWN_PAGE], &login)).unwrap();
    assert_eq!(set(&owners, &json!({"current_password": "better horse", "password": "best horse"})), 200);
}

/// A link logs one browser in, however often that submits it.
fn check_link(intruder: &Intruder, link: &str) {
    let path = link.split_once(&intruder.gateway).unwrap().1;
    let form = |page: &Response<String>| -> Value {
        let fields = page.body().split("name=\"").skip(1).filter_map(|field| field.split_once("\" value=\""));
        fields.map(|(name, rest)| (name, rest.split_once('"').unwrap().0)).collect()
    };
    let [first, other] = [(); 2].map(|()| form(&intruder.send("GET", path, &[], &Value::Null)));
    let click = |form: &Value| cookie(&intruder.send("POST", "/login", &[OWN_PAGE], form));
    let entered = click(&first);
    assert!(entered.is_some(), "{first}");
    let of_page = json!({"username": first["username"], "code": first["code"], "token": first["link"]});
    assert_eq!([click(&first), click(&of_page), click(&other)], [entered.clone(), entered, None]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_client_gets_more_access_than_it_was_granted() {
    let cluster = Site::start();
    let gateway = cluster.gateways()[0].clone();
    let agent = Agent::config_builder().http_status_as_error(false).max_redirects(0).timeout_global(Some(PATIENCE));
    let intruder = Intruder { agent: agent.build().into(), gateway };
    let ann = json!({"username": "ann", "password": "correct horse"});
    let ann = tokio::task::block_in_place(|| cookie(&intruder.send("POST", "/signup", &[OWN_PAGE], &ann)).unwrap());
    let cat = json!({"username": "cat", "password": "correct horse"});
    tokio::task::block_in_place(|| intruder.send("POST", "/signup", &[OWN_PAGE], &cat));
    let first = cluster.invite_back("cat").await;
    tokio::task::block_in_place(|| check_app_by_code(&intruder, &first["code"]));
    let invite = cluster.invite_back("cat").await;
    tokio::task::block_in_place(|| {
        check_link(&intruder, invite["url"].as_str().unwrap());
        check_app(&intruder, &ann);
        check_words(&intruder, &ann);
        check_versions(&intruder);
        check_others(&intruder, &ann);
        check_pages_elsewhere(&intruder);
        check_socket(&intruder);
        check_cursor(&intruder);
        check_password(&intruder, &ann);
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_an_account_finishes_after_the_browser_disconnects() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "bob", "--json"]).await.json();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cli::run(&mut cluster.command(&["post", "-", "--ack", "all"]), &"a post\n".repeat(900)).await;
    let login = json!({"username": "ann", "code": cluster.gaggle(&["device", "add", "--json"]).await.json()["code"]});
    cluster.wait("converged", Status::is_converged).await;
    let intruder = Intruder { agent: Agent::new_with_defaults(), gateway: cluster.gateways()[0].clone() };
    let ann = tokio::task::block_in_place(|| cookie(&intruder.send("POST", "/login", &[OWN_PAGE], &login)).unwrap());
    let mut browser = Some(TcpStream::connect(&intruder.gateway).unwrap());
    let headers = format!("host: {}\r\ncookie: {ann}\r\nsec-fetch-site: same-origin", intruder.gateway);
    write!(browser.as_ref().unwrap(), "DELETE /api/gaggle/account HTTP/1.1\r\n{headers}\r\n\r\n").unwrap();
    let deadline = Instant::now() + PATIENCE;
    loop {
        let profile = cluster.gaggle(&["profile", "ann", "--json", "--as", "bob"]).await;
        if profile.status == Some(3) {
            return;
        }
        browser.take_if(|_| profile.json()["posts"] != 900);
        assert!(Instant::now() < deadline, "{profile:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn websockets_without_a_stream_are_counted_too() {
    let cluster = Site::start();
    let gateway = &cluster.gateways()[0];
    let mut sockets: Vec<_> = (0..200).map_while(|_| open_socket(gateway, "").unwrap()).collect();
    assert_eq!(sockets.len(), ACCOUNT_FEEDS_MAX);
    sockets.pop();
    let deadline = Instant::now() + PATIENCE;
    while open_socket(gateway, "").unwrap().is_none() {
        assert!(Instant::now() < deadline, "one that was closed keeps its place");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bodies_that_never_end_count_for_their_address() {
    let cluster = Site::start();
    let gateway = &cluster.gateways()[0];
    let begin = |_| {
        let mut socket = TcpStream::connect(gateway).unwrap();
        write!(socket, "POST /api/v1/apps HTTP/1.1\r\nhost: {gateway}\r\ncontent-length: 9\r\n\r\n").unwrap();
        socket.set_nonblocking(true).unwrap();
        socket
    };
    let sockets: Vec<TcpStream> = (0..250).map(begin).collect();
    let is_refused = |socket: &TcpStream| {
        let mut status = [0; 12];
        socket.peek(&mut status).is_ok() && &status == b"HTTP/1.1 429"
    };
    let deadline = Instant::now() + PATIENCE;
    while !sockets.iter().any(is_refused) {
        assert!(Instant::now() < deadline, "all are waited for");
    }
}

/// With another key, a host that lacks the first attempt would create a second account.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_up_that_is_retried_at_another_gateway_creates_one_account() {
    let cluster = Site::replicated(OPEN);
    let invite = cluster.gaggle(&["invite", "--json"]).await.json();
    let sign_up = |gateway: &str, attempt: &str| {
        let agent = Agent::config_builder().http_status_as_error(false).build().into();
        let ann = json!({"username": "ann", "password": "correct horse", "invite_code": invite["invite"], "attempt": attempt});
        cookie(&Intruder { agent, gateway: gateway.to_owned() }.send("POST", "/signup", &[OWN_PAGE], &ann))
    };
    let [first, second, _] = cluster.gateways();
    let ann = sign_up(&first, "one").unwrap();
    assert_eq!([sign_up(&second, "one"), sign_up(&first, "another")], [Some(ann.clone()), None]);

    // If such a token could log in, its holder could set the password by signing up.
    let brought = format!("{}x", ann.strip_prefix("gaggle=").unwrap());
    let login = json!({"username": "ann", "password": "correct horse", "token": brought});
    let intruder = Intruder { agent: Agent::new_with_defaults(), gateway: first };
    assert!(!cookie(&intruder.send("POST", "/login", &[OWN_PAGE], &login)).unwrap().ends_with(&brought));
}

/// They count against the limits of the token's owner.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sockets_and_streams_end_with_their_token() {
    let cluster = Site::start();
    let intruder = Intruder { agent: Agent::new_with_defaults(), gateway: cluster.gateways()[0].clone() };
    let ann = json!({"username": "ann", "password": "correct horse"});
    intruder.send("POST", "/signup", &[OWN_PAGE], &ann);
    // Not the account's first key, which belongs to no user once it is revoked.
    let ann = cookie(&intruder.send("POST", "/login", &[OWN_PAGE], &ann)).unwrap();
    let headers = format!("cookie: {ann}\r\norigin: http://{}\r\nsec-fetch-site: same-origin\r\n", intruder.gateway);
    let mut socket = open_socket(&intruder.gateway, &headers).unwrap().unwrap();
    // Anonymous clients may read this stream.
    let events =
        intruder.agent.get(format!("http://{}/api/v1/streaming/public", intruder.gateway)).header("cookie", &ann);
    let mut events =
        events.header(OWN_PAGE.0, OWN_PAGE.1).config().timeout_global(Some(PATIENCE)).build().call().unwrap();
    let devices = intruder.send("GET", "/api/gaggle/access", &[OWN_PAGE, ("cookie", &ann)], &Value::Null);
    let devices: Value = serde_json::from_str(devices.body()).unwrap();
    let own = devices["devices"].as_array().unwrap().iter().find(|device| device["this"] == true).unwrap();
    let path = format!("/api/gaggle/access/{}", own["id"].as_str().unwrap());
    assert_eq!(intruder.send("DELETE", &path, &[OWN_PAGE, ("cookie", &ann)], &Value::Null).status(), 200);
    events.body_mut().read_to_string().expect("their end");
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let deadline = Instant::now() + PATIENCE;
    // Each ping gets its pong.
    while socket.read(&mut [0; 1_024]).is_ok_and(|count| count > 0) && socket.write_all(b"\x8a\x80\0\0\0\0").is_ok() {
        assert!(Instant::now() < deadline, "it stays open");
    }
}
