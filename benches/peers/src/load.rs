//! The workloads of `gaggle bench`: the same people, the same mixture, one request at a time for each client.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use hdrhistogram::Histogram;
use rand::Rng;
use rand::SeedableRng;
use rand::distr::Distribution;
use rand::distr::weighted::WeightedIndex;
use rand::rngs::SmallRng;
use tokio::task::JoinSet;

use crate::Workload;

/// The words of posts. Digits would look like a wallet's address to Gaggle's detector of spam waves.
const WORDS: [&str; 8] = ["bird", "dawn", "gull", "lake", "nest", "pond", "reed", "swan"];
/// How many others each person has joined, and how unequally.
const JOINED: usize = 20;
const ZIPF_EXPONENT: f64 = 0.75;

/// What a client asks of a system. One that is no microblog only stores posts.
pub trait Connection: Send + 'static {
    /// Stores a post on two machines' disks, or what the system's own page calls durable.
    fn post(&mut self, author: usize, text: String) -> impl Future<Output = Result<()>> + Send;

    /// Registers a new user under a unique name.
    fn register(&mut self, _person: usize) -> impl Future<Output = Result<()>> + Send {
        async { bail!("it has no people") }
    }

    /// Joins others.
    fn join(&mut self, _person: usize, _others: &[usize]) -> impl Future<Output = Result<()>> + Send {
        async { bail!("it has no people") }
    }

    /// Unfollows a user.
    fn leave(&mut self, _person: usize, _other: usize) -> impl Future<Output = Result<()>> + Send {
        async { bail!("it has no people") }
    }

    /// Reads the newest 20 posts of those whom this person has joined.
    fn timeline(&mut self, _person: usize) -> impl Future<Output = Result<()>> + Send {
        async { bail!("it has no people") }
    }
}

/// What was measured.
#[derive(Debug, Clone, Copy)]
pub struct Figures {
    pub ops_per_s: f64,
    pub p50_us: f64,
    pub p99_us: f64,
}

struct Client<C> {
    connection: C,
    /// Numbers and whom they have joined.
    people: Vec<(usize, Vec<usize>)>,
    weights: Arc<WeightedIndex<f64>>,
    /// How many clients there are.
    clients: usize,
    everybody: Arc<AtomicUsize>,
    random: SmallRng,
}

impl<C: Connection> Client<C> {
    fn not_followed(&mut self, place: usize) -> usize {
        let (person, joined) = &self.people[place];
        loop {
            let other = self.weights.sample(&mut self.random);
            if other != *person && !joined.contains(&other) {
                return other;
            }
        }
    }

    async fn register(&mut self) -> Result<()> {
        for (person, _) in &self.people {
            self.connection.register(*person).await?;
        }
        Ok(())
    }

    async fn get_acquainted(&mut self) -> Result<()> {
        for place in 0..self.people.len() {
            for _ in 0..JOINED {
                let other = self.not_followed(place);
                self.people[place].1.push(other);
            }
            let (person, joined) = &self.people[place];
            self.connection.join(*person, joined).await?;
        }
        Ok(())
    }

    async fn post_once(&mut self) -> Result<()> {
        for place in 0..self.people.len() {
            self.post(place).await?;
        }
        Ok(())
    }

    /// 70 bytes.
    async fn post(&mut self, place: usize) -> Result<()> {
        let words: Vec<&str> = (0..14).map(|_| WORDS[self.random.random_range(0..WORDS.len())]).collect();
        let text = words.join(" ") + ".";
        self.connection.post(self.people[place].0, text).await
    }

    async fn join_or_leave(&mut self, place: usize) -> Result<()> {
        let person = self.people[place].0;
        let joined = self.people[place].1.len();
        if joined == 0 || self.random.random() {
            let other = self.not_followed(place);
            self.people[place].1.push(other);
            return self.connection.join(person, &[other]).await;
        }
        let at = self.random.random_range(0..joined);
        let other = self.people[place].1.swap_remove(at);
        self.connection.leave(person, other).await
    }

    async fn run(mut self, workload: Workload, until: Instant) -> Result<Histogram<u64>> {
        let mut times = Histogram::new(3)?;
        while Instant::now() < until {
            let place = match workload {
                // The people were dealt out in the order of their fame.
                Workload::Famous => (self.weights.sample(&mut self.random) / self.clients).min(self.people.len() - 1),
                _ => self.random.random_range(0..self.people.len()),
            };
            let started = Instant::now();
            let chance = match workload {
                Workload::Retwis | Workload::Famous => self.random.random_range(0..100),
                Workload::Post => 20,
                Workload::Timeline => 50,
            };
            match chance {
                0..5 => self.connection.register(self.everybody.fetch_add(1, Ordering::Relaxed)).await?,
                5..20 => self.join_or_leave(place).await?,
                20..50 => self.post(place).await?,
                _ => self.connection.timeline(self.people[place].0).await?,
            }
            times.record(u64::try_from(started.elapsed().as_micros())?)?;
        }
        Ok(times)
    }
}

/// Lets all clients do this at once.
async fn all<C: Connection, T: Send + 'static, W: Future<Output = Result<T>> + Send + 'static>(
    clients: Vec<Client<C>>,
    work: impl Fn(Client<C>) -> W,
) -> Result<Vec<T>> {
    let mut running: JoinSet<Result<T>> = clients.into_iter().map(work).collect();
    let mut done = Vec::new();
    while let Some(joined) = running.join_next().await {
        done.push(joined??);
    }
    Ok(done)
}

/// Prepares the people, and measures.
pub async fn measure<C: Connection>(
    connections: Vec<C>,
    workload: Workload,
    people: usize,
    time: Duration,
) -> Result<Figures> {
    let count = connections.len();
    let people = if workload == Workload::Post { connections.len() } else { people };
    let weights = Arc::new(WeightedIndex::new((1..=people).map(|rank| (rank as f64).powf(-ZIPF_EXPONENT)))?);
    let everybody = Arc::new(AtomicUsize::new(people));
    let client = |(number, connection)| Client {
        connection,
        people: (number..people).step_by(count).map(|person| (person, Vec::new())).collect(),
        weights: Arc::clone(&weights),
        clients: count,
        everybody: Arc::clone(&everybody),
        random: SmallRng::from_os_rng(),
    };
    let mut clients: Vec<_> = connections.into_iter().enumerate().map(client).collect();
    if workload != Workload::Post {
        clients = all(clients, async |mut client| client.register().await.map(|()| client)).await?;
        clients = all(clients, async |mut client| client.get_acquainted().await.map(|()| client)).await?;
        clients = all(clients, async |mut client| client.post_once().await.map(|()| client)).await?;
    }
    let started = Instant::now();
    let mut times = Histogram::<u64>::new(3)?;
    for of_client in all(clients, |client| client.run(workload, started + time)).await? {
        times.add(of_client)?;
    }
    let micros = |quantile| times.value_at_quantile(quantile) as f64;
    let ops_per_s = times.len() as f64 / started.elapsed().as_secs_f64();
    Ok(Figures { ops_per_s, p50_us: micros(0.5), p99_us: micros(0.99) })
}
