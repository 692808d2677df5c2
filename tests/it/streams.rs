//! Many streams through one gateway, with the threads of a larger machine.

use std::thread;

use gaggle_testkit::processes::app::{App, text};
use gaggle_testkit::processes::single::Single;
use serde_json::{Value, json};

/// The texts of the posts in a new stream. It fails at the third keep-alive, instead of waiting for ever.
fn posts(app: &App, name: &str) -> impl Iterator<Item = String> + use<> {
    let mut keep_alives = 0;
    app.stream(&app.gateways[0], name, &[]).unwrap().filter_map(move |line| {
        let line = line.unwrap();
        keep_alives += usize::from(line.starts_with(':'));
        assert!(keep_alives < 3, "an event is missing");
        let status: Value = serde_json::from_str(line.strip_prefix("data:")?).unwrap();
        Some(text(status.get("content")?).replace("<p>", "").replace("</p>", ""))
    })
}

#[tokio::test]
async fn streams_that_share_a_gateway_get_each_of_their_own_events_once() {
    let mut site = Single::prepare();
    site.start_with(&["GAGGLE_CORES=4".to_owned()]).await;
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| App::register(vec![site.gateway()], name));
    bob.call("POST", &format!("/api/v1/accounts/{}/follow", ann.id), "", &json!({}));
    let mut homes: Vec<_> = (0..10).map(|_| posts(&bob, "user")).collect();
    let mut publics: Vec<_> = (0..10).map(|_| posts(&cat, "public")).collect();

    let burst: Vec<String> = (10..50).map(|number| format!("post {number}")).collect();
    thread::scope(|scope| {
        for texts in burst.chunks(10) {
            scope.spawn(|| {
                for words in texts.iter() {
                    let post = ann.post(words);
                    let home = bob.get("/api/v1/timelines/home?limit=40");
                    assert!(home.as_array().unwrap().iter().any(|one| one["id"] == post["id"]), "a cache is stale");
                }
            });
        }
    });
    for stream in homes.iter_mut().chain(&mut publics) {
        let mut found: Vec<String> = stream.take(burst.len()).collect();
        found.sort();
        assert_eq!(found, burst);
    }

    ann.call("POST", "/api/v1/statuses", "private", &json!({"status": "for followers", "visibility": "private"}));
    ann.call("POST", &format!("/api/v1/accounts/{}/block", cat.id), "", &json!({}));
    ann.post("after the block");
    bob.post("last");
    for stream in homes {
        assert_eq!(stream.take(3).collect::<Vec<_>>(), ["for followers", "after the block", "last"]);
    }
    for mut stream in publics {
        assert_eq!(stream.next().as_deref(), Some("last"));
    }
}
