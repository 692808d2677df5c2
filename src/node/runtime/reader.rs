//! Reads for people, on threads of their own: whatever somebody asks for, heartbeats and posts go on.
//!
//! What may take a tenth of a second has a thread to itself, so that it delays no timeline. One at a time is enough: the machine has
//! other work.

use std::sync::Arc;

use tokio::sync::mpsc;
use tokio_util::task::TaskTracker;

use super::clock::Clock;
use super::event::Event;
use super::writer::RunIn;
use crate::store::{Store, StoreError};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::limits;
use gaggle_engine::core::io::{Input, Length};
use gaggle_engine::replica::repair::Finding;
use gaggle_engine::service::rows::Rows;

/// A read in one short transaction. Its result is an input of the node.
pub(super) type Read = Box<dyn Fn(&dyn Rows) -> Input + Send>;

/// The way to both threads.
#[derive(Debug, Clone)]
pub(super) struct ReaderThreads {
    short: mpsc::Sender<Read>,
    long: mpsc::Sender<Read>,
}

impl ReaderThreads {
    /// Starts them. They end when nobody asks or receives events any more.
    pub(super) fn start(
        store: &Arc<dyn Store>,
        clock: Clock,
        events: &mpsc::Sender<Event>,
        run_in: RunIn,
        tasks: &TaskTracker,
    ) -> std::io::Result<Self> {
        let start = || {
            let (sender, reads) = mpsc::channel(limits::READS_WAITING_MAX);
            let reader = Reader { store: Arc::clone(store), clock, reads, events: events.clone() };
            match run_in {
                RunIn::Thread => {
                    std::thread::Builder::new().name("reader".into()).spawn(move || reader.run())?;
                }
                RunIn::Task => drop(tasks.spawn(reader.run_in_task())),
            }
            Ok::<_, std::io::Error>(sender)
        };
        Ok(Self { short: start()?, long: start()? })
    }

    /// Hands a read over. Gives it back if too many wait.
    pub(super) fn read(&self, length: Length, read: Read) -> Result<(), Read> {
        let reads = if length == Length::Long { &self.long } else { &self.short };
        reads.try_send(read).map_err(mpsc::error::TrySendError::into_inner)
    }
}

struct Reader {
    store: Arc<dyn Store>,
    clock: Clock,
    reads: mpsc::Receiver<Read>,
    events: mpsc::Sender<Event>,
}

impl Reader {
    fn run(mut self) {
        while let Some(read) = self.reads.blocking_recv() {
            if self.events.blocking_send(perform(&*self.store, self.clock, &read)).is_err() {
                return;
            }
        }
    }

    async fn run_in_task(mut self) {
        while let Some(read) = self.reads.recv().await {
            if self.events.send(perform(&*self.store, self.clock, &read)).await.is_err() {
                return;
            }
        }
    }
}

/// Reads in one transaction.
pub(super) fn perform(store: &dyn Store, clock: Clock, read: &dyn Fn(&dyn Rows) -> Input) -> Event {
    let mut answer = None;
    let started = clock.now().mono;
    let result = store.read(&mut |rows| answer = Some(read(rows)));
    let took = clock.now().mono.since(started);
    if took > limits::READ_TRANSACTION_MAX {
        tracing::warn!(?took, "a long read: freed pages could not be used again meanwhile");
    }
    match (result, answer) {
        (Ok(()), Some(answer)) => Event::Input(answer),
        // Another host can answer. If this process ended, its siblings would be asked next, and end as well.
        (Err(StoreError::Damaged(row)), Some(Input::QueryDone { client, number, epoch, .. })) => {
            Event::Input(Input::QueryDone { client, number, epoch, result: Err(Refusal::new(ErrorCode::Behind, row)) })
        }
        (Err(StoreError::Damaged(row)), Some(Input::FeedsRead { read, epoch, .. })) => {
            Event::Input(Input::FeedsRead { read, epoch, result: Err(Refusal::new(ErrorCode::Behind, row)) })
        }
        (Err(StoreError::Damaged(row)), Some(Input::Evaluated { client, number, epoch, .. })) => {
            Event::Input(Input::Evaluated { client, number, epoch, result: Err(Refusal::new(ErrorCode::Behind, row)) })
        }
        (Err(StoreError::Damaged(row)), Some(Input::StreamsRead { read, epoch, .. })) => {
            Event::Input(Input::StreamsRead { read, epoch, result: Err(Refusal::new(ErrorCode::Behind, row)) })
        }
        // Another relay of this host would meet the same damaged row.
        (Err(StoreError::Damaged(_)), Some(Input::LogRead { read, .. } | Input::SnapshotRead { read, .. })) => {
            Event::Input(Input::ReadFailed { read })
        }
        (Err(StoreError::Damaged(_)), Some(Input::DigestsRead { .. } | Input::DigestsCompared { .. })) => {
            Event::Input(Input::Damaged)
        }
        // Only rows with valid checksums travel.
        (Err(StoreError::Damaged(_)), Some(Input::RepairRead { asker, id, .. })) => {
            Event::Input(Input::RepairRead { asker, id, finding: Finding::Unavailable })
        }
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
    use gaggle_engine::core::io::ReadId;
    use gaggle_engine::service::commit::{Committed, StoreState, Write, WriteId, WriterMark};
    use gaggle_engine::service::query::Answer;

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
    fn who_asks_for_a_damaged_row_is_sent_to_another_host() {
        let (store, clock) = (Damaged(MemoryStore::new()), Clock::start());
        let done = |result| Input::QueryDone { client: ClientId(1), number: 2, epoch: Epoch(3), result };
        let wrong = Answer::Posts { posts: vec![], more: false, cursor: VersionVector::new() };
        let event = perform(&store, clock, &|_| done(Ok(wrong.clone())));
        let refused = done(Err(Refusal::new(ErrorCode::Behind, "a row")));
        assert!(matches!(&event, Event::Input(input) if *input == refused), "{event:?}");
        let read = |result| Input::FeedsRead { read: ReadId(4), epoch: Epoch(3), result };
        let event = perform(&store, clock, &|_| read(Ok((vec![], VersionVector::new()))));
        let refused = read(Err(Refusal::new(ErrorCode::Behind, "a row")));
        assert!(matches!(&event, Event::Input(input) if *input == refused), "{event:?}");
        let event = perform(&store, clock, &|_| Input::DigestsRead { read: ReadId(5), digests: vec![] });
        assert!(matches!(event, Event::Input(Input::Damaged)), "{event:?}");
        let fetched = |finding| Input::RepairRead { asker: "W1".parse().unwrap(), id: 6, finding };
        let event = perform(&store, clock, &|_| fetched(Finding::Rows(vec![0], None)));
        assert!(matches!(&event, Event::Input(input) if *input == fetched(Finding::Unavailable)), "{event:?}");
        let event = perform(&store, clock, &|_| Input::Terminate);
        assert!(matches!(event, Event::Failed(_)), "what the process itself needs: {event:?}");
    }
}
