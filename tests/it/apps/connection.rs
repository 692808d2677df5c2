//! One TCP connection of an app, on which a test decides when to send, read and close.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{Instant, sleep, timeout};

use gaggle_testkit::processes::{App, PATIENCE};

/// A loopback address that differs from the gateway's.
pub(super) const LOCAL: &str = "127.0.0.2";

pub(super) struct Connection {
    stream: BufReader<TcpStream>,
    user: App,
}

impl Connection {
    /// Connects from an address to the user's gateway.
    pub(super) async fn open(from: &str, user: &App) -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(SocketAddr::new(from.parse().unwrap(), 0)).unwrap();
        let stream = socket.connect(user.gateways[0].parse().unwrap()).await.unwrap();
        Self { stream: BufReader::new(stream), user: user.clone() }
    }

    /// A connection that has had a request already.
    pub(super) async fn kept_alive(from: &str, user: &App) -> Self {
        let mut connection = Self::open(from, user).await;
        connection.send_head("GET", "/api/v1/lists", 0).await;
        assert_eq!(connection.status().await, 200);
        connection
    }

    /// Sends a write without a body.
    pub(super) async fn post(&mut self, path: &str) {
        self.send_head("POST", path, 0).await;
    }

    /// Begins a request whose form has this length.
    pub(super) async fn send_head(&mut self, method: &str, path: &str, length: usize) {
        let host = &self.user.gateways[0];
        let token = &self.user.token;
        let head = format!(
            "{method} {path} HTTP/1.1\r\nhost: {host}\r\nauthorization: Bearer {token}\r\n\
             content-type: application/x-www-form-urlencoded\r\ncontent-length: {length}\r\n\r\n"
        );
        self.send(&head).await;
    }

    pub(super) async fn send(&mut self, text: &str) {
        self.stream.write_all(text.as_bytes()).await.unwrap();
    }

    /// Closes it as soon as the gateway has read all that was sent. The HTTP server may drop a request that it reads later.
    pub(super) async fn close_once_read(self) {
        let port = format!(":{:04X} ", self.stream.get_ref().local_addr().unwrap().port());
        let deadline = Instant::now() + PATIENCE;
        let empty_queues = " 00000000:00000000 ";
        let is_unread =
            |socket: &str| socket.contains(&port) && socket.contains(" 01 ") && !socket.contains(empty_queues);
        while std::fs::read_to_string("/proc/net/tcp").unwrap().lines().any(is_unread) {
            assert!(Instant::now() < deadline, "the gateway reads nothing");
            sleep(Duration::from_millis(5)).await;
        }
        sleep(Duration::from_millis(30)).await;
    }

    /// Reads the next response, and returns its status.
    pub(super) async fn status(&mut self) -> u16 {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            let read = timeout(PATIENCE, self.stream.read_line(&mut head)).await.unwrap().unwrap();
            assert!(read > 0, "the gateway has closed the connection");
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
        self.stream.read_exact(&mut vec![0; length.parse().unwrap()]).await.unwrap();
        head[9..12].parse().unwrap()
    }
}
