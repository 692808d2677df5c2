//! The users of a site that federates on loopback.

use std::fmt::Debug;
use std::thread::sleep;

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::processes::app::text;
use crate::processes::{App, LOOK, PATIENCE};

/// The tables that let a site federate on loopback. Further keys continue `[federation]`.
pub const FEDERATING: &str =
    "[outbound]\nallow_private = true\nlink_previews = true\n[federation]\nenabled = true\nallow_http = true\n";

/// Registers a user, and waits until the site has generated its key, which takes long on a busy machine.
pub fn user_at(gateway: String, name: &str) -> App {
    let user = App::register(vec![gateway], name);
    until(200, || fetch_status(&user, &json!(format!("http://{}/actor", user.gateways[0]))));
    user
}

/// Waits until `look` returns what is expected.
#[track_caller]
pub fn until<T: PartialEq<E> + Debug, E: Debug>(expected: E, look: impl Fn() -> T) {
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

pub fn send(user: &App, path: &str, body: Value) -> Value {
    user.call("POST", &format!("/api/v1/{path}"), "", &body)
}

/// What a search finds of a kind for a handle or a URL.
pub fn resolve(user: &App, kind: &str, query: &str) -> Option<Value> {
    let query: String = form_urlencoded::byte_serialize(query.as_bytes()).collect();
    user.get(&format!("/api/v2/search?resolve=true&q={query}"))[kind].as_array().unwrap().first().cloned()
}

/// The id that `user`'s site has for the account with a handle.
pub fn id_of(user: &App, handle: &str) -> String {
    text(&resolve(user, "accounts", &format!("@{handle}")).unwrap()["id"])
}

/// The status of an unsigned request for an ActivityPub document.
pub fn fetch_status(user: &App, uri: &Value) -> u16 {
    user.agent.get(text(uri)).header("accept", "application/activity+json").call().unwrap().status().as_u16()
}
