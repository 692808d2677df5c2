//! Every list is newest first, and can be paged in both directions.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::documented::rows;
use super::start;
use crate::site::Site;
use gaggle_testkit::http::forms::{Reply, act, send};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

/// Checks lists of five items, and remembers their routes.
struct Checker<'a> {
    user: &'a App,
    routes: BTreeSet<String>,
}

/// The values at a JSON pointer in each item of a response.
fn items(reply: &Reply, pointer: &str) -> Vec<String> {
    let lists = [&reply.json, &reply.json["notification_groups"], &reply.json["statuses"]];
    let list = lists.into_iter().find_map(Value::as_array).unwrap_or_else(|| panic!("{reply:?}"));
    list.iter().map(|item| text(item.pointer(pointer).unwrap())).collect()
}

impl Checker<'_> {
    /// `route` has a query string, and `value` replaces its placeholder. `added` is in the order in which the list grew.
    fn check(&mut self, route: &str, value: &str, pointer: &str, added: &[String]) {
        self.routes.insert(format!("/api/{}", route.split_once('?').unwrap().0));
        let path = format!("/api/{}", route.replace("{id}", value).replace("{tag}", value));
        let get = |path: &str| send(self.user, "GET", path, &[], "");
        let page = |query: &str| items(&get(&format!("{path}&{query}")), pointer);
        let all: Vec<String> = added.iter().rev().cloned().collect();
        assert_eq!(page("limit=5"), all, "{path}");

        // A search has no links, and takes the ids of its statuses.
        let mut cursors = all.clone();
        if !route.starts_with("v2/search") {
            let mut reply = get(&format!("{path}&limit=1"));
            for (at, cursor) in cursors.iter_mut().enumerate() {
                reply = if at == 0 { reply } else { get(&reply.link("next").unwrap()) };
                assert_eq!(items(&reply, pointer), all[at..=at], "down {path}");
                reply.link("prev").unwrap().rsplit('=').next().unwrap().clone_into(cursor);
            }
            for at in (0..4).rev() {
                reply = get(&reply.link("prev").unwrap());
                assert_eq!(items(&reply, pointer), all[at..=at], "up {path}");
            }
            assert_eq!(items(&get(&reply.link("next").unwrap()), pointer), all[1..2], "down again {path}");
            assert!(items(&get(&reply.link("prev").unwrap()), pointer).is_empty(), "above {path}");
        }
        let newest = &cursors[0];
        let oldest = &cursors[4];
        for (query, expected) in [
            (format!("max_id={newest}&limit=2"), 1..3),
            (format!("since_id={oldest}&limit=2"), 0..2),
            (format!("min_id={oldest}&limit=2"), 2..4),
            (format!("max_id={newest}&since_id={oldest}"), 1..4),
            (format!("max_id={newest}&since_id={oldest}&limit=2"), 1..3),
            (format!("max_id={newest}&min_id={oldest}&limit=2"), 2..4),
            (format!("since_id={newest}"), 0..0),
        ] {
            assert_eq!(page(&query), all[expected], "{path}&{query}");
        }
    }
}

/// An order that is neither that of creation nor its reverse.
fn shuffled<T: Clone>(items: &[T]) -> Vec<T> {
    [2, 0, 4, 1, 3].map(|at| items[at].clone()).into()
}

fn check_posts(checker: &mut Checker<'_>, others: &[App]) {
    let ann = checker.user;
    let posts: Vec<String> =
        (0..5).map(|number| act(ann, "statuses", &format!("status=cup+{number}+%23tea"))).collect();
    for route in ["v1/timelines/home?", "v1/timelines/public?", "v2/search?q=cup", "v2/search?q=%23tea"] {
        checker.check(route, "", "/id", &posts);
    }
    checker.check("v1/timelines/tag/{tag}?", "tea", "/id", &posts);
    checker.check("v1/accounts/{id}/statuses?", &ann.id, "/id", &posts);
    let schedule = |year: &u32| act(ann, "statuses", &format!("status=later&scheduled_at={year}-01-01T00:00:00Z"));
    let scheduled: Vec<String> = shuffled(&[2090, 2091, 2092, 2093, 2094]).iter().map(schedule).collect();
    checker.check("v1/scheduled_statuses?", "", "/id", &scheduled);
    let marked = shuffled(&posts);
    for (action, route) in [
        ("favourite", "v1/favourites?"),
        ("bookmark", "v1/bookmarks?"),
        ("pin", "v1/accounts/{id}/statuses?pinned=true"),
    ] {
        marked.iter().for_each(|post| drop(act(ann, &format!("statuses/{post}/{action}"), "")));
        checker.check(route, &ann.id, "/id", &marked);
    }
    let messages: Vec<String> =
        others.iter().map(|other| act(other, "statuses", "status=@ann+hi&visibility=direct")).collect();
    checker.check("v1/conversations?", "", "/last_status/id", &messages);
    checker.check("v1/notifications?", "", "/status/id", &messages);
    checker.check("v2/notifications?", "", "/status_id", &messages);
    let tags = shuffled(&["a", "b", "c", "d", "e"].map(|letter| format!("tag{letter}")));
    tags.iter().for_each(|tag| drop(act(ann, &format!("tags/{tag}/follow"), "")));
    checker.check("v1/followed_tags?", "", "/name", &tags);
}

fn check_accounts(checker: &mut Checker<'_>, others: &[App]) {
    let ann = checker.user;
    let ids = Vec::from_iter(others.iter().map(|other| other.id.clone()));
    let post = act(ann, "statuses", "status=cake");
    let everybody = |path: &str| others.iter().for_each(|other| drop(act(other, path, "")));
    let each = |path: &str, ids: &[String]| ids.iter().for_each(|id| drop(act(ann, &path.replace("{id}", id), "")));
    everybody(&format!("statuses/{post}/favourite"));
    checker.check("v1/statuses/{id}/favourited_by?", &post, "/id", &ids);
    everybody(&format!("statuses/{post}/reblog"));
    checker.check("v1/statuses/{id}/reblogged_by?", &post, "/id", &ids);

    assert_eq!(send(ann, "PATCH", "/api/v1/accounts/update_credentials", &[], "locked=true").status, 200);
    everybody(&format!("accounts/{}/follow", ann.id));
    checker.check("v1/follow_requests?", "", "/id", &ids);
    // A follower is new when it is approved.
    each("follow_requests/{id}/authorize", &shuffled(&ids));
    checker.check("v1/accounts/{id}/followers?", &ann.id, "/id", &shuffled(&ids));

    each("accounts/{id}/follow", &ids);
    checker.check("v1/accounts/{id}/following?", &ann.id, "/id", &ids);
    let after_account = send(ann, "GET", &format!("/api/v1/accounts/{}/following?max_id={}", ann.id, ids[1]), &[], "");
    assert_eq!(items(&after_account, "/id"), ids[..1], "earlier releases took an account id");
    for (action, route) in [("mute", "v1/mutes?"), ("block", "v1/blocks?")] {
        each(&format!("accounts/{{id}}/{action}"), &ids);
        checker.check(route, "", "/id", &ids);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_list_is_newest_first_and_pages_both_ways() {
    let (_site, anonymous) = start();
    tokio::task::block_in_place(|| {
        let register = |name| App::register(anonymous.gateways.clone(), name);
        let ann = register("ann");
        let others = shuffled(&["bob", "cat", "dan", "eve", "fay"].map(register));
        let mut checker = Checker { user: &ann, routes: BTreeSet::new() };
        check_posts(&mut checker, &others);
        check_accounts(&mut checker, &others);
        let paged = rows().into_iter().filter(|row| row.parameters.iter().any(|parameter| parameter == "PAGED"));
        assert_eq!(checker.routes, paged.map(|row| row.path).collect::<BTreeSet<_>>());
    });
}

/// An unlock approves all requests with one timestamp.
#[tokio::test(flavor = "multi_thread")]
async fn pages_skip_no_follower_that_an_unlock_has_approved() {
    let site = Site::start();
    tokio::task::block_in_place(|| {
        let [ann, others @ ..] = site.users(["ann", "bob", "cat", "dan", "eve", "fay"]);
        let lock = |locked| ann.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"locked": locked}));
        lock(true);
        for other in &others {
            other.call("POST", &format!("/api/v1/accounts/{}/follow", ann.id), "", &Value::Null);
        }
        lock(false);
        let followers = format!("/api/v1/accounts/{}/followers", ann.id);
        let mut added = items(&send(&ann, "GET", &followers, &[], ""), "/id");
        added.reverse();
        assert_eq!(added.len(), 5);
        Checker { user: &ann, routes: BTreeSet::new() }.check("v1/accounts/{id}/followers?", &ann.id, "/id", &added);

        let next = send(&ann, "GET", &format!("{followers}?limit=4"), &[], "").link("next").unwrap();
        ann.call("POST", &format!("/api/v1/accounts/{}/remove_from_followers", added[1]), "", &Value::Null);
        assert_eq!(items(&send(&ann, "GET", &next, &[], ""), "/id"), added[..1], "after one that has left");
    });
}
