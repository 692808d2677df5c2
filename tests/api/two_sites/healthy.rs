//! What three hosts do for each other after a while in which only the first has had writes.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::cut_off::ANN;
use super::users::{Community, User};
use super::world::World;
use gaggle_testkit::processes::app::text;

const AMY: usize = 2;

fn post_at_first_host(world: &mut World, user: &User, words: &str) -> Value {
    world.pinned = Some(0);
    user.call(world, "post", "POST v1/statuses", &json!({"status": words})).unwrap()
}

/// Ann posts four times a second for 15 seconds.
fn warm_up(world: &mut World) -> Community {
    let community = Community::register(world);
    for number in 0..60 {
        post_at_first_host(world, &community.users[ANN], &format!("post {number}"));
        world.pass(250);
    }
    community
}

/// The number of entries that the second host has written, once its heartbeats show them all.
fn written_at_second_host(world: &mut World) -> u64 {
    world.pass(2_000);
    let host = world.at(1, async |client| client.status().await).hosts.remove(1);
    host.vector.iter().filter(|(origin, _)| origin.host == host.name).map(|(_, seq)| seq.0).sum()
}

/// Amy's app reads her notifications when a push message arrives.
pub(super) fn reads(world: &mut World) -> Vec<String> {
    let Community { users, .. } = warm_up(world);
    let before = written_at_second_host(world);
    for number in 1..=12 {
        post_at_first_host(world, &users[ANN], &format!("@amy {number}"));
        world.pass(300);
        world.pinned = Some(1);
        let read = users[AMY].call(world, "read", "GET v2/notifications", &Value::Null).unwrap();
        assert_eq!(read["notification_groups"].as_array().unwrap().len(), number);
        world.pass(1_700);
    }
    let stored = written_at_second_host(world) - before;
    Vec::from_iter((stored > 0).then(|| format!("twelve reads have stored {stored} entries")))
}

/// The first and the third host lose each other, so the second must forward.
pub(super) fn cut_link(world: &mut World) -> Vec<String> {
    let Community { users, .. } = warm_up(world);
    for (host, other) in [(0, 2), (2, 0)] {
        world.hosts[host].cut.send_replace(BTreeSet::from([world.hosts[other].addr()]));
    }
    world.pass(3_000);

    let post = post_at_first_host(world, &users[ANN], "across");
    let written_ms = world.trace.now_ms;
    world.pinned = Some(2);
    while users[AMY].call(world, "", &format!("GET v1/statuses/{}", text(&post["id"])), &Value::Null).is_none() {
        assert!(world.trace.now_ms < written_ms + 10_000, "the post does not arrive");
    }
    let delay_ms = world.trace.now_ms - written_ms;
    world.trace.note(format!("the post has taken {delay_ms} ms"));
    Vec::from_iter((delay_ms > 700).then(|| format!("the post takes {delay_ms} ms of virtual time")))
}
