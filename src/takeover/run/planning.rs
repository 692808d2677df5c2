//! Reads the rows of a source, and turns each into a plan, unless its memo shows that the cluster has it.

use std::collections::{BTreeMap, BTreeSet};

use crate::items::{File, Item, OldId};
use crate::journal::Journal;
use crate::media::Found;
use crate::memo::{Memo, Prefix, digest};
use crate::needs::Needs;
use crate::report::Report;
use crate::source::checksums::{Detail, Listed};
use crate::source::row::{Fault, Row};
use crate::source::schema::stop;
use crate::source::table::{Source, Table};
use crate::writer::plan::Plan;
use crate::writer::state::{Batch, Skip, Writer};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::{FileRef, key_of};
use gaggle_ops::error::Error;
use gaggle_ops::reporter::Reporter;

/// The files that are read at once.
pub(super) const FILES_IN_FLIGHT: usize = 8;
/// The stage of the remote accounts. Those of the tables follow.
const REMOTE_ACCOUNTS: u8 = 0;
/// A row with a date within so many microseconds of now gets no memo, because its plan may have an earlier date than it.
const RECENT: u64 = 10_000_000;

/// Where the plans go: to a cluster, or into an estimate.
pub(super) trait Outlet {
    fn now(&self) -> Wall;

    /// What some files are in the cluster, by their paths.
    async fn files(&mut self, files: BTreeMap<&str, &File>) -> Result<BTreeMap<String, Found<FileRef>>, Error>;

    /// The timestamps of those of some posts that the cluster has.
    async fn timestamps(&self, posts: &[&str]) -> Result<BTreeMap<OldId, Hlc>, Error>;

    /// Takes a plan. Returns it if nothing is left to do for it.
    fn take(&mut self, stage: u8, plan: Plan) -> Result<Option<Plan>, Error>;

    /// What earlier passes have left, if this is one.
    fn journal(&mut self) -> Option<&mut Journal>;
}

/// The items of one row.
struct Converted {
    id: String,
    checksum: i64,
    owner: Option<OldId>,
    items: Vec<Item>,
}

pub(super) struct Planner<'a> {
    source: &'a Source,
    reporter: &'a dyn Reporter,
    pub(super) writer: Writer,
    pub(super) report: Report,
    /// The rows that have been read.
    rows: u64,
    /// Those whose memos held.
    pub(super) unchanged: u64,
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
    Needs::of(rows.iter().flat_map(|row| &row.items))
}

/// Without memos, every row will be planned.
fn detail(outlet: &mut impl Outlet) -> Detail {
    match outlet.journal() {
        Some(journal) if journal.has_memos() => Detail::Checksum,
        Some(_) => Detail::Both,
        None => Detail::Columns,
    }
}

impl<'a> Planner<'a> {
    pub(super) fn new(source: &'a Source, reporter: &'a dyn Reporter, writer: Writer, mut report: Report) -> Self {
        source.tables().chain([&source.remote_accounts]).for_each(|table| report.reserve(table.what));
        Self { source, reporter, writer, report, rows: 0, unchanged: 0 }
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

    async fn table(&mut self, outlet: &mut impl Outlet, (stage, table): (u8, &'a Table)) -> Result<(), Error> {
        let mut listing = self.source.list(table, detail(outlet)).await?;
        let mut waiting = Vec::new();
        self.writer.has_all_posts = false;
        loop {
            self.reporter.progress(&format!("read {} rows: {}", self.rows, table.what));
            let listed = listing.page().await?;
            if listed.is_empty() {
                break;
            }
            self.rows += listed.len() as u64;
            let memos = self.recall(outlet, table, &listed)?;
            let accounts = memos.iter().flatten().flat_map(|memo| &memo.accounts);
            self.meet(outlet, accounts.map(String::as_str).collect()).await?;
            let rows = self.changed(outlet, table, listed, memos).await?;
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

    fn prefix(&self, table: &Table) -> Prefix {
        // No other setting affects a plan. Admins close registration shortly before the last pass, which must stay short.
        let is_public = self.source.site.settings.iter().find(|(key, _)| *key == "people.public");
        Prefix(digest(format!("{} {is_public:?} {} {}", self.writer.constants(), table.what, table.name).as_bytes()))
    }

    /// For each row, its memo if it has the same checksum.
    fn recall(&self, outlet: &mut impl Outlet, table: &Table, listed: &[Listed]) -> Result<Vec<Option<Memo>>, Error> {
        let Some(journal) = outlet.journal().filter(|journal| table.is_tracked && journal.has_memos()) else {
            return Ok(listed.iter().map(|_| None).collect());
        };
        let prefix = self.prefix(table);
        let recall =
            |one: &Listed| Ok(journal.recall(&prefix.key(&one.id))?.filter(|memo| memo.checksum == one.checksum));
        listed.iter().map(recall).collect()
    }

    /// Keeps the rows whose memos hold, and returns the others.
    async fn changed(
        &mut self,
        outlet: &mut impl Outlet,
        table: &Table,
        listed: Vec<Listed>,
        memos: Vec<Option<Memo>>,
    ) -> Result<Vec<Converted>, Error> {
        let mut changed = Vec::new();
        for (one, memo) in listed.into_iter().zip(memos) {
            match memo.filter(|memo| self.writer.replay(memo)).zip(outlet.journal()) {
                Some((memo, journal)) => {
                    journal.keep_all(&memo);
                    self.unchanged += 1;
                    let row = format_args!("{} {}", table.name, one.id);
                    self.report.taken(table.what, (&row, memo.owner.as_deref()), &memo.narrowings)?;
                }
                None => changed.push(one),
            }
        }

        let mut converted = Vec::new();
        for Listed { id, checksum, row } in self.source.read(table, changed).await? {
            let row = row.unwrap_or_default();
            let owner = table.owner.and_then(|column| row.text(column));
            match items_of(table, &row)? {
                Ok(items) => converted.push(Converted { id, checksum, owner, items }),
                Err(reason) => {
                    self.report.omitted(
                        table.what,
                        (&format_args!("{} {id}", table.name), owner.as_deref()),
                        1,
                        &reason,
                    )?;
                }
            }
        }
        Ok(converted)
    }

    /// Plans those of some accounts that are remote, unless an earlier row has referred to them.
    async fn meet(&mut self, outlet: &mut impl Outlet, accounts: BTreeSet<&str>) -> Result<(), Error> {
        let table = &self.source.remote_accounts;
        let unknown = Vec::from_iter(accounts.into_iter().filter(|id| !self.writer.knows_account(id)));
        if unknown.is_empty() {
            return Ok(());
        }
        let listed = self.source.list_remote(&unknown, detail(outlet)).await?;
        unknown.into_iter().for_each(|id| self.writer.meet_account(id));

        let memos = self.recall(outlet, table, &listed)?;
        let rows = self.changed(outlet, table, listed, memos).await?;
        self.plan(outlet, (REMOTE_ACCOUNTS, table), rows).await.map(drop)
    }

    /// [`Self::plan`], after the remote accounts that the rows are the first to refer to.
    async fn plan_with_accounts(
        &mut self,
        outlet: &mut impl Outlet,
        table: (u8, &Table),
        rows: Vec<Converted>,
    ) -> Result<Vec<Converted>, Error> {
        self.meet(outlet, needs_of(&rows).accounts).await?;
        self.plan(outlet, table, rows).await
    }

    /// The start of the memo of a row that is about to be planned. It gets none if a later pass could plan it otherwise although
    /// nothing has changed: with a file that is missing now, for example.
    fn begin_memo(&self, row: &Converted, now: Wall) -> Option<Memo> {
        let needs = Needs::of(&row.items);
        if needs.latest.0 > now.0.saturating_sub(RECENT) || !self.writer.batch.has_all(&needs.files) {
            return None;
        }
        let accounts = Vec::from_iter(needs.accounts.into_iter().map(str::to_owned));
        let posts = Vec::from_iter(needs.posts.into_iter().map(key_of));
        Some(Memo {
            checksum: row.checksum,
            context: self.writer.context(&accounts, &posts)?,
            accounts,
            posts,
            effects: Vec::new(),
            writes: Vec::new(),
            narrowings: Vec::new(),
            owner: None,
        })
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

        let prefix = (table.is_tracked && outlet.journal().is_some()).then(|| self.prefix(table));
        let mut waiting = Vec::new();
        for row in rows {
            let mut plan = Plan::new(format!("{} {}", table.name, row.id), now);
            plan.owner.clone_from(&row.owner);
            let memo = prefix.and_then(|prefix| Some((prefix.key(&row.id), self.begin_memo(&row, now)?)));
            self.writer.waiting.remove(&row.id);
            let planned = self.writer.plan(&mut plan, &row.items);
            let effects = std::mem::take(&mut self.writer.effects);
            match planned {
                Ok(()) => {
                    let narrowings = plan.narrowings.clone();
                    let owner = row.owner.filter(|_| !narrowings.is_empty());
                    plan.memo = memo.map(|(key, memo)| (key, Memo { effects, narrowings, owner, ..memo }));
                    if let Some(done) = outlet.take(stage, plan)? {
                        self.report.taken(table.what, done.subject(), &done.narrowings)?;
                    }
                }
                Err(Skip::Omitted(reason)) => self.report.omitted(table.what, plan.subject(), 1, &reason)?,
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
            self.report.taken("configuration", (&"the configuration", None), &self.source.site.narrowings)?;
        }
        for name in &self.source.schema.untaken {
            let sql = format!("SELECT count(*) AS count FROM \"{}\"", name.replace('"', "\"\""));
            let count = self.source.database.rows(&sql).await?.pop().and_then(|row| row.number("count"));
            if let Some(count) = count.filter(|count| *count > 0) {
                let reason = format!("no row of this table is taken, and it has {count}");
                self.report.omitted("rows of other tables", (name, None), count, &reason)?;
            }
        }
        Ok(())
    }
}
