//! A [seeded community](crate::habits) under a mixed load. Half of the accounts that send requests have an open stream.

use std::time::Duration;

use crate::cluster::{Cluster, HOSTS};
use crate::habits::{Habits, VOCABULARY, word};
use crate::http::{Connection, Request};
use crate::load::{Cost, Load, Random, Streams, WarmUp};
use crate::report::Report;
use crate::seed::account_id;
use crate::upkeep::{self, Task};
use crate::{Options, Result};

const CLIENTS: usize = 64;
/// The clients while one kind of request is measured. More would reach the rate limits of a small community.
const CLIENTS_OF_ONE_KIND: usize = 6;
/// Fewer returning readers would reach their rate limits.
const RETURNING_MIN: u64 = 300;
/// The accounts whose first home timeline after a start is measured.
const FIRST_READERS: u64 = 20;

/// Builds a request of an account, given the ids of another account, of any post and of a recent one.
type Build = fn(u64, u128, [u64; 2]) -> Request;

/// Each kind of request, with its share of 100. A poll has none: it waits for late posts by design, which would hide every
/// other latency.
const KINDS: [(&str, u64, Build); 12] = [
    ("home", 40, |me, _, _| Request::home(me)),
    ("home, older", 10, |me, _, [post, _]| Request::get(me, &format!("/api/v1/timelines/home?limit=20&max_id={post}"))),
    ("home, poll", 0, |me, _, [_, recent]| Request::get(me, &format!("/api/v1/timelines/home?since_id={recent}"))),
    ("notifications", 10, |me, _, _| Request::get(me, "/api/v1/notifications?limit=20")),
    ("profile", 8, |me, other, _| Request::get(me, &format!("/api/v1/accounts/{other}/statuses?limit=20"))),
    ("status", 5, |me, _, [post, _]| Request::get(me, &format!("/api/v1/statuses/{post}"))),
    ("thread", 7, |me, _, [post, _]| Request::get(me, &format!("/api/v1/statuses/{post}/context"))),
    ("post", 7, |me, _, _| Request::publish(me)),
    ("like", 10, |me, _, [post, _]| Request::post(me, &format!("/api/v1/statuses/{post}/favourite"), "")),
    ("boost", 1, |me, _, [post, _]| Request::post(me, &format!("/api/v1/statuses/{post}/reblog"), "")),
    ("follow", 2, |me, other, _| Request::post(me, &format!("/api/v1/accounts/{other}/follow"), "")),
    ("search", 0, |me, _, [post, _]| {
        Request::get(me, &format!("/api/v2/search?type=statuses&q={}", word(post % (VOCABULARY - 1))))
    }),
];

pub(crate) async fn run(options: &Options) -> Result<()> {
    let against = options.against.unwrap_or(options.accounts / 10);
    let small = if options.alone { None } else { Some(measure(options, against).await?) };
    let large = measure(options, options.accounts).await?;
    println!("ACCOUNTS  REQUEST        CPU MS  PAGES READ  CPU RATIO");
    for results in small.iter().chain([&large]) {
        let accounts = results.accounts;
        let base = small.as_ref().unwrap_or(&large);
        for (((name, ..), cost), base) in KINDS.iter().zip(&results.costs).zip(&base.costs) {
            let millis = cost.cpu_seconds * 1e3;
            let ratio = cost.cpu_seconds / base.cpu_seconds;
            println!("{accounts:>8}  {name:<13} {millis:>7.2} {:>11.1} {ratio:>10.2}", cost.pages);
        }
    }
    if let (Some(small), Some(large)) = (small.as_ref().and_then(|small| small.rates), large.rates) {
        let [steady, killed] = [0, 1].map(|phase| large[phase] / small[phase]);
        println!("rate against the smaller community: {steady:.2}, and {killed:.2} with the host kill");
    }
    if small.iter().chain([&large]).any(|results| results.errors > 0) {
        Err("some requests failed".into())
    } else {
        Ok(())
    }
}

/// The results of one size.
struct Results {
    accounts: u64,
    /// One for each of the [`KINDS`].
    costs: Vec<Cost>,
    /// Of the mixed load, before and after a host is killed.
    rates: Option<[f64; 2]>,
    errors: u64,
}

async fn measure(options: &Options, count: u64) -> Result<Results> {
    let habits = Habits::new(options, count)?;
    let shape = format!("{:?}", options.shape).to_lowercase();
    let accounts = habits.population();
    let name = format!("{shape}-{}-{}-{}-{}", options.seed, options.posts, options.follows, options.likes);
    let mut cluster = Cluster::start(options, (&name, accounts), |seeder| habits.fill(seeder, options.seed)).await?;
    cluster.wait_until_idle().await;
    let mut random = Random::new(options.seed);
    let duration = Duration::from_secs(options.seconds.unwrap_or(15));
    let mut results = Results { accounts: count, costs: Vec::new(), rates: None, errors: 0 };
    if !options.idle && options.memory_mb.is_some() {
        first_reads(&cluster, habits).await?;
    }
    for (name, _, build) in KINDS.into_iter().filter(|_| !options.idle) {
        eprintln!("measuring: {name}");
        let next = move |random: &mut Random| request(random, habits, build);
        results.costs.push(Load::cost(&cluster, (CLIENTS_OF_ONE_KIND, duration / 8), &mut random, next).await?);
    }
    if !options.costs {
        let streams = Streams::open(&cluster, habits.streaming().filter(|_| !options.idle)).await?;
        let mut report = Report::begin(&cluster, streams).await?;
        let duration = if options.idle { Duration::ZERO } else { duration };
        let rates = mixed(options, &mut cluster, (habits, duration), &mut random, &mut report).await?;
        results.rates = (!options.idle).then_some(rates);
        results.errors = report.errors;
    }
    Ok(results)
}

/// Prints the pages that home timelines take from the disk while all caches are empty.
async fn first_reads(cluster: &Cluster, habits: Habits) -> Result<()> {
    let mut connection = Connection::open(cluster.gateways[0]).await?;
    let before = cluster.pages_read();
    for number in 0..FIRST_READERS {
        if connection.call(&Request::home(habits.active(number))).await? != 200 {
            return Err("a first read failed".into());
        }
    }
    println!("pages of a first home timeline: {:.0}", (cluster.pages_read() - before) / FIRST_READERS as f64);
    Ok(())
}

async fn mixed(
    options: &Options,
    cluster: &mut Cluster,
    (habits, duration): (Habits, Duration),
    random: &mut Random,
    report: &mut Report,
) -> Result<[f64; 2]> {
    let next = move |random: &mut Random| {
        let mut shares = KINDS.iter().flat_map(|(_, share, build)| std::iter::repeat_n(*build, *share as usize));
        let build = shares.nth(random.below(100) as usize).unwrap_or(KINDS[0].2);
        request(random, habits, build)
    };
    let clients = if options.idle { 0 } else { CLIENTS };
    let mut start = |cluster: &Cluster, interval| Load::paced(cluster, (clients, interval), random, next);
    let mut warm_up = WarmUp::new(cluster);
    while warm_up.continues(
        cluster,
        report.phase("warm-up", cluster, start(cluster, Duration::ZERO).end_in(duration / 4)).await?,
    ) {}
    let steady = report.phase("three hosts", cluster, start(cluster, Duration::ZERO).end_in(duration)).await?;
    let half_rate = Duration::from_secs_f64(2.0 * CLIENTS as f64 / steady.max(1.0));
    if !options.upkeep.is_empty() {
        report.phase("half rate", cluster, start(cluster, half_rate).end_in(duration)).await?;
    }
    if options.upkeep.contains(&Task::Backup) {
        upkeep::back_up(cluster, start(cluster, half_rate), report).await?;
    }
    if options.upkeep.contains(&Task::Failover) {
        for host in (0..HOSTS.len()).cycle().take(options.kills) {
            let load = start(cluster, half_rate);
            upkeep::kill_primary(cluster, host).await?;
            report.phase("primary kill", cluster, load.end_in(duration / 2)).await?;
        }
    }
    let load = start(cluster, Duration::ZERO).end_in(duration);
    tokio::time::sleep(duration / 10).await;
    cluster.kill_a_host();
    let killed = report.phase("host kill", cluster, load).await?;
    if options.upkeep.contains(&Task::Replace) {
        // A load balancer sends nobody to a host that is not ready.
        cluster.gateways.pop();
        let load = start(cluster, half_rate);
        upkeep::replace(cluster, load, report).await?;
    }
    Ok([steady, killed])
}

fn request(random: &mut Random, habits: Habits, build: Build) -> Request {
    let accounts = habits.accounts;
    let posts = habits.posts();
    let is_remote = habits.population().is_remote;
    // Four of five requests come from the tenth of the active accounts that keeps returning.
    let stride = if random.below(5) == 0 { 1 } else { (habits.active_count() / RETURNING_MIN).clamp(1, 10) };
    let me = habits.active(random.below(habits.active_count() / stride) * stride);
    let other = std::iter::repeat_with(|| random.rank(accounts)).find(|one| *one != me && !is_remote(*one));
    build(
        me,
        account_id(other.unwrap_or(0)),
        [random.rank(posts), posts / 10_000].map(|age| habits.status_id(posts - 1 - age)),
    )
}
