//! The lists of a home timeline, and of a list's timeline.
//!
//! A page needs only the authors who posted after its oldest post. With a cache, which knows how recently each author
//! has posted, the other authors' lists stay closed and their follows unchecked.
//!
//! The cache also has whom each account follows. A new post raises its author's time without a lookup. The first read
//! with an empty cache takes one lookup per follow.
//!
//! The cache is invalidated by key.

#[cfg(test)]
mod tests;

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use crate::replica::keys::Timestamp;
use crate::replica::rows::Table;
use crate::social::tables::class_lists::{Classes, KeyTest, Part};
use crate::social::tables::derived::classes::{Class, Form, short_id};
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::lists::Source;
use crate::social::tables::topic::{IMPORTED, Topic};
use crate::social::tables::{backdated, newest, spellings};
use crate::social::viewer::{Filter, Follows, Interests, Viewer};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::PostDetails;

use super::sources::{Author, Sources};

/// The viewer's own list, and those of followed accounts and hashtags.
pub(super) fn sources<'a>(viewer: &'a Viewer<'_>, filter: Filter) -> Sources<'a> {
    let view = viewer.view;
    let user = viewer.user;
    let follows = Follows::new(view);
    let has_history = filter == Filter::HomeWithHistory;
    // Imported posts start at the follow only if that has kept its time too. In an archive or an older import it has not.
    let adds_imported = !has_history && view.rows.has_any(Table::Topics, &[IMPORTED], &[IMPORTED + 1]);
    let followed = requested_follows(viewer);
    let bound = newest::bounds(view);
    let author = |(index, (id, requested)): (usize, &(UserId, Timestamp))| {
        let newest = bound(*id);
        let has_posts = if has_history || adds_imported { newest > Hlc::ZERO } else { newest >= requested.hlc };
        has_posts.then_some(Author { newest, index, user: *id })
    };
    let authors = followed.iter().enumerate().filter_map(author).collect();
    let open = move |index: usize| {
        let (author, requested) = followed[index];
        let since = follows.approved_at(user, author, requested);
        let Some(since) = since.filter(|_| author != user && !viewer.is_blocked_by(author)) else { return Vec::new() };
        let mut lists = vec![Source { topic: Some(Topic::By(author)), after: (!has_history).then_some(since) }];
        if adds_imported && !backdated::contains(view.rows, since) {
            lists.push(Source::all(Topic::Imported(author)));
        }
        lists
    };
    let tags = view.keys_on(user, Collection::FollowTag).into_iter().filter_map(|(key, since)| {
        let RecordKey::Tag(tag) = key else { return None };
        let topics = spellings::topics(view.rows, tag.as_str());
        Some(topics.map(move |topic| Source { topic: Some(topic), after: Some(since) }))
    });
    let lists = std::iter::once(Source::all(Topic::By(user))).chain(tags.flatten()).collect();
    Sources { lists, parts: None, authors, open: Box::new(open), narrow: Box::new(narrowing(viewer, filter)) }
}

/// The accounts that the viewer follows or has asked to, and since when.
fn requested_follows(viewer: &Viewer<'_>) -> Vec<(UserId, Timestamp)> {
    let &Viewer { view, user, .. } = viewer;
    newest::follows(view, user).unwrap_or_else(|| view.accounts_on(user, Collection::Follow))
}

/// The lists of a list's members whose follow is in effect. A deleted list has none.
pub(super) fn of_list<'a>(viewer: &'a Viewer<'_>, id: u64) -> Sources<'a> {
    let preferences = &viewer.preferences;
    let added = preferences.list(id).map(|_| preferences.ever_added(id)).unwrap_or_default();
    let bound = newest::bounds(viewer.view);
    let authors =
        added.iter().enumerate().map(|(index, user)| Author { newest: bound(*user), index, user: *user }).collect();
    let follows = Follows::new(viewer.view);
    let open = move |index: usize| {
        let member = added[index];
        let is_shown =
            preferences.is_member(id, member) && (member == viewer.user || follows.is_following(viewer.user, member));
        Vec::from_iter(is_shown.then(|| Source::all(Topic::By(member))))
    };
    let narrow = Box::new(narrowing(viewer, Filter::List(id)));
    Sources { lists: Vec::new(), parts: None, authors, open: Box::new(open), narrow }
}

/// Gives the parts of a followed author's list that lack the replies to strangers, the messages to others, and what the
/// viewer has chosen to hide.
fn narrowing<'a>(viewer: &'a Viewer<'_>, filter: Filter) -> impl Fn(UserId, &Source) -> Option<Vec<Part>> + 'a {
    let view = viewer.view;
    let user = viewer.user;
    let is_for_followed = LazyCell::new(move || -> KeyTest {
        let followed = requested_follows(viewer);
        let known = BTreeSet::from_iter(followed.into_iter().map(|(account, _)| account).chain([user]).map(short_id));
        Rc::new(move |_, parent| parent.first_chunk().is_none_or(|author| known.contains(author)))
    });
    move |author, source| {
        Derived::open(view.rows).filter(|_| author != user)?;
        let admits = |boosted_by| {
            let details = PostDetails { boosted_by, ..PostDetails::default() };
            if matches!(filter, Filter::List(_)) {
                viewer.preferences.follow_admits(author, &details)
            } else {
                viewer.preferences.home_admits(author, &details)
            }
        };
        if !admits(None) || Interests::new(view, user).hides(author) {
            return Some(Vec::new());
        }
        let has_boosts = admits(Some(String::new()));
        let is_wanted =
            |class: Class| class.visibility() != Visibility::Direct && (class.form() != Form::Boost || has_boosts);
        let part = |list| Part::of(source.clone(), list);
        let own = part(Classes::of(view.rows, Index::Authored(author), is_wanted));
        let addressed = part(Classes::of(view.rows, Index::Addressed(author, user), |_| true));
        Some(vec![Part { test: Some(Rc::clone(&is_for_followed)), ..own }, addressed])
    }
}
