//! E-mail, alerts and moderation with real processes.

mod accounts;
mod alerts;
mod full_disk;
mod mail;
mod outcomes;
mod sanctions;
mod team;
mod unsent;

use serde_json::json;

use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::eventually;

/// Starts one process. `more` continues its topology file.
pub(crate) async fn start(more: &str) -> Single {
    let mut single = Single::prepare();
    std::fs::write(single.path("topology.toml"), single.topology() + more).unwrap();
    single.start().await;
    // An invite with several uses needs the newest cluster version.
    let invite = eventually("the cluster version", async || {
        let ended = single.gaggle(&["invite", "--uses", "2", "--json"], b"").await;
        if ended.status == Some(0) { Ok(text(&ended.json()["invite"])) } else { Err(ended) }
    })
    .await;
    single.gaggle(&["invite", "--undo", &invite, "--json"], b"").await.json();
    single
}

/// Registers `ann` as an admin.
async fn admin(single: &Single) -> Browser {
    let invite = single.gaggle(&["invite", "--json"], b"").await.json();
    let mut ann = Browser::at(&single.gateway());
    ann.sign_up("ann", json!({"invite_code": invite["invite"]})).ok();
    single.gaggle(&["admin", "grant", "ann", "--json"], b"").await.json();
    ann
}
