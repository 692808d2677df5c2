//! Redis: a primary and replicas that all sync their logs before they answer, and a microblog written as its manual
//! advises: each post is pushed to the timelines of those who follow its author.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Result, ensure};
use redis::aio::MultiplexedConnection;
use redis::{AsyncCommands, AsyncConnectionConfig, Client, Pipeline, pipe};

use crate::load::Connection;
use crate::servers::{Server, free_ports, until};

/// Posts that a timeline keeps.
const TIMELINE_LENGTH: isize = 800;
/// Posts between two that also cut the timelines that they get into.
const TRIMMED_EVERY: u64 = 16;
/// How long a write waits for the replica, in milliseconds.
const REPLICA_WAIT: u64 = 5_000;

/// The ids of posts.
static POSTS: AtomicU64 = AtomicU64::new(0);

/// Starts the primary and its replicas. A write waits for one of them, as Gaggle's waits for a second host.
pub async fn start(folder: &Path, clients: usize, replicas: usize) -> Result<(Vec<Server>, Vec<Redis>)> {
    let [port, replica_ports @ ..] = free_ports::<3>()?;
    let of_primary = format!("127.0.0.1 {port}");
    let mut servers = vec![server(folder, port, &[])?];
    for replica_port in &replica_ports[..replicas] {
        servers.push(server(folder, *replica_port, &["--replicaof", &of_primary])?);
    }
    let client = Client::open(format!("redis://127.0.0.1:{port}"))?;
    // By default, an answer may take half a second: less than a sync on a busy machine.
    let patient = AsyncConnectionConfig::new().set_connection_timeout(None).set_response_timeout(None);
    until("Redis has its replicas", async || {
        let connection = client.get_multiplexed_async_connection_with_config(&patient).await?;
        Redis { connection }.write_to(replicas, pipe().set("ready", 1)).await
    })
    .await?;
    let mut connections = Vec::new();
    for _ in 0..clients {
        let connection = client.get_multiplexed_async_connection_with_config(&patient).await?;
        connections.push(Redis { connection });
    }
    Ok((servers, connections))
}

fn server(folder: &Path, port: u16, more: &[&str]) -> Result<Server> {
    let folder = folder.join(format!("redis-{port}"));
    let port = port.to_string();
    std::fs::create_dir(&folder)?;
    let settings = ["--bind", "127.0.0.1", "--port", &port, "--dir", &folder.to_string_lossy()].map(str::to_owned);
    let durable = ["--appendonly", "yes", "--appendfsync", "always", "--save", "", "--repl-diskless-sync-delay", "0"];
    Server::start("redis-server", settings.iter().map(String::as_str).chain(durable).chain(more.iter().copied()))
}

/// A connection of one client: WAIT is about what its own connection wrote.
pub struct Redis {
    connection: MultiplexedConnection,
}

impl Redis {
    async fn write(&mut self, writes: &mut Pipeline) -> Result<()> {
        self.write_to(1, writes).await
    }

    /// Writes, and waits until this many replicas have written it, too. A replica responds after its own sync.
    async fn write_to(&mut self, replicas: usize, writes: &mut Pipeline) -> Result<()> {
        let (copies,): (usize,) =
            writes.ignore().cmd("WAIT").arg(replicas).arg(REPLICA_WAIT).query_async(&mut self.connection).await?;
        ensure!(copies >= replicas, "a replica did not respond");
        Ok(())
    }
}

impl Connection for Redis {
    async fn register(&mut self, person: usize) -> Result<()> {
        self.write(pipe().hset_nx("people", format!("person-{person}"), person)).await
    }

    async fn join(&mut self, person: usize, others: &[usize]) -> Result<()> {
        let mut writes = pipe();
        for other in others {
            writes.sadd(format!("joined:{person}"), other).ignore();
            writes.sadd(format!("joined_by:{other}"), person).ignore();
        }
        self.write(&mut writes).await
    }

    async fn leave(&mut self, person: usize, other: usize) -> Result<()> {
        let mut writes = pipe();
        writes.srem(format!("joined:{person}"), other).ignore();
        writes.srem(format!("joined_by:{other}"), person);
        self.write(&mut writes).await
    }

    async fn post(&mut self, author: usize, text: String) -> Result<()> {
        let id = POSTS.fetch_add(1, Ordering::Relaxed);
        let mut readers: Vec<usize> = self.connection.smembers(format!("joined_by:{author}")).await?;
        readers.push(author);
        let mut writes = pipe();
        writes.set(format!("post:{id}"), format!("person-{author} {text}")).ignore();
        for reader in readers {
            let timeline = format!("timeline:{reader}");
            writes.lpush(&timeline, id).ignore();
            if id % TRIMMED_EVERY == 0 {
                writes.ltrim(&timeline, 0, TIMELINE_LENGTH - 1).ignore();
            }
        }
        self.write(&mut writes).await
    }

    async fn timeline(&mut self, person: usize) -> Result<()> {
        let ids: Vec<u64> = self.connection.lrange(format!("timeline:{person}"), 0, 19).await?;
        let keys: Vec<String> = ids.iter().map(|id| format!("post:{id}")).collect();
        let posts: Vec<String> = self.connection.mget(&keys).await?;
        ensure!(posts.len() == ids.len(), "a post is missing");
        Ok(())
    }
}
