//! Which posts wait among the filtered notifications because they belong to a wave.

use super::contact;
use super::stored::{self, Group};
use crate::social::newcomers::Newcomers;
use crate::social::tables::records;
use crate::social::tables::view::View;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::requests::response::PostDetails;

/// Whether the site holds the posts of waves.
pub(crate) fn is_on(view: View<'_>) -> bool {
    records::is_in_use(view.rows, Collection::HoldingWaves)
}

/// The waves whose posts are held.
pub(crate) struct HeldWaves(Vec<Group>);

impl HeldWaves {
    pub(crate) fn load(view: View<'_>) -> Self {
        let mut groups = if is_on(view) { stored::groups(view) } else { Vec::new() };
        groups.retain(|group| !group.is_dismissed());
        Self(groups)
    }

    /// Whether a post belongs to one of them.
    pub(crate) fn has(&self, view: View<'_>, post: &PostDetails) -> bool {
        !self.0.is_empty()
            && contact::at(view, &Newcomers::current(view), (post.created, post.user)).is_some_and(|post| {
                self.0.iter().any(|group| group.covers(&post) && !group.leaves_out(view, post.author))
            })
    }
}
