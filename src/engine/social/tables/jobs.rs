//! The indexes of pending jobs, scheduled posts and push subscriptions. Each row depends only on its record's last write.

use crate::replica::digest::Digested;
use crate::replica::keys;
use crate::replica::rows::{Rows, RowsMut, Table, Walk};
use crate::social::tables::records;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, ScheduledPost};
use gaggle_protocol::model::record::{Record, Value};

/// The prefix in Topics of the records by due time, collection, owner and key.
const BY_DUE: u8 = 0x88;
/// The prefix in Topics of the live records by collection, owner and key. The value is the due time.
const LIVE: u8 = 0x89;
/// The due time of a record that is live, but causes no job.
const NEVER: Wall = Wall(u64::MAX);

const INDEXED: [Collection; 3] = [Collection::Job, Collection::ScheduledPost, Collection::PushSubscription];

/// When a record is due; `None` for a tombstone.
fn due_time(Record { collection, value, .. }: &Record) -> Option<Wall> {
    if *collection == Collection::Job {
        value.get::<Job>().map(|job| job.due)
    } else if *collection == Collection::ScheduledPost {
        value.get::<ScheduledPost>().map(|post| if post.failure.is_none() { post.at } else { NEVER })
    } else {
        (*value != Value::Off).then_some(NEVER)
    }
}

/// Updates the rows of a record after any of its writes has come or gone.
pub(super) fn index(rows: &mut Digested<'_>, owner: UserId, subject: &[u8]) {
    let Some((collection, key)) = subject.split_first() else { return };
    if !INDEXED.iter().any(|indexed| *indexed as u8 == *collection) {
        return;
    }
    let record = [&[*collection][..], &owner.0, key].concat();
    let live = [&[LIVE][..], &record].concat();
    let last = records::last_with_prefix(&*rows, &[&owner.0[..], subject].concat());
    let new = last.and_then(|(_, row)| due_time(&row.record)).map(|due| due.0.to_be_bytes().to_vec());
    let old = rows.get(Table::Topics, &live);
    if old == new {
        return;
    }
    let by_due = |due: &[u8]| [&[BY_DUE][..], due, &record].concat();
    if let Some(due) = old {
        rows.delete(Table::Topics, &live);
        rows.delete(Table::Topics, &by_due(&due));
    }
    if let Some(due) = new {
        rows.put(Table::Topics, &live, &due);
        rows.put(Table::Topics, &by_due(&due), &[]);
    }
}

/// Visits the records that cause a job, the earliest first: the due time, the collection, the owner and the key.
pub(crate) fn each_pending(rows: &dyn Rows, visit: &mut dyn FnMut(Wall, Collection, UserId, UserId) -> Walk) {
    let parse = |row: &[u8]| {
        let (due, record) = row.get(1..)?.split_first_chunk::<8>()?;
        let (owner, key) = record.get(1..)?.split_at_checked(keys::USER)?;
        let collection = Collection::of_key(record)?;
        Some((Wall(u64::from_be_bytes(*due)), collection, keys::parse_user(owner)?, keys::parse_user(key)?))
    };
    let end = [&[BY_DUE][..], &NEVER.0.to_be_bytes()].concat();
    rows.ascend(Table::Topics, &[BY_DUE], &end, &mut |row, _| {
        parse(row).map_or(Walk::On, |(due, collection, owner, key)| visit(due, collection, owner, key))
    });
}

/// The keys of an owner's records that are not deleted.
pub(crate) fn live_keys(rows: &dyn Rows, owner: UserId, collection: Collection) -> Vec<UserId> {
    let prefix = [&[LIVE, collection as u8][..], &owner.0].concat();
    let mut found = Vec::new();
    rows.ascend(Table::Topics, &prefix, &keys::end(&prefix), &mut |row, _| {
        found.extend(row.get(prefix.len()..).and_then(keys::parse_user));
        Walk::On
    });
    found
}

/// Whether any owner has a record that is not deleted.
pub fn is_in_use(rows: &dyn Rows, collection: Collection) -> bool {
    let prefix = [LIVE, collection as u8];
    rows.has_any(Table::Topics, &prefix, &keys::end(&prefix))
}
