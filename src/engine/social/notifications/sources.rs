//! The lists from which an account's notifications are read.

use crate::social::tables::lists::Source;
use crate::social::tables::names;
use crate::social::tables::topic::Topic;
use crate::social::viewer::Viewer;
use gaggle_protocol::model::collection::Collection;

/// The viewer's inbox, the mentions of its name, and the posts of the accounts that it has subscribed to.
pub(super) fn of(viewer: &Viewer<'_>) -> Vec<Source> {
    let (view, user) = (viewer.view, viewer.user);
    let name = names::shown_or_id(view.rows, user).to_ascii_lowercase();
    let mut sources = vec![Source::all(Topic::Inbox(user)), Source::all(Topic::Mention(name))];
    if viewer.preferences.is_used() {
        let authors = view.accounts_on(user, Collection::NotifyOfPosts).into_iter();
        sources.extend(authors.map(|(author, since)| Source { topic: Some(Topic::By(author)), after: Some(since) }));
    }
    sources
}
