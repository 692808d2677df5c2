//! The id of a post that is in flight when its host stops.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use rustix::process::Signal;
use serde_json::Value;

use super::{at, cluster, converged, start, switch};
use gaggle_testkit::http::actions::{each, events, status};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, PATIENCE};

fn id_in(payload: &str) -> String {
    text(&serde_json::from_str::<Value>(payload).unwrap()["id"])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_post_keeps_the_id_that_its_author_was_given_and_streams_delete_the_other() {
    let (mut site, [ann]) = cluster(&["A", "B"], ["ann"]).await;
    site.kill("B");
    let mut stream = events(&ann, &[]);
    // The app does not get this response, and retries with the same key.
    let lost = ann.post("once");
    let [_, _, cursor] = stream.next().unwrap();
    switch(&mut site, &["A"], &["B"]).await;
    let given = at(&site, "B", &ann).post("once");
    assert_ne!(lost["id"], given["id"]);

    start(&mut site, &["A"]).await;
    converged(&site).await;
    for id in ["A", "B"] {
        let ann = at(&site, id, &ann);
        assert_eq!(each(&ann.get("/api/v1/timelines/home"), "/id"), [text(&given["id"])], "at {id}");
        assert_eq!(ann.get(&status(&lost, ""))["id"], given["id"], "the other id stays valid");
        assert_eq!(each(&ann.get(&format!("/api/v1/timelines/home?max_id={}", text(&given["id"]))), "/id"), [""; 0]);
        let mut resumed = events(&ann, &[("last-event-id", &cursor)]);
        assert_eq!(resumed.next().unwrap()[..2], ["delete".to_owned(), text(&lost["id"])]);
        let [kind, payload, _] = resumed.next().unwrap();
        assert_eq!((kind.as_str(), id_in(&payload)), ("update", text(&given["id"])));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn an_orderly_stop_gives_no_post_a_second_id() {
    let (mut site, [ann]) = cluster(&["A", "B"], ["ann"]).await;
    let ann = App { gateways: ["A", "B"].map(|id| site.gateway(id).to_string()).into(), ..ann };
    let stream = events(&at(&site, "B", &ann), &[]);
    let mut given = BTreeSet::new();
    for round in 0..3 {
        let is_stopped = AtomicBool::new(false);
        let up = site.running.remove("A").unwrap();
        let write = |writer| {
            let numbers = (0..12).take_while(|_| !is_stopped.load(Ordering::Relaxed));
            numbers.map(|number| text(&ann.post(&format!("{round} {writer} {number}"))["id"])).collect::<Vec<_>>()
        };
        thread::scope(|scope| {
            let writers = Vec::from_iter((0..6).map(|writer| scope.spawn(move || write(writer))));
            given.insert(text(&ann.post(&format!("{round}"))["id"]));
            up.signal(Signal::TERM);
            up.wait(PATIENCE);
            is_stopped.store(true, Ordering::Relaxed);
            given.extend(writers.into_iter().flat_map(|writer| writer.join().unwrap()));
        });
        start(&mut site, &["A"]).await;
        converged(&site).await;
    }
    let last = text(&ann.post("last")["id"]);
    let delivered = stream.map(|[kind, payload, _]| {
        assert_eq!(kind, "update", "{payload}");
        id_in(&payload)
    });
    assert_eq!(delivered.take_while(|id| *id != last).collect::<BTreeSet<_>>(), given);
    for id in given {
        assert_eq!(ann.get(&format!("/api/v1/statuses/{id}"))["id"], id);
    }
}
