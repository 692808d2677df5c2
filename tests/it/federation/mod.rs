//! Federation between sites on loopback.

pub(crate) mod admin;
mod audiences;
mod auto_delete;
mod caches;
mod command_line;
mod consent;
mod content;
mod conversations;
mod drill;
mod everyday;
pub(crate) mod followers;
mod forwarding;
mod identity;
mod media;
mod moves;
mod neighbours;
mod outages;
mod outsiders;
pub(crate) mod peer;
mod recovery;
mod sending;
mod severed;
mod takeover;
pub(crate) mod waves;

use std::fmt::Debug;
use std::thread::sleep;

use serde_json::{Value, json};
use tokio::time::Instant;

use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::{App, LOOK, PATIENCE};

/// The tables that let a site federate on loopback. Further keys continue `[federation]`.
pub(crate) const FEDERATING: &str =
    "[outbound]\nallow_private = true\nlink_previews = true\n[federation]\nenabled = true\nallow_http = true\n";

/// Starts a site of one process, with `more` after [`FEDERATING`] in its topology.
pub(crate) async fn site(more: &str) -> Single {
    let mut site = Single::prepare();
    std::fs::write(site.path("topology.toml"), site.topology() + FEDERATING + more).unwrap();
    site.start().await;
    site
}

pub(crate) fn user(site: &Single, name: &str) -> App {
    user_at(site.gateway(), name)
}

/// Registers a user, and waits until the site has generated its key, which takes long on a busy machine.
pub(crate) fn user_at(gateway: String, name: &str) -> App {
    let user = App::register(vec![gateway], name);
    until(200, || fetch_status(&user, &json!(format!("http://{}/actor", user.gateways[0]))));
    user
}

/// The handle of a user whose site has the address of its first gateway.
pub(crate) fn handle(user: &App) -> String {
    format!("{}@{}", user.name, user.gateways[0])
}

/// Waits until `look` returns what is expected.
#[track_caller]
pub(crate) fn until<T: PartialEq<E> + Debug, E: Debug>(expected: E, look: impl Fn() -> T) {
    let deadline = Instant::now() + 2 * PATIENCE;
    loop {
        let found = look();
        if found == expected {
            return;
        }
        assert!(Instant::now() < deadline, "waited for {expected:?}, but found {found:?}");
        sleep(2 * LOOK);
    }
}

pub(crate) fn send(user: &App, path: &str, body: Value) -> Value {
    user.call("POST", &format!("/api/v1/{path}"), "", &body)
}

pub(crate) fn list(user: &App, path: &str) -> Vec<Value> {
    user.get(&format!("/api/v1/{path}")).as_array().unwrap().clone()
}

/// What a search finds of a kind for a handle or a URL.
fn resolve(user: &App, kind: &str, query: &str) -> Option<Value> {
    let query: String = form_urlencoded::byte_serialize(query.as_bytes()).collect();
    user.get(&format!("/api/v2/search?resolve=true&q={query}"))[kind].as_array().unwrap().first().cloned()
}

/// The id that `user`'s site has for the account with a handle.
fn id_of(user: &App, handle: &str) -> String {
    text(&resolve(user, "accounts", &format!("@{handle}")).unwrap()["id"])
}

fn relationship(user: &App, id: &str) -> Value {
    list(user, &format!("accounts/relationships?id[]={id}")).remove(0)
}

/// Follows a remote account, waits for its acceptance, and returns its id.
pub(crate) fn follow(user: &App, handle: &str) -> String {
    let id = id_of(user, handle);
    send(user, &format!("accounts/{id}/follow"), json!({}));
    until(true, || relationship(user, &id)["following"].clone());
    id
}

/// The texts of a list of statuses without their markup, the oldest first.
pub(crate) fn texts(statuses: &[Value]) -> Vec<String> {
    let plain = |status: &Value| {
        text(&status["content"]).split('<').filter_map(|part| part.split_once('>')).map(|(_, text)| text).collect()
    };
    statuses.iter().rev().map(plain).collect()
}

pub(crate) fn home(user: &App) -> Vec<String> {
    texts(&list(user, "timelines/home?limit=40"))
}

/// The kind and the sender's name of each notification, the oldest first.
pub(crate) fn notifications(user: &App) -> Vec<String> {
    let line = |one: &Value| format!("{} {}", text(&one["type"]), text(&one["account"]["username"]));
    list(user, "notifications").iter().rev().map(line).collect()
}

/// The status of an unsigned request for an ActivityPub document.
pub(crate) fn fetch_status(user: &App, uri: &Value) -> u16 {
    user.agent.get(text(uri)).header("accept", "application/activity+json").call().unwrap().status().as_u16()
}
