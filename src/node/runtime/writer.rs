//! The writer thread, which performs all of the node's writes to the store.
//!
//! It is a separate thread because it may wait indefinitely for the store's write lock, which the driver must not.
//! Consecutive queued writes of the same epoch share one transaction and one sync (group commit). Commands are
//! performed in order, so a write that precedes `TakeEpoch` also gets its result first.

use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::mpsc;

use super::commit_size::{CommitSize, Received};
use super::event::Event;
use super::system::clock::Clock;
use crate::store::{Store, StoreError};
use gaggle_base::id::Epoch;
use gaggle_base::limits;
use gaggle_base::time::{ClockBounds, Wall};
use gaggle_engine::mesh::io::{CommitError, Input};
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::service::{Write, WriteId};
use gaggle_net::tasks::Tracker;

/// A command from the driver to the writer.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "nearly every command is the large one")]
pub(super) enum WriteCommand {
    /// Take the next epoch, which fences all earlier writers. The result is `Input::EpochTaken`.
    TakeEpoch,
    /// Commit a write under this epoch. The result is `Input::Persisted`.
    Persist(WriteId, Epoch, Write),
}

/// The clock by which commits are dated.
#[derive(Debug, Clone)]
pub(super) struct WriterClock {
    clock: Clock,
    bounds: Arc<Mutex<ClockBounds>>,
}

impl WriterClock {
    pub(super) fn new(clock: Clock) -> Self {
        Self { clock, bounds: Arc::default() }
    }

    /// Sets the bounds on the wall time of later commits, as `Output::BoundClock` requests.
    pub(super) fn set_bounds(&self, bounds: ClockBounds) {
        *self.bounds.lock().unwrap_or_else(PoisonError::into_inner) = bounds;
    }

    pub(super) fn wall(&self) -> Wall {
        self.bounds.lock().unwrap_or_else(PoisonError::into_inner).wall(self.clock.now())
    }
}

/// The capacity of the command queue: all the users' writes and replicated batches that the core allows, plus a margin.
/// A command beyond it is rejected as if the disk were full.
const COMMANDS_WAITING_MAX: usize =
    limits::WRITES_WAITING_MAX + limits::BATCH_PARTS_WAITING_MAX * (limits::HOSTS_MAX - 1) + 1_024;

/// Where the writer runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RunIn {
    /// In a thread of its own.
    Thread,
    /// In an async task. This is for simulated time, which cannot account for threads. The store must never block.
    Task,
}

/// Starts the writer. It ends when its command channel or its event channel closes.
pub(super) fn start(
    store: Arc<dyn Store>,
    mark: WriterMark,
    clock: WriterClock,
    events: mpsc::Sender<Event>,
    run_in: RunIn,
    tasks: &Tracker,
) -> std::io::Result<mpsc::Sender<WriteCommand>> {
    let (sender, commands) = mpsc::channel(COMMANDS_WAITING_MAX);
    let writer = Writer { store, mark, clock, commands, next: None, size: CommitSize::new() };
    match run_in {
        RunIn::Thread => {
            // The thread is never joined, because it may be waiting for a lock that is never released.
            std::thread::Builder::new().name("writer".into()).spawn(move || writer.run(&events))?;
        }
        RunIn::Task => drop(tasks.spawn(writer.run_in_task(events))),
    }
    Ok(sender)
}

struct Writer {
    store: Arc<dyn Store>,
    mark: WriterMark,
    clock: WriterClock,
    commands: mpsc::Receiver<WriteCommand>,
    /// The next command, if it did not fit in the last commit.
    next: Option<WriteCommand>,
    size: CommitSize,
}

impl Writer {
    fn run(mut self, events: &mpsc::Sender<Event>) {
        while let Some(command) = self.next.take().or_else(|| self.commands.blocking_recv()) {
            if events.blocking_send(self.perform(command)).is_err() {
                return;
            }
        }
    }

    async fn run_in_task(mut self, events: mpsc::Sender<Event>) {
        loop {
            let command = match self.next.take() {
                Some(command) => Some(command),
                None => self.commands.recv().await,
            };
            let Some(command) = command else { return };
            if events.send(self.perform(command)).await.is_err() {
                return;
            }
        }
    }

    fn perform(&mut self, command: WriteCommand) -> Event {
        Event::Input(match command {
            WriteCommand::TakeEpoch => Input::EpochTaken(self.store.take_epoch(&self.mark).map_err(commit_error)),
            WriteCommand::Persist(id, epoch, write) => self.commit(epoch, (id, write)),
        })
    }

    /// Commits this write, and those that wait behind it under the same epoch.
    fn commit(&mut self, epoch: Epoch, first: (WriteId, Write)) -> Input {
        let mut received = Received::default().with(&first.1);
        let mut batch = vec![first];
        while batch.len() < limits::COMMIT_WRITES_MAX {
            match self.commands.try_recv() {
                Ok(WriteCommand::Persist(id, same, write))
                    if same == epoch && self.size.allows(received, received.with(&write)) =>
                {
                    received = received.with(&write);
                    batch.push((id, write));
                }
                Ok(other @ (WriteCommand::Persist(..) | WriteCommand::TakeEpoch)) => {
                    self.next = Some(other);
                    break;
                }
                Err(_) => break,
            }
        }
        let writes = batch.iter().map(|(id, _)| *id).collect();
        let begun = self.clock.clock.now().mono;
        let result = self.store.commit(epoch, self.clock.wall(), batch).map_err(commit_error);
        if result.as_ref().is_ok_and(|committed| !committed.store_state.disk.sync.is_zero()) {
            self.size.on_committed(received, self.clock.clock.now().mono.since(begun));
        }
        Input::Persisted { writes, result }
    }
}

/// Converts the store's error for the core.
fn commit_error(error: StoreError) -> CommitError {
    match error {
        StoreError::Fenced(fenced) => CommitError::Fenced(fenced),
        // Damage fails only the write. If it ended the process, each successor would hit the same row and end too.
        StoreError::Full(reason) | StoreError::Damaged(reason) => {
            tracing::warn!(reason, "write failed: nothing was stored");
            CommitError::Full
        }
        StoreError::Failed(reason) => CommitError::Failed(reason),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Condvar;
    use std::time::Duration;

    use super::*;
    use gaggle_base::id::VersionVector;
    use gaggle_engine::mesh::testing::{committed, store_state};
    use gaggle_engine::replica::commit::Fenced;
    use gaggle_engine::replica::meta::StoreState;
    use gaggle_engine::replica::rows::Rows;
    use gaggle_engine::service::{Committed, WriteOutcome};

    #[test]
    fn a_damaged_row_ends_no_process() {
        let damaged = commit_error(StoreError::Damaged("a row".to_owned()));
        assert!(matches!(damaged, CommitError::Full), "{damaged:?}");
    }

    /// A store that blocks until `open`, and remembers its batches.
    #[derive(Debug, Default)]
    struct Gate {
        open: Mutex<bool>,
        opened: Condvar,
        batches: Mutex<Vec<(Epoch, usize)>>,
    }

    impl Gate {
        fn wait(&self) {
            let mut open = self.open.lock().unwrap();
            while !*open {
                open = self.opened.wait(open).unwrap();
            }
        }

        fn open(&self) {
            *self.open.lock().unwrap() = true;
            self.opened.notify_all();
        }
    }

    impl Store for Gate {
        fn take_epoch(&self, _writer: &WriterMark) -> Result<StoreState, StoreError> {
            self.wait();
            Ok(store_state(2, None))
        }

        fn commit(&self, epoch: Epoch, _: Wall, writes: Vec<(WriteId, Write)>) -> Result<Committed, StoreError> {
            self.wait();
            self.batches.lock().unwrap().push((epoch, writes.len()));
            if epoch == Epoch(9) {
                return Err(Fenced { newest: Epoch(10) }.into());
            }
            let outcomes = writes.into_iter().map(|(id, _)| (id, WriteOutcome::Done)).collect();
            Ok(committed(outcomes, store_state(epoch.0, None)))
        }

        fn read(&self, _reader: &mut dyn FnMut(&dyn Rows)) -> Result<(), StoreError> {
            Ok(())
        }

        fn clear_dead_readers(&self) {}
    }

    #[tokio::test]
    async fn writes_of_one_epoch_share_a_commit_and_answers_keep_their_order() {
        let gate = Arc::new(Gate::default());
        let (events, mut inbox) = mpsc::channel(8);
        let mark = WriterMark { process: "W5".parse().unwrap(), pid: 1, version: 1 };
        let tasks = Tracker::new();
        let commands =
            start(Arc::<Gate>::clone(&gate), mark, WriterClock::new(Clock::start()), events, RunIn::Thread, &tasks)
                .unwrap();
        let persist =
            |id, epoch| WriteCommand::Persist(WriteId(id), Epoch(epoch), Write::Truncate(VersionVector::new()));
        // The first command blocks the thread while the others queue up.
        for command in [WriteCommand::TakeEpoch, persist(1, 2), persist(2, 2), persist(3, 9), persist(4, 2)] {
            commands.try_send(command).unwrap();
        }
        gate.open();
        let mut answers = Vec::new();
        while answers.len() < 4 {
            let event = tokio::time::timeout(Duration::from_secs(5), inbox.recv()).await.unwrap().unwrap();
            if let Event::Input(Input::Persisted { writes, result }) = event {
                answers.push((writes, result.is_ok()));
            } else if let Event::Input(Input::EpochTaken(taken)) = event {
                answers.push((vec![], taken.is_ok()));
            } else {
                panic!("{event:?}");
            }
        }
        let expected =
            [(vec![], true), (vec![WriteId(1), WriteId(2)], true), (vec![WriteId(3)], false), (vec![WriteId(4)], true)];
        assert_eq!(answers, expected);
        assert_eq!(*gate.batches.lock().unwrap(), [(Epoch(2), 2), (Epoch(9), 1), (Epoch(2), 1)]);
        drop(commands);
        // The thread ends, and with it the last sender of events.
        let end = tokio::time::timeout(Duration::from_secs(5), inbox.recv()).await.unwrap();
        assert!(end.is_none(), "{end:?}");
    }

    #[tokio::test]
    async fn a_commit_has_no_more_writes_than_the_limit() {
        let gate = Arc::new(Gate::default());
        let (events, mut inbox) = mpsc::channel(8);
        let mark = WriterMark { process: "W5".parse().unwrap(), pid: 1, version: 1 };
        let tasks = Tracker::new();
        let commands =
            start(Arc::<Gate>::clone(&gate), mark, WriterClock::new(Clock::start()), events, RunIn::Thread, &tasks)
                .unwrap();
        commands.try_send(WriteCommand::TakeEpoch).unwrap();
        for id in 0..=limits::COMMIT_WRITES_MAX as u64 {
            commands
                .try_send(WriteCommand::Persist(WriteId(id), Epoch(2), Write::Truncate(VersionVector::new())))
                .unwrap();
        }
        gate.open();
        for _ in 0..3 {
            assert!(tokio::time::timeout(Duration::from_secs(5), inbox.recv()).await.unwrap().is_some());
        }
        assert_eq!(*gate.batches.lock().unwrap(), [(Epoch(2), limits::COMMIT_WRITES_MAX), (Epoch(2), 1)]);
        drop(commands);
    }
}
