//! A gateway caches the statuses of timelines, threads and notifications, and no reader can tell.

use serde_json::{Value, json};

use super::start;
use gaggle_testkit::http::forms::{act, send};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_timeline_shows_every_change_at_once() {
    let (_site, anonymous) = start();
    tokio::task::block_in_place(|| {
        let [ann, bob] = ["ann", "bob"].map(|name| App::register(anonymous.gateways.clone(), name));
        let change = |method, path: &str, form: &str| assert_eq!(send(&ann, method, path, &[], form).status, 200);
        let id = act(&ann, "statuses", "status=first");
        let path = format!("/api/v1/statuses/{id}");
        // The route of a single status has no cache.
        let listed = |reader: &App| -> Value {
            let page = reader.get("/api/v1/timelines/public");
            assert_eq!(page, json!([reader.get(&path)]));
            assert_eq!(page, reader.get("/api/v1/timelines/public"));
            page[0].clone()
        };
        assert_eq!(listed(&bob)["content"], "<p>first</p>");

        act(&bob, &format!("statuses/{id}/favourite"), "");
        for (reader, is_liked) in [(&bob, true), (&ann, false), (&anonymous, false), (&bob, true)] {
            let status = listed(reader);
            assert_eq!([&status["favourites_count"], &status["favourited"]], [&json!(1), &json!(is_liked)]);
        }
        change("PATCH", "/api/v1/accounts/update_credentials", "display_name=Anna");
        assert_eq!(listed(&ann)["account"]["display_name"], "Anna");
        change("PUT", &path, "status=hello+@cat");
        assert_eq!(listed(&ann)["content"], "<p>hello @cat</p>");
        let cat = App::register(anonymous.gateways.clone(), "cat");
        assert_eq!(text(&listed(&cat)["mentions"][0]["id"]), cat.id);

        act(&ann, &format!("accounts/{}/block", cat.id), "");
        assert_eq!(cat.get("/api/v1/timelines/public"), json!([]));
        listed(&ann);
        change("DELETE", &path, "");
        assert_eq!(ann.get("/api/v1/timelines/public"), json!([]));
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn notifications_and_threads_share_the_statuses_of_timelines() {
    let (_site, anonymous) = start();
    tokio::task::block_in_place(|| {
        let [ann, bob] = ["ann", "bob"].map(|name| App::register(anonymous.gateways.clone(), name));
        let id = act(&ann, "statuses", "status=first");
        let reply = act(&bob, "statuses", &format!("status=second&in_reply_to_id={id}"));
        let acts = [
            format!("statuses/{id}/reblog"),
            format!("accounts/{}/follow", ann.id),
            format!("statuses/{id}/favourite"),
        ];
        for (count, path) in (2..).zip(acts) {
            act(&bob, &path, "");
            let page = ann.get("/api/v1/notifications");
            let singly = (0..count).map(|at| ann.get(&format!("/api/v1/notifications/{}", text(&page[at]["id"]))));
            assert_eq!(page, Value::from_iter(singly));
            assert_eq!(page, ann.get("/api/v1/notifications?since_id=1"));
            for reader in [&bob, &anonymous] {
                let [first, second] = [&id, &reply].map(|id| reader.get(&format!("/api/v1/statuses/{id}")));
                let context = |id| reader.get(&format!("/api/v1/statuses/{id}/context"));
                assert_eq!(reader.get("/api/v1/timelines/public"), json!([first]));
                assert_eq!(context(&id), json!({"ancestors": [], "descendants": [second]}));
                assert_eq!(context(&reply), json!({"ancestors": [first], "descendants": []}));
            }
        }
    });
}
