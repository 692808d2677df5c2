//! The history that streams need. A stream may resume at any cursor, and gets each post by the follows, mutes and blocks of
//! that post's time. So those writes stay for as long as the posts do, within limits.
//!
//! The last 64 writes of each record stay, as long as the account has at most 5,000 records in that collection.

use crate::replica::keys;
use crate::replica::rows::{Rows, Walk};
use crate::social::counts;
use crate::social::tables::lists::Source;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;

/// The most writes of one record that stay for streams.
pub(super) const WRITES_MAX: usize = 64;

/// The earliest timestamp at which a stream may read a record that was first written at `first`. An owner with more records
/// than the limit of current ones keeps none for streams, so that undone records never block new ones for long.
pub(super) fn first_read(rows: &dyn Rows, owner: UserId, collection: Collection, first: Hlc) -> Option<Hlc> {
    use Collection::{Block, Follow, FollowTag, Mute, MuteOptions};
    let max = limits::SUBJECTS_MAX;
    if !matches!(collection, Block | Follow | FollowTag | Mute | MuteOptions)
        || counts::stored_records(View::of_all(rows), owner, collection, max + 1) > max
    {
        return None;
    }
    let next_item = |source: &Source| {
        let (table, list) = source.place();
        let mut found = None;
        rows.ascend(table, &[&list[..], &keys::timestamp_of(first)].concat(), &keys::end(&list), &mut |key, _| {
            found = keys::clock(&key[list.len()..]);
            Walk::Stop
        });
        found
    };
    [Source::POSTS, Source::all(Topic::Boosts)].iter().filter_map(next_item).min()
}
