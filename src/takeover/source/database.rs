//! Read-only connections to SQLite and PostgreSQL. Each sees one snapshot of its database.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags};
use serde_json::{Map, Value as Json};
use tokio_postgres::SimpleQueryMessage;

use super::row::Row;
use gaggle_net::tasks::spawn_blocking;
use gaggle_ops::error::Error;
use gaggle_ops::mirror::{Connector, describe};

/// The rows of one page.
const PAGE_ROWS: usize = 500;

pub(crate) enum Database {
    Sqlite(Arc<Mutex<Connection>>),
    Postgres(tokio_postgres::Client),
}

/// The position in the result of a query. A database has one at a time.
pub(crate) struct Cursor<'a> {
    database: &'a Database,
    passed: usize,
}

fn sqlite_error(error: rusqlite::Error) -> Error {
    Error::failed(format!("database: {error}"))
}

impl Database {
    /// Opens a file. A writable connection would merge its `-wal` file into it, and an immutable one would miss that file.
    pub(crate) async fn sqlite(path: &Path) -> Result<Self, Error> {
        let unreadable = |error: String| Error::invalid(format!("cannot read {}: {error}", path.display()));
        std::fs::File::open(path).map_err(|error| unreadable(error.to_string()))?;
        let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY);
        let connection = connection.map_err(|error| unreadable(error.to_string()))?;

        let database = Self::Sqlite(Arc::new(Mutex::new(connection)));
        database.execute("BEGIN").await?;
        database.rows("SELECT count(*) FROM sqlite_master").await.map_err(|error| unreadable(error.message))?;
        Ok(database)
    }

    /// Connects to a server, with a warning if the connection is not protected.
    pub(crate) async fn postgres(address: &str) -> Result<(Self, Option<&'static str>), Error> {
        let connector = Connector::new(address)?;
        let (client, warning) = connector.connect().await?;

        let database = Self::Postgres(client);
        database.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY").await?;
        // Every cursor is read to its end, and the transaction waits while a page is written.
        let settings =
            ["cursor_tuple_fraction = 1", "statement_timeout = 0", "idle_in_transaction_session_timeout = 0"];
        for setting in settings {
            database.execute(&format!("SET LOCAL {setting}")).await?;
        }
        Ok((database, warning.or(connector.warning())))
    }

    /// The result of a query that has few rows.
    pub(crate) async fn rows(&self, sql: &str) -> Result<Vec<Row>, Error> {
        match self {
            Self::Sqlite(_) => self.execute(sql).await,
            Self::Postgres(_) => self.execute(&as_json(sql)).await,
        }
    }

    /// Starts a query with any number of rows. It is evaluated once.
    pub(crate) async fn cursor(&self, sql: &str) -> Result<Cursor<'_>, Error> {
        let statements = match self {
            Self::Sqlite(_) => {
                ["DROP TABLE IF EXISTS temp.pages".to_owned(), format!("CREATE TEMP TABLE pages AS {sql}")]
            }
            Self::Postgres(_) => {
                ["CLOSE ALL".to_owned(), format!("DECLARE pages NO SCROLL CURSOR FOR {}", as_json(sql))]
            }
        };
        for statement in statements {
            self.execute(&statement).await?;
        }
        Ok(Cursor { database: self, passed: 0 })
    }

    /// Each column, as `table_name` and `column_name`.
    pub(crate) async fn columns(&self) -> Result<Vec<Row>, Error> {
        let sql = match self {
            Self::Sqlite(_) => {
                "SELECT t.name AS table_name, c.name AS column_name
                 FROM sqlite_master t, pragma_table_info(t.name) c WHERE t.type = 'table'"
            }
            Self::Postgres(_) => {
                "SELECT t.relname AS table_name, c.attname AS column_name
                 FROM pg_class t JOIN pg_attribute c ON c.attrelid = t.oid AND c.attnum > 0 AND NOT c.attisdropped
                 WHERE t.relkind IN ('r', 'p') AND t.relnamespace = current_schema()::regnamespace"
            }
        };
        self.rows(sql).await
    }

    /// Runs a statement. In PostgreSQL, its one column must be a row as JSON.
    async fn execute(&self, sql: &str) -> Result<Vec<Row>, Error> {
        match self {
            Self::Sqlite(connection) => {
                let connection = Arc::clone(connection);
                let sql = sql.to_owned();
                let rows =
                    spawn_blocking(move || query(&connection.lock().unwrap_or_else(PoisonError::into_inner), &sql));
                rows.await?.map_err(sqlite_error)
            }
            Self::Postgres(client) => {
                let messages = client.simple_query(sql).await.map_err(|error| Error::failed(describe(&error)))?;
                let row = |message: SimpleQueryMessage| {
                    let SimpleQueryMessage::Row(row) = message else { return None };
                    Some(Row::of(serde_json::from_str(row.get(0)?).unwrap_or_default()))
                };
                Ok(messages.into_iter().filter_map(row).collect())
            }
        }
    }
}

impl Cursor<'_> {
    /// The next rows. There are none at the end.
    pub(crate) async fn page(&mut self) -> Result<Vec<Row>, Error> {
        let sql = match self.database {
            Database::Sqlite(_) => {
                format!("SELECT * FROM temp.pages WHERE rowid > {} ORDER BY rowid LIMIT {PAGE_ROWS}", self.passed)
            }
            Database::Postgres(_) => format!("FETCH {PAGE_ROWS} FROM pages"),
        };
        let rows = self.database.execute(&sql).await?;
        self.passed += rows.len();
        Ok(rows)
    }
}

fn as_json(sql: &str) -> String {
    format!("SELECT to_jsonb(found) FROM ({sql}) found")
}

fn query(connection: &Connection, sql: &str) -> rusqlite::Result<Vec<Row>> {
    let mut statement = connection.prepare(sql)?;
    let names = Vec::from_iter(statement.column_names().into_iter().map(str::to_owned));
    let convert = |row: &rusqlite::Row<'_>| {
        let mut columns = Map::new();
        for (index, name) in names.iter().enumerate() {
            let value = match row.get_ref(index)? {
                ValueRef::Null => Json::Null,
                ValueRef::Integer(number) => number.into(),
                ValueRef::Real(number) => number.into(),
                ValueRef::Text(bytes) | ValueRef::Blob(bytes) => String::from_utf8_lossy(bytes).into(),
            };
            columns.insert(name.clone(), value);
        }
        Ok(Row(columns))
    };
    statement.query_map([], convert)?.collect()
}
