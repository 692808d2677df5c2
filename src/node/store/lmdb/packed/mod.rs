//! The packed rows of a table: a sorted map that takes half of the space of LMDB's own pages.
//!
//! Neighbouring rows are compressed as a [group], and the groups that fit into a page form a [block]. A lookup seeks one block
//! and decodes one group. A [change](mod@write) encodes one group again, and writes one page.
//!
//! The key of a block is 128 plus the table's number, followed by the lower bound of its first group.

mod block;
mod codec;
mod group;
mod lookups;
mod read;
mod recent;
mod write;

pub(super) use lookups::Lookups;
pub(super) use read::{KEY_BYTES_MAX, Packed, carve, damaged};
pub(super) use recent::RecentPool;
pub(super) use write::Change;
