//! The people of a load: their connections, whom they have joined, what they do, and how they are prepared.
//!
//! Many share a connection. The bench has the key of one of the cluster's processes, and asks in their names, as the web
//! does.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};
use tokio::task::JoinSet;

use crate::cli::failure::Failure;
use crate::client::{
    Client, ClientError, ClientOptions, Feed, FeedItem, HostId, LiveList, PostList, PublicKey, SessionToken,
    VersionVector, WriteOp, Written, random_bytes,
};
use crate::limits;
use crate::topology::AckLevel;

/// How many others each person has joined.
const JOINED: usize = 20;
/// How unequally: the nth person is joined by n^-0.75 times as many as the first one.
const ZIPF_EXPONENT: f64 = 0.75;
/// People who are prepared at a time, so that their writes share syncs.
const PREPARED_AT_ONCE: usize = 512;

/// What all people share.
#[derive(Debug)]
pub(super) struct Crowd {
    /// Their names begin with it, and those of no other load.
    prefix: String,
    ack: AckLevel,
    /// For their connections.
    options: ClientOptions,
    /// For each person, the weight of all up to this one.
    weights: Vec<f64>,
    /// Everybody so far, newcomers included.
    count: AtomicUsize,
}

/// One of them.
#[derive(Debug)]
pub(super) struct Person {
    crowd: Arc<Crowd>,
    number: usize,
    client: Client,
    joined: Vec<usize>,
    /// The own posts, as another host shows them, and the connection to there.
    live: Option<(Client, Feed)>,
}

/// How people begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Beginning {
    /// They have a name.
    Registered,
    /// They have also joined others, and then posted something: all timelines are full.
    Acquainted,
}

/// A generator with a seed of its own.
pub(super) fn random() -> Result<ChaCha8Rng, Failure> {
    Ok(ChaCha8Rng::from_seed(random_bytes()?))
}

/// Any number below this.
pub(super) fn below(random: &mut ChaCha8Rng, bound: usize) -> usize {
    usize::try_from(random.next_u64() % u64::try_from(bound.max(1)).unwrap_or(1)).unwrap_or(0)
}

/// The place of one of these, whom one of the clients has got: the more people would join somebody, the more often.
pub(super) fn famous(people: &[Person], random: &mut ChaCha8Rng) -> usize {
    people.first().map_or(0, |one| one.crowd.somebody(random) * people.len() / one.crowd.weights.len())
}

impl Crowd {
    pub(super) fn new(people: usize, ack: AckLevel, options: ClientOptions) -> Result<Arc<Self>, Failure> {
        let ranks = (1..=u32::try_from(people).unwrap_or(u32::MAX)).map(f64::from);
        let weights = ranks.scan(0.0, |sum, rank| {
            *sum += rank.powf(-ZIPF_EXPONENT);
            Some(*sum)
        });
        let (prefix, count) = (format!("bench-{:08x}-", random()?.next_u32()), AtomicUsize::new(people));
        Ok(Arc::new(Self { prefix, ack, options, weights: weights.collect(), count }))
    }

    /// Connects at the host that the cluster assigns, or at this one, to see no less than this.
    pub(super) async fn connect(&self, via: Option<HostId>, token: &SessionToken) -> Result<Client, ClientError> {
        let options = self.options.clone().token(token.clone());
        Client::connect(if via.is_some() { options.via(via) } else { options }).await
    }

    /// Counts their posts that came after what was seen before.
    pub(super) async fn count_posts(&self, client: &Client, before: SessionToken) -> Result<u64, Failure> {
        let (mut count, mut since) = (0, before.vector);
        loop {
            let request = client.timeline().posts(PostList::Everybody).limit(limits::ANSWER_POSTS_MAX).since(since);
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

    /// Somebody whom people would join.
    #[expect(clippy::cast_precision_loss, reason = "53 bits are plenty for chance")]
    fn somebody(&self, random: &mut ChaCha8Rng) -> usize {
        let total = self.weights.last().copied().unwrap_or_default();
        let at = random.next_u64() as f64 / u64::MAX as f64 * total;
        self.weights.partition_point(|weight| *weight < at).min(self.weights.len().saturating_sub(1))
    }

    /// Registers somebody on this connection.
    async fn register(self: Arc<Self>, number: usize, key: PublicKey, client: Client) -> Result<Person, ClientError> {
        let client = client.on_behalf_of(key);
        client.login(&self.name(number)).ack(self.ack).await?;
        Ok(Person { crowd: self, number, client, joined: Vec::new(), live: None })
    }

    /// Makes everybody. They are dealt out to the clients, and the clients to the connections.
    pub(super) async fn prepare(
        self: Arc<Self>,
        connections: &[Client],
        clients: usize,
        beginning: Beginning,
    ) -> Result<Vec<Vec<Person>>, Failure> {
        let mut random = random()?;
        let register = |number| {
            let connection = &connections[number % clients % connections.len()];
            Arc::clone(&self).register(number, new_key(&mut random), connection.clone())
        };
        let mut people = for_all(0..self.weights.len(), register).await?;
        if beginning == Beginning::Acquainted {
            let join_others = |mut person: Person| {
                let others = person.strangers(&mut random, JOINED.min(self.weights.len() - 1));
                async move {
                    for other in others {
                        person.join(other).await?;
                    }
                    Ok(person)
                }
            };
            people = for_all(people, join_others).await?;
            people = for_all(people, async |person| person.post(0).await.map(|_| person)).await?;
        }
        // They got ready in any order, and `famous` goes by their places.
        people.sort_unstable_by_key(|person| person.number);
        let mut groups: Vec<Vec<Person>> = Vec::new();
        groups.resize_with(clients, Vec::new);
        for person in people {
            groups[person.number % clients].push(person);
        }
        Ok(groups)
    }
}

/// Nobody proves this key, so it need not belong to a signature.
fn new_key(random: &mut ChaCha8Rng) -> PublicKey {
    let mut key = [0; 32];
    random.fill_bytes(&mut key);
    PublicKey(key)
}

/// Does this for each, some hundred at a time.
async fn for_all<T, W>(each: impl IntoIterator<Item = T>, mut work: impl FnMut(T) -> W) -> Result<Vec<Person>, Failure>
where
    W: Future<Output = Result<Person, ClientError>> + Send + 'static,
{
    let (mut running, mut done) = (JoinSet::new(), Vec::new());
    let mut each = each.into_iter();
    loop {
        while running.len() < PREPARED_AT_ONCE
            && let Some(next) = each.next()
        {
            running.spawn(work(next));
        }
        let Some(joined) = running.join_next().await else { return Ok(done) };
        done.push(joined.map_err(|error| Failure::failed(format!("a client ended: {error}")))??);
    }
}

impl Person {
    /// So many whom this person has not joined.
    fn strangers(&self, random: &mut ChaCha8Rng, count: usize) -> Vec<usize> {
        let mut found = Vec::new();
        while found.len() < count {
            let other = self.crowd.somebody(random);
            if other != self.number && !self.joined.contains(&other) && !found.contains(&other) {
                found.push(other);
            }
        }
        found
    }

    async fn write(&self, op: WriteOp) -> Result<Written, ClientError> {
        self.client.write(op).ack(self.crowd.ack).await
    }

    async fn join(&mut self, other: usize) -> Result<Written, ClientError> {
        let written = self.write(WriteOp::join(self.crowd.name(other))).await?;
        self.joined.push(other);
        Ok(written)
    }

    /// Joins somebody new, or leaves somebody, each as often as the other.
    pub(super) async fn join_or_leave(
        &mut self,
        random: &mut ChaCha8Rng,
    ) -> (&'static str, Result<Written, ClientError>) {
        let place = below(random, self.joined.len());
        let has_joined_all = self.joined.len() + 1 == self.crowd.weights.len();
        if self.joined.is_empty() || (!has_joined_all && below(random, 2) == 0) {
            let other = self.strangers(random, 1)[0];
            return ("join", self.join(other).await);
        }
        let left = self.write(WriteOp::leave(self.crowd.name(self.joined[place]))).await;
        if left.is_ok() {
            self.joined.swap_remove(place);
        }
        ("leave", left)
    }

    /// Posts 70 bytes.
    pub(super) async fn post(&self, number: u64) -> Result<Written, ClientError> {
        self.client.post(&format!("{number:070x}")).ack(self.crowd.ack).await
    }

    /// Reads the newest 20 posts of the own timeline.
    pub(super) async fn timeline(&self) -> Result<(), ClientError> {
        self.client.timeline().await.map(|_| ())
    }

    /// Registers somebody new, on the same connection.
    pub(super) async fn welcome(&self, random: &mut ChaCha8Rng) -> Result<(), ClientError> {
        self.register_on(self.client.clone(), random).await
    }

    /// Registers somebody new, on a new connection.
    pub(super) async fn bring(&self, random: &mut ChaCha8Rng) -> Result<(), ClientError> {
        self.register_on(self.crowd.connect(None, &SessionToken::default()).await?, random).await
    }

    async fn register_on(&self, client: Client, random: &mut ChaCha8Rng) -> Result<(), ClientError> {
        let number = self.crowd.count.fetch_add(1, Ordering::Relaxed);
        Arc::clone(&self.crowd).register(number, new_key(random), client).await.map(|_| ())
    }

    /// Lets [`post_live`](Self::post_live) follow the own posts on this connection.
    pub(super) async fn watch(&mut self, elsewhere: &Client) {
        let list = LiveList::By(self.crowd.name(self.number));
        self.live = Some((elsewhere.clone(), elsewhere.follow(list, VersionVector::new()).await));
    }

    /// Posts 70 bytes, and waits until they are shown where the own posts are followed.
    pub(super) async fn post_live(&mut self, number: u64) -> Result<Written, ClientError> {
        let (id, text) = (self.client.new_request_id(), format!("{number:070x}"));
        let (_, live) = self.live.as_mut().ok_or(ClientError::Closed)?;
        let shown = async {
            while let Some(item) = live.next().await {
                if matches!(item?, FeedItem::Post(post) if post.id == id) {
                    return Ok(());
                }
            }
            Err(ClientError::Closed)
        };
        let posted = self.client.post(&text).id(id.clone()).ack(self.crowd.ack);
        tokio::try_join!(posted.into_future(), shown).map(|(written, ())| written)
    }
}
