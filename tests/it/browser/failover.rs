//! The web UI while processes and hosts are killed.

use rustix::process::Signal;

use super::{Driver, PASSWORD, Page};
use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::status::Host;
use gaggle_testkit::processes::{Cluster, Status, Ups};

/// Each writes something, and both see all that was written.
fn talk(people: [&Page; 2], about: &str, posts: &mut Vec<String>) {
    for person in people {
        let text = format!("{} {about}", person.name);
        person.post(&text);
        posts.push(text);
    }
    people.iter().for_each(|person| person.check(posts));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn two_people_talk_in_their_browsers_while_processes_and_a_host_are_killed() {
    let Some(driver) = Driver::start() else { return };
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    let [first, second, _] = cluster.gateways();
    let mut posts = Vec::new();
    let (ann, bob) = tokio::task::block_in_place(|| {
        let ann = Page::register(&driver, &first, "ann", PASSWORD);
        let bob = Page::register(&driver, &second, "bob", PASSWORD);
        for (person, other) in [(&ann, "bob"), (&bob, "ann")] {
            person.act("follow", other);
        }
        talk([&ann, &bob], "before", &mut posts);
        (ann, bob)
    });

    let has_people = |status: &Status| status.is_healthy() && status.hosts.iter().any(|host| host.sessions > 0);
    let status = cluster.wait("healthy, with people", has_people).await;
    let serving = status.hosts.iter().find(|host| host.sessions > 0).and_then(|host| host.serving.clone()).unwrap();
    signal(status.process(&serving).pid, Signal::KILL);
    tokio::task::block_in_place(|| talk([&ann, &bob], "after the primary", &mut posts));

    let status = cluster.wait("healthy", |status| status.is_healthy()).await;
    signal(status.process("M1").pid, Signal::KILL);
    tokio::task::block_in_place(|| {
        // Her cookie counts at the next gateway, too.
        ann.open(&second);
        talk([&ann, &bob], "after the gateway", &mut posts);
    });

    // The gateway that came back has found all hosts up, so a host with workers serves it. The gateways themselves are on lenss1.
    cluster.wait("healthy", |status| status.is_healthy()).await;
    tokio::task::block_in_place(|| ann.open(&first));
    let is_serving = |host: &&Host| host.name != "lenss1" && host.sessions > 0;
    let is_so = |status: &Status| status.is_healthy() && status.hosts.iter().any(|host| is_serving(&host));
    let status = cluster.wait("healthy, with people", is_so).await;
    let host = status.hosts.iter().find(is_serving).unwrap().name.clone();
    cluster.kill_host(&host).await;
    tokio::task::block_in_place(|| talk([&ann, &bob], "after the host", &mut posts));
}
