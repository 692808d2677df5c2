//! People who read while others post: what somebody has seen once is there at every later look, at the same host and at
//! any other one to which the session's token is taken.

use std::collections::BTreeMap;
use std::time::Duration;

use gaggle::client::{Client, ClientError, ClientOptions, Identity, ShownPost};
use gaggle::id::{HostId, SessionToken, VersionVector};
use gaggle::limits;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use gaggle_testkit::processes::load::{author_name, is_missing_something, wait_shown};
use gaggle_testkit::processes::{Cluster, HOSTS, History, User};

const READERS: usize = 2;
/// Between two looks.
const PAUSE: Duration = Duration::from_millis(200);
/// How long another host may take to answer, the way there included.
const PATIENCE: Duration = Duration::from_secs(2);
/// Posts that a look asks for.
const POSTS: u32 = 5;

/// Some readers, until [`Readers::finish`].
#[derive(Debug)]
pub(crate) struct Readers {
    stop: CancellationToken,
    reading: JoinSet<usize>,
}

impl Readers {
    pub(crate) fn start(cluster: &Cluster, authors: usize) -> Self {
        let (stop, mut reading) = (CancellationToken::new(), JoinSet::new());
        for reader in 0..READERS {
            reading.spawn(read_until(stop.clone(), cluster.options(), reader, authors));
        }
        Self { stop, reading }
    }

    /// Stops them, and tells how many looks were judged.
    pub(crate) async fn finish(self) -> usize {
        self.stop.cancel();
        self.reading.join_all().await.into_iter().sum()
    }
}

async fn read_until(stop: CancellationToken, options: ClientOptions, reader: usize, authors: usize) -> usize {
    let mut judged = 0;
    for name in (0..).map(|number| format!("reader-{reader}-{number}")) {
        let person = User::login_with(options.clone(), &name).await;
        let mut notices = person.client.notices();
        // The newest post of each author that this person has seen.
        let mut known = BTreeMap::<String, usize>::new();
        // Whoever was told that something is missing may miss it again after each move: another person goes on.
        while !is_missing_something(&mut notices) {
            if stop.is_cancelled() {
                return judged;
            }
            sleep(PAUSE).await;
            let whose = author_name((judged * 7 + reader) % authors);
            let before = known.get(&whose).copied();
            let shown: Vec<usize> = person.newest_of(&whose, POSTS).await.iter().map(number_of).collect();
            if is_missing_something(&mut notices) {
                break;
            }
            check(&whose, before, &shown);
            known.extend(shown.last().map(|newest| (whose.clone(), *newest)));
            let host = HOSTS[judged % HOSTS.len()];
            if let Some(shown) = read_at(host, options.clone(), person.client.token(), &whose).await {
                check(&whose, known.get(&whose).copied(), &shown);
            }
            judged += 1;
        }
    }
    unreachable!("there is always another name")
}

/// Which of its author's posts this is, from 0.
fn number_of(post: &ShownPost) -> usize {
    post.text.rsplit(' ').next().unwrap().parse().unwrap()
}

/// What is known is there, unless so much came after it that it no longer fits.
fn check(whose: &str, known: Option<usize>, shown: &[usize]) {
    let Some(known) = known else { return };
    let is_there = shown.contains(&known) || shown.first().is_some_and(|first| *first > known);
    assert!(is_there, "post {known} of {whose} was seen before, and now only {shown:?}");
}

/// Reads at this host, in a new session that brings along what was seen. None if the host cannot be reached, or says that
/// it lacks something of that.
async fn read_at(host: &str, options: ClientOptions, seen: SessionToken, whose: &str) -> Option<Vec<usize>> {
    let host: HostId = host.parse().unwrap();
    let options = options.identity(Identity::generate().unwrap()).via(host).token(seen).timeout(PATIENCE);
    let client = match Client::connect(options).await {
        Err(ClientError::Unreachable { .. }) => return None,
        client => client.unwrap(),
    };
    let mut notices = client.notices();
    let page = client.timeline().of(whose).limit(POSTS).await;
    let is_missing = is_missing_something(&mut notices);
    client.close().await;
    match page {
        Err(ClientError::Unreachable { .. }) => None,
        page => Some(page.unwrap().posts.iter().map(number_of).collect()).filter(|_| !is_missing),
    }
}

/// Every host must come to show each author's posts.
pub(crate) async fn check_hosts(cluster: &Cluster, history: &History, authors: &[User]) {
    cluster.wait_converged(&history.vector()).await;
    for host in HOSTS {
        let reader = authors[0].again_at(cluster, host).await;
        for User { name, .. } in authors {
            let theirs = History(history.0.iter().filter(|record| record.author == *name).cloned().collect());
            wait_shown(&theirs, host, async || all_posts(&reader.client, name).await).await;
        }
    }
}

/// All posts of one author: they may be too many for one answer.
async fn all_posts(client: &Client, author: &str) -> Vec<ShownPost> {
    let (mut posts, mut since) = (Vec::new(), VersionVector::new());
    loop {
        let page = client.timeline().of(author).limit(limits::TIMELINE_POSTS_MAX).since(since).await.unwrap();
        if page.posts.is_empty() {
            return posts;
        }
        posts.extend(page.posts);
        since = page.cursor;
    }
}
