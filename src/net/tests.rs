//! Tests of connections, framing and key files, with well-behaved, misconfigured and hostile peers on loopback.

#![expect(clippy::disallowed_methods, reason = "each test owns its tasks and threads, and bounds its own time")]

use std::fs;
use std::io::{BufRead, BufReader, IoSliceMut};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use quinn::udp::{EcnCodepoint, RecvMeta};
use quinn::{Endpoint, ServerConfig};
use rustls::sign::CertifiedKey;
use socket2::SockRef;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

use super::accept::{Decision, Load, Source, decide};
use super::endpoint::connect;
use super::*;
use gaggle_base::id::{ProcessId, PublicKey};
use gaggle_base::limits;
use gaggle_protocol::wire::frame::{self, FrameError};
use gaggle_protocol::wire::heartbeat::Pulse;

const SOON: Duration = Duration::from_secs(5);

fn here() -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, 0))
}

fn node() -> (NodeEndpoint, SocketAddr, PublicKey) {
    let node = NodeEndpoint::bind(here(), Identity::generate().unwrap()).unwrap();
    let addr = node.local_addr().unwrap();
    let key = node.public_key();
    (node, addr, key)
}

fn client() -> ClientEndpoint {
    ClientEndpoint::bind_at(here()).unwrap()
}

async fn accept(node: &NodeEndpoint) -> Link {
    timeout(SOON, node.accept()).await.unwrap().unwrap()
}

async fn end(link: &Link) -> CloseReason {
    timeout(SOON, link.closed()).await.unwrap()
}

/// A stolen certificate with the thief's own key.
fn stolen(victim: &Identity, thief: &Identity) -> Arc<CertifiedKey> {
    Arc::new(CertifiedKey::new(vec![victim.make_certificate().unwrap()], thief.tls_key().unwrap()))
}

#[tokio::test]
async fn both_ends_prove_their_keys() {
    let (a, a_addr, a_key) = node();
    let (b, b_addr, b_key) = node();
    b.expect_peers([a_addr]);
    let dialed = a.dial_peer(b_addr, b_key).await.unwrap();
    let taken = accept(&b).await;
    assert_eq!((dialed.alpn(), dialed.peer_key()), (Alpn::Peer, Some(b_key)));
    assert_eq!((taken.alpn(), taken.peer_key()), (Alpn::Peer, Some(a_key)));
    assert_eq!(taken.remote_addr(), a.local_addr().unwrap());
    taken.close(CloseCode::WrongCluster, "other\nplace");
    let expected = CloseReason::Peer { code: Some(CloseCode::WrongCluster), reason: "otherplace".to_owned() };
    assert_eq!(end(&dialed).await, expected);
    assert_eq!(taken.close_reason(), Some(CloseReason::Local));
}

#[tokio::test]
async fn an_untrusted_peer_gets_a_small_receive_window() {
    let (a, ..) = node();
    let (b, addr, key) = node();
    let dialed = a.dial_peer(addr, key).await.unwrap();
    let taken = accept(&b).await;
    let mut stream = dialed.open_uni().await.unwrap();
    let bytes = vec![0; 512 << 10];
    assert!(timeout(Duration::from_millis(500), stream.write_all(&bytes)).await.is_err());
    taken.widen();
    timeout(SOON, stream.write_all(&bytes)).await.unwrap().unwrap();
}

#[tokio::test]
async fn one_client_endpoint_serves_several_users_and_anonymous_clients() {
    let (node, addr, key) = node();
    let client = ClientEndpoint::bind().unwrap();
    let ann = Identity::generate().unwrap();
    let bob = Identity::generate().unwrap();
    for user in [Some(&ann), Some(&bob), None] {
        let link = client.dial(addr, Some(key), user).await.unwrap();
        let taken = accept(&node).await;
        assert_eq!((taken.alpn(), taken.peer_key()), (Alpn::Client, user.map(Identity::public_key)));
        assert_eq!(link.remote_addr(), addr);
    }
    let unpinned = client.dial(addr, None, None).await.unwrap();
    assert_eq!(unpinned.peer_key(), Some(key));
}

#[tokio::test]
async fn a_key_other_than_the_pinned_one_is_rejected() {
    let (a, _, a_key) = node();
    let (b, b_addr, _) = node();
    let error = a.dial_peer(b_addr, a_key).await.unwrap_err();
    assert!(matches!(error, DialError::WrongIdentity { .. }), "{error}");
    let error = client().dial(b_addr, Some(a_key), None).await.unwrap_err();
    assert!(matches!(error, DialError::WrongIdentity { .. }), "{error}");
    assert!(timeout(Duration::from_millis(100), b.accept()).await.is_err());
}

#[tokio::test]
async fn a_client_with_a_stolen_certificate_is_refused() {
    let (node, addr, key) = node();
    let victim = Identity::generate().unwrap();
    let thief = Identity::generate().unwrap();
    let dialer = Endpoint::client(here()).unwrap();
    for alpn in [Alpn::Peer, Alpn::Client] {
        let crypto = tls::dialing(alpn, Some(key), Some(stolen(&victim, &thief))).unwrap();
        // The connecting side may finish its handshake before the other side has checked the signature.
        if let Ok(connection) = connect(&dialer, addr, crypto, transport::peer()).await {
            let end = CloseReason::from(timeout(SOON, connection.closed()).await.unwrap());
            assert!(matches!(end, CloseReason::Refused(_)), "{end}");
        }
    }
    assert!(timeout(Duration::from_millis(100), node.accept()).await.is_err());
}

#[tokio::test]
async fn a_server_with_a_stolen_certificate_is_refused() {
    let victim = Identity::generate().unwrap();
    let thief = Identity::generate().unwrap();
    let crypto = tls::accepting(stolen(&victim, &thief)).unwrap();
    let server = Endpoint::server(ServerConfig::with_crypto(Arc::new(crypto)), here()).unwrap();
    let addr = server.local_addr().unwrap();
    let serving = tokio::spawn(async move { server.accept().await.unwrap().await.map(|_| ()) });
    let error = client().dial(addr, Some(victim.public_key()), None).await.unwrap_err();
    assert!(matches!(error, DialError::WrongIdentity { .. }), "{error}");
    assert!(timeout(SOON, serving).await.unwrap().unwrap().is_err());
}

#[tokio::test]
async fn a_process_without_a_key_and_an_unknown_protocol_are_refused() {
    let (node, addr, key) = node();
    let dialer = Endpoint::client(here()).unwrap();
    let crypto = tls::dialing(Alpn::Peer, Some(key), None).unwrap();
    let connection = connect(&dialer, addr, crypto, transport::peer()).await.unwrap();
    let end = CloseReason::from(timeout(SOON, connection.closed()).await.unwrap());
    assert!(matches!(end, CloseReason::Peer { code: Some(CloseCode::WrongIdentity), .. }), "{end}");
    let crypto = tls::dialing_as(b"gaggle-peer/999", Some(key), None).unwrap();
    let error = connect(&dialer, addr, crypto, transport::peer()).await.unwrap_err();
    assert!(matches!(error, DialError::Version { .. }), "{error}");
    assert!(timeout(Duration::from_millis(100), node.accept()).await.is_err());
}

#[tokio::test]
async fn an_attempt_to_connect_times_out() {
    let quiet = std::net::UdpSocket::bind(here()).unwrap();
    let started = Instant::now();
    let error = client().dial(quiet.local_addr().unwrap(), None, None).await.unwrap_err();
    assert!(matches!(error, DialError::Timeout { .. }), "{error}");
    assert!(started.elapsed() < limits::CONNECT_TIMEOUT + Duration::from_secs(1));
}

#[tokio::test]
async fn many_handshakes_at_once_succeed_after_a_retry() {
    let (node, addr, key) = node();
    let client = client();
    let mut crowd = tokio::task::JoinSet::new();
    for _ in 0..3 * limits::HANDSHAKES_MAX {
        let client = client.clone();
        crowd.spawn(async move { client.dial(addr, Some(key), None).await });
    }
    let accepting = tokio::spawn(async move {
        let mut links = Vec::new();
        while let Ok(Some(link)) = timeout(limits::CONNECT_TIMEOUT, node.accept()).await {
            links.push(link);
        }
        links.len()
    });
    let dialed = crowd.join_all().await.into_iter().filter(Result::is_ok).count();
    assert!(dialed >= 2 * limits::HANDSHAKES_MAX, "{dialed}");
    assert_eq!(accepting.await.unwrap(), dialed);
}

#[test]
fn processes_are_accepted_when_clients_are_not() {
    let sources = [Source::Unverified, Source::Verified, Source::Peer];
    let calm = Load { handshakes: 0, connections: 0, free_clients: 1, is_crowded: false };
    let crowd = Load { handshakes: limits::HANDSHAKES_MAX, ..calm };
    let flood = Load { handshakes: 100 * limits::HANDSHAKES_MAX, ..calm };
    let full = Load { connections: 2 * limits::CLIENTS_MAX, free_clients: 0, ..calm };
    assert_eq!(sources.map(|source| decide(calm, source)), [Decision::Accept; 3]);
    let crowded = [Decision::Retry, Decision::Accept, Decision::Accept];
    assert_eq!(sources.map(|source| decide(crowd, source)), crowded);
    let refused = [Decision::Retry, Decision::Refuse, Decision::Accept];
    assert_eq!(sources.map(|source| decide(flood, source)), refused);
    assert_eq!(sources.map(|source| decide(full, source)), refused);
    let closed = Load { connections: limits::CLIENTS_MAX / 2, free_clients: limits::CLIENTS_MAX, ..calm };
    assert_eq!(sources.map(|source| decide(closed, source)), crowded);
    assert_eq!(decide(crowd, Source::OverShare), Decision::Refuse);
}

#[tokio::test]
async fn an_address_in_use_is_reported() {
    let (_node, addr, _) = node();
    let error = NodeEndpoint::bind(addr, Identity::generate().unwrap()).unwrap_err();
    assert!(matches!(error, BindError::InUse { addr: found } if found == addr), "{error}");
    let nowhere: SocketAddr = "192.0.2.1:9".parse().unwrap();
    let error = NodeEndpoint::bind(nowhere, Identity::generate().unwrap()).unwrap_err();
    assert!(matches!(error, BindError::NotHere { .. }), "{error}");
}

#[tokio::test]
async fn datagrams_pass_between_processes_only() {
    let (a, _, _) = node();
    let (b, b_addr, b_key) = node();
    let dialed = a.dial_peer(b_addr, b_key).await.unwrap();
    let taken = accept(&b).await;
    let beat = vec![7; limits::HEARTBEAT_BYTES_MAX];
    dialed.send_datagram(beat.clone()).unwrap();
    assert_eq!(timeout(SOON, taken.read_datagram()).await.unwrap().unwrap(), beat);
    taken.send_datagram(vec![8]).unwrap();
    assert_eq!(timeout(SOON, dialed.read_datagram()).await.unwrap().unwrap(), [8]);
    let length = limits::HEARTBEAT_BYTES_MAX + 1;
    let max = limits::HEARTBEAT_BYTES_MAX;
    assert_eq!(dialed.send_datagram(vec![0; length]), Err(DatagramError::TooLong { length, max }));
    let client = client();
    let _link = client.dial(b_addr, Some(b_key), None).await.unwrap();
    assert_eq!(accept(&b).await.send_datagram(vec![1]), Err(DatagramError::Unsupported));
}

#[tokio::test]
async fn pulses_arrive_with_their_own_connection() {
    let (a, ..) = node();
    let (b, addr, key) = node();
    let mut ends = Vec::new();
    for number in [1, 2] {
        let dialed = a.dial_peer(addr, key).await.unwrap();
        let taken = accept(&b).await;
        let pulse = Pulse { is_quiet: true, ..Pulse::from_parts(number) };
        let pulses = b.pulses(&taken).unwrap();
        ends.push((a.pulse_sender(&dialed).unwrap(), pulse, pulses, taken));
    }
    for (sender, pulse, pulses, _) in &mut ends {
        sender.send(*pulse).unwrap();
        assert_eq!(timeout(SOON, pulses.recv()).await.unwrap(), Some(*pulse));
    }
}

/// The environment variable that names the child process's key file.
const CHILD_KEY: &str = "GAGGLE_TEST_CHILD_KEY";
/// What a child prints before its address.
const CHILD_MARK: &str = "listens on ";

/// Not a test: accepts connections until it is killed.
#[tokio::test]
#[ignore = "run by another test, as its child"]
async fn child_that_listens() {
    let Some(path) = std::env::var_os(CHILD_KEY) else { return };
    let node = NodeEndpoint::bind(here(), Identity::load(path.as_ref()).unwrap()).unwrap();
    println!("\n{CHILD_MARK}{}", node.local_addr().unwrap());
    let mut links = Vec::new();
    while let Some(link) = node.accept().await {
        // Respond, so that the parent knows that the handshake is complete on this side too.
        match link.alpn() {
            Alpn::Peer => link.send_datagram(vec![0]).unwrap(),
            Alpn::Client => link.accept_bi().await.unwrap().0.write_all(&[0]).await.unwrap(),
        }
        links.push(link);
    }
}

#[tokio::test]
async fn a_restarted_process_resets_its_former_connections() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("old.key");
    let identity = Identity::load_or_make(&path).unwrap();
    let key = identity.public_key();
    // The server is a child process so that it can be killed. A clean exit would close its connections.
    let mut old = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "tests::child_that_listens", "--ignored", "--nocapture"])
        .env(CHILD_KEY, &path)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(old.stdout.take().unwrap()).lines().map_while(Result::ok);
    let addr: SocketAddr =
        lines.into_iter().find_map(|line| line.strip_prefix(CHILD_MARK)?.parse().ok()).expect("the child listens");
    let (a, _, _) = node();
    let peer = a.dial_peer(addr, key).await.unwrap();
    let client = client();
    let user = client.dial(addr, Some(key), None).await.unwrap();
    peer.read_datagram().await.unwrap();
    let (mut ask, mut answer) = user.open_bi().await.unwrap();
    ask.write_all(&[0]).await.unwrap();
    answer.read_exact(&mut [0]).await.unwrap();
    old.kill().unwrap();
    old.wait().unwrap();
    let _new = NodeEndpoint::bind(addr, identity.clone()).unwrap();
    let started = Instant::now();
    peer.send_datagram(vec![1; 100]).unwrap();
    let (mut request, _answer) = user.open_bi().await.unwrap();
    request.write_all(&[1; 100]).await.unwrap();
    assert_eq!(end(&peer).await, CloseReason::Reset);
    assert_eq!(end(&user).await, CloseReason::Reset);
    assert!(started.elapsed() < limits::PEER_IDLE_TIMEOUT / 4, "{:?}", started.elapsed());
}

#[tokio::test]
async fn frames_cross_a_real_stream_in_order() {
    let (node, addr, key) = node();
    let link = client().dial(addr, Some(key), None).await.unwrap();
    let taken = accept(&node).await;
    let (send, receive) = link.open_bi().await.unwrap();
    let (sender, writer) = FrameWriter::new(send, 16);
    let writing = tokio::spawn(writer.run());
    let reading = tokio::spawn(async move {
        let (_send, receive) = taken.accept_bi().await.unwrap();
        let mut reader = FrameReader::new(receive);
        let mut got = Vec::new();
        while let Some(frame) = reader.read::<Vec<u8>>().await.unwrap() {
            got.push(frame);
        }
        // Dropping the link closes the connection, so it must live until all frames are read.
        drop(taken);
        got
    });
    let sizes = [0, 1, 70_000, 3, 2 << 20, 5];
    for size in sizes {
        sender.try_send(&vec![9u8; size]).unwrap();
    }
    drop(sender);
    writing.await.unwrap().unwrap();
    let got = timeout(SOON, reading).await.unwrap().unwrap();
    assert_eq!(got.iter().map(Vec::len).collect::<Vec<_>>(), sizes);
    // The other side has closed the connection.
    let mut reader = FrameReader::new(receive);
    assert!(matches!(reader.read::<u8>().await, Ok(None) | Err(ReadError::Closed(_) | ReadError::Truncated)));
}

#[tokio::test]
async fn a_frame_over_the_limit_is_refused_by_its_prefix() {
    let (mut there, here) = tokio::io::duplex(64);
    let mut reader = FrameReader::with_max(here, 100);
    there.write_all(&101u32.to_be_bytes()).await.unwrap();
    let error = reader.read::<Vec<u8>>().await.unwrap_err();
    assert!(matches!(error, ReadError::Frame(FrameError::TooLong { length: 101, max: 100 })), "{error}");

    let (sender, _writer) = FrameWriter::new(tokio::io::sink(), 4);
    let error = sender.try_send(&vec![0u8; limits::FRAME_BYTES_MAX]).unwrap_err();
    assert!(matches!(error, SendError::Frame(FrameError::TooLong { .. })), "{error}");
}

#[tokio::test]
async fn a_cancelled_read_loses_nothing() {
    let (mut there, here) = tokio::io::duplex(64);
    let mut reader = FrameReader::new(here);
    let mut bytes = Vec::new();
    for text in ["first", "second", "third"] {
        bytes.extend(frame::encode(&text).unwrap());
    }
    let mut got = Vec::new();
    for byte in bytes {
        there.write_all(&[byte]).await.unwrap();
        tokio::select! {
            biased;
            text = reader.read::<String>() => got.push(text.unwrap().unwrap()),
            () = tokio::task::yield_now() => {}
        }
    }
    assert_eq!(got, ["first", "second", "third"]);
    there.write_all(&[0, 0]).await.unwrap();
    drop(there);
    assert!(matches!(reader.read::<String>().await, Err(ReadError::Truncated)));
}

#[tokio::test]
async fn a_missing_hello_times_out() {
    let (_there, here) = tokio::io::duplex(64);
    let wait = Duration::from_millis(10);
    let error = FrameReader::new(here).read_within::<String>(wait).await.unwrap_err();
    assert!(matches!(error, ReadError::Timeout(found) if found == wait), "{error}");
}

#[tokio::test]
async fn a_slow_reader_fills_the_queue_and_then_stops_the_writer() {
    let (_there, here) = tokio::io::duplex(8);
    let wait = Duration::from_millis(20);
    let (sender, writer) = FrameWriter::with_wait(here, 2, wait);
    sender.try_send(&1u8).unwrap();
    sender.try_send(&2u8).unwrap();
    assert_eq!(sender.try_send(&3u8), Err(SendError::Full));
    assert_eq!(writer.run().await, Err(WriteError::Timeout(wait)));
    assert_eq!(sender.try_send(&3u8), Err(SendError::Closed));

    // The number of bytes is limited, too.
    let (sender, writer) = FrameWriter::new(tokio::io::sink(), 1_000);
    let large = vec![0u8; limits::FRAME_BYTES_MAX - 8];
    let queued = std::iter::repeat_with(|| sender.try_send(&large)).take_while(Result::is_ok).count();
    assert_eq!(queued, 4);
    let running = tokio::spawn(writer.run());
    let has_room = async {
        while sender.try_send(&large).is_err() {
            tokio::task::yield_now().await;
        }
    };
    timeout(SOON, has_room).await.unwrap();
    drop(sender);
    assert_eq!(running.await.unwrap(), Ok(()));
}

#[test]
fn a_key_file_is_private_and_created_once() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("private").join("n1.key");
    assert!(matches!(Identity::load(&path), Err(IdentityError::Missing { .. })));
    let starters: Vec<_> = (0..8)
        .map(|_| {
            let path = path.clone();
            std::thread::spawn(move || Identity::load_or_make(&path).unwrap().public_key())
        })
        .collect();
    let keys: Vec<_> = starters.into_iter().map(|starter| starter.join().unwrap()).collect();
    assert!(keys.iter().all(|key| *key == keys[0]), "{keys:?}");
    let mode = |path: &std::path::Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!((mode(&path), mode(path.parent().unwrap())), (0o600, 0o700));
    assert_eq!(fs::read_dir(path.parent().unwrap()).unwrap().count(), 1);

    let one = Identity::load(&path).unwrap();
    let two = Identity::load(&path).unwrap();
    assert_eq!(one.derive("x"), two.derive("x"));
    assert_ne!(one.derive("x"), one.derive("y"));
    assert_eq!(tls::key_of(&one.make_certificate().unwrap()), Some(two.public_key()));

    fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
    let error = Identity::load_or_make(&path).unwrap_err();
    assert!(matches!(error, IdentityError::Open { mode: 0o640, .. }), "{error}");
}

#[test]
fn an_invalid_key_file_is_an_error_and_is_not_changed() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("key");
    let rsa = "-----BEGIN PRIVATE KEY-----\nMAA=\n-----END PRIVATE KEY-----\n";
    for garbage in ["", "hello", rsa] {
        fs::write(&path, garbage).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        let error = Identity::load_or_make(&path).unwrap_err();
        assert!(matches!(error, IdentityError::Content { .. }), "{error}");
        assert_eq!(fs::read_to_string(&path).unwrap(), garbage);
    }
    let error = Identity::load_or_make(folder.path()).unwrap_err();
    assert!(matches!(error, IdentityError::Content { .. }), "{error}");
}

#[test]
fn published_keys_are_found_and_never_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let certs = folder.path().join("certs");
    let begun = tokio::time::Instant::now().into_std();
    let mut keyring = Keyring::load(&certs).unwrap();
    let n1: ProcessId = "n1".parse().unwrap();
    let [one, two] = [1, 2].map(|byte| PublicKey([byte; 32]));
    certs::publish(&certs, n1, &one).unwrap();
    let written = || std::fs::metadata(&certs).unwrap().modified().unwrap();
    let before = written();
    certs::publish(&certs, n1, &one).unwrap();
    assert_eq!(written(), before, "on a full disk, nothing more could be written");
    let error = certs::publish(&certs, n1, &two).unwrap_err();
    assert!(matches!(error, CertError::Conflict { published, own, .. } if published == one && own == two), "{error}");

    // The syncs above may have been slow, so this changes the folder again.
    fs::create_dir(certs.join("private")).unwrap();
    assert!(keyring.clone().refresh_at(begun), "a key that was just published is found at once");
    fs::File::open(&certs).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    assert!(!keyring.refresh_at(begun) && keyring.key(n1).is_none(), "the folder was read just now");
    std::thread::sleep(Duration::from_millis(210));
    assert!(keyring.refresh());
    assert_eq!((keyring.key(n1), keyring.process(&one)), (Some(one), Some(n1)));
    fs::write(certs.join("README.txt"), "not a key").unwrap();
    std::thread::sleep(Duration::from_millis(210));
    assert!(!keyring.refresh() && keyring.faults().is_empty());
}

/// A mistake in one key file must not lock out the processes whose files are correct.
#[test]
fn a_bad_public_key_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let [n1, n2, n3]: [ProcessId; 3] = ["n1", "n2", "n3"].map(|id| id.parse().unwrap());
    let [one, two, three] = [1, 2, 3].map(|byte| PublicKey([byte; 32]));
    for (id, key) in [(n1, one), (n2, two), (n3, three)] {
        certs::publish(folder.path(), id, &key).unwrap();
    }
    let mut keyring = Keyring::load(folder.path()).unwrap();
    let all = [(n1, one), (n2, two), (n3, three)];
    assert_eq!((keyring.iter().collect::<Vec<_>>(), keyring.faults().len()), (all.to_vec(), 0));

    // One file is truncated, and another holds the key of a different process.
    fs::write(folder.path().join("n1.pub"), "# only a remark\n").unwrap();
    fs::write(folder.path().join("n2.pub"), format!("{three}\n")).unwrap();
    std::thread::sleep(Duration::from_millis(210));
    assert!(!keyring.refresh());
    assert_eq!((keyring.iter().collect::<Vec<_>>(), keyring.faults().len()), (all.to_vec(), 2));
    // A new keyring has no earlier state, so it cannot decide which process owns the duplicated key.
    let new = Keyring::load(folder.path()).unwrap();
    assert_eq!((new.iter().count(), new.faults().len()), (0, 2), "{new:?}");

    fs::remove_file(folder.path().join("n2.pub")).unwrap();
    std::thread::sleep(Duration::from_millis(210));
    assert!(keyring.refresh());
    assert_eq!(keyring.iter().collect::<Vec<_>>(), [(n1, one), (n3, three)]);
}

#[test]
fn an_invalid_public_key_file_is_read_again() {
    let folder = tempfile::tempdir().unwrap();
    let n1: ProcessId = "n1".parse().unwrap();
    let one = PublicKey([1; 32]);
    let write = |text: String| {
        let path = folder.path().join("n1.pub");
        fs::write(&path, text).unwrap();
        fs::File::options().write(true).open(&path).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    };
    write("no key".to_owned());
    let mut keyring = Keyring::load(folder.path()).unwrap();
    assert_eq!((keyring.key(n1), keyring.faults().len()), (None, 1));
    write(one.to_string());
    assert!(keyring.refresh_at(tokio::time::Instant::now().into_std() + SOON));
    assert_eq!((keyring.key(n1), keyring.faults().len()), (Some(one), 0));
}

#[test]
fn close_codes_are_unique() {
    for code in CloseCode::ALL {
        assert_eq!(CloseCode::from_number(u64::from(code.number())), Some(*code));
    }
    assert_eq!(CloseCode::from_number(0), None);
}

#[tokio::test]
async fn ecn_marks_are_not_received() {
    let socket = socket::bind(here()).unwrap();
    let sender = std::net::UdpSocket::bind(here()).unwrap();
    SockRef::from(&sender).set_tos_v4(EcnCodepoint::Ce as u32).unwrap();
    sender.send_to(b"hello", socket.local_addr().unwrap()).unwrap();
    let mut bytes = [0; 100];
    let mut meta = [RecvMeta::default()];
    let mut buffers = [IoSliceMut::new(&mut bytes)];
    let received = std::future::poll_fn(|cx| socket.poll_recv(cx, &mut buffers, &mut meta));
    assert_eq!(timeout(SOON, received).await.unwrap().unwrap(), 1);
    assert_eq!((meta[0].len, meta[0].ecn), (5, None));
}
