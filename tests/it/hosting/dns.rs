//! The cluster's DNS server, in real processes on loopback.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::time::Duration;

use hickory_server::proto::op::{Message, Query};
use hickory_server::proto::rr::{Name, RecordType};
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::{Cluster, HOSTS, LOOK, PATIENCE, Ups};

const ADDRESSES: [Ipv4Addr; 3] =
    [Ipv4Addr::new(127, 0, 0, 1), Ipv4Addr::new(127, 0, 0, 2), Ipv4Addr::new(127, 0, 0, 3)];

fn over_udp(server: SocketAddr, query: &[u8]) -> Option<Vec<u8>> {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let mut response = vec![0; 512];
    socket.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
    socket.send_to(query, server).unwrap();
    let length = socket.recv(&mut response).ok()?;
    Some(response[..length].to_vec())
}

fn over_tcp(server: SocketAddr, query: &[u8]) -> Option<Vec<u8>> {
    let mut stream = TcpStream::connect(server).ok()?;
    let mut length = [0; 2];
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream.write_all(&[&u16::try_from(query.len()).unwrap().to_be_bytes()[..], query].concat()).ok()?;
    stream.read_exact(&mut length).ok()?;
    let mut response = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut response).ok().map(|()| response)
}

/// Waits until each of `alive` resolves the name to exactly these addresses, over UDP and over TCP.
async fn wait_until_listed(alive: &[Ipv4Addr], port: u16) {
    let mut query = Message::query();
    query.add_query(Query::query(Name::from_ascii("social.test.").unwrap(), RecordType::A));
    let query = query.to_vec().unwrap();
    let deadline = Instant::now() + PATIENCE;
    let expected: BTreeSet<String> = alive.iter().map(|address| format!("7 {address}")).collect();
    for server in alive.iter().map(|address| SocketAddr::from((*address, port))) {
        for ask in [over_udp, over_tcp] {
            loop {
                let answers = ask(server, &query).map(|bytes| Message::from_vec(&bytes).unwrap().answers);
                let listed: BTreeSet<String> =
                    answers.iter().flatten().map(|record| format!("{} {}", record.ttl, record.data)).collect();
                if listed == expected {
                    break;
                }
                assert!(Instant::now() < deadline, "{server} lists {listed:?} instead of {expected:?}");
                sleep(LOOK).await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn the_name_resolves_to_the_gateways_of_live_hosts() {
    let ports = Ports::reserve();
    let dns = ports.get(1);
    let http = ports.get(2);
    let quic = ports.get(3);
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    let mut topology = format!("cluster = 'dns'\n[web]\nurl = 'http://social.test'\n[dns]\nport = {dns}\nttl = 7\n");
    for (host, ip) in HOSTS.into_iter().zip(ADDRESSES) {
        topology += &format!("[[host]]\nname = '{host}'\n[[host.process]]\nid = '{host}-1'\nrole = 'worker'\n");
        topology += &format!("addr = '{ip}:{quic}'\nhttp = '{ip}:{http}'\n");
    }
    std::fs::write(cluster.topology(), topology).unwrap();
    cluster.start_again().await;
    wait_until_listed(&ADDRESSES, dns).await;

    cluster.kill_host(HOSTS[0]).await;
    wait_until_listed(&ADDRESSES[1..], dns).await;

    cluster.start_host(HOSTS[0]);
    wait_until_listed(&ADDRESSES, dns).await;
}
