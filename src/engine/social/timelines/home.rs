//! The lists of a home timeline.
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

use crate::replica::keys::Timestamp;
use crate::replica::rows::Table;
use crate::social::tables::lists::Source;
use crate::social::tables::topic::{IMPORTED, Topic};
use crate::social::tables::{backdated, newest, spellings};
use crate::social::viewer::{Filter, Follows, Viewer};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;

use super::sources::{Author, Sources};

/// The viewer's own list, and those of followed accounts and hashtags.
pub(super) fn sources<'a>(viewer: &'a Viewer<'_>, filter: Filter) -> Sources<'a> {
    let view = viewer.view;
    let user = viewer.user;
    let follows = Follows::new(view);
    let has_history = filter == Filter::HomeWithHistory;
    // Imported posts start at the follow only if that has kept its time too. In an archive or an older import it has not.
    let adds_imported = !has_history && view.rows.has_any(Table::Topics, &[IMPORTED], &[IMPORTED + 1]);
    let cached = newest::follows(view, user);
    let followed = cached.unwrap_or_else(|| view.accounts_on(user, Collection::Follow));
    let bound = newest::bounds(view);
    let author = |(index, (id, requested)): (usize, &(UserId, Timestamp))| {
        let newest = bound(*id);
        let has_posts = if has_history || adds_imported { newest > Hlc::ZERO } else { newest >= requested.hlc };
        has_posts.then_some(Author { newest, index })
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
    Sources { lists, authors, open: Box::new(open) }
}
