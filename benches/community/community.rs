//! A [seeded community](crate::habits) under a mixed load. Half of the accounts that send requests have an open stream.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::habits::Habits;
use crate::http::Request;
use crate::load::{Cost, Load, Measured, Random, Streams};
use crate::seed::account_id;
use crate::{Options, Result};

const CLIENTS: usize = 64;
/// The clients while one kind of request is measured. More would reach the rate limits of a small community.
const CLIENTS_OF_ONE_KIND: usize = 6;

/// Builds a request of an account, given the ids of another account and of a post.
type Build = fn(u64, u128, u64) -> Request;

/// Each kind of request, with its share of 100.
const KINDS: [(&str, u64, Build); 9] = [
    ("home", 50, |me, _, _| Request::home(me)),
    ("notifications", 10, |me, _, _| Request::get(me, "/api/v1/notifications?limit=20")),
    ("profile", 8, |me, other, _| Request::get(me, &format!("/api/v1/accounts/{other}/statuses?limit=20"))),
    ("status", 5, |me, _, post| Request::get(me, &format!("/api/v1/statuses/{post}"))),
    ("thread", 7, |me, _, post| Request::get(me, &format!("/api/v1/statuses/{post}/context"))),
    ("post", 7, |me, _, _| Request::publish(me)),
    ("like", 10, |me, _, post| Request::post(me, &format!("/api/v1/statuses/{post}/favourite"), "")),
    ("boost", 1, |me, _, post| Request::post(me, &format!("/api/v1/statuses/{post}/reblog"), "")),
    ("follow", 2, |me, other, _| Request::post(me, &format!("/api/v1/accounts/{other}/follow"), "")),
];

pub(crate) async fn run(options: &Options) -> Result<()> {
    let against = options.against.unwrap_or(options.accounts / 10);
    let small = if options.alone { None } else { Some(measure(options, against).await?) };
    let large = measure(options, options.accounts).await?;
    println!("ACCOUNTS  REQUEST        CPU MS  PAGES READ  CPU RATIO");
    for results in small.iter().chain([&large]) {
        let (accounts, base) = (results.accounts, small.as_ref().unwrap_or(&large));
        for (((name, ..), cost), base) in KINDS.iter().zip(&results.costs).zip(&base.costs) {
            let (millis, ratio) = (cost.cpu_seconds * 1e3, cost.cpu_seconds / base.cpu_seconds);
            println!("{accounts:>8}  {name:<13} {millis:>7.2} {:>11.1} {ratio:>10.2}", cost.pages);
        }
    }
    if options.costs {
        return Ok(());
    }
    println!(
        "ACCOUNTS  PHASE        REQUESTS/S  P50 MS  P99 MS  WORST MS  ERRORS  STREAMS  EVENTS/S  ANONYMOUS MB/HOST"
    );
    let phases = || small.iter().chain([&large]).flat_map(|results| &results.phases);
    phases().for_each(|phase| println!("{}", phase.row));
    if let Some(small) = &small {
        let [steady, killed] = [0, 1].map(|phase| large.phases[phase].rate / small.phases[phase].rate);
        println!("rate against the smaller community: {steady:.2}, and {killed:.2} with the host kill");
    }
    if phases().any(|phase| phase.errors > 0) { Err("some requests failed".into()) } else { Ok(()) }
}

/// The results of one size.
struct Results {
    accounts: u64,
    /// One for each of the [`KINDS`].
    costs: Vec<Cost>,
    phases: Vec<Phase>,
}

/// The results of one measurement of the mixed load.
struct Phase {
    rate: f64,
    errors: u64,
    row: String,
}

async fn measure(options: &Options, count: u64) -> Result<Results> {
    let habits = Habits::new(options, count)?;
    let (shape, accounts) = (format!("{:?}", options.shape).to_lowercase(), habits.population());
    let name = format!("{shape}-{}-{}-{}-{}", options.seed, options.posts, options.follows, options.likes);
    let mut cluster = Cluster::start(options, (&name, accounts), |seeder| habits.fill(seeder, options.seed)).await?;
    let (mut random, duration) = (Random::new(options.seed), Duration::from_secs(options.seconds.unwrap_or(15)));
    let mut costs = Vec::new();
    for (name, _, build) in KINDS {
        eprintln!("measuring: {name}");
        let next = move |random: &mut Random| request(random, habits, build);
        costs.push(Load::cost(&cluster, (CLIENTS_OF_ONE_KIND, duration / 8), &mut random, next).await?);
    }
    let phases = if options.costs { Vec::new() } else { mixed(&mut cluster, habits, duration, &mut random).await? };
    Ok(Results { accounts: count, costs, phases })
}

async fn mixed(cluster: &mut Cluster, habits: Habits, duration: Duration, random: &mut Random) -> Result<Vec<Phase>> {
    let accounts = habits.accounts;
    let streams = Streams::open(cluster, habits.streaming()).await?;
    let next = move |random: &mut Random| {
        let mut shares = KINDS.iter().flat_map(|(_, share, build)| std::iter::repeat_n(*build, *share as usize));
        let build = shares.nth(random.below(100) as usize).unwrap_or(KINDS[0].2);
        request(random, habits, build)
    };
    let mut start = |cluster: &Cluster| Load::start(cluster, (CLIENTS, duration), random, next);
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
    report("warm-up", start(cluster).finish(cluster).await?);
    let steady = report("three hosts", start(cluster).finish(cluster).await?);
    let load = start(cluster);
    tokio::time::sleep(duration / 10).await;
    cluster.kill_a_host();
    Ok(vec![steady, report("host kill", load.finish(cluster).await?)])
}

fn request(random: &mut Random, habits: Habits, build: Build) -> Request {
    let (accounts, posts, is_remote) = (habits.accounts, habits.posts(), habits.population().is_remote);
    let me = habits.active(random.below(habits.active_count()));
    let other = std::iter::repeat_with(|| random.rank(accounts)).find(|one| *one != me && !is_remote(*one));
    build(me, account_id(other.unwrap_or(0)), habits.status_id(posts - 1 - random.rank(posts)))
}
