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
mod late_messages;
mod media;
mod moves;
mod neighbours;
mod outages;
mod outsiders;
mod recovery;
mod sending;
mod severed;
mod takeover;
pub(crate) mod waves;

use serde_json::{Value, json};

pub(crate) use gaggle_testkit::http::federation::{FEDERATING, fetch_status, send, until, user_at};
use gaggle_testkit::http::federation::{id_of, resolve};
pub(crate) use gaggle_testkit::http::peer;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;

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

/// The handle of a user whose site has the address of its first gateway.
pub(crate) fn handle(user: &App) -> String {
    format!("{}@{}", user.name, user.gateways[0])
}

pub(crate) fn list(user: &App, path: &str) -> Vec<Value> {
    user.get(&format!("/api/v1/{path}")).as_array().unwrap().clone()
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
