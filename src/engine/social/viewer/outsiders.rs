//! What is kept from readers who are no members: posts for members only, and those that an author hides from visitors.
//!
//! Such posts have no restriction, so members find them in every list and count. Whoever else reads is checked here. A site
//! that has none of them pays two lookups for each anonymous read.

use super::access::Viewer;
use super::admitted::Admitted;
use crate::replica::rows;
use crate::social::moderation::Hidden;
use crate::social::tables::boosts;
use crate::social::tables::derived::{Count, Derived, Index};
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::records;
use crate::social::tables::records::RecordRow;
use crate::social::tables::remote;
use crate::social::tables::scan::Ids;
use crate::social::tables::topic::Topic;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{PostId, Presentation, Visibility};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::PostView;

fn unlisted() -> Presentation {
    Presentation { unlisted: true, ..Presentation::default() }
}

impl Viewer<'_> {
    /// Whether it may see an unrestricted post, which has these display options and this mark.
    pub(crate) fn admits(&self, author: UserId, options: Option<&Presentation>, members_only: Option<bool>) -> bool {
        match self.admitted() {
            Admitted::Member => true,
            Admitted::All | Admitted::Federated => members_only.is_none(),
            Admitted::Anonymous => {
                members_only.is_none() && remote::web_visibility(self.view.rows, author).shows(options)
            }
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

    /// Subtracts from a post's counts the replies, quotes and boosts that the viewer may not see.
    pub(super) fn subtract_unseen(&self, post: &mut PostView) {
        let counts = [post.details.replies, post.details.quotes.unwrap_or(0), post.details.boosts];
        if counts == [0; 3] || self.admitted() <= Admitted::All {
            return;
        }
        let unseen = match Derived::open(self.view.rows) {
            Some(derived) => self.stored_unseen(derived, post),
            None => self.scanned_unseen(&post.post_id()),
        };
        let [replies, quotes, boosts] = std::array::from_fn(|at| counts[at].saturating_sub(unseen[at]));
        post.details.replies = replies;
        post.details.quotes = (quotes > 0).then_some(quotes);
        post.details.boosts = boosts;
    }

    /// The numbers of a post's replies, quotes and boosts that the viewer may not see.
    fn stored_unseen(&self, derived: Derived<'_>, post: &PostView) -> [u32; 3] {
        use Count::{MembersQuotes, MembersReplies, VeiledBoosts, VeiledBoostsIfUnlisted, VeiledQuotes, VeiledReplies};
        let wanted = [MembersReplies, MembersQuotes, VeiledReplies, VeiledQuotes, VeiledBoosts, VeiledBoostsIfUnlisted];
        let [replies, quotes, veiled_replies, veiled_quotes, boosts, if_unlisted] =
            derived.counts(Index::Post(&post.post_id()), wanted);
        if self.admitted() != Admitted::Anonymous {
            return [replies, quotes, 0];
        }
        let further_boosts = if post.visibility() == Visibility::Public { 0 } else { if_unlisted };
        [replies + veiled_replies, quotes + veiled_quotes, boosts + further_boosts]
    }

    /// The same while the derived rows are being built.
    fn scanned_unseen(&self, post: &PostId) -> [u32; 3] {
        let rows = self.view.rows;
        let hidden = Hidden::new(rows);
        let is_active = |item: &Item| !hidden.has_account(item.user);
        let is_revoked = |item: &Item| {
            let quote = item.cause(rows).map(|cause| PostId { author: item.user, request: cause.request });
            quote.is_none_or(|id| records::is_on(rows, post.author, Collection::QuoteRevocation, &RecordKey::Post(id)))
        };
        let replies = self.count_unseen(Topic::RepliesTo(post.clone()), is_active);
        let quotes = self.count_unseen(Topic::QuotesOf(post.clone()), |item| is_active(item) && !is_revoked(item));

        let key = RecordKey::Post(post.clone());
        let is_counted = |by: &UserId| !boosts::is_restricted(rows, *by, &key) && !hidden.has_account(*by);
        let boosters = Ids::owners_of(rows, Collection::Boost, &key).descending(None);
        let boosts = boosters.filter(|by| !self.may_know_boost(*by, &key)).filter(is_counted);
        [replies, quotes, boosts.map(|_| 1).sum()]
    }

    /// The number of the counted, unrestricted posts in a list that the viewer may not see.
    fn count_unseen(&self, list: Topic, is_counted: impl Fn(&Item) -> bool) -> u32 {
        let hidden = Hidden::new(self.view.rows);
        // A count includes all that the host stores.
        let items = Merged::new(self.view.unbounded(), &[Source::all(list)], None);
        let unseen = items.filter(|item| item.kind == Kind::Post && item.subject.is_empty() && !self.admits_item(item));
        unseen.filter(|item| !hidden.is_removed(item) && is_counted(item)).map(|_| 1).sum()
    }

    /// The number of an account's unrestricted posts, without those that the viewer may not see.
    pub(crate) fn seen_posts(&self, count: u32, author: UserId) -> u32 {
        if self.admitted() <= Admitted::All {
            return count;
        }
        if !self.admits_author(author) {
            return 0;
        }
        let Some(derived) = Derived::open(self.view.rows) else {
            return count.saturating_sub(self.count_unseen(Topic::By(author), |_| true));
        };
        let [for_members, of_unlisted] =
            derived.counts(Index::Account(author), [Count::MembersPosts, Count::UnlistedPosts]);
        count.saturating_sub(for_members + if self.admits(author, Some(&unlisted()), None) { 0 } else { of_unlisted })
    }
}
