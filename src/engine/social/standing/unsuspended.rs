//! The rows as they would be if operators had suspended nobody.
//!
//! A user's export reads them with the ordinary queries, so it has the user's own posts during a suspension, and the follows
//! and bookmarks that name suspended accounts. Audiences, removals and deletions still apply.

use crate::replica::rows::{Rows, Table, Walk};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::operator_id;

/// Omits the operators' suspensions from the inverse index. It has no version, so nothing that is read from it is cached.
pub(crate) struct Unsuspended<'a>(pub(crate) &'a dyn Rows);

fn is_omitted(table: Table, key: &[u8]) -> bool {
    table == Table::SettingsBySubject
        && Collection::of_key(key) == Some(Collection::Suspend)
        && key.ends_with(&operator_id().0)
}

impl Rows for Unsuspended<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(table, key).filter(|_| !is_omitted(table, key))
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.0.ascend(table, from, to, &mut |key, row| if is_omitted(table, key) { Walk::On } else { visit(key, row) });
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.0
            .descend(table, from, to, &mut |key, row| if is_omitted(table, key) { Walk::On } else { visit(key, row) });
    }

    fn count(&self, table: Table) -> u64 {
        self.0.count(table)
    }
}
