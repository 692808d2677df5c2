//! etcd: three members. A majority has synced each post before it is acknowledged.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Result;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

use crate::load::Connection;
use crate::servers::{Server, free_ports, until};

/// The keys of posts.
static POSTS: AtomicU64 = AtomicU64::new(0);

/// Starts three members, and spreads the clients over them.
pub async fn start(folder: &Path, clients: usize) -> Result<(Vec<Server>, Vec<Etcd>)> {
    let url = |port: u16| format!("http://127.0.0.1:{port}");
    let ports: [u16; 3] = free_ports()?;
    let peers: [u16; 3] = free_ports()?;
    let cluster: Vec<String> =
        peers.iter().enumerate().map(|(number, port)| format!("e{number}={}", url(*port))).collect();
    let mut servers = Vec::new();
    for (number, (port, peer)) in ports.iter().zip(peers).enumerate() {
        let name = format!("e{number}");
        let data = folder.join(format!("etcd-{number}"));
        let own = url(*port);
        let peer = url(peer);
        let cluster = cluster.join(",");
        servers.push(Server::start(
            "etcd",
            [
                "--name",
                &name,
                "--data-dir",
                &data.to_string_lossy(),
                "--initial-cluster",
                &cluster,
                "--listen-client-urls",
                &own,
                "--advertise-client-urls",
                &own,
                "--listen-peer-urls",
                &peer,
                "--initial-advertise-peer-urls",
                &peer,
            ],
        )?);
    }
    until("etcd takes a post", async || Etcd::connect(ports[0]).await?.post(0, "first".to_owned()).await).await?;
    let mut connections = Vec::new();
    for number in 0..clients {
        connections.push(Etcd::connect(ports[number % ports.len()]).await?);
    }
    Ok((servers, connections))
}

/// What etcd's rpc.proto calls `PutRequest`, with the fields that are used.
#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

/// Nothing of the answer is used.
#[derive(Clone, PartialEq, prost::Message)]
struct PutResponse {}

/// A connection.
pub struct Etcd(Grpc<Channel>);

impl Etcd {
    async fn connect(port: u16) -> Result<Self> {
        let endpoint = Endpoint::from_shared(format!("http://127.0.0.1:{port}"))?;
        Ok(Self(Grpc::new(endpoint.connect().await?)))
    }
}

impl Connection for Etcd {
    async fn post(&mut self, author: usize, text: String) -> Result<()> {
        let key = format!("posts/{author}/{}", POSTS.fetch_add(1, Ordering::Relaxed)).into_bytes();
        let request = tonic::Request::new(PutRequest { key, value: text.into_bytes() });
        self.0.ready().await?;
        let codec: ProstCodec<PutRequest, PutResponse> = ProstCodec::default();
        self.0.unary(request, PathAndQuery::from_static("/etcdserverpb.KV/Put"), codec).await?;
        Ok(())
    }
}
