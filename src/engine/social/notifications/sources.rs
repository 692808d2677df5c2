//! The lists from which an account's notifications are read.

use crate::social::tables::lists::Source;
use crate::social::tables::names;
use crate::social::tables::topic::Topic;
use crate::social::viewer::Viewer;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};

/// The viewer's inbox, the mentions of its name, the notices for its role, and the posts of the accounts that it has subscribed to.
pub(super) fn of(viewer: &Viewer<'_>) -> Vec<Source> {
    let view = viewer.view;
    let user = viewer.user;
    let name = names::shown_or_id(view.rows, user).to_ascii_lowercase();
    let mut sources = vec![Source::all(Topic::Inbox(user)), Source::all(Topic::Mention(name))];
    if let Some((since, role)) = view.record(operator_id(), Collection::Role, &RecordKey::Account(user))
        && role.record.value != Value::Off
    {
        sources.push(Source { topic: Some(Topic::Inbox(operator_id())), after: Some(since) });
    }
    if viewer.preferences.is_used() {
        let authors = view.accounts_on(user, Collection::NotifyOfPosts).into_iter();
        sources.extend(authors.map(|(author, since)| Source { topic: Some(Topic::By(author)), after: Some(since) }));
    }
    sources
}
