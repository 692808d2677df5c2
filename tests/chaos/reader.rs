//! Checks monotonic reads (P3) while other users post. Once a reader has seen a post, every later read must include it,
//! both in the same session and at any other host that is given the session token.

use std::collections::BTreeMap;
use std::time::Duration;

use gaggle::client::v2::PostView;
use gaggle::client::{Client, ClientError, ClientOptions, Identity};
use gaggle_base::id::{HostId, SessionToken, VersionVector};
use gaggle_base::limits;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use gaggle_testkit::processes::load::{author_name, is_missing_something, wait_shown};
use gaggle_testkit::processes::{Cluster, HOSTS, History, User};

const READERS: usize = 2;
/// The pause between two reads.
const PAUSE: Duration = Duration::from_millis(200);
/// The timeout for connecting to another host and reading there.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of posts that each read requests.
const POSTS: u32 = 5;

/// Readers that run in the background until [`Readers::finish`].
#[derive(Debug)]
pub(crate) struct Readers {
    stop: CancellationToken,
    reading: JoinSet<usize>,
}

impl Readers {
    pub(crate) fn start(cluster: &Cluster, authors: usize) -> Self {
        let stop = CancellationToken::new();
        let mut reading = JoinSet::new();
        for reader in 0..READERS {
            reading.spawn(read_until(stop.clone(), cluster.options(), reader, authors));
        }
        Self { stop, reading }
    }

    /// Stops the readers, and returns the number of reads that were checked.
    pub(crate) async fn finish(self) -> usize {
        self.stop.cancel();
        self.reading.join_all().await.into_iter().sum()
    }
}

async fn read_until(stop: CancellationToken, options: ClientOptions, reader: usize, authors: usize) -> usize {
    let mut checked = 0;
    for name in (0..).map(|number| format!("reader-{reader}-{number}")) {
        let user = User::login_with(options.clone(), &name).await;
        let mut notices = user.client.notices();
        // The newest post of each author that this user has seen.
        let mut known = BTreeMap::<String, usize>::new();
        // After a notice that entries are missing, the session may miss them again after any failover. Its reads can no
        // longer be checked, so continue as a new user.
        while !is_missing_something(&mut notices) {
            if stop.is_cancelled() {
                return checked;
            }
            sleep(PAUSE).await;
            let author = author_name((checked * 7 + reader) % authors);
            let before = known.get(&author).copied();
            let shown: Vec<usize> = user.newest_of(&author, POSTS).await.iter().map(number_of).collect();
            if is_missing_something(&mut notices) {
                break;
            }
            check(&author, before, &shown);
            known.extend(shown.last().map(|newest| (author.clone(), *newest)));
            let host = HOSTS[checked % HOSTS.len()];
            if let Some(shown) = read_at(host, options.clone(), user.client.token(), &author).await {
                check(&author, known.get(&author).copied(), &shown);
            }
            checked += 1;
        }
    }
    unreachable!("there is always another name")
}

/// The index of a post among its author's posts, which is the last word of its text.
fn number_of(post: &PostView) -> usize {
    post.text.rsplit(' ').next().unwrap().parse().unwrap()
}

/// Asserts that the post `known` is still shown, unless newer posts have pushed it off the page.
fn check(author: &str, known: Option<usize>, shown: &[usize]) {
    let Some(known) = known else { return };
    let is_there = shown.contains(&known) || shown.first().is_some_and(|first| *first > known);
    assert!(is_there, "post {known} of {author} was seen before, and now only {shown:?}");
}

/// Reads an author's newest posts at `host`, in a new session with the token `seen`. Returns `None` if the host is
/// unreachable, or reports that it lacks entries that the token covers.
async fn read_at(host: &str, options: ClientOptions, seen: SessionToken, author: &str) -> Option<Vec<usize>> {
    let host: HostId = host.parse().unwrap();
    let options = options.identity(Identity::generate().unwrap()).via(host).token(seen).timeout(READ_TIMEOUT);
    let client = match Client::connect(options).await {
        Err(ClientError::Unreachable { .. }) => return None,
        client => client.unwrap(),
    };
    let mut notices = client.notices();
    let page = client.timeline().of(author).limit(POSTS).await;
    let is_missing = is_missing_something(&mut notices);
    client.close().await;
    match page {
        Err(ClientError::Unreachable { .. }) => None,
        page => Some(page.unwrap().posts.iter().map(number_of).collect()).filter(|_| !is_missing),
    }
}

/// Waits until every host shows each author's posts.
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

/// Reads all posts of one author, page by page.
async fn all_posts(client: &Client, author: &str) -> Vec<PostView> {
    let mut posts = Vec::new();
    let mut since = VersionVector::new();
    loop {
        let page = client.timeline().of(author).limit(limits::TIMELINE_POSTS_MAX).since(since).await.unwrap();
        if page.posts.is_empty() {
            return posts;
        }
        posts.extend(page.posts);
        since = page.cursor;
    }
}
