//! Search for posts by their words and by operators, and for hashtags by a prefix.

pub(crate) mod collections;
mod criteria;
pub(crate) mod dictionary;
pub(crate) mod hashtags;
pub mod index;
mod operators;
pub(crate) mod scan;
mod words;

#[cfg(test)]
mod tests;

pub use operators::is_operator;

use crate::social::viewer::Viewer;
use gaggle_base::error::Refusal;
use gaggle_base::limits;
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::response::QueryResponse;

/// One page of the posts that match a search, the newest ones.
pub fn posts(viewer: &Viewer<'_>, text: &str, query: &PostsQuery) -> Result<QueryResponse, Refusal> {
    let scan = scan::Scan::new(viewer, text, limits::ANSWER_EFFECTS_MAX)?;
    Ok(scan.selecting(query.selection()).page(query.before, query.limit))
}
