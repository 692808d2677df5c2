//! The cache for home timelines. It holds no decision on access: the viewer is checked after every hit.

use crate::replica::rows::{Changed, Rows, RowsVersion};
use crate::social::tables::newest::NewestCache;
use crate::social::viewer::PostCache;

/// The newest items of each author, whom accounts follow, and rendered posts.
#[derive(Debug, Default)]
pub struct Cache {
    /// The version of the rows for which it is valid.
    version: Option<RowsVersion>,
    pub(crate) newest: NewestCache,
    pub(crate) posts: PostCache,
}

impl Cache {
    /// Drops what is not valid for these rows. Returns `None` if the store has no versions.
    #[doc(hidden)]
    pub fn refresh(&mut self, rows: &dyn Rows) -> Option<&Self> {
        let version = rows.version()?;
        let invalidate = &mut |table, key: &[u8]| {
            self.newest.invalidate(table, key);
            self.posts.invalidate(table, key);
        };
        if self.version.is_none_or(|since| rows.changed(since, invalidate) == Changed::Unknown) {
            *self = Self::default();
        }
        self.version = Some(version);
        self.newest.reset_hits();
        self.posts.reset_hits();
        Some(self)
    }
}
