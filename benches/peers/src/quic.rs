//! No system, but a limit: a server that answers each request over QUIC at once, and does nothing else.

use std::sync::Arc;

use anyhow::Result;
use quinn::rustls::RootCertStore;
use quinn::rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use quinn::{ClientConfig, Connection, Endpoint, Incoming, RecvStream, SendStream, ServerConfig};
use tokio::sync::oneshot;

use crate::load;

/// The name in the certificate.
const NAME: &str = "quic";
/// Bytes of the answer to a write, and of a timeline of 20 posts.
const WRITTEN: u16 = 70;
const TIMELINE: u16 = 4_096;
/// Bytes of a request: the number of those it wants, and a text.
const REQUEST: usize = 72;

/// The server. It has a thread of its own, as any real one: one that shares a thread with its client wakes nobody up.
pub struct Server {
    _running: oneshot::Sender<()>,
}

/// Starts the server, and connects the clients.
pub async fn start(clients: usize) -> Result<(Server, Vec<Quic>)> {
    let own = rcgen::generate_simple_self_signed([NAME.to_owned()])?;
    let certificate: CertificateDer = own.cert.into();
    let key = PrivatePkcs8KeyDer::from(own.signing_key.serialize_der());
    let config = ServerConfig::with_single_cert(vec![certificate.clone()], key.into())?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let server = {
        let _within = runtime.enter();
        Endpoint::server(config, "127.0.0.1:0".parse()?)?
    };
    let address = server.local_addr()?;
    let (running, ended) = oneshot::channel();
    runtime.spawn(async move {
        while let Some(incoming) = server.accept().await {
            tokio::spawn(answer(incoming));
        }
    });
    std::thread::spawn(move || runtime.block_on(ended));
    let mut roots = RootCertStore::empty();
    roots.add(certificate)?;
    let config = ClientConfig::with_root_certificates(Arc::new(roots))?;
    let endpoint = Endpoint::client("127.0.0.1:0".parse()?)?;
    let mut connections = Vec::new();
    for _ in 0..clients {
        let connection = endpoint.connect_with(config.clone(), address, NAME)?.await?;
        let (sender, receiver) = connection.open_bi().await?;
        connections.push(Quic { sender, receiver, _connection: connection });
    }
    Ok((Server { _running: running }, connections))
}

/// Answers with as many bytes as each request wants, until the client goes.
async fn answer(incoming: Incoming) -> Result<()> {
    let (mut sender, mut receiver) = incoming.await?.accept_bi().await?;
    let mut request = [0; REQUEST];
    while receiver.read_exact(&mut request).await.is_ok() {
        let wanted = u16::from_be_bytes([request[0], request[1]]);
        sender.write_all(&vec![0; wanted.into()]).await?;
    }
    Ok(())
}

/// A client with a connection of its own.
pub struct Quic {
    sender: SendStream,
    receiver: RecvStream,
    _connection: Connection,
}

impl Quic {
    async fn ask(&mut self, wanted: u16) -> Result<()> {
        let mut request = [0; REQUEST];
        request[..2].copy_from_slice(&wanted.to_be_bytes());
        self.sender.write_all(&request).await?;
        Ok(self.receiver.read_exact(&mut vec![0; wanted.into()]).await?)
    }
}

impl load::Connection for Quic {
    async fn post(&mut self, _author: usize, _text: String) -> Result<()> {
        self.ask(WRITTEN).await
    }

    async fn register(&mut self, _person: usize) -> Result<()> {
        self.ask(WRITTEN).await
    }

    async fn join(&mut self, _person: usize, _others: &[usize]) -> Result<()> {
        self.ask(WRITTEN).await
    }

    async fn leave(&mut self, _person: usize, _other: usize) -> Result<()> {
        self.ask(WRITTEN).await
    }

    async fn timeline(&mut self, _person: usize) -> Result<()> {
        self.ask(TIMELINE).await
    }
}
