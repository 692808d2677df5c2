//! A cache of serialized statuses. A post appears in the timelines of all its author's followers, and rendering it is most
//! of what a timeline costs the gateway.
//!
//! The cache decides nothing about who sees what. The cluster returns each post for each request, through the `Viewer`, and
//! a cached status is used only if it was rendered from an equal post and from accounts that are still current. So nothing
//! needs to be invalidated: an edit or a like makes the post differ, and a deleted post is never looked up.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::value::{RawValue, to_raw_value};

use crate::entities::account::Accounts;
use crate::entities::status;
use crate::error::{ApiError, ApiResult};
use crate::server::caches::account_cache::AccountRef;
use gaggle_base::time::Hlc;
use gaggle_client::v2::PostView;

/// The most memory for statuses: about 4,000 short ones. At the limit, those of the oldest posts are dropped.
const BYTES_MAX: usize = 16 << 20;
/// The memory of an entry apart from its texts, and of each of its accounts.
const ENTRY_BYTES: usize = 1 << 10;
const ACCOUNT_BYTES: usize = 512;

/// A serialized `Status` entity.
pub(crate) type StatusJson = Arc<RawValue>;

/// The timestamp of a post or boost, and whose version the status is.
type Key = (Hlc, Readers);

/// The groups of readers whose statuses differ, and must not displace each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Readers {
    Members,
    /// Only the author's version names the app, and most notifications have it.
    Author,
    /// Those who cannot simply reply, such as visitors.
    Barred,
}

fn key_of(post: &PostView) -> Key {
    let readers = match (&post.details.app, post.details.reply_barrier) {
        (Some(_), _) => Readers::Author,
        (None, Some(_)) => Readers::Barred,
        (None, None) => Readers::Members,
    };
    (post.timestamp.hlc, readers)
}

/// The cached statuses.
#[derive(Default)]
pub(crate) struct StatusCache(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    all: BTreeMap<Key, Box<Entry>>,
    bytes: usize,
}

/// A status, and everything that it was rendered from.
struct Entry {
    json: StatusJson,
    post: PostView,
    accounts: Vec<AccountRef>,
}

impl StatusCache {
    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The cached status of a post, if it has a valid one.
    pub(crate) fn get(&self, post: &PostView, is_current: impl Fn(&AccountRef) -> bool) -> Option<StatusJson> {
        let entries = self.lock();
        let entry = entries.all.get(&key_of(post))?;
        (is_same(&entry.post, post) && entry.accounts.iter().all(is_current)).then(|| Arc::clone(&entry.json))
    }

    /// Renders a status, and keeps it if other readers can use it. `None` if its author is not in `accounts`.
    pub(crate) fn render(
        &self,
        post: &PostView,
        accounts: &Accounts,
        base: &Arc<str>,
    ) -> ApiResult<Option<StatusJson>> {
        let Some(status) = status::status(post, accounts, base) else { return Ok(None) };
        let json = StatusJson::from(to_raw_value(&status).map_err(ApiError::internal)?);
        // A status that mentions an unknown name is not cached, because the mention becomes a link once that name is
        // registered.
        let account = |name: String| Some(AccountRef::new(accounts.get(&name.to_lowercase())?.as_ref()?, base));
        if is_reusable(post)
            && self.lock().would_keep(post.timestamp.hlc)
            && let Some(accounts) = status::names([post]).into_iter().map(account).collect()
        {
            self.lock().insert(Entry { json: Arc::clone(&json), post: post.clone(), accounts });
        }
        Ok(Some(json))
    }
}

impl Entries {
    /// Whether a status would not be the first to be dropped from a nearly full cache.
    fn would_keep(&self, at: Hlc) -> bool {
        self.bytes < BYTES_MAX / 16 * 15 || self.all.first_key_value().is_none_or(|((oldest, _), _)| *oldest <= at)
    }

    fn insert(&mut self, entry: Entry) {
        self.bytes += entry.bytes();
        self.bytes -= self.all.insert(key_of(&entry.post), Box::new(entry)).map_or(0, |old| old.bytes());
        while self.bytes > BYTES_MAX
            && let Some((_, oldest)) = self.all.pop_first()
        {
            self.bytes -= oldest.bytes();
        }
    }
}

impl Entry {
    fn bytes(&self) -> usize {
        ENTRY_BYTES + self.json.get().len() + self.post.content_bytes() + self.accounts.len() * ACCOUNT_BYTES
    }
}

/// Whether two posts with one timestamp are equal, apart from their places in the log, which no status contains.
fn is_same(PostView { id, author, text, details, .. }: &PostView, other: &PostView) -> bool {
    (id, author, text, details) == (&other.id, &other.author, &other.text, &other.details)
}

/// Whether a status is worth keeping, and stays the same as time passes. Polls and filters expire. A restricted post has few
/// readers, and a post with one reader's marks would displace the version that all others get.
fn is_reusable(post: &PostView) -> bool {
    let details = &post.details;
    details.poll.is_none()
        && details.annotations.is_none()
        && details.restriction.is_none()
        && (details.marks.is_empty() || details.app.is_some())
        && post.quoted().is_none_or(is_reusable)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entities::account::Account;
    use gaggle_base::id::{Seq, VersionVector};
    use gaggle_client::v2::{Collection, PostDetails, Profile, Timestamp};

    fn post(number: u64, text: &str) -> PostView {
        let timestamp = Timestamp::first_of(Hlc(number)).unwrap();
        let id = "a".parse().unwrap();
        let author = "Ann".to_owned();
        let text = text.to_owned();
        PostView {
            cursor: VersionVector::new(),
            details: PostDetails::default(),
            ..PostView::from_parts(id, author, timestamp, Seq::ZERO, text)
        }
    }

    fn render(cache: &StatusCache, post: &PostView) -> Option<String> {
        let profile = Profile { name: "Ann".to_owned(), ..Profile::default() };
        let ann = Arc::new(Account::new(profile, "http://g", Arc::default()).unwrap());
        cache
            .render(post, &Accounts::from([("ann".to_owned(), Some(ann))]), &"http://g".into())
            .unwrap()
            .map(|json| json.to_string())
    }

    fn get(cache: &StatusCache, post: &PostView) -> Option<String> {
        cache.get(post, |_| true).map(|json| json.to_string())
    }

    #[test]
    fn a_status_is_reused_only_for_an_equal_post_with_current_accounts() {
        let cache = StatusCache::default();
        let first = post(1, "first");
        let json = render(&cache, &first);
        assert!(json.is_some());
        assert_eq!(get(&cache, &first), json);
        let with = |details| PostView { details, ..first.clone() };
        let liked = with(PostDetails { likes: 1, ..PostDetails::default() });
        let bookmarked = with(PostDetails { marks: vec![Collection::Bookmark], ..PostDetails::default() });
        assert_eq!([&post(1, "edited"), &liked, &bookmarked].map(|post| get(&cache, post)), [None, None, None]);
        assert_ne!(render(&cache, &bookmarked), json);
        assert_eq!(get(&cache, &first), json, "one reader's version displaces nothing");
        assert!(cache.get(&first, |_| false).is_none());
    }

    #[test]
    fn a_status_with_an_unknown_mention_is_not_kept() {
        let cache = StatusCache::default();
        let post = post(1, "hello @bob");
        assert!(render(&cache, &post).is_some());
        assert_eq!(get(&cache, &post), None);
    }

    #[test]
    fn a_full_cache_drops_the_oldest_posts() {
        let mut entries = Entries::default();
        let json = StatusJson::from(to_raw_value(&"a".repeat(BYTES_MAX / 3)).unwrap());
        for number in [2, 1, 3, 3] {
            entries.insert(Entry { json: Arc::clone(&json), post: post(number, ""), accounts: Vec::new() });
        }
        assert_eq!(entries.bytes, entries.all.values().map(|entry| entry.bytes()).sum::<usize>());
        assert!(entries.would_keep(Hlc(1)));
        entries.bytes = BYTES_MAX;
        assert_eq!([1, 2].map(|at| entries.would_keep(Hlc(at))), [false, true]);
        assert_eq!(
            entries.all.into_keys().collect::<Vec<_>>(),
            [(Hlc(2), Readers::Members), (Hlc(3), Readers::Members)]
        );
    }
}
