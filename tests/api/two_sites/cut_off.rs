//! Ann uses a host that is cut off from two others, while Bob's server reaches only those two.
//!
//! The random runs seldom have a partition for long enough that one side responds to what the other has published.

use serde_json::{Value, json};

use super::checks;
use super::options::Options;
use super::users::Community;
use super::world::World;

pub(super) const ANN: usize = 0;
pub(super) const BOB: usize = 1;
pub(super) const BEN: usize = 3;
pub(super) const CUT_OFF: usize = 2;
/// Long enough to notice a partition, and for a delivery.
pub(super) const PAUSE_MS: usize = 4_000;

pub(super) fn options() -> Options {
    Options { hosts: [3, 1], faults: Vec::new(), ..Options::of(0) }
}

/// Returns the problems that remain.
pub(super) fn run(world: &mut World) -> Vec<String> {
    let mut community = Community::register(world);
    community.introduce(world);
    community.users[BOB].relate(world, "follow", &community.users[ANN]).unwrap();
    world.pass(1_000);
    world.pinned = Some(0);
    world.network.pinned = Some(0);
    community.publish(world, ANN, "public", None).unwrap();
    world.pass(1_000);
    world.isolate(0, Some(CUT_OFF));
    world.pass(PAUSE_MS);
    let mut problems = Vec::from_iter(like_of_a_deleted_post(world, &community));

    world.pinned = Some(CUT_OFF);
    community.publish(world, ANN, "public", None).unwrap();
    community.users[ANN].relate(world, "follow", &community.users[BOB]).unwrap();
    world.network.pinned = Some(CUT_OFF);
    world.pass(PAUSE_MS);
    world.network.pinned = Some(0);
    community.publish(world, BOB, "private", None).unwrap();
    community.publish(world, BOB, "public", None).unwrap();
    community.steady.insert((ANN, BOB));
    community.publish(world, BEN, "public", None).unwrap();
    mark(world, &community, BOB, "reblog", 4);
    let bob = &community.users[BOB];
    let quote = json!({"status": "look", "quoted_status_id": bob.find(world, &community.posts[1])});
    bob.call(world, "quote p1", "POST v1/statuses", &quote).unwrap();
    mark(world, &community, BEN, "favourite", 1);
    world.pass(3 * PAUSE_MS);

    world.pinned = None;
    world.network.pinned = None;
    world.end_faults();
    problems.extend(checks::all(world, &mut community));
    let home = community.users[ANN].call(world, "", "GET v1/timelines/home", &Value::Null).unwrap();
    for (path, post) in [("/reblog/uri", 4), ("/quote/quoted_status/uri", 1)] {
        let shows = |status: &Value| status.pointer(path).is_some_and(|uri| *uri == community.posts[post].uri);
        problems.extend((!home.as_array().unwrap().iter().any(shows)).then(|| format!("Ann's home lacks {path}")));
    }
    problems
}

/// Ann replaces a public boost with one for followers, and her app repeats that at a host that has only the first.
pub(super) fn retried_boost(world: &mut World) -> Vec<String> {
    let mut community = Community::register(world);
    world.pinned = Some(0);
    community.publish(world, ANN, "public", None).unwrap();
    let ann = &community.users[ANN];
    let post = format!("v1/statuses/{}", ann.find(world, &community.posts[0]).unwrap());
    let send = |world: &mut World, action: &str, visibility: &str| {
        let response = ann.call(world, action, &format!("POST {post}/{action}"), &json!({"visibility": visibility}));
        response.unwrap()["visibility"].clone()
    };
    send(world, "reblog", "public");
    world.pass(1_000);
    world.isolate(0, Some(CUT_OFF));
    world.pass(PAUSE_MS);

    send(world, "unreblog", "public");
    let mut visibilities = vec![send(world, "reblog", "private")];
    world.pinned = Some(CUT_OFF);
    visibilities.push(send(world, "reblog", "private"));
    world.end_faults();
    world.pass(3 * PAUSE_MS);

    let own = format!("GET v1/accounts/{}/statuses", gaggle_web::ids::of_user(ann.ids[0]));
    for host in 0..3 {
        world.pinned = Some(host);
        visibilities.push(ann.call(world, "", &own, &Value::Null).unwrap()[0]["visibility"].clone());
    }
    Vec::from_iter((visibilities != ["private"; 5]).then(|| format!("the boost was {visibilities:?}")))
}

/// A host that is down for long must not make other servers repeat what no host can apply.
fn like_of_a_deleted_post(world: &mut World, community: &Community) -> Option<String> {
    let ann = &community.users[ANN];
    let post = &community.posts[0];
    world.network.delay_ms = 1_000;
    mark(world, community, BOB, "favourite", 0);
    let line = format!("DELETE v1/statuses/{}", ann.find(world, post).unwrap());
    ann.call(world, "delete p0", &line, &Value::Null).unwrap();
    world.pass(PAUSE_MS);
    world.network.delay_ms = 0;
    let likes = world.network.deliveries.iter().filter(|one| one.activity["object"] == post.uri);
    let responses = Vec::from_iter(likes.map(|like| like.answered_ms.is_some()));
    (responses != [true]).then(|| format!("the attempts to like a deleted post were final: {responses:?}"))
}

fn mark(world: &mut World, Community { users, posts, .. }: &Community, user: usize, action: &str, post: usize) {
    let line = format!("POST v1/statuses/{}/{action}", users[user].find(world, &posts[post]).unwrap());
    users[user].call(world, &format!("{action} p{post}"), &line, &json!({})).unwrap();
}
