//! The client against servers that each test starts on loopback.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::*;

/// Sends the same bytes on every connection, and leaves it open.
struct Server {
    url: Url,
    connections: Arc<AtomicUsize>,
    _task: JoinSet<()>,
}

impl Server {
    async fn start(ip: Ipv4Addr, response: String) -> Self {
        let listener = TcpListener::bind((ip, 0)).await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap();
        let connections = Arc::new(AtomicUsize::new(0));
        let mut task = JoinSet::new();
        let count = Arc::clone(&connections);
        task.spawn(async move {
            let mut open = Vec::new();
            while let Ok((mut socket, _)) = listener.accept().await {
                count.fetch_add(1, Ordering::Relaxed);
                let _ = socket.read(&mut [0; 1_024]).await;
                let _ = socket.write_all(response.as_bytes()).await;
                open.push(socket);
            }
        });
        Self { url, connections, _task: task }
    }

    /// Announces `length` bytes, and sends five.
    async fn text(ip: Ipv4Addr, length: usize) -> Self {
        Self::start(ip, format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\nhello")).await
    }

    async fn redirect(to: &str) -> Self {
        Self::start(Ipv4Addr::LOCALHOST, format!("HTTP/1.1 302 Found\r\nlocation: {to}\r\ncontent-length: 0\r\n\r\n"))
            .await
    }

    fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }
}

async fn is_forbidden(client: &Outbound, url: &Url) -> bool {
    matches!(client.get(url, "*/*", 100).await, Err(OutboundError::Forbidden(_)))
}

#[tokio::test]
async fn loopback_is_forbidden_in_every_notation_unless_it_is_allowed() {
    let server = Server::text(Ipv4Addr::LOCALHOST, 5).await;
    let url = |host: &str| format!("http://{host}:{}/#part", server.url.port().unwrap()).parse::<Url>().unwrap();
    for host in ["127.0.0.1", "localhost", "2130706433", "0x7f.1", "0177.0.0.1", "[::ffff:127.0.0.1]"] {
        assert!(is_forbidden(&Outbound::public(), &url(host)).await, "{host}");
        let posted = Outbound::public().post(&url(host), HeaderMap::new(), Vec::new()).await;
        assert!(matches!(posted, Err(OutboundError::Forbidden(_))), "{host}");
    }
    assert!(is_forbidden(&Outbound::unguarded(), &url("ann:secret@127.0.0.1")).await);
    assert_eq!(server.connections(), 0);
    assert_eq!(Outbound::unguarded().get(&url("127.0.0.1"), "*/*", 5).await.unwrap().body, b"hello");
}

#[tokio::test]
async fn every_hop_is_checked_and_counted() {
    let inner = Server::text(Ipv4Addr::new(127, 0, 0, 2), 5).await;
    let outer = Server::redirect(inner.url.as_str()).await;
    let guarded = Outbound { is_allowed: |ip| ip == Ipv4Addr::LOCALHOST, ..Outbound::public() };
    assert!(is_forbidden(&guarded, &outer.url).await);
    let open = Outbound::unguarded();
    assert_eq!(open.post(&outer.url, HeaderMap::new(), Vec::new()).await.unwrap().status, StatusCode::FOUND);
    assert_eq!((outer.connections(), inner.connections()), (2, 0));
    assert_eq!(open.get(&outer.url, "*/*", 5).await.unwrap().url, inner.url);

    let other_scheme = Server::redirect(&inner.url.as_str().replace("http", "ftp")).await;
    assert!(is_forbidden(&open, &other_scheme.url).await);
    let endless = Server::redirect("/again").await;
    assert!(is_forbidden(&open, &endless.url).await);
    assert_eq!(endless.connections(), 1 + REDIRECTS_MAX);
}

#[tokio::test]
async fn a_body_is_limited_in_size_and_time() {
    let unfinished = Server::text(Ipv4Addr::LOCALHOST, 1_000).await;
    let cut = Outbound::unguarded().get(&unfinished.url, "*/*", 4).await.unwrap();
    assert_eq!((&cut.body[..], cut.is_truncated), (&b"hell"[..], true));
    let hasty = Outbound { time_max: Duration::from_millis(100), ..Outbound::unguarded() };
    assert!(matches!(hasty.get(&unfinished.url, "*/*", 1_000).await, Err(OutboundError::Failed(_))));
}

#[tokio::test]
async fn retry_after_is_a_delay_or_a_date() {
    for (value, seconds) in [("120", Some(120)), ("Fri, 02 Jan 1970 00:00:01 GMT", Some(85_401)), ("soon", None)] {
        let response = format!("HTTP/1.1 429 Wait\r\nretry-after: {value}\r\ncontent-length: 0\r\n\r\n");
        let server = Server::start(Ipv4Addr::LOCALHOST, response).await;
        assert_eq!(Outbound::unguarded().get(&server.url, "*/*", 1).await.unwrap().retry_after(1_000), seconds);
    }
}
