//! People who post, each one post after the other, until told to stop.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use gaggle_client::{Notice, Notices, ShownPost};
use tokio::task::JoinSet;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::cluster::{Cluster, HOSTS};
use super::history::{History, Outcome, Record};
use super::new_request_id;
use super::user::{User, Watcher};
use super::{LOOK, PATIENCE};

/// The pause between an answer and the next post.
const PACE: Duration = Duration::from_millis(20);
/// After so many posts, their author reads the newest one.
const READ_AFTER: usize = 50;

/// The name of the nth author.
pub fn author_name(number: usize) -> String {
    format!("poster-{number}")
}

/// Whether a session was told since the last call that no host in reach holds all that it has seen.
pub fn is_missing_something(notices: &mut Notices) -> bool {
    let ready = std::iter::from_fn(|| unconstrained(notices.next()).now_or_never().flatten());
    ready.filter(|notice| matches!(notice, Notice::Missing { .. })).count() > 0
}

/// People who post.
#[derive(Debug)]
pub struct Posting {
    stop: CancellationToken,
    tasks: JoinSet<(User, Vec<Record>)>,
    posted: Arc<AtomicUsize>,
}

impl Posting {
    /// They begin.
    pub fn start(people: Vec<User>) -> Self {
        let (stop, posted, mut tasks) = (CancellationToken::new(), Arc::new(AtomicUsize::new(0)), JoinSet::new());
        for person in people {
            tasks.spawn(post_until(person, stop.clone(), Arc::clone(&posted)));
        }
        Self { stop, tasks, posted }
    }

    /// Waits until so many more posts were answered.
    pub async fn wait_for_posts(&self, more: usize) {
        let (wanted, deadline) = (self.posted.load(Ordering::Relaxed) + more, Instant::now() + PATIENCE);
        while self.posted.load(Ordering::Relaxed) < wanted {
            assert!(Instant::now() < deadline, "nobody gets an answer");
            sleep(LOOK).await;
        }
    }

    /// Stops them. Nobody saw an error.
    pub async fn stop(mut self) -> (History, Vec<User>) {
        self.stop.cancel();
        let (mut history, mut people) = (History::default(), Vec::new());
        while let Some(joined) = self.tasks.join_next().await {
            let (person, records) = joined.unwrap();
            people.push(person);
            history.0.extend(records);
        }
        history.assert_no_errors();
        (history, people)
    }
}

/// Somebody watches while others post.
#[derive(Debug)]
pub struct Load {
    posting: Posting,
    watcher: Watcher,
}

impl Load {
    /// Logs so many people in, and one who watches them all; they begin to post.
    pub async fn start(cluster: &Cluster, count: usize) -> Self {
        let mut people = Vec::new();
        for number in 0..count {
            people.push(User::login(cluster, &author_name(number)).await);
        }
        let names: Vec<String> = people.iter().map(|person| person.name.clone()).collect();
        let watcher = Watcher::start(User::login(cluster, "watcher").await, &names).await;
        Self { posting: Posting::start(people), watcher }
    }

    /// Waits until so many more posts were answered.
    pub async fn wait_for_posts(&self, more: usize) {
        self.posting.wait_for_posts(more).await;
    }

    /// Stops, and checks the history: nobody saw an error, the feed told everything once, and every host shows the
    /// same. Returns the history and the people.
    pub async fn finish(self, cluster: &Cluster) -> (History, Vec<User>) {
        let (history, mut people) = self.stop().await;
        let watcher = people.pop().unwrap();
        check_hosts(cluster, &history, &watcher).await;
        (history, people)
    }

    /// As `finish`, without a look at the hosts. The last of the people is the one who watched.
    pub async fn stop(mut self) -> (History, Vec<User>) {
        let (history, mut people) = self.posting.stop().await;
        let live = self.watcher.take(&history.acknowledged()).await;
        history.check_feed(&live).unwrap_or_else(|error| panic!("the feed: {error}"));
        people.push(self.watcher.person);
        (history, people)
    }
}

/// Every host must come to show this history to somebody who joined all, and all hosts in one order.
pub async fn check_hosts(cluster: &Cluster, history: &History, reader: &User) {
    let vector = history.vector();
    cluster.wait_converged(&vector).await;
    let mut timelines = Vec::new();
    for host in HOSTS {
        let there = reader.again_at(cluster, host).await;
        timelines.push((host, wait_shown(history, host, async || there.timeline().await).await));
    }
    let ids = |place: usize| timelines[place].1.iter().map(|post| &post.id).collect::<Vec<_>>();
    for place in 1..timelines.len() {
        assert_eq!(ids(0), ids(place), "{} and {} differ", timelines[0].0, timelines[place].0);
    }
}

/// Reads until all of a history is shown. A host may be behind for a moment, but never wrong.
pub async fn wait_shown(history: &History, host: &str, read: impl AsyncFn() -> Vec<ShownPost>) -> Vec<ShownPost> {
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
    let (mut notices, mut is_missing) = (person.client.notices(), false);
    while !stop.is_cancelled() {
        let mut record = post(&person, format!("{} says {}", person.name, records.len())).await;
        // A notice that comes with the answer to one post may be about the next one, too.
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

/// Posts and remembers.
pub async fn post(person: &User, text: String) -> Record {
    let (id, called) = (new_request_id(), Instant::now());
    let outcome = match person.post(id.clone(), &text).await {
        Ok(written) => Outcome::Acknowledged(Box::new(written)),
        Err(error) => Outcome::Error(error.to_string()),
    };
    Record { author: person.name.clone(), id, text, called, answered: Instant::now(), outcome, is_after_gap: false }
}
