//! Which old writes of a remote account's like, boost, follow or block no longer decide anything.

use super::settle;
use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::records::RecordRow;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::activity_id;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Record;

/// The request ids of the writes of a record that can go. Only its oldest writes are considered, while they are old.
pub(super) fn unneeded(
    rows: &dyn Rows,
    user: UserId,
    Record { collection, key, .. }: &Record,
    is_old: impl Fn(Timestamp) -> bool,
) -> Vec<RequestId> {
    let prefix = [&user.0[..], &key.subject(*collection)].concat();
    let mut old = Vec::new();
    rows.ascend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, row| {
        let Some(write) = RecordRow::parse(key, row).filter(|(at, _)| is_old(*at)) else { return Walk::Stop };
        old.push(write);
        if old.len() < limits::REMOTE_WRITES_SETTLED { Walk::On } else { Walk::Stop }
    });
    old.reverse();
    let is_erasable = |row: &RecordRow| activity_id::parse(&row.cause.request).is_some();
    // A write that cannot go would count again without the one that has ended it.
    if old.iter().any(|(_, row)| row.is_on() && !is_erasable(row)) || matches!(&old[..], [(_, row)] if row.is_on()) {
        return Vec::new();
    }
    let mut live = settle::activities(rows, user, *collection, &old);
    live.retain(|one| !one.is_undone);
    let time = |(at, _): &(Timestamp, RecordRow)| *at;
    let is_exclusion = matches!(collection, Collection::Follow | Collection::Block);
    let needed = [
        // An undo names one of these.
        live.first().map(|one| one.at),
        live.last().map(|one| one.at),
        // The value, and since when it is on. An approval refers to that time.
        old.first().filter(|(_, row)| row.is_on() || !live.is_empty()).map(time),
        old.iter().take_while(|(_, row)| row.is_on()).last().map(time),
        // It supersedes the exclusions that earlier restricted posts name.
        old.iter().find(|(_, row)| is_exclusion && !row.is_on()).map(time),
    ];
    old.retain(|(at, row)| is_erasable(row) && !needed.contains(&Some(*at)));
    old.into_iter().map(|(_, row)| row.cause.request).collect()
}
