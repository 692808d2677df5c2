//! Since when a host has judged posts by the present rules for waves.
//!
//! A release may count other things as a payload than the one before it. If it judged old posts again, an upgrade would
//! return held insults to their victim, and hold messages that were delivered. So a host notes when these rules first wrote to
//! its store. An earlier post is held exactly if a wave lists it, and it begins no new wave.
//!
//! The note is local. A host that joins later relies on the lists for more posts, which gives the same results.

use crate::replica::meta;
use crate::replica::rows::{Rows, RowsMut, Table, decode, encode};
use gaggle_base::time::{Hlc, Wall};

/// The key of the note in Meta. Raise its number whenever a post may get other features than before.
pub(crate) const SINCE: &[u8] = b"wave rules 3";

/// The first timestamp of the posts that the present rules judge.
pub(super) fn since(rows: &dyn Rows) -> Hlc {
    rows.get(Table::Meta, SINCE).and_then(|row| decode(&row)).unwrap_or(Hlc(u64::MAX))
}

/// Writes the note before the first commit, and corrects one from a clock that was ahead. `wall` is the earliest time
/// that an entry of the commit may get.
pub(crate) fn begin(rows: &mut dyn RowsMut, wall: Wall) {
    if Hlc::at(wall) < since(rows) {
        let next = Hlc::at(wall).max(Hlc(meta::newest_timestamp(rows).0.saturating_add(1)));
        if next < since(rows) {
            rows.put(Table::Meta, SINCE, &encode(&next));
        }
    }
}
