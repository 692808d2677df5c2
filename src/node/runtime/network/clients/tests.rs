//! Tests of the limits on clients, over real connections.

use super::*;
use crate::runtime::testing::{End, PATIENCE, pair, soon};
use gaggle_base::id::{Origin, Seq, SessionToken, VersionVector};
use gaggle_engine::wire::Versions;
use gaggle_engine::wire::client::{Request, RequestBody};
use gaggle_engine::wire::multiplex::MultiplexFrame;
use gaggle_net::{ClientEndpoint, CloseReason, FrameSender, Identity};
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::query::Timeline;
use gaggle_protocol::model::requests::query::{Query, StreamKind};

/// A client that has said `Hello`.
struct Caller {
    link: Link,
    send: SendStream,
    _receive: RecvStream,
}

impl Caller {
    async fn new(to: &End) -> Self {
        Self::with(to, &Identity::generate().unwrap()).await
    }

    async fn with(to: &End, identity: &Identity) -> Self {
        let endpoint = &to.shared.endpoint;
        let addr = endpoint.local_addr().unwrap();
        let key = endpoint.public_key();
        let link = soon(ClientEndpoint::bind().unwrap().dial(addr, Some(key), Some(identity))).await.unwrap();
        let (send, receive) = soon(link.open_bi()).await.unwrap();
        let mut caller = Self { link, send, _receive: receive };
        caller.say(&bytes(&ClientFrame::Hello { versions: Versions::OURS })).await;
        caller
    }

    async fn say(&mut self, bytes: &[u8]) {
        soon(self.send.write_all(bytes)).await.unwrap();
    }
}

fn bytes(frame: &ClientFrame) -> Vec<u8> {
    frame::encode(frame).unwrap()
}

fn request(number: u64, name: String) -> ClientFrame {
    let body = RequestBody::Query(Query::Posts(PostsQuery {
        of: Timeline::By(name),
        limit: 1,
        since: None,
        before: None,
        after: None,
        floor: None,
        selection: None,
    }));
    ClientFrame::Request(Request { number, token: SessionToken::default(), key: None, body })
}

/// An encoded request whose frame has `length` bytes after its prefix.
fn request_of(length: usize) -> Vec<u8> {
    let rest = bytes(&request(1, "n".repeat(1 << 17))).len() - frame::PREFIX_BYTES - (1 << 17);
    let made = bytes(&request(1, "n".repeat(length - rest)));
    assert_eq!(made.len(), frame::PREFIX_BYTES + length);
    made
}

/// Waits for the next client to connect. Returns its id and its response sender, which keeps the connection open.
async fn opened(end: &mut End) -> (ClientId, FrameSender) {
    let (client, _, frames) = opened_as(end).await;
    (client, frames)
}

async fn opened_as(end: &mut End) -> (ClientId, Rank, FrameSender) {
    let Some(Event::ClientOpened { client, rank, frames, .. }) = soon(end.client_events.recv()).await else {
        panic!("no client")
    };
    (client, rank, frames)
}

/// Revoking a key needs no restart.
#[tokio::test]
async fn a_replaced_process_key_loses_its_privileges_without_a_restart() {
    let [mut end, _other] = pair();
    let identity = Identity::generate().unwrap();
    let file = end.certs.path().join("M1.pub");
    std::fs::write(&file, identity.public_key().to_string()).unwrap();
    let mut keyring = end.shared.keyring.subscribe();
    soon(keyring.wait_for(|keyring| keyring.process(&identity.public_key()).is_some())).await.unwrap();
    let caller = Caller::with(&end, &identity).await;
    let (client, rank, _frames) = opened_as(&mut end).await;
    assert_eq!(rank, Rank::Operator);

    std::fs::write(&file, Identity::generate().unwrap().public_key().to_string()).unwrap();
    let reason = "the keys of the cluster have changed".to_owned();
    assert_eq!(soon(caller.link.closed()).await, CloseReason::Peer { code: Some(CloseCode::Goodbye), reason });
    let closed = soon(end.client_events.recv()).await;
    assert!(matches!(closed, Some(Event::Input(Input::ClientClosed { client: of })) if of == client), "{closed:?}");
    let _caller = Caller::with(&end, &identity).await;
    assert_eq!(opened_as(&mut end).await.1, Rank::User);
}

#[tokio::test]
async fn a_client_frame_over_the_limit_closes_the_connection_with_a_reason() {
    let [mut end, _other] = pair();
    let mut caller = Caller::new(&end).await;
    let (client, _frames) = opened(&mut end).await;
    caller.say(&request_of(limits::REQUEST_FRAME_BYTES_MAX)).await;
    assert!(matches!(soon(end.client_events.recv()).await, Some(Event::Request { client: of, .. }) if of == client));
    // Its length is enough. The connection may be closed before the rest could be sent.
    caller.say(&request_of(limits::REQUEST_FRAME_BYTES_MAX + 1)[..100]).await;
    let reason = "a frame of 413697 bytes is over the limit of 413696".to_owned();
    assert_eq!(soon(caller.link.closed()).await, CloseReason::Peer { code: Some(CloseCode::BadFrame), reason });
    let closed = soon(end.client_events.recv()).await;
    assert!(matches!(closed, Some(Event::Input(Input::ClientClosed { client: of })) if of == client), "{closed:?}");
}

#[tokio::test]
async fn a_feed_is_not_opened_by_a_frame_over_the_limit() {
    let [mut end, _other] = pair();
    let caller = Caller::new(&end).await;
    let (_, _frames) = opened(&mut end).await;
    let origin = |incarnation| Origin { host: end.shared.host, incarnation };
    let since: VersionVector = (0..27_000).map(|number| (origin(number), Seq(1))).collect();
    let follow =
        bytes(&ClientFrame::Subscribe { key: None, kind: StreamKind::Home, token: SessionToken::default(), since });
    assert!(follow.len() > limits::CLIENT_FRAME_BYTES_MAX + frame::PREFIX_BYTES);
    let (mut send, mut receive) = soon(caller.link.open_bi()).await.unwrap();
    // The server may stop the stream before the whole frame is written.
    let _ = soon(send.write_all(&follow)).await;
    let answer = soon(async {
        tokio::select! {
            opened = end.client_events.recv() => panic!("{opened:?}"),
            answer = receive.read_to_end(100) => answer,
        }
    })
    .await;
    assert!(matches!(answer.as_deref(), Ok([]) | Err(_)), "{answer:?}");
    assert!(end.client_events.try_recv().is_err(), "nothing of it reaches the driver");
}

#[tokio::test]
async fn a_client_that_floods_delays_others_by_a_few_requests_only() {
    const FLOOD: u64 = 1_000;
    let [mut end, _other] = pair();
    let mut flooder = Caller::new(&end).await;
    let (flooding, _frames) = opened(&mut end).await;
    let mut other = Caller::new(&end).await;
    let (patient, _others_frames) = opened(&mut end).await;
    let flood: Vec<u8> = (0..FLOOD).flat_map(|number| bytes(&request(number, "bob".into()))).collect();
    flooder.say(&flood).await;
    soon(async {
        while end.client_events.len() < limits::CLIENT_INPUTS_WAITING_MAX {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    })
    .await;
    other.say(&bytes(&request(7, "ann".into()))).await;
    // Keep all permits until the other client's request arrives.
    let mut taken = Vec::new();
    loop {
        let Some(Event::Request { client, request, permit, .. }) = soon(end.client_events.recv()).await else {
            panic!("no request")
        };
        if client == patient {
            break assert_eq!(request.number, 7);
        }
        assert_eq!(client, flooding);
        taken.push(permit);
    }
    assert_eq!(taken.len(), limits::CLIENT_INPUTS_WAITING_MAX);
    // Nothing of the flood is lost, and its order holds.
    let from = u64::try_from(taken.len()).unwrap();
    drop(taken);
    for expected in from..FLOOD {
        let Some(Event::Request { request, .. }) = soon(end.client_events.recv()).await else {
            panic!("{expected} is missing")
        };
        assert_eq!(request.number, expected);
    }
}

#[tokio::test]
async fn one_feed_too_many_on_a_connection_is_refused() {
    let [mut end, _other] = pair();
    let caller = Caller::new(&end).await;
    let (client, _frames) = opened(&mut end).await;
    let follow = bytes(&ClientFrame::Subscribe {
        key: None,
        kind: StreamKind::Home,
        token: SessionToken::default(),
        since: VersionVector::new(),
    });
    let mut feeds = Vec::new();
    for _ in 0..limits::CLIENT_FEEDS_MAX {
        let (mut send, receive) = soon(caller.link.open_bi()).await.unwrap();
        soon(send.write_all(&follow)).await.unwrap();
        let opened = soon(end.client_events.recv()).await;
        assert!(matches!(opened, Some(Event::FeedOpened { client: of, .. }) if of == client), "{opened:?}");
        feeds.push((opened, send, receive));
    }
    let refused = async |end: &mut End| {
        let (mut send, receive) = soon(caller.link.open_bi()).await.unwrap();
        soon(send.write_all(&follow)).await.unwrap();
        let mut reader = FrameReader::new(receive);
        tokio::select! {
            opened = end.client_events.recv() => Err(opened),
            frame = reader.read_within::<FeedFrame>(PATIENCE) => Ok(frame),
        }
    };
    let Ok(Ok(FeedFrame::Ended(refusal))) = refused(&mut end).await else { panic!("it is not refused") };
    assert_eq!(refusal.code, ErrorCode::Busy);
    // The server rejects the stream without reading it, so it buffers nothing.
    let (mut send, receive) = soon(caller.link.open_bi()).await.unwrap();
    soon(send.write_all(&follow[..1])).await.unwrap();
    assert!(matches!(FrameReader::new(receive).read_within(PATIENCE).await, Ok(FeedFrame::Ended(_))));
    // Ending a feed frees its slot.
    drop(feeds.pop());
    let closed = soon(end.client_events.recv()).await;
    assert!(matches!(closed, Some(Event::Input(Input::FeedClosed { .. }))), "{closed:?}");
    let opened = soon(async {
        loop {
            if let Err(opened) = refused(&mut end).await {
                break opened;
            }
        }
    });
    assert!(matches!(opened.await, Some(Event::FeedOpened { .. })));
}

/// A stalled feed occupies one of its owner's slots, even if its key has been revoked meanwhile.
#[tokio::test(start_paused = true)]
async fn a_feed_ends_when_writing_a_frame_times_out() {
    let (mut send, _unread) = tokio::io::duplex(1);
    let frame = FeedFrame::Ended(Refusal::new(ErrorCode::Busy, "more than a byte"));
    assert_eq!(timeout(2 * limits::FEED_FRAME_TIMEOUT, write(&mut send, &frame)).await, Ok(None));
}

/// The stream would stay unread, and QUIC would keep its packets in memory. Datagrams are not tested, because the
/// client endpoint cannot send any.
#[tokio::test]
async fn a_client_that_opens_a_stream_in_one_direction_is_closed() {
    let [end, _other] = pair();
    let caller = Caller::new(&end).await;
    let mut stream = soon(caller.link.open_uni()).await.unwrap();
    soon(stream.write_all(&[1])).await.unwrap();
    assert!(matches!(soon(caller.link.closed()).await, CloseReason::Peer { code: Some(CloseCode::BadFrame), .. }));
}

#[tokio::test]
async fn a_request_of_a_later_version_leaves_the_connection_open() {
    let [mut end, _other] = pair();
    let mut caller = Caller::new(&end).await;
    let (_, _frames) = opened(&mut end).await;
    // A request is its number, token and key, and then the body, which starts with its variant.
    let head = |number: u64| (1_u32, number, SessionToken::default(), None::<u8>);
    let unknown_body = gaggle_engine::wire::frame::encode(&(head(1), 99_u32)).unwrap();
    let unknown_query = gaggle_engine::wire::frame::encode(&(head(2), 7_u32, vec![0x82_u8, 0x18, 99, 0xa0])).unwrap();
    caller.say(&[&unknown_body[..], &unknown_query[..], &bytes(&request(3, "ann".into()))].concat()).await;
    for number in 1..=3 {
        let Some(Event::Request { request, .. }) = soon(end.client_events.recv()).await else { panic!("no request") };
        assert_eq!((request.number, request.body == RequestBody::Unsupported), (number, number < 3));
    }
}

/// Opens a stream with this first frame.
async fn open_with(caller: &Caller, first: &ClientFrame) -> (SendStream, FrameReader<RecvStream>) {
    let (mut send, receive) = soon(caller.link.open_bi()).await.unwrap();
    soon(send.write_all(&bytes(first))).await.unwrap();
    (send, FrameReader::new(receive))
}

#[tokio::test]
async fn only_a_gateway_gets_its_streams_in_one_frame_and_they_end_with_the_multiplexer() {
    let [mut end, _other] = pair();
    let user = Caller::new(&end).await;
    let _replies = opened(&mut end).await;
    let rejection = open_with(&user, &ClientFrame::Multiplex).await.1.read_within(PATIENCE).await;
    assert!(matches!(rejection, Ok(FeedFrame::Ended(_))), "{rejection:?}");

    let identity = Identity::generate().unwrap();
    let mut keyring = end.shared.keyring.subscribe();
    std::fs::write(end.certs.path().join("M1.pub"), identity.public_key().to_string()).unwrap();
    soon(keyring.wait_for(|keyring| keyring.process(&identity.public_key()).is_some())).await.unwrap();
    let gateway = Caller::with(&end, &identity).await;
    let _replies = opened(&mut end).await;
    let (_send, mut shared) = open_with(&gateway, &ClientFrame::Multiplex).await;
    let token = SessionToken::default();
    let since = VersionVector::new();
    let mut streams = Vec::new();
    let events = FeedFrame::Events { events: Vec::new(), cursor: since.clone(), token: token.clone() };
    let subscribe = ClientFrame::Subscribe { key: None, kind: StreamKind::Public, token, since };
    for _ in 0..3 {
        let own = open_with(&gateway, &subscribe).await;
        let Some(Event::FeedOpened { feed, frames, .. }) = soon(end.client_events.recv()).await else { panic!() };
        streams.push((own, feed, frames));
    }
    assert!(streams.iter().all(|(_, feed, frames)| frames.try_send(*feed, events.clone())));
    let frame = shared.read_within::<MultiplexFrame>(PATIENCE).await.unwrap();
    let mut indexes = Vec::new();
    frame.unpack(|index, _, _| indexes.push(index)).unwrap();
    assert_eq!(indexes, streams.iter().map(|((send, _), ..)| send.id().index()).collect::<Vec<_>>());
    assert!(matches!(soon(end.client_events.recv()).await, Some(Event::FeedsWritten(feeds)) if feeds.len() == 3));
    drop(shared);
    for ((_, own), ..) in &mut streams {
        assert_eq!(soon(own.read::<FeedFrame>()).await.unwrap(), None);
    }
}
