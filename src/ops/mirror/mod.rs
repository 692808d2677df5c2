//! Mirrors accounts, posts and relations into a database that speaks the PostgreSQL protocol.
//!
//! Each page of an export becomes one transaction, which advances the cursor and writes one [`Batch`]. So every line is
//! applied exactly once, whichever side is killed. The statements are plain SQL, so that compatible databases work too.
//!
//! Private and direct posts never reach the mirror: it reads the export in [`Scope::Unrestricted`], from which the cluster
//! omits them and every reference to them.

mod batch;

use std::time::Duration;

use rustls::{ClientConfig, RootCertStore};
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client as Database, Config};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::client::ExportCursor;
use crate::client::v2::{Client, Scope};
use crate::convert;
use crate::ops::error::Error;
use crate::ops::export::{Exporter, Page, Until};
use crate::ops::reporter::Reporter;
use batch::Batch;

/// The connect and TCP timeouts, and how long a statement may take before the operator is notified.
const DATABASE_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay before reconnecting to the database.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

/// Fails if a table is missing.
const PROBE_TABLES: &str = "SELECT 1 FROM gaggle_cursor, gaggle_people, gaggle_posts, gaggle_relations LIMIT 0";

/// Creates the missing tables, and resets the cursor so that they are filled from the beginning.
const CREATE_TABLES: &str = "
CREATE TABLE IF NOT EXISTS gaggle_cursor (cluster text PRIMARY KEY, cursor text NOT NULL);
CREATE TABLE IF NOT EXISTS gaggle_people (person text PRIMARY KEY, name text NOT NULL, since timestamptz NOT NULL);
CREATE TABLE IF NOT EXISTS gaggle_posts (post text PRIMARY KEY, author text NOT NULL, text text NOT NULL, reply_to text,
    written_at timestamptz NOT NULL, edited_at timestamptz);
CREATE TABLE IF NOT EXISTS gaggle_relations (person text NOT NULL, relation text NOT NULL, about text NOT NULL, value text,
    changed_at timestamptz NOT NULL, PRIMARY KEY (person, relation, about));
UPDATE gaggle_cursor SET cursor = '';";

/// Parses a connection string. TCP connections require TLS, unless the string sets `sslmode=disable`.
pub(crate) fn parse_address(address: &str) -> Result<Config, Error> {
    let mut config: Config = address.trim().parse().map_err(|error| Error::invalid(describe(&error)))?;
    config.connect_timeout(DATABASE_TIMEOUT).tcp_user_timeout(DATABASE_TIMEOUT).keepalives_idle(DATABASE_TIMEOUT);
    let is_tcp =
        !config.get_hostaddrs().is_empty() || config.get_hosts().iter().any(|host| matches!(host, Host::Tcp(_)));
    // The library's default falls back to plain text if the server has no TLS.
    if is_tcp && config.get_ssl_mode() == SslMode::Prefer {
        config.ssl_mode(SslMode::Require);
    }
    Ok(config)
}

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

/// Formats an error with its sources, because the library's own message says little.
fn describe(error: &tokio_postgres::Error) -> String {
    let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
    format!("database: {}", causes.map(ToString::to_string).collect::<Vec<_>>().join(": "))
}

/// Mirrors one cluster, through an operator's client, into one database.
pub(crate) struct Mirror<'a> {
    pub(crate) client: &'a Client,
    /// The cluster's name, which is the key of its cursor in the database.
    pub(crate) cluster: &'a str,
    pub(crate) database: &'a Config,
    pub(crate) reporter: &'a dyn Reporter,
}

impl Mirror<'_> {
    /// Runs until a fatal error. The first connection must succeed; after that, it reconnects without limit.
    pub(crate) async fn run(&self) -> Result<(), Error> {
        let mut database = self.wait_for(connect(self.database)).await.map_err(|error| connect_error(&error))?;
        self.reporter.notice("mirroring", &format!("mirroring {} into the database", self.cluster));
        loop {
            let mut error = match self.follow(&mut database).await {
                Ok(()) => return Ok(()),
                Err(Interruption::Transient(error)) => error,
                Err(Interruption::Fatal(error)) => return Err(error),
            };
            database = loop {
                self.reporter.notice("database", &format!("{}: retrying", describe(&error)));
                tokio::time::sleep(RECONNECT_DELAY).await;
                match self.wait_for(connect(self.database)).await {
                    Ok(database) => break database,
                    Err(next) => error = next,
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
        let mut exporter = Exporter::new(self.client, Scope::Unrestricted, start, Until::Interrupted, self.reporter);
        let mut next = exporter.next_page().await?;
        while let Some(page) = next {
            let (read, written) = tokio::join!(exporter.next_page(), self.wait_for(self.write(database, stored, page)));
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
        let (cluster, reached) = (self.cluster, convert::to_text(&page.cursor));
        let transaction = database.transaction().await?;
        let advance = "UPDATE gaggle_cursor SET cursor = $3 WHERE cluster = $1 AND cursor = $2";
        if transaction.execute(advance, &[&cluster, &stored, &reached]).await? == 0 {
            let error = Error::failed(format!("another mirror of {cluster} is writing to this database"));
            return Err(error.hint("stop one of the two").into());
        }
        Batch::of(page.lines).write(&transaction).await?;
        transaction.commit().await?;
        Ok(reached)
    }
}

#[expect(clippy::disallowed_methods, reason = "the connection's task ends when the returned client is dropped")]
async fn connect(config: &Config) -> Result<Database, tokio_postgres::Error> {
    let tls = MakeRustlsConnect::with_native_certs().map(|(tls, _)| tls).unwrap_or_else(|_| {
        let without_roots = ClientConfig::builder().with_root_certificates(RootCertStore::empty());
        MakeRustlsConnect::new(without_roots.with_no_client_auth())
    });
    let (database, connection) = config.connect(tls).await?;
    // If the connection fails, the next statement reports it.
    tokio::spawn(async move { drop(connection.await) });
    Ok(database)
}

fn connect_error(error: &tokio_postgres::Error) -> Error {
    let message = describe(error);
    // The library distinguishes these cases only by their text.
    let hint = match &message {
        text if text.contains("does not support TLS") => "on a trusted network, add sslmode=disable to the address",
        text if text.contains("certificate") => "if you trust the certificate, set SSL_CERT_FILE to its issuer's file",
        _ => "check the address",
    };
    Error::failed(message).hint(hint)
}

/// Creates the tables if one is missing, and reads the cluster's cursor. It is empty at the beginning.
async fn stored_cursor(database: &Database, cluster: &str) -> Result<String, tokio_postgres::Error> {
    if let Err(error) = database.batch_execute(PROBE_TABLES).await {
        if error.code() != Some(&SqlState::UNDEFINED_TABLE) {
            return Err(error);
        }
        database.batch_execute(CREATE_TABLES).await?;
    }
    database.execute("INSERT INTO gaggle_cursor VALUES ($1, '') ON CONFLICT (cluster) DO NOTHING", &[&cluster]).await?;
    database.query_one("SELECT cursor FROM gaggle_cursor WHERE cluster = $1", &[&cluster]).await?.try_get(0)
}
