//! Apps use the gateways of a real cluster while its processes, gateways included, are killed in turn.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use rustix::process::Signal;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::{App, Cluster, LOOK, PATIENCE, Ups};

const APPS: usize = 16;

#[expect(clippy::disallowed_methods, reason = "test code: a blocking client needs threads")]
fn start<T: Send + 'static>(run: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    thread::spawn(run)
}

/// The texts of the posts that a live stream has delivered.
#[derive(Debug, Clone, Default)]
struct Delivered(Arc<Mutex<Vec<String>>>);

impl Delivered {
    /// Reads a user's stream forever. When it closes, resumes it at the next gateway.
    fn start(app: App) -> Self {
        let delivered = Self::default();
        let texts = delivered.clone();
        let mut last = String::new();
        // The thread ends with the test's process.
        start(move || {
            for gateway in app.gateways.iter().cycle() {
                texts.read(&app, gateway, &mut last);
                thread::sleep(LOOK);
            }
        });
        delivered
    }

    fn read(&self, app: &App, gateway: &str, last: &mut String) {
        let Ok(lines) = app.stream(gateway, "user", &[("last-event-id", last)]) else { return };
        let mut kind = String::new();
        let mut data = String::new();
        for line in lines {
            let Ok(line) = line else { return };
            match line.split_once(':') {
                Some(("event", value)) => value.trim().clone_into(&mut kind),
                Some(("data", value)) => value.trim().clone_into(&mut data),
                Some(("id", value)) => value.trim().clone_into(last),
                _ if line.is_empty() && kind == "update" => {
                    let status: Value = serde_json::from_str(&data).unwrap();
                    self.0.lock().unwrap().push(plain(&status));
                    kind.clear();
                }
                _ => {}
            }
        }
    }

    /// Posts until the stream delivers something, which proves that it is open. Returns the posted texts.
    fn wait_open(&self, app: &App) -> BTreeSet<String> {
        let mut posted = BTreeSet::new();
        while self.0.lock().unwrap().is_empty() {
            let text = format!("is it open? {}", posted.len());
            app.post(&text);
            posted.insert(text);
            thread::sleep(LOOK);
        }
        posted
    }

    async fn wait_for(&self, texts: &BTreeSet<String>) -> Vec<String> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let delivered = self.0.lock().unwrap().clone();
            if texts.iter().all(|text| delivered.contains(text)) {
                return delivered;
            }
            let missing: Vec<_> = texts.iter().filter(|text| !delivered.contains(text)).take(5).collect();
            assert!(Instant::now() < deadline, "not delivered: {missing:?}");
            sleep(LOOK).await;
        }
    }
}

/// The text of a status without its markup.
fn plain(status: &Value) -> String {
    text(&status["content"]).replace("<p>", "").replace("</p>", "")
}

/// Users who post continuously until [`Crowd::stop`].
struct Crowd {
    stop: Arc<AtomicBool>,
    posted: Arc<AtomicUsize>,
    authors: Vec<JoinHandle<BTreeSet<String>>>,
}

impl Crowd {
    fn start(apps: &[App]) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let posted = Arc::new(AtomicUsize::new(0));
        let authors = apps.iter().cloned().map(|app| {
            let stop = Arc::clone(&stop);
            let posted = Arc::clone(&posted);
            start(move || {
                let mut texts = BTreeSet::new();
                while !stop.load(Ordering::Relaxed) {
                    let text = format!("{}-{}", app.name, texts.len());
                    assert_eq!(plain(&app.post(&text)), text);
                    texts.insert(text);
                    posted.fetch_add(1, Ordering::Relaxed);
                }
                texts
            })
        });
        Self { authors: authors.collect(), stop, posted }
    }

    async fn wait_for_posts(&self, more: usize) {
        let wanted = self.posted.load(Ordering::Relaxed) + more;
        let deadline = Instant::now() + PATIENCE;
        while self.posted.load(Ordering::Relaxed) < wanted {
            let has_failed = self.authors.iter().any(JoinHandle::is_finished);
            assert!(!has_failed && Instant::now() < deadline, "an app cannot post");
            sleep(LOOK).await;
        }
    }

    fn stop(self) -> BTreeSet<String> {
        self.stop.store(true, Ordering::Relaxed);
        self.authors.into_iter().flat_map(|author| author.join().unwrap()).collect()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apps_post_through_two_gateways_while_processes_are_killed_in_turn() {
    let cluster = Cluster::start(Ups::One).await;
    let [first, second, _] = cluster.gateways();
    let register = |number: usize| {
        let mut gateways = vec![first.clone(), second.clone()];
        gateways.rotate_left(number % 2);
        App::register(gateways, &format!("app{number}"))
    };
    let apps: Vec<App> = tokio::task::block_in_place(|| (0..APPS).map(register).collect());
    let reader = apps[0].clone();
    tokio::task::block_in_place(|| {
        for app in &apps[1..] {
            let followed = reader.call("POST", &format!("/api/v1/accounts/{}/follow", app.id), "", &Value::Null);
            assert_eq!(followed["following"], true);
        }
    });
    let delivered = Delivered::start(reader.clone());
    let before_all = tokio::task::block_in_place(|| delivered.wait_open(&apps[1]));
    let crowd = Crowd::start(&apps);
    crowd.wait_for_posts(2 * APPS).await;
    for id in ["W5", "M1", "W8", "M2", "M4", "W7"] {
        let before = cluster.wait("healthy", |status| status.is_healthy()).await;
        let pid = before.process(id).pid;
        signal(pid, Signal::KILL);
        cluster.wait(&format!("back: {id}"), |status| status.is_healthy() && status.process(id).pid != pid).await;
        crowd.wait_for_posts(2 * APPS).await;
    }
    let posted = tokio::task::block_in_place(|| crowd.stop());
    let delivered = delivered.wait_for(&posted).await;
    assert_eq!(delivered.iter().collect::<BTreeSet<_>>().len(), delivered.len(), "a post was delivered twice");
    let mut shown = Vec::new();
    let mut before = String::new();
    loop {
        let page = format!("/api/v1/timelines/home?limit=40{before}");
        let page = tokio::task::block_in_place(|| reader.get(&page));
        let Some(last) = page.as_array().unwrap().last() else { break };
        before = format!("&max_id={}", text(&last["id"]));
        shown.extend(page.as_array().unwrap().iter().map(plain));
    }
    assert_eq!(shown.len(), posted.len() + before_all.len(), "lost or doubled");
    assert_eq!(shown.into_iter().collect::<BTreeSet<_>>(), &posted | &before_all);
}
