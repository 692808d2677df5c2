//! The load of a drill: clients that post in a loop, and the pauses between their acknowledgements.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::clock::now;
use crate::error::Error;
use gaggle_base::id::VersionVector;
use gaggle_base::limits;
use gaggle_client::v2::{Operation, Timeline};
use gaggle_client::{Client, ClientOptions, Identity};

/// The delay between a response and the next post, which leaves CPU time for ten processes on two cores.
const PACE: Duration = Duration::from_millis(2);
/// The delay after an error.
const ERROR_PAUSE: Duration = Duration::from_millis(20);
/// Acknowledgements that each client receives between two faults, so that each pause has one cause.
const ACKS_BETWEEN_FAULTS: u64 = 10;
/// How long those acknowledgements may take.
const ACKS_TIMEOUT: Duration = Duration::from_secs(60);
/// How often the acknowledgements are counted.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The acknowledgements that one client received. A plain mutex guards them, and is never held across an await.
#[derive(Debug)]
struct Acks {
    count: u64,
    last: Instant,
    /// The longest time between two of them since the last reset.
    pause: Duration,
}

type Shared = Arc<Mutex<Acks>>;

/// The running clients.
#[derive(Debug)]
pub(super) struct Load {
    clients: Vec<Shared>,
    stop: CancellationToken,
    posting: JoinSet<Result<Totals, Error>>,
}

/// The outcome of all posts.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Totals {
    pub posts: u64,
    pub errors: u64,
    pub first_error: Option<String>,
    /// Posts that were acknowledged but are missing from the timeline.
    pub lost: u64,
    /// Extra occurrences of posts in the timeline.
    pub duplicated: u64,
}

fn lock(acks: &Shared) -> MutexGuard<'_, Acks> {
    acks.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Load {
    /// Registers one account per client. They start to post when all are registered.
    pub(super) async fn start(options: &ClientOptions, clients: u32) -> Result<Self, Error> {
        let mut accounts = Vec::new();
        for number in 0..clients {
            let name = format!("drill-{number}");
            let identity = Identity::generate().map_err(Error::failed)?;
            let client = Client::connect(options.clone().identity(identity)).await?;
            client.login(&name).await?;
            accounts.push((name, client));
        }
        let mut clients = Vec::new();
        let stop = CancellationToken::new();
        let mut posting = JoinSet::new();
        for (name, client) in accounts {
            let acks = Arc::new(Mutex::new(Acks { count: 0, last: now(), pause: Duration::ZERO }));
            posting.spawn(post_until(stop.clone(), client, name, Arc::clone(&acks)));
            clients.push(acks);
        }
        Ok(Self { clients, stop, posting })
    }

    /// Forgets the pauses so far.
    pub(super) fn reset_pauses(&self) {
        self.clients.iter().for_each(|client| lock(client).pause = Duration::ZERO);
    }

    /// Each client's longest pause that has ended since the last reset.
    pub(super) fn pauses(&self) -> Vec<Duration> {
        self.clients.iter().map(|client| lock(client).pause).collect()
    }

    /// Waits until every client has received [`ACKS_BETWEEN_FAULTS`] more acknowledgements.
    pub(super) async fn wait_for_acks(&self) -> Result<(), Error> {
        let counts = || self.clients.iter().map(|client| lock(client).count);
        let wanted: Vec<u64> = counts().map(|count| count + ACKS_BETWEEN_FAULTS).collect();
        let deadline = now() + ACKS_TIMEOUT;
        while counts().zip(&wanted).any(|(count, wanted)| count < *wanted) {
            if now() > deadline {
                return Err(Error::failed("some clients received no response for a minute"));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Stops all clients, and returns the outcome of their posts.
    pub(super) async fn finish(mut self) -> Result<Totals, Error> {
        self.stop.cancel();
        let mut totals = Totals::default();
        while let Some(joined) = self.posting.join_next().await {
            totals.add(joined??);
        }
        Ok(totals)
    }
}

/// Posts consecutive numbers, and finally checks that the timeline has each acknowledged one exactly once.
async fn post_until(stop: CancellationToken, client: Client, name: String, acks: Shared) -> Result<Totals, Error> {
    let mut results = Vec::new();
    while !stop.is_cancelled() {
        let number = results.len();
        let id = format!("{name}/{number}").parse().map_err(Error::failed)?;
        let text = number.to_string().parse().map_err(Error::failed)?;
        let result = client.write(Operation::post(text)).id(id).await;
        let pause = if result.is_ok() { PACE } else { ERROR_PAUSE };
        if result.is_ok() {
            let mut acks = lock(&acks);
            let at = now();
            acks.pause = acks.pause.max(at - acks.last);
            acks.count += 1;
            acks.last = at;
        }
        results.push(result.map(|_| ()).map_err(|error| error.to_string()));
        tokio::time::sleep(pause).await;
    }
    let shown = shown(&client, &name).await?;
    client.close().await;
    Ok(Totals::of(&results, &shown))
}

/// Counts how often each text occurs in a user's posts.
async fn shown(client: &Client, name: &str) -> Result<BTreeMap<String, u64>, Error> {
    let mut shown = BTreeMap::new();
    let mut since = VersionVector::new();
    loop {
        let page = client
            .timeline()
            .posts(Timeline::By(name.to_owned()))
            .limit(limits::TIMELINE_POSTS_MAX)
            .since(since)
            .await?;
        if page.posts.is_empty() {
            return Ok(shown);
        }
        for post in page.posts {
            *shown.entry(post.text).or_insert(0) += 1;
        }
        since = page.cursor;
    }
}

impl Totals {
    /// Compares the responses to one user's posts with the timeline.
    fn of(results: &[Result<(), String>], shown: &BTreeMap<String, u64>) -> Self {
        let mut totals = Self::default();
        for (number, result) in results.iter().enumerate() {
            let times = shown.get(&number.to_string()).copied().unwrap_or(0);
            totals.posts += 1;
            totals.duplicated += times.saturating_sub(1);
            match result {
                Ok(()) => totals.lost += u64::from(times == 0),
                // A failed post may or may not have been stored.
                Err(error) => {
                    totals.errors += 1;
                    totals.first_error.get_or_insert_with(|| error.clone());
                }
            }
        }
        totals
    }

    fn add(&mut self, other: Self) {
        self.posts += other.posts;
        self.errors += other.errors;
        self.first_error = self.first_error.take().or(other.first_error);
        self.lost += other.lost;
        self.duplicated += other.duplicated;
    }

    /// Whether no post failed, was lost or was duplicated.
    pub fn is_clean(&self) -> bool {
        (self.errors, self.lost, self.duplicated) == (0, 0, 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_and_duplicated_posts_are_counted() {
        let results = [Ok(()), Ok(()), Ok(()), Err("no response".to_owned())];
        let totals = |shown: &[(&str, u64)]| {
            let shown = shown.iter().map(|(text, times)| ((*text).to_owned(), *times)).collect();
            let totals = Totals::of(&results, &shown);
            (totals.posts, totals.errors, totals.lost, totals.duplicated)
        };
        assert_eq!(totals(&[("0", 1), ("1", 1), ("2", 1)]), (4, 1, 0, 0));
        assert_eq!(totals(&[("0", 1), ("1", 1), ("2", 1), ("3", 1)]), (4, 1, 0, 0));
        assert_eq!(totals(&[("0", 1), ("2", 3)]), (4, 1, 1, 2));
    }
}
