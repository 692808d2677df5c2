//! What the lookups of one transaction share.
//!
//! A timeline asks whether each of its 20 authors is suspended. Those rows are neighbours, so the first lookup decompresses
//! their group, and the other 19 find it in `recent`. A backup walks a whole table instead, and `pager` requests its next blocks.
//!
//! The invariant is that neither changes a result. The cache belongs to one LMDB transaction id, under which no block changes,
//! and the default, which is empty and reads nothing ahead, is always correct.

use super::recent::Recent;
use crate::store::lmdb::read_ahead::Pager;

/// A transaction's cache of groups, and its read-ahead.
#[derive(Default)]
pub(in crate::store::lmdb) struct Lookups<'a> {
    pub(in crate::store::lmdb) recent: Recent,
    /// Without it, nothing is read ahead.
    pub(in crate::store::lmdb) pager: Option<&'a Pager>,
}
