//! The synthetic users of a benchmark: how they are set up, whom they follow, and the requests that they make.
//!
//! Many users share a connection. The benchmark authenticates with a process's key and acts on their behalf, as a gateway does.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};
use tokio::task::JoinSet;

use crate::error::Error;
use gaggle_base::limits;
use gaggle_base::topology::AckLevel;
use gaggle_client::v2::{Operation, Stream, StreamEvent, StreamKind, Timeline};
use gaggle_client::{
    Client, ClientError, ClientOptions, HostId, PublicKey, SessionToken, VersionVector, Written, random_bytes,
};

/// How many accounts each user follows.
const FOLLOWED: usize = 20;
/// The skew of the follower counts: the nth user has n^-0.75 times as many followers as the first.
const ZIPF_EXPONENT: f64 = 0.75;
/// Users that are set up concurrently, so that their writes share syncs.
const PREPARED_AT_ONCE: usize = 512;
/// The words of posts.
const WORDS: [&str; 16] = [
    "bird", "calm", "dawn", "east", "fish", "gull", "hill", "lake", "mist", "nest", "pond", "rain", "reed", "swan",
    "wind", "wing",
];

/// The state that all users of a benchmark share.
#[derive(Debug)]
pub(super) struct Population {
    /// The prefix of their names, which is unique to this run.
    prefix: String,
    ack: AckLevel,
    /// The options for their connections.
    options: ClientOptions,
    /// The cumulative Zipf weights, by user number.
    weights: Vec<f64>,
    /// The number of users, including those registered during the run.
    count: AtomicUsize,
}

/// One synthetic user.
#[derive(Debug)]
pub(super) struct User {
    population: Arc<Population>,
    number: usize,
    client: Client,
    followed: Vec<usize>,
    /// A connection to another host, and a stream of this user's posts on it.
    live: Option<(Client, Stream)>,
}

/// The state of the users when the measurement starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Setup {
    /// They are registered.
    Registered,
    /// They also follow others and have posted once, so all timelines are full.
    Following,
}

/// A randomly seeded generator.
pub(super) fn random() -> Result<ChaCha8Rng, Error> {
    Ok(ChaCha8Rng::from_seed(random_bytes()?))
}

/// A random number below `bound`.
pub(super) fn below(random: &mut ChaCha8Rng, bound: usize) -> usize {
    usize::try_from(random.next_u64() % u64::try_from(bound.max(1)).unwrap_or(1)).unwrap_or(0)
}

/// Picks the index of one of a client's users, weighted by popularity.
pub(super) fn pick_popular(users: &[User], random: &mut ChaCha8Rng) -> usize {
    users.first().map_or(0, |one| one.population.sample(random) * users.len() / one.population.weights.len())
}

impl Population {
    pub(super) fn new(users: usize, ack: AckLevel, options: ClientOptions) -> Result<Arc<Self>, Error> {
        let ranks = (1..=u32::try_from(users).unwrap_or(u32::MAX)).map(f64::from);
        let weights = ranks.scan(0.0, |sum, rank| {
            *sum += rank.powf(-ZIPF_EXPONENT);
            Some(*sum)
        });
        let prefix = format!("bench-{:08x}-", random()?.next_u32());
        let count = AtomicUsize::new(users);
        Ok(Arc::new(Self { prefix, ack, options, weights: weights.collect(), count }))
    }

    /// Connects with a session token, to the host `via` or to the one that the cluster assigns.
    pub(super) async fn connect(&self, via: Option<HostId>, token: &SessionToken) -> Result<Client, ClientError> {
        let options = self.options.clone().token(token.clone());
        Client::connect(if via.is_some() { options.via(via) } else { options }).await
    }

    /// Counts the users' posts that are newer than `before`.
    pub(super) async fn count_posts(&self, client: &Client, before: SessionToken) -> Result<u64, Error> {
        let mut count = 0;
        let mut since = before.vector;
        loop {
            let request = client.timeline().posts(Timeline::Public).limit(limits::ANSWER_POSTS_MAX).since(since);
            let page = request.await?;
            if page.posts.is_empty() {
                return Ok(count);
            }
            let theirs = page.posts.iter().filter(|post| post.author.starts_with(&self.prefix)).count();
            count += u64::try_from(theirs).unwrap_or(0);
            since = page.cursor;
        }
    }

    fn name(&self, number: usize) -> String {
        format!("{}{number}", self.prefix)
    }

    /// Picks a user number from the Zipf distribution.
    #[expect(clippy::cast_precision_loss, reason = "53 bits are enough for a random choice")]
    fn sample(&self, random: &mut ChaCha8Rng) -> usize {
        let total = self.weights.last().copied().unwrap_or_default();
        let at = random.next_u64() as f64 / u64::MAX as f64 * total;
        self.weights.partition_point(|weight| *weight < at).min(self.weights.len().saturating_sub(1))
    }

    /// Registers a user on this connection.
    async fn register(self: Arc<Self>, number: usize, key: PublicKey, client: Client) -> Result<User, ClientError> {
        let client = client.on_behalf_of(key);
        client.login(&self.name(number)).ack(self.ack).await?;
        Ok(User { population: self, number, client, followed: Vec::new(), live: None })
    }

    /// Sets up all users. Returns them grouped by client; the clients are distributed over the connections.
    pub(super) async fn prepare(
        self: Arc<Self>,
        connections: &[Client],
        clients: usize,
        setup: Setup,
    ) -> Result<Vec<Vec<User>>, Error> {
        let mut random = random()?;
        let register = |number| {
            let connection = &connections[number % clients % connections.len()];
            Arc::clone(&self).register(number, new_key(&mut random), connection.clone())
        };
        let mut users = for_all(0..self.weights.len(), register).await?;
        if setup == Setup::Following {
            let follow_others = |mut user: User| {
                let others = user.pick_unfollowed(&mut random, FOLLOWED.min(self.weights.len() - 1));
                async move {
                    for other in others {
                        user.follow(other).await?;
                    }
                    Ok(user)
                }
            };
            users = for_all(users, follow_others).await?;
            users = for_all(users, async |user| user.post(0).await.map(|_| user)).await?;
        }
        // They finished in any order, but `pick_popular` relies on their indexes.
        users.sort_unstable_by_key(|user| user.number);
        let mut groups: Vec<Vec<User>> = Vec::new();
        groups.resize_with(clients, Vec::new);
        for user in users {
            groups[user.number % clients].push(user);
        }
        Ok(groups)
    }
}

/// A text of 70 bytes, with a word for each hexadecimal digit of a number. Digits would look like a wallet's address, and
/// the detector of spam waves would then do work that ordinary posts do not cause.
fn sentence(number: u64) -> String {
    let words: Vec<&str> = (0..14).map(|place| WORDS[(number >> (4 * place) & 15) as usize]).collect();
    words.join(" ") + "."
}

/// A random public key. It never authenticates a connection, so it needs no private key.
fn new_key(random: &mut ChaCha8Rng) -> PublicKey {
    let mut key = [0; 32];
    random.fill_bytes(&mut key);
    PublicKey(key)
}

/// Runs `work` on every item, with bounded concurrency.
async fn for_all<T, W>(each: impl IntoIterator<Item = T>, mut work: impl FnMut(T) -> W) -> Result<Vec<User>, Error>
where
    W: Future<Output = Result<User, ClientError>> + Send + 'static,
{
    let mut running = JoinSet::new();
    let mut done = Vec::new();
    let mut each = each.into_iter();
    loop {
        while running.len() < PREPARED_AT_ONCE
            && let Some(next) = each.next()
        {
            running.spawn(work(next));
        }
        let Some(finished) = running.join_next().await else { return Ok(done) };
        done.push(finished??);
    }
}

impl User {
    /// Picks `count` users that this user does not follow.
    fn pick_unfollowed(&self, random: &mut ChaCha8Rng, count: usize) -> Vec<usize> {
        let mut found = Vec::new();
        while found.len() < count {
            let other = self.population.sample(random);
            if other != self.number && !self.followed.contains(&other) && !found.contains(&other) {
                found.push(other);
            }
        }
        found
    }

    async fn write(&self, op: Operation) -> Result<Written, ClientError> {
        self.client.write(op).ack(self.population.ack).await
    }

    async fn follow(&mut self, other: usize) -> Result<Written, ClientError> {
        let written = self.write(Operation::follow(self.population.name(other))).await?;
        self.followed.push(other);
        Ok(written)
    }

    /// Follows or unfollows a user, with equal probability. Returns the operation's name in the report, and its result.
    pub(super) async fn follow_or_unfollow(
        &mut self,
        random: &mut ChaCha8Rng,
    ) -> (&'static str, Result<Written, ClientError>) {
        let index = below(random, self.followed.len());
        let follows_all = self.followed.len() + 1 == self.population.weights.len();
        if self.followed.is_empty() || (!follows_all && below(random, 2) == 0) {
            let other = self.pick_unfollowed(random, 1)[0];
            return ("join", self.follow(other).await);
        }
        let unfollowed = self.write(Operation::unfollow(self.population.name(self.followed[index]))).await;
        if unfollowed.is_ok() {
            self.followed.swap_remove(index);
        }
        ("leave", unfollowed)
    }

    /// Posts 70 bytes.
    pub(super) async fn post(&self, number: u64) -> Result<Written, ClientError> {
        self.client.post(&sentence(number)).ack(self.population.ack).await
    }

    /// Reads the newest 20 posts of the user's timeline.
    pub(super) async fn timeline(&self) -> Result<(), ClientError> {
        self.client.timeline().await.map(|_| ())
    }

    /// Registers a new user on the same connection.
    pub(super) async fn register_user(&self, random: &mut ChaCha8Rng) -> Result<(), ClientError> {
        self.register_on(self.client.clone(), random).await
    }

    /// Registers a new user on a new connection.
    pub(super) async fn connect_and_register_user(&self, random: &mut ChaCha8Rng) -> Result<(), ClientError> {
        self.register_on(self.population.connect(None, &SessionToken::default()).await?, random).await
    }

    async fn register_on(&self, client: Client, random: &mut ChaCha8Rng) -> Result<(), ClientError> {
        let number = self.population.count.fetch_add(1, Ordering::Relaxed);
        Arc::clone(&self.population).register(number, new_key(random), client).await.map(|_| ())
    }

    /// Opens the stream of this user's posts that [`post_live`](Self::post_live) waits on.
    pub(super) async fn watch(&mut self, elsewhere: &Client) {
        let list = StreamKind::By(self.population.name(self.number));
        self.live = Some((elsewhere.clone(), elsewhere.subscribe(list, VersionVector::new()).await));
    }

    /// Posts 70 bytes, and waits until the stream on the other host delivers the post.
    pub(super) async fn post_live(&mut self, number: u64) -> Result<Written, ClientError> {
        let id = self.client.new_request_id();
        let text = sentence(number);
        let (_, live) = self.live.as_mut().ok_or(ClientError::Closed)?;
        let shown = async {
            while let Some(item) = live.next().await {
                if matches!(item?, StreamEvent::Post(post) if post.id == id) {
                    return Ok(());
                }
            }
            Err(ClientError::Closed)
        };
        let posted = self.client.post(&text).id(id.clone()).ack(self.population.ack);
        tokio::try_join!(posted.into_future(), shown).map(|(written, ())| written)
    }
}
