//! Finds a viewer's likes, boosts, bookmarks and pins of the posts of a page.
//!
//! The records are keyed by the post's author, so each lookup may take a page from the disk. But a mark is younger than its
//! post, and the viewer's lists have the marks by time. So the top of a list rules out most posts of a recent page.

use std::cell::{Cell, OnceCell};
use std::time::Duration;

use crate::replica::keys;
use crate::replica::rows::{Table, Walk};
use crate::social::tables::item::Item;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::micros;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::PostView;

/// So many posts are looked up directly, because that is cheaper than the list.
const DIRECT_LOOKUPS: usize = 3;
/// The items that are read from the top of a list.
const NEWEST: usize = 28;
/// A mark can precede its post by so much, if this host has only a retry of the post.
const RETRY_MARGIN: Duration = Duration::from_secs(60);

/// One kind of mark that a viewer has used.
pub(super) struct Marks {
    pub(super) collection: Collection,
    lookups: Cell<usize>,
    newest: OnceCell<Vec<Item>>,
}

impl Marks {
    pub(super) fn used_by(view: View<'_>, user: UserId) -> Vec<Self> {
        let all = [Collection::Like, Collection::Boost, Collection::Bookmark, Collection::Pin].into_iter();
        let new = |collection| Self { collection, lookups: Cell::new(0), newest: OnceCell::new() };
        all.filter(|collection| view.has_written(user, *collection)).map(new).collect()
    }

    /// Whether the viewer has marked a post.
    pub(super) fn has(&self, view: View<'_>, user: UserId, post: &PostView) -> bool {
        let (of, details) = (self.collection, &post.details);
        if (of == Collection::Like && details.likes == 0)
            || (of == Collection::Boost && details.boosts == 0)
            || (of == Collection::Pin && details.user != user)
        {
            return false;
        }
        let key = RecordKey::Post(post.post_id());
        let may_be_listed = || {
            let list = if of == Collection::Boost { Topic::By(user) } else { Topic::Marked(user, of) };
            let newest = self.newest.get_or_init(|| top_of(view, &list.key()));
            let is_older = |last: &Item| details.created.wall().0 <= last.timestamp.hlc.wall().0 + micros(RETRY_MARGIN);
            let subject = key.subject(of);
            newest.get(NEWEST - 1).is_some_and(is_older) || newest.iter().any(|item| item.subject == subject)
        };
        self.lookups.update(|count| count + 1);
        (self.lookups.get() <= DIRECT_LOOKUPS || may_be_listed()) && view.is_on(user, of, &key)
    }
}

fn top_of(view: View<'_>, list: &[u8]) -> Vec<Item> {
    let mut items = Vec::new();
    view.rows.descend(Table::Topics, list, &keys::end(list), &mut |key, value| {
        items.extend(Item::parse(Table::Topics, key, value));
        if items.len() < NEWEST { Walk::On } else { Walk::Stop }
    });
    items
}
