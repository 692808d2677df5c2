//! What the corrections that a host writes on its own have in common.

use std::collections::BTreeSet;

use crate::replica::commit::Commit;
use crate::replica::entry::EntryError;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use crate::replica::{keys, request_age};
use gaggle_base::id::{RequestId, UserId};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, key_of};

/// The owner and the subject of a record.
pub(crate) type Written = (UserId, Vec<u8>);

/// Keeps records under a prefix in Meta until a snapshot has ended.
pub(crate) fn defer(commit: &mut Commit<'_, Payload>, prefix: &[u8], records: &BTreeSet<Written>) {
    records.iter().for_each(|(user, subject)| commit.rows.put(Table::Meta, &[prefix, &user.0, subject].concat(), &[]));
}

/// Removes and returns what [`defer`] has kept.
pub(crate) fn take_deferred(commit: &mut Commit<'_, Payload>, prefix: &[u8]) -> Vec<Written> {
    let mut found = Vec::new();
    commit.rows.ascend(Table::Meta, prefix, &keys::end(prefix), &mut |key, _| {
        found.extend(key[prefix.len()..].split_first_chunk().map(|(user, rest)| (UserId(*user), rest.to_vec())));
        Walk::On
    });
    found.iter().for_each(|(user, subject)| commit.rows.delete(Table::Meta, &[prefix, &user.0, subject].concat()));
    found
}

/// Writes a record under a new request id, which it returns.
pub(crate) fn write(commit: &mut Commit<'_, Payload>, owner: UserId, record: Record) -> Result<RequestId, EntryError> {
    let request = request_age::timed(commit.wall, key_of(rows::encode(&commit.next_id())));
    commit.create_own(owner, request.clone(), Payload::Record(record)).map(|()| request)
}
