//! Golden bytes of what version 14 adds to the inbox.

use super::{check, sample};
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::delivery::DeferredPart;
use gaggle_protocol::model::federation::{FederationQuery, Received, RemoteAccount, SanctionState};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::remote::{Body, RemoteContent, RemotePost};

#[test]
fn the_inbox_in_version_14_has_its_golden_bytes() {
    let user = UserId([7; 16]);
    let off = SanctionState::Off;
    let uri = "u".into();
    let handle = "h".into();
    let account = RemoteAccount {
        user,
        uri,
        handle,
        suspension: off,
        silence: off,
        suspended_at_origin: Some(true),
        unconfirmed: None,
        by_server: None,
    };
    let post = RemotePost { key: user, updated: None, body: Body::default(), missing_parent: Some(user), update: None };
    let id = PostId { author: user, request: "p".parse().unwrap() };
    let samples = vec![
        sample("Received.Missing", Value::of(&Received::Missing("u".into()))),
        sample("Query.RemoteAccount", Value::of(&FederationQuery::RemoteAccount(user))),
        sample("Query.MissingPosts", Value::of(&FederationQuery::MissingPosts(Wall(4), Wall(5)))),
        sample("RemotePost", Value::of(&post)),
        sample("RemoteContent", Value::of(&RemoteContent { parent: Some("u".into()), ..RemoteContent::default() })),
        sample("RemoteAccount", Value::of(&account)),
        sample("RemotePost.update", Value::of(&RemotePost { missing_parent: None, update: Some(user), ..post })),
        sample("Query.KnowsPost", Value::of(&FederationQuery::KnowsPost(user, id))),
        sample(
            "Deferred",
            (Collection::Deferred, Value::of(&DeferredPart { activity: user, index: 1, bytes: vec![2] })),
        ),
    ];
    check("wire-14-inbox.txt", samples);
}
