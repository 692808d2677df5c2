//! A site between two mock servers that behave as Mastodon does.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::admin::admin;
use super::peer::{Peer, uri, with};
use super::{site, user};
use gaggle_testkit::processes::App;

/// Ann and Dot are here, and Ann is the admin. Cy follows her.
pub(super) struct Neighbours {
    pub(super) ann: App,
    pub(super) dot: App,
    /// The server of Bob.
    pub(super) near: Peer,
    /// The server of Cy.
    pub(super) far: Peer,
}

impl Neighbours {
    /// Runs checks on one site, whose key takes seconds to generate.
    pub(super) async fn run(checks: &[fn(&Self)]) {
        let here = site("").await;
        let near = Peer::start(here.gateway()).await;
        let far = Peer::start(here.gateway()).await;
        block_in_place(|| {
            let all = Self::introduce(admin(&here, "ann"), user(&here, "dot"), near, far);
            for check in checks {
                check(&all);
                all.reached_far();
            }
        });
    }

    pub(super) fn introduce(ann: App, dot: App, near: Peer, far: Peer) -> Self {
        for (peer, name) in [(&near, "bob"), (&far, "cy")] {
            peer.actor(name, json!({}));
        }
        far.act("cy", "Follow", &uri(&ann));
        far.take("Accept");
        Self { ann, dot, near, far }
    }

    /// The types of all that Cy's server has got, once a pin has marked the end of the site's own activities.
    pub(super) fn reached_far(&self) -> Vec<String> {
        let last = self.ann.call("POST", "/api/v1/statuses", "", &json!({"status": "last"}));
        self.ann.call("POST", &super::peer::path(&last, "/pin"), "", &json!({}));
        super::until(true, || self.far.received().contains(&"Add".to_owned()));
        let received = self.far.received();
        self.ann.call("POST", &super::peer::path(&last, "/unpin"), "", &json!({}));
        self.far.take("Remove");
        received[..received.len() - 2].to_vec()
    }

    /// Delivers an activity of Bob's server with an embedded signature.
    pub(super) fn signed(&self, name: &str, kind: &str, object: &Value) -> Value {
        let signature = json!({"type": "RsaSignature2017", "signatureValue": "c2lnbmVk"});
        self.near.deliver(name, json!({"type": kind, "object": object, "signature": signature}))
    }
}

/// A post with another text, edited in this minute of a past hour.
pub(super) fn edited(note: &Value, minute: u32, words: &str) -> Value {
    with(
        note.clone(),
        json!({"content": format!("<p>{words}</p>"), "updated": format!("2026-01-01T00:{minute:02}:00Z")}),
    )
}
