//! Which posts wait among the filtered notifications because they belong to a wave.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use super::stored::{self, Group};
use super::{contact, rules};
use crate::social::moderation::newcomers::Newcomers;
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
    ///
    /// A listed post stays held, whatever has changed since: its text, the servers that the site knows, or the followers of
    /// its author. A new post is held by its features until it is listed.
    pub(crate) fn has(&self, view: View<'_>, post: &PostDetails) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let newcomers = Newcomers::current(view);
        let date = newcomers.date(post.created);
        if !newcomers.was_new(post.user, date) {
            return false;
        }

        let member = (post.created, post.user);
        let is_judged_here = post.created >= rules::since(view.rows);
        let contact = is_judged_here.then(|| contact::at(view, &newcomers, member)).flatten();
        self.0.iter().any(|(group, members)| {
            let is_covered = contact.as_ref().is_some_and(|contact| group.covers(contact));
            let is_listed = || {
                group.waves.iter().any(|wave| stored::spans(wave, date))
                    && members.get_or_init(|| group.members(view)).contains(&member)
            };
            (is_covered || is_listed()) && !group.leaves_out(view, post.user)
        })
    }
}
