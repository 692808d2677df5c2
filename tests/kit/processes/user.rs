//! Users of the client library.

use std::collections::BTreeSet;
use std::time::Duration;

use gaggle_base::id::{RequestId, VersionVector};
use gaggle_base::limits;
use gaggle_client::v2::{PostView, StreamKind};
use gaggle_client::{Client, ClientError, ClientOptions, Identity, Written};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::PATIENCE;
use super::cluster::Cluster;

/// A repeated post may follow the last new one, so a stream counts as complete only after this silence.
const SILENCE: Duration = Duration::from_millis(200);

/// A user who is logged in.
#[derive(Debug)]
pub struct User {
    pub name: String,
    pub client: Client,
    identity: Identity,
}

impl User {
    /// Registers the name at the host that the cluster assigns.
    pub async fn login(cluster: &Cluster, name: &str) -> Self {
        Self::login_with(cluster.options(), name).await
    }

    /// As `login`, with these options.
    pub async fn login_with(options: ClientOptions, name: &str) -> Self {
        Self::open(options, name, Identity::generate().unwrap(), None).await
    }

    /// Registers the name at this host.
    pub async fn login_at(cluster: &Cluster, name: &str, host: &str) -> Self {
        Self::open(cluster.options(), name, Identity::generate().unwrap(), Some(host)).await
    }

    /// Opens another session of the same user at `host`.
    pub async fn again_at(&self, cluster: &Cluster, host: &str) -> Self {
        Self::open(cluster.options(), &self.name, self.identity.clone(), Some(host)).await
    }

    async fn open(options: ClientOptions, name: &str, identity: Identity, via: Option<&str>) -> Self {
        let (client, registered) = Self::claim(options, name, &identity, via).await;
        registered.unwrap();
        Self { name: name.to_owned(), client, identity }
    }

    /// Tries to register a name at `host` with a new key, and returns the result.
    pub async fn claim_at(cluster: &Cluster, name: &str, host: &str) -> Result<Written, ClientError> {
        Self::claim(cluster.options(), name, &Identity::generate().unwrap(), Some(host)).await.1
    }

    async fn claim(
        options: ClientOptions,
        name: &str,
        identity: &Identity,
        via: Option<&str>,
    ) -> (Client, Result<Written, ClientError>) {
        let via = via.map(|host| host.parse().unwrap());
        let options = options.identity(identity.clone()).via(via);
        let client = Client::connect(options).await.unwrap();
        let registered = client.login(name).await;
        (client, registered)
    }

    pub async fn post(&self, id: RequestId, text: &str) -> Result<Written, ClientError> {
        self.client.post(text).id(id).await
    }

    pub async fn join(&self, name: &str) {
        self.client.follow(name).await.unwrap();
    }

    /// The whole home timeline.
    pub async fn timeline(&self) -> Vec<PostView> {
        self.page(None).await.0
    }

    /// The posts of the home timeline after `cursor`.
    pub async fn since(&self, cursor: VersionVector) -> Vec<PostView> {
        self.page(Some(cursor)).await.0
    }

    /// The newest posts of one author, oldest first.
    pub async fn newest_of(&self, author: &str, limit: u32) -> Vec<PostView> {
        self.client.timeline().of(author).limit(limit).await.unwrap().posts
    }

    async fn page(&self, since: Option<VersionVector>) -> (Vec<PostView>, VersionVector) {
        let page = self.client.timeline().limit(limits::TIMELINE_POSTS_MAX).since(since).await.unwrap();
        (page.posts, page.cursor)
    }

    /// The host that currently serves the session.
    pub fn host(&self) -> Option<String> {
        self.client.served_by().map(|(host, _)| host.to_string())
    }
}

/// A user who follows others, and streams their posts.
#[derive(Debug)]
pub struct Watcher {
    pub person: User,
    shown: mpsc::UnboundedReceiver<PostView>,
    /// The task that reads the feed. Dropping the watcher aborts it.
    _task: JoinSet<()>,
}

impl Watcher {
    pub async fn start(person: User, joined: &[String]) -> Self {
        for name in joined {
            person.join(name).await;
        }
        let (_, cursor) = person.page(None).await;
        let mut feed = person.client.subscribe(StreamKind::Home, cursor).await;
        let (sender, shown) = mpsc::unbounded_channel();
        let mut task = JoinSet::new();
        task.spawn(async move {
            while let Some(item) = feed.next().await {
                // A feed must survive every failover, so any error fails the test.
                let Some(mut post) = item.expect("a feed without an error").into_post() else { continue };
                // Drop the unused cursor, because cursors would fill the memory in a long test.
                post.cursor = VersionVector::new();
                if sender.send(post).is_err() {
                    return;
                }
            }
        });
        Self { person, shown, _task: task }
    }

    /// Collects posts until all of `awaited` have arrived and the feed is silent. Panics on a missing or duplicate
    /// post.
    pub async fn take(&mut self, awaited: &BTreeSet<RequestId>) -> Vec<PostView> {
        let mut posts = Vec::new();
        let mut seen = BTreeSet::new();
        loop {
            let is_complete = seen.len() >= awaited.len() && awaited.is_subset(&seen);
            let Ok(post) = timeout(if is_complete { SILENCE } else { PATIENCE }, self.shown.recv()).await else {
                if is_complete {
                    return posts;
                }
                let missing: Vec<_> = awaited.difference(&seen).collect();
                panic!("the feed has a gap: {} of {} are missing: {missing:?}", missing.len(), awaited.len());
            };
            let post = post.expect("an open feed");
            assert!(seen.insert(post.id.clone()), "the feed delivered a post twice: {post:?}");
            posts.push(post);
        }
    }
}
