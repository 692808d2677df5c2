//! NATS with JetStream: a stream in files on three servers. A majority has each message before it is acknowledged. By
//! default, it is synced only every two minutes: a power cut at all three loses what was acknowledged since.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::load::Connection;
use crate::servers::{Server, free_ports, until};

const STREAM: &str = r#"{"name":"posts","subjects":["posts.*"],"storage":"file","num_replicas":3}"#;

/// When a message is synced.
#[derive(Debug, Clone, Copy)]
pub enum Sync {
    EveryTwoMinutes,
    /// Before it is acknowledged.
    Always,
}

/// Starts three servers, and spreads the clients over them.
pub async fn start(folder: &Path, clients: usize, sync: Sync) -> Result<(Vec<Server>, Vec<Nats>)> {
    let ports: [u16; 3] = free_ports()?;
    let routes: [u16; 3] = free_ports()?;
    let urls = routes.map(|port| format!("nats://127.0.0.1:{port}")).join(", ");
    let sync = match sync {
        Sync::EveryTwoMinutes => "2m",
        Sync::Always => "always",
    };
    let mut servers = Vec::new();
    for (number, (port, route)) in ports.iter().zip(routes).enumerate() {
        let file = folder.join(format!("{number}.conf"));
        let data = folder.join(format!("nats-{number}"));
        let settings = format!(
            "server_name: n{number}\nhost: 127.0.0.1\nport: {port}\njetstream {{ store_dir: {data:?}, sync_interval: {sync} }}\n\
             cluster {{ name: peers, host: 127.0.0.1, port: {route}, routes: [{urls}] }}\n"
        );
        std::fs::write(&file, settings)?;
        servers.push(Server::start("nats-server", ["--config", &file.to_string_lossy()])?);
    }
    until("NATS has a stream", async || {
        let mut nats = Nats::connect(ports[0]).await?;
        let answer = nats.request("$JS.API.STREAM.CREATE.posts", STREAM).await?;
        ensure!(!answer.contains("\"error\""), "{answer}");
        Ok(())
    })
    .await?;
    let mut connections = Vec::new();
    for number in 0..clients {
        connections.push(Nats::connect(ports[number % ports.len()]).await?);
    }
    Ok((servers, connections))
}

/// A connection with one request at a time, which is all that a client needs here.
pub struct Nats(BufReader<TcpStream>);

impl Nats {
    async fn connect(port: u16) -> Result<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let mut nats = Self(BufReader::new(stream));
        let inbox = format!("answers.{}", nats.0.get_ref().local_addr()?.port());
        nats.0.write_all(format!("CONNECT {{\"verbose\":false}}\r\nSUB {inbox} 1\r\n").as_bytes()).await?;
        Ok(nats)
    }

    async fn request(&mut self, subject: &str, text: &str) -> Result<String> {
        let port = self.0.get_ref().local_addr()?.port();
        let message = format!("PUB {subject} answers.{port} {}\r\n{text}\r\n", text.len());
        self.0.write_all(message.as_bytes()).await?;
        loop {
            let mut line = String::new();
            ensure!(self.0.read_line(&mut line).await? > 0, "NATS has closed the connection");
            match line.split(' ').next().map(str::trim_end) {
                Some("MSG") => {
                    let length: usize = line.trim_end().rsplit(' ').next().context("no length")?.parse()?;
                    let mut answer = vec![0; length + 2];
                    self.0.read_exact(&mut answer).await?;
                    return Ok(String::from_utf8_lossy(&answer).into_owned());
                }
                Some("PING") => self.0.write_all(b"PONG\r\n").await?,
                Some("INFO" | "PONG") => {}
                _ => bail!("NATS says {line}"),
            }
        }
    }
}

impl Connection for Nats {
    async fn post(&mut self, author: usize, text: String) -> Result<()> {
        let answer = self.request(&format!("posts.{author}"), &text).await?;
        ensure!(answer.contains("\"seq\""), "{answer}");
        Ok(())
    }
}
