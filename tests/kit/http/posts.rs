//! Users and their posts.

use std::thread;

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::processes::app::text;
use crate::processes::{App, LOOK, PATIENCE};

pub const STATUSES: &str = "/api/v1/statuses";

/// Waits until `look` finds something.
pub fn eventually<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited in vain for {what}");
        thread::sleep(LOOK);
    }
}

/// Registers users at one gateway, and waits until the cluster version allows polls.
pub fn users<const N: usize>(gateway: &str, names: [&str; N]) -> [App; N] {
    let users = names.map(|name| App::register(vec![gateway.to_owned()], name));
    let probe = json!({"status": "probe", "visibility": "direct", "poll": {"options": ["a", "b"], "expires_in": 600}});
    let accepted = || Some(users[0].ask("POST", STATUSES, &probe.to_string())).filter(|(status, _)| *status == 200);
    users[0].call("DELETE", &path(&eventually("cluster version 7", accepted).1, ""), "", &Value::Null);
    users
}

pub fn path(status: &Value, rest: &str) -> String {
    format!("{STATUSES}/{}{rest}", text(&status["id"]))
}

pub fn post(user: &App, body: &Value) -> Value {
    user.call("POST", STATUSES, "", body)
}
