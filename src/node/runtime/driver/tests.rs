//! Tests of the driver's limits on clients, its reads and its clock.

use std::net::Ipv4Addr;

use tokio::io::DuplexStream;

use super::super::testing::{End, PATIENCE, pair};
use super::super::writer::{RunIn, WriterClock};
use super::*;
use crate::store::{MemoryStore, StoreError};
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_engine::dispatch::admission::OperationRequest;
use gaggle_engine::dispatch::query::QueryRequest;
use gaggle_engine::mesh::testing::{config, origin};
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::service::{Write, WriteId};
use gaggle_engine::wire::client::{Request, RequestBody};
use gaggle_net::{FrameReader, FrameWriter, WriteError};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;

const KEY: PublicKey = PublicKey([7; 32]);

/// A driver that is fed by hand.
struct Rig {
    driver: Driver,
    /// The results from the reader threads.
    answers: mpsc::Receiver<Event>,
    _end: End,
}

impl Rig {
    fn new() -> Self {
        Self::with(Arc::new(MemoryStore::new()))
    }

    fn with(store: Arc<dyn Store>) -> Self {
        let [end, _] = pair();
        // The driver does not run: these channels have no other end.
        let events = mpsc::channel(1).1;
        let client_events = mpsc::channel(1).1;
        let writer = mpsc::channel(1).0;
        let watcher = mpsc::channel(1).0;
        let clock = Clock::start();
        let (events_of_readers, answers) = mpsc::channel(1);
        let tasks = end.shared.tasks.clone();
        let readers = ReaderThreads::start(&store, clock, &events_of_readers, RunIn::Thread, &tasks);
        let channels = DriverChannels {
            store,
            events,
            client_events,
            readers,
            writer,
            writer_clock: WriterClock::new(clock),
            watcher,
            links: Links::new(Arc::clone(&end.shared)),
            tasks,
        };
        let config = config(end.shared.topology.clone(), "W1");
        Self { driver: Driver::new(Node::new(config, clock.now()), clock, channels), answers, _end: end }
    }

    /// Opens a client's connection, with the writer to it and a reader of what is written.
    fn open(&mut self, client: u64) -> (FrameWriter<DuplexStream>, FrameReader<DuplexStream>) {
        self.open_as(client, Rank::User, Ipv4Addr::LOCALHOST)
    }

    fn open_as(
        &mut self,
        client: u64,
        rank: Rank,
        addr: Ipv4Addr,
    ) -> (FrameWriter<DuplexStream>, FrameReader<DuplexStream>) {
        let (near, far) = tokio::io::duplex(1 << 20);
        let (frames, writer) = FrameWriter::with_wait(near, limits::CLIENT_FRAMES_WAITING_MAX, PATIENCE);
        let client = ClientId(client);
        self.driver.on_event(Event::ClientOpened {
            client,
            key: Some(KEY),
            rank,
            addr: addr.into(),
            version: gaggle_engine::wire::VERSION,
            frames,
            usage: Arc::default(),
        });
        self.driver.next.clear();
        (writer, FrameReader::new(far))
    }

    /// Gives the driver a request, and returns whether it is passed to the node.
    fn ask(&mut self, client: u64, number: u64) -> bool {
        let request = Request { number, token: SessionToken::default(), key: None, body: RequestBody::PROBE };
        let permit = Arc::new(tokio::sync::Semaphore::new(1)).try_acquire_owned().unwrap();
        self.driver.on_event(Event::Request { client: ClientId(client), request, terms: None, permit });
        self.driver.next.drain(..).any(|input| matches!(input, Input::Client { .. }))
    }
}

fn answer(number: u64) -> ServerFrame {
    let refusal = Refusal::new(ErrorCode::NotJoined, "no");
    ServerFrame::Response { number, token: SessionToken::default(), result: Err(refusal) }
}

#[tokio::test]
async fn a_request_over_the_connection_limit_never_reaches_the_node() {
    let mut rig = Rig::new();
    let (writer, mut reader) = rig.open(1);
    let writing = writer.run();
    tokio::pin!(writing);
    let _other = rig.open(2);
    let max = u64::try_from(limits::CLIENT_REQUESTS_MAX).unwrap();
    assert!((0..max).all(|number| rig.ask(1, number)));
    assert!(!rig.ask(1, max));
    assert!(rig.ask(2, 0), "another connection has its own");
    let frame = tokio::select! {
        _ = &mut writing => panic!("nothing is written"),
        frame = reader.read_within::<ServerFrame>(PATIENCE) => frame,
    };
    let Ok(ServerFrame::Response { number, result: Err(refusal), .. }) = frame else { panic!("{frame:?}") };
    assert_eq!((number, refusal.code), (max, ErrorCode::Busy));
    assert!(!rig.ask(1, max + 1));
    rig.driver.reply(ClientId(1), answer(0));
    assert!(rig.ask(1, max + 2), "an answer makes room");
}

#[tokio::test]
async fn a_client_that_reads_too_slowly_is_given_up() {
    let mut rig = Rig::new();
    let (writer, _reader) = rig.open(1);
    let _other = rig.open(2);
    for number in 0..u64::try_from(limits::CLIENT_FRAMES_WAITING_MAX).unwrap() {
        rig.driver.reply(ClientId(1), answer(number));
        assert_eq!(rig.driver.next, [], "{number}");
    }
    rig.driver.reply(ClientId(1), answer(u64::MAX));
    assert_eq!(rig.driver.next, [Input::ClientClosed { client: ClientId(1) }]);
    rig.driver.next.clear();
    rig.driver.reply(ClientId(1), answer(u64::MAX));
    assert_eq!(rig.driver.next, [], "it is told once");
    assert!(!rig.ask(1, 0) && rig.ask(2, 0));
    // Its connection ends with the writer.
    assert_eq!(writer.run().await, Err(WriteError::GivenUp));
}

#[tokio::test]
async fn a_backlog_spread_over_many_connections_counts_as_one() {
    let mut rig = Rig::new();
    let of_size = |bytes| {
        let refusal = Refusal::new(ErrorCode::NotJoined, "x".repeat(bytes));
        ServerFrame::Response { number: 1, token: SessionToken::default(), result: Err(refusal) }
    };
    let other = 1_000;
    let gateway = 1_001;
    let mut open: Vec<_> = (0..127).map(|client| rig.open(client)).collect();
    open.push(rig.open_as(other, Rank::User, Ipv4Addr::new(10, 0, 0, 1)));
    open.push(rig.open_as(gateway, Rank::Operator, Ipv4Addr::LOCALHOST));
    for client in 0..127 {
        rig.driver.reply(ClientId(client), of_size(limits::ANSWERS_WAITING_BYTES_MAX / 128));
    }
    for client in [gateway, other] {
        rig.driver.reply(ClientId(client), of_size(1 << 20));
    }
    let closed = Vec::from(std::mem::take(&mut rig.driver.next));
    assert!(matches!(closed[..], [Input::ClientClosed { client }] if client.0 < 127), "{closed:?}");
}

#[tokio::test]
async fn the_largest_backlog_is_dropped_when_the_total_exceeds_its_limit() {
    let mut rig = Rig::new();
    let _open: Vec<_> = (1..=6).map(|client| rig.open(client)).collect();
    let refusal = Refusal::new(ErrorCode::NotJoined, "x".repeat(1 << 20));
    let large = ServerFrame::Response { number: 1, token: SessionToken::default(), result: Err(refusal) };
    // Each frame is slightly larger than a megabyte.
    let last = (limits::ANSWERS_WAITING_BYTES_MAX >> 20) - 1;
    for client in (1..=6).cycle().take(60).chain([2; 4]).take(last) {
        rig.driver.reply(ClientId(client), large.clone());
    }
    assert_eq!(rig.driver.next, []);
    rig.driver.reply(ClientId(1), large.clone());
    assert_eq!(rig.driver.next, [Input::ClientClosed { client: ClientId(2) }]);
    rig.driver.reply(ClientId(1), large.clone());
    assert_eq!(rig.driver.next.len(), 1, "now there is room");
}

#[tokio::test]
async fn queries_go_to_reader_threads_but_probes_do_not() {
    let mut rig = Rig::new();
    let user = UserId::of(&KEY);
    let ask = |rig: &mut Rig, question| {
        let request = QueryRequest::new(user, question, Default::default(), VersionVector::new());
        rig.driver.perform(Output::Evaluate { client: ClientId(1), number: 1, request, length: Length::Short });
        rig.driver.next.len()
    };
    assert_eq!(ask(&mut rig, Query::WhoAmI), 1);
    assert_eq!(ask(&mut rig, Query::Totals), 1, "it comes as an event");
    let answer = tokio::time::timeout(PATIENCE, rig.answers.recv()).await.unwrap();
    assert!(matches!(answer, Some(Event::Input(Input::Evaluated { .. }))));
}

/// A store on a disk that serves reads only when so many wait at once, and never for the thread that made it.
struct SlowDisk(MemoryStore, std::sync::Barrier, std::thread::ThreadId);

impl Store for SlowDisk {
    fn take_epoch(&self, writer: &WriterMark) -> Result<gaggle_engine::replica::meta::StoreState, StoreError> {
        self.0.take_epoch(writer)
    }

    fn commit(
        &self,
        epoch: Epoch,
        wall: Wall,
        writes: Vec<(WriteId, Write)>,
    ) -> Result<gaggle_engine::service::Committed, StoreError> {
        self.0.commit(epoch, wall, writes)
    }

    fn read(&self, reader: &mut dyn FnMut(&dyn Rows)) -> Result<(), StoreError> {
        assert_ne!(std::thread::current().id(), self.2, "the driver waits for the disk");
        self.1.wait();
        self.0.read(reader)
    }

    fn clear_dead_readers(&self) {}

    fn is_on_disk(&self) -> bool {
        true
    }
}

#[tokio::test]
async fn reads_of_a_store_on_disk_overlap_beside_the_driver() {
    let reads = limits::READER_THREADS_MAX + 5;
    let store = SlowDisk(MemoryStore::new(), std::sync::Barrier::new(reads), std::thread::current().id());
    let mut rig = Rig::with(Arc::new(store));
    for number in 0..limits::READER_THREADS_MAX as u64 {
        let request =
            QueryRequest::new(UserId::of(&KEY), Query::Profile(None), Default::default(), VersionVector::new());
        rig.driver.perform(Output::Evaluate { client: ClientId(1), number, request, length: Length::Short });
    }
    rig.driver.perform(Output::ReadSnapshot { read: ReadId(1), at: Vec::new(), bytes_max: 100 });
    rig.driver.perform(Output::ReadLog { read: ReadId(2), after: Vec::new(), bytes_max: 100 });
    rig.driver.perform(Output::ReadStoreState { asker: "W1".parse().unwrap() });
    // Streams that resume take no thread from the queries.
    rig.driver.perform(Output::ReadStreams {
        read: ReadId(3),
        from: Default::default(),
        high_watermark: Default::default(),
        streams: Vec::new(),
    });
    let probe = (UserId::of(&KEY), Query::WhoAmI);
    let request = QueryRequest::new(probe.0, probe.1, Default::default(), VersionVector::new());
    rig.driver.perform(Output::Evaluate { client: ClientId(2), number: 0, request, length: Length::Short });
    for _ in 0..reads {
        let result = tokio::time::timeout(PATIENCE, rig.answers.recv()).await.unwrap();
        assert!(matches!(result, Some(Event::Input(_))), "{result:?}");
    }
}

#[tokio::test]
async fn requests_wait_in_order_while_their_key_is_looked_up_on_disk() {
    let mut rig =
        Rig::with(Arc::new(SlowDisk(MemoryStore::new(), std::sync::Barrier::new(1), std::thread::current().id())));
    let _ends = (rig.open(1), rig.open_as(2, Rank::Operator, Ipv4Addr::LOCALHOST));
    assert_eq!([rig.ask(1, 0), rig.ask(1, 1), rig.ask(2, 0)], [false, false, true]);
    for number in 0..2 {
        rig.driver.on_event(tokio::time::timeout(PATIENCE, rig.answers.recv()).await.unwrap().unwrap());
        let inputs = Vec::from_iter(rig.driver.next.drain(..));
        let [Input::ClientIdentified { .. }, Input::Client { request, .. }] = &inputs[..] else { panic!("{inputs:?}") };
        assert_eq!(request.number, number);
    }
    assert!(rig.driver.identifying.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_keys_account_is_cached_briefly_once_it_is_registered() {
    let mut rig = Rig::new();
    let _ends = rig.open(1);
    let client = ClientId(1);
    let told = |rig: &mut Rig| {
        rig.driver.identify(client);
        rig.driver.next.pop_front()
    };
    assert!(matches!(told(&mut rig), Some(Input::ClientIdentified { share: Share::Address(_), .. })));

    let store = &rig.driver.channels.store;
    let epoch = store.take_epoch(&WriterMark { process: "W1".parse().unwrap(), pid: 1, version: 1 }).unwrap().epoch;
    let op = Operation::register("ann".parse().unwrap());
    let login = Write::Operation(OperationRequest::from_parts(KEY, "r1".parse().unwrap(), op, Default::default()));
    store.commit(epoch, Wall(1), vec![(WriteId(1), Write::SetOrigin(origin())), (WriteId(2), login)]).unwrap();
    let ann = Some(Input::ClientIdentified { client, share: Share::Account(UserId::of(&KEY)) });
    assert_eq!([told(&mut rig), told(&mut rig)], [ann.clone(), None]);
    tokio::time::advance(identity::IDENTIFIED_FOR).await;
    assert_eq!(told(&mut rig), ann);
}

#[test]
fn only_the_sleep_itself_counts_as_lateness() {
    let at = Instant::from_micros;
    assert_eq!(lateness(at(100), Some(at(150)), at(160)), Duration::from_micros(10));
    assert_eq!(lateness(at(100), Some(at(150)), at(120)), Duration::ZERO, "woken by an event");
    assert_eq!(lateness(at(100), Some(at(3)), at(101)), Duration::from_micros(1), "due long ago");
    assert_eq!(lateness(at(100), None, at(900)), Duration::ZERO);
}
