//! Which account a contested name means in a thread. Users who met a later claimant during the partition keep using it.

#[cfg(test)]
mod tests;

use std::iter::successors;

use crate::replica::rows::Rows;
use crate::social::tables::names;
use crate::social::tables::posts::{self, PostRow};
use gaggle_base::id::UserId;
use gaggle_protocol::model::posts::post::PostId;

/// The ancestors of a reply that are searched for a claimant.
const ANCESTORS_MAX: usize = 100;

/// The account that a name means in a reply: the claimant who wrote or received the nearest ancestor, or else the owner.
pub(crate) fn in_thread(rows: &dyn Rows, parent: Option<&PostId>, name: &str) -> Option<UserId> {
    let rivals = parent.map(|_| names::rivals(rows, name)).unwrap_or_default();
    let participant = |post: PostId| {
        let recipients = posts::restriction(rows, &post).map(|restriction| restriction.recipients).unwrap_or_default();
        rivals.iter().copied().find(|user| *user == post.author || recipients.contains(user))
    };
    let ancestors = successors(parent.filter(|_| !rivals.is_empty()).cloned(), |post| parent_of(rows, post));
    ancestors.take(ANCESTORS_MAX).find_map(participant).or_else(|| names::resolve_name(rows, name))
}

/// The parent of a post, also of a deleted one.
fn parent_of(rows: &dyn Rows, post: &PostId) -> Option<PostId> {
    match posts::find(rows, post) {
        Some((_, row)) => PostRow::decode(&row)?.reply_to,
        None => posts::request(rows, post)?.revisions.into_iter().find_map(|known| known.change.parent),
    }
}
