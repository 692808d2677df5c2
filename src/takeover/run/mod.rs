//! The order of a takeover.
//!
//! 1. The whole source is converted once without a write, so that an unknown value stops the run in time.
//! 2. The site's identity becomes that of the former server, marked as unfinished. Gateways then serve nothing and run no job.
//! 3. The settings and the rows are written. A repeat sends the same requests, which the cluster recognises.
//! 4. The jobs that those writes would cause are marked as done, and the identity as finished. A repeat then writes nothing.

mod begin;
mod survey;

use std::path::Path;

use crate::cluster::Cluster;
use crate::items::{Item, Needs};
use crate::report::{Report, Summary};
use crate::source::row::{Fault, Row};
use crate::source::table::{Source, Table};
use crate::writer::plan::Plan;
use crate::writer::state::{Batch, Skip, Writer};
use gaggle_base::time::Wall;
use gaggle_client::v2::Client;
use gaggle_ops::Work;
use gaggle_ops::error::Error;
use gaggle_ops::media_folder::MediaFolder;
use gaggle_ops::reporter::Reporter;
use gaggle_ops::topology_file::TopologyFile;

/// The characters of the progress bar.
const BAR_WIDTH: u64 = 24;

/// How a run has ended.
pub enum Outcome {
    Finished(Summary),
    /// An earlier run has finished, so this one wrote nothing.
    FinishedEarlier,
}

/// What a takeover needs.
pub struct Takeover<'a> {
    pub source: &'a Source,
    /// The former server's media folder.
    pub media: &'a Path,
    pub topology: &'a TopologyFile,
    /// It acts as the operators.
    pub client: &'a Client,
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
        let Self { source, topology, client, reporter, .. } = *self;
        let media = MediaFolder::new(topology, self.media.to_owned())?;
        let cluster = Cluster { client, media: &media };
        let earlier = begin::check_cluster(client, topology, &source.site).await?;
        if earlier.as_ref().is_some_and(|earlier| earlier.finished.is_some()) {
            return Ok(Outcome::FinishedEarlier);
        }
        let survey = survey::read(source, self.media, reporter).await?;
        let report = Report::create(self.exceptions)?;

        reporter.progress("preparing the cluster");
        let takeover = begin::start(&cluster, topology, &source.site, earlier, survey.fingerprint).await?;
        let writer = begin::writer(&source.site);
        let began = takeover.began;
        let mut pass = Pass { source, cluster: &cluster, reporter, writer, report, began, done: 0, total: survey.rows };
        let tallies = async {
            for table in source.tables.iter().filter(|table| source.schema.has(table.name)) {
                pass.table(table).await?;
            }
            pass.untaken_tables().await?;
            let tallies = pass.report.finish()?;
            begin::finish(&cluster, topology, &source.site, takeover).await.map(|()| tallies)
        };

        let tallies = tallies.await.map_err(|error| error.hint("run the same command again: it goes on from here"))?;
        Ok(Outcome::Finished(Summary { tallies, settings: source.site.settings.clone() }))
    }
}

/// The items of one row.
struct Converted {
    id: String,
    items: Vec<Item>,
}

/// The pass over the source that writes.
struct Pass<'a> {
    source: &'a Source,
    cluster: &'a Cluster<'a>,
    reporter: &'a dyn Reporter,
    writer: Writer,
    report: Report,
    began: Wall,
    /// The rows that have been written, and all rows.
    done: u64,
    total: u64,
}

impl Pass<'_> {
    async fn table(&mut self, table: &Table) -> Result<(), Error> {
        let mut cursor = self.source.database.cursor(&table.sql).await?;
        let mut waiting = Vec::new();
        self.writer.has_all_posts = false;
        loop {
            let rows = self.source.complete(table, cursor.page().await?).await?;
            if rows.is_empty() {
                break;
            }
            self.show_progress(table.what);
            self.done += rows.len() as u64;
            let rows = self.convert(table, &rows)?;
            waiting.extend(self.write_with_accounts(table, rows).await?);
        }

        self.writer.has_all_posts = true;
        while !waiting.is_empty() {
            let count = waiting.len();
            waiting = self.write_with_accounts(table, waiting).await?;
            // Posts that refer to each other in a circle would wait for ever.
            if waiting.len() == count {
                self.writer.waiting.clear();
            }
        }
        Ok(())
    }

    fn show_progress(&self, what: &str) {
        let filled = (self.done * BAR_WIDTH).checked_div(self.total).unwrap_or(0);
        let bar = String::from_iter((0..BAR_WIDTH).map(|place| if place < filled { '#' } else { '-' }));
        self.reporter.progress(&format!("[{bar}] {} of {} rows: {what}", self.done, self.total));
    }

    fn convert(&mut self, table: &Table, rows: &[Row]) -> Result<Vec<Converted>, Error> {
        let mut converted = Vec::new();
        for row in rows {
            let id = row.string("id");
            match (table.convert)(row) {
                Ok(items) => converted.push(Converted { id, items }),
                Err(Fault::Omitted(reason) | Fault::Unknown(reason)) => {
                    self.report.omitted(table.what, &format!("{} {id}", table.name), 1, &reason)?;
                }
            }
        }
        Ok(converted)
    }

    /// [`Self::write`], after the remote accounts that the rows are the first to refer to.
    async fn write_with_accounts(&mut self, table: &Table, rows: Vec<Converted>) -> Result<Vec<Converted>, Error> {
        let mut unknown = needs_of(&rows).accounts;
        unknown.retain(|id| !self.writer.knows_account(id));
        let accounts = self.source.remote_accounts(unknown.iter().copied()).await?;
        unknown.into_iter().for_each(|id| self.writer.meet_account(id));

        let accounts = self.convert(&self.source.remote_accounts, &accounts)?;
        self.write(&self.source.remote_accounts, accounts).await?;
        self.write(table, rows).await
    }

    /// Writes rows, and returns those that must wait for a later one.
    async fn write(&mut self, table: &Table, rows: Vec<Converted>) -> Result<Vec<Converted>, Error> {
        let needs = needs_of(&rows);
        let files = self.cluster.copy(&needs.files).await?;
        let timestamps = self.cluster.timestamps(&Vec::from_iter(needs.timestamps)).await?;
        self.writer.batch = Batch::new(files, timestamps, self.cluster.client.cluster_time());

        let mut plans = Vec::new();
        let mut waiting = Vec::new();
        for row in rows {
            let mut plan = Plan::new(format!("{} {}", table.name, row.id), self.began);
            self.writer.waiting.remove(&row.id);
            match self.writer.plan(&mut plan, &row.items) {
                Ok(()) => plans.push(plan),
                Err(Skip::Omitted(reason)) => self.report.omitted(table.what, &plan.row, 1, &reason)?,
                Err(Skip::Later) => {
                    self.writer.waiting.insert(row.id.clone());
                    waiting.push(row);
                }
            }
        }

        for (plan, verdict) in plans.iter().zip(self.cluster.send_all(&plans).await?) {
            match verdict {
                Ok(narrowings) => self.report.taken(table.what, &plan.row, &narrowings)?,
                Err(reason) => self.report.omitted(table.what, &plan.row, 1, &reason)?,
            }
        }
        Ok(waiting)
    }

    async fn untaken_tables(&mut self) -> Result<(), Error> {
        for name in &self.source.schema.untaken {
            let sql = format!("SELECT count(*) AS count FROM \"{}\"", name.replace('"', "\"\""));
            let count = self.source.database.rows(&sql).await?.pop().and_then(|row| row.number("count"));
            if let Some(count) = count.filter(|count| *count > 0) {
                let reason = format!("no row of this table is taken, and it has {count}");
                self.report.omitted("rows of other tables", name, count, &reason)?;
            }
        }
        Ok(())
    }
}

fn needs_of(rows: &[Converted]) -> Needs<'_> {
    let mut needs = Needs::default();
    rows.iter().flat_map(|row| &row.items).for_each(|item| needs.add(item));
    needs
}
