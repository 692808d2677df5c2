//! Hashtags: those in use, and those that an account follows.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use crate::replica::rows::Limited;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::spellings::TagIndex;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::viewer::{Filter, Reader, Viewer};
use gaggle_base::id::{Hashtag, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::text::tag_key;

/// The newest posts of a hashtag that are scanned for one that the viewer sees.
const POSTS_SCANNED: usize = 50;

/// The hashtags that start with a text, and whose timeline has a post for the viewer. Each has one of its spellings.
pub(crate) fn search(viewer: &Viewer<'_>, text: &str) -> QueryResponse {
    // A suspended account may have made up thousands.
    let rows = Limited::new(viewer.view.rows, limits::ANSWER_EFFECTS_MAX);
    let view = View::new(&rows, viewer.view.upto);
    let viewer = Viewer::new(view, viewer.user);
    let mut reader = Reader::new(&viewer, Filter::Public);
    let index = TagIndex::posted(view.rows);
    let mut names = BTreeMap::new();
    for prefix in index.prefixes(&tag_key(text)) {
        let is_shown = |tag: &String| {
            let posts = Merged::new(view, &[Source::all(Topic::Hashtag(tag.clone()))], None);
            posts.take(POSTS_SCANNED).any(|item| reader.has(&item)) && !rows.is_spent()
        };
        for tag in index.starting_with(&prefix).filter(is_shown).take(limits::ANSWER_PEOPLE_MAX) {
            names.entry(tag_key(&tag)).or_insert(tag);
        }
    }
    QueryResponse::Names { names: names.into_values().take(limits::ANSWER_PEOPLE_MAX).collect(), next: None }
}

/// The spelling in which an account follows a hashtag; otherwise the given one.
pub(crate) fn as_followed(view: View<'_>, user: UserId, tag: &Hashtag) -> Hashtag {
    let spellings = TagIndex::followed_by(view.rows, user).spellings(tag.as_str());
    let spellings = std::iter::once(tag.clone()).chain(spellings.into_iter().filter_map(|tag| tag.try_into().ok()));
    let is_followed = |tag: &Hashtag| view.is_on(user, Collection::FollowTag, &RecordKey::Tag(tag.clone()));
    spellings.into_iter().find(is_followed).unwrap_or_else(|| tag.clone())
}

/// The hashtags that an account follows.
pub(crate) fn followed(view: View<'_>, user: UserId) -> QueryResponse {
    let tag = |(key, _)| if let RecordKey::Tag(tag) = key { Some(String::from(tag)) } else { None };
    QueryResponse::Names {
        names: view.keys_on(user, Collection::FollowTag).into_iter().filter_map(tag).collect(),
        next: None,
    }
}
