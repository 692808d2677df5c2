//! `mirror`: keeps people, posts and relations up to date in a database that speaks PostgreSQL's protocol.
//!
//! Each answer of an export becomes one transaction: the cursor moves, and each table gets one statement with all its rows.
//! So everything counts once, whichever side is killed. The statements are plain SQL, which other databases with this protocol
//! know, too.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use rustls::{ClientConfig, RootCertStore};
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config, Transaction};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::cli::context::Context;
use crate::cli::copies::{Line, SetTo, What};
use crate::cli::failure::Failure;
use crate::cli::runner::{Verb, as_operator};
use crate::cli::session::Session;
use crate::cli::tasks::spawn;
use crate::cli::verbs::export::{LOOK_EVERY, Until, next};
use crate::client::ExportCursor;
use crate::convert;

/// How long a connection may take, how long its machine may be silent, and after how long people are told of a wait.
const DATABASE_WAIT: Duration = Duration::from_secs(10);
/// The pause before a database is asked again that was lost.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Fails if a table is missing.
const ALL_TABLES: &str = "SELECT 1 FROM gaggle_cursor, gaggle_people, gaggle_posts, gaggle_relations LIMIT 0";

/// Makes what is missing, and has it filled from the beginning.
const TABLES: &str = "
CREATE TABLE IF NOT EXISTS gaggle_cursor (cluster text PRIMARY KEY, cursor text NOT NULL);
CREATE TABLE IF NOT EXISTS gaggle_people (person text PRIMARY KEY, name text NOT NULL, since timestamptz NOT NULL);
CREATE TABLE IF NOT EXISTS gaggle_posts (post text PRIMARY KEY, author text NOT NULL, text text NOT NULL, reply_to text,
    written_at timestamptz NOT NULL, edited_at timestamptz);
CREATE TABLE IF NOT EXISTS gaggle_relations (person text NOT NULL, relation text NOT NULL, about text NOT NULL, value text,
    changed_at timestamptz NOT NULL, PRIMARY KEY (person, relation, about));
UPDATE gaggle_cursor SET cursor = '';";

/// For operators: keep people, posts and relations up to date in a PostgreSQL database
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle mirror postgres://gaggle:PASSWORD@db.example.org/gaggle\n  gaggle mirror 'host=/var/run/postgresql dbname=gaggle'"
)]
pub(crate) struct Mirror {
    /// The database: a postgres:// address, or words such as host=... dbname=...; '-' reads it from standard input
    database: String,
}

impl Verb for Mirror {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let mut address = self.database;
        if address == "-" {
            // The list of processes shows arguments, and with them a password.
            address = std::io::read_to_string(std::io::stdin()).map_err(|error| Failure::failed(error.to_string()))?;
        }
        let mut config: Config =
            address.trim().parse().map_err(|error: tokio_postgres::Error| Failure::usage(described(&error)))?;
        config.connect_timeout(DATABASE_WAIT).tcp_user_timeout(DATABASE_WAIT).keepalives_idle(DATABASE_WAIT);
        // The library would go on without encryption if the server has none.
        let is_far =
            !config.get_hostaddrs().is_empty() || config.get_hosts().iter().any(|host| matches!(host, Host::Tcp(_)));
        if is_far && config.get_ssl_mode() == SslMode::Prefer {
            config.ssl_mode(SslMode::Require);
        }
        let cluster = context.target()?.cluster;
        as_operator(context, async |session| mirror(session, &config, &cluster).await)
    }
}

/// Why a mirror stands still.
enum Trouble {
    /// The database is lost, and may come back.
    Database(tokio_postgres::Error),
    /// Nothing will help but a person.
    End(Failure),
}

impl From<tokio_postgres::Error> for Trouble {
    fn from(error: tokio_postgres::Error) -> Self {
        // The classes of SQLSTATE for data that does not fit, broken constraints, and missing rights or columns. Tables are made anew.
        let is_lasting = |state: &SqlState| {
            *state != SqlState::UNDEFINED_TABLE
                && ["22", "23", "42"].iter().any(|class| state.code().starts_with(class))
        };
        if error.code().is_some_and(is_lasting) {
            let hint =
                "the user must be allowed to make and change the gaggle_ tables, in a database with the encoding UTF8";
            return Self::End(Failure::failed(described(&error)).hint(hint));
        }
        Self::Database(error)
    }
}

impl From<Failure> for Trouble {
    fn from(failure: Failure) -> Self {
        Self::End(failure)
    }
}

/// An error with its causes: the first line of this library says little.
fn described(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source()).map(ToString::to_string);
    format!("the database: {}", causes.collect::<Vec<_>>().join(": "))
}

async fn mirror(session: &Session, config: &Config, cluster: &str) -> Result<(), Failure> {
    let mut database = patiently(session, connect(config)).await.map_err(|error| {
        let message = described(&error);
        // The library has no other way to tell these apart.
        let hint = match &message {
            text if text.contains("does not support TLS") => {
                "if nobody can read along on the way, add sslmode=disable to the address"
            }
            text if text.contains("certificate") => {
                "if that certificate is right, name the file of its issuer in SSL_CERT_FILE"
            }
            _ => "is the address right?",
        };
        Failure::failed(message).hint(hint)
    })?;
    session.output().notice("mirroring", &format!("everything of {cluster} goes into the database from now on"));
    loop {
        let Err(trouble) = follow(session, &mut database, cluster).await else { return Ok(()) };
        let mut error = match trouble {
            Trouble::Database(error) => error,
            Trouble::End(failure) => return Err(failure),
        };
        database = loop {
            session.output().notice("database", &format!("{}: trying again", described(&error)));
            tokio::time::sleep(AGAIN_AFTER).await;
            match patiently(session, connect(config)).await {
                Ok(database) => break database,
                Err(next) => error = next,
            }
        };
    }
}

/// Waits as long as it takes. Whoever holds a lock, such as to make an index, would have a new connection wait as well.
async fn patiently<T>(session: &Session, answer: impl Future<Output = T>) -> T {
    tokio::pin!(answer);
    if let Ok(answer) = tokio::time::timeout(DATABASE_WAIT, &mut answer).await {
        return answer;
    }
    session.output().notice("database", "the database does not answer: waiting (`pg_stat_activity` shows for whom)");
    answer.await
}

async fn connect(config: &Config) -> Result<Client, tokio_postgres::Error> {
    let tls = MakeRustlsConnect::with_native_certs().map(|(tls, _)| tls).unwrap_or_else(|_| {
        let nobody = ClientConfig::builder().with_root_certificates(RootCertStore::empty());
        MakeRustlsConnect::new(nobody.with_no_client_auth())
    });
    let (client, connection) = config.connect(tls).await?;
    // Its error comes with the next statement, too.
    spawn(async move { drop(connection.await) });
    Ok(client)
}

/// Makes the tables if one is missing, and reads where the database stands.
async fn stored_cursor(database: &Client, cluster: &str) -> Result<String, tokio_postgres::Error> {
    if let Err(error) = database.batch_execute(ALL_TABLES).await {
        if error.code() != Some(&SqlState::UNDEFINED_TABLE) {
            return Err(error);
        }
        database.batch_execute(TABLES).await?;
    }
    database.execute("INSERT INTO gaggle_cursor VALUES ($1, '') ON CONFLICT (cluster) DO NOTHING", &[&cluster]).await?;
    database.query_one("SELECT cursor FROM gaggle_cursor WHERE cluster = $1", &[&cluster]).await?.try_get(0)
}

/// Writes what happens, from where the database stands, until something fails.
async fn follow(session: &Session, database: &mut Client, cluster: &str) -> Result<(), Trouble> {
    let mut stored = patiently(session, stored_cursor(database, cluster)).await?;
    let unknown = || Failure::failed("the cursor in gaggle_cursor is not one of ours").hint("drop the gaggle_ tables");
    let start =
        if stored.is_empty() { ExportCursor::default() } else { convert::from_text(&stored).ok_or_else(unknown)? };
    let mut page = next(session, start, Until::Interrupted).await?;
    loop {
        let (lines, reached, more) = page;
        let batch = Batch::of(lines.iter().filter_map(Line::of));
        let following = async {
            if !more {
                tokio::time::sleep(LOOK_EVERY).await;
            }
            next(session, reached.clone(), Until::Interrupted).await
        };
        let writing = async {
            if lines.is_empty() {
                return Ok(stored);
            }
            let reached = convert::to_text(&reached);
            patiently(session, write(database, cluster, (&stored, &reached), &batch)).await.map(|()| reached)
        };
        let (following, written) = tokio::join!(following, writing);
        stored = written?;
        page = following?;
    }
}

async fn write(
    database: &mut Client,
    cluster: &str,
    (before, after): (&str, &str),
    batch: &Batch,
) -> Result<(), Trouble> {
    let transaction = database.transaction().await?;
    let moved = "UPDATE gaggle_cursor SET cursor = $3 WHERE cluster = $1 AND cursor = $2";
    if transaction.execute(moved, &[&cluster, &before, &after]).await? == 0 {
        let failure = Failure::failed(format!("another mirror of {cluster} writes into this database"));
        return Err(failure.hint("end one of the two").into());
    }
    batch.write(&transaction).await?;
    Ok(transaction.commit().await?)
}

/// Rows of one transaction. No statement may change a row twice, so only the last change counts.
#[derive(Debug, Default)]
struct Batch {
    /// Person: name, time.
    people: BTreeMap<String, (String, String)>,
    /// Post: author, text, answered post, time.
    posts: BTreeMap<String, (String, String, Option<String>, String)>,
    /// Post: text, time.
    edits: BTreeMap<String, (String, String)>,
    deletes: BTreeSet<String>,
    /// Person, relation, about whom or what: value, time.
    relations: BTreeMap<(String, String, String), (Option<String>, String)>,
}

impl Batch {
    fn of(lines: impl Iterator<Item = Line>) -> Self {
        let mut batch = Self::default();
        for Line { by, at, what, .. } in lines {
            let (user, name) = by.map(|by| (by.user, by.name)).unwrap_or_default();
            // A name may have got a suffix since it was registered. Operators have none.
            if !name.is_empty() {
                batch.people.entry(user.clone()).or_insert_with(|| (String::new(), at.clone())).0 = name;
            }
            match what {
                What::Post { post, text, reply_to, .. } => {
                    batch.posts.insert(post, (user, text.to_string(), reply_to, at));
                }
                What::Edit { post, text, .. } => {
                    let last = batch.edits.entry(post).or_default();
                    if last.1 <= at {
                        *last = (text.to_string(), at);
                    }
                }
                What::Delete { post } => drop(batch.deletes.insert(post)),
                What::Set { setting, person, post, value, .. } if setting.is_public() => {
                    let value = match value {
                        SetTo::Switch(is_on) => is_on.then(|| "on".to_owned()),
                        SetTo::Text(text) => Some(text.to_string()),
                    };
                    let relation = serde_json::to_value(setting).unwrap_or_default();
                    let relation = relation.as_str().unwrap_or_default().to_owned();
                    let about = person.or(post).unwrap_or_default();
                    let last = batch.relations.entry((user, relation, about)).or_default();
                    if last.1 <= at {
                        *last = (value, at);
                    }
                }
                What::Person { .. } | What::Set { .. } => {}
            }
        }
        batch
    }

    async fn write(&self, to: &Transaction<'_>) -> Result<(), tokio_postgres::Error> {
        if !self.people.is_empty() {
            let sql = "INSERT INTO gaggle_people SELECT a, b, c::timestamptz \
                FROM unnest($1::text[], $2::text[], $3::text[]) AS batch (a, b, c) \
                ON CONFLICT (person) DO UPDATE SET name = excluded.name WHERE gaggle_people.name <> excluded.name";
            let people: Vec<_> = self.people.keys().collect();
            let (names, times): (Vec<_>, Vec<_>) = self.people.values().map(|(name, at)| (name, at)).unzip();
            to.execute(sql, &[&people, &names, &times]).await?;
        }
        if !self.posts.is_empty() {
            let sql = "INSERT INTO gaggle_posts SELECT a, b, c, d, e::timestamptz \
                FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::text[]) AS batch (a, b, c, d, e) \
                ON CONFLICT (post) DO NOTHING";
            let posts: Vec<_> = self.posts.keys().collect();
            let authors: Vec<_> = self.posts.values().map(|post| &post.0).collect();
            let texts: Vec<_> = self.posts.values().map(|post| &post.1).collect();
            let answered: Vec<_> = self.posts.values().map(|post| &post.2).collect();
            let times: Vec<_> = self.posts.values().map(|post| &post.3).collect();
            to.execute(sql, &[&posts, &authors, &texts, &answered, &times]).await?;
        }
        if !self.edits.is_empty() {
            let sql = "UPDATE gaggle_posts SET text = batch.b, edited_at = batch.c::timestamptz \
                FROM unnest($1::text[], $2::text[], $3::text[]) AS batch (a, b, c) \
                WHERE post = batch.a AND (edited_at IS NULL OR edited_at <= batch.c::timestamptz)";
            let posts: Vec<_> = self.edits.keys().collect();
            let (texts, times): (Vec<_>, Vec<_>) = self.edits.values().map(|(text, at)| (text, at)).unzip();
            to.execute(sql, &[&posts, &texts, &times]).await?;
        }
        if !self.deletes.is_empty() {
            let posts: Vec<_> = self.deletes.iter().collect();
            to.execute("DELETE FROM gaggle_posts WHERE post = ANY($1::text[])", &[&posts]).await?;
        }
        if !self.relations.is_empty() {
            let sql = "INSERT INTO gaggle_relations SELECT a, b, c, d, e::timestamptz \
                FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::text[]) AS batch (a, b, c, d, e) \
                ON CONFLICT (person, relation, about) DO UPDATE SET value = excluded.value, changed_at = excluded.changed_at \
                WHERE gaggle_relations.changed_at <= excluded.changed_at";
            let people: Vec<_> = self.relations.keys().map(|key| &key.0).collect();
            let relations: Vec<_> = self.relations.keys().map(|key| &key.1).collect();
            let about: Vec<_> = self.relations.keys().map(|key| &key.2).collect();
            let (values, times): (Vec<_>, Vec<_>) = self.relations.values().map(|(value, at)| (value, at)).unzip();
            to.execute(sql, &[&people, &relations, &about, &values, &times]).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Somebody else may turn out to have had the name before.
    #[test]
    fn a_person_has_the_name_of_the_last_line() {
        let line = |at: u32, name: &str, what: &str| {
            let by = format!(r#""by":{{"user":"3f2a","name":"{name}","key":""}}"#);
            Line::parse(&format!(r#"{{"v":1,"id":"a","at":"{at}",{by},{what}}}"#)).unwrap()
        };
        let lines = [
            line(1, "zoe", r#""kind":"person","registered":"zoe""#),
            line(2, "zoe~04ed", r#""kind":"delete","post":"3f2a/a""#),
        ];
        let people = Batch::of(lines.into_iter()).people;
        assert_eq!(people, [("3f2a".to_owned(), ("zoe~04ed".to_owned(), "1".to_owned()))].into());
    }
}
