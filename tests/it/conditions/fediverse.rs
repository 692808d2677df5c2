//! The background traffic of another server. Most of it concerns nobody here, and all of it must get 202.

use std::thread;

use serde_json::{Value, json};

use crate::federation::peer::{Peer, uri};
use crate::federation::{list, texts, until};
use gaggle_client::v2::PostId;
use gaggle_client::v2::federation_model::account_uri;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::NAME;

/// The activities of [`Fediverse::send`] that only an absent host could want.
pub(super) const UNWANTED: u64 = 4;

pub(super) struct Fediverse {
    peer: Peer,
    token: String,
    /// The URIs of a local account, and of a post by it that no host has.
    account: Value,
    expired: Value,
}

impl Fediverse {
    pub(super) async fn prepare(gateway: &str) -> Self {
        let mut peer = Peer::start(gateway.to_owned()).await;
        let user = App::register(vec![gateway.to_owned()], "kim");
        NAME.clone_into(&mut peer.site_name);
        until(200, || user.ask("GET", "/actor", "").0);
        let author = text(&uri(&user)).rsplit('~').next().unwrap().parse().unwrap();
        let account = json!(account_uri(&format!("https://{NAME}"), author));
        let post = PostId { author, request: "expired".parse().unwrap() };
        peer.act("pat", "Update", &peer.actor("pat", json!({})));
        Self { peer, token: user.token, expired: format!("{}/{}", text(&account), post.slug()).into(), account }
    }

    pub(super) fn send(&self) {
        let peer = &self.peer;
        let unknown = json!(self.peer.url("sam/1"));
        let mention = json!({"quote": self.expired, "tag": [{"type": "Mention", "href": self.account}]});
        thread::scope(|scope| {
            scope.spawn(|| peer.create("pat", "wanted", mention));
            scope.spawn(|| peer.create("pat", "unsolicited", json!({})));
            scope.spawn(|| peer.act("pat", "Like", &self.expired));
            scope.spawn(|| peer.act("pat", "Announce", &unknown));
            scope.spawn(|| peer.deliver("pat", json!({"type": "Delete", "actor": peer.url("sam"), "object": unknown})));
        });
    }

    pub(super) fn check(&self, gateway: &str) {
        let user = App::at(vec![gateway.to_owned()], &self.token);
        until(["wanted"], || texts(&list(&user, "timelines/public?remote=true")));
    }
}
