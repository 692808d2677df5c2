//! The cache of a reader thread. It holds no decision on access: the viewer is checked after every hit.

use crate::replica::memo::{Cached, Memo};
use crate::replica::rows::{Changed, Rows, RowsVersion};
use crate::social::tables::newest::NewestCache;
use crate::social::tables::view::AsOf;
use crate::social::viewer::PostCache;
use gaggle_base::id::UserId;
use gaggle_protocol::model::requests::query::Scope;
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::users::account::Profile;

/// The newest items of each author, whom accounts follow, rendered posts and profiles.
#[derive(Debug, Default)]
pub struct Cache {
    /// The version of the rows for which it is valid.
    version: Option<RowsVersion>,
    pub(crate) newest: NewestCache,
    pub(crate) posts: PostCache,
    /// Profiles as an anonymous reader sees them, and as their owners do.
    pub(crate) profiles: Memo<(UserId, Option<Scope>), AsOf<Option<Profile>>>,
}

impl Cached for Option<Profile> {
    fn text_bytes(&self) -> usize {
        self.as_ref().map_or(0, |profile| 2 * tagged::encode(profile).len())
    }
}

impl Cache {
    /// Drops what is not valid for these rows. Returns `None` if the store has no versions.
    #[doc(hidden)]
    pub fn refresh(&mut self, rows: &dyn Rows) -> Option<&Self> {
        let version = rows.version()?;
        let invalidate = &mut |table, key: &[u8]| {
            self.newest.invalidate(table, key);
            self.posts.invalidate(table, key);
            self.profiles.invalidate(table, key);
        };
        if self.version.is_none_or(|since| rows.changed(since, invalidate) == Changed::Unknown) {
            *self = Self::default();
        }
        self.version = Some(version);
        self.newest.reset_hits();
        self.posts.reset_hits();
        self.profiles.reset_hits();
        Some(self)
    }
}
