//! Hashtags: those in use, and those that an account follows.

use crate::id::{Hashtag, UserId};
use crate::limits;
use crate::replica::keys;
use crate::replica::rows::{Limited, Table, Walk};
use crate::social::model::collection::Collection;
use crate::social::model::record::RecordKey;
use crate::social::model::response::QueryResponse;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::viewer::{Filter, Reader, Viewer};

/// The newest posts of a hashtag that are scanned for one that the viewer sees.
const POSTS_SCANNED: usize = 50;

/// The hashtags that start with a text, and whose timeline has a post for the viewer.
pub(crate) fn search(viewer: &Viewer<'_>, text: &str) -> QueryResponse {
    // A suspended account may have made up thousands.
    let rows = Limited::new(viewer.view.rows, limits::ANSWER_EFFECTS_MAX);
    let view = View::new(&rows, viewer.view.upto);
    let viewer = Viewer::new(view, viewer.user, viewer.scope);
    let mut reader = Reader::new(&viewer, Filter::Public);
    let mut prefix = Topic::Hashtag(Hashtag::fold(text)).key();
    // The key of a list ends with a zero byte.
    prefix.pop();
    let (mut names, mut from) = (Vec::new(), prefix.clone());
    while names.len() < limits::ANSWER_PEOPLE_MAX {
        let mut found = None;
        view.rows.ascend(Table::Topics, &from, &keys::end(&prefix), &mut |key, _| {
            found = key[1..].split(|byte| *byte == 0).next().and_then(|tag| String::from_utf8(tag.to_vec()).ok());
            Walk::Stop
        });
        let Some(tag) = found else { break };
        // One seek for each hashtag, however many posts it has.
        let topic = Topic::Hashtag(tag.clone());
        from = keys::end(&topic.key());
        if Merged::new(view, &[Source::all(topic)], None).take(POSTS_SCANNED).any(|item| reader.has(&item))
            && !rows.is_spent()
        {
            names.push(tag);
        }
    }
    QueryResponse::Names { names, next: None }
}

/// The hashtags that an account follows.
pub(crate) fn followed(view: View<'_>, user: UserId) -> QueryResponse {
    let tag = |(key, _)| if let RecordKey::Tag(tag) = key { Some(String::from(tag)) } else { None };
    QueryResponse::Names {
        names: view.keys_on(user, Collection::FollowTag).into_iter().filter_map(tag).collect(),
        next: None,
    }
}
