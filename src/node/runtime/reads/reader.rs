//! Reads for users, on other threads than the driver's, so that heartbeats and writes continue whatever is asked.
//!
//! Short reads, long reads, keys, live streams, resuming streams and replication each have their own [`Pool`], so that none delays
//! the others. Short reads may use every core, and long ones half of them. While the store is on disk, they get all their threads on any machine,
//! so that their page faults overlap.
//!
//! A primary evaluates queries on up to eight threads, and searches on up to four more. They start on demand. Its main
//! thread reads small pages itself, unless clients wait and other cores could.

use std::cell::RefCell;
use std::sync::Arc;

use tokio::sync::mpsc;

use super::pool::Pool;
use crate::runtime::event::Event;
use crate::runtime::system::clock::Clock;
use crate::runtime::system::cores;
use crate::runtime::writer::RunIn;
use crate::store::{Store, StoreError};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::limits;
use gaggle_engine::mesh::io::{Input, Length};
use gaggle_engine::replica::repair::Finding;
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::social::timelines::streams::StreamIndex;
use gaggle_net::tasks::Tracker;

/// A read in one short transaction, with the state of its thread. Its result is an input of the node.
type Read<S> = Box<dyn Fn(&dyn Rows, &mut S) -> Input + Send>;

/// The threads that a pool may use at present.
type Threads = fn(&dyn Store) -> usize;

fn short_threads(store: &dyn Store) -> usize {
    if store.is_on_disk() { limits::READER_THREADS_MAX } else { cores::count().min(limits::READER_THREADS_MAX) }
}

fn long_threads(store: &dyn Store) -> usize {
    (short_threads(store) / 2).max(1)
}

/// All reader threads of a process. They end when this is dropped.
pub(crate) struct ReaderThreads {
    short: ReadQueue<()>,
    long: ReadQueue<()>,
    /// Lookups of a key's account, which must not wait behind timelines.
    pub(crate) keys: ReadQueue<()>,
    /// One thread, which owns the index.
    pub(crate) live: ReadQueue<StreamIndex>,
    /// Short steps of streams that are not live yet. After a failover, thousands of them arrive at once.
    pub(crate) resuming: ReadQueue<()>,
    /// Reads for other hosts. With a thread for each, one that catches up does not delay the rest.
    pub(crate) replication: ReadQueue<()>,
}

impl ReaderThreads {
    pub(crate) fn start(
        store: &Arc<dyn Store>,
        clock: Clock,
        events: &mpsc::Sender<Event>,
        run_in: RunIn,
        tasks: &Tracker,
    ) -> Self {
        let reader = Arc::new(Reader { store: Arc::clone(store), clock, events: events.clone() });
        Self {
            short: ReadQueue::start(&reader, "reader", short_threads, run_in, tasks),
            long: ReadQueue::start(&reader, "long-reader", long_threads, run_in, tasks),
            keys: ReadQueue::start(&reader, "keys", long_threads, run_in, tasks),
            live: ReadQueue::start(&reader, "streams", |_| 1, run_in, tasks),
            resuming: ReadQueue::start(&reader, "resuming", long_threads, run_in, tasks),
            replication: ReadQueue::start(&reader, "replication", |_| limits::HOSTS_MAX, run_in, tasks),
        }
    }

    /// The queue for reads of this length.
    pub(crate) fn of(&mut self, length: Length) -> &mut ReadQueue<()> {
        if length == Length::Long { &mut self.long } else { &mut self.short }
    }
}

/// The reads of one kind that wait, and what performs them.
pub(crate) enum ReadQueue<S> {
    Threads(Pool<S>, Threads, Arc<Reader>),
    /// Under simulated time.
    Task(mpsc::Sender<Read<S>>),
}

impl<S: Default + Send + 'static> ReadQueue<S> {
    fn start(reader: &Arc<Reader>, name: &'static str, threads: Threads, run_in: RunIn, tasks: &Tracker) -> Self {
        let reader = Arc::clone(reader);
        if run_in == RunIn::Thread {
            return Self::Threads(Pool::new(name), threads, reader);
        }
        let (sender, mut reads) = mpsc::channel::<Read<S>>(limits::READS_WAITING_MAX);
        tasks.spawn(async move {
            let mut state = S::default();
            while let Some(read) = reads.recv().await {
                if reader.events.send(reader.perform(read, &mut state)).await.is_err() {
                    return;
                }
            }
        });
        Self::Task(sender)
    }

    /// Queues a read, unless too many wait. Returns whether it did.
    pub(crate) fn try_push(&mut self, read: impl Fn(&dyn Rows, &mut S) -> Input + Send + 'static) -> bool {
        match self {
            Self::Threads(pool, threads, reader) => {
                let threads = threads(&*reader.store);
                let reader = Arc::clone(reader);
                // Sending fails only after the driver has ended.
                pool.try_push(
                    threads,
                    Box::new(move |state| drop(reader.events.blocking_send(reader.perform(read, state)))),
                )
            }
            Self::Task(sender) => sender.try_send(Box::new(read)).is_ok(),
        }
    }
}

/// What all readers share.
pub(crate) struct Reader {
    store: Arc<dyn Store>,
    clock: Clock,
    events: mpsc::Sender<Event>,
}

impl Reader {
    fn perform<S>(&self, read: impl Fn(&dyn Rows, &mut S) -> Input, state: &mut S) -> Event {
        let state = RefCell::new(state);
        perform(&*self.store, self.clock, &|rows| read(rows, &mut state.borrow_mut()))
    }
}

/// Reads in one transaction.
pub(crate) fn perform(store: &dyn Store, clock: Clock, read: &dyn Fn(&dyn Rows) -> Input) -> Event {
    let mut answer = None;
    let started = clock.now().mono;
    let result = store.read(&mut |rows| answer = Some(read(rows)));
    let took = clock.now().mono.since(started);
    if took > limits::READ_TRANSACTION_MAX {
        tracing::warn!(?took, "a long read: freed pages could not be used again meanwhile");
    }
    match (result, answer) {
        (Ok(()), Some(answer)) => Event::Input(answer),
        // Send the client to another host. If this process exited, its siblings would hit the same row and exit too.
        (Err(StoreError::Damaged(row)), Some(Input::Evaluated { client, number, epoch, .. })) => {
            Event::Input(Input::Evaluated { client, number, epoch, result: Err(Refusal::new(ErrorCode::Behind, row)) })
        }
        (Err(StoreError::Damaged(row)), Some(Input::StreamsRead { read, epoch, .. })) => {
            Event::Input(Input::StreamsRead { read, epoch, result: Err(Refusal::new(ErrorCode::Behind, row)) })
        }
        // The client's request meets the same row, and is redirected.
        (Err(StoreError::Damaged(_)), Some(identified @ Input::ClientIdentified { .. })) => Event::Input(identified),
        // Another relay of this host would meet the same damaged row.
        (Err(StoreError::Damaged(_)), Some(Input::LogRead { read, .. } | Input::SnapshotRead { read, .. })) => {
            Event::Input(Input::ReadFailed { read })
        }
        (Err(StoreError::Damaged(_)), Some(Input::DigestsRead { .. } | Input::DigestsCompared { .. })) => {
            Event::Input(Input::Damaged)
        }
        // A repair must send only rows with valid checksums.
        (Err(StoreError::Damaged(_)), Some(Input::RepairRead { asker, id, .. })) => {
            Event::Input(Input::RepairRead { asker, id, finding: Finding::Unavailable })
        }
        (Err(StoreError::Damaged(row)), _) => Event::Damaged(row),
        (Ok(()), None) => Event::Failed("the store has read nothing".to_owned()),
        (Err(error), _) => Event::Failed(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::MemoryStore;
    use gaggle_base::id::{ClientId, Epoch, VersionVector};
    use gaggle_base::time::Wall;
    use gaggle_engine::mesh::io::ReadId;
    use gaggle_engine::replica::meta::{StoreState, WriterMark};
    use gaggle_engine::service::{Committed, Write, WriteId};
    use gaggle_protocol::model::requests::response::QueryResponse;

    /// A store in which every read meets a damaged row.
    struct Damaged(MemoryStore);

    impl Store for Damaged {
        fn take_epoch(&self, writer: &WriterMark) -> Result<StoreState, StoreError> {
            self.0.take_epoch(writer)
        }

        fn commit(&self, epoch: Epoch, wall: Wall, writes: Vec<(WriteId, Write)>) -> Result<Committed, StoreError> {
            self.0.commit(epoch, wall, writes)
        }

        fn read(&self, reader: &mut dyn FnMut(&dyn Rows)) -> Result<(), StoreError> {
            self.0.read(reader)?;
            Err(StoreError::Damaged("a row".to_owned()))
        }

        fn clear_dead_readers(&self) {}
    }

    #[test]
    fn a_query_that_hits_a_damaged_row_is_redirected_to_another_host() {
        let store = Damaged(MemoryStore::new());
        let clock = Clock::start();
        let done = |result| Input::Evaluated { client: ClientId(1), number: 2, epoch: Epoch(3), result };
        let wrong = QueryResponse::Posts { posts: vec![], more: false, cursor: VersionVector::new(), accounts: None };
        let event = perform(&store, clock, &|_| done(Ok(wrong.clone())));
        let refused = done(Err(Refusal::new(ErrorCode::Behind, "a row")));
        assert!(matches!(&event, Event::Input(input) if *input == refused), "{event:?}");
        let read = |result| Input::StreamsRead { read: ReadId(4), epoch: Epoch(3), result };
        let event = perform(&store, clock, &|_| read(Ok((vec![], VersionVector::new()))));
        let refused = read(Err(Refusal::new(ErrorCode::Behind, "a row")));
        assert!(matches!(&event, Event::Input(input) if *input == refused), "{event:?}");
        let event = perform(&store, clock, &|_| Input::DigestsRead { read: ReadId(5), digests: vec![] });
        assert!(matches!(event, Event::Input(Input::Damaged)), "{event:?}");
        let fetched = |finding| Input::RepairRead { asker: "W1".parse().unwrap(), id: 6, finding };
        let event = perform(&store, clock, &|_| fetched(Finding::Rows(vec![0], None)));
        assert!(matches!(&event, Event::Input(input) if *input == fetched(Finding::Unavailable)), "{event:?}");
        let event = perform(&store, clock, &|_| Input::Terminate);
        assert!(matches!(event, Event::Damaged(_)), "what the process itself needs: {event:?}");
    }
}
