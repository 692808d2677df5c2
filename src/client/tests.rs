//! Tests of the client against small scripted servers, over real QUIC.

use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::response::PostView;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::*;
use gaggle_base::id::{EntryId, Epoch, Origin, Seq, UserId};
use gaggle_base::limits;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_net::tasks::Tracker;
use gaggle_net::{CloseCode, FrameReader, FrameWriter, Link, NodeEndpoint};
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::query::{Query, StreamKind};
use gaggle_protocol::model::requests::response::{QueryResponse, StreamEvent};
use gaggle_protocol::wire::Versions;
use gaggle_protocol::wire::client::{
    AssignedHost, AssignedProcess, Assignment, ClientFrame, FeedFrame, RequestBody, Response, ServerFrame,
};

const TIMEOUT: Duration = Duration::from_secs(20);
const SLOW: Duration = Duration::from_millis(100);

fn host(name: &str) -> HostId {
    name.parse().unwrap()
}

fn origin() -> Origin {
    Origin { host: host("h"), incarnation: 1 }
}

fn vector(seq: u64) -> VersionVector {
    [(origin(), Seq(seq))].into_iter().collect()
}

fn shown(seq: u64) -> PostView {
    PostView {
        id: format!("p{seq}").parse().unwrap(),
        author: "bob".into(),
        timestamp: Timestamp { hlc: Hlc(seq), origin: origin() },
        seq: Seq(seq),
        text: "🪿".repeat(limits::POST_CHARS_MAX),
        cursor: vector(seq),
        details: Default::default(),
    }
}

/// The state that all servers share, as if replication were instant.
#[derive(Debug, Default)]
struct World {
    assignment: Mutex<Option<Assignment>>,
    writes: Mutex<Vec<RequestId>>,
    posts: AtomicU64,
    /// The host's wall clock, in microseconds.
    clock: AtomicU64,
    /// Whether each response has only one post, and takes [`SLOW`].
    is_slow: AtomicBool,
}

impl World {
    /// Records a write unless it is a retry, and returns its sequence number.
    fn write(&self, id: RequestId) -> u64 {
        let mut writes = self.writes.lock().unwrap();
        let place = writes.iter().position(|known| *known == id).unwrap_or_else(|| {
            writes.push(id);
            writes.len() - 1
        });
        u64::try_from(place).unwrap() + 1
    }

    fn answer(&self, body: RequestBody) -> Response {
        match body {
            RequestBody::Perform { .. }
            | RequestBody::PreviousWrite(_)
            | RequestBody::PreviousQuery(_)
            | RequestBody::Unsupported => {
                panic!("the client sent {body:?}")
            }
            RequestBody::Execute { id, .. } | RequestBody::Replay { id, .. } => {
                let entry = EntryId { origin: origin(), seq: Seq(self.write(id)) };
                let user = UserId([0; 16]);
                let accepted = Accepted { entry, hlc: Hlc(1), user, name: "ann".into() };
                Response::Written(Written { accepted, copies: 2, ack: AckLevel::Peer, host: host("h") })
            }
            RequestBody::Query(Query::Names { after, .. }) => {
                let (name, next) = if after.is_empty() { ("ann", Some("ann")) } else { ("bob", None) };
                Response::Queried(QueryResponse::Names { names: vec![name.into()], next: next.map(str::to_owned) })
            }
            RequestBody::Query(Query::Posts(PostsQuery { limit, since, before, .. })) => {
                // As in the real service, `more` means that the response's size limit cut the result short.
                let all = self.posts.load(Ordering::Relaxed);
                let page = if self.is_slow.load(Ordering::Relaxed) { 1 } else { limits::ANSWER_POSTS_MAX };
                let page = u64::from(limit.min(page));
                let end = before.map_or(all, |before| before.hlc.0 - 1);
                let begin = since.as_ref().map_or(end.saturating_sub(page), |since| since.get(origin()).0);
                let end = end.min(begin + page);
                let rest = if since.is_some() { end < all } else { begin > 0 };
                let more = rest && end - begin < u64::from(limit);
                let posts = (begin + 1..=end).map(shown).collect();
                let cursor = vector(if since.is_some() { end } else { all });
                Response::Queried(QueryResponse::Posts { posts, more, cursor, accounts: None })
            }
            RequestBody::Assign => Response::Assigned(self.assignment.lock().unwrap().clone().unwrap()),
            RequestBody::Status | RequestBody::Health | RequestBody::Drain { .. } | RequestBody::Query(_) => {
                Response::Draining
            }
        }
    }
}

/// A process of one host, `h`.
struct Server {
    id: ProcessId,
    endpoint: NodeEndpoint,
    addr: ServerAddr,
    stop: CancellationToken,
}

impl Server {
    fn start(name: &str, world: &Arc<World>, tasks: &Tracker) -> Self {
        let local = SocketAddr::from(([127, 0, 0, 1], 0));
        let endpoint = NodeEndpoint::bind(local, Identity::generate().unwrap()).unwrap();
        let id = name.parse().unwrap();
        let server_addr = ServerAddr { id, addr: endpoint.local_addr().unwrap(), key: endpoint.public_key() };
        let stop = CancellationToken::new();
        let accepting = endpoint.clone();
        let world = Arc::clone(world);
        let ends = stop.clone();
        let inner = stop.clone();
        let tracker = tasks.clone();
        tasks.spawn(ends.run_until_cancelled_owned(async move {
            while let Some(link) = accepting.accept().await {
                let stop = inner.clone();
                tracker.spawn(stop.run_until_cancelled_owned(serve(id, link, Arc::clone(&world), tracker.clone())));
            }
        }));
        Self { id, endpoint, addr: server_addr, stop }
    }

    /// Stops responding to requests, but keeps the socket open, like a hung process.
    fn hang(&self) {
        self.stop.cancel();
    }

    fn end(&self) {
        self.stop.cancel();
        self.endpoint.close(CloseCode::Goodbye, "");
    }
}

/// Serves the requests or the feed on each stream of a connection.
async fn serve(id: ProcessId, link: Link, world: Arc<World>, tasks: Tracker) {
    let mut streams = JoinSet::new();
    while let Ok((send, receive)) = link.accept_bi().await {
        let (frames, writer) = FrameWriter::new(send, 4_096);
        tasks.spawn(writer.run());
        let world = Arc::clone(&world);
        let mut reader = FrameReader::new(receive);
        streams.spawn(async move {
            while let Ok(Some(frame)) = reader.read::<ClientFrame>().await {
                let reply = match frame {
                    ClientFrame::Hello { .. } => {
                        ServerFrame::Hello { versions: Versions::OURS, process: id, host: host("h") }
                    }
                    ClientFrame::Retired(_) | ClientFrame::Multiplex | ClientFrame::Act(..) => {
                        panic!("the client sent {frame:?}")
                    }
                    ClientFrame::Request(request) => {
                        if world.is_slow.load(Ordering::Relaxed) && request.body != RequestBody::PROBE {
                            tokio::time::sleep(SLOW).await;
                        }
                        let revokes = Operation::revoke_device(UserId([0; 16]));
                        let is_retry = matches!(&request.body, RequestBody::Execute { op, .. } if *op == revokes);
                        let revoked = Refusal::new(ErrorCode::NotRegistered, "this device was revoked");
                        let result = if is_retry { Err(revoked) } else { Ok(world.answer(request.body)) };
                        let count = u64::try_from(world.writes.lock().unwrap().len()).unwrap();
                        let hlc = Hlc::at(Wall(world.clock.load(Ordering::Relaxed)));
                        let token = SessionToken { vector: vector(count), hlc };
                        ServerFrame::Response { number: request.number, token, result }
                    }
                    ClientFrame::Subscribe { since, .. } => {
                        let mut sent = since.get(origin()).0;
                        loop {
                            while sent < world.posts.load(Ordering::Relaxed) {
                                sent += 1;
                                let token = SessionToken { vector: vector(sent), hlc: Hlc(1) };
                                let frame = FeedFrame::Events {
                                    events: vec![StreamEvent::Post(shown(sent))],
                                    cursor: vector(sent),
                                    token,
                                };
                                if frames.try_send(&frame).is_err() {
                                    return;
                                }
                            }
                            tokio::time::sleep(Duration::from_millis(1)).await;
                        }
                    }
                };
                if frames.try_send(&reply).is_err() {
                    return;
                }
            }
        });
    }
}

/// Makes `serving` the primary in the assignment that the servers return.
fn assign(world: &World, serving: &Server, all: &[&Server], epoch: u64) {
    let processes = all.iter().map(|one| AssignedProcess { id: one.id, addr: one.addr.addr }).collect();
    let one = AssignedHost { host: host("h"), serving: Some(serving.id), epoch: Epoch(epoch), ready: true, processes };
    *world.assignment.lock().unwrap() = Some(Assignment { director: None, hosts: vec![one] });
}

fn options(servers: &[&Server]) -> ClientOptions {
    let servers = servers.iter().map(|server| server.addr);
    ClientOptions::new(servers).identity(Identity::generate().unwrap()).timeout(TIMEOUT)
}

#[tokio::test]
async fn a_client_writes_and_pages_through_long_results() {
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let server = Server::start("A", &world, &tasks);
    assign(&world, &server, &[&server], 1);
    world.posts.store(1_234, Ordering::Relaxed);
    let client = Client::connect(options(&[&server])).await.unwrap();
    let written = client.post("hello").await.unwrap();
    assert_eq!(written.accepted.entry.seq, Seq(1));
    assert_eq!(client.token().vector, vector(1));
    assert_eq!(client.served_by(), Some((host("h"), server.id)));
    assert_eq!(client.director(), Some(server.id));
    assert_eq!(client.list(ListPart::Users).await.unwrap(), ["ann", "bob"]);

    let page = client.timeline().limit(1_100).await.unwrap();
    let seqs: Vec<_> = page.posts.iter().map(|post| post.seq.0).collect();
    assert_eq!(seqs, (135..=1_234).collect::<Vec<_>>());
    assert_eq!(page.cursor, vector(1_234));
    let page = client.timeline().limit(1_100).since(vector(4)).await.unwrap();
    let seqs: Vec<_> = page.posts.iter().map(|post| post.seq.0).collect();
    assert_eq!(seqs, (5..=1_104).collect::<Vec<_>>());
    assert_eq!(page.cursor, vector(1_104));
    let mut notices = client.notices();
    timeout(TIMEOUT, client.clone().close()).await.unwrap();
    while timeout(TIMEOUT, notices.next()).await.expect("an end, though a clone lives").is_some() {}
    server.end();
}

#[tokio::test]
async fn the_timeout_applies_to_each_page_of_a_long_list() {
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let server = Server::start("A", &world, &tasks);
    assign(&world, &server, &[&server], 1);
    world.posts.store(50, Ordering::Relaxed);
    let client = Client::connect(options(&[&server]).timeout(SLOW * 40)).await.unwrap();
    world.is_slow.store(true, Ordering::Relaxed);
    assert_eq!(client.timeline().limit(50).await.unwrap().posts.len(), 50);
    server.end();
}

async fn next_seq(feed: &mut crate::v2::Stream) -> Seq {
    timeout(TIMEOUT, feed.next()).await.unwrap().unwrap().unwrap().into_post().unwrap().seq
}

/// Checks that concurrent writes and a feed survive a failover. `fail` takes down the first server.
async fn fail_over(standby: Standby, fail: fn(&Server)) {
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let first = Server::start("A", &world, &tasks);
    let second = Server::start("B", &world, &tasks);
    assign(&world, &first, &[&first, &second], 1);
    world.posts.store(50, Ordering::Relaxed);
    let options = options(&[&first, &second]).standby(standby);
    let client = Arc::new(Client::connect(options).await.unwrap());
    let mut notices = client.notices();
    let mut feed = client.subscribe(StreamKind::Home, VersionVector::new()).await;
    for seq in 1..=50 {
        assert_eq!(next_seq(&mut feed).await, Seq(seq));
    }
    client.post("hello").await.unwrap();
    assign(&world, &second, &[&first, &second], 2);
    fail(&first);
    let mut writes = JoinSet::new();
    for _ in 0..100 {
        let client = Arc::clone(&client);
        writes.spawn(async move { client.post("hello").await });
    }
    world.posts.store(100, Ordering::Relaxed);
    while let Some(done) = timeout(TIMEOUT, writes.join_next()).await.unwrap() {
        done.unwrap().unwrap();
    }
    assert_eq!(world.writes.lock().unwrap().len(), 101);
    for seq in 51..=100 {
        assert_eq!(next_seq(&mut feed).await, Seq(seq));
    }
    assert_eq!(client.served_by(), Some((host("h"), second.id)));
    assert_eq!(notices.next().await, Some(Notice::Reconnecting));
    assert_eq!(notices.next().await, Some(Notice::Moved { host: host("h"), process: second.id }));
    second.end();
}

#[tokio::test]
async fn a_server_that_closes_is_replaced_and_nothing_is_lost() {
    fail_over(Standby::None, Server::end).await;
}

#[tokio::test]
async fn a_server_that_hangs_is_replaced_and_nothing_is_lost() {
    fail_over(Standby::Next, Server::hang).await;
}

/// A gateway serves all its users over one connection, so unread feeds could fill the shared flow control window.
#[tokio::test]
async fn unread_feeds_do_not_block_other_feeds() {
    const POSTS: u64 = 300;
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let server = Server::start("A", &world, &tasks);
    assign(&world, &server, &[&server], 1);
    world.posts.store(POSTS, Ordering::Relaxed);
    let client = Client::connect(options(&[&server])).await.unwrap();
    let mut feeds = Vec::new();
    for _ in 0..limits::CLIENT_FEEDS_MAX {
        feeds.push(client.subscribe(StreamKind::Home, VersionVector::new()).await);
    }
    // The unread feeds have filled the window by the time that the last one is read. They must still resume later.
    for place in [feeds.len() - 1, 0] {
        for seq in 1..=POSTS {
            assert_eq!(next_seq(&mut feeds[place]).await, Seq(seq));
        }
    }
    server.end();
}

/// A gateway abandons a call whenever an HTTP client hangs up. During an outage that can happen thousands of times.
#[tokio::test]
async fn abandoned_calls_do_not_block_other_calls() {
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let first = Server::start("A", &world, &tasks);
    let second = Server::start("B", &world, &tasks);
    assign(&world, &first, &[&first, &second], 1);
    let client = Client::connect(options(&[&first, &second]).timeout(TIMEOUT * 2)).await.unwrap();
    client.post("hello").await.unwrap();
    first.hang();
    for _ in 0..4 * limits::CLIENT_REQUESTS_MAX {
        tokio::select! {
            biased;
            _ = client.list(ListPart::Users) => {}
            () = tokio::task::yield_now() => {}
        }
    }
    assign(&world, &second, &[&first, &second], 2);
    timeout(TIMEOUT, client.post("hello").into_future()).await.unwrap().unwrap();
    second.end();
}

#[tokio::test]
async fn a_feed_resumes_after_all_server_keys_are_replaced() {
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let folder = tempfile::tempdir().unwrap();
    let first = Server::start("A", &world, &tasks);
    let second = Server::start("B", &world, &tasks);
    let process = |server: &Server| {
        format!("[[host.process]]\nid = \"{}\"\nrole = \"worker\"\naddr = \"{}\"\n", server.id, server.addr.addr)
    };
    let file = folder.path().join("t.toml");
    let certs = folder.path().join("certs");
    let text = "cluster = \"c\"\ncerts = \"certs\"\n[[host]]\nname = \"h\"\n".to_owned();
    std::fs::write(&file, text + &process(&first) + &process(&second)).unwrap();
    gaggle_net::certs::publish(&certs, first.id, &first.addr.key).unwrap();
    assign(&world, &first, &[&first, &second], 1);
    let options = ClientOptions::from_topology(&file).unwrap().identity(Identity::generate().unwrap());
    let client = Client::connect(options).await.unwrap();
    let mut feed = client.subscribe(StreamKind::Home, VersionVector::new()).await;
    world.posts.store(1, Ordering::Relaxed);
    assert_eq!(next_seq(&mut feed).await, Seq(1));

    assign(&world, &second, &[&first, &second], 2);
    first.end();
    std::fs::remove_file(certs.join("A.pub")).unwrap();
    gaggle_net::certs::publish(&certs, second.id, &second.addr.key).unwrap();
    world.posts.store(2, Ordering::Relaxed);
    assert_eq!(next_seq(&mut feed).await, Seq(2));
    second.end();
}

#[tokio::test]
async fn a_client_whose_clock_is_behind_uses_the_hosts_clock() {
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let server = Server::start("A", &world, &tasks);
    assign(&world, &server, &[&server], 1);
    let client = Client::connect(options(&[&server])).await.unwrap();
    let own = client.time();
    let year = 365 * micros(DAY);
    let minute = 60 * 1_000_000;
    for (host, now) in [(own.0 + year, own.0 + year), (own.0 - year, own.0)] {
        world.clock.store(host, Ordering::Relaxed);
        client.list(ListPart::Users).await.unwrap();
        assert!(client.time().0.abs_diff(now) < minute);
        assert!(client.time_in(Duration::ZERO).0.abs_diff(host) < minute, "codes end by the time of the host");
        let id = client.new_request_id().uuid().unwrap();
        assert!((id.get_timestamp().unwrap().to_unix().0 * 1_000_000).abs_diff(now) < minute);
    }
    server.end();
}

/// Simulates a server that revokes the key and dies before it responds. Its successor rejects the retry, because the
/// key is no longer registered.
#[tokio::test]
async fn revoking_the_clients_own_key_succeeds_if_the_first_response_is_lost() {
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let server = Server::start("A", &world, &tasks);
    assign(&world, &server, &[&server], 1);
    let client = Client::connect(options(&[&server])).await.unwrap();
    client.revoke_own(UserId([0; 16])).await.unwrap();
    server.end();
}

#[tokio::test]
async fn connecting_to_a_stopped_server_reports_unreachable() {
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let server = Server::start("A", &world, &tasks);
    let options = options(&[&server]).timeout(Duration::from_millis(300));
    server.end();
    let error = Client::connect(options).await.unwrap_err();
    assert!(matches!(error, ClientError::Unreachable { .. }), "{error:?}");
}

#[tokio::test]
async fn a_server_with_the_wrong_key_causes_an_identity_error() {
    let world = Arc::new(World::default());
    let tasks = Tracker::new();
    let server = Server::start("A", &world, &tasks);
    let key = Identity::generate().unwrap().public_key();
    let options = ClientOptions::new([ServerAddr { key, ..server.addr }]).timeout(Duration::from_millis(500));
    let error = Client::connect(options).await.unwrap_err();
    assert!(matches!(error, ClientError::Identity { .. }), "{error:?}");
    server.end();
}
