//! What lies between hosts, and between apps and gateways. None of it needs privileges.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::site::{NAME, Site, eventually};

/// A relay in front of each process, which delays all datagrams to and from its published address.
pub(super) struct Links {
    one_way: watch::Sender<Duration>,
    _relays: JoinSet<()>,
}

impl Links {
    /// Changes the topology files of a site that has not started.
    pub(super) fn insert(site: &Site, ids: &[&str]) -> Self {
        let one_way = watch::Sender::new(Duration::ZERO);
        let mut relays = JoinSet::new();
        for process in ids.iter().map(|id| site.address(id)) {
            let front = bind();
            let relayed = format!("addr = \"{}\"\nlisten = \"{process}\"", front.local_addr().unwrap());
            for file in ids.iter().map(|id| site.path(&format!("{}/site.toml", id.to_lowercase()))) {
                let text = std::fs::read_to_string(&file).unwrap().replace(&format!("addr = \"{process}\""), &relayed);
                assert!(text.contains(&relayed));
                std::fs::write(file, text).unwrap();
            }
            relays.spawn(relay(front, process, one_way.subscribe()));
        }
        Self { one_way, _relays: relays }
    }

    pub(super) fn set_round_trip(&self, time: Duration) {
        self.one_way.send_replace(time / 2);
    }
}

fn bind() -> Arc<UdpSocket> {
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_nonblocking(true).unwrap();
    Arc::new(UdpSocket::from_std(socket).unwrap())
}

/// Forwards like a NAT: the process sees each peer at a socket of its own.
async fn relay(front: Arc<UdpSocket>, process: SocketAddr, delay: watch::Receiver<Duration>) {
    let (queue, mut queued) = mpsc::unbounded_channel::<(Instant, Arc<UdpSocket>, SocketAddr, Vec<u8>)>();
    let mut tasks = JoinSet::new();
    let mut backs = BTreeMap::new();
    let mut buffer = vec![0; 1 << 16];
    tasks.spawn(async move {
        while let Some((due, socket, to, bytes)) = queued.recv().await {
            sleep_until(due).await;
            socket.send_to(&bytes, to).await.unwrap();
        }
    });
    let send = move |socket: &Arc<UdpSocket>, to, bytes: &[u8]| {
        let _ = queue.send((Instant::now() + *delay.borrow(), Arc::clone(socket), to, bytes.to_vec()));
    };
    while let Ok((length, peer)) = front.recv_from(&mut buffer).await {
        let back = backs.entry(peer).or_insert_with(|| {
            let back = bind();
            let front = Arc::clone(&front);
            let send = send.clone();
            let socket = Arc::clone(&back);
            let mut buffer = buffer.clone();
            tasks.spawn(async move {
                while let Ok((length, _)) = socket.recv_from(&mut buffer).await {
                    send(&front, peer, &buffer[..length]);
                }
            });
            back
        });
        send(back, process, &buffer[..length]);
    }
}

/// nginx with an address for each gateway. It keeps its connections to them alive, and hides no failure by a retry.
pub(super) struct Proxy {
    pub(super) addresses: Vec<String>,
    _nginx: Up,
    _ports: Ports,
}

impl Proxy {
    /// Returns `None` if nginx is not installed.
    pub(super) async fn start(folder: &Path, gateways: &[String]) -> Option<Self> {
        let is_installed = |program: &&str| Command::new(program).arg("-v").output().is_ok();
        let program = ["nginx", "/usr/sbin/nginx"].into_iter().find(is_installed)?;
        let ports = Ports::reserve();
        let addresses =
            Vec::from_iter((1..).take(gateways.len()).map(|number| format!("127.0.0.1:{}", ports.get(number))));
        let servers =
            String::from_iter(gateways.iter().zip(&addresses).enumerate().map(|(number, (gateway, address))| {
                format!(
                    "upstream gateway{number} {{ server {gateway}; keepalive 8; }}
                server {{ listen {address}; location / {{ proxy_pass http://gateway{number}; }} }}"
                )
            }));
        let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
            .map(|name| format!("{name}_temp_path {name};"))
            .concat();
        let configuration = format!(
            "daemon off; master_process off; pid nginx.pid; error_log stderr; events {{}}
            http {{
                access_log off; proxy_http_version 1.1; proxy_next_upstream off; proxy_set_header Connection '';
                proxy_set_header Host {NAME}; proxy_set_header X-Forwarded-For $remote_addr; {paths} {servers}
            }}"
        );
        std::fs::write(folder.join("nginx.conf"), configuration).unwrap();
        let nginx = Up::other(&[program, "-p", folder.to_str().unwrap(), "-c", "nginx.conf"], folder);
        for address in &addresses {
            eventually("nginx", async || TcpStream::connect(address).map_err(|_| nginx.log_tail())).await;
        }
        Some(Self { addresses, _nginx: nginx, _ports: ports })
    }
}
