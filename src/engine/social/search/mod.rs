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

use crate::replica::keys::Timestamp;
use crate::social::viewer::Viewer;
use gaggle_base::error::Refusal;
use gaggle_base::limits;
use gaggle_protocol::model::requests::response::QueryResponse;

/// The newest `limit` posts before a timestamp that match a search.
pub fn posts(viewer: &Viewer<'_>, text: &str, before: Option<Timestamp>, limit: u32) -> Result<QueryResponse, Refusal> {
    Ok(scan::Scan::new(viewer, text, limits::ANSWER_EFFECTS_MAX)?.page(before, limit))
}
