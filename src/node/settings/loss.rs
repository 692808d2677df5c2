//! The changes of settings that delete data, put it out of reach, or let a practice restore act as the real site.
//!
//! An operator confirms each: `gaggle config set` asks, and an edit of a topology file waits for `gaggle restart`.

use gaggle_base::limits::{DISK_RESERVE, STORE_BYTES_MAX};
use gaggle_base::topology::{BucketConfig, Settings, Topology};

/// What a change of one key costs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// Posts expire earlier.
    OldPosts,
    /// Fewer posts are kept.
    SurplusPosts,
    /// Fewer backups are kept.
    Backups,
    /// The cluster leaves its media bucket.
    Bucket,
    /// The cluster starts to delete the bucket's files that it does not use.
    ForeignFiles,
    /// The store is full under its new limit.
    Writes,
    /// A practice restore ends, and sends in the original's name.
    Drill,
}

impl Loss {
    /// What a change costs. `store_bytes` measures the store, and is called only if its limit is lowered.
    pub fn of(
        before: (&Topology, &Settings),
        after: (&Topology, &Settings),
        store_bytes: impl FnOnce() -> Option<u64>,
    ) -> Vec<Self> {
        let old_posts = before.0.posts;
        let old = before.1;
        let new_posts = after.0.posts;
        let new = after.1;
        let place = |bucket: &BucketConfig| (bucket.endpoint.clone(), bucket.name.clone(), bucket.prefix.clone());
        let leaves_bucket = old.bucket.is_some() && old.bucket.as_ref().map(place) != new.bucket.as_ref().map(place);
        let may_delete = |settings: &Settings| settings.bucket.as_ref().map(|bucket| bucket.may_delete);
        let keeps = old.backup.as_ref().zip(new.backup.as_ref()).map(|(old, new)| (old.keep, new.keep));
        let limit = |settings: &Settings| settings.store_limit.unwrap_or(STORE_BYTES_MAX as u64);
        // A store that has run short accepts writes again only with twice the reserve.
        let is_full = || store_bytes().is_none_or(|bytes| bytes + 2 * DISK_RESERVE > limit(new));
        let found = [
            (Self::OldPosts, is_lower(new_posts.max_age, old_posts.max_age)),
            (Self::SurplusPosts, is_lower(new_posts.max_count, old_posts.max_count)),
            (Self::Backups, keeps.is_some_and(|(old, new)| new < old)),
            (Self::Bucket, leaves_bucket),
            (Self::ForeignFiles, !leaves_bucket && (may_delete(old), may_delete(new)) == (Some(false), Some(true))),
            (Self::Writes, limit(new) < limit(old) && is_full()),
            (Self::Drill, old.is_drill && !new.is_drill),
        ];
        found.into_iter().filter_map(|(loss, is_found)| is_found.then_some(loss)).collect()
    }

    /// The key whose change causes it.
    pub fn key(self) -> &'static str {
        match self {
            Self::OldPosts => "posts.max_age",
            Self::SurplusPosts => "posts.max_count",
            Self::Backups => "backup.keep",
            Self::Bucket => "media.s3",
            Self::ForeignFiles => "media.s3_delete",
            Self::Writes => "store.max_size",
            Self::Drill => "backup.drill",
        }
    }

    /// What the change would do, as the end of a sentence.
    pub fn effect(self) -> &'static str {
        match self {
            Self::OldPosts | Self::SurplusPosts => "delete posts permanently",
            Self::Backups => "delete backups permanently",
            Self::Bucket => "make the files in the present media bucket unavailable",
            Self::ForeignFiles => "delete the bucket's files that this cluster does not use, even if another does",
            Self::Writes => "leave the store no space for new posts",
            Self::Drill => {
                "let this practice restore send e-mail, push messages, alerts and posts as the original site"
            }
        }
    }
}

/// Compares two limits. `None` is unlimited.
fn is_lower<T: Ord>(new: Option<T>, old: Option<T>) -> bool {
    new.is_some_and(|new| old.is_none_or(|old| new < old))
}
