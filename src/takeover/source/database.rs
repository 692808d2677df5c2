//! Read-only connections to SQLite and PostgreSQL.

use std::fs::File;
use std::io::{BufRead as _, BufReader, BufWriter, Lines, Seek as _, Write as _};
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
const PAGE_ROWS: usize = 1_000;

/// How a database is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    /// In one transaction, so that all rows are from one moment.
    Snapshot,
    /// In a transaction for each query. A long one would keep a running server from reclaiming its deleted rows.
    Live,
}

pub(crate) enum Database {
    Sqlite(Arc<Mutex<Connection>>),
    Postgres(tokio_postgres::Client, Reading),
}

/// The position in the result of a query. A database has one at a time.
pub(crate) enum Cursor<'a> {
    /// The number of the rows that have been read from a temporary table of SQLite.
    Table(&'a Database, usize),
    /// A cursor of PostgreSQL's snapshot.
    Declared(&'a tokio_postgres::Client),
    /// A temporary file with a row on each line. It lets the query's transaction end before the rows are used.
    Saved(Lines<BufReader<File>>),
}

fn file_error(error: std::io::Error) -> Error {
    Error::failed(format!("cannot use a temporary file: {error}")).hint("set TMPDIR to a folder with free space")
}

fn sqlite_error(error: rusqlite::Error) -> Error {
    Error::failed(format!("database: {error}"))
}

impl Database {
    /// Opens a file. A writable connection would merge its `-wal` file into it, and an immutable one would miss that file.
    pub(crate) async fn sqlite(path: &Path, reading: Reading) -> Result<Self, Error> {
        let unreadable = |error: String| Error::invalid(format!("cannot read {}: {error}", path.display()));
        std::fs::File::open(path).map_err(|error| unreadable(error.to_string()))?;
        let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY);
        let connection = connection.map_err(|error| unreadable(error.to_string()))?;

        let database = Self::Sqlite(Arc::new(Mutex::new(connection)));
        if reading == Reading::Snapshot {
            database.rows("BEGIN").await?;
        }
        database.rows("SELECT count(*) FROM sqlite_master").await.map_err(|error| unreadable(error.message))?;
        Ok(database)
    }

    /// Connects to a server, with a warning if the connection is not protected.
    pub(crate) async fn postgres(address: &str, reading: Reading) -> Result<(Self, Option<&'static str>), Error> {
        let connector = Connector::new(address)?;
        let (client, warning) = connector.connect().await?;
        if reading == Reading::Snapshot {
            begin(&client).await?;
        }
        Ok((Self::Postgres(client, reading), warning.or(connector.warning())))
    }

    pub(crate) fn is_postgres(&self) -> bool {
        matches!(self, Self::Postgres(..))
    }

    /// The result of a query that has few rows.
    pub(crate) async fn rows(&self, sql: &str) -> Result<Vec<Row>, Error> {
        match self {
            Self::Sqlite(connection) => {
                let connection = Arc::clone(connection);
                let sql = sql.to_owned();
                let rows =
                    spawn_blocking(move || query(&connection.lock().unwrap_or_else(PoisonError::into_inner), &sql));
                rows.await?.map_err(sqlite_error)
            }
            Self::Postgres(client, _) => Ok(lines(&execute(client, &as_json(sql)).await?).map(parse).collect()),
        }
    }

    /// Starts a query with any number of rows. It is evaluated once.
    pub(crate) async fn cursor(&self, sql: &str) -> Result<Cursor<'_>, Error> {
        let declaration = format!("CLOSE ALL; DECLARE pages NO SCROLL CURSOR FOR {}", as_json(sql));
        match self {
            Self::Sqlite(_) => {
                self.rows("DROP TABLE IF EXISTS temp.pages").await?;
                self.rows(&format!("CREATE TEMP TABLE pages AS {sql}")).await?;
                Ok(Cursor::Table(self, 0))
            }
            Self::Postgres(client, Reading::Snapshot) => {
                execute(client, &declaration).await.map(|_| Cursor::Declared(client))
            }
            Self::Postgres(client, Reading::Live) => {
                begin(client).await?;
                execute(client, &declaration).await?;
                let saved = save(client).await?;
                execute(client, "COMMIT").await.map(|_| Cursor::Saved(BufReader::new(saved).lines()))
            }
        }
    }

    /// Each column, as `table_name`, `column_name` and `is_array`. A virtual table may need a module that only its server has.
    pub(crate) async fn columns(&self) -> Result<Vec<Row>, Error> {
        let sql = match self {
            Self::Sqlite(_) => {
                "SELECT t.name AS table_name, c.name AS column_name
                 FROM (SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0) t, pragma_table_info(t.name) c"
            }
            Self::Postgres(..) => {
                "SELECT t.relname AS table_name, c.attname AS column_name, format_type(c.atttypid, NULL) LIKE '%[]' AS is_array
                 FROM pg_class t JOIN pg_attribute c ON c.attrelid = t.oid AND c.attnum > 0 AND NOT c.attisdropped
                 WHERE t.relkind IN ('r', 'p') AND t.relnamespace = current_schema()::regnamespace"
            }
        };
        self.rows(sql).await
    }
}

impl Cursor<'_> {
    /// The next rows. There are none at the end.
    pub(crate) async fn page(&mut self) -> Result<Vec<Row>, Error> {
        match self {
            Self::Table(database, passed) => {
                let sql = format!("SELECT * FROM temp.pages WHERE rowid > {passed} ORDER BY rowid LIMIT {PAGE_ROWS}");
                database.rows(&sql).await.inspect(|rows| *passed += rows.len())
            }
            Self::Declared(client) => Ok(lines(&fetch(client).await?).map(parse).collect()),
            Self::Saved(lines) => lines.take(PAGE_ROWS).map(|line| Ok(parse(&line.map_err(file_error)?))).collect(),
        }
    }
}

async fn execute(client: &tokio_postgres::Client, sql: &str) -> Result<Vec<SimpleQueryMessage>, Error> {
    client.simple_query(sql).await.map_err(|error| Error::failed(describe(&error)))
}

/// Begins a transaction whose cursors are read to their ends, and which may wait while files are copied. Compiling a query
/// would take longer than running it.
async fn begin(client: &tokio_postgres::Client) -> Result<(), Error> {
    let sql = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
               SET LOCAL cursor_tuple_fraction = 1; SET LOCAL jit = off;
               SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0";
    execute(client, sql).await.map(drop)
}

async fn fetch(client: &tokio_postgres::Client) -> Result<Vec<SimpleQueryMessage>, Error> {
    execute(client, &format!("FETCH {PAGE_ROWS} FROM pages")).await
}

/// Reads the declared cursor into a temporary file.
async fn save(client: &tokio_postgres::Client) -> Result<File, Error> {
    let mut file = BufWriter::new(tempfile::tempfile().map_err(file_error)?);
    loop {
        let page = fetch(client).await?;
        if lines(&page).next().is_none() {
            break;
        }
        // A column of the type `json` keeps its line breaks, which are only ever between its values.
        lines(&page).try_for_each(|line| writeln!(file, "{}", line.replace('\n', " "))).map_err(file_error)?;
    }

    let mut file = file.into_inner().map_err(|error| file_error(error.into_error()))?;
    file.rewind().map_err(file_error)?;
    Ok(file)
}

fn as_json(sql: &str) -> String {
    format!("SELECT to_json(found) FROM ({sql}) found")
}

/// The one column of each row in the result of such a query.
fn lines(messages: &[SimpleQueryMessage]) -> impl Iterator<Item = &str> {
    messages.iter().filter_map(|message| if let SimpleQueryMessage::Row(row) = message { row.get(0) } else { None })
}

fn parse(line: &str) -> Row {
    Row::of(serde_json::from_str(line).unwrap_or_default())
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
