//! A client that does not read its feed: only that feed waits.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use gaggle_base::id::PublicKey;
use gaggle_engine::wire::frame;
use gaggle_net::{FrameReader, FrameWriter, Identity, Link, RecvStream, SendStream};
use tokio::time::{Instant, sleep};

use crate::world::{addr_of, client, node, pass, pass_until, world};

/// Frames of a feed, in all well above what a stream may have under way and below what a connection may.
const FRAMES: u32 = 250;
const FRAME_BYTES: usize = 16 << 10;
/// What a person's client asks for on its first stream, or on any other.
const FEED: u8 = 0;
const CALLS: u8 = 1;
/// How long a whole feed may take. The network reorders packets, so the congestion window differs from run to run.
const LIMIT: Duration = Duration::from_secs(60);
/// There and back, behind what a feed has under way: far below any wait for a feed's reader.
const SOON: Duration = Duration::from_millis(250);

/// How far a reader has come, as the onlooker sees it.
#[derive(Debug, Clone, Default)]
struct Progress {
    /// The test sets this to let the client read its feed.
    is_awake: Rc<Cell<bool>>,
    calls: Rc<Cell<u32>>,
    read: Rc<Cell<u32>>,
    written: Rc<Cell<u32>>,
}

/// Serves a feed, or echoes calls, on every stream.
async fn serve(link: Link, written: Rc<Cell<u32>>) {
    while let Ok((send, receive)) = link.accept_bi().await {
        tokio::task::spawn_local(serve_stream(send, receive, Rc::clone(&written)));
    }
}

async fn serve_stream(mut send: SendStream, receive: RecvStream, written: Rc<Cell<u32>>) {
    let mut reader = FrameReader::new(receive);
    let Ok(Some(kind)) = reader.read::<u8>().await else { return };
    if kind == FEED {
        // As in earnest, a write of a feed has no time limit.
        for number in 0..FRAMES {
            send.write_all(&frame::encode(&(number, vec![0_u8; FRAME_BYTES])).unwrap()).await.unwrap();
            written.set(number + 1);
        }
    }
    while let Ok(Some(call)) = reader.read::<u32>().await {
        send.write_all(&frame::encode(&call).unwrap()).await.unwrap();
    }
}

async fn ask(link: &Link, kind: u8) -> (gaggle_net::FrameSender, FrameReader<RecvStream>) {
    let (send, receive) = link.open_bi().await.unwrap();
    let (sender, writer) = FrameWriter::new(send, 4);
    tokio::task::spawn_local(writer.run());
    sender.try_send(&kind).unwrap();
    (sender, FrameReader::new(receive))
}

/// A client that calls all the time, and reads its feed once it is awake.
async fn read(pinned: PublicKey, person: Identity, progress: Progress) -> turmoil::Result {
    let client = client().await;
    let link = client.dial(addr_of("server"), Some(pinned), Some(&person)).await.unwrap();
    let (_feed, mut frames) = ask(&link, FEED).await;
    let reading = async {
        while !progress.is_awake.get() {
            sleep(Duration::from_millis(20)).await;
        }
        for expected in 0..FRAMES {
            let (number, _) = frames.read::<(u32, Vec<u8>)>().await.unwrap().unwrap();
            assert_eq!(number, expected);
            progress.read.set(number + 1);
        }
    };
    let (calls, mut answers) = ask(&link, CALLS).await;
    let calling = async {
        for number in 0.. {
            let asked = Instant::now();
            calls.try_send(&number).unwrap();
            assert_eq!(answers.read::<u32>().await.unwrap(), Some(number));
            assert!(asked.elapsed() < SOON, "call {number} took {:?}", asked.elapsed());
            progress.calls.set(number + 1);
            sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::join!(reading, calling);
    Ok(())
}

#[test]
fn a_slow_reader_of_a_feed_stalls_only_that_feed() {
    let mut sim = world(20);
    let identity = Identity::generate().unwrap();
    let pinned = identity.public_key();
    let slow = Progress::default();
    let quick = Progress::default();
    quick.is_awake.set(true);
    let people = [("slow", slow.clone()), ("quick", quick.clone())]
        .map(|(name, progress)| (name, progress, Identity::generate().unwrap()));
    let written: Vec<_> =
        people.iter().map(|(.., progress, person)| (person.public_key(), Rc::clone(&progress.written))).collect();
    sim.host("server", move || {
        let identity = identity.clone();
        let written = written.clone();
        async move {
            let node = node(identity).await;
            while let Some(link) = node.accept().await {
                let of = written.iter().find(|(key, _)| link.peer_key() == Some(*key)).unwrap();
                tokio::task::spawn_local(serve(link, Rc::clone(&of.1)));
            }
            Ok(())
        }
    });
    for (name, progress, person) in people {
        sim.host(name, move || read(pinned, person.clone(), progress.clone()));
    }
    let seen = quick.clone();
    pass_until(&mut sim, LIMIT, "the quick reader has all", || seen.read.get() == FRAMES);
    let stalled = slow.written.get();
    let calls = slow.calls.get();
    assert!(stalled < FRAMES, "the slow reader's feed waits");
    pass(&mut sim, Duration::from_secs(1));
    assert_eq!((slow.written.get(), slow.read.get()), (stalled, 0), "and waits");
    assert!(slow.calls.get() > calls + 20, "its calls do not: {} after {calls}", slow.calls.get());
    slow.is_awake.set(true);
    pass_until(&mut sim, LIMIT, "the slow reader has all", || slow.read.get() == FRAMES);
}
