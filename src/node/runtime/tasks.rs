//! Starts the tasks of a process.
//!
//! [`super::process`] runs them on this machine, with a pid file, signals and a writer thread. [`super::embedded`] runs
//! them inside another program, whose clock may be a simulated one.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::driver::{Driver, DriverChannels};
use super::event::Event;
use super::network::clients::memory;
use super::network::inbound;
use super::network::links::Links;
use super::network::shared::Shared;
use super::reads::reader::ReaderThreads;
use super::siblings::SiblingWatcher;
use super::system::clock::{Clock, sleep_until_beat};
use super::system::pids;
use super::writer::{self, RunIn, WriterClock};
use crate::files::FileServer;
use crate::store::{LmdbStore, Store, disk_bytes};
use gaggle_base::id::ProcessId;
use gaggle_base::limits;
use gaggle_base::topology::HostSpec;
use gaggle_client::MemoryConnection;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::mesh::node::{Node, NodeConfig};
use gaggle_engine::replica::meta;
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::wire::heartbeat::{Duty, Life};
use gaggle_engine::wire::peer::{PeerHello, PeerMessage};
use gaggle_net::tasks::{Tracker, spawn_blocking};
use gaggle_net::{Keyring, NodeEndpoint};

/// What the tasks need.
pub(super) struct Setup {
    pub(super) config: NodeConfig,
    pub(super) endpoint: NodeEndpoint,
    pub(super) store: Arc<dyn Store>,
    pub(super) keyring: Keyring,
    pub(super) clock: Clock,
    pub(super) writer: RunIn,
    pub(super) files: Option<FileServer>,
    /// The connections of clients in this process.
    pub(super) memory: Option<mpsc::Receiver<MemoryConnection>>,
}

/// The running tasks, and the driver, which the caller runs.
pub(super) struct Tasks {
    pub(super) driver: Driver,
    /// The driver's first inputs.
    pub(super) first: Vec<Input>,
    /// To the driver.
    pub(super) events: mpsc::Sender<Event>,
    pub(super) tracker: Tracker,
    pub(super) cancel: CancellationToken,
}

/// Starts the tasks of a process. `siblings` are the other processes of its host, whose pid files are below `data`.
pub(super) fn start(
    setup: Setup,
    host: &HostSpec,
    data: &Path,
    siblings: impl Iterator<Item = ProcessId>,
) -> std::io::Result<Tasks> {
    let Setup { config, endpoint, store, keyring, clock, writer, files, memory } = setup;
    endpoint.expect_peers(
        config.topology.processes().filter(|process| process.id != config.me).map(|process| process.addr),
    );
    let (events, inbox) = mpsc::channel(limits::INPUTS_WAITING_MAX);
    let (client_events, client_inbox) = mpsc::channel(limits::INPUTS_WAITING_MAX);
    let tracker = Tracker::new();
    let cancel = CancellationToken::new();
    let shared = Arc::new(Shared {
        endpoint,
        topology: config.topology.clone(),
        me: config.me,
        host: host.id,
        hello: hello(&config),
        events: events.clone(),
        client_events: client_events.clone(),
        tasks: tracker.clone(),
        cancel: cancel.clone(),
        keyring: watch::Sender::new(keyring),
        numbers: AtomicU64::new(1),
        files: files.clone(),
    });
    files.map(|files| tracker.spawn(cancel.clone().run_until_cancelled_owned(files.maintain())));
    let mark = WriterMark { process: config.me, pid: config.pid, version: config.versions.newest };
    let writer_clock = WriterClock::new(clock);
    let write_commands =
        writer::start(Arc::clone(&store), mark, writer_clock.clone(), events.clone(), writer, &tracker)?;
    let readers = ReaderThreads::start(&store, clock, &client_events, writer, &tracker);
    let mut watcher = SiblingWatcher::new(data, host.id, siblings);
    let mut first = watcher.look();
    first.extend(stored_claim(&*store, &first));
    if writer == RunIn::Thread {
        let folder = data.join(host.id.to_string());
        let pid_file = pids::pid_path(data, host.id, config.me);
        let files = Files { store: Arc::clone(&store), folder, pid_file };
        tracker.spawn(files.watch(cancel.clone(), events.clone()));
    }
    let channels = DriverChannels {
        store,
        events: inbox,
        client_events: client_inbox,
        readers,
        writer: write_commands,
        writer_clock,
        watcher: watcher.commands(),
        links: Links::new(Arc::clone(&shared)),
        tasks: tracker.clone(),
    };
    tracker.spawn(watcher.run(tracker.clone(), cancel.clone(), events.clone()));
    tracker.spawn(Arc::clone(&shared).watch_keys());
    if let Some(connections) = memory {
        tracker.spawn(cancel.clone().run_until_cancelled_owned(memory::accept_all(Arc::clone(&shared), connections)));
    }
    tracker.spawn(inbound::accept_all(shared));
    let driver = Driver::new(Node::new(config, clock.now()), clock, channels);
    Ok(Tasks { driver, first, events, tracker, cancel })
}

/// The claim of the sibling that took the store's newest epoch, if `siblings` reports it as running under the same pid.
///
/// A busy primary may need longer than `ELECTION_WAIT` to connect to a new process, which would then fence it. With
/// this claim, the new process follows it until it dies, stays silent or sends heartbeats without the duty.
fn stored_claim(store: &dyn Store, siblings: &[Input]) -> Option<Input> {
    let mut newest = None;
    store.read(&mut |rows| newest = meta::writer(rows).map(|mark| (mark, meta::epoch(rows)))).ok()?;
    let (mark, epoch) = newest?;
    let is_running = siblings.contains(&Input::Sibling { process: mark.process, life: Life::Up, pid: mark.pid });
    let message = PeerMessage::Coordinator { duty: Duty::Serve, epoch };
    is_running.then_some(Input::Peer { from: mark.process, message })
}

/// What a process has on the disk.
#[derive(Clone)]
struct Files {
    store: Arc<dyn Store>,
    folder: PathBuf,
    pid_file: PathBuf,
}

impl Files {
    /// Checks the files periodically. Each check runs on another thread, so that a hung disk cannot block other tasks.
    async fn watch(self, cancel: CancellationToken, events: mpsc::Sender<Event>) {
        loop {
            let files = self.clone();
            for event in spawn_blocking(move || files.look()).await.into_iter().flatten() {
                if events.send(event).await.is_err() {
                    return;
                }
            }
            if cancel.run_until_cancelled(sleep_until_beat(limits::DISK_LOOK_INTERVAL)).await.is_none() {
                return;
            }
        }
    }

    /// Checks that the store and the pid file still exist, and reports the free space and any recorded damage.
    fn look(&self) -> Vec<Event> {
        // A process that only reads would not notice a replaced store, and a relay would keep sending the old log.
        if let Err(error) = self.store.check() {
            return vec![Event::Failed(error.to_string())];
        }
        if let Err(error) = pids::write_again_if_gone(&self.pid_file) {
            tracing::debug!(%error, "cannot rewrite the pid file");
        }
        let space = disk_bytes(&self.folder).ok().map(|(free, size)| Input::DiskSpace { free, size });
        space
            .into_iter()
            .chain(LmdbStore::is_damaged(&self.folder).then_some(Input::Damaged))
            .map(Event::Input)
            .collect()
    }
}

fn hello(config: &NodeConfig) -> PeerHello {
    PeerHello { versions: config.versions, cluster: config.topology.cluster.clone(), boot_id: config.boot_id }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{MemoryStore, SUBFOLDER, StoreIdentity};
    use gaggle_base::id::Epoch;
    use gaggle_engine::mesh::io::{Output, Outputs};
    use gaggle_engine::mesh::testing::{at, id, one_of_two};

    #[test]
    fn a_new_process_does_not_fence_a_primary_that_is_slow_to_connect() {
        let store = MemoryStore::new();
        store.take_epoch(&WriterMark { process: id("W2"), pid: 7, version: 1 }).unwrap();
        let takes_epoch = |life: Life, pid: u32, within_ms: u64| {
            let mut node = one_of_two("W1");
            let mut out = Outputs::new();
            let mut first = vec![Input::Sibling { process: id("W2"), life, pid }];
            first.extend(stored_claim(&store, &first));
            for input in first {
                node.handle_input(at(0), input, &mut out);
            }
            for ms in (0..=within_ms).step_by(100) {
                node.handle_timeout(at(ms), &mut out);
            }
            out.contains(&Output::TakeEpoch)
        };
        assert!(!takes_epoch(Life::Up, 7, 1_000), "the primary is only slow");
        assert!(takes_epoch(Life::Up, 7, 2_000), "the primary stays silent");
        assert!(takes_epoch(Life::Up, 8, 400), "the primary has restarted");
        assert!(takes_epoch(Life::Stopped, 7, 400), "the primary is stopped");
    }

    #[test]
    fn a_process_that_starts_first_leaves_the_duty_to_a_higher_rank() {
        let takes_epoch_at = |name: &str, inputs: &[(u64, Input)]| {
            let mut node = one_of_two(name);
            let mut out = Outputs::new();
            (0..20_000).step_by(100).find(|ms| {
                for (_, input) in inputs.iter().filter(|(due, _)| due == ms) {
                    node.handle_input(at(*ms), input.clone(), &mut out);
                }
                node.handle_timeout(at(*ms), &mut out);
                out.contains(&Output::TakeEpoch)
            })
        };
        assert_eq!(takes_epoch_at("W1", &[(0, Input::JointStart)]), Some(0));
        assert_eq!(takes_epoch_at("W2", &[]), Some(300));
        assert_eq!(takes_epoch_at("W2", &[(0, Input::JointStart)]), Some(10_000), "W1 hangs");
        let sibling = |life| Input::Sibling { process: id("W1"), life, pid: 7 };
        let claim =
            Input::Peer { from: id("W1"), message: PeerMessage::Coordinator { duty: Duty::Serve, epoch: Epoch(1) } };
        let inputs = [(0, Input::JointStart), (0, sibling(Life::Up)), (100, claim), (3_000, sibling(Life::Stopped))];
        assert_eq!(takes_epoch_at("W2", &inputs[..3]), Some(10_000), "W1 serves, and is silent");
        assert_eq!(takes_epoch_at("W2", &inputs), Some(3_000));
        assert_eq!(takes_epoch_at("W2", &[(0, Input::JointStart), (1_000, Input::JointStartFailed)]), Some(1_300));
    }

    #[test]
    fn a_process_fails_when_its_store_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let identity = StoreIdentity { cluster: "test".to_owned(), host: "one".parse().unwrap() };
        let store = Arc::new(LmdbStore::open(folder.path(), &identity).unwrap());
        let files = Files { store, folder: folder.path().to_owned(), pid_file: folder.path().join("run/W1") };
        assert!(matches!(&files.look()[..], [Event::Input(Input::DiskSpace { .. })]));
        std::fs::remove_dir_all(folder.path().join(SUBFOLDER)).unwrap();
        assert!(matches!(&files.look()[..], [Event::Failed(reason)] if reason.contains("replaced")));
    }
}
