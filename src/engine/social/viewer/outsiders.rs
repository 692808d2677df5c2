//! What is kept from readers who are no members: posts for members only, and those that an author hides from visitors.
//!
//! Such posts have no restriction, so members find them in every list and count. Whoever else reads is checked here. A site
//! that has none of them pays two lookups for each anonymous read.

use super::access::Viewer;
use super::admitted::Admitted;
use crate::replica::keys;
use crate::replica::rows::{self, Table};
use crate::social::moderation;
use crate::social::tables::boosts;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::records::RecordRow;
use crate::social::tables::remote;
use crate::social::tables::scan::Ids;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{PostId, Presentation};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::users::preferences::WebVisibility;

/// The newest items of a list among which hidden ones are subtracted from its count.
const RECOUNTED_MAX: usize = 2_000;

/// What an account shows to anonymous clients. A change counts as soon as the host stores it.
pub(crate) fn web_visibility(view: View<'_>, user: UserId) -> WebVisibility {
    WebVisibility::of(remote::value(view.rows, user, Collection::WebVisibility, &RecordKey::Own))
}

fn unlisted() -> Presentation {
    Presentation { unlisted: true, ..Presentation::default() }
}

impl Viewer<'_> {
    /// Whether it may see an unrestricted post, which has these display options and this mark.
    pub(crate) fn admits(&self, author: UserId, options: Option<&Presentation>, members_only: Option<bool>) -> bool {
        match self.admitted() {
            Admitted::Member => true,
            Admitted::All | Admitted::Federated => members_only.is_none(),
            Admitted::Anonymous => members_only.is_none() && web_visibility(self.view, author).shows(options),
        }
    }

    /// Whether it may see any post of an account.
    pub(crate) fn admits_author(&self, author: UserId) -> bool {
        self.admits(author, None, None)
    }

    /// [`Self::admits`] for a post by its id, also a deleted one.
    pub(crate) fn admits_post(&self, post: &PostId) -> bool {
        let rows = self.view.rows;
        if self.admitted() == Admitted::Member {
            return true;
        }
        match posts::find(rows, post) {
            Some((_, row)) => self.admits_row(post.author, &row),
            // It may have been unlisted.
            None => self.admits(post.author, Some(&unlisted()), posts::is_for_members(rows, post).then_some(true)),
        }
    }

    fn admits_row(&self, author: UserId, row: &[u8]) -> bool {
        PostRow::decode(row)
            .is_some_and(|row| self.admits(author, row.presentation.as_deref(), row.extension.members_only))
    }

    /// [`Self::admits`] for an item of a list.
    pub(crate) fn admits_item(&self, item: &Item) -> bool {
        if self.admitted() <= Admitted::All {
            return true;
        }
        let Some(row) = item.row(self.view.rows) else { return self.admits_author(item.user) };
        if item.kind == Kind::Post {
            return self.admits_row(item.user, &row);
        }
        let key = rows::decode::<RecordRow>(&row).map(|row| row.record.key);
        !matches!(key, Some(RecordKey::Post(post)) if !self.admits_post(&post))
    }

    /// A count of the unrestricted posts in a list, without those that the viewer may not see.
    pub(crate) fn recount(&self, count: u32, list: impl FnOnce() -> Topic) -> u32 {
        if count == 0 || self.admitted() <= Admitted::All {
            return count;
        }
        // A count includes all that the host stores.
        let items = Merged::new(self.view.unbounded(), &[Source::all(list())], None).take(RECOUNTED_MAX);
        let hidden = items.filter(|item| item.kind == Kind::Post && item.subject.is_empty() && !self.admits_item(item));
        count.saturating_sub(hidden.map(|_| 1).sum())
    }

    /// The number of a post's boosts, without those that their accounts hide from the viewer.
    pub(crate) fn recount_boosts(&self, count: u32, post: impl FnOnce() -> PostId) -> u32 {
        if count == 0 || self.admitted() != Admitted::Anonymous {
            return count;
        }
        let rows = self.view.rows;
        let key = RecordKey::Post(post());
        let is_counted = |by: &UserId| !boosts::is_restricted(rows, *by, &key) && !moderation::is_suspended(rows, *by);
        let boosters = Ids::owners_of(rows, Collection::Boost, &key).descending(None).take(RECOUNTED_MAX);
        let hidden = boosters.filter(|by| !self.may_know_boost(*by, &key)).filter(is_counted);
        count.saturating_sub(hidden.map(|_| 1).sum())
    }

    /// The same for the posts of an account. Most accounts hide none, and need no scan.
    pub(crate) fn recount_posts(&self, count: u32, author: UserId) -> u32 {
        if self.admitted() <= Admitted::All {
            return count;
        }
        if !self.admits_author(author) {
            return 0;
        }
        let list = Topic::MembersOnly(author).key();
        let hides_some = !self.admits(author, Some(&unlisted()), None)
            || self.view.rows.has_any(Table::Topics, &list, &keys::end(&list));
        if hides_some { self.recount(count, || Topic::By(author)) } else { count }
    }
}
