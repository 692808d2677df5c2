//! Simulated hosts that exchange heartbeats and frames over real QUIC endpoints, and a record of what each one saw.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use gaggle_base::id::PublicKey;
use gaggle_net::{
    ClientEndpoint, CloseCode, CloseReason, DialError, FrameReader, FrameWriter, Identity, Link, NodeEndpoint,
};
use tokio::task::JoinHandle;
use turmoil::Sim;

use crate::socket::SimSocket;

/// Where processes listen.
pub(crate) const PORT: u16 = 4001;
/// The capacity of a simulated socket in datagrams, which matches a real socket's 4 MiB buffer.
const SOCKET_DATAGRAMS: usize = 3_000;
/// The interval at which heartbeats and frames are sent.
pub(crate) const BEAT: Duration = Duration::from_millis(25);
/// The pause between two attempts to connect.
const PAUSE: Duration = Duration::from_millis(20);
/// A heartbeat's usual length. A packet much shorter is not answered by a stateless reset.
const BEAT_BYTES: usize = 100;
/// The bound on a frame's filler. Its length varies with the frame's number, up to several packets.
const FRAME_BYTES_MAX: usize = 5_000;

/// A simulation in which each datagram takes 1 to 5 ms, so that some are reordered.
pub(crate) fn world<'a>(seed: u64) -> Sim<'a> {
    turmoil::Builder::new()
        .rng_seed(seed)
        .simulation_duration(Duration::from_secs(3_600))
        .tick_duration(Duration::from_millis(1))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(5))
        .udp_capacity(SOCKET_DATAGRAMS)
        .build()
}

/// Runs the simulation until `holds` is true, and returns the elapsed time. Panics if that takes longer than `limit`.
pub(crate) fn pass_until(sim: &mut Sim<'_>, limit: Duration, what: &str, holds: impl Fn() -> bool) -> Duration {
    let start = sim.elapsed();
    while !holds() {
        assert!(sim.elapsed() - start < limit, "not within {limit:?}: {what}");
        sim.step().unwrap();
    }
    sim.elapsed() - start
}

/// Lets simulated time pass.
pub(crate) fn pass(sim: &mut Sim<'_>, time: Duration) {
    let end = sim.elapsed() + time;
    while sim.elapsed() < end {
        sim.step().unwrap();
    }
}

/// The simulated time, on a simulated host.
fn now() -> Duration {
    turmoil::sim_elapsed().unwrap()
}

/// The events that a host has seen. The test owns this record, so it survives a crash of the host.
#[derive(Debug, Clone, Default)]
pub(crate) struct Diary(Rc<RefCell<Events>>);

#[derive(Debug, Default)]
struct Events {
    ups: Vec<Duration>,
    failures: Vec<DialError>,
    ends: Vec<(Duration, CloseReason)>,
    beats: Vec<(Duration, u64)>,
    frames: Vec<(Duration, u64)>,
}

impl Diary {
    /// How many connections were established.
    pub(crate) fn ups(&self) -> usize {
        self.0.borrow().ups.len()
    }

    /// When and why each connection closed, in order.
    pub(crate) fn ends(&self) -> Vec<(Duration, CloseReason)> {
        self.0.borrow().ends.clone()
    }

    /// The error messages of the failed attempts to connect.
    pub(crate) fn failures(&self) -> Vec<String> {
        self.0.borrow().failures.iter().map(ToString::to_string).collect()
    }

    /// The arrival time and number of each heartbeat, in order of arrival.
    pub(crate) fn beats(&self) -> Vec<(Duration, u64)> {
        self.0.borrow().beats.clone()
    }

    /// The arrival time and number of each frame, in order of arrival.
    pub(crate) fn frames(&self) -> Vec<(Duration, u64)> {
        self.0.borrow().frames.clone()
    }

    /// Whether heartbeats and frames have come since then.
    pub(crate) fn heard_since(&self, then: Duration) -> bool {
        let events = self.0.borrow();
        let newer = |events: &[(Duration, u64)]| events.last().is_some_and(|(at, _)| *at > then);
        newer(&events.beats) && newer(&events.frames)
    }
}

/// Opens a process's endpoint on the current simulated host.
pub(crate) async fn node(identity: Identity) -> NodeEndpoint {
    NodeEndpoint::over(SimSocket::bind(PORT).await.unwrap(), identity).unwrap()
}

/// Opens a client's endpoint on the current simulated host.
pub(crate) async fn client() -> ClientEndpoint {
    ClientEndpoint::over(SimSocket::bind(0).await.unwrap()).unwrap()
}

/// Where the process of a simulated host listens.
pub(crate) fn addr_of(host: &str) -> SocketAddr {
    SocketAddr::new(turmoil::lookup(host), PORT)
}

/// Accepts connections and records their traffic. As in a real node, a new connection replaces the previous one, whose
/// task must finish first.
pub(crate) async fn listen(identity: Identity, diary: Diary) -> turmoil::Result {
    let node = node(identity).await;
    let mut older: Option<(Link, JoinHandle<()>)> = None;
    while let Some(link) = node.accept().await {
        if let Some((link, receiving)) = older.take() {
            link.close(CloseCode::Replaced, "");
            receiving.await?;
        }
        let receiving = tokio::task::spawn_local(receive(link.clone(), diary.clone()));
        older = Some((link, receiving));
    }
    Ok(())
}

/// Sends the number of the next expected frame, and records what arrives until the connection closes.
async fn receive(link: Link, diary: Diary) {
    diary.0.borrow_mut().ups.push(now());
    let next = u64::try_from(diary.0.borrow().frames.len()).unwrap();
    let beats = async {
        while let Ok(beat) = link.read_datagram().await {
            let number = u64::from_be_bytes(*beat.first_chunk().unwrap());
            diary.0.borrow_mut().beats.push((now(), number));
        }
    };
    let frames = async {
        let Ok(stream) = link.open_uni().await else { return };
        let (sender, writer) = FrameWriter::new(stream, 1);
        // These fail only if the connection is closed, which the next step detects.
        let _ = sender.try_send(&next);
        drop(sender);
        let _ = writer.run().await;
        let Ok(stream) = link.accept_uni().await else { return };
        let mut reader = FrameReader::new(stream);
        while let Ok(Some((number, filler))) = reader.read::<(u64, Vec<u8>)>().await {
            assert_eq!(filler, filler_of(number));
            diary.0.borrow_mut().frames.push((now(), number));
        }
    };
    tokio::join!(beats, frames);
    let end = link.closed().await;
    diary.0.borrow_mut().ends.push((now(), end));
}

/// Keeps a connection to `host`, redialing when it closes, and sends heartbeats and frames over it.
pub(crate) async fn keep(identity: Identity, host: &str, pinned: PublicKey, diary: Diary) -> turmoil::Result {
    let node = node(identity).await;
    loop {
        match node.dial_peer(addr_of(host), pinned).await {
            Ok(link) => {
                diary.0.borrow_mut().ups.push(now());
                let end = send_traffic(&link).await;
                diary.0.borrow_mut().ends.push((now(), end));
            }
            Err(error) => {
                diary.0.borrow_mut().failures.push(error);
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

/// Sends a heartbeat and a frame every [`BEAT`] until the connection closes. Frames in flight are lost with a
/// connection, so the receiver says where to resume, as in replication.
async fn send_traffic(link: &Link) -> CloseReason {
    let Ok(stream) = link.open_uni().await else { return link.closed().await };
    let Ok(next) = link.accept_uni().await else { return link.closed().await };
    let Ok(Some(next)) = FrameReader::new(next).read::<u64>().await else { return link.closed().await };
    let (frames, writer) = FrameWriter::new(stream, 1_000);
    let sending = async {
        for number in next.. {
            let mut beat = number.to_be_bytes().to_vec();
            beat.resize(BEAT_BYTES, 0);
            // These fail only if the connection is closed, which the `select!` below detects.
            let _ = link.send_datagram(beat);
            let _ = frames.try_send(&(number, filler_of(number)));
            tokio::time::sleep(BEAT).await;
        }
    };
    tokio::select! {
        end = link.closed() => end,
        () = sending => unreachable!("numbers have no end"),
        _ = writer.run() => link.closed().await,
    }
}

/// What a frame holds besides its number.
fn filler_of(number: u64) -> Vec<u8> {
    let length = usize::try_from(number * 997).unwrap() % FRAME_BYTES_MAX;
    vec![number.to_le_bytes()[0]; length]
}
