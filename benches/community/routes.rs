//! The CPU time of every read on two [lopsided] sites, one ten times the other.
//!
//! It sends each `GET` route of the router, the ActivityPub collections, the feeds and the CLI's reads, as a member and as
//! a visitor. The site federates, so run it without a network, as under `unshare --net`.

use std::collections::BTreeSet;
use std::process::Stdio;
use std::time::Duration;

use gaggle_base::time::{DAY, micros};
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::http::{Connection, Request};
use crate::lopsided::{self, BOOSTER, BOT, CROWD, HERMIT, INSIDER, LINK, LISTENER, ORDINARY, STAR, TALKER};
use crate::lopsided::{HOT_POST, LONE_POST, SHORT_THREAD};
use crate::seed::{self, Accounts, account_id};
use crate::{Options, Result};

/// A measurement has so many batches, and the cheapest counts, because other load only adds to it.
const BATCHES: usize = 3;
/// A batch ends after so many requests, or after this time.
const BATCH: (u32, Duration) = (12, Duration::from_millis(100));
/// The same for the requests on even data, whose costs are compared more closely.
const LONG_BATCH: (u32, Duration) = (500, Duration::from_secs(1));
const HOME: &str = "/api/v1/timelines/home";

const POST_FILTERS: &[&str] = &["", "only_media=true", "local=true", "remote=true", "max_id={middle}", "min_id=1"];
const PAGES: &[&str] = &["", "max_id={middle}", "min_id=1", "since_id=1"];
const INBOX_FILTERS: &[&str] = &[
    "",
    "min_id=1",
    "max_id={middle}",
    "types[]=mention",
    "types[]=poll",
    "types[]=follow",
    "types[]=follow_request",
    "types[]=favourite",
    "exclude_types[]=favourite",
    "account_id={other}",
];
/// The parameters that apps send, by the end of the route. Other routes get none.
const PARAMETERS: &[(&[&str], &[&str])] = &[
    (
        &["accounts/{id}/statuses"],
        &[
            "",
            "exclude_replies=true",
            "exclude_reblogs=true",
            "only_media=true",
            "tagged=rare",
            "pinned=true",
            "min_id=1",
        ],
    ),
    (&["timelines/public", "timelines/tag/{tag}"], POST_FILTERS),
    (&["timelines/tag/{tag}"], &["all[]=rare", "none[]=hot", "any[]=rare"]),
    (&["timelines/home", "timelines/list/{id}", "v1/conversations", "bookmarks", "/followers", "/following"], PAGES),
    (&["/notifications", "notifications/unread_count"], INBOX_FILTERS),
    (&["timelines/link"], &["url={link}"]),
    (&["v2/search"], &["q=geese", "q=%23rare", "q=u1", "q=geese&account_id={talker}", "q=loud&account_id={other}"]),
    (&["accounts/search"], &["q=u1", "q=u1&following=true"]),
    (&["accounts/lookup"], &["acct=u2"]),
    (&["v1/accounts", "relationships", "familiar_followers"], &["id[]={other}&id[]={talker}"]),
    (&["v1/statuses"], &["id[]={post}"]),
    (&["directory"], &["", "order=new"]),
    (&["markers"], &["timeline[]=home"]),
    (&["webfinger"], &["resource=acct:u2@bench.example"]),
    (&["oembed"], &["url=https://bench.example/@u0/{post}"]),
    (&["domain_blocks/preview"], &["domain=s9.example"]),
];
const COMMANDS: &[&str] = &[
    "timeline",
    "timeline --all",
    "timeline --user u3",
    "timeline --user u4",
    "notifications",
    "profile u2",
    "search geese",
    "search #rare",
    "list",
];

/// Who sends a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sender {
    Member(u64),
    Visitor,
    Cli,
}

/// A request with placeholders, which are the same on both sites.
type Case = (Sender, String);

/// The milliseconds of CPU time of a request, and the bytes of its response.
type Cost = (f64, usize);

pub(crate) async fn run(options: &Options) -> Result<()> {
    let mut cases = cases();
    cases.retain(|(_, path)| path == HOME || options.only.as_ref().is_none_or(|only| path.contains(only)));
    let small = measure(options, options.against.unwrap_or(options.accounts / 10), &cases).await?;
    let large = measure(options, options.accounts, &cases).await?;

    let measured = |(case, costs): (_, (Option<Cost>, Option<Cost>))| Some((case, costs.0?, costs.1?));
    let mut rows = Vec::from_iter(cases.iter().zip(small.into_iter().zip(large)).filter_map(measured));
    rows.sort_by(|(.., one), (.., other)| other.0.total_cmp(&one.0));
    println!("SMALL MS  LARGE MS  RATIO  SMALL KB  LARGE KB  SENDER     REQUEST");
    for ((sender, path), small, large) in &rows {
        let [small_kb, large_kb] = [small, large].map(|cost| cost.1 as f64 / 1e3);
        let sender = format!("{sender:?}");
        let times = format!("{:>8.3} {:>9.3} {:>6.1}", small.0, large.0, large.0 / small.0);
        println!("{times} {small_kb:>9.1} {large_kb:>9.1}  {sender:<10} {path}");
    }

    let grown = rows.iter().filter(|(_, small, large)| large.0 > 2.0 * small.0 && 2 * large.1 <= 3 * small.1);
    let visitors = grown.clone().filter(|((sender, _), ..)| *sender == Sender::Visitor).count();
    println!(
        "{} of {} requests cost over twice as much for the same response, {visitors} of visitors",
        grown.count(),
        rows.len()
    );
    let home = rows.iter().find(|((sender, path), ..)| *sender == Sender::Member(ORDINARY) && path == HOME);
    if let Some(((.., home), ((_, path), _, cost))) = home.zip(rows.iter().find(|((by, _), ..)| *by == Sender::Visitor))
    {
        println!("the dearest request of a visitor costs {:.0} home timelines: {path}", cost.0 / home.0);
    }
    let paths = BTreeSet::from_iter(cases.iter().map(|(_, path)| path));
    let refused = paths.into_iter().filter(|path| rows.iter().all(|((_, measured), ..)| measured != *path));
    println!("without a successful response, as the site has no such item: {:?}", Vec::from_iter(refused));
    Ok(())
}

fn cases() -> Vec<Case> {
    let authors = [STAR, TALKER, INSIDER, BOOSTER, HERMIT, BOT];
    let mut paths = Vec::new();
    let routes = gaggle_web_api::resources();
    for route in routes.iter().filter(|route| route.method == "GET" && !route.path.contains("/streaming")) {
        let is_listed = |(ends, _): &&(&[&str], _)| ends.iter().any(|end| route.path.ends_with(end));
        let mut queries = Vec::from_iter(PARAMETERS.iter().filter(is_listed).flat_map(|(_, queries)| *queries));
        queries.extend(queries.is_empty().then_some(&""));
        let subjects = if route.path.contains("accounts/{id}") {
            Vec::from(authors.map(|author| format!("{{u{author}}}")))
        } else if route.path.contains("v1/statuses/{id}") {
            vec!["{post}".to_owned()]
        } else {
            vec!["1".to_owned()]
        };
        for (subject, query) in subjects.iter().flat_map(|subject| queries.iter().map(move |query| (subject, query))) {
            let names = [("{id}", subject.as_str()), ("{tag}", "hot"), ("{name}", "hot"), ("{domain}", "s9.example")];
            let path = names.iter().fold(route.path.to_owned(), |path, (name, value)| path.replace(name, value));
            paths.push(if query.is_empty() { path } else { format!("{path}?{query}") });
        }
    }
    let mut cases = Vec::from_iter(
        paths.into_iter().flat_map(|path| [(Sender::Member(STAR), path.clone()), (Sender::Visitor, path)]),
    );

    let of_author = |author: u64| {
        let collections = ["outbox", "outbox?before=now", "featured", "followers"];
        let pages = [format!("/@u{author}"), format!("/@u{author}.rss"), format!("/@~{{key{author}}}")];
        collections.map(|name| format!("/ap/{{key{author}}}/{name}")).into_iter().chain(pages)
    };
    let of_post = ["/@u0/{post}", "/ap/{key0}/replies/{slug}?page=1"].map(str::to_owned);
    cases.extend(authors.into_iter().flat_map(of_author).chain(of_post).map(|path| (Sender::Visitor, path)));
    let even = [
        HOME,
        "/api/v1/notifications",
        "/api/v1/statuses/{lone}",
        "/api/v1/statuses/{lone}/context",
        "/api/v1/statuses/{short}/context",
    ];
    cases.extend(even.map(|path| (Sender::Member(ORDINARY), path.to_owned())));
    cases.extend([HOME.to_owned(), format!("{HOME}?min_id={{middle}}")].map(|path| (Sender::Member(LISTENER), path)));
    let measures = "/api/v1/admin/measures?keys[]=active_users&keys[]=new_users&start_at={first day}&end_at={today}";
    cases.push((Sender::Member(STAR), measures.to_owned()));
    cases.extend(COMMANDS.iter().map(|command| (Sender::Cli, (*command).to_owned())));
    cases
}

/// The values of the placeholders on a site.
fn placeholders(accounts: Accounts) -> Vec<(String, String)> {
    let id = |writes| accounts.status_id(writes).to_string();
    let day = |days: u64| {
        let start = jiff::Timestamp::from_microsecond((accounts.first + days * micros(DAY)).cast_signed());
        start.unwrap_or_default().strftime("%F").to_string()
    };
    let fixed = [
        ("post", id(HOT_POST)),
        ("lone", id(LONE_POST)),
        ("short", id(SHORT_THREAD)),
        ("middle", id(12 * accounts.count)),
        ("slug", accounts.local_post_id(STAR, HOT_POST).slug()),
        ("talker", account_id(TALKER).to_string()),
        ("other", account_id(CROWD).to_string()),
        ("link", LINK.to_owned()),
        ("first day", day(0)),
        ("today", day(5)),
    ];
    let of_author = |author| {
        [
            (format!("u{author}"), account_id(author).to_string()),
            (format!("key{author}"), seed::user(author).to_string()),
        ]
    };
    let all = fixed.map(|(name, value)| (name.to_owned(), value)).into_iter().chain((STAR..=BOT).flat_map(of_author));
    all.map(|(name, value)| (format!("{{{name}}}"), value)).collect()
}

/// The cost of each request that succeeds on a site of this size.
async fn measure(options: &Options, size: u64, cases: &[Case]) -> Result<Vec<Option<Cost>>> {
    let accounts = lopsided::accounts(size)?;
    let name = format!("lopsided-{}", accounts.first);
    let cluster = Cluster::start(options, (&name, accounts), |seeder| lopsided::fill(seeder, accounts)).await?;
    cluster.wait_until_idle().await;
    let connection = Connection::open(cluster.gateways[0]).await?;
    let mut meter = Meter { cluster, connection, visitors: 0 };
    for command in ["login reader", "follow u1"] {
        meter.send(Sender::Cli, command).await?.ok_or("the CLI cannot log in")?;
    }
    let values = placeholders(accounts);
    let mut costs = Vec::new();
    for (sender, path) in cases {
        let path = values.iter().fold(path.clone(), |path, (name, value)| path.replace(name, value));
        costs.push(meter.cost(*sender, &path).await?);
    }
    Ok(costs)
}

struct Meter {
    cluster: Cluster,
    connection: Connection,
    /// Each visit has an address of its own, so that none reaches a rate limit.
    visitors: u32,
}

impl Meter {
    async fn cost(&mut self, sender: Sender, path: &str) -> Result<Option<Cost>> {
        let Some(bytes) = self.send(sender, path).await? else { return Ok(None) };
        let (most, duration) = if sender == Sender::Member(ORDINARY) { LONG_BATCH } else { BATCH };
        let mut least = f64::MAX;
        for _ in 0..BATCHES {
            let before = self.cluster.exact_cpu_seconds();
            let start = Instant::now();
            let mut count = 0;
            while count < most && start.elapsed() < duration {
                self.send(sender, path).await?.ok_or_else(|| format!("{path} has failed after a success"))?;
                count += 1;
            }
            least = least.min((self.cluster.exact_cpu_seconds() - before) * 1e3 / f64::from(count));
            if matches!(sender, Sender::Member(_)) {
                // A member may send 500 requests a second.
                sleep((Duration::from_millis(2) * count).saturating_sub(start.elapsed())).await;
            }
        }
        Ok(Some((least, bytes)))
    }

    /// The bytes of a successful response.
    async fn send(&mut self, sender: Sender, path: &str) -> Result<Option<usize>> {
        let request = match sender {
            // This read is a POST.
            Sender::Member(account) if path.contains("/measures") => Request::post(account, path, ""),
            Sender::Member(account) => Request::get(account, path),
            Sender::Visitor => Request::visit(self.visitors, path),
            Sender::Cli => {
                let output = self.cluster.command(None).args(path.split(' ')).stderr(Stdio::null()).output()?;
                return Ok(output.status.success().then_some(output.stdout.len()));
            }
        };
        self.visitors += 1;
        loop {
            match self.connection.call(&request).await? {
                429 => sleep(Duration::from_secs(1)).await,
                status => return Ok((status == 200).then_some(self.connection.body.len())),
            }
        }
    }
}
