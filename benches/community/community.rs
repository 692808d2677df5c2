//! A community with power-law follows and likes, under a mixed load.
//!
//! Accounts with low numbers have most followers, and the newest posts have most likes. A tenth of the accounts send
//! requests, and half of those have an open stream.

use std::collections::BTreeSet;
use std::time::Duration;

use gaggle::service::set::Value;

use crate::cluster::Cluster;
use crate::http::Request;
use crate::load::{Load, Measured, Random, Streams};
use crate::seed::{Seeder, account_id, status_id};
use crate::{Options, Result};

const POSTS_PER_ACCOUNT: u64 = 10;
/// The seeded follows, and likes, of one account. The load adds some, and must not reach the limit of 5,000 follows.
const RECORDS_MAX: u64 = 4_000;
const CLIENTS: usize = 64;

pub(crate) async fn run(options: &Options) -> Result<()> {
    let small = measure(options, options.accounts / 10).await?;
    let large = measure(options, options.accounts).await?;
    println!(
        "ACCOUNTS  PHASE        REQUESTS/S  P50 MS  P99 MS  WORST MS  ERRORS  STREAMS  EVENTS/S  ANONYMOUS MB/HOST"
    );
    small.iter().chain(&large).for_each(|phase| println!("{}", phase.row));
    let [steady, killed] = [0, 1].map(|phase| large[phase].rate / small[phase].rate);
    println!("rate against a tenth of the size: {steady:.2}, and {killed:.2} with the host kill");
    if small.iter().chain(&large).any(|phase| phase.errors > 0) { Err("some requests failed".into()) } else { Ok(()) }
}

/// The results of one measurement.
struct Phase {
    rate: f64,
    errors: u64,
    row: String,
}

async fn measure(options: &Options, accounts: u64) -> Result<[Phase; 2]> {
    let (posts, records) = (accounts * POSTS_PER_ACCOUNT, accounts * (options.follows + options.likes));
    eprintln!("a community of {accounts} accounts, {posts} posts and about {records} records (follows and likes)");
    let name = format!("community-{}-{}-{}", options.seed, options.follows, options.likes);
    let mut cluster = Cluster::start(options, (&name, accounts), |seeder| fill(seeder, options, accounts)).await?;
    eprintln!("opening {} streams", accounts / 20);
    let streams = Streams::open(&cluster, (0..accounts / 20).map(|number| active(number * 2))).await?;
    let (mut random, duration) = (Random::new(options.seed), Duration::from_secs(options.seconds.unwrap_or(15)));
    let mut start = |cluster: &Cluster, duration| {
        Load::start(cluster, (CLIENTS, duration), &mut random, move |random| request(random, accounts))
    };
    let report = |name: &str, Measured { micros, errors, seconds, megabytes }| {
        let [p50, p99, worst] = [0.5, 0.99, 1.0].map(|quantile| micros.value_at_quantile(quantile) as f64 / 1e3);
        let (rate, open, events) =
            (micros.len() as f64 / seconds, streams.count(), streams.take_events() as f64 / seconds);
        eprintln!("{name}: {rate:.0} requests/s, p99 {p99:.0} ms");
        let row = format!(
            "{accounts:>8}  {name:<12} {rate:>10.0} {p50:>7.1} {p99:>7.1} {worst:>9.0} {errors:>7} {open:>8} \
             {events:>9.0} {megabytes:>18}"
        );
        Phase { rate, errors, row }
    };
    report("warm-up", start(&cluster, duration).finish(&cluster).await?);
    let steady = report("three hosts", start(&cluster, duration).finish(&cluster).await?);
    let load = start(&cluster, duration);
    tokio::time::sleep(duration / 10).await;
    cluster.kill_a_host();
    Ok([steady, report("host kill", load.finish(&cluster).await?)])
}

fn fill(seeder: &mut Seeder, options: &Options, accounts: u64) -> Result<()> {
    let (mut random, posts) = (Random::new(options.seed), accounts * POSTS_PER_ACCOUNT);
    for _ in 0..posts {
        // Popular accounts post more, but everybody posts.
        seeder.post(if random.below(4) == 0 { random.rank(accounts) } else { random.below(accounts) })?;
    }
    let mut ranks = |mean, end: u64| {
        let (count, mut ranks) = (random.count(mean).min(RECORDS_MAX).min(end / 2), BTreeSet::new());
        while (ranks.len() as u64) < count {
            ranks.insert(random.rank(end));
        }
        ranks.into_iter()
    };
    for account in seeder.accounts_by_id() {
        ranks(options.follows, accounts)
            .filter(|other| *other != account)
            .try_for_each(|other| seeder.follow(account, other))?;
        ranks(options.likes, posts).try_for_each(|rank| seeder.like(account, posts - 1 - rank, Value::On))?;
    }
    Ok(())
}

/// The active accounts are spread over all ranks.
fn active(number: u64) -> u64 {
    number * 10 + 5
}

/// Of 100 requests, 55 read home, 25 other pages, and 20 write.
fn request(random: &mut Random, accounts: u64) -> Request {
    let (me, posts) = (active(random.below(accounts / 10)), accounts * POSTS_PER_ACCOUNT);
    let (rank, post) = (random.rank(accounts), status_id(accounts, posts - 1 - random.rank(posts)));
    let other = || account_id(if rank == me { 0 } else { rank });
    match random.below(100) {
        0..55 => Request::home(me),
        55..65 => Request::get(me, "/api/v1/notifications?limit=20"),
        65..73 => Request::get(me, &format!("/api/v1/accounts/{}/statuses?limit=20", other())),
        73..80 => Request::get(me, &format!("/api/v1/statuses/{post}")),
        80..88 => Request::publish(me),
        88..98 => Request::post(me, &format!("/api/v1/statuses/{post}/favourite"), ""),
        _ => Request::post(me, &format!("/api/v1/accounts/{}/follow", other()), ""),
    }
}
