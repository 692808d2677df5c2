//! Compares the tables of a database with those that a reader knows.

use std::collections::BTreeMap;

use super::database::Database;
use gaggle_ops::error::Error;

/// The tables that a database has.
pub(crate) struct Schema {
    /// Their columns, each with whether it is an array.
    tables: BTreeMap<String, BTreeMap<String, bool>>,
    /// Those whose rows no reader takes, although users may miss them.
    pub(crate) untaken: Vec<String>,
}

impl Schema {
    pub(crate) async fn read(database: &Database) -> Result<Self, Error> {
        let mut tables = BTreeMap::<String, BTreeMap<_, _>>::new();
        for row in database.columns().await? {
            tables.entry(row.string("table_name")).or_default().insert(row.string("column_name"), row.flag("is_array"));
        }
        Ok(Self { tables, untaken: Vec::new() })
    }

    pub(crate) fn has(&self, table: &str) -> bool {
        self.tables.contains_key(table)
    }

    pub(crate) fn has_column(&self, table: &str, column: &str) -> bool {
        self.is_array(table, column).is_some()
    }

    /// Whether a column is an array, if it exists.
    pub(crate) fn is_array(&self, table: &str, column: &str) -> Option<bool> {
        self.tables.get(table)?.get(column).copied()
    }

    pub(crate) fn columns(&self, table: &str) -> impl Iterator<Item = &str> {
        self.tables.get(table).into_iter().flat_map(BTreeMap::keys).map(String::as_str)
    }

    /// Rejects an unknown column in a table that is read: that of a fork may restrict who sees a post.
    ///
    /// `known` has a paragraph for each such table, with its name and its columns. The paragraph `derived` names the tables
    /// that have only caches and bookkeeping. One that starts with `#` is a comment.
    pub(crate) fn check(&mut self, known: &str) -> Result<(), Error> {
        let paragraphs = known.split("\n\n").filter_map(|paragraph| paragraph.split_once(':'));
        let known =
            BTreeMap::from_iter(paragraphs.map(|(name, words)| (name, Vec::from_iter(words.split_whitespace()))));

        let mut unknown = Vec::new();
        for (table, columns) in &self.tables {
            if let Some(known) = known.get(table.as_str()) {
                let others = columns.keys().filter(|column| !known.contains(&column.as_str()));
                unknown.extend(others.map(|column| format!("{table}.{column}")));
            } else if known.get("derived").is_none_or(|derived| !derived.contains(&table.as_str())) {
                self.untaken.push(table.clone());
            }
        }
        if unknown.is_empty() { Ok(()) } else { Err(stop(format!("the column {}", unknown.join(", ")))) }
    }
}

/// The error for something in a database whose meaning is unknown.
pub(crate) fn stop(what: String) -> Error {
    Error::invalid(format!("this release does not know {what}, so nothing was written"))
        .hint("it may restrict who sees a post: move the server to a version that docs/how-to/takeover.md lists, or wait for a later Gaggle")
}
