//! The keys of lists and filters, which have numeric ids. Each member or rule is a record of its own, so that concurrent
//! changes merge. Its key starts with its parent's id.

use super::record::RecordKey;
use gaggle_base::id::UserId;

/// The key of a list or filter (with `child` 0), or of one of its members or rules.
pub fn key<A>(parent: u64, child: u64) -> RecordKey<A> {
    RecordKey::Id(UserId(((u128::from(parent) << 64) | u128::from(child)).to_be_bytes()))
}

/// The inverse of [`key`].
pub fn ids_in(key: &RecordKey) -> Option<(u64, u64)> {
    let RecordKey::Id(id) = key else { return None };
    Some((u64::from_be_bytes(*id.0.first_chunk()?), u64::from_be_bytes(*id.0.last_chunk()?)))
}

/// The key of an account's membership in a list.
pub fn member_key<A>(list: u64, account: UserId) -> RecordKey<A> {
    key(list, account.0.first_chunk().copied().map_or(0, u64::from_be_bytes))
}
