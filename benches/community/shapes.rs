//! The quick mode: the CPU time of all processes for the same request, at a small and at a large size.

use std::time::Duration;

use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::http::{Connection, Request};
use crate::load::{Load, Random, Streams};
use crate::seed::{Accounts, Seeder, account_id};
use crate::{Options, Result};

/// The accounts that share each measurement, because one alone would reach its rate limit.
const READERS: u64 = 32;
/// The accounts below this are the readers of three sizes. The first three also wrote the liked posts.
const CROWD: u64 = 3 * READERS;
const PAGE: u64 = 20;
const TEXT: &str = "Counted forty geese over the lake this morning, all of them flying south.";
/// One for each gateway. More would hide the cost of each commit by sharing it.
const CLIENTS: usize = 3;
/// The sizes take turns, and the least cost of each counts, because other load only adds to it.
const TURNS: usize = 2;
/// While writes arrive, one of so many requests is a write.
const WRITE_EVERY: u64 = 20;
/// The reads of an overwritten record, which only its owner can send. They are within the rate limit's burst.
const OWN_READS: u32 = 1_500;

pub(crate) async fn run(options: &Options) -> Result<()> {
    let scaled = |size: u64| size * options.accounts.min(100_000) / 100_000;
    let likes = [10, scaled(1_200), scaled(12_000)];
    let follows = [20, scaled(600), scaled(2_000)];
    let accounts = CROWD + likes[2];
    let cluster =
        Cluster::start(options, ("shapes", Accounts::local(accounts)), |seeder| fill(seeder, likes, follows)).await?;
    let meter = Meter { cluster, duration: Duration::from_secs(options.seconds.unwrap_or(1)), seed: options.seed };

    let page = |random: &mut Random, group| {
        Request::get(random.below(READERS), &format!("/api/v1/accounts/{}/statuses?limit={PAGE}", account_id(group)))
    };
    let like = move |random: &mut Random, group| {
        let post = Accounts::local(accounts).status_id(group * PAGE + random.below(PAGE));
        let action = ["favourite", "unfavourite"][random.below(2) as usize];
        Request::post(random.below(READERS), &format!("/api/v1/statuses/{post}/{action}"), "")
    };
    meter.compare("a page, by likes per post", likes, page).await?;
    meter.compare("  while likes arrive", likes, mixed(page, like)).await?;
    let home = |random: &mut Random, group| Request::home(group * READERS + random.below(READERS));
    let post = move |random: &mut Random, group| Request::publish(CROWD + random.below(follows[group as usize]));
    meter.compare("home, by follows", follows, home).await?;
    meter.compare("  while those accounts post", follows, mixed(home, post)).await?;

    let unrelated = |random: &mut Random| Request::publish(random.below(READERS));
    let mut alone = f64::MAX;
    let mut beside = f64::MAX;
    for _ in 0..TURNS {
        alone = alone.min(meter.cost(unrelated).await?);
        let _streams = Streams::open(&meter.cluster, CROWD..CROWD + scaled(2_000)).await?;
        beside = beside.min(meter.cost(unrelated).await?);
    }
    report("a post, by unrelated streams", &[(0, alone), (scaled(2_000), beside)]);
    drop(meter);
    overwrites(options, scaled(100_000)).await
}

fn fill(seeder: &mut Seeder, likes: [u64; 3], follows: [u64; 3]) -> Result<()> {
    (0..3 * PAGE).try_for_each(|post| seeder.post(post / PAGE, TEXT, None))?;
    let authors = follows[0].max(follows[2]);
    (0..authors * 5).try_for_each(|post| seeder.post(CROWD + post % authors, TEXT, None))?;
    for reader in 0..CROWD {
        (0..follows[(reader / READERS) as usize]).try_for_each(|other| seeder.follow(reader, CROWD + other))?;
    }
    for post in 0..3 * PAGE {
        (0..likes[(post / PAGE) as usize])
            .try_for_each(|account| seeder.mark(CROWD + account, Collection::Like, post, Value::On))?;
    }
    Ok(())
}

/// Draws a request for one of the three sizes, which are numbered from 0.
trait Workload: Fn(&mut Random, u64) -> Request + Copy + Send + 'static {}
impl<T: Fn(&mut Random, u64) -> Request + Copy + Send + 'static> Workload for T {}

fn mixed(read: impl Workload, write: impl Workload) -> impl Workload {
    move |random: &mut Random, group| {
        if random.below(WRITE_EVERY) == 0 { write(random, group) } else { read(random, group) }
    }
}

struct Meter {
    cluster: Cluster,
    duration: Duration,
    seed: u64,
}

impl Meter {
    async fn compare(&self, name: &str, sizes: [u64; 3], workload: impl Workload) -> Result<()> {
        let mut costs = sizes.map(|size| (size, f64::MAX));
        for group in (0..3_u64).cycle().take(3 * TURNS) {
            let least = &mut costs[group as usize].1;
            *least = least.min(self.cost(move |random| workload(random, group)).await?);
        }
        report(name, &costs);
        Ok(())
    }

    async fn cost(&self, next: impl Fn(&mut Random) -> Request + Copy + Send + 'static) -> Result<f64> {
        Ok(Load::cost(&self.cluster, (CLIENTS, self.duration), &mut Random::new(self.seed), next).await?.cpu_seconds)
    }
}

fn report(name: &str, costs: &[(u64, f64)]) {
    let each: Vec<String> = costs.iter().map(|(size, seconds)| format!("{size}: {:.2} ms", seconds * 1e3)).collect();
    println!("{name:<32} {:>6.2} times   {}", costs[costs.len() - 1].1 / costs[0].1, each.join(", "));
}

/// It has its own cluster, because compaction would add to the other measurements.
async fn overwrites(options: &Options, times: u64) -> Result<()> {
    let fill = |seeder: &mut Seeder| {
        seeder.post(0, TEXT, None)?;
        for (account, times) in [(0, 1), (1, times)] {
            for left in (0..times).rev() {
                seeder.mark(
                    account,
                    Collection::Like,
                    0,
                    if left.is_multiple_of(2) { Value::On } else { Value::Off },
                )?;
                seeder.mark_read(account + 2)?;
            }
        }
        Ok(())
    };
    let cluster = Cluster::start(options, (&format!("overwrites-{times}"), Accounts::local(4)), fill).await?;
    let start = Instant::now();
    let wait = Duration::from_secs(options.compaction_seconds);
    eprintln!("waiting up to {wait:?} for compaction");
    while cluster.record_rows()? > PAGE && start.elapsed() < wait {
        sleep(Duration::from_secs(1)).await;
    }
    println!(
        "{} writes of 4 records take {} rows after {:.0?}",
        2 * times + 2,
        cluster.record_rows()?,
        start.elapsed()
    );
    let mut connection = Connection::open(cluster.gateways[0]).await?;
    for (name, path, first) in
        [("a like", "/api/v1/favourites", 0), ("a read marker", "/api/v1/markers?timeline[]=home", 2)]
    {
        let mut costs = Vec::new();
        for (account, size) in (first..).zip([1, times]) {
            let before = cluster.cpu_seconds();
            let start = Instant::now();
            let mut count = 0;
            while count < OWN_READS && start.elapsed().as_secs() < options.seconds.unwrap_or(1) {
                if connection.call(&Request::get(account, path)).await? != 200 {
                    return Err(format!("{path}: {}", String::from_utf8_lossy(&connection.body)).into());
                }
                count += 1;
            }
            costs.push((size, (cluster.cpu_seconds() - before) / f64::from(count)));
        }
        report(&format!("{name}, by writes"), &costs);
    }
    Ok(())
}
