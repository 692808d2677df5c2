//! The retention of remote posts. Their servers keep them, so only those that concern a local user must stay.

use crate::replica::rows::{Rows, Walk};
use crate::social::model::collection::Collection;
use crate::social::model::post::PostId;
use crate::social::model::record::RecordKey;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts::PostRow;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, records};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// The request id of these deletes. Unlike a deleted post, an expired one can be stored again.
pub(crate) const REQUEST: &str = "remote-expired";

/// The posts that expire among the next ones in `from..before`, and where to continue.
pub(crate) fn step(view: View<'_>, from: Hlc, before: Hlc) -> (Vec<PostId>, Option<Hlc>) {
    let all = Merged::rising(view, &[Source::all(Topic::Remote)], from);
    let mut items = all.take_while(|item| item.timestamp.hlc < before);
    let expired = items.by_ref().take(limits::REMOTE_POSTS_SCANNED).filter_map(|item| {
        let row = item.row(view.rows)?;
        let row = PostRow::decode(&row)?;
        let id = PostId { author: item.user, request: row.cause.request.clone() };
        let is_new = row.extension.federated.as_ref().and_then(|one| one.fetched) >= Some(before.wall());
        (!is_new && !concerns_local_account(view.rows, &row) && !is_touched(view, &id)).then_some(id)
    });
    (expired.collect(), items.next().map(|item| item.timestamp.hlc))
}

/// Whether a post mentions, addresses, replies to or quotes a local account.
fn concerns_local_account(rows: &dyn Rows, post: &PostRow<'_>) -> bool {
    let authors = post.reply_to.iter().chain(&post.extension.quote).map(|other| &other.author);
    let mentions = post.extension.federated.iter().flat_map(|federated| &federated.mentions);
    authors.chain(mentions).any(|user| !names::is_remote(rows, *user))
}

/// Whether its author has pinned a post, or a local account has marked it, voted in it, replied to it or quoted it.
/// A post that moderators have removed stays too: it would be fetched again under a new id, and be visible.
fn is_touched(view: View<'_>, post: &PostId) -> bool {
    use Collection::{Bookmark, Boost, Like, Pin, Remove, Vote};
    let (rows, key) = (view.rows, RecordKey::Post(post.clone()));
    let is_local = |user: UserId| !names::is_remote(rows, user);
    let is_marked = |collection| {
        let mut found = false;
        records::each_owner(rows, collection, &key, &mut |owner| {
            found = collection == Pin || is_local(owner);
            if found { Walk::Stop } else { Walk::On }
        });
        found
    };
    let referring = [Topic::RepliesTo(post.clone()), Topic::QuotesOf(post.clone())].map(Source::all);
    [Like, Bookmark, Boost, Vote, Pin, Remove].into_iter().any(is_marked)
        || Merged::new(view, &referring, None).any(|item| is_local(item.user))
}
