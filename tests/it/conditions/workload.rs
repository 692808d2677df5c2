//! Three users, whose apps each do several things at once on kept-alive connections, and never retry.
//!
//! The users form a ring: each mentions the next one, and reacts to that user's first post.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;
use ureq::SendBody;
use ureq::http::Request;
use uuid::Uuid;

use super::Condition;
use gaggle_testkit::http::direct;
use gaggle_testkit::http::uploads::{at_gateway, download};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{App, LOOK, PATIENCE};
use gaggle_testkit::samples::media::photo;

/// Makes the `Idempotency-Key` of a write.
type Keys = fn() -> Option<String>;

const USERS: [(&str, Keys); 3] = [
    ("ann", || None),
    ("bob", || Some(Uuid::now_v7().to_string())),
    ("eve", || Some(blake3::hash(Uuid::now_v7().as_bytes()).to_string())),
];
/// What each app does at the same time, in every round.
const ACTIVITIES: [fn(&Round<'_>); 6] =
    [mention_and_edit, post_a_picture, post_and_delete, like, follow_and_unfollow, boost_by_mistake];
const STATUSES: &str = "/api/v1/statuses";
/// The pause between two rounds, and between two polls.
const IDLE: Duration = Duration::from_millis(300);
/// How long a user waits for a response before undoing a mistake.
const IMPATIENCE: Duration = Duration::from_millis(700);

struct User {
    app: App,
    keys: Keys,
    /// The path of the user's first post.
    first_post: String,
    mentions: Mutex<Mentions>,
}

/// The ids of the posts that mention a user.
#[derive(Debug, Default)]
struct Mentions {
    acknowledged: BTreeSet<String>,
    polled: BTreeSet<String>,
}

pub(super) struct Workload<'a> {
    users: [User; 3],
    condition: &'a Condition,
}

impl<'a> Workload<'a> {
    /// Registers the users, who are spread over these addresses.
    pub(super) async fn prepare(addresses: &[String], condition: &'a Condition) -> Self {
        let mut addresses = addresses.iter().cycle();
        let users = USERS.map(|(name, keys)| {
            let agent = direct::agent().timeout_global(Some(PATIENCE)).max_idle_age(PATIENCE);
            let agent = agent.max_idle_connections_per_host(ACTIVITIES.len() + 2).build().into();
            let app = App { agent, ..App::register(vec![addresses.next().unwrap().clone()], name) };
            let first_post = path_of(&app.post("first"));
            User { app, keys, first_post, mentions: Mutex::default() }
        });
        let workload = Self { users, condition };
        for (user, next) in workload.ring() {
            let status = || user.app.ask("GET", &next.first_post, "").0;
            eventually("the first posts", async || (status() == 200).then_some(()).ok_or(&user.app.name)).await;
        }
        workload
    }

    fn ring(&self) -> impl Iterator<Item = (&User, &User)> {
        self.users.iter().zip(self.users.iter().cycle().skip(1))
    }

    /// Runs rounds until one has begun after the end of `disturb`, and returns their number.
    pub(super) fn run_during(&self, disturb: impl FnOnce()) -> usize {
        let [is_calm, is_done] = &[false; 2].map(AtomicBool::new);
        thread::scope(|scope| {
            for user in &self.users {
                scope.spawn(|| user.poll_notifications(is_done));
            }
            let rounds = scope.spawn(|| {
                let mut rounds = 0;
                let mut is_last = false;
                while !is_last {
                    thread::sleep(IDLE);
                    is_last = is_calm.load(Ordering::SeqCst);
                    self.run_round(rounds);
                    rounds += 1;
                }
                rounds
            });
            disturb();
            is_calm.store(true, Ordering::SeqCst);
            let rounds = rounds.join();
            is_done.store(true, Ordering::SeqCst);
            rounds.expect("a request has failed")
        })
    }

    fn run_round(&self, number: usize) {
        thread::scope(|scope| {
            for (user, next) in self.ring() {
                for activity in ACTIVITIES {
                    scope.spawn(move || activity(&Round { number, user, next, condition: self.condition }));
                }
            }
        });
    }

    /// Compares what a gateway shows with what so many rounds must have left.
    pub(super) fn check(&self, gateway: &str, rounds: usize) -> Result<(), String> {
        let posts = (0..rounds).flat_map(|round| [format!("edited {round}"), format!("picture {round}")]);
        let posts = BTreeSet::from_iter(posts.chain(["first".to_owned()]));
        let expected =
            json!({"posts": posts, "pictures": rounds, "likes": [true, 1], "boosts": [false, 0], "follows": false});
        for (user, next) in self.ring() {
            let app = App::at(vec![gateway.to_owned()], &user.app.token);
            let mut posts = Vec::new();
            let mut pictures = 0;
            for post in app.get(&format!("/api/v1/accounts/{}/statuses?limit=40", user.app.id)).as_array().unwrap() {
                posts.push(
                    text(&post["content"]).trim_start_matches("<p>").split('<').next().unwrap().trim().to_owned(),
                );
                for picture in post["media_attachments"].as_array().unwrap() {
                    pictures +=
                        usize::from(image::load_from_memory(&download(&at_gateway(&app, &picture["url"]))).is_ok());
                }
            }
            posts.sort();
            let post = app.get(&next.first_post);
            let found = json!({
                "posts": posts,
                "pictures": pictures,
                "likes": [post["favourited"], post["favourites_count"]],
                "boosts": [post["reblogged"], post["reblogs_count"]],
                "follows": app.get(&format!("/api/v1/accounts/relationships?id[]={}", next.app.id))[0]["following"],
            });
            if found != expected {
                return Err(format!("{} sees {found} at {gateway} instead of {expected}", user.app.name));
            }
        }
        Ok(())
    }
}

impl User {
    /// Polls from the newest id that it has seen, until the rounds are done and every mention has arrived.
    fn poll_notifications(&self, is_done: &AtomicBool) {
        let mut newest = "0".to_owned();
        let mut deadline = None;
        loop {
            let (status, page) = self.app.ask("GET", &format!("/api/v1/notifications?min_id={newest}"), "");
            assert_eq!(status, 200, "{} polls: {page}", self.app.name);
            newest = page.get(0).map_or(newest, |first| text(&first["id"]));
            let new = page.as_array().unwrap().iter().filter(|one| one["type"] == "mention");
            self.mentions.lock().unwrap().polled.extend(new.map(|one| text(&one["status"]["id"])));
            if is_done.load(Ordering::SeqCst) {
                let mentions = self.mentions.lock().unwrap();
                if mentions.polled.is_superset(&mentions.acknowledged) {
                    return;
                }
                assert!(Instant::now() < *deadline.get_or_insert(Instant::now() + PATIENCE), "{mentions:?}");
            }
            thread::sleep(IDLE);
        }
    }
}

/// One user's part in a round.
struct Round<'a> {
    number: usize,
    user: &'a User,
    next: &'a User,
    condition: &'a Condition,
}

impl Round<'_> {
    /// Sends a write once, and fails the test unless it succeeds.
    fn send(&self, method: &str, path: &str, content_type: &str, body: &[u8]) -> Value {
        let App { gateways, agent, token, name, .. } = &self.user.app;
        let request = Request::builder().method(method).uri(format!("http://{}{path}", gateways[0]));
        let request = request.header("authorization", format!("Bearer {token}"));
        let request =
            (self.user.keys)().into_iter().fold(request, |request, key| request.header("idempotency-key", key));
        let response = if body.is_empty() {
            agent.run(request.body(()).unwrap())
        } else {
            let (first, second) = body.split_at(body.len() / 2);
            let mut reader = first.chain(Pause(Duration::from_millis(self.condition.body_ms))).chain(second);
            let request = request.header("content-type", content_type).header("content-length", body.len());
            agent.run(request.body(SendBody::from_reader(&mut reader)).unwrap())
        };
        let mut response = response.unwrap_or_else(|error| panic!("{name}: {method} {path}: {error}"));
        let body = response.body_mut().read_to_string().unwrap();
        assert_eq!(response.status(), 200, "{name}: {method} {path}: {body}");
        serde_json::from_str(&body).unwrap()
    }

    fn send_json(&self, method: &str, path: &str, body: &Value) -> Value {
        self.send(method, path, "application/json", body.to_string().as_bytes())
    }

    fn toggle(&self, path: &str, action: &str) -> Value {
        self.send("POST", &format!("{path}/{action}"), "", &[])
    }
}

/// An empty reader that takes its time.
struct Pause(Duration);

impl Read for Pause {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        thread::sleep(std::mem::take(&mut self.0));
        Ok(0)
    }
}

fn path_of(post: &Value) -> String {
    format!("{STATUSES}/{}", text(&post["id"]))
}

fn mention_and_edit(round: &Round<'_>) {
    let status = |word| json!({"status": format!("{word} {} @{}", round.number, round.next.app.name)});
    let post = round.send_json("POST", STATUSES, &status("mistyped"));
    round.next.mentions.lock().unwrap().acknowledged.insert(text(&post["id"]));
    assert!(text(&round.send_json("PUT", &path_of(&post), &status("edited"))["content"]).contains("edited"));
}

fn post_a_picture(round: &Round<'_>) {
    let head = b"--part\r\ncontent-disposition: form-data; name=\"file\"; filename=\"a.jpg\"\r\n\r\n";
    let form = [&head[..], &photo(), b"\r\n--part--\r\n"].concat();
    let media = round.send("POST", "/api/v2/media", "multipart/form-data; boundary=part", &form);
    round.send_json(
        "POST",
        STATUSES,
        &json!({"status": format!("picture {}", round.number), "media_ids": [media["id"]]}),
    );
}

fn post_and_delete(round: &Round<'_>) {
    let post = round.send_json("POST", STATUSES, &json!({"status": format!("regretted {}", round.number)}));
    round.send("DELETE", &path_of(&post), "", &[]);
}

fn like(round: &Round<'_>) {
    for action in ["favourite", "unfavourite", "favourite"] {
        assert_eq!(round.toggle(&round.next.first_post, action)["favourited"], action == "favourite");
    }
}

fn follow_and_unfollow(round: &Round<'_>) {
    let account = format!("/api/v1/accounts/{}", round.next.app.id);
    for action in ["follow", "unfollow"] {
        assert_eq!(round.toggle(&account, action)["following"], action == "follow");
    }
}

/// Undoes a boost on another connection, even if its response has not arrived.
fn boost_by_mistake(round: &Round<'_>) {
    // Two requests that reach a frozen gateway on different connections have no order.
    let frozen = Duration::from_millis(round.condition.pauses_ms.iter().sum());
    thread::scope(|scope| {
        let boost = scope.spawn(|| round.toggle(&round.next.first_post, "reblog"));
        let deadline = Instant::now() + IMPATIENCE + frozen;
        while !boost.is_finished() && Instant::now() < deadline {
            thread::sleep(LOOK);
        }
        round.toggle(&round.next.first_post, "unreblog");
    });
}
