//! Items that arrive after an app has polled past their timestamps.

use serde_json::{Value, json};

use super::{at, cluster, converged, start, switch};
use gaggle_testkit::http::actions::{account, act, each};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const NOTIFICATIONS: &str = "/api/v1/notifications";
const HOME: &str = "/api/v1/timelines/home";

fn message(user: &App, words: &str) -> Value {
    user.call("POST", "/api/v1/statuses", "", &json!({"status": words, "visibility": "direct"}))
}

/// A page, and the path of its `prev` link.
fn page(user: &App, path: &str) -> (Value, Option<String>) {
    let request = user.agent.get(format!("http://{}{path}", user.gateways[0]));
    let mut response = request.header("authorization", format!("Bearer {}", user.token)).call().unwrap();
    let links = response.headers().get("link").map(|links| links.to_str().unwrap().to_owned()).unwrap_or_default();
    let prev = links.split(", ").find_map(|link| link.strip_suffix(">; rel=\"prev\""));
    (response.body_mut().read_json().unwrap(), prev.map(|link| link[link.find("/api/").unwrap()..].to_owned()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_written_across_a_partition_is_new_and_unread_once() {
    let (mut site, [ann, bob, cat, dan]) = cluster(&["A", "B"], ["ann", "bob", "cat", "dan"]).await;
    for other in [&bob, &cat] {
        act(&ann, &account(other, "follow"));
    }
    converged(&site).await;
    site.kill("B");
    let late = message(&bob, "@ann @dan late");
    let late_post = bob.post("a late post");
    let seen_by_dan = each(&dan.get(NOTIFICATIONS), "/id");

    switch(&mut site, &["A"], &["B"]).await;
    let ann = at(&site, "B", &ann);
    let cat = at(&site, "B", &cat);
    message(&cat, "@ann on time");
    let to_dan = message(&cat, "@dan on time");
    cat.post("a post on time");
    let newest = text(&ann.get(NOTIFICATIONS)[0]["id"]);
    ann.call("POST", "/api/v1/markers", "", &json!({"notifications": {"last_read_id": newest}}));
    let [conversations, home] = ["/api/v1/conversations", HOME].map(|path| page(&ann, path).1.unwrap());

    start(&mut site, &["A"]).await;
    converged(&site).await;
    let mut ids = Vec::new();
    for id in ["A", "B"] {
        let ann = at(&site, id, &ann);
        assert_eq!(ann.get(&format!("{NOTIFICATIONS}/unread_count"))["count"], 1, "at {id}");
        for bound in ["since_id", "min_id"] {
            let new = ann.get(&format!("{NOTIFICATIONS}?{bound}={newest}"));
            assert_eq!(each(&new, "/status/id"), [text(&late["id"])], "at {id}");
            assert_eq!(new[0]["created_at"], late["created_at"]);
            ids.push(text(&new[0]["id"]));
            assert_eq!(ann.get(&format!("{NOTIFICATIONS}?{bound}={}", ids[0])), json!([]));
        }
        assert_eq!(ann.get(NOTIFICATIONS).as_array().unwrap().len(), 2);
        let (new, next) = page(&ann, &conversations);
        assert_eq!((each(&new, "/last_status/id"), &new[0]["unread"]), (vec![text(&late["id"])], &json!(true)));
        assert_eq!(page(&ann, &next.unwrap()).0, json!([]));
        let (new, next) = page(&ann, &home);
        assert!(each(&new, "/id").contains(&text(&late_post["id"])), "at {id}: {new}");
        assert_eq!(page(&ann, &next.unwrap()).0, json!([]));
        converged(&site).await;
    }
    assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
    let new = dan.get(&format!("{NOTIFICATIONS}?since_id={}", seen_by_dan[0]));
    assert_eq!(
        each(&new, "/status/id"),
        [text(&to_dan["id"])],
        "a user who saw it on its own side does not get it again"
    );

    ann.call("POST", "/api/v1/markers", "", &json!({"notifications": {"last_read_id": ids[0]}}));
    assert_eq!(ann.get(&format!("{NOTIFICATIONS}/unread_count"))["count"], 0);
    act(&ann, &format!("/api/v1/conversations/{}/read", text(&ann.get("/api/v1/conversations")[0]["id"])));
    assert_eq!(ann.get("/api/v1/conversations")[0]["unread"], false);
    act(&ann, &format!("{NOTIFICATIONS}/{}/dismiss", ids[0]));
    assert_eq!(each(&ann.get(NOTIFICATIONS), "/id"), [newest]);
}
