//! Counts the posts that a retention limit would remove, before an operator confirms it.

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use gaggle_base::time::{Wall, micros};
use gaggle_base::topology::PostsKept;

/// The effect of a retention limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Expiry {
    /// The posts that it removes at once.
    pub removed: u64,
    /// All stored posts.
    pub total: u64,
}

/// The effect of these limits at the time `now`. It reads every post that is too old.
pub fn count(rows: &dyn Rows, kept: PostsKept, now: Wall) -> Expiry {
    let total = rows.count(Table::Posts);
    let mut old = 0_u64;
    let since = Wall(kept.max_age.map_or(0, |age| now.0.saturating_sub(micros(age))));
    rows.ascend(Table::Posts, &[], &[], &mut |key, _| {
        let is_old = keys::parse_listed(key).is_some_and(|(at, _)| at.hlc.wall() < since);
        old += u64::from(is_old);
        if is_old { Walk::On } else { Walk::Stop }
    });
    Expiry { removed: old.max(kept.max_count.map_or(0, |max| total.saturating_sub(max))), total }
}
