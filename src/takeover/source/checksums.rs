//! Lists the rows of a table with their checksums, so that a later pass reads only those that differ.
//!
//! A row's checksum covers all its columns and all its parts, so it needs no timestamp. PostgreSQL computes it, and sends no more
//! of an unchanged row. SQLite runs in this process, so its rows are read and hashed here.
//!
//! PostgreSQL also sends a hash with each row of a table or a part that is read, and their sum is the same checksum. So the one that
//! a pass remembers is that of the data that it has planned, even while the server is running.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use serde_json::Value as Json;

use super::database::Cursor;
use super::row::Row;
use super::table::{Part, Source, Table, for_ids};
use gaggle_ops::error::Error;

/// The hash of a row `t`.
const HASH: &str = "hashtextextended(t::text, 0) AS checksum";
/// The sums are reduced by this, so that they fit a JSON number.
const MODULUS: i64 = i64::MAX;
/// The pages of checksums that are returned at once. Each batch costs a query for its remote accounts.
const BRIEF_PAGES: usize = 10;

/// What a listing must say about each row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    /// A row may come without its columns.
    Checksum,
    /// Nothing will be remembered, so no checksum is computed.
    Columns,
    Both,
}

/// A row as a listing names it.
pub(crate) struct Listed {
    pub(crate) id: String,
    /// Zero unless its table is tracked, and the listing has checksums.
    pub(crate) checksum: i64,
    /// With its parts, unless the listing is brief.
    pub(crate) row: Option<Row>,
}

impl Listed {
    fn brief(row: &Row) -> Self {
        Self { id: row.string("id"), checksum: row.number("checksum").unwrap_or_default(), row: None }
    }
}

/// The position in the rows of a table.
pub(crate) struct Listing<'a> {
    source: &'a Source,
    table: &'a Table,
    cursor: Cursor<'a>,
    detail: Detail,
}

impl Listing<'_> {
    /// The next rows. There are none at the end.
    pub(crate) async fn page(&mut self) -> Result<Vec<Listed>, Error> {
        if self.detail != Detail::Checksum {
            return self.source.whole(self.table, self.cursor.page().await?, self.detail).await;
        }
        let mut listed = Vec::new();
        for _ in 0..BRIEF_PAGES {
            listed.extend(self.cursor.page().await?.iter().map(Listed::brief));
        }
        Ok(listed)
    }
}

impl Source {
    /// What a listing of a table says, if this is wanted.
    fn detail(&self, table: &Table, wanted: Detail) -> Detail {
        match wanted {
            _ if !table.is_tracked => Detail::Columns,
            Detail::Checksum if !self.database.is_postgres() => Detail::Both,
            Detail::Checksum | Detail::Columns | Detail::Both => wanted,
        }
    }

    /// A query for rows of a table or of one of its parts, with their hashes if the database computes those.
    fn with_checksum(&self, sql: &str, detail: Detail) -> String {
        let is_hashed = detail == Detail::Both && self.database.is_postgres();
        if is_hashed { format!("SELECT t.*, {HASH} FROM ({sql}) t") } else { sql.to_owned() }
    }

    fn listing_query(&self, table: &Table, detail: Detail) -> String {
        if detail == Detail::Checksum { self.checksums_query(table) } else { self.with_checksum(&table.sql(), detail) }
    }

    /// Lists a table.
    pub(crate) async fn list<'a>(&'a self, table: &'a Table, wanted: Detail) -> Result<Listing<'a>, Error> {
        let detail = self.detail(table, wanted);
        let cursor = self.database.cursor(&self.listing_query(table, detail)).await?;
        Ok(Listing { source: self, table, cursor, detail })
    }

    /// Lists those of some accounts that are remote, in the same way.
    pub(crate) async fn list_remote(&self, ids: &[&str], wanted: Detail) -> Result<Vec<Listed>, Error> {
        let table = &self.remote_accounts;
        let detail = self.detail(table, wanted);
        let Some(sql) = for_ids(&self.listing_query(table, detail), ids.iter().copied()) else { return Ok(Vec::new()) };
        let rows = self.database.rows(&sql).await?;
        if detail == Detail::Checksum {
            return Ok(rows.iter().map(Listed::brief).collect());
        }
        self.whole(table, rows, detail).await
    }

    /// Reads some rows of one listing, if that was brief. A row that has vanished meanwhile is left out.
    pub(crate) async fn read(&self, table: &Table, listed: Vec<Listed>) -> Result<Vec<Listed>, Error> {
        let unread = listed.iter().filter(|one| one.row.is_none()).map(|one| one.id.as_str());
        let sql = self.with_checksum(&table.rows_where("t.id IN ({ids}) ORDER BY t.id"), Detail::Both);
        match for_ids(&sql, unread) {
            Some(sql) => self.whole(table, self.database.rows(&sql).await?, Detail::Both).await,
            None => Ok(listed),
        }
    }

    async fn whole(&self, table: &Table, rows: Vec<Row>, detail: Detail) -> Result<Vec<Listed>, Error> {
        let checksum = |row: &Row| if detail == Detail::Both { self.checksum(table, row) } else { 0 };
        let listed = |row: Row| Listed { id: row.string("id"), checksum: checksum(&row), row: Some(row) };
        Ok(self.complete(table, rows, detail).await?.into_iter().map(listed).collect())
    }

    /// Adds their parts to some rows of a table.
    async fn complete(&self, table: &Table, mut rows: Vec<Row>, detail: Detail) -> Result<Vec<Row>, Error> {
        for part in table.parts.iter().filter(|part| self.schema.has(part.table)) {
            let ids = Vec::from_iter(rows.iter().map(|row| row.ids(part.from)));
            let mut found = BTreeMap::<String, Vec<Json>>::new();
            let sql = self.with_checksum(&part.sql, detail);
            if let Some(sql) = for_ids(&sql, ids.iter().flatten().map(String::as_str)) {
                for row in self.database.rows(&sql).await? {
                    found.entry(row.string("link")).or_default().push(row.0.into());
                }
            }

            for (row, ids) in rows.iter_mut().zip(ids) {
                let own = ids.iter().filter_map(|id| found.get(id)).flatten().cloned();
                row.0.insert(part.name.to_owned(), own.collect());
            }
        }
        Ok(rows)
    }

    /// The checksum of a row that has its parts.
    fn checksum(&self, table: &Table, row: &Row) -> i64 {
        if self.database.is_postgres() {
            let parts = table.parts.iter().filter_map(|part| row.0.get(part.name)?.as_array()).flatten();
            let hashes = parts.map(|one| one.get("checksum")).chain([row.0.get("checksum")]);
            let sum: i128 = hashes.filter_map(|hash| hash?.as_i64()).map(i128::from).sum();
            i64::try_from(sum % i128::from(MODULUS)).unwrap_or_default()
        } else {
            crate::memo::digest(&serde_json::to_vec(&row.0).unwrap_or_default())
        }
    }

    /// The query for the id and the checksum of each row.
    ///
    /// `own` has the hash of each row, and `part_NAME` that of each row of a part. `links_NAME` has the ids that join them.
    fn checksums_query(&self, table: &Table) -> String {
        // The columns that other parts start from, of the table's own rows or of those of a part.
        let kept = |start: Option<&str>, name: &str| {
            let columns = table.parts.iter().map(Part::start).filter(|(of, _)| *of == start);
            let columns = columns.map(|(_, column)| column).filter(|column| self.schema.has_column(name, column));
            let distinct = BTreeSet::from_iter(columns.chain([start.map_or("id", |_| "link")]));
            Vec::from_iter(distinct).join(", ")
        };
        let mut sql = format!(
            "WITH own AS MATERIALIZED (SELECT {}, {HASH} FROM ({}) t)",
            kept(None, table.name),
            table.unordered()
        );
        let mut hashes = "SELECT id, checksum FROM own".to_owned();

        for part in table.parts.iter().filter(|part| self.schema.has(part.table)) {
            let (start, column) = part.start();
            let earlier = table.parts.iter().find(|earlier| Some(earlier.name) == start);
            let Some(is_array) = self.schema.is_array(earlier.map_or(table.name, |earlier| earlier.table), column)
            else {
                continue;
            };
            let link = if is_array { format!("unnest(t.{column})") } else { format!("t.{column}") };
            let links = match start {
                Some(start) => {
                    format!("SELECT l.id, {link} AS link FROM links_{start} l JOIN part_{start} t USING (link)")
                }
                None => format!("SELECT t.id, {link} AS link FROM own t"),
            };
            let name = part.name;
            let rows = part.sql.replace("{ids}", &format!("SELECT link FROM links_{name}"));
            let _ = write!(
                sql,
                ", links_{name} AS NOT MATERIALIZED (SELECT * FROM ({links}) t WHERE link IS NOT NULL),
                 part_{name} AS MATERIALIZED (SELECT {}, {HASH} FROM ({rows}) t)",
                kept(Some(name), part.table)
            );
            let _ = write!(
                hashes,
                " UNION ALL SELECT l.id, t.checksum FROM links_{name} l JOIN part_{name} t USING (link)"
            );
        }
        format!(
            "{sql} SELECT id, (sum(checksum) % {MODULUS})::bigint AS checksum FROM ({hashes}) t GROUP BY id ORDER BY id"
        )
    }
}
