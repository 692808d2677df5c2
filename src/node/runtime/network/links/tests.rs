//! Links between two processes, over real connections.

use super::*;
use crate::runtime::testing::{End, pair, soon};
use gaggle_base::id::{Digest, Epoch, Origin, Seq};
use gaggle_base::time::Hlc;
use gaggle_engine::replica::snapshot::Part;
use gaggle_engine::wire::heartbeat::{Duty, Fitness, PrimaryStatus};
use gaggle_engine::wire::peer::SenderMessage;
use gaggle_net::CloseReason;

fn name(id: &str) -> ProcessId {
    id.parse().unwrap()
}

fn open(stream: u64) -> PeerMessage {
    PeerMessage::FromSender { stream, message: SenderMessage::Open }
}

/// The links of W1, with the one to W2 up.
async fn linked(end: &mut End) -> Links {
    let mut links = Links::new(Arc::clone(&end.shared));
    assert_eq!(links.send(name("W2"), &open(0)), None, "there is no link yet");
    up(end, &mut links).await;
    links
}

/// Waits until the link to W2 is up.
async fn up(end: &mut End, links: &mut Links) {
    soon(async {
        loop {
            let event = end.events.recv().await.unwrap();
            if let Event::LinkUp { peer, hello, lanes } = event {
                return drop(links.on_up(peer, hello, lanes).unwrap());
            }
            if let Event::LinkDown { peer, serial } = event {
                assert_eq!(links.on_down(peer, serial), None, "the node has already had PeerDown");
            }
        }
    })
    .await;
}

/// Waits until this message from W1 arrives.
async fn received(end: &mut End, wanted: &PeerMessage) {
    soon(async {
        loop {
            if let Event::Input(Input::Peer { from, message }) = end.events.recv().await.unwrap() {
                assert_eq!(from, name("W1"));
                if message == *wanted {
                    return;
                }
            }
        }
    })
    .await;
}

#[tokio::test]
async fn a_link_with_a_full_queue_is_reopened() {
    let [mut end, mut other] = pair();
    let mut links = linked(&mut end).await;
    // There is no await here, so nothing is written meanwhile.
    for stream in 1..=limits::PEER_FRAMES_WAITING_MAX {
        assert_eq!(links.send(name("W2"), &open(u64::try_from(stream).unwrap())), None, "{stream}");
    }
    let down = Input::PeerDown { peer: name("W2") };
    assert_eq!(links.send(name("W2"), &open(u64::MAX)), Some(down), "one too many");
    assert_eq!(links.send(name("W2"), &open(u64::MAX)), None, "the link is down, and will be opened");
    up(&mut end, &mut links).await;
    assert_eq!(links.send(name("W2"), &open(7_777)), None);
    received(&mut other, &open(7_777)).await;
}

#[tokio::test]
async fn a_process_may_send_longer_frames_than_a_client() {
    let [mut end, mut other] = pair();
    let mut links = linked(&mut end).await;
    let part = |length| {
        let vector = gaggle_base::id::VersionVector::new();
        let part = Part { at: Vec::new(), bytes: vec![7; length], next: None, vector };
        PeerMessage::FromSender { stream: 1, message: SenderMessage::SnapshotPart(part) }
    };
    let large = part(limits::FRAME_BYTES_MAX - 100);
    assert_eq!(links.send(name("W2"), &large), None);
    received(&mut other, &large).await;
    let larger = part(limits::FRAME_BYTES_MAX);
    assert_eq!(links.send(name("W2"), &larger), None, "the message is dropped, and the link stays up");
    assert_eq!(links.send(name("W2"), &open(7)), None);
    received(&mut other, &open(7)).await;
}

#[tokio::test]
async fn a_frame_over_the_limit_closes_the_connection_with_a_reason() {
    let [end, other] = pair();
    let key = other.shared.endpoint.public_key();
    let addr = other.shared.endpoint.local_addr().unwrap();
    let link = soon(end.shared.endpoint.dial_peer(addr, key)).await.unwrap();
    let first = frame::encode(&end.shared.hello).unwrap();
    let mut control = open_lane(&link, Lane::Control, &first).await.unwrap();
    let answer: PeerHello =
        FrameReader::new(soon(link.accept_uni()).await.unwrap()).read_within(limits::CONNECT_TIMEOUT).await.unwrap();
    assert_eq!(answer.cluster, "test");
    let length = u32::try_from(limits::FRAME_BYTES_MAX + 1).unwrap();
    soon(control.write_all(&length.to_be_bytes())).await.unwrap();
    let reason = "a frame of 4194305 bytes is over the limit of 4194304".to_owned();
    assert_eq!(soon(link.closed()).await, CloseReason::Peer { code: Some(CloseCode::BadFrame), reason });
}

/// The longest possible status of a primary with entries of this many origins.
fn status(origins: u32) -> PrimaryStatus {
    let origin = |number| Origin { host: "sixteen-letters-".parse().unwrap(), incarnation: u32::MAX - number };
    PrimaryStatus {
        epoch: Epoch(u64::MAX),
        fitness: Fitness::Ready,
        sessions: u32::MAX,
        vector: (0..origins).map(|number| (origin(number), Seq(u64::MAX - 1))).collect(),
        digest: Digest(u128::MAX),
        entries: u64::MAX,
        disk_bytes: u64::MAX,
    }
}

#[test]
fn a_heartbeat_always_fits_into_a_datagram() {
    for (origins, whole) in [(8, true), (80, false)] {
        let beat = Heartbeat {
            boot_id: u64::MAX,
            hlc: Hlc(u64::MAX),
            duties: vec![Duty::Direct, Duty::Serve, Duty::Relay],
            epoch: Epoch(u64::MAX),
            incarnation_settled: true,
            primary: Some(status(origins)),
            number: 0,
            view: None,
        };
        let (bytes, shortened) = encode_heartbeat(beat.clone());
        assert_eq!(shortened, !whole);
        assert!(bytes.len() <= limits::HEARTBEAT_BYTES_MAX);
        let bare = Heartbeat { primary: Some(status(0)), ..beat.clone() };
        assert_eq!(frame::decode_body::<Heartbeat>(&bytes).unwrap(), if whole { beat } else { bare });
    }
}
