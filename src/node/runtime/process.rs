//! Runs one process of the topology on this machine, from its start to its shutdown.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use rustix::process::{Signal, getppid, set_parent_process_death_signal};
use sd_notify::NotifyState;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::event::Event;
use super::outcome::Outcome;
use super::place::{HostPlace, check_no_host_is_renamed};
use super::repair::cloning::{self, Cloner};
use super::repair::host::Repair;
use super::repair::refill::Refiller;
use super::repair::upkeep::Checks;
use super::repair::watchdog;
use super::restart::{self, Restart, Successor};
use super::settings::SettingsSync;
use super::supervise::{ChildMessage, PARENT, joint_start};
use super::system::clock::Clock;
use super::system::exec::{own_command, replace_with};
use super::system::pids::{self, PidFile, ProcessHandle};
use super::tasks::{self, Tasks};
use super::upgrade;
use super::writer::RunIn;
use super::{monitoring, notes};
use crate::demo::DemoFolder;
use crate::files::suspicion::Sign;
use crate::files::{FileServer, Files};
use crate::settings::live;
use crate::settings::report::compare_gateways;
use crate::store::{LmdbStore, Store};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::topology::shared::Layers;
use gaggle_base::topology::{HostSpec, ProcessSpec, Settings, Topology};
use gaggle_engine::mesh::damage::Upkeep;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::mesh::node::{NodeConfig, too_old};
use gaggle_engine::replica::meta::StoreState;
use gaggle_engine::service;
use gaggle_engine::wire::health::UNFILLED;
use gaggle_engine::wire::{VERSION, VERSION_OLDEST, Versions};
use gaggle_net::tasks::Tracker;
use gaggle_net::{
    CloseCode, Identity, IdentityError, Keyring, LocalStatus, NodeEndpoint, bind, certs, random_bytes, severable,
};

/// How long queued messages have to leave at a clean shutdown.
const FLUSH_WAIT: Duration = Duration::from_millis(60);
/// How long tasks, and then the other ends of connections, have to notice the shutdown.
const SHUTDOWN_WAIT: Duration = Duration::from_millis(300);
/// How long the writer thread has to close the store, before this process starts again in its place.
const CLOSE_WAIT: Duration = Duration::from_secs(2);

/// Environment variable: the newest wire version that the process may speak.
const WIRE: &str = "GAGGLE_WIRE";

/// Which process to run.
#[derive(Debug, Clone)]
pub struct NodeOptions {
    /// The cluster.
    pub topology: Topology,
    /// The folder of the topology file, to which `data` and `certs` are relative.
    pub base: PathBuf,
    /// The process.
    pub id: ProcessId,
}

impl NodeOptions {
    fn repair(&self, settings: &Settings, program: &Path) -> Result<Repair, RunError> {
        let files =
            Files::new(&self.topology, &self.base, self.id, settings).ok_or(RunError::UnknownProcess(self.id))?;
        Repair::new(self.id, self.place()?, files, program.to_owned()).map_err(start_error)
    }

    fn place(&self) -> Result<HostPlace, RunError> {
        let process = self.topology.process(self.id).ok_or(RunError::UnknownProcess(self.id))?;
        Ok(HostPlace { topology: self.topology.clone(), base: self.base.clone(), host: process.host })
    }
}

/// Why a process did not start, or ended.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The topology has no such process.
    #[error("the topology has no process {0}: pass the id of one of its processes")]
    UnknownProcess(ProcessId),
    /// A process with this id is already running.
    #[error("{id} is already running as pid {pid}: stop it first")]
    Running {
        /// The process.
        id: ProcessId,
        /// Its pid.
        pid: u32,
    },
    /// Its key, or the public key of another process, cannot be used.
    #[error("{0}")]
    Identity(String),
    /// A port, a folder or the operating system prevented the start.
    #[error("{0}")]
    Start(String),
    /// It failed while it was running.
    #[error("{0}")]
    Failed(String),
}

/// Runs a process of the topology until it shuts down (SIGTERM) or fails. Blocks, and logs to standard error.
///
/// Starts again by itself when the topology file, `file`, has changed.
///
/// Call it once, from the main thread: if that ends, the kernel kills the process with its supervisor.
pub fn run_node(options: NodeOptions, file: PathBuf) -> Result<(), RunError> {
    // The caller may have built the topology without this file.
    let settings = gaggle_base::topology::load(&file).map(|(_, settings)| settings).unwrap_or_default();
    run_node_with(options, settings, file)
}

/// Like [`run_node`], with the settings that were parsed together with the topology.
pub fn run_node_with(options: NodeOptions, settings: Settings, file: PathBuf) -> Result<(), RunError> {
    // Resolve the executable's path now, because an upgrade may replace the file later.
    let program = std::env::current_exe().map_err(start_error)?;
    follow_parent()?;
    if let Err(error) = super::system::lifeline::hold() {
        tracing::warn!(%error, "cannot create a lifeline: a failover from this process will take a little longer");
    }
    let process = LocalProcess::find(&options)?;
    gaggle_net::nat::add_host(&options.topology, &settings, process.host.id);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(start_error)?;
    let result = runtime.block_on(run(&options, settings, file, program.clone(), &process));
    // Do not wait for threads: one may wait for a lock that is never released.
    runtime.shutdown_background();
    match result? {
        Some(Successor::Itself(turn)) => Err(start_error(restart::become_successor(&program, turn))),
        Some(Successor::AfterDamage) => Err(start_error(replace_with(&mut own_command(&program)))),
        Some(Successor::None) => {
            tracing::warn!(id = %options.id, "this process was removed from the topology");
            tell_removed(options.id);
            Ok(())
        }
        None => Ok(()),
    }
}

/// Notifies `gaggle up`, if it started this process, that the process was removed from the topology.
pub fn tell_removed(id: ProcessId) {
    ChildMessage::Removed { removed: id }.send();
}

/// A process started by `gaggle up` ends with it, even if that is killed.
fn follow_parent() -> Result<(), RunError> {
    let Some(parent) = std::env::var(PARENT).ok() else {
        return Ok(());
    };
    set_parent_process_death_signal(Some(Signal::KILL)).map_err(start_error)?;
    // If it died before the line above, no signal comes.
    let alive = getppid().is_some_and(|pid| pid.as_raw_nonzero().get().to_string() == parent);
    if alive { Ok(()) } else { Err(RunError::Start("the supervisor has exited".to_owned())) }
}

pub(super) fn start_error(error: impl std::fmt::Display) -> RunError {
    RunError::Start(error.to_string())
}

fn identity_error(error: impl std::fmt::Display) -> RunError {
    RunError::Identity(error.to_string())
}

/// A process of the topology, and its files on this machine.
pub(super) struct LocalProcess {
    spec: ProcessSpec,
    pub(super) host: HostSpec,
    certs: PathBuf,
    pub(super) data: PathBuf,
    pid_path: PathBuf,
}

impl LocalProcess {
    pub(super) fn find(options: &NodeOptions) -> Result<Self, RunError> {
        let NodeOptions { topology, base, id } = options;
        let spec = topology.process(*id).ok_or(RunError::UnknownProcess(*id))?.clone();
        let host = topology.host(spec.host).ok_or(RunError::UnknownProcess(*id))?.clone();
        let certs = base.join(&topology.certs);
        let data = base.join(&topology.data);
        let pid_path = pids::pid_path(&data, spec.host, *id);
        Ok(Self { spec, host, certs, data, pid_path })
    }

    /// Fails if the process is already running: two with the same id would share a key and a place in the election.
    fn check_not_running(&self) -> Result<(), RunError> {
        match running_pid(&self.pid_path).map_err(|error| folder_error(&self.pid_path, &error))? {
            Some(pid) if pid != std::process::id() => Err(RunError::Running { id: self.spec.id, pid }),
            Some(_) | None => Ok(()),
        }
    }

    /// Builds the task that decides when this process restarts.
    fn restart(
        &self,
        options: &NodeOptions,
        settings: Settings,
        file: PathBuf,
        program: PathBuf,
        store: Weak<LmdbStore>,
    ) -> Restart {
        let turn = pids::turn_path(&self.data, self.spec.host);
        let layers = Layers::read(&file).ok();
        Restart { me: options.id, file, topology: options.topology.clone(), settings, layers, store, turn, program }
    }

    /// Records a deliberate shutdown in the pid file.
    fn note_shutdown(&self) {
        if let Err(error) = pids::write_left(&self.pid_path) {
            tracing::warn!(%error, "cannot record the shutdown in the pid file: this process may be restarted");
        }
    }

    /// Obtains this process's key with `get`, publishes its public key, and loads the keyring.
    fn keys(&self, get: fn(&Path) -> Result<Identity, IdentityError>) -> Result<(Identity, Keyring), RunError> {
        let identity = get(&Keyring::private_key(&self.certs, self.spec.id)).map_err(identity_error)?;
        certs::publish(&self.certs, self.spec.id, &identity.public_key()).map_err(identity_error)?;
        Ok((identity, Keyring::load(&self.certs).map_err(identity_error)?))
    }
}

/// The pid of the process that wrote this pid file, if it is alive.
fn running_pid(pid_path: &Path) -> std::io::Result<Option<u32>> {
    let PidFile::Process(process) = pids::read_pid_file(pid_path)? else { return Ok(None) };
    Ok(ProcessHandle::open(process)?.map(|_| process.pid))
}

/// Binds the listener for the monitoring endpoints.
fn listen(addr: SocketAddr) -> Result<TcpListener, RunError> {
    let listener = TcpListener::bind(addr).and_then(|listener| listener.set_nonblocking(true).map(|()| listener));
    listener.map_err(|error| RunError::Start(format!("cannot use {addr} for metrics: {error}")))
}

/// Runs the process until it ends. Returns its successor, or `None` if a signal stopped it.
async fn run(
    options: &NodeOptions,
    settings: Settings,
    file: PathBuf,
    program: PathBuf,
    process: &LocalProcess,
) -> Result<Option<Successor>, RunError> {
    // Install this handler first, so that a restart can be requested during the start.
    let asked = restart::asked().map_err(start_error)?;
    let clock = Clock::start();
    process.check_not_running()?;
    check_no_host_is_renamed(&options.topology, &options.base).map_err(RunError::Start)?;
    // Bind before creating a key, so that a process started on the wrong machine leaves no key there.
    let mut socket = bind(settings.listen(&process.spec)).map_err(start_error)?;
    let mut demo_tasks = JoinSet::new();
    if let Some(demo) = DemoFolder::find(&options.topology, &options.base) {
        socket = severable(socket, demo.watch_cuts(options.topology.clone(), process.host.id, &mut demo_tasks));
    }
    let (identity, keyring) = process.keys(Identity::load_or_make)?;
    let repair = options.repair(&settings, &program)?;
    let (history, _recorder) = start_history(&repair, options.id);
    let lmdb = Arc::new(open_store(&repair, &settings).await?);
    let store = Arc::clone(&lmdb) as Arc<dyn Store>;
    let store_in_use = Arc::downgrade(&lmdb);
    let endpoint = NodeEndpoint::over(socket, identity.clone()).map_err(start_error)?;
    let metrics = process.spec.metrics.map(listen).transpose()?;
    let signals = Signals::new().map_err(start_error)?;
    let mut ends = Signals::new().map_err(start_error)?;
    // After the port is bound: if the same process is started twice at once, one fails before it writes the file.
    let me = pids::write_own(&process.pid_path).map_err(|error| folder_error(&process.pid_path, &error))?;

    let topology_hash = settings.unresolved(&options.topology).hash();
    let setup = tasks::Setup {
        config: NodeConfig { pid: me.pid, topology_hash, ..node_config(options, &*store)? },
        endpoint: endpoint.clone(),
        files: Some(FileServer::of_disk(repair.files.clone(), &lmdb)),
        store,
        keyring,
        clock,
        writer: RunIn::Thread,
        memory: None,
    };
    let others = process.host.processes.iter().map(|process| process.id).filter(|id| *id != options.id);
    let mut tasks = tasks::start(setup, &process.host, &process.data, others).map_err(start_error)?;
    let (applied, layers) = watch::channel(None);
    let sync = SettingsSync { place: options.place()?, file: file.clone(), identity, store: Arc::clone(&lmdb), layers };
    start_settings(&mut tasks, sync, &settings, process, repair.files.clone());
    start_upkeep(&mut tasks, process, &repair, Arc::clone(&lmdb), history).map_err(start_error)?;
    joint_start::follow(&mut tasks);
    let Tasks { driver, first, events, tracker, cancel } = tasks;
    tracker.spawn(signals.run(cancel.clone(), events.clone()));
    tracker.spawn(cancel.clone().run_until_cancelled_owned(monitoring::run(metrics, options.id, events.clone())));
    let (ending, mut successor) = oneshot::channel();
    let restart = process.restart(options, settings, file, program, store_in_use.clone());
    tracker.spawn(restart.run(asked, applied, cancel.clone(), events, ending));
    ChildMessage::Ready { ready: options.id }.send();
    tracker.spawn(cancel.clone().run_until_cancelled_owned(tell_systemd()));
    tracing::info!(id = %options.id, addr = %process.spec.addr, pid = me.pid, "up");

    let outcome = attribute_to_damage(driver.run(first).await, &lmdb);
    drop(lmdb);
    let successor = successor.try_recv().ok();
    let starts_again = matches!(successor, Some(Successor::Itself(_)));
    if outcome == Outcome::ShutDown && !starts_again {
        process.note_shutdown();
    }
    shut_down(&outcome, &endpoint, &tracker, &cancel).await;
    let pause = repair.restart_pause(&outcome);
    tracing::info!(id = %options.id, ?outcome, starts_again = starts_again || pause.is_some(), "stopped");
    if let Some(pause) = pause {
        tokio::join!(is_closed(&store_in_use), tokio::time::sleep(pause));
        return Ok((!ends.have_come()).then_some(Successor::AfterDamage));
    }
    conclude(process, outcome, successor, &store_in_use, &mut ends).await
}

async fn open_store(repair: &Repair, settings: &Settings) -> Result<LmdbStore, RunError> {
    let store = usable(repair.open().await)?.with_limit(settings.store_limit);
    upgrade::check_no_old_primary(&running_pids(&repair.place)?, &store).map_err(RunError::Start)?;
    cloning::note_if_empty(repair, &store);
    super::missing_data::check_for_data(&repair.place, settings, &store).map(|()| store).map_err(start_error)
}

/// A store's failure passes through the core as a message, so only the store knows whether damage caused it.
fn attribute_to_damage(outcome: Outcome, store: &LmdbStore) -> Outcome {
    match outcome {
        Outcome::Failed(reason) if store.is_unusable() => Outcome::Damaged(reason),
        Outcome::Failed(_) | Outcome::Damaged(_) | Outcome::ShutDown | Outcome::Aborted => outcome,
    }
}

/// Records events until the handle is dropped. The `Notify` triggers a merge of the history with other hosts'.
fn start_history(repair: &Repair, me: ProcessId) -> (Arc<Notify>, AbortOnDropHandle<()>) {
    let due = Arc::new(Notify::new());
    let work = repair.files.clone().keep_history(me, LocalStatus::get().attach_history(), Arc::clone(&due));
    (due, AbortOnDropHandle::new(tokio::runtime::Handle::current().spawn(work)))
}

/// Starts following the cluster's settings.
fn start_settings(
    Tasks { tracker, cancel, first, events, .. }: &mut Tasks,
    sync: SettingsSync,
    settings: &Settings,
    process: &LocalProcess,
    files: Files,
) {
    let start = (sync.place.topology.clone(), settings.clone());
    first.push(Input::Settings(settings.engine));
    let events = events.clone();
    let update = live::follow(start.clone(), move |_, settings| {
        files.update(&settings);
        // An error means that the driver has ended.
        let events = events.clone();
        async move { events.send(super::event::Event::Input(Input::Settings(settings.engine))).await }
    });
    tracker.spawn(cancel.clone().run_until_cancelled_owned(update));
    if process.spec.http.is_some() {
        let compare = live::follow(start, |_, settings| compare_gateways(settings));
        tracker.spawn(cancel.clone().run_until_cancelled_owned(compare));
    }
    tracker.spawn(cancel.clone().run_until_cancelled_owned(sync.run()));
}

/// Starts everything that checks and repairs the open store.
fn start_upkeep(
    Tasks { driver, first, events, tracker, cancel }: &mut Tasks,
    process: &LocalProcess,
    repair: &Repair,
    store: Arc<LmdbStore>,
    history: Arc<Notify>,
) -> std::io::Result<()> {
    driver.last_replica = Some(Arc::clone(&repair.last_replica));
    let siblings = process.host.processes.iter().filter(|other| other.id != process.spec.id);
    watchdog::start(&store, siblings.map(|other| pids::pid_path(&process.data, other.host, other.id)).collect())?;
    first.extend(repair.folder.is_salvaging().then_some(Input::Upkeep(Upkeep::Salvaging)));
    let is_unfilled = repair.folder.is_refilling() || repair.place.suspicion().open(Sign::NoData).is_some();
    if is_unfilled {
        LocalStatus::get().set_gauge(UNFILLED, 1);
        first.push(Input::Upkeep(Upkeep::Refilling));
    }
    first.extend(notes::measured_time(&repair.place).map(|time| Input::Upkeep(Upkeep::Measured(time))));
    tracker.spawn(cancel.clone().run_until_cancelled_owned(notes::keep(repair.place.clone())));
    let checks = Checks::new(repair.clone(), Arc::clone(&store), history);
    let isolation = super::repair::isolation::watch(repair.clone(), Arc::<LmdbStore>::clone(&store), events.clone());
    tracker.spawn(cancel.clone().run_until_cancelled_owned(isolation));
    let cloner = Cloner { repair: repair.clone(), store: Arc::clone(&store), node: events.clone() };
    tracker.spawn(cancel.clone().run_until_cancelled_owned(cloner.run()));
    let refiller = Refiller { repair: repair.clone(), store: Arc::clone(&store), node: events.clone() };
    let all = futures_util::future::join3(checks.run(events.clone()), refiller.run(), repair.clone().watch(store));
    tracker.spawn(cancel.clone().run_until_cancelled_owned(all));
    Ok(())
}

/// Decides whether a process whose tasks have ended exits, fails or restarts.
async fn conclude(
    process: &LocalProcess,
    outcome: Outcome,
    successor: Option<Successor>,
    store: &Weak<LmdbStore>,
    ends: &mut Signals,
) -> Result<Option<Successor>, RunError> {
    let is_free = outcome != Outcome::ShutDown || successor.is_none() || is_closed(store).await;
    match outcome {
        // A signal during the shutdown cancels the restart, because the successor would not know of it.
        Outcome::ShutDown if ends.have_come() => {
            process.note_shutdown();
            Ok(None)
        }
        Outcome::ShutDown if !is_free => {
            // After `exec`, its reader slots would remain taken. Exit instead, so that the supervisor restarts it.
            Err(RunError::Failed("the store is still in use: restart this process".to_owned()))
        }
        Outcome::ShutDown => Ok(successor),
        Outcome::Failed(reason) | Outcome::Damaged(reason) => Err(RunError::Failed(reason)),
        Outcome::Aborted => Err(RunError::Failed("aborted by a second signal".to_owned())),
    }
}

/// Notifies systemd, if present, that the process is ready, and then feeds its watchdog. The notifications stop if any
/// task blocks the async thread, including the driver.
async fn tell_systemd() {
    let pause = sd_notify::watchdog_enabled().map(|patience| patience / 3);
    // Feed the watchdog at once: after a restart in place, its timer is still running from the predecessor.
    let mut states = &[NotifyState::Ready, NotifyState::Watchdog][..];
    loop {
        if let Err(error) = sd_notify::notify(states) {
            tracing::warn!(%error, "cannot notify systemd");
        }
        let Some(pause) = pause else { return };
        tokio::time::sleep(pause).await;
        states = &[NotifyState::Watchdog];
    }
}

/// Waits for the store to be closed. Returns false on a timeout.
async fn is_closed(store: &Weak<LmdbStore>) -> bool {
    let closed = async {
        while store.strong_count() > 0 {
            tokio::time::sleep(FLUSH_WAIT).await;
        }
        // The last owner may still be running the store's destructor.
        tokio::time::sleep(FLUSH_WAIT).await;
    };
    tokio::time::timeout(CLOSE_WAIT, closed).await.is_ok()
}

/// Sends what is queued, and closes all connections. The driver is gone by now.
async fn shut_down(outcome: &Outcome, endpoint: &NodeEndpoint, tasks: &Tracker, cancel: &CancellationToken) {
    tasks.close();
    if *outcome == Outcome::ShutDown {
        // Closing a connection drops what has not been sent yet.
        tokio::time::sleep(FLUSH_WAIT).await;
    }
    cancel.cancel();
    endpoint.close(CloseCode::Goodbye, "");
    // A task that does not end in time is dropped with the runtime.
    let _ = tokio::time::timeout(SHUTDOWN_WAIT, tasks.wait()).await;
    endpoint.wait_closed(SHUTDOWN_WAIT).await;
}

fn folder_error(path: &Path, error: &std::io::Error) -> RunError {
    RunError::Start(format!("cannot use {}: {error}", path.display()))
}

/// SIGTERM and SIGINT. The first asks the node to hand over its duties, the second ends the process at once.
struct Signals {
    term: tokio::signal::unix::Signal,
    int: tokio::signal::unix::Signal,
}

impl Signals {
    fn new() -> std::io::Result<Self> {
        Ok(Self { term: signal(SignalKind::terminate())?, int: signal(SignalKind::interrupt())? })
    }

    /// Whether either signal has arrived since `new`.
    fn have_come(&mut self) -> bool {
        self.term.recv().now_or_never().is_some() || self.int.recv().now_or_never().is_some()
    }

    async fn run(mut self, cancel: CancellationToken, events: mpsc::Sender<Event>) {
        for event in [Event::Input(Input::Terminate), Event::Abort] {
            tokio::select! {
                () = cancel.cancelled() => return,
                _ = self.term.recv() => {}
                _ = self.int.recv() => {}
            }
            if events.send(event).await.is_err() {
                return;
            }
        }
    }
}

/// The wire versions that this process speaks. An operator can limit them during an upgrade, so that no process writes
/// what an older build cannot read. Tests use this to get an older build.
fn versions() -> Result<Versions, RunError> {
    let Ok(newest) = std::env::var(WIRE) else { return Ok(Versions::OURS) };
    let known = newest.parse().ok().filter(|newest| (VERSION_OLDEST..=VERSION).contains(newest));
    known.map(Versions::upto).ok_or_else(|| {
        RunError::Start(format!(
            "{WIRE} is {newest:?}: this binary supports wire versions {VERSION_OLDEST} to {VERSION}"
        ))
    })
}

/// Reads one value from the store's state.
fn look<T: Default>(store: &dyn Store, take: impl Fn(StoreState) -> T) -> Result<T, RunError> {
    let mut found = T::default();
    store.read(&mut |rows| found = take(service::store_state(rows))).map_err(start_error)?;
    Ok(found)
}

/// Refuses a store that holds, or may soon hold, entries that this process cannot read.
fn check_version(store: &dyn Store, versions: Versions) -> Result<(), RunError> {
    let version = look(store, |state| state.version)?;
    if version <= versions.newest { Ok(()) } else { Err(RunError::Start(too_old(version, versions.newest))) }
}

/// Refuses a store that a process of this program cannot work with.
fn usable(opened: Result<LmdbStore, impl std::fmt::Display>) -> Result<LmdbStore, RunError> {
    let store = opened.map_err(start_error)?;
    check_version(&store, versions()?)?;
    Ok(store)
}

/// Fails if a process could not start again with the keys and the data that are here, even while others of its host run.
pub fn check_node(options: &NodeOptions) -> Result<(), RunError> {
    let place = options.place()?;
    if !place.has_store() {
        return Ok(());
    }
    LocalProcess::find(options)?.keys(Identity::load)?;
    let store = usable(place.open_existing())?;
    // A process that has restarted after a crash has the same pid, so it cannot free its own former reader slots.
    store.clear_dead_readers();
    upgrade::check_can_roll(&running_pids(&place)?, &store).map_err(RunError::Start)
}

/// Verifies and counts all rows of a host, even while its processes run. Returns `None` if it has no store yet.
pub fn check_data(place: &HostPlace) -> Result<Option<u64>, RunError> {
    if !place.has_store() {
        return Ok(None);
    }
    usable(place.open_existing())?.verify().map(Some).map_err(start_error)
}

pub(super) fn node_config(options: &NodeOptions, store: &dyn Store) -> Result<NodeConfig, RunError> {
    Ok(NodeConfig {
        topology: options.topology.clone(),
        topology_hash: options.topology.hash(),
        me: options.id,
        boot_id: random()?,
        pid: std::process::id(),
        seed: random()?,
        versions: versions()?,
        block: limits::LOG_BLOCK_ENTRIES,
        newest: look(store, |state| state.hlc)?,
    })
}

fn random() -> Result<u64, RunError> {
    random_bytes().map(u64::from_be_bytes).map_err(|error| RunError::Start(error.to_string()))
}

/// What keeps the processes of a host from being started, or its data from being replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Occupied {
    /// These processes are running, with these pids.
    Running(Vec<(ProcessId, u32)>),
    /// Another program uses this address of the process.
    InUse(ProcessId, SocketAddr),
    /// The process's address does not belong to this machine.
    Elsewhere(ProcessId, SocketAddr),
}

/// Checks whether processes of a host are running on this machine, or could not use their addresses.
pub fn occupied(topology: &Topology, base: &Path, host: HostId) -> std::io::Result<Option<Occupied>> {
    let running = running_processes(topology, base, host)?;
    if !running.is_empty() {
        return Ok(Some(Occupied::Running(running)));
    }
    let all = || topology.processes().filter(|process| process.host == host);
    let mut others = all().flat_map(|one| [one.http, one.metrics].into_iter().flatten().map(|addr| (one.id, addr)));
    let kept = |process: &ProcessSpec| {
        let kind = UdpSocket::bind(process.addr).err()?.kind();
        if kind == ErrorKind::AddrNotAvailable {
            return Some(Occupied::Elsewhere(process.id, process.addr));
        }
        (kind == ErrorKind::AddrInUse).then_some(Occupied::InUse(process.id, process.addr))
    };
    let in_use = |error: std::io::Error| error.kind() == ErrorKind::AddrInUse;
    Ok(all().find_map(kept).or_else(|| {
        let (id, addr) = others.find(|(_, addr)| TcpListener::bind(addr).is_err_and(in_use))?;
        Some(Occupied::InUse(id, addr))
    }))
}

fn running_pids(place: &HostPlace) -> Result<Vec<u32>, RunError> {
    let running = running_processes(&place.topology, &place.base, place.host);
    let running = running.map_err(|error| RunError::Start(format!("cannot read the pid files: {error}")))?;
    Ok(running.into_iter().map(|(_, pid)| pid).collect())
}

fn running_processes(topology: &Topology, base: &Path, host: HostId) -> std::io::Result<Vec<(ProcessId, u32)>> {
    let data = base.join(&topology.data);
    let processes = topology.processes().filter(|process| process.host == host);
    let running = processes.map(|process| {
        let pid = running_pid(&pids::pid_path(&data, host, process.id))?;
        Ok(pid.map(|pid| (process.id, pid)))
    });
    running.filter_map(Result::transpose).collect()
}
