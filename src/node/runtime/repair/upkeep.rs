//! The routine checks of a host's store, which its writer runs once a second: the scrub, the probe write, the size and the
//! number of origins. They also advance the packing of older rows, erase the journal, and log the progress of long work.

use std::io::{self, ErrorKind};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, mpsc};

use super::host::{Repair, held_by, is_writer};
use crate::runtime::event;
use crate::runtime::system::clock::{Clock, sleep_until_beat};
use crate::runtime::system::exec::own_command;
use crate::store::{LmdbStore, Packing, Scrub, Store};
use gaggle_base::id::VersionVector;
use gaggle_base::limits;
use gaggle_base::time::{DAY, Wall, micros};
use gaggle_engine::mesh::damage::Upkeep;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::replica::rows::{Table, Walk};
use gaggle_engine::service;
use gaggle_engine::social::tables::build_progress;
use gaggle_engine::wire::events::{Event, EventKind};
use gaggle_engine::wire::health::Alarm;
use gaggle_net::LocalStatus;
use gaggle_net::tasks::spawn_blocking;

/// Rounds between two checks of the journal, the size and the history.
const SLOW_ROUNDS: u64 = 5;
/// After a pass, the scrub pauses for that many rounds for each one that it took, up to this number.
const SCRUB_PAUSE_MAX: u64 = 60;
/// Rounds between two reports of progress.
const PROGRESS_ROUNDS: u64 = 10;
/// The share of its size limit from which a store raises an alarm, and below which the alarm ends.
const ALARM_PERCENT: (u64, u64) = (75, 70);

const PACKING_PAUSE: Duration = Duration::from_millis(5);

/// The state of the checks.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(in crate::runtime) struct Checks {
    repair: Repair,
    store: Arc<LmdbStore>,
    /// Triggers a merge of the event history with other hosts'.
    history: Arc<Notify>,
    /// `None` while another process is the writer.
    scrub: Option<Scrub>,
    round: u64,
    /// How long the probe write has taken, until the node has that.
    probed: Option<Duration>,
    next_pass: u64,
    is_nearly_full: bool,
    /// Whether the last round has left rows to pack.
    is_packing: bool,
    /// The last report of progress. Work that has stalled is not reported again.
    progress: Vec<String>,
    /// When the journal was last erased, and how far the log was truncated then.
    erased: (Wall, VersionVector),
    /// The last child that compared all rows with the digest.
    verifier: Option<tokio::process::Child>,
}

impl Checks {
    pub(in crate::runtime) fn new(repair: Repair, store: Arc<LmdbStore>, history: Arc<Notify>) -> Self {
        Self {
            repair,
            store,
            history,
            scrub: None,
            round: 0,
            probed: None,
            next_pass: 0,
            is_nearly_full: false,
            is_packing: false,
            progress: Vec::new(),
            erased: (Wall(0), VersionVector::new()),
            verifier: None,
        }
    }

    /// Runs the rounds on another thread, and reports to the node while one is overdue or the last one has failed.
    pub(in crate::runtime) async fn run(mut self, node: mpsc::Sender<event::Event>) -> Option<()> {
        let send = |upkeep| node.send(event::Event::Input(Input::Upkeep(upkeep)));
        let mut is_late = false;
        loop {
            sleep_until_beat(limits::DISK_LOOK_INTERVAL).await;
            let mut round = spawn_blocking(move || (self.check(), self));
            let ended = match tokio::time::timeout(limits::DISK_LOOK_INTERVAL, &mut round).await {
                Ok(ended) => ended,
                Err(_) => {
                    is_late = true;
                    send(Upkeep::ProbeLate).await.ok()?;
                    round.await
                }
            };
            let result;
            (result, self) = ended.ok()?;
            if let Some(took) = self.probed.take() {
                send(Upkeep::Probed(took)).await.ok()?;
            }
            match (std::mem::replace(&mut is_late, result.is_err()), result) {
                (true, Ok(())) => send(Upkeep::ProbeDone).await.ok()?,
                (false, Err(error)) => {
                    tracing::error!(%error, "the probe write has failed");
                    send(Upkeep::ProbeLate).await.ok()?;
                }
                (true, Err(_)) | (false, Ok(())) => {}
            }
        }
    }

    /// One round. A failed one is repeated. Blocks.
    fn check(&mut self) -> io::Result<()> {
        self.verifier.take_if(|child| !matches!(child.try_wait(), Ok(None)));
        // Known damage needs no second finding, which could be a crash. The store itself records what it finds.
        let is_intact = self.repair.folder.finding().is_none() && self.store.check_roots().is_ok();
        if !is_writer(&self.store) || self.store.check().is_err() {
            self.scrub = None;
            self.round = 0;
            self.next_pass = 0;
            self.is_nearly_full = false;
            ["store", "origins", "packing"]
                .into_iter()
                .for_each(|source| LocalStatus::get().set_alarms(source, Vec::new()));
            return Ok(());
        }
        let folder = self.repair.folder.store();
        let mut scrub = self.scrub.take().unwrap_or_else(|| Scrub::load(&folder));
        if self.round.is_multiple_of(limits::PROBE_INTERVAL.as_secs()) {
            scrub.held = held_by(&self.store).unwrap_or(scrub.held);
            let begun = tokio::time::Instant::now();
            scrub.save(&folder).or_else(|error| if is_disk_failure(&error) { Err(error) } else { Ok(()) })?;
            self.probed = Some(begun.elapsed());
        }
        if self.round >= self.next_pass && is_intact {
            let mut walk = Walk::On;
            let _ = self.store.read(&mut |rows| walk = scrub.step(rows, limits::SCRUB_STEP_BYTES));
            if walk == Walk::Stop {
                self.next_pass = self.round + ((self.round + 1 - self.next_pass) * SLOW_ROUNDS).min(SCRUB_PAUSE_MAX);
                self.verify_daily(&mut scrub);
            }
        }
        if self.round.is_multiple_of(SLOW_ROUNDS) {
            self.check_journal();
        }
        if is_intact {
            self.pack();
            self.erase_journal();
        }
        if self.round.is_multiple_of(SLOW_ROUNDS) {
            self.check_size();
            LocalStatus::get().set_alarms("origins", origins_alarm(scrub.held.len()).into_iter().collect());
            self.history.notify_one();
        }
        if is_intact && (self.round + 1).is_multiple_of(PROGRESS_ROUNDS) {
            self.log_progress();
        }
        (self.scrub, self.round) = (Some(scrub), self.round + 1);
        Ok(())
    }

    fn log_progress(&mut self) {
        let mut work = None;
        let _ = self.store.read(&mut |rows| {
            work = match service::store_state(rows).snapshot {
                Some(_) => Some(format!("receiving a snapshot: {} writes are stored", rows.count(Table::Requests))),
                None => build_progress(rows).map(|reached| format!("building counts and indexes: {reached}")),
            };
        });
        let packed = self.is_packing.then(|| self.store.packed_percent()).flatten();
        let lines =
            Vec::from_iter(work.into_iter().chain(packed.map(|percent| format!("packing the store: {percent} %"))));
        lines.iter().filter(|line| !self.progress.contains(line)).for_each(|line| tracing::info!("{line}"));
        self.progress = lines;
    }

    /// Checksums do not show that a row is missing or outdated. The digest does, but needs one long transaction. A child
    /// process runs that, so that it never delays a restart, and records damage as any reader does.
    fn verify_daily(&mut self, scrub: &mut Scrub) {
        let now = Clock::start().now().wall;
        if scrub.verified.get_or_insert(now).0.abs_diff(now.0) >= micros(DAY) {
            scrub.verified = Some(now);
            let mut command = tokio::process::Command::from(own_command(&self.repair.program));
            let child = command.arg("--verify").stdin(Stdio::null()).stdout(Stdio::null()).kill_on_drop(true).spawn();
            self.verifier = child.inspect_err(|error| tracing::warn!(%error, "cannot verify the store")).ok();
        }
    }

    /// On a small disk, packing stops long before the alarm about low space.
    fn packing_alarm(&self, needed_bytes: u64) -> Alarm {
        let problem = format!("the store of {} lacks the space to be packed", self.repair.place.host);
        Alarm::new("store_not_packed", problem, format_args!("keep {} MiB free on its disk", needed_bytes >> 20))
    }

    /// Packs rows for a part of the round. The pauses let the primary commit.
    fn pack(&mut self) {
        let clock = Clock::start();
        let start = clock.now().mono;
        loop {
            let result = self.store.pack();
            let alarm =
                if let Ok(Packing::LacksSpace(bytes)) = result { vec![self.packing_alarm(bytes)] } else { vec![] };
            LocalStatus::get().set_alarms("packing", alarm);
            match result {
                Ok(Packing::Advanced) => {}
                Ok(Packing::Done) => break,
                Ok(Packing::LacksSpace(_) | Packing::Stalled) => return,
                Err(error) => return tracing::debug!(%error, "cannot pack older rows"),
            }
            if clock.now().mono.since(start) >= limits::DISK_LOOK_INTERVAL / 3 {
                self.is_packing = true;
                return;
            }
            std::thread::sleep(PACKING_PAUSE);
        }
        if std::mem::take(&mut self.is_packing) {
            let found = format!("the store of {} had unpacked rows", self.repair.place.host);
            let done = format!("packed it into {} MB", self.store.taken().unwrap_or(0) / 1_000_000);
            tracing::info!("{found}: {done}");
            LocalStatus::get().record(Event::new(EventKind::Storage, found, done));
        }
    }

    /// Entries that have left the log must leave the journal too. The first rounds leave the disk to a failover.
    fn erase_journal(&mut self) {
        let now = Clock::start().now().wall;
        let mut cut = VersionVector::new();
        let (at, erased) = &self.erased;
        if self.round < SLOW_ROUNDS || at.0.abs_diff(now.0) < micros(limits::JOURNAL_ERASURE_INTERVAL) {
            return;
        }
        if self.store.read(&mut |rows| cut = service::store_state(rows).cut).is_ok() && !erased.covers(&cut) {
            let result =
                self.store.erase_journal().inspect_err(|error| tracing::warn!(%error, "cannot erase the journal"));
            self.erased = (now, if result.is_ok() { cut } else { erased.clone() });
        }
    }

    fn check_journal(&self) {
        if self.store.is_journal_damaged() && self.store.rewrite_journal().is_ok() {
            let found = format!("the journal of {} was damaged", self.repair.place.host);
            tracing::warn!("{found}");
            LocalStatus::get().record(Event::new(EventKind::Repair, found, "wrote its rows again from memory"));
        }
    }

    fn check_size(&mut self) {
        let (Ok(taken), limit) = (self.store.taken(), self.store.limit()) else { return };
        // The reserve counts as used, because posts cannot have it.
        let percent = (taken + 2 * limits::DISK_RESERVE) * 100 / limit;
        let threshold = if self.is_nearly_full { ALARM_PERCENT.1 } else { ALARM_PERCENT.0 };
        let was_nearly_full = std::mem::replace(&mut self.is_nearly_full, percent >= threshold);
        let host = self.repair.place.host;
        let megabytes = limit / 1_000_000;
        let problem = format!("the store of {host} has reached {} % of its limit of {megabytes} MB", percent.min(100));
        if self.is_nearly_full && !was_nearly_full {
            LocalStatus::get().record(Event::new(EventKind::Storage, &problem, "raised an alarm"));
        }
        let alarm = Alarm::new("store_nearly_full", problem, "raise `max_size` under [store], or keep fewer posts");
        LocalStatus::get().set_alarms("store", self.is_nearly_full.then_some(alarm).into_iter().collect());
    }
}

/// Whether the disk is at fault. A full one has its own alarm, and still serves reads.
fn is_disk_failure(error: &io::Error) -> bool {
    error.kind() == ErrorKind::ReadOnlyFilesystem || error.raw_os_error() == Some(libc::EIO)
}

/// The alarm for too many origins, which removed hosts leave behind. Heartbeats omit a long version vector, so only the
/// host itself can count them.
fn origins_alarm(origins: usize) -> Option<Alarm> {
    let max = limits::ENROLMENT_ORIGINS_MAX;
    let problem = || format!("former hosts have left {origins} origins, and from {max} no machine can be added");
    (origins + limits::ORIGINS_ALARM >= max).then(|| Alarm::new("origins", problem(), "export into a new cluster"))
}
