//! The cache of a reader thread. It holds no decision on access: the viewer is checked after every hit.

use crate::replica::memo::{Cached, Memo};
use crate::replica::rows::{Changed, Rows, RowsVersion};
use crate::social::tables::newest::NewestCache;
use crate::social::tables::view::AsOf;
use crate::social::viewer::PostCache;
use crate::social::viewer::event::EventCache;
use gaggle_base::id::UserId;
use gaggle_protocol::model::requests::query::Scope;
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::users::account::Profile;

/// The newest items of each author, whom accounts follow, rendered posts, the items of inboxes, and profiles.
#[derive(Debug, Default)]
pub struct Cache {
    /// The version of the rows for which it is valid.
    version: Option<RowsVersion>,
    pub(crate) newest: NewestCache,
    pub(crate) posts: PostCache,
    pub(crate) events: EventCache,
    /// Profiles as an anonymous reader sees them, and as their owners do.
    pub(crate) profiles: Memo<(UserId, Option<Scope>), AsOf<Option<Profile>>>,
}

impl Cached for Option<Profile> {
    fn text_bytes(&self) -> usize {
        self.as_ref().map_or(0, |profile| 2 * tagged::encode(profile).len())
    }
}

impl Cache {
    /// Evicts from its largest parts until it has at most so many bytes.
    #[doc(hidden)]
    pub fn shrink_to(&mut self, bytes_max: usize) {
        while let sizes = self.sizes()
            && sizes.iter().sum::<usize>() > bytes_max
        {
            match sizes.map(|size| sizes.iter().all(|other| size >= *other)) {
                [true, ..] => self.posts.evict(),
                [_, true, ..] => self.profiles.evict(),
                [_, _, true, _] => self.events.evict(),
                [false, false, false, _] => self.newest.evict(),
            }
        }
    }

    fn sizes(&self) -> [usize; 4] {
        [self.posts.bytes(), self.profiles.bytes(), self.events.bytes(), self.newest.bytes()]
    }

    /// Drops what is not valid for these rows. Returns `None` if the store has no versions.
    #[doc(hidden)]
    pub fn refresh(&mut self, rows: &dyn Rows) -> Option<&Self> {
        let version = rows.version()?;
        let invalidate = &mut |table, key: &[u8]| {
            self.newest.invalidate(table, key);
            self.posts.invalidate(table, key);
            self.events.invalidate(table, key);
            self.profiles.invalidate(table, key);
        };
        if self.version.is_none_or(|since| rows.changed(since, invalidate) == Changed::Unknown) {
            *self = Self::default();
        }
        self.version = Some(version);
        self.newest.reset_hits();
        self.posts.reset_hits();
        self.events.reset_hits();
        self.profiles.reset_hits();
        Some(self)
    }
}
