//! Remembers in a file which writes and media files the cluster has, so that a later pass sends only the differences.
//!
//! A pass looks each write that it plans up by its account and id. One with the same digest is *kept*, as are those of a row
//! whose [memo](crate::memo) holds. All other writes in the journal are *stale*: their rows have changed or vanished.
//!
//! A write is recorded before it is sent, and confirmed afterwards. One that is not confirmed may or may not be in the
//! cluster, and is stale too. So the journal lists everything that a crash can have left there.

mod memos;

use std::fs::OpenOptions;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use minicbor::{Decode, Encode};
use rusqlite::{Connection, OptionalExtension as _, params};

use crate::memo::digest;
use crate::writer::plan::Write;
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_client::v2::{FileRef, tagged};
use gaggle_ops::error::Error;

/// What marks an SQLite file as a journal, and the offset of that mark.
const APPLICATION_ID: [u8; 4] = *b"GgTj";
const APPLICATION_ID_AT: u64 = 68;
/// The digest of a write that the cluster may lack. No other is even.
const DISTRUSTED: i64 = 0;
/// The writes that one step of [`Journal::scan`] reads.
const SCAN_ROWS: usize = 50_000;

const SCHEMA: &str = "
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -32000; PRAGMA wal_autocheckpoint = 16000;
    CREATE TABLE IF NOT EXISTS state (id INTEGER PRIMARY KEY, value BLOB);
    CREATE TABLE IF NOT EXISTS writes (name BLOB PRIMARY KEY, digest INTEGER, number INTEGER, round INTEGER) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS files (path TEXT PRIMARY KEY, file BLOB) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS missing_files (path TEXT PRIMARY KEY) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS memos (key BLOB PRIMARY KEY, memo BLOB) WITHOUT ROWID;
    CREATE TEMP TABLE new_memos (key BLOB, memo BLOB);
    CREATE TEMP TABLE stale (number INTEGER PRIMARY KEY, name BLOB);";

/// A write's account and request id.
pub(crate) type Name = (UserId, RequestId);

/// A pass plans some tables, erases their stale writes, and sends the new ones. It then does the same for the others.
#[derive(Clone, Copy)]
pub(crate) enum Round {
    First = 0,
    AfterPosts = 1,
}

/// What the journal knows besides its writes and files.
#[derive(Default, Encode, Decode)]
pub(crate) struct State {
    /// The pass that the cluster is known to have begun.
    #[n(0)]
    pub(crate) pass: Option<UserId>,
    /// A later one, which it may have begun.
    #[n(1)]
    pub(crate) next_pass: Option<UserId>,
    /// The keys of the settings that a pass has set.
    #[n(2)]
    pub(crate) settings: Vec<String>,
    /// The entries that the cluster has acknowledged. One that was restored from a backup may lack some.
    #[n(5)]
    pub(crate) entries: VersionVector,
    /// The number of the last recorded write, and of the last confirmed one.
    #[n(3)]
    recorded: usize,
    #[n(4)]
    confirmed: usize,
}

pub(crate) struct Journal {
    path: PathBuf,
    connection: Connection,
    pub(crate) state: State,
    /// The writes that this pass has kept or recorded.
    current: Numbers,
    /// Those that the cluster had when it began, if there are memos.
    trusted: Numbers,
}

/// A set of the numbers of writes, with one bit for each.
#[derive(Default)]
struct Numbers(Vec<u8>);

impl Numbers {
    fn insert(&mut self, number: usize) {
        self.0.resize(self.0.len().max(number / 8 + 1), 0);
        self.0[number / 8] |= 1 << (number % 8);
    }

    fn contains(&self, number: usize) -> bool {
        self.0.get(number / 8).is_some_and(|byte| byte & 1 << (number % 8) != 0)
    }
}

/// A write as the journal lists it.
struct Entry<'a> {
    key: &'a [u8],
    digest: i64,
    number: usize,
    round: u8,
}

fn key_of((user, id): &Name) -> Vec<u8> {
    [&user.0, id.as_str().as_bytes()].concat()
}

fn name_of(key: &[u8]) -> Option<Name> {
    let (user, id) = key.split_first_chunk()?;
    Some((UserId(*user), std::str::from_utf8(id).ok()?.parse().ok()?))
}

fn digest_of(write: &Write) -> i64 {
    digest(&tagged::encode(write)) | 1
}

fn failed(path: &Path, error: impl std::fmt::Display) -> Error {
    Error::failed(format!("cannot use the journal {}: {error}", path.display()))
}

impl Journal {
    /// Opens or creates the file, and locks it against other runs.
    pub(crate) fn open(path: &Path) -> Result<Self, Error> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).open(path);
        let file = file.map_err(|error| failed(path, error))?;
        let mut mark = [0; APPLICATION_ID.len()];
        let is_own = file.read_exact_at(&mut mark, APPLICATION_ID_AT).is_ok() && mark == APPLICATION_ID;
        if !is_own && !file.metadata().is_ok_and(|metadata| metadata.len() == 0) {
            return Err(Error::invalid(format!("{} is not the journal of a takeover", path.display()))
                .hint("choose another file with --journal"));
        }
        // Closing it later would release SQLite's lock.
        drop(file);

        let open = || {
            let connection = Connection::open(path)?;
            let id = i32::from_be_bytes(APPLICATION_ID);
            connection
                .execute_batch(&format!("PRAGMA locking_mode = EXCLUSIVE; PRAGMA application_id = {id}; {SCHEMA}"))?;
            let state: Option<Vec<u8>> =
                connection.query_row("SELECT value FROM state", [], |row| row.get(0)).optional()?;
            connection.execute_batch("BEGIN")?;
            Ok::<_, rusqlite::Error>((connection, state))
        };
        let (connection, state) = open().map_err(|error| failed(path, error).hint("is another run using it?"))?;
        let state = state.map(|bytes| tagged::decode(&bytes)).transpose().map_err(|error| failed(path, error))?;
        Ok(Self {
            path: path.to_owned(),
            connection,
            state: state.unwrap_or_default(),
            current: Numbers::default(),
            trusted: Numbers::default(),
        })
    }

    fn sql<T>(&self, work: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> Result<T, Error> {
        work(&self.connection).map_err(|error| failed(&self.path, error))
    }

    /// Makes all changes so far durable.
    pub(crate) fn save(&self) -> Result<(), Error> {
        self.sql(|connection| {
            connection.execute("REPLACE INTO state VALUES (1, ?)", [tagged::encode(&self.state)])?;
            connection.execute_batch("COMMIT; BEGIN")
        })
    }

    /// Deletes the file. A failure only leaves a file that no run needs.
    pub(crate) fn remove(self) {
        drop(self.connection);
        let _ = std::fs::remove_file(self.path);
    }

    /// Removes the journal of a last pass that was killed after it had finished. Any other file stays.
    pub(crate) fn remove_if_of(path: &Path, pass: UserId) {
        if path.exists()
            && let Ok(journal) = Self::open(path)
            && journal.state.pass == Some(pass)
        {
            journal.remove();
        }
    }

    /// Whether no pass has sent anything.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.recorded == 0
    }

    /// Keeps a write if the cluster has exactly that one, and returns its number then.
    pub(crate) fn keep(&mut self, write: &Write) -> Result<Option<usize>, Error> {
        if self.state.confirmed == 0 {
            return Ok(None);
        }
        let sql = "SELECT number FROM writes WHERE name = ? AND digest = ? AND number <= ?";
        let parameters = params![key_of(&write.name()), digest_of(write), self.state.confirmed];
        let number =
            self.sql(|connection| connection.prepare_cached(sql)?.query_row(parameters, |row| row.get(0)).optional())?;
        number.into_iter().for_each(|number| self.current.insert(number));
        Ok(number)
    }

    /// Visits all writes. It pauses now and then, because the session's connection runs on this thread too.
    async fn scan(&self, mut visit: impl FnMut(Entry<'_>) -> rusqlite::Result<()>) -> Result<(), Error> {
        let mut last = Vec::new();
        loop {
            let count = self.sql(|connection| {
                let mut scan =
                    connection.prepare_cached("SELECT * FROM writes WHERE name > ? ORDER BY name LIMIT ?")?;
                let mut rows = scan.query(params![last.clone(), SCAN_ROWS])?;
                let mut count = 0;
                while let Some(row) = rows.next()? {
                    let key = row.get_ref(0)?.as_blob()?;
                    visit(Entry { key, digest: row.get(1)?, number: row.get(2)?, round: row.get(3)? })?;
                    key.clone_into(&mut last);
                    count += 1;
                }
                Ok(count)
            })?;
            if count < SCAN_ROWS {
                return Ok(());
            }
            tokio::task::yield_now().await;
        }
    }

    /// Collects the stale writes of a round that has planned all its rows.
    pub(crate) async fn find_stale(&self, round: Round) -> Result<(), Error> {
        self.scan(|Entry { key, number, round: own, .. }| {
            let is_due = own == round as u8 || number > self.state.confirmed;
            if is_due && !self.current.contains(number) {
                self.connection.prepare_cached("INSERT INTO stale VALUES (?, ?)")?.execute(params![number, key])?;
            }
            Ok(())
        })
        .await
    }

    /// The first of those, in the order in which they were sent.
    pub(crate) fn stale(&self, count: usize) -> Result<Vec<Name>, Error> {
        let keys: Vec<Vec<u8>> = self.sql(|connection| {
            let mut first = connection.prepare("SELECT name FROM stale ORDER BY number LIMIT ?")?;
            first.query_map([count], |row| row.get(0))?.collect()
        })?;
        keys.iter().map(|key| name_of(key).ok_or_else(|| failed(&self.path, "it is damaged"))).collect()
    }

    /// Forgets the first stale writes, once the cluster has erased them.
    pub(crate) fn forget_stale(&self, count: usize) -> Result<(), Error> {
        self.sql(|connection| {
            connection.execute_batch(&format!(
                "DELETE FROM writes WHERE name IN (SELECT name FROM stale ORDER BY number LIMIT {count});
                 DELETE FROM stale WHERE number IN (SELECT number FROM stale ORDER BY number LIMIT {count})"
            ))
        })
    }

    /// Records a write that is about to be sent, and returns its number. Of two with one name, the cluster keeps the first, as
    /// this does: the second gets no number.
    pub(crate) fn record(&mut self, write: &Write, round: Round) -> Result<Option<usize>, Error> {
        self.state.recorded += 1;
        let number = self.state.recorded;
        let parameters = params![key_of(&write.name()), digest_of(write), number, round as u8];
        let added = self.sql(|connection| {
            connection.prepare_cached("INSERT OR IGNORE INTO writes VALUES (?, ?, ?, ?)")?.execute(parameters)
        })?;
        self.current.insert(number);
        Ok((added > 0).then_some(number))
    }

    /// Makes the recorded writes durable, and returns the number of the last one.
    pub(crate) fn save_recorded(&self) -> Result<usize, Error> {
        self.save().map(|()| self.state.recorded)
    }

    /// Notes that the cluster has the recorded writes up to a number.
    pub(crate) fn confirm(&mut self, number: usize) {
        self.state.confirmed = number;
    }

    /// Makes some writes stale for a later pass, because the cluster may lack them.
    pub(crate) fn distrust(&self, names: &[Name]) -> Result<(), Error> {
        self.sql(|connection| {
            let mut update = connection.prepare_cached("UPDATE writes SET digest = ? WHERE name = ?")?;
            names.iter().try_for_each(|name| update.execute(params![DISTRUSTED, key_of(name)]).map(drop))
        })
    }

    /// The file that was copied from a path. Neither program changes a file without changing its path.
    pub(crate) fn file(&self, path: &str) -> Result<Option<FileRef>, Error> {
        let bytes: Option<Vec<u8>> = self.sql(|connection| {
            let mut find = connection.prepare_cached("SELECT file FROM files WHERE path = ?")?;
            find.query_row([path], |row| row.get(0)).optional()
        })?;
        bytes.map(|bytes| tagged::decode(&bytes)).transpose().map_err(|error| failed(&self.path, error))
    }

    pub(crate) fn add_file(&self, path: &str, file: &FileRef) -> Result<(), Error> {
        let parameters = params![path, tagged::encode(file)];
        self.sql(|connection| {
            connection.prepare_cached("REPLACE INTO files VALUES (?, ?)")?.execute(parameters).map(drop)
        })
    }

    /// Whether a pass that has ended has listed a file as missing.
    pub(crate) fn was_missing(&self, path: &str) -> Result<bool, Error> {
        self.sql(|connection| connection.prepare_cached("SELECT 1 FROM missing_files WHERE path = ?")?.exists([path]))
    }

    pub(crate) fn add_missing(&self, path: &str) -> Result<(), Error> {
        self.sql(|connection| {
            connection.prepare_cached("REPLACE INTO missing_files VALUES (?)")?.execute([path]).map(drop)
        })
    }
}
