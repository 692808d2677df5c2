//! The queries of a reader, each with the function that converts its rows.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::database::Database;
use super::row::{Converted, Row};
use super::schema::Schema;
use crate::items::Site;
use gaggle_ops::error::Error;

/// A former server that can be read.
pub struct Source {
    pub(crate) database: Database,
    pub(crate) schema: Schema,
    pub(crate) site: Site,
    /// In the order in which they are written.
    pub(crate) tables: Vec<Table>,
    /// The accounts of other servers whose ids are `{ids}`. Each is read when something refers to it.
    pub(crate) remote_accounts: Table,
    /// Why the connection to the database is not safe, if it is not.
    pub warning: Option<&'static str>,
}

/// The rows of one kind. Each has a column `id`.
pub(crate) struct Table {
    /// What the report calls them.
    pub(crate) what: &'static str,
    /// The table in which an operator finds them. If the database lacks it, there are none.
    pub(crate) name: &'static str,
    pub(crate) sql: String,
    pub(crate) turn: Turn,
    parts: Vec<Part>,
    pub(crate) convert: Box<dyn Fn(&Row) -> Converted>,
}

/// When the rows of a table are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Turn {
    InOrder,
    /// In order too, but not ahead: the cluster adds records to them that a later pass could not replace.
    InLastPass,
    /// In a second round, because they need the timestamps that the posts have got.
    AfterPosts,
}

/// The rows that belong to each row of a table. They are added to it as an array.
pub(crate) struct Part {
    /// The column that gets them.
    name: &'static str,
    /// The [ids](Row::ids) that select them.
    from: &'static str,
    /// The table that they come from.
    table: &'static str,
    /// Selects the rows for `{ids}`, each with one of those as its `link`.
    sql: String,
}

impl Table {
    /// All rows of a table.
    pub(crate) fn new(what: &'static str, name: &'static str, convert: impl Fn(&Row) -> Converted + 'static) -> Self {
        let sql = format!("SELECT * FROM {name} ORDER BY id");
        Self { what, name, sql, turn: Turn::InOrder, parts: Vec::new(), convert: Box::new(convert) }
    }

    pub(crate) fn written(self, turn: Turn) -> Self {
        Self { turn, ..self }
    }

    /// Only the rows `t` that meet a condition.
    pub(crate) fn only(self, condition: &str) -> Self {
        let sql = format!("SELECT t.* FROM {} t WHERE {condition} ORDER BY t.id", self.name);
        Self { sql, ..self }
    }

    /// The rows of another query.
    pub(crate) fn selected_by(self, sql: impl Into<String>) -> Self {
        Self { sql: sql.into(), ..self }
    }

    /// Adds the rows of a table whose column `link` is among a row's ids `from`.
    pub(crate) fn with(self, name: &'static str, from: &'static str, table: &'static str, link: &str) -> Self {
        self.with_query(
            name,
            from,
            table,
            &format!("SELECT {link} AS link, t.* FROM {table} t WHERE {link} IN ({{ids}}) ORDER BY t.id"),
        )
    }

    /// Adds the rows of a query, as in [`Part`].
    pub(crate) fn with_query(mut self, name: &'static str, from: &'static str, table: &'static str, sql: &str) -> Self {
        self.parts.push(Part { name, from, table, sql: sql.to_owned() });
        self
    }
}

/// A query with these ids. What cannot be an id is left out.
fn for_ids<'a>(sql: &str, ids: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let is_id = |id: &&str| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let quoted = BTreeSet::from_iter(ids.into_iter().filter(is_id).map(|id| format!("'{id}'")));
    (!quoted.is_empty()).then(|| sql.replace("{ids}", &Vec::from_iter(quoted).join(",")))
}

impl Source {
    /// The tables that the database has.
    pub(crate) fn tables(&self) -> impl Iterator<Item = &Table> {
        self.tables.iter().filter(|table| self.schema.has(table.name))
    }

    /// Adds their parts to some rows of a table.
    pub(crate) async fn complete(&self, table: &Table, mut rows: Vec<Row>) -> Result<Vec<Row>, Error> {
        for part in table.parts.iter().filter(|part| self.schema.has(part.table)) {
            let ids = Vec::from_iter(rows.iter().map(|row| row.ids(part.from)));
            let mut found = BTreeMap::<String, Vec<Json>>::new();
            if let Some(sql) = for_ids(&part.sql, ids.iter().flatten().map(String::as_str)) {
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

    /// The rows of those of some accounts that are remote.
    pub(crate) async fn remote_accounts(&self, ids: impl IntoIterator<Item = &str>) -> Result<Vec<Row>, Error> {
        let Some(sql) = for_ids(&self.remote_accounts.sql, ids) else { return Ok(Vec::new()) };
        self.complete(&self.remote_accounts, self.database.rows(&sql).await?).await
    }
}
