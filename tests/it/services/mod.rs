//! Outside services that fail, age or sit behind a pool.

mod ageing;
mod alarms;
mod pool;

use serde_json::json;

use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::single::Single;

const OPEN: &str = "[people]\nregistration = \"open\"\n";

/// Registers an account that is sent a confirmation at `NAME@example.org`.
fn sign_up_with_address(site: &Single, name: &str) {
    Browser::at(&site.gateway()).sign_up(name, json!({"email": format!("{name}@example.org")})).ok();
}

/// Waits until the site has its key for push messages.
fn wait_for_push_key(user: &App) {
    crate::federation::until(true, || user.get("/api/v2/instance")["configuration"]["vapid"]["public_key"] != "");
}
