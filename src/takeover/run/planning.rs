//! Reads the rows of a source, and turns each into a plan.

use std::collections::BTreeMap;

use crate::items::{File, Item, Needs, OldId};
use crate::media::Found;
use crate::report::Report;
use crate::source::row::{Fault, Row};
use crate::source::schema::stop;
use crate::source::table::{Source, Table};
use crate::writer::plan::Plan;
use crate::writer::state::{Batch, Skip, Writer};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::FileRef;
use gaggle_ops::error::Error;
use gaggle_ops::reporter::Reporter;

/// The files that are read at once.
pub(super) const FILES_IN_FLIGHT: usize = 8;
/// The stage of the remote accounts. Those of the tables follow.
const REMOTE_ACCOUNTS: u8 = 0;

/// Where the plans go: to a cluster, or into an estimate.
pub(super) trait Outlet {
    fn now(&self) -> Wall;

    /// What some files are in the cluster, by their paths.
    async fn files(&mut self, files: BTreeMap<&str, &File>) -> Result<BTreeMap<String, Found<FileRef>>, Error>;

    /// The timestamps of those of some posts that the cluster has.
    async fn timestamps(&self, posts: &[&str]) -> Result<BTreeMap<OldId, Hlc>, Error>;

    /// Takes a plan. Returns it if nothing is left to do for it.
    fn take(&mut self, stage: u8, plan: Plan) -> Result<Option<Plan>, Error>;
}

/// The items of one row.
struct Converted {
    id: String,
    items: Vec<Item>,
}

pub(super) struct Planner<'a> {
    source: &'a Source,
    reporter: &'a dyn Reporter,
    pub(super) writer: Writer,
    pub(super) report: Report,
    /// The rows that have been read.
    rows: u64,
}

/// Each table with its stage.
pub(super) fn stages(source: &Source) -> impl Iterator<Item = (u8, &Table)> {
    (REMOTE_ACCOUNTS..).zip([&source.remote_accounts].into_iter().chain(source.tables()))
}

/// The items of a row, or why it is omitted.
pub(super) fn items_of(table: &Table, row: &Row) -> Result<Result<Vec<Item>, String>, Error> {
    match (table.convert)(row) {
        Ok(items) => Ok(Ok(items)),
        Err(Fault::Omitted(reason)) => Ok(Err(reason)),
        Err(Fault::Unknown(what)) => Err(stop(format!("{what} in {} {}", table.name, row.string("id")))),
    }
}

fn needs_of(rows: &[Converted]) -> Needs<'_> {
    let mut needs = Needs::default();
    rows.iter().flat_map(|row| &row.items).for_each(|item| needs.add(item));
    needs
}

impl<'a> Planner<'a> {
    pub(super) fn new(source: &'a Source, reporter: &'a dyn Reporter, writer: Writer, mut report: Report) -> Self {
        source.tables().chain([&source.remote_accounts]).for_each(|table| report.reserve(table.what));
        Self { source, reporter, writer, report, rows: 0 }
    }

    /// Plans the rows of some tables.
    pub(super) async fn tables(
        &mut self,
        outlet: &mut impl Outlet,
        is_wanted: impl Fn(&Table) -> bool,
    ) -> Result<(), Error> {
        for (stage, table) in stages(self.source).filter(|(stage, table)| *stage != REMOTE_ACCOUNTS && is_wanted(table))
        {
            self.table(outlet, (stage, table)).await?;
        }
        Ok(())
    }

    async fn table(&mut self, outlet: &mut impl Outlet, (stage, table): (u8, &Table)) -> Result<(), Error> {
        let mut cursor = self.source.database.cursor(&table.sql).await?;
        let mut waiting = Vec::new();
        self.writer.has_all_posts = false;
        loop {
            self.reporter.progress(&format!("read {} rows: {}", self.rows, table.what));
            let rows = self.source.complete(table, cursor.page().await?).await?;
            if rows.is_empty() {
                break;
            }
            self.rows += rows.len() as u64;
            let rows = self.convert(table, &rows)?;
            waiting.extend(self.plan_with_accounts(outlet, (stage, table), rows).await?);
        }

        self.writer.has_all_posts = true;
        while !waiting.is_empty() {
            let count = waiting.len();
            waiting = self.plan_with_accounts(outlet, (stage, table), waiting).await?;
            // Posts that refer to each other in a circle would wait for ever.
            if waiting.len() == count {
                self.writer.waiting.clear();
            }
        }
        Ok(())
    }

    fn convert(&mut self, table: &Table, rows: &[Row]) -> Result<Vec<Converted>, Error> {
        let mut converted = Vec::new();
        for row in rows {
            let id = row.string("id");
            match items_of(table, row)? {
                Ok(items) => converted.push(Converted { id, items }),
                Err(reason) => self.report.omitted(table.what, &format!("{} {id}", table.name), 1, &reason)?,
            }
        }
        Ok(converted)
    }

    /// [`Self::plan`], after the remote accounts that the rows are the first to refer to.
    async fn plan_with_accounts(
        &mut self,
        outlet: &mut impl Outlet,
        table: (u8, &Table),
        rows: Vec<Converted>,
    ) -> Result<Vec<Converted>, Error> {
        let mut unknown = needs_of(&rows).accounts;
        unknown.retain(|id| !self.writer.knows_account(id));
        let accounts = self.source.remote_accounts(unknown.iter().copied()).await?;
        unknown.into_iter().for_each(|id| self.writer.meet_account(id));

        let accounts = self.convert(&self.source.remote_accounts, &accounts)?;
        self.plan(outlet, (REMOTE_ACCOUNTS, &self.source.remote_accounts), accounts).await?;
        self.plan(outlet, table, rows).await
    }

    /// Plans rows, and returns those that must wait for a later one.
    async fn plan(
        &mut self,
        outlet: &mut impl Outlet,
        (stage, table): (u8, &Table),
        rows: Vec<Converted>,
    ) -> Result<Vec<Converted>, Error> {
        let needs = needs_of(&rows);
        let files = outlet.files(needs.files.into_iter().map(|file| (file.path.as_str(), file)).collect()).await?;
        let timestamps = outlet.timestamps(&Vec::from_iter(needs.timestamps)).await?;
        let now = outlet.now();
        self.writer.batch = Batch::new(files, timestamps, now);

        let mut waiting = Vec::new();
        for row in rows {
            let mut plan = Plan::new(format!("{} {}", table.name, row.id), now);
            self.writer.waiting.remove(&row.id);
            match self.writer.plan(&mut plan, &row.items) {
                Ok(()) => {
                    if let Some(done) = outlet.take(stage, plan)? {
                        self.report.taken(table.what, &done.row, &done.narrowings)?;
                    }
                }
                Err(Skip::Omitted(reason)) => self.report.omitted(table.what, &plan.row, 1, &reason)?,
                Err(Skip::Later) => {
                    self.writer.waiting.insert(row.id.clone());
                    waiting.push(row);
                }
            }
        }
        Ok(waiting)
    }

    /// Reports the settings that are narrowed, and the tables of which no row is taken.
    pub(super) async fn report_rest(&mut self) -> Result<(), Error> {
        if !self.source.site.narrowings.is_empty() {
            self.report.taken("configuration", "the configuration", &self.source.site.narrowings)?;
        }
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
