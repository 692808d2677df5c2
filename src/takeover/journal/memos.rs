//! Stores the memos of rows.
//!
//! A memo counts only while the cluster has all its writes, and their numbers are never used again. So one that is out of date, or
//! that a crash has left or lost, costs only time.

use rusqlite::{OptionalExtension as _, params};

use super::{DISTRUSTED, Journal, Numbers};
use crate::memo::{Key, Memo};
use gaggle_client::v2::tagged;
use gaggle_ops::error::Error;

/// The new memos that are sorted and stored at a time.
const SORTED_AT_ONCE: usize = 200_000;

impl Journal {
    /// Prepares the use of memos, before a pass plans anything.
    pub(crate) async fn load_trusted(&mut self) -> Result<(), Error> {
        if !self.sql(|connection| connection.prepare("SELECT 1 FROM memos")?.exists([]))? {
            return Ok(());
        }
        let mut trusted = Numbers::default();
        self.scan(|write| {
            if write.digest != DISTRUSTED && write.number <= self.state.confirmed {
                trusted.insert(write.number);
            }
            Ok(())
        })
        .await?;
        self.trusted = trusted;
        Ok(())
    }

    pub(crate) fn has_memos(&self) -> bool {
        !self.trusted.0.is_empty()
    }

    /// The memo of a row, if the cluster has all its writes.
    pub(crate) fn recall(&self, key: &Key) -> Result<Option<Memo>, Error> {
        let decode = |row: &rusqlite::Row<'_>| Ok(tagged::decode::<Memo>(row.get_ref(0)?.as_blob()?).ok());
        let memo = self.sql(|connection| {
            connection.prepare_cached("SELECT memo FROM memos WHERE key = ?")?.query_row([&key.0], decode).optional()
        })?;
        Ok(memo.flatten().filter(|memo| memo.writes.iter().all(|number| self.trusted.contains(*number))))
    }

    /// Keeps the writes of a row whose memo holds.
    pub(crate) fn keep_all(&mut self, memo: &Memo) {
        memo.writes.iter().for_each(|number| self.current.insert(*number));
    }

    /// Notes a memo for [`Self::save_memos`]. Writes are sent in another order than that of their keys.
    pub(crate) fn remember(&self, key: &Key, memo: &Memo) -> Result<(), Error> {
        let parameters = params![key.0, tagged::encode(memo)];
        self.sql(|connection| {
            connection.prepare_cached("INSERT INTO new_memos VALUES (?, ?)")?.execute(parameters).map(drop)
        })
    }

    pub(crate) async fn save_memos(&self) -> Result<(), Error> {
        let sql = "REPLACE INTO memos SELECT * FROM new_memos WHERE rowid > ?1 AND rowid <= ?1 + ?2 ORDER BY key";
        let mut saved = 0;
        while self.sql(|connection| connection.execute(sql, [saved, SORTED_AT_ONCE]))? > 0 {
            saved += SORTED_AT_ONCE;
            self.save()?;
            tokio::task::yield_now().await;
        }
        Ok(())
    }
}
