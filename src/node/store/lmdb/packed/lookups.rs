//! What the lookups of one transaction share.

use super::recent::Recent;
use crate::store::lmdb::read_ahead::Pager;

/// A transaction's cache of groups, and its read-ahead.
#[derive(Default)]
pub(in crate::store::lmdb) struct Lookups<'a> {
    pub(in crate::store::lmdb) recent: Recent,
    /// Without it, nothing is read ahead.
    pub(in crate::store::lmdb) pager: Option<&'a Pager>,
}
