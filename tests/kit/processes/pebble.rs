//! An ACME server of the test's own: Pebble, with a DNS server that resolves every name to one loopback address.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::PathBuf;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::json;
use tempfile::TempDir;
use tokio::process::{Child, Command};

use super::https::{get_tls, self_signed};
use super::ports::Ports;
use super::site::eventually;

/// Dropping it ends both programs.
#[derive(Debug)]
pub struct Pebble {
    _programs: [Child; 2],
    folder: TempDir,
    ports: Ports,
    /// The root of the certificates that it issues.
    pub root: CertificateDer<'static>,
}

impl Pebble {
    /// Starts a server that sends its challenges to `target`, and issues certificates for `lifetime` seconds. `None` if
    /// this machine has no Pebble.
    pub async fn start(target: Ipv4Addr, lifetime: u64) -> Option<Self> {
        let folder = TempDir::with_prefix("gaggle-pebble-").unwrap();
        let ports = Ports::reserve();
        let addr = |number| SocketAddr::from((Ipv4Addr::LOCALHOST, ports.get(number)));
        let own = self_signed(folder.path(), "127.0.0.1");
        let config = json!({"pebble": {
            "listenAddress": addr(1), "managementListenAddress": addr(2), "certificate": "c.pem", "privateKey": "c.key",
            "httpPort": ports.get(5), "tlsPort": ports.get(6), "certificateValidityPeriod": lifetime,
        }});
        std::fs::write(folder.path().join("config.json"), config.to_string()).unwrap();
        let start = |program: &str, arguments: &[String]| {
            let log = File::create(folder.path().join(program)).unwrap();
            let mut command = Command::new(program);
            command.args(arguments).current_dir(folder.path()).stdout(log.try_clone().unwrap()).stderr(log);
            command.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0"), ("PEBBLE_AUTHZREUSE", "0")]);
            command.kill_on_drop(true).spawn().ok()
        };
        // Each listener that is not pinned or disabled binds all addresses.
        let disabled = ["-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6="].map(String::from);
        let pinned =
            [format!("-dns01={}", addr(3)), format!("-management={}", addr(4)), format!("-defaultIPv4={target}")];
        let dns = start("pebble-challtestsrv", &[&disabled[..], &pinned[..]].concat())?;
        let server = start("pebble", &["-config=config.json".to_owned(), format!("-dnsserver={}", addr(3))])?;
        eventually("Pebble's listeners", async || {
            [1, 3].iter().try_for_each(|at| TcpStream::connect(addr(*at)).map(drop))
        })
        .await;
        let root = eventually("Pebble's root", async || get_tls(addr(2), "127.0.0.1", &own, "/roots/0")).await;
        let root = CertificateDer::from_pem_slice(root.body.as_bytes()).unwrap();
        Some(Self { _programs: [dns, server], folder, ports, root })
    }

    /// The port of its directory.
    pub fn port(&self) -> u16 {
        self.ports.get(1)
    }

    /// The port to which it sends challenges.
    pub fn http_port(&self) -> u16 {
        self.ports.get(5)
    }

    /// The `[acme]` table of a topology that uses this server.
    pub fn table(&self) -> String {
        let port = self.port();
        let ca = self.path("c.pem");
        let http = self.http_port();
        format!(
            "[acme]\ndirectory = \"https://127.0.0.1:{port}/dir\"\nca = {ca:?}\nhttp = {http}\ncontact = \"ops@gaggle.test\"\n"
        )
    }

    /// How many lines of its log contain a text.
    pub fn logged(&self, text: &str) -> usize {
        std::fs::read_to_string(self.path("pebble")).unwrap().matches(text).count()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }
}
