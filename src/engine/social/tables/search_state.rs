//! The progress of the search index. It is local to a host.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::replica::meta;
use crate::replica::rows::{self, Rows, RowsMut, Table};
use gaggle_base::capability;
use gaggle_base::time::Hlc;

const KEY: &[u8] = b"search";
/// Present once the index has no row from before version 6, whose words were folded differently. The value is
/// the format: 2 for lists of words, or that of [`current_format`].
const FORMAT_KEY: &[u8] = b"search format 2";
/// The key of the timestamp before which blocks may lack slices.
const UNSLICED_KEY: &[u8] = b"search unsliced";

/// Which posts are indexed.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct SearchState {
    /// Each earlier post is in a block or in a hole.
    pub(crate) upto: Hlc,
    /// The next posts are indexed once so many entries are held.
    pub(crate) due: u64,
    /// The start and the end of each hole.
    pub(crate) holes: BTreeMap<Hlc, Hlc>,
}

impl SearchState {
    pub(crate) fn load(rows: &dyn Rows) -> Self {
        rows.get(Table::Meta, KEY).and_then(|row| rows::decode(&row)).unwrap_or_default()
    }

    /// Loads the state, runs `change`, and saves the state if it differs.
    pub(crate) fn update(rows: &mut dyn RowsMut, change: impl FnOnce(&mut Self, &mut dyn RowsMut)) {
        let before = Self::load(rows);
        let mut state = before.clone();
        change(&mut state, rows);
        if state != before {
            rows.put(Table::Meta, KEY, &rows::encode(&state));
        }
    }

    /// Starts over, for a store that was restored from a backup, which has no index.
    pub(crate) fn reset(rows: &mut dyn RowsMut) {
        rows.delete(Table::Meta, KEY);
    }

    /// Whether searches can use the rows of the index.
    pub(crate) fn is_readable(rows: &dyn Rows) -> bool {
        rows.get(Table::Meta, FORMAT_KEY).is_some()
    }

    /// Whether the rows of the index are in the current format. They are replaced otherwise.
    pub(crate) fn is_current(rows: &dyn Rows) -> bool {
        rows.get(Table::Meta, FORMAT_KEY).is_some_and(|format| format == current_format(rows))
    }

    /// Starts over in the current format, after all older rows were deleted.
    pub(crate) fn restart(&mut self, rows: &mut dyn RowsMut) {
        *self = Self::default();
        let format = current_format(rows);
        rows.put(Table::Meta, FORMAT_KEY, &format);
    }

    /// The timestamp before which blocks are still to get slices, if any are.
    pub(crate) fn unsliced_before(rows: &dyn Rows) -> Option<Hlc> {
        let end = rows.get(Table::Meta, UNSLICED_KEY).and_then(|row| rows::decode(&row)).unwrap_or(Hlc(u64::MAX));
        (end > Hlc::ZERO).then_some(end)
    }

    pub(crate) fn set_unsliced_before(rows: &mut dyn RowsMut, end: Hlc) {
        rows.put(Table::Meta, UNSLICED_KEY, &rows::encode(&end));
    }

    /// Whether posts wait to be indexed.
    pub(super) fn is_due(rows: &dyn Rows, entries: u64) -> bool {
        entries >= Self::load(rows).due || !Self::is_current(rows) || Self::unsliced_before(rows).is_some()
    }
}

/// Format 3 has dictionaries. In format 4 they also have alt texts, polls and the whole text of remote posts, and
/// in format 5 the addresses of links that have a text.
fn current_format(rows: &dyn Rows) -> [u8; 1] {
    if meta::version(rows) >= capability::SEARCHED_LINKS { [5] } else { [4] }
}
