//! A minimal HTTP and HTTPS client that connects to one address and verifies a name of the test's choice.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

const TIMEOUT: Duration = Duration::from_secs(20);

/// A response.
#[derive(Debug)]
pub struct Reply {
    pub status: u16,
    pub head: String,
    pub body: String,
    /// The certificates that the server presented.
    pub chain: Vec<CertificateDer<'static>>,
}

/// Writes `c.pem` and `c.key` for a name, and returns the certificate.
pub fn self_signed(folder: &Path, name: &str) -> CertificateDer<'static> {
    let key = KeyPair::generate().unwrap();
    let cert = CertificateParams::new([name.to_owned()]).unwrap().self_signed(&key).unwrap();
    std::fs::write(folder.join("c.key"), key.serialize_pem()).unwrap();
    std::fs::write(folder.join("c.pem"), cert.pem()).unwrap();
    cert.der().clone()
}

/// Sends a GET in plain HTTP.
pub fn get(addr: SocketAddr, host: &str, path: &str) -> io::Result<Reply> {
    exchange(&mut connect(addr)?, host, path)
}

/// Sends a GET over TLS. It fails unless the certificate is current, for `name`, and issued under `root`.
pub fn get_tls(addr: SocketAddr, name: &str, root: &CertificateDer<'static>, path: &str) -> io::Result<Reply> {
    let mut roots = RootCertStore::empty();
    roots.add(root.clone()).unwrap();
    let config = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    let tls = ClientConnection::new(Arc::new(config), ServerName::try_from(name.to_owned()).unwrap()).unwrap();
    let mut stream = StreamOwned::new(tls, connect(addr)?);
    let reply = exchange(&mut stream, name, path)?;
    Ok(Reply { chain: stream.conn.peer_certificates().unwrap().to_vec(), ..reply })
}

fn connect(addr: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&addr, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(stream)
}

/// Uses HTTP/1.0, so that the body is not chunked.
fn exchange(stream: &mut (impl Read + Write), host: &str, path: &str) -> io::Result<Reply> {
    stream.write_all(format!("GET {path} HTTP/1.0\r\nhost: {host}\r\n\r\n").as_bytes())?;
    let mut bytes = Vec::new();
    let ended = stream.read_to_end(&mut bytes);
    let text = String::from_utf8_lossy(&bytes);
    let Some((head, body)) = text.split_once("\r\n\r\n") else {
        return Err(ended.err().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into()));
    };
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    Ok(Reply { status, head: head.to_owned(), body: body.to_owned(), chain: Vec::new() })
}
