//! The queries of a reader, each with the function that converts its rows.

use std::collections::BTreeSet;

use super::database::Database;
use super::row::{Converted, Fault, Row};
use super::schema::Schema;
use crate::items::Site;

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
    columns: String,
    /// What a row `t` must meet.
    condition: String,
    /// A query that replaces those two.
    query: Option<String>,
    pub(crate) turn: Turn,
    /// Whether a later pass skips the rows whose [checksums](super::checksums) are as before.
    pub(crate) is_tracked: bool,
    /// The column with the account that is told if a row is narrowed or omitted.
    pub(crate) owner: Option<&'static str>,
    pub(super) parts: Vec<Part>,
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
    pub(super) name: &'static str,
    /// The [ids](Row::ids) that select them.
    pub(super) from: &'static str,
    /// The table that they come from.
    pub(super) table: &'static str,
    /// Selects the rows for `{ids}`, each with one of those as its `link`.
    pub(super) sql: String,
}

impl Part {
    /// The earlier part that has its ids, if the row itself does not, and their column.
    pub(super) fn start(&self) -> (Option<&'static str>, &'static str) {
        self.from.split_once('.').map_or((None, self.from), |(part, column)| (Some(part), column))
    }
}

impl Table {
    /// All rows of a table.
    pub(crate) fn new(what: &'static str, name: &'static str, convert: impl Fn(&Row) -> Converted + 'static) -> Self {
        Self {
            what,
            name,
            columns: "t.*".to_owned(),
            condition: "true".to_owned(),
            query: None,
            turn: Turn::InOrder,
            is_tracked: false,
            owner: None,
            parts: Vec::new(),
            convert: Box::new(convert),
        }
    }

    /// A table of which no row can be taken.
    pub(crate) fn omitted(what: &'static str, name: &'static str, reason: &'static str) -> Self {
        Self::new(what, name, move |_| Fault::omitted(reason))
    }

    /// The query for its rows, in their order.
    pub(super) fn sql(&self) -> String {
        self.query.clone().unwrap_or_else(|| format!("{} ORDER BY t.id", self.unordered()))
    }

    /// The same in any order, for a table without a query of its own.
    pub(super) fn unordered(&self) -> String {
        self.rows_where(&self.condition)
    }

    pub(super) fn rows_where(&self, condition: &str) -> String {
        format!("SELECT {} FROM {} t WHERE {condition}", self.columns, self.name)
    }

    /// Tracks a table that may be large. It must have no query of its own, and its turn must be [`Turn::InOrder`].
    pub(crate) fn tracked(self) -> Self {
        Self { is_tracked: true, ..self }
    }

    pub(crate) fn owned_by(self, column: &'static str) -> Self {
        Self { owner: Some(column), ..self }
    }

    /// With other expressions than all columns of `t`.
    pub(crate) fn selecting(self, columns: String) -> Self {
        Self { columns, ..self }
    }

    pub(crate) fn written(self, turn: Turn) -> Self {
        Self { turn, ..self }
    }

    /// Only the rows `t` that meet a condition.
    pub(crate) fn only(self, condition: &str) -> Self {
        Self { condition: condition.to_owned(), ..self }
    }

    /// The rows of another query.
    pub(crate) fn selected_by(self, sql: impl Into<String>) -> Self {
        Self { query: Some(sql.into()), ..self }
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
pub(super) fn for_ids<'a>(sql: &str, ids: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let is_id = |id: &&str| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let quoted = BTreeSet::from_iter(ids.into_iter().filter(is_id).map(|id| format!("'{id}'")));
    (!quoted.is_empty()).then(|| sql.replace("{ids}", &Vec::from_iter(quoted).join(",")))
}

impl Source {
    /// The tables that the database has.
    pub(crate) fn tables(&self) -> impl Iterator<Item = &Table> {
        self.tables.iter().filter(|table| self.schema.has(table.name))
    }
}
