//! Search for posts by their words, and for hashtags by a prefix.

pub(crate) mod dictionary;
pub(crate) mod hashtags;
pub mod index;
mod words;

use crate::replica::keys::{self, Timestamp};
use crate::social::model::response::QueryResponse;
use crate::social::tables::lists::Merged;
use crate::social::timelines;
use crate::social::viewer::{Filter, Reader, Viewer};
use gaggle_base::error::Refusal;

/// The newest `limit` posts before a timestamp that contain all words of a text.
pub fn posts(viewer: &Viewer<'_>, text: &str, before: Option<Timestamp>, limit: u32) -> Result<QueryResponse, Refusal> {
    let (view, words) = (viewer.view, words::Words::new(text)?);
    if words.is_empty() {
        return Ok(QueryResponse::Posts { posts: Vec::new(), more: false, cursor: view.upto.clone() });
    }
    let before = before.map_or(vec![u8::MAX], |before| keys::timestamp(before).to_vec());
    let matches = |row: &[u8]| words.are_in(row);
    let items =
        index::Candidates::new(view.rows, &words, before).flat_map(|range| Merged::matching(view, range, &matches));
    let items = items.filter(|item| viewer.may_know_item(item));
    Ok(timelines::newest_of(&mut Reader::new(viewer, Filter::Search), items, view.upto.clone(), limit))
}
