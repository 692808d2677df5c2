//! The order of a takeover, which has any number of passes ahead and one last pass.
//!
//! 1. Before the first pass, the whole source is converted without a write, so that an unknown value stops the run in time.
//! 2. The site's identity becomes that of the former server, marked as unfinished. Gateways then serve nothing and run no job.
//! 3. Every row that may have changed is planned, and compared with the journal. New files are copied meanwhile.
//! 4. The writes of changed and vanished rows are erased, and then the missing ones are sent. Steps 3 and 4 are repeated for the
//!    few tables that need the timestamps of posts.
//! 5. A pass ahead lets the staff read the copy. The last pass tells members what they have lost. It marks the jobs that its
//!    writes would cause as done, and the identity as finished. A repeat then writes nothing.
//!
//! An interrupted pass needs no rule of its own: it has left an earlier state, which the next pass brings up to date.

mod begin;
mod check;
mod delivery;
mod planning;
mod survey;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub use self::check::{Estimate, check};
pub use self::delivery::Changes;
use self::delivery::{Delivery, Verdict};
use self::planning::{Outlet as _, Planner, stages};
use crate::cluster::Cluster;
use crate::journal::{Journal, Round};
use crate::media::Media;
use crate::queue::Queue;
use crate::report::{Report, Tally};
use crate::source::table::{Source, Table, Turn};
use crate::writer::plan::Plan;
use gaggle_client::v2::{Client, former};
use gaggle_ops::Work;
use gaggle_ops::error::Error;
use gaggle_ops::media_folder::MediaFolder;
use gaggle_ops::reporter::Reporter;
use gaggle_ops::topology_file::TopologyFile;

/// The characters of the progress bar, and the rows between its updates.
const BAR_WIDTH: u64 = 24;
const PROGRESS_ROWS: u64 = 500;

/// The kind of a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pass {
    /// The former server still runs, and the site stays closed.
    Ahead,
    /// It finishes the takeover.
    Last,
}

/// How a run has ended.
pub enum Outcome {
    Passed(Summary),
    /// An earlier run has finished, so this one wrote nothing.
    FinishedEarlier,
}

/// The result of a pass.
#[derive(Debug)]
pub struct Summary {
    pub tallies: Vec<Tally>,
    /// The settings that were set, with their values.
    pub settings: Vec<(&'static str, String)>,
    pub changes: Changes,
    /// After a pass ahead, the name of each member of the staff with the link that opens the copy.
    pub links: Vec<(String, String)>,
}

/// What a pass needs.
pub struct Takeover<'a> {
    pub pass: Pass,
    /// Whether the last pass may finish without files that no earlier pass has missed.
    pub accepts_missing_files: bool,
    pub source: &'a Source,
    pub media: &'a Media,
    pub topology: &'a TopologyFile,
    /// It acts as the operators.
    pub client: &'a Client,
    /// The file in which passes remember what they have sent.
    pub journal: &'a Path,
    /// The file that gets a line for each exception.
    pub exceptions: &'a Path,
    pub reporter: &'a dyn Reporter,
}

impl Takeover<'_> {
    pub fn run(&self) -> Work<'_, Outcome> {
        Box::pin(async {
            let outcome = self.steps().await;
            self.reporter.progress("");
            outcome
        })
    }

    async fn steps(&self) -> Result<Outcome, Error> {
        let Self { source, media, topology, client, reporter, .. } = *self;
        let hosts = MediaFolder::new(topology, PathBuf::new())?;
        let earlier = begin::check_cluster(client, topology, &source.site).await?;
        if let Some(finished) = earlier.as_ref().filter(|earlier| earlier.finished.is_some()) {
            Journal::remove_if_of(self.journal, finished.pass);
            return Ok(Outcome::FinishedEarlier);
        }
        let mut journal = Journal::open(self.journal)?;
        begin::check_journal(&journal, self.journal, earlier.as_ref())?;
        begin::check_entries(client, &journal).await?;
        journal.load_trusted().await?;
        if earlier.is_none() {
            survey::read(source, media, reporter).await?;
        }
        let report = Report::create(self.exceptions)?;

        reporter.progress("preparing the cluster");
        let takeover = begin::start(client, topology, &source.site, earlier, &mut journal).await?;
        let count = u32::try_from(topology.topology.hosts.len()).unwrap_or(u32::MAX);
        let cluster = Cluster { client, hosts: count, pass: takeover.pass, acknowledged: &RefCell::default() };
        let delivery = Delivery {
            cluster,
            media,
            hosts,
            journal,
            queue: Queue::new()?,
            changes: Changes::default(),
            missing: BTreeSet::new(),
            is_ahead: self.pass == Pass::Ahead,
        };
        let planner = Planner::new(source, reporter, begin::writer(&source.site, takeover.began), report);

        let summary = self.pass(planner, delivery, takeover).await;
        summary.map(Outcome::Passed).map_err(|error| match error.hint {
            Some(_) => error,
            None => error.hint("run the same command again: it goes on from here"),
        })
    }

    async fn pass(
        &self,
        mut planner: Planner<'_>,
        mut delivery: Delivery<'_>,
        takeover: former::Takeover,
    ) -> Result<Summary, Error> {
        let site = &self.source.site;
        let is_first = |table: &Table| match table.turn {
            Turn::InOrder => true,
            Turn::InLastPass => self.pass == Pass::Last,
            Turn::AfterPosts => false,
        };
        let of_site = delivery.compare(begin::site_plan(site, &mut planner.writer, takeover.began)?)?;
        planner.tables(&mut delivery, is_first).await?;
        self.check_missing_files(&delivery.missing)?;
        self.reporter.progress("erasing what has changed or vanished");
        delivery.erase_stale(Round::First).await?;
        if let Err(reason) = delivery.send(of_site, Round::First).await? {
            return Err(Error::failed(format!("the cluster has rejected the site's settings: {reason}")));
        }
        self.send_queue(&mut delivery, &mut planner.report, Round::First).await?;

        planner.tables(&mut delivery, |table| table.turn == Turn::AfterPosts).await?;
        delivery.erase_stale(Round::AfterPosts).await?;
        self.send_queue(&mut delivery, &mut planner.report, Round::AfterPosts).await?;
        planner.report_rest().await?;
        if self.pass == Pass::Last {
            notify(&planner, &mut delivery).await?;
        }
        let tallies = planner.report.finish()?;

        let changes = Changes { unchanged: planner.unchanged, ..delivery.changes };
        let mut links = Vec::new();
        match self.pass {
            Pass::Ahead => {
                delivery.journal.save_memos().await?;
                delivery.missing.iter().try_for_each(|path| delivery.journal.add_missing(path))?;
                links = begin::open_to_staff(&mut delivery, site, takeover, &planner.writer).await?;
            }
            Pass::Last => {
                begin::finish(&delivery.cluster, self.topology, site, takeover).await?;
                delivery.journal.remove();
            }
        }
        Ok(Summary { tallies, settings: site.settings.clone(), changes, links })
    }

    /// Stops the last pass before it gives files up of which the admin has not heard. No later pass could bring them.
    fn check_missing_files(&self, missing: &BTreeSet<String>) -> Result<(), Error> {
        let is_final = self.pass == Pass::Last && !self.accepts_missing_files;
        let Some(example) = missing.first().filter(|_| is_final) else { return Ok(()) };
        let count = missing.len();
        let problem = format!("the takeover has not finished: --media lacks {count} of the files, such as {example}");
        Err(Error::invalid(problem)
            .hint("copy the media again and repeat this, or give these files up with --accept-missing-files"))
    }

    /// Sends the queued plans, and reports on each.
    async fn send_queue(&self, delivery: &mut Delivery<'_>, report: &mut Report, round: Round) -> Result<(), Error> {
        let tables = Vec::from_iter(stages(self.source).map(|(_, table)| table.what));
        let total = delivery.queue.count;
        let mut done = 0;
        let report = |stage: u8, plan: &Plan, verdict: Verdict| {
            let what = tables[usize::from(stage)];
            if done % PROGRESS_ROWS == 0 {
                let filled = done * BAR_WIDTH / total;
                let bar = String::from_iter((0..BAR_WIDTH).map(|place| if place < filled { '#' } else { '-' }));
                self.reporter.progress(&format!("[{bar}] sent {done} of {total} rows: {what}"));
            }
            done += 1;
            match verdict {
                Ok(narrowings) => report.taken(what, plan.subject(), &narrowings),
                Err(reason) => report.omitted(what, plan.subject(), 1, &reason),
            }
        };
        delivery.send_queue(round, report).await
    }
}

/// Tells each member of the exceptions that concern it. These notifications are later than its marker, and so unread.
async fn notify(planner: &Planner<'_>, delivery: &mut Delivery<'_>) -> Result<(), Error> {
    let now = delivery.now();
    for plan in planner.report.summaries().filter_map(|(account, text)| planner.writer.notice(account, text, now)) {
        delivery.take(0, plan)?;
    }
    let check = |_, plan: &Plan, verdict: Verdict| {
        verdict.map(drop).map_err(|reason| Error::failed(format!("the cluster has rejected {}: {reason}", plan.row)))
    };
    delivery.send_queue(Round::AfterPosts, check).await
}
