//! A background load for fault tests: users who post continuously, each with one request at a time.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use gaggle_client::v2::PostView;
use gaggle_client::{Notice, Notices};
use tokio::task::JoinSet;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::cluster::{Cluster, HOSTS};
use super::history::{History, Outcome, Record};
use super::new_request_id;
use super::user::{User, Watcher};
use super::{LOOK, PATIENCE};

/// The pause between a response and the next post.
const PACE: Duration = Duration::from_millis(20);
/// Each author reads back one in this many posts, to check read-your-writes.
const READ_AFTER: usize = 50;

/// The name of the nth author.
pub fn author_name(number: usize) -> String {
    format!("poster-{number}")
}

/// Drains the notices, and returns whether one reported that no reachable host has everything that the session has
/// seen.
pub fn is_missing_something(notices: &mut Notices) -> bool {
    let ready = std::iter::from_fn(|| unconstrained(notices.next()).now_or_never().flatten());
    ready.filter(|notice| matches!(notice, Notice::Missing { .. })).count() > 0
}

/// Users who post in the background.
#[derive(Debug)]
pub struct Posting {
    stop: CancellationToken,
    tasks: JoinSet<(User, Vec<Record>)>,
    posted: Arc<AtomicUsize>,
}

impl Posting {
    /// Starts a posting task for each user.
    pub fn start(users: Vec<User>) -> Self {
        let stop = CancellationToken::new();
        let posted = Arc::new(AtomicUsize::new(0));
        let mut tasks = JoinSet::new();
        for person in users {
            tasks.spawn(post_until(person, stop.clone(), Arc::clone(&posted)));
        }
        Self { stop, tasks, posted }
    }

    /// Waits until `more` further posts have received a response.
    pub async fn wait_for_posts(&self, more: usize) {
        let wanted = self.posted.load(Ordering::Relaxed) + more;
        let deadline = Instant::now() + PATIENCE;
        while self.posted.load(Ordering::Relaxed) < wanted {
            assert!(Instant::now() < deadline, "posts get no responses");
            sleep(LOOK).await;
        }
    }

    /// Stops posting, and asserts that no user saw an error.
    pub async fn stop(mut self) -> (History, Vec<User>) {
        self.stop.cancel();
        let mut history = History::default();
        let mut users = Vec::new();
        while let Some(joined) = self.tasks.join_next().await {
            let (person, records) = joined.unwrap();
            users.push(person);
            history.0.extend(records);
        }
        history.assert_no_errors();
        (history, users)
    }
}

/// Users who post, and a watcher who streams their posts.
#[derive(Debug)]
pub struct Load {
    posting: Posting,
    watcher: Watcher,
}

impl Load {
    /// Logs in `count` authors and a watcher who follows them all, and starts posting.
    pub async fn start(cluster: &Cluster, count: usize) -> Self {
        let mut users = Vec::new();
        for number in 0..count {
            users.push(User::login(cluster, &author_name(number)).await);
        }
        let names: Vec<String> = users.iter().map(|person| person.name.clone()).collect();
        let watcher = Watcher::start(User::login(cluster, "watcher").await, &names).await;
        Self { posting: Posting::start(users), watcher }
    }

    /// Waits until `more` further posts have received a response.
    pub async fn wait_for_posts(&self, more: usize) {
        self.posting.wait_for_posts(more).await;
    }

    /// Stops posting, and checks that no user saw an error, that the feed delivered each post once, and that all hosts
    /// show the same timeline. Returns the history and the authors.
    pub async fn finish(self, cluster: &Cluster) -> (History, Vec<User>) {
        let (history, mut users) = self.stop().await;
        let watcher = users.pop().unwrap();
        check_hosts(cluster, &history, &watcher).await;
        (history, users)
    }

    /// Like `finish`, but does not check the hosts. The last of the returned users is the watcher.
    pub async fn stop(mut self) -> (History, Vec<User>) {
        let (history, mut users) = self.posting.stop().await;
        let live = self.watcher.take(&history.acknowledged()).await;
        history.check_feed(&live).unwrap_or_else(|error| panic!("the feed: {error}"));
        users.push(self.watcher.person);
        (history, users)
    }
}

/// Waits until every host shows the history to `reader`, who follows all its authors, and asserts that the order is the
/// same everywhere.
pub async fn check_hosts(cluster: &Cluster, history: &History, reader: &User) {
    let vector = history.vector();
    cluster.wait_converged(&vector).await;
    let mut timelines = Vec::new();
    for host in HOSTS {
        let there = reader.again_at(cluster, host).await;
        timelines.push((host, wait_shown(history, host, async || there.timeline().await).await));
    }
    let ids = |index: usize| timelines[index].1.iter().map(|post| &post.id).collect::<Vec<_>>();
    for index in 1..timelines.len() {
        assert_eq!(ids(0), ids(index), "{} and {} differ", timelines[0].0, timelines[index].0);
    }
}

/// Reads until all of a history is shown. A host may be behind for a moment, but never wrong.
pub async fn wait_shown(history: &History, host: &str, read: impl AsyncFn() -> Vec<PostView>) -> Vec<PostView> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let shown = read().await;
        match history.check(&shown) {
            Ok(()) => return shown,
            Err(error) if error.contains("are missing") && Instant::now() < deadline => sleep(LOOK).await,
            Err(error) => panic!("{host}: {error}"),
        }
    }
}

async fn post_until(person: User, stop: CancellationToken, posted: Arc<AtomicUsize>) -> (User, Vec<Record>) {
    let mut records: Vec<Record> = Vec::new();
    let mut notices = person.client.notices();
    let mut is_missing = false;
    while !stop.is_cancelled() {
        let mut record = post(&person, format!("{} says {}", person.name, records.len())).await;
        // A notice that arrives with one post's response may affect the next post too.
        let was_missing = std::mem::replace(&mut is_missing, is_missing_something(&mut notices));
        record.is_after_gap = was_missing || is_missing;
        if records.len().is_multiple_of(READ_AFTER) && matches!(record.outcome, Outcome::Acknowledged(_)) {
            let shown = person.newest_of(&person.name, 1).await;
            is_missing |= is_missing_something(&mut notices);
            let newest = shown.first().map(|post| &post.id);
            assert!(is_missing || newest == Some(&record.id), "{} does not see {record:?}", person.name);
        }
        records.push(record);
        posted.fetch_add(1, Ordering::Relaxed);
        sleep(PACE).await;
    }
    (person, records)
}

/// Makes a post, and returns its record for the history.
pub async fn post(person: &User, text: String) -> Record {
    let id = new_request_id();
    let called = Instant::now();
    let outcome = match person.post(id.clone(), &text).await {
        Ok(written) => Outcome::Acknowledged(Box::new(written)),
        Err(error) => Outcome::Error(error.to_string()),
    };
    Record { author: person.name.clone(), id, text, called, answered: Instant::now(), outcome, is_after_gap: false }
}
