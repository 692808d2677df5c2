//! Which posts wait among the filtered notifications because they belong to a wave.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use super::stored::{self, Group};
use super::{contact, rules};
use crate::social::newcomers::Newcomers;
use crate::social::tables::records;
use crate::social::tables::view::View;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::requests::response::PostDetails;
use gaggle_protocol::model::users::wave::Member;

/// Whether the site holds the posts of waves.
pub(crate) fn is_on(view: View<'_>) -> bool {
    records::is_in_use(view.rows, Collection::HoldingWaves)
}

/// The waves whose posts are held, each with its list of posts once that was needed.
pub(crate) struct HeldWaves(Vec<(Group, OnceCell<BTreeSet<Member>>)>);

impl HeldWaves {
    pub(crate) fn load(view: View<'_>) -> Self {
        let mut groups = if is_on(view) { stored::groups(view) } else { Vec::new() };
        groups.retain(|group| !group.is_dismissed());
        Self(groups.into_iter().map(|group| (group, OnceCell::new())).collect())
    }

    /// Whether a post belongs to one of them.
    pub(crate) fn has(&self, view: View<'_>, post: &PostDetails) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let newcomers = Newcomers::current(view);
        let member = (post.created, post.user);
        let includes_sender = |group: &Group| !group.leaves_out(view, post.user);
        if post.created >= rules::since(view.rows) {
            let contact = contact::at(view, &newcomers, member);
            return contact
                .is_some_and(|post| self.0.iter().any(|(group, _)| group.covers(&post) && includes_sender(group)));
        }
        let date = newcomers.date(post.created);
        newcomers.had(post.user, date)
            && self.0.iter().any(|(group, members)| {
                group.waves.iter().any(|wave| stored::spans(wave, date))
                    && members.get_or_init(|| group.members(view)).contains(&member)
                    && includes_sender(group)
            })
    }
}
