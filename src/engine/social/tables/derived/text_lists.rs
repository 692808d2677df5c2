//! Repairs the lists of hashtags and mentions, which a build with other Unicode tables may have written.

#[cfg(test)]
mod tests;

use super::source::Source;
use crate::replica::digest::LOCAL_LISTS;
use crate::replica::keys;
use crate::replica::rows::{self, Rows, RowsMut, Table};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::scan::{Direction, keys_in};
use crate::social::tables::topic::TopicRow;
use gaggle_protocol::model::payload::Kind;

/// The keys of the rows that a post should have in these lists, and their value. The key ends with that of the post.
fn expected(rows: &dyn Rows, key: &[u8]) -> Option<(Vec<Vec<u8>>, Vec<u8>)> {
    let (at, author) = keys::parse_listed(key)?;
    let stored = rows.get(Table::Posts, &posts::key(author, at))?;
    let row = PostRow::decode(&stored)?;
    let entries = row.cause.entries.clone();
    let post = row.into_post()?;
    let all = posts::topics(author, &post).into_iter().map(|topic| keys::listed(&topic.key(), at, author));
    let value = rows::encode(&TopicRow { entries, kind: Kind::Post, subject: post.subject() });
    Some((all.filter(|key| LOCAL_LISTS.contains(&key[0])).collect(), value))
}

/// Checks up to `max` rows from a key on, and deletes those that no post should have. Returns the next key.
pub(super) fn prune(rows: &mut dyn RowsMut, from: Vec<u8>, max: usize) -> Option<Vec<u8>> {
    let range = (from.max(vec![LOCAL_LISTS.start]), vec![LOCAL_LISTS.end]);
    let found: Vec<Vec<u8>> = keys_in(rows, Table::Topics, range, Direction::Ascending).take(max + 1).collect();
    for key in found.iter().take(max) {
        if !expected(rows, key).is_some_and(|(all, _)| all.contains(key)) {
            rows.delete(Table::Topics, key);
        }
    }
    found.into_iter().nth(max)
}

/// Writes the rows that a post lacks.
pub(super) fn complete(rows: &mut dyn RowsMut, post: &Source) {
    let (all, value) = expected(rows, &post.key).unwrap_or_default();
    for key in all {
        if rows.get(Table::Topics, &key).as_ref() != Some(&value) {
            rows.put(Table::Topics, &key, &value);
        }
    }
}
