//! The demo's bots. Each numbers its posts, times their acknowledgements, and reads them back to count them.
//!
//! A few post slowly enough to be read. One more on each host posts often and unlisted, so that a fault meets writes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde::Serialize;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::clock::now;
use crate::error::Error;
use gaggle_base::limits;
use gaggle_base::topology::Topology;
use gaggle_client::v2::{Client, Collection, NewPost, Operation, Value, Visibility};
use gaggle_client::{AckLevel, ClientError, ClientOptions, Identity, VersionVector};

/// The bots that the guest follows, and what they say in turn.
pub(super) const TALKERS: [(&str, &[&str]); 2] = [
    (
        "guide_bot",
        &[
            "Welcome to the #demo. Open Cluster status and stop a host: this timeline will keep moving.",
            "Kill a primary, and another process of its host is elected.",
            "Isolate a host. Each side keeps accepting posts, and they merge when you reconnect it.",
            "You can stop two of the three hosts. The last one still serves everybody.",
        ],
    ),
    (
        "goose_bot",
        &[
            "Honk. I number my posts, so you can see that none goes missing.",
            "When the goose at the front gets tired, another one takes over. #geese",
            "On the ground we are a gaggle. In the air we are a skein. #geese",
        ],
    ),
];
/// The pause between the posts of those, and between the unlisted ones.
const TALK_PAUSE: Duration = Duration::from_secs(12);
const PROBE_PAUSE: Duration = Duration::from_millis(250);
/// The pause between two counts.
const COUNT_PAUSE: Duration = Duration::from_secs(1);
/// A wait belongs to a fault if it begins within this time after it.
const MEASUREMENT: Duration = Duration::from_secs(5);

/// The result of reading acknowledged posts back.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(super) struct Tally {
    checked: u64,
    lost: u64,
    doubled: u64,
}

impl Tally {
    /// Compares the posts from 1 to `acknowledged` with how often each number was read.
    fn of(acknowledged: u64, read: &BTreeMap<u64, u64>) -> Self {
        let lost = acknowledged - read.range(1..acknowledged + 1).count() as u64;
        Self { checked: acknowledged, lost, doubled: read.values().map(|times| times - 1).sum() }
    }
}

#[derive(Default)]
struct Progress {
    acknowledged: u64,
    /// When the post that awaits its acknowledgement was sent.
    sent: Option<Instant>,
    measure_until: Option<Instant>,
    longest_wait: Duration,
    tally: Tally,
    needs_recount: bool,
}

impl Progress {
    /// The longest wait of the measurement, including one that continues.
    fn wait(&self) -> Duration {
        let current = self.sent.filter(|sent| Some(*sent) < self.measure_until);
        self.longest_wait.max(current.map_or(Duration::ZERO, |sent| sent.elapsed()))
    }
}

struct Bot {
    name: String,
    client: Client,
    /// A plain mutex, which is never held across an await.
    progress: Mutex<Progress>,
    post_now: Notify,
}

/// The running bots. Dropping them ends their tasks.
#[derive(Default)]
pub(super) struct Bots {
    all: Vec<Arc<Bot>>,
    tasks: JoinSet<Result<(), Error>>,
}

impl Bots {
    pub(super) async fn start(options: &ClientOptions, topology: &Topology) -> Result<Self, Error> {
        let mut bots = Self::default();
        for (name, lines) in TALKERS {
            let bot = bots.register(options.clone(), name.to_owned()).await?;
            bots.tasks.spawn(bot.post(lines, Visibility::Public, TALK_PAUSE));
        }
        for (number, host) in (1..).zip(&topology.hosts) {
            let bot = bots.register(options.clone().near(host.id), format!("probe{number}_bot")).await?;
            bots.tasks.spawn(bot.post(&["Measuring how long a post takes."], Visibility::Unlisted, PROBE_PAUSE));
        }
        Ok(bots)
    }

    async fn register(&mut self, options: ClientOptions, name: String) -> Result<Arc<Bot>, Error> {
        let client = sign_up(options.identity(Identity::generate().map_err(Error::failed)?), &name).await?;
        let bot = Arc::new(Bot { name, client, progress: Mutex::default(), post_now: Notify::new() });
        self.tasks.spawn(Arc::clone(&bot).count());
        self.all.push(Arc::clone(&bot));
        Ok(bot)
    }

    /// Makes every bot post at once, so that even a short pause is measured from its start.
    pub(super) fn begin_measurement(&self) {
        for bot in &self.all {
            let mut progress = bot.progress();
            progress.measure_until = Some(now() + MEASUREMENT);
            progress.longest_wait = Duration::ZERO;
            bot.post_now.notify_one();
        }
    }

    /// Has all posts read again, because a fault could also lose old ones.
    pub(super) fn recount(&self) {
        self.all.iter().for_each(|bot| bot.progress().needs_recount = true);
    }

    /// The longest time that a post has waited for its acknowledgement in the last measurement.
    pub(super) fn longest_wait(&self) -> Duration {
        self.all.iter().map(|bot| bot.progress().wait()).max().unwrap_or_default()
    }

    /// The sum of all bots' last counts.
    pub(super) fn tally(&self) -> Tally {
        self.all.iter().map(|bot| bot.progress().tally).fold(Tally::default(), |sum, one| Tally {
            checked: sum.checked + one.checked,
            lost: sum.lost + one.lost,
            doubled: sum.doubled + one.doubled,
        })
    }
}

/// Creates the account of a bot.
pub(super) async fn sign_up(options: ClientOptions, name: &str) -> Result<Client, Error> {
    let client = Client::connect(options).await?;
    client.login(name).ack(AckLevel::All).await?;
    for (collection, text) in [
        (Collection::DisplayName, name.replace("_bot", " (demo bot)").as_str()),
        (Collection::About, "An automated account of this demo."),
        (Collection::Preferences, r#"{"bot":true,"discoverable":false}"#),
    ] {
        client.write(Operation::set_own(collection, Value::Text(text.parse().map_err(Error::failed)?))).await?;
    }
    Ok(client)
}

impl Bot {
    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn post(
        self: Arc<Self>,
        lines: &'static [&'static str],
        visibility: Visibility,
        pause: Duration,
    ) -> Result<(), Error> {
        for (number, line) in (1..).zip(lines.iter().cycle()) {
            let text = format!("{number}. {line}").parse().map_err(Error::failed)?;
            let post = Operation::Post(NewPost { visibility: Some(visibility), ..NewPost::new(text) });
            let id = self.client.new_request_id();
            self.progress().sent = Some(now());
            // A failure counts as waiting.
            while self.client.write(post.clone()).id(id.clone()).await.is_err() {
                sleep(PROBE_PAUSE).await;
            }
            self.on_acknowledged(number);
            let _ = timeout(pause, self.post_now.notified()).await;
        }
        Ok(())
    }

    fn on_acknowledged(&self, number: u64) {
        let mut progress = self.progress();
        progress.longest_wait = progress.wait();
        progress.sent = None;
        progress.acknowledged = number;
    }

    /// Reads the new posts, and all of them after a fault or a discrepancy.
    async fn count(self: Arc<Self>) -> Result<(), Error> {
        let mut read = BTreeMap::new();
        let mut cursor = VersionVector::new();
        loop {
            sleep(COUNT_PAUSE).await;
            let is_complete = std::mem::take(&mut self.progress().needs_recount);
            if is_complete {
                read = BTreeMap::new();
                cursor = VersionVector::new();
            }
            let acknowledged = self.progress().acknowledged;
            if self.read(&mut read, &mut cursor).await.is_ok() {
                let tally = Tally::of(acknowledged, &read);
                let mut progress = self.progress();
                let is_clean = tally.lost + tally.doubled == 0;
                progress.needs_recount |= !is_clean;
                if is_clean || is_complete {
                    progress.tally = tally;
                }
            }
        }
    }

    async fn read(&self, read: &mut BTreeMap<u64, u64>, cursor: &mut VersionVector) -> Result<(), ClientError> {
        loop {
            let page =
                self.client.timeline().of(&self.name).limit(limits::TIMELINE_POSTS_MAX).since(cursor.clone()).await?;
            if page.posts.is_empty() {
                return Ok(());
            }
            for number in page.posts.iter().filter_map(|post| post.text.split_once('.')?.0.parse().ok()) {
                *read.entry(number).or_default() += 1;
            }
            *cursor = page.cursor;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_number_is_lost_only_if_it_was_acknowledged() {
        let read = BTreeMap::from([(1, 1), (3, 3), (5, 1)]);
        assert_eq!(Tally::of(3, &read), Tally { checked: 3, lost: 1, doubled: 2 });
        assert_eq!(Tally::of(0, &BTreeMap::new()), Tally::default());
    }
}
