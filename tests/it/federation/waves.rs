//! A spam wave from other servers.

use serde_json::json;

use super::peer::{Peer, uri};
use gaggle_testkit::processes::App;

/// Sends a user 200 mentions from 20 accounts on 10 servers. Half are direct messages, and no two are equal.
pub(crate) async fn send_wave(to: &App) {
    let target = uri(to);
    for server in 0..10 {
        let peer = Peer::start(to.gateways[0].clone()).await;
        for name in ["deals", "offers"] {
            peer.actor(name, json!({}));
            for (number, greeting) in ["Hi", "Hey", "Hello", "Psst", "Wow"].repeat(2).into_iter().enumerate() {
                let words = format!(
                    "@{} {greeting}, claim your free tokens before the giveaway ends! https://{name}{server}.example/{number}",
                    to.name
                );
                let mut more = json!({"tag": [{"type": "Mention", "href": target}]});
                more[if number % 2 == 0 { "cc" } else { "to" }] = json!([target]);
                peer.create(name, &words, more);
            }
        }
    }
}
