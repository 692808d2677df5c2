//! `up`: starts the processes of some hosts as children, and shows them.

mod demo;
mod page_link;
mod removal;

use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal;
use std::time::{Duration, Instant};

use clap::Args;
use futures_util::FutureExt;
use serde_json::json;
use tokio::sync::mpsc;
use tracing::Level;

use crate::context::{Context, TopologyFile, TopologyFileExt as _};
use crate::display::escape::escape;
use crate::failure::{Failure, Kind};
use crate::journal;
use crate::options::LogOptions;
use crate::output::{Paint, UNOPTIMISED, captured, prefix, read_or_not};
use crate::runner::{CliCommand, on_one_thread};
use crate::screen::Screen;
use crate::session::{Credentials, Session};
use crate::status::status_text;
use crate::tasks::{interrupted, spawn};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::topology::{Role, Topology};
use gaggle_client::{ClusterHealth, ClusterStatus};
use gaggle_node::runtime::supervise::{ChildEvent, Supervisor, UpOptions};
use gaggle_node::runtime::{Occupied, check_no_host_is_renamed};
use gaggle_ops::clock::now;
use page_link::page_link;
use removal::{check_member, removed};

/// The interval between status requests until the cluster is ready.
const ASK_UNTIL_READY: Duration = Duration::from_millis(25);
/// The interval between later status requests, for the live table.
const ASK_WHEN_READY: Duration = Duration::from_millis(500);
/// How often the topology file is read again while nothing is wrong with it.
const RECHECK: Duration = Duration::from_secs(3);
/// The first timeout of a connection and of a status request. A process does not respond while it starts.
const ANSWER_WAIT: Duration = Duration::from_millis(500);
/// Each attempt gets twice the time that the last one took, up to this. On a slow machine, a fixed timeout could end them all.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(16);
/// After this long without a response, the table reports that no process responds.
const SILENCE: Duration = Duration::from_secs(3);
/// How long the processes of an earlier `up` that was killed may take to end: the kernel kills them with it.
const END_WAIT: Duration = Duration::from_secs(1);
/// The interval between checks of whether those processes have ended.
const LOOK_AGAIN: Duration = Duration::from_millis(10);
/// If the start takes longer than this, the reasons are reported.
const START_USUAL: Duration = Duration::from_secs(3);
/// How long routine log lines may wait for the site's URL.
const HOLD_MAX: Duration = Duration::from_secs(30);
/// Lines below the table, where there is room for them.
const LINES_SHOWN: usize = 10;

/// Run the cluster's processes until interrupted
#[derive(Debug, Args)]
#[command(
    after_help = "After `gaggle init`, it runs this machine's host. Without any configuration, it runs the built-in reference cluster.\n\nExamples:\n  gaggle up\n  gaggle up --demo\n  gaggle up --topology topology/lenss.toml --host lenss3"
)]
pub(crate) struct Up {
    /// Start only this host; can be repeated
    #[arg(long = "host", value_name = "NAME")]
    hosts: Vec<HostId>,
    /// Run a throwaway copy of the reference cluster, with bots that post and fault buttons on its status page
    #[arg(long, conflicts_with = "hosts")]
    demo: bool,
    #[command(flatten)]
    log: LogOptions,
}

impl CliCommand for Up {
    /// An interruption ends the children first.
    fn run(self, context: &Context) -> Result<(), Failure> {
        let log = self.log.filter()?;
        context.output.notice_if_unoptimised();
        if self.demo {
            return on_one_thread(demo::run(context.output));
        }
        on_one_thread(up(context, &self.hosts, log)).inspect_err(|failure| {
            // A mistyped command says nothing about the service.
            if let Some(file) = context.topology().ok().filter(|_| failure.kind != Kind::Usage) {
                file.record_start_failure(&failure.explanation());
            }
        })
    }
}

/// What is on the screen.
struct View {
    context: Context,
    /// The cluster, and its topology file.
    cluster: String,
    started: Instant,
    screen: Option<Screen>,
    lines: Vec<String>,
    /// In plain output, the routine log lines that wait until the site's URL is printed. `None` once they do not.
    held: Option<Vec<String>>,
    ready: Option<String>,
    /// The URL of the web UI, once it is known.
    link: Option<String>,
    /// The children that are ready. The status is not enough, because another command may run the same processes.
    children: BTreeSet<ProcessId>,
    /// The children that could not start.
    failed: BTreeSet<ProcessId>,
    /// Why a host does not run, a line for each.
    missing: BTreeMap<HostId, String>,
    status: Option<ClusterStatus>,
    /// When that was.
    answered: Instant,
    /// Which posts the processes remove.
    removals: Vec<String>,
    /// Where the data is, if the user has not chosen that.
    data_note: Option<String>,
    /// What delays `ready`, such as a gateway that does not serve, a line for each.
    delays: Vec<String>,
    /// The last of those that were logged.
    reported_delays: Vec<String>,
}

/// Runs until it is interrupted, or cannot go on.
async fn up(context: &Context, named: &[HostId], log: String) -> Result<(), Failure> {
    let started = now();
    // Listen before the first child starts, so that no signal is missed.
    let stop = interrupted();
    let file = context.topology_or_reference()?;
    check_member(&file)?;
    named.iter().try_for_each(|host| file.check_host(*host))?;
    let is_own = |host: &HostId| file.settings.this_host.is_none_or(|own| own == *host);
    let all = || file.topology.hosts.iter().map(|host| host.id).filter(is_own).collect();
    let hosts: Vec<HostId> = if named.is_empty() { all() } else { named.to_vec() };
    file.check_user()?;
    let file = gaggle_ops::hosts::address::catch_up(file).await?;
    check_free(&file, &hosts).await?;
    hosts.iter().for_each(|host| gaggle_net::nat::add_host(&file.topology, &file.settings, *host));
    super::node::report_store_crashes(context, &file)?;
    check_no_host_is_renamed(&file.topology, &file.base()).map_err(Failure::failed)?;
    if Screen::of(context.output).is_none() && !context.output.is_json() {
        context.output.notice("starting", &format!("starting {}", file.cluster()));
    }
    data_note(context, &file).iter().for_each(|note| context.output.notice("data", note));
    file.retention_warnings().iter().for_each(|removal| context.output.notice("retention", removal));
    let topology_path = file.path.clone();
    let topology = file.topology.clone();
    let options = UpOptions { topology_path, topology, hosts: hosts.clone(), log: Some(log) };
    let (supervisor, events) =
        Supervisor::start(options).map_err(|error| Failure::failed(format!("cannot start the processes: {error}")))?;
    let result = tokio::select! {
        result = watch(context, &file, &hosts, started, events, stop) => result,
        failure = removed(&file) => Err(failure),
    };
    supervisor.stop().await;
    if Screen::of(context.output).is_some() {
        context.output.line("\nstopped")?;
    } else if result.is_ok() {
        context.output.notice("log", "stopped");
    }
    result
}

/// Says where the built-in reference cluster keeps its data, because the user has chosen no folder.
fn data_note(context: &Context, file: &TopologyFile) -> Option<String> {
    let folder = file.path.ancestors().nth(2).filter(|_| file.path == context.reference_path())?;
    Some(format!("the reference cluster keeps its data and keys in {}", folder.display()))
}

/// Checks that the processes can start, before any of them is started.
async fn check_free(file: &TopologyFile, hosts: &[HostId]) -> Result<(), Failure> {
    let deadline = now() + END_WAIT;
    loop {
        // If the check itself fails, the process will report the reason when it starts.
        let found = hosts.iter().find_map(|host| file.occupied(*host).ok().flatten());
        match found {
            None => return Ok(()),
            Some(Occupied::Elsewhere(id, addr)) => {
                let message = format!("{addr}, the address of {id}, is not an address of this machine");
                if let Some(own) = file.settings.this_host.filter(|own| hosts == [*own]) {
                    let hint = format!("if the machine has a new one, run: gaggle host set-address {own} ADDRESS");
                    return Err(Failure::failed(message).hint(hint));
                }
                let command = file.start_command(&file.hosts_here());
                return Err(Failure::failed(message)
                    .hint(format!("start only this machine's hosts ({command}), or fix {}", file.shown())));
            }
            Some(_) if now() < deadline => tokio::time::sleep(LOOK_AGAIN).await,
            Some(Occupied::Running(running)) => {
                let first = running.first().map(|(id, pid)| format!(": {id} has pid {pid}")).unwrap_or_default();
                let message = format!("{} is already running{first}", file.cluster());
                return Err(Failure::failed(message).hint("see `gaggle status`"));
            }
            Some(Occupied::InUse(id, addr)) => {
                let message = format!("{addr}, the address of {id}, is in use by another program");
                return Err(Failure::failed(message)
                    .hint(format!("stop that program, or change this address in {}", file.shown())));
            }
        }
    }
}

/// Whether every duty that these hosts can fill is taken.
fn is_ready(topology: &Topology, hosts: &[HostId], status: &ClusterStatus) -> bool {
    let has_duties = |id: &HostId| {
        let found = status.hosts.iter().find(|host| host.name == *id);
        found.is_some_and(|host| host.up && host.serving.is_some() && host.relaying.is_some())
    };
    let has_master = |id: &HostId| {
        topology.host(*id).is_some_and(|host| host.processes.iter().any(|process| process.role == Role::Master))
    };
    let can_direct = !topology.has_masters() || hosts.iter().any(has_master);
    let is_directed = status.hosts.iter().any(|host| host.directing.is_some());
    hosts.iter().all(has_duties) && (is_directed || !can_direct)
}

async fn watch(
    context: &Context,
    file: &TopologyFile,
    hosts: &[HostId],
    started: Instant,
    mut events: mpsc::Receiver<ChildEvent>,
    stop: impl Future<Output = ()>,
) -> Result<(), Failure> {
    let (sender, mut statuses) = mpsc::channel(1);
    let asking = spawn(ask(context.clone(), file.clone(), hosts.to_vec(), sender));
    let mut view = View::new(context, file, started);
    let link = page_link(context, file, hosts).fuse();
    tokio::pin!(stop, link);
    let mut next_recheck = now();
    let result = loop {
        tokio::select! {
            event = events.recv() => match event {
                Some(ChildEvent::Failed { id, status, message }) => {
                    view.failed.insert(id);
                    let failure = cannot_start(id, status, &message);
                    if view.hosts_left(&file.topology, hosts).is_empty() {
                        break Err(failure);
                    }
                    view.failure(file, id, &failure)?;
                    view.look(&file.topology, hosts)?;
                }
                Some(event) => {
                    if let ChildEvent::Ready { id } = &event {
                        file.clear_start_failure();
                        view.forget_failure(&file.topology, *id);
                    }
                    view.event(&event)?;
                    view.look(&file.topology, hosts)?;
                }
                None => break Err(Failure::failed("all processes exited").hint("see the log above")),
            },
            Some(status) = statuses.recv() => {
                if let Some((mut status, health)) = status {
                    view.gateways(&health, &view.hosts_left(&file.topology, hosts))?;
                    if now() >= next_recheck {
                        let (alarms, in_force) = file.recheck(&status);
                        next_recheck = now() + if alarms.is_empty() && in_force.is_some() { RECHECK } else { Duration::ZERO };
                        status.alarms.extend(alarms);
                        view.removals = in_force.map_or(view.removals, |file| file.retention_warnings());
                    }
                    // It may have been taken out of the topology file.
                    view.missing.retain(|missing, _| status.hosts.iter().any(|host| host.name == *missing));
                    view.status = Some(status);
                    view.answered = now();
                }
                view.look(&file.topology, hosts)?;
                view.draw()?;
                if started.elapsed() > HOLD_MAX {
                    view.release_log();
                }
            }
            link = &mut link, if view.ready.is_some() => {
                view.link(link)?;
                view.release_log();
            }
            () = &mut stop => break Ok(()),
        }
    };
    asking.abort();
    view.release_log();
    result
}

/// Why a process could not start. Its exit status tells whether its key is the reason.
fn cannot_start(id: ProcessId, status: Option<i32>, message: &str) -> Failure {
    // The last line is the failure of `gaggle node`.
    let why = message.lines().last().unwrap_or_default().trim_start_matches("gaggle: ");
    let message = format!("{id} cannot start: {why}");
    if status == Some(i32::from(Kind::Identity.exit_status())) {
        return Failure::identity(message);
    }
    Failure::failed(message)
        .hint("check with `gaggle status` whether the cluster is already running; otherwise run `gaggle doctor`")
}

/// Polls the status from any process that responds, and also reports when none does.
async fn ask(
    context: Context,
    file: TopologyFile,
    hosts: Vec<HostId>,
    statuses: mpsc::Sender<Option<(ClusterStatus, ClusterHealth)>>,
) {
    let started = now();
    let mut session = None::<Session>;
    let mut pause = ASK_UNTIL_READY;
    let mut wait = ANSWER_WAIT;
    loop {
        let asked = now();
        if session.is_none() {
            session = tokio::time::timeout(wait, open(&context, &file, &hosts)).await.ok().flatten();
        }
        let status = match &session {
            Some(open) => tokio::time::timeout(wait, open.client().health()).await.ok().and_then(Result::ok),
            None => None,
        };
        wait = (2 * asked.elapsed()).clamp(ANSWER_WAIT, ANSWER_WAIT_MAX);
        match &status {
            // A host that cannot start is never ready.
            Some((status, health))
                if (is_ready(&file.topology, &hosts, status)
                    && health.unready(&hosts).next().is_none()
                    && !health.is_starting())
                    || now() > started + START_USUAL =>
            {
                pause = ASK_WHEN_READY;
            }
            Some(_) => {}
            // The next session knows the keys that were published meanwhile.
            None => session = None,
        }
        if statuses.send(status).await.is_err() {
            return;
        }
        tokio::time::sleep(pause).await;
    }
}

/// Asks only the hosts that this command started: an older command may have started the others.
async fn open(context: &Context, file: &TopologyFile, hosts: &[HostId]) -> Option<Session> {
    let mut target = Context::target_of_file(file.clone()).ok()?;
    target.processes.retain(|process| hosts.contains(&process.host));
    if target.processes.is_empty() {
        return None;
    }
    // A slow connection would print the advice to start the cluster.
    let (session, _advice) = captured(prefix(), Box::pin(Session::open(context, &target, Credentials::None))).await;
    session.ok()
}

impl View {
    fn new(context: &Context, file: &TopologyFile, started: Instant) -> Self {
        Self {
            context: context.clone(),
            cluster: file.cluster(),
            started,
            screen: Screen::of(context.output),
            lines: Vec::new(),
            held: (Screen::of(context.output).is_none() && !context.output.is_json()).then(Vec::new),
            ready: None,
            link: None,
            removals: file.retention_warnings(),
            data_note: data_note(context, file),
            delays: Vec::new(),
            reported_delays: Vec::new(),
            children: BTreeSet::new(),
            failed: BTreeSet::new(),
            missing: BTreeMap::new(),
            status: None,
            answered: started,
        }
    }

    fn event(&mut self, event: &ChildEvent) -> Result<(), Failure> {
        let (level, line) = match event {
            ChildEvent::Ready { id } => {
                self.children.insert(*id);
                return Ok(());
            }
            ChildEvent::Started { id, pid } => (Level::INFO, format!("{id} started as pid {pid}")),
            ChildEvent::Died { id, how } => (Level::WARN, format!("{id} exited: {how}")),
            ChildEvent::Restarting { id, after } => (Level::WARN, format!("{id} restarts in {} ms", after.as_millis())),
            ChildEvent::Line { id, text } => (journal::level_of(text), format!("{id} | {text}")),
            ChildEvent::Failed { id, message, .. } => (Level::ERROR, format!("{id} failed: {message}")),
        };
        if let Some(held) = self.held.as_mut().filter(|_| level == Level::INFO) {
            held.push(line);
            return Ok(());
        }
        self.tell(level, &line)
    }

    /// Prints the lines that were held back, and holds no more.
    fn release_log(&mut self) {
        self.held.take().into_iter().flatten().for_each(|line| self.context.output.notice("log", &line));
    }

    fn tell(&mut self, level: Level, line: &str) -> Result<(), Failure> {
        // The screen shows only the last lines. `2>>FILE` keeps all.
        if self.screen.is_none() || !std::io::stderr().is_terminal() {
            self.context.output.notice_at(level, "log", line);
        }
        if self.screen.is_none() {
            return Ok(());
        }
        if self.lines.len() >= LINES_SHOWN {
            self.lines.remove(0);
        }
        self.lines.push(self.context.output.paint(Paint::Dim, &escape(line)));
        self.draw()
    }

    /// The hosts of which some process could start.
    fn hosts_left(&self, topology: &Topology, hosts: &[HostId]) -> Vec<HostId> {
        let processes = topology.processes().filter(|process| !self.failed.contains(&process.id));
        let left: BTreeSet<HostId> = processes.map(|process| process.host).collect();
        hosts.iter().copied().filter(|host| left.contains(host)).collect()
    }

    /// Reports that a process could not start or, if it was its host's last one, that the host is not running.
    fn failure(&mut self, file: &TopologyFile, id: ProcessId, failure: &Failure) -> Result<(), Failure> {
        let Some(host) = file.topology.process(id).map(|process| process.host) else { return Ok(()) };
        let mut line = failure.message.clone();
        if self.hosts_left(&file.topology, &[host]).is_empty() {
            line = format!("{host} is not running; the other hosts continue. {line}. It will be retried later");
            self.missing.insert(host, line.clone());
        }
        self.tell(Level::ERROR, &line)
    }

    /// Notes that a process runs, and so does its host.
    fn forget_failure(&mut self, topology: &Topology, id: ProcessId) {
        if let Some(process) = topology.process(id).filter(|_| self.failed.remove(&id)) {
            self.missing.remove(&process.host);
        }
    }

    /// Notes which gateways do not serve. Once the start takes unusually long, it reports each reason that delays `ready`.
    fn gateways(&mut self, health: &ClusterHealth, hosts: &[HostId]) -> Result<(), Failure> {
        let started = health.unready(hosts).filter(|gateway| !self.failed.contains(&gateway.process));
        let problems = started.filter_map(|gateway| {
            Some(format!("waiting for the gateway {}: {}", gateway.process, gateway.problem.as_ref()?))
        });
        self.delays = problems.collect();
        self.delays.extend(health.is_starting().then(|| "waiting for the cluster version".to_owned()));
        if self.ready.is_some() || now() < self.started + START_USUAL || self.delays == self.reported_delays {
            return Ok(());
        }
        self.reported_delays = self.delays.clone();
        self.delays.clone().iter().try_for_each(|line| self.tell(Level::WARN, line))
    }

    /// Prints `ready` once, when everything is.
    fn look(&mut self, topology: &Topology, hosts: &[HostId]) -> Result<(), Failure> {
        let mut wanted = topology.processes().filter(|process| hosts.contains(&process.host));
        let all = wanted.all(|process| self.children.contains(&process.id) || self.failed.contains(&process.id));
        let hosts = self.hosts_left(topology, hosts);
        let duties = self.status.as_ref().is_some_and(|status| is_ready(topology, &hosts, status));
        if self.ready.is_none() && all && duties && self.delays.is_empty() {
            self.ready(self.started.elapsed())
        } else {
            Ok(())
        }
    }

    fn ready(&mut self, after: Duration) -> Result<(), Failure> {
        let seconds = after.as_secs_f64();
        let line = format!("ready in {seconds:.2} s");
        if self.screen.is_none() {
            let rounded = (seconds * 1000.0).round() / 1000.0;
            read_or_not(self.context.output.print(json!({"ready": true, "seconds": rounded}), &line))?;
        }
        self.ready = Some(line);
        Ok(())
    }

    /// Prints the URL of the web UI, if there is one.
    fn link(&mut self, link: Option<String>) -> Result<(), Failure> {
        self.link = link;
        match &self.link {
            Some(link) if self.screen.is_none() => {
                read_or_not(self.context.output.print(json!({"url": link}), &format!("open {link}")))
            }
            Some(_) | None => self.draw(),
        }
    }

    fn draw(&self) -> Result<(), Failure> {
        let Some(screen) = self.screen else { return Ok(()) };
        let mut text = self.ready.clone().unwrap_or_else(|| format!("starting {} ...", self.cluster));
        text.push_str("  (Ctrl-C to stop)\n");
        if let Some(link) = &self.link {
            text.push_str(&format!("open {link}\n"));
        }
        text.extend(UNOPTIMISED.map(|notice| format!("{notice}\n")));
        text.extend(self.data_note.iter().chain(&self.removals).map(|removal| format!("{removal}\n")));
        for line in self.missing.values() {
            text.push_str(&format!("{}\n", self.context.output.paint(Paint::Bad, &escape(line))));
        }
        // Processes are expected to be missing just after the start.
        if self.ready.is_some() || now() > self.started + START_USUAL {
            match self.status.as_ref().filter(|_| now() < self.answered + SILENCE) {
                Some(status) => text.push_str(&status_text(self.context.output, &self.cluster, status)),
                None => text.push_str("no process responds: retrying\n"),
            }
        }
        screen.draw(&text, &self.lines)
    }
}
