//! The example of the client library, against a real cluster.

use gaggle::client::VersionVector;
use gaggle::client::v2::StreamKind;
use tokio::time::sleep;

use gaggle_testkit::processes::{Cluster, LOOK, Ups, User};

#[path = "../../examples/greeter.rs"]
#[expect(dead_code, reason = "its `main` is for `cargo run --example greeter`")]
mod example;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_greeter_greets_each_person_once_even_after_a_restart() {
    let cluster = Cluster::start(Ups::One).await;
    let topology = cluster.topology();
    let key = cluster.path("greeter.key");
    let ann = User::login(&cluster, "ann").await;
    let bob = User::login(&cluster, "bob").await;
    let mut seen_by_ann = ann.client.subscribe(StreamKind::Home, VersionVector::new()).await;
    for person in [&ann, &bob] {
        let greeting = async {
            // The bot may not have registered its name yet.
            while person.client.follow("greeter").await.is_err() {
                sleep(LOOK).await;
            }
            seen_by_ann.next().await.unwrap().unwrap().into_post().unwrap().text
        };
        // A new run of the bot for each of them.
        let greeting = tokio::select! {
            greeting = greeting => greeting,
            end = example::greet(&topology, &key) => panic!("the bot ended: {end:?}"),
        };
        assert_eq!(greeting, format!("Welcome, {}!", person.name));
    }
    let greetings: Vec<_> = ann.timeline().await.into_iter().map(|post| post.text).collect();
    assert_eq!(greetings, ["Welcome, ann!", "Welcome, bob!"]);
}
