//! As little of HTTP/1.1 as the load needs. It shares its cores with the cluster, so it parses no body.

use std::net::{Ipv4Addr, SocketAddr};

use memchr::memmem;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::{Result, seed};

/// An encoded request.
pub(crate) struct Request(String);

impl Request {
    pub(crate) fn get(account: u64, path: &str) -> Self {
        Self(format!("GET {path} HTTP/1.1\r\n{}\r\n", headers(account)))
    }

    /// A request without a token, from the address with this number.
    pub(crate) fn visit(visitor: u32, path: &str) -> Self {
        let address = Ipv4Addr::from((10 << 24) + (1 << 23) + visitor);
        let accept =
            if path.starts_with("/ap/") || path.starts_with("/@~") { "application/activity+json" } else { "*/*" };
        Self(format!(
            "GET {path} HTTP/1.1\r\nhost: bench.example\r\naccept: {accept}\r\nx-forwarded-for: {address}\r\n\r\n"
        ))
    }

    /// It has an idempotency key, so a retry at another gateway has no second effect.
    pub(crate) fn post(account: u64, path: &str, form: &str) -> Self {
        let headers = headers(account);
        let key = uuid::Uuid::now_v7();
        let length = form.len();
        Self(format!(
            "POST {path} HTTP/1.1\r\n{headers}idempotency-key: {key}\r\n\
             content-type: application/x-www-form-urlencoded\r\ncontent-length: {length}\r\n\r\n{form}"
        ))
    }

    pub(crate) fn home(account: u64) -> Self {
        Self::get(account, "/api/v1/timelines/home?limit=20")
    }

    pub(crate) fn publish(account: u64) -> Self {
        Self::post(
            account,
            "/api/v1/statuses",
            "status=The+geese+are+back+on+the+lake,+and+louder+than+they+were+last+year.",
        )
    }

    pub(crate) fn first_line(&self) -> &str {
        self.0.lines().next().unwrap_or_default()
    }
}

/// Each account claims its own address, because some limits are per address.
fn headers(account: u64) -> String {
    let token = seed::token(account);
    let address = Ipv4Addr::from((10 << 24) + account as u32);
    format!("host: bench.example\r\nauthorization: Bearer {token}\r\nx-forwarded-for: {address}\r\n")
}

pub(crate) struct Connection {
    socket: TcpStream,
    /// What has arrived of the current response's body.
    pub(crate) body: Vec<u8>,
}

impl Connection {
    pub(crate) async fn open(gateway: SocketAddr) -> Result<Self> {
        let socket = TcpStream::connect(gateway).await?;
        socket.set_nodelay(true)?;
        Ok(Self { socket, body: Vec::new() })
    }

    /// Returns the status. It reads the whole body, unless that is a stream.
    pub(crate) async fn call(&mut self, request: &Request) -> Result<u16> {
        self.socket.write_all(request.0.as_bytes()).await?;
        self.body.clear();
        let end = loop {
            self.read().await?;
            if let Some(at) = memmem::find(&self.body, b"\r\n\r\n") {
                break at + 4;
            }
        };
        let head = str::from_utf8(&self.body[..end])?;
        let status = head.split(' ').nth(1).unwrap_or_default().parse()?;
        let length =
            head.lines().rev().find_map(|line| line.strip_prefix("content-length: ")).map_or(Ok(0), str::parse)?;
        self.body.drain(..end);
        while self.body.len() < length {
            self.read().await?;
        }
        Ok(status)
    }

    /// Waits for more of a stream. Returns the number of events in it.
    pub(crate) async fn events(&mut self) -> Result<u64> {
        const START: &[u8] = b"event:";
        self.read().await?;
        let count = memmem::find_iter(&self.body, START).count();
        self.body.drain(..self.body.len().saturating_sub(START.len() - 1));
        Ok(count as u64)
    }

    async fn read(&mut self) -> Result<()> {
        self.body.reserve(4 << 10);
        if self.socket.read_buf(&mut self.body).await? == 0 {
            Err("the gateway has closed a connection".into())
        } else {
            Ok(())
        }
    }
}
