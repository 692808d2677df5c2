//! Mirrors accounts, posts and relations into a database that speaks the PostgreSQL protocol.
//!
//! Each page of an export becomes one transaction, which advances the cursor and writes one [`Batch`]. So every line is
//! applied exactly once, whichever side is killed. The statements are plain SQL, so that compatible databases work too.
//! None is prepared under a name, because a pool in transaction mode shares each connection among its clients.
//!
//! Private and direct posts never reach the mirror: it reads the export in [`Scope::Public`], from which the cluster
//! omits them and every reference to them.

mod batch;
mod chain;
mod connection;
mod conninfo;
mod dates;
mod parameters;
mod passfile;
mod tls;

use std::time::Duration;

use tokio_postgres::Client as Database;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::Type;

use crate::Work;
use crate::error::Error;
use crate::export::{Exporter, Page, Until};
use crate::reporter::Reporter;
use batch::Batch;
use connection::DATABASE_TIMEOUT;
pub use connection::{Connector, describe};
use gaggle_base::convert;
use gaggle_client::ExportCursor;
use gaggle_client::v2::{Client, Scope};

/// The delay before reconnecting to the database.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

/// Fails if a table is missing. No statement joins tables, because a database that shards them may not support that.
const PROBE_TABLES: &str = "SELECT 1 FROM gaggle_cursor LIMIT 0; SELECT 1 FROM gaggle_people LIMIT 0;
SELECT 1 FROM gaggle_posts LIMIT 0; SELECT 1 FROM gaggle_relations LIMIT 0";

/// Creates the missing tables, and resets the cursor so that they are filled from the beginning.
const CREATE_TABLES: &str = "
CREATE TABLE IF NOT EXISTS gaggle_cursor (cluster text PRIMARY KEY, cursor text NOT NULL);
CREATE TABLE IF NOT EXISTS gaggle_people (person text PRIMARY KEY, name text NOT NULL, since timestamptz NOT NULL);
CREATE TABLE IF NOT EXISTS gaggle_posts (post text PRIMARY KEY, author text NOT NULL, text text NOT NULL, reply_to text,
    written_at timestamptz NOT NULL, edited_at timestamptz);
CREATE TABLE IF NOT EXISTS gaggle_relations (person text NOT NULL, relation text NOT NULL, about text NOT NULL, value text,
    changed_at timestamptz NOT NULL, PRIMARY KEY (person, relation, about));
UPDATE gaggle_cursor SET cursor = '';";

/// Why mirroring stopped.
enum Interruption {
    /// A database error that reconnecting may fix.
    Transient(tokio_postgres::Error),
    /// An error that the operator must fix.
    Fatal(Error),
}

impl From<tokio_postgres::Error> for Interruption {
    fn from(error: tokio_postgres::Error) -> Self {
        // The SQLSTATE classes for invalid data, violated constraints, and missing privileges or columns. A missing table is
        // transient, because it is recreated.
        let is_fatal = |state: &SqlState| {
            *state != SqlState::UNDEFINED_TABLE
                && ["22", "23", "42"].iter().any(|class| state.code().starts_with(class))
        };
        if error.code().is_some_and(is_fatal) {
            let hint =
                "the database must use UTF8, and its user must be allowed to create and change the gaggle_ tables";
            return Self::Fatal(Error::failed(describe(&error)).hint(hint));
        }
        Self::Transient(error)
    }
}

impl From<Error> for Interruption {
    fn from(error: Error) -> Self {
        Self::Fatal(error)
    }
}

/// Mirrors one cluster, through an operator's client, into one database.
pub struct Mirror<'a> {
    pub client: &'a Client,
    /// The cluster's name, which is the key of its cursor in the database.
    pub cluster: &'a str,
    pub database: &'a Connector,
    pub reporter: &'a dyn Reporter,
}

impl Mirror<'_> {
    /// Runs until a fatal error. The first connection must succeed; after that, it reconnects without limit.
    pub fn run(&self) -> Work<'_, ()> {
        Box::pin(self.keep_mirroring())
    }

    async fn keep_mirroring(&self) -> Result<(), Error> {
        let (mut database, mut plaintext) = self.wait_for(self.database.connect()).await?;
        self.reporter.notice("mirroring", &format!("mirroring {} into the database", self.cluster));
        if let Some(warning) = self.database.warning() {
            self.reporter.notice("unverified", warning);
        }
        loop {
            if let Some(warning) = plaintext {
                self.reporter.notice("plaintext", warning);
            }
            let mut error = match self.follow(&mut database).await {
                Ok(()) => return Ok(()),
                Err(Interruption::Transient(error)) => describe(&error),
                Err(Interruption::Fatal(error)) => return Err(error),
            };
            (database, plaintext) = loop {
                self.reporter.notice("database", &format!("{error}: retrying"));
                tokio::time::sleep(RECONNECT_DELAY).await;
                match self.wait_for(self.database.connect()).await {
                    Ok(connected) => break connected,
                    Err(next) => error = next.message,
                }
            };
        }
    }

    /// Waits without a timeout, and reports a long wait. A lock, as for `CREATE INDEX`, would block a new connection too.
    async fn wait_for<T>(&self, response: impl Future<Output = T>) -> T {
        tokio::pin!(response);
        if let Ok(response) = tokio::time::timeout(DATABASE_TIMEOUT, &mut response).await {
            return response;
        }
        self.reporter.notice("database", "the database is not responding: waiting (see `pg_stat_activity` for locks)");
        response.await
    }

    /// Applies the export from the stored cursor on. It reads each page while it writes the previous one.
    async fn follow(&self, database: &mut Database) -> Result<(), Interruption> {
        let mut stored = self.wait_for(stored_cursor(database, self.cluster)).await?;
        let invalid = || Error::failed("the cursor in gaggle_cursor is invalid").hint("drop the gaggle_ tables");
        let start = if stored.is_empty() {
            ExportCursor::default()
        } else {
            convert::from_text(&stored).ok_or_else(invalid)?
        };
        let mut exporter = Exporter::new(self.client, Scope::Public, start, Until::Interrupted, self.reporter);
        let mut next = exporter.next_page().await?;
        let mut corrected = None;
        while let Some(page) = next {
            // Before the next page is read, which then has the right dates. A failed query is repeated with that page.
            let redated = self.client.calendar().await.ok().and_then(|calendar| calendar.last_redating());
            let write = async {
                let reached = self.write(database, stored, page).await?;
                if let Some(date) = redated.filter(|date| corrected.replace(*date) != Some(*date)) {
                    dates::correct(database, date, self.client.cluster_time()).await?;
                }
                Ok::<_, Interruption>(reached)
            };
            let (read, written) = tokio::join!(exporter.next_page(), self.wait_for(write));
            stored = written?;
            next = read?;
        }
        Ok(())
    }

    /// Writes a page in one transaction, if the database's cursor still equals `stored`. Returns the new cursor.
    async fn write(&self, database: &mut Database, stored: String, page: Page) -> Result<String, Interruption> {
        if page.lines.is_empty() {
            return Ok(stored);
        }
        let cluster = self.cluster;
        let reached = convert::to_text(&page.cursor);
        let transaction = database.transaction().await?;
        let advance = "UPDATE gaggle_cursor SET cursor = $3 WHERE cluster = $1 AND cursor = $2";
        let advanced = transaction
            .execute_typed(advance, &[(&cluster, Type::TEXT), (&stored, Type::TEXT), (&reached, Type::TEXT)])
            .await?;
        if advanced == 0 {
            let error = Error::failed(format!("another mirror of {cluster} is writing to this database"));
            return Err(error.hint("stop one of the two").into());
        }
        Batch::of(page.lines).write(&transaction).await?;
        transaction.commit().await?;
        Ok(reached)
    }
}

/// Creates the tables if one is missing, and reads the cluster's cursor. It is empty at the beginning.
async fn stored_cursor(database: &Database, cluster: &str) -> Result<String, tokio_postgres::Error> {
    if let Err(error) = database.batch_execute(PROBE_TABLES).await {
        if error.code() != Some(&SqlState::UNDEFINED_TABLE) {
            return Err(error);
        }
        database.batch_execute(CREATE_TABLES).await?;
    }

    let insert = "INSERT INTO gaggle_cursor VALUES ($1, '') ON CONFLICT (cluster) DO NOTHING";
    database.execute_typed(insert, &[(&cluster, Type::TEXT)]).await?;
    let select = "SELECT cursor FROM gaggle_cursor WHERE cluster = $1";
    database.query_typed_one(select, &[(&cluster, Type::TEXT)]).await?.try_get(0)
}
