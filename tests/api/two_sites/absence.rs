//! While one of three hosts is away, users and other servers see what they would with all hosts up.

use serde_json::{Value, json};

use super::cut_off::{ANN, BEN, BOB};
use super::other_programs::{HOUR, REPLAY_MS, activity, create, cut_off, deliver, heal, shown, start, waiting};
use super::users::{Community, User};
use super::world::World;
use gaggle_base::limits;
use gaggle_client::v2::PostId;
use gaggle_federation::PUBLIC;
use gaggle_testkit::processes::app::text;

pub(super) fn run(world: &mut World) -> Vec<String> {
    let mut community = Community::register(world);
    community.introduce(world);
    community.users[ANN].relate(world, "follow", &community.users[BOB]).unwrap();
    world.pass(REPLAY_MS);
    world.network.drops_deliveries = true;
    for case in [unwanted, wanted, flood, overdue] {
        cut_off(world);
        case(world, &mut community);
        assert_eq!(waiting(world), 0);
    }
    Vec::new()
}

fn come_back(world: &mut World) {
    heal(world);
    world.pass(REPLAY_MS);
}

/// The URI of a post by a user of the first site that no host has.
fn expired_post(author: &User) -> Value {
    format!("{}/{}", author.uri, PostId { author: author.ids[0], request: "expired".parse().unwrap() }.slug()).into()
}

/// The URIs in one of a user's timelines at the first host.
fn timeline(world: &mut World, user: &User, name: &str) -> Vec<Value> {
    world.pinned = Some(0);
    let page = user.call(world, "", &format!("GET v1/timelines/{name}"), &Value::Null).unwrap();
    page.as_array().unwrap().iter().map(|status| status["uri"].clone()).collect()
}

/// Nobody follows Ben.
fn unwanted(world: &mut World, community: &mut Community) {
    let unknown = community.publish(world, BEN, "public", None).unwrap()["uri"].clone();
    let [ann, bob, ben] = [ANN, BOB, BEN].map(|user| &community.users[user]);
    let mut boost = activity("Announce", ben, &unknown);
    let delete = activity("Delete", ben, &unknown);
    let fetches = world.network.fetches;
    boost["to"] = PUBLIC.into();
    let post = create(ben, json!({"content": "buy now", "to": [PUBLIC]}));
    for (signer, activity) in [
        (ben, &post),
        (ben, &boost),
        (ben, &activity("Undo", ben, &boost)),
        (bob, &delete),
        (bob, &activity("Announce", bob, &delete)),
    ] {
        let sent = world.trace.now_ms;
        assert_eq!(deliver(world, signer, activity), 202);
        assert!(world.trace.now_ms < sent + 1_000, "{activity} has waited");
    }
    world.pass(REPLAY_MS);
    assert_eq!((waiting(world), timeline(world, ann, "public")), (5, Vec::new()));
    come_back(world);
    assert_eq!((world.network.fetches, timeline(world, ann, "public")), (fetches, Vec::new()));
}

/// Ann follows Bob, and only the absent host knows Zoe.
fn wanted(world: &mut World, Community { users, .. }: &mut Community) {
    let ann = &users[ANN];
    let bob = &users[BOB];
    let zoe = User::register(world, 0, "zoe");
    let quote = create(bob, json!({"content": "look", "quote": expired_post(ann), "to": [PUBLIC]}));
    let dates = ["2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z"];
    let mut edit = create(bob, json!({"content": "old", "published": dates[0], "updated": dates[1], "to": [PUBLIC]}));
    edit["type"] = "Update".into();
    for activity in [&quote, &edit] {
        assert_eq!(deliver(world, bob, activity), 202);
    }
    assert_eq!(timeline(world, ann, "home"), [&quote, &edit].map(|one| one["object"]["id"].clone()));
    let message = create(bob, json!({"content": "hello, both", "to": [ann.uri, zoe.uri]}));
    assert_eq!(deliver(world, bob, &message), 202);
    let last_message = |world: &mut World, user: &User| {
        user.call(world, "", "GET v1/conversations", &Value::Null).unwrap()[0]["last_status"]["uri"].clone()
    };
    assert_eq!(last_message(world, ann), message["object"]["id"]);
    come_back(world);
    assert_eq!(last_message(world, &zoe), message["object"]["id"]);
}

/// Bob sends more than his share, and Ben's like of the absent host's post still counts a month later.
fn flood(world: &mut World, community: &mut Community) {
    let status = community.publish(world, ANN, "public", None).unwrap();
    let [ann, bob, ben] = [ANN, BOB, BEN].map(|user| &community.users[user]);
    let likes = Vec::from_iter((0..26).map(|number| {
        let mut like = activity("Like", bob, &expired_post(ann));
        like["content"] = format!("{number:02}").repeat(200_000).into();
        start(world, bob, &like)
    }));
    assert!(likes.into_iter().all(|like| world.wait(like).status() == 202));
    assert_eq!(deliver(world, ben, &activity("Like", ben, &status["uri"])), 202);
    assert!(waiting(world) * limits::DEFERRED_PART_BYTES <= limits::DEFERRED_ACCOUNT_BYTES_MAX);
    world.skip(limits::DEFERRED_WAIT.saturating_sub(HOUR));
    come_back(world);
    let status = ann.call(world, "", &format!("GET v1/statuses/{}", text(&status["id"])), &Value::Null).unwrap();
    assert_eq!(status["favourites_count"], 1);
}

fn overdue(world: &mut World, community: &mut Community) {
    let status = community.publish(world, ANN, "public", None).unwrap();
    let reply = create(&community.users[BEN], json!({"content": "late", "inReplyTo": status["uri"], "to": [PUBLIC]}));
    assert_eq!((deliver(world, &community.users[BEN], &reply), waiting(world)), (202, 1));
    world.skip(limits::DEFERRED_WAIT + HOUR);
    come_back(world);
    assert_eq!(shown(world, &reply["object"]["id"]), None);
}
