//! What followers cost: `cargo bench --profile dist --bench followers` (`-- --help` for more).
//!
//! First, an author with many followers and one with none post in turns. Then some of the followers read along live at
//! another host, without and with one more on their connection who has stopped reading.
//!
//! All happens in a temporary folder. Nothing is asserted: the figures are for people.

#![expect(clippy::unwrap_used, reason = "a measurement that cannot go on has nothing to say")]
#![expect(clippy::disallowed_methods, reason = "a measurement reads the clock")]

mod common;

use std::path::Path;
use std::time::{Duration, Instant};

use clap::Parser;
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use gaggle::client::{Client, ClientOptions, Feed, HostId, Identity, LiveList, PublicKey, WriteOp};

use common::{Up, lay_topology};

/// Requests at a time while people are prepared, so that they share syncs.
const AT_ONCE: usize = 512;
/// Posts of which a median is taken.
const POSTS: usize = 200;
/// Long posts that wait for the reader who has stopped: more than all buffers on the way hold.
const UNREAD: usize = 10_000;

/// Measures what followers cost.
#[derive(Debug, Parser)]
struct Arguments {
    /// People who have joined the author.
    #[arg(long, default_value_t = 100_000)]
    followers: usize,
    /// Those of them who read along live.
    #[arg(long, default_value_t = 1_000)]
    live: usize,
    /// The first of eleven UDP ports.
    #[arg(long, default_value_t = 22_000)]
    port: u16,
    /// Said by `cargo bench`.
    #[arg(long, hide = true)]
    bench: bool,
}

/// A connection with the key of a process, which may ask in anybody's name.
async fn connect(topology: &Path, host: &str) -> Client {
    let identity = Identity::load(&topology.with_file_name("certs/private/M1.key")).unwrap();
    let options = ClientOptions::from_topology(topology).unwrap().identity(identity);
    Client::connect(options.via(host.parse::<HostId>().unwrap())).await.unwrap()
}

async fn person(connection: &Client, name: &str) -> Client {
    let person = connection.on_behalf_of(PublicKey(*blake3::hash(name.as_bytes()).as_bytes()));
    person.login(name).await.unwrap();
    person
}

fn show(what: &str, mut times: Vec<Duration>) {
    times.sort_unstable();
    println!("{what:48} {:>8.2}", times[times.len() / 2].as_secs_f64() * 1e3);
}

async fn post_in_turns(star: &Client, nobody: &Client) {
    let (mut with, mut without) = (Vec::new(), Vec::new());
    for _ in 0..POSTS {
        for (author, times) in [(star, &mut with), (nobody, &mut without)] {
            let began = Instant::now();
            author.post("honk").await.unwrap();
            times.push(began.elapsed());
        }
    }
    show("a post of the author", with);
    show("a post of somebody without followers", without);
}

async fn read_along(star: &Client, feeds: &mut [Feed]) {
    let (mut first, mut last) = (Vec::new(), Vec::new());
    for _ in 0..POSTS {
        let began = Instant::now();
        let seen = feeds.iter_mut().map(async |feed| {
            feed.next().await.unwrap().unwrap();
            began.elapsed()
        });
        let (posted, times) = tokio::join!(star.post("honk").into_future(), join_all(seen));
        posted.unwrap();
        first.extend(times.iter().min());
        last.extend(times.iter().max());
    }
    show("until the first follower sees it", first);
    show("until the last one does", last);
}

#[tokio::main]
async fn main() {
    let (arguments, folder) = (Arguments::parse(), tempfile::tempdir().unwrap());
    let topology = lay_topology(folder.path(), arguments.port, "");
    let mut up = Up::start(&topology, &[]);
    up.wait_ready();
    let (here, there) = (connect(&topology, "lenss3").await, connect(&topology, "lenss4").await);
    let (star, nobody) = (person(&here, "star").await, person(&here, "nobody").await);
    let fans = stream::iter(0..arguments.followers).map(async |number| {
        let fan = person(&there, &format!("fan{number}")).await;
        fan.write(WriteOp::join("star")).await.unwrap();
        fan
    });
    let fans: Vec<Client> = fans.buffer_unordered(AT_ONCE).collect().await;
    println!("{:48} {:>8}", "", "P50 MS");
    post_in_turns(&star, &nobody).await;

    let now = star.now().await.unwrap();
    let mut feeds = join_all(fans.iter().take(arguments.live).map(|fan| fan.follow(LiveList::Home, now.clone()))).await;
    read_along(&star, &mut feeds).await;

    println!("beside a reader who has stopped:");
    let _unread = person(&there, "sleeper").await.follow(LiveList::Everybody, now).await;
    let text = "x".repeat(1_000);
    let post = async |_| drop(nobody.post(&text).await.unwrap());
    stream::iter(0..UNREAD).for_each_concurrent(AT_ONCE, post).await;
    read_along(&star, &mut feeds).await;
}
