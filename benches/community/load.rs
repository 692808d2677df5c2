//! Clients and streams. Like apps behind a load balancer, they move to another gateway when their connection breaks.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hdrhistogram::Histogram;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::Result;
use crate::cluster::Cluster;
use crate::http::{Connection, Request};

const RETRY_PAUSE: Duration = Duration::from_millis(10);
/// How long a request may take, and the opening of all streams.
const PATIENCE: Duration = Duration::from_secs(60);
/// Streams that connect at once. More would overflow a gateway's backlog.
const CONNECTING_MAX: usize = 64;

/// Seeded random numbers.
pub(crate) struct Random(ChaCha8Rng);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self(ChaCha8Rng::seed_from_u64(seed))
    }

    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.0.next_u64() % end
    }

    fn fraction(&mut self) -> f64 {
        f64::from(self.0.next_u32()) / 2_f64.powi(32)
    }

    /// A rank below `end`, whose probability falls with the exponent 0.75.
    pub(crate) fn rank(&mut self, end: u64) -> u64 {
        (end as f64 * self.fraction().powi(4)) as u64
    }

    /// A count from a Pareto distribution with the shape 1.5.
    pub(crate) fn count(&mut self, mean: u64) -> u64 {
        (mean as f64 / 3.0 * (1.0 - self.fraction()).powf(-1.0 / 1.5)).round() as u64
    }
}

/// The gateways that a client tries in turn. The clients of a dead one spread evenly over the others.
fn gateways_of(cluster: &Cluster, client: usize) -> Vec<SocketAddr> {
    let mut gateways = cluster.gateways.clone();
    let count = cluster.gateways.len();
    gateways.rotate_left(client % count);
    gateways[1..].rotate_left(client / count % (count - 1));
    gateways
}

/// When a client sends its requests.
struct Schedule {
    due: Instant,
    /// Zero if each request follows the previous one at once.
    interval: Duration,
    end: Arc<OnceLock<Instant>>,
}

impl Schedule {
    /// Waits for the next request, and returns when it was due. So a stall counts for every request that it delays.
    async fn next(&mut self) -> Option<Instant> {
        if self.interval.is_zero() {
            self.due = Instant::now();
        } else {
            self.due += self.interval;
            sleep_until(self.due).await;
        }
        self.end.get().is_none_or(|end| Instant::now() < *end).then_some(self.due)
    }
}

struct Client {
    gateways: Vec<SocketAddr>,
    connection: Option<Connection>,
}

impl Client {
    /// Sends a request until a gateway responds. Returns the status and the connection.
    async fn call(&mut self, request: &Request) -> (u16, Connection) {
        loop {
            let connection = match self.connection.take() {
                Some(connection) => Ok(connection),
                None => Connection::open(self.gateways[0]).await,
            };
            if let Ok(mut connection) = connection
                && let Ok(status) = connection.call(request).await
            {
                return (status, connection);
            }
            self.gateways.rotate_left(1);
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Sends one request after another. Returns the latencies of the successful ones, and the number of the others.
    async fn run(mut self, mut schedule: Schedule, mut next: impl FnMut() -> Request) -> Result<(Histogram<u64>, u64)> {
        let mut micros = Histogram::new(3)?;
        let mut errors = 0;
        while let Some(start) = schedule.next().await {
            let request = next();
            let late = |_| format!("no response to {}", request.first_line());
            let (status, connection) = timeout(PATIENCE, self.call(&request)).await.map_err(late)?;
            if status == 200 {
                micros.record(start.elapsed().as_micros() as u64)?;
            } else if errors == 0 {
                eprintln!("{status} for {}: {}", request.first_line(), String::from_utf8_lossy(&connection.body));
            }
            errors += u64::from(status != 200);
            self.connection = Some(connection);
        }
        Ok((micros, errors))
    }
}

/// Clients that are sending requests.
pub(crate) struct Load {
    clients: JoinSet<Result<(Histogram<u64>, u64)>>,
    start: Instant,
    end: Arc<OnceLock<Instant>>,
}

/// The results of a [`Load`].
pub(crate) struct Measured {
    /// The latencies of the successful requests.
    pub(crate) micros: Histogram<u64>,
    pub(crate) errors: u64,
    pub(crate) seconds: f64,
    /// The peak of [`Cluster::anonymous_megabytes`].
    pub(crate) megabytes: u64,
}

/// What all processes use for one request.
pub(crate) struct Cost {
    pub(crate) cpu_seconds: f64,
    /// See [`Cluster::pages_read`].
    pub(crate) pages: f64,
}

/// Equal rounds of load, until the pages that a request reads from the disk have levelled off.
pub(crate) struct WarmUp {
    pages: f64,
    /// The pages per request in each round.
    rounds: Vec<f64>,
}

impl WarmUp {
    pub(crate) fn new(cluster: &Cluster) -> Self {
        Self { pages: cluster.pages_read(), rounds: Vec::new() }
    }

    /// Whether a further round must follow one with this rate: unless the last two have saved less than a fifth.
    pub(crate) fn continues(&mut self, cluster: &Cluster, rate: f64) -> bool {
        let before = std::mem::replace(&mut self.pages, cluster.pages_read());
        self.rounds.push((self.pages - before) / rate.max(1.0));
        self.pages > before && self.rounds.last_chunk().is_none_or(|[earlier, _, last]| *last < 0.8 * earlier)
    }
}

impl Load {
    pub(crate) fn start(
        cluster: &Cluster,
        (clients, duration): (usize, Duration),
        random: &mut Random,
        next: impl Fn(&mut Random) -> Request + Copy + Send + 'static,
    ) -> Self {
        Self::paced(cluster, (clients, Duration::ZERO), random, next).end_in(duration)
    }

    pub(crate) fn end_in(self, duration: Duration) -> Self {
        self.end.get_or_init(|| Instant::now() + duration);
        self
    }

    /// Each client sends one request per interval, until [`Self::end_in`] stops it.
    pub(crate) fn paced(
        cluster: &Cluster,
        (clients, interval): (usize, Duration),
        random: &mut Random,
        next: impl Fn(&mut Random) -> Request + Copy + Send + 'static,
    ) -> Self {
        let start = Instant::now();
        let end = Arc::default();
        let client = |number| {
            let mut random = Random::new(random.0.next_u64());
            let due = start - interval.mul_f64(random.fraction());
            Client { gateways: gateways_of(cluster, number), connection: None }
                .run(Schedule { due, interval, end: Arc::clone(&end) }, move || next(&mut random))
        };
        Self { clients: (0..clients).map(client).collect(), start, end }
    }

    /// The cost of a request, after a warm-up.
    pub(crate) async fn cost(
        cluster: &Cluster,
        (clients, duration): (usize, Duration),
        random: &mut Random,
        next: impl Fn(&mut Random) -> Request + Copy + Send + 'static,
    ) -> Result<Cost> {
        let mut warm_up = WarmUp::new(cluster);
        let mut round = || Self::start(cluster, (clients, duration / 4), random, next).finish(cluster);
        while warm_up.continues(cluster, round().await?.micros.len() as f64) {}
        let cpu_seconds = cluster.cpu_seconds();
        let pages = cluster.pages_read();
        let measured = Self::start(cluster, (clients, duration), random, next).finish(cluster).await?;
        if measured.errors > 0 {
            return Err("some requests failed".into());
        }
        let count = measured.micros.len() as f64;
        Ok(Cost {
            cpu_seconds: (cluster.cpu_seconds() - cpu_seconds) / count,
            pages: (cluster.pages_read() - pages) / count,
        })
    }

    pub(crate) async fn finish(mut self, cluster: &Cluster) -> Result<Measured> {
        let mut micros = Histogram::new(3)?;
        let mut errors = 0;
        let mut megabytes = cluster.anonymous_megabytes();
        loop {
            cluster.check_memory()?;
            match timeout(Duration::from_millis(500), self.clients.join_next()).await {
                Ok(Some(client)) => {
                    let (own_micros, own_errors) = client??;
                    micros.add(own_micros)?;
                    errors += own_errors;
                }
                Ok(None) => {
                    return Ok(Measured { micros, errors, seconds: self.start.elapsed().as_secs_f64(), megabytes });
                }
                Err(_) => megabytes = megabytes.max(cluster.anonymous_megabytes()),
            }
        }
    }
}

/// Home streams, which stay open until this is dropped. Like most apps, they reconnect without a cursor.
#[derive(Default)]
pub(crate) struct Streams {
    tasks: JoinSet<()>,
    open: Arc<AtomicU64>,
    events: Arc<AtomicU64>,
}

impl Streams {
    /// Returns when each of these accounts has one.
    pub(crate) async fn open(cluster: &Cluster, accounts: impl Iterator<Item = u64>) -> Result<Self> {
        let mut streams = Self::default();
        let connecting = Arc::new(Semaphore::new(CONNECTING_MAX));
        for (number, account) in accounts.enumerate() {
            let mut client = Client { gateways: gateways_of(cluster, number), connection: None };
            let open = Arc::clone(&streams.open);
            let events = Arc::clone(&streams.events);
            let connecting = Arc::clone(&connecting);
            streams.tasks.spawn(async move {
                while let Ok(permit) = connecting.acquire().await {
                    let (200, mut connection) = client.call(&Request::get(account, "/api/v1/streaming/user")).await
                    else {
                        sleep(Duration::from_secs(1)).await;
                        continue;
                    };
                    drop(permit);
                    open.fetch_add(1, Relaxed);
                    while let Ok(count) = connection.events().await {
                        events.fetch_add(count, Relaxed);
                    }
                    open.fetch_sub(1, Relaxed);
                }
            });
        }
        let deadline = Instant::now() + PATIENCE;
        while streams.count() < streams.tasks.len() as u64 {
            if Instant::now() > deadline {
                return Err(format!("only {} of {} streams have opened", streams.count(), streams.tasks.len()).into());
            }
            sleep(RETRY_PAUSE).await;
        }
        Ok(streams)
    }

    /// The streams that are open now.
    pub(crate) fn count(&self) -> u64 {
        self.open.load(Relaxed)
    }

    /// The number of events since the last call.
    pub(crate) fn take_events(&self) -> u64 {
        self.events.swap(0, Relaxed)
    }
}
