//! Which posts can belong to a wave.

use super::sketch;
use crate::replica::keys;
use crate::replica::rows::{Table, Walk};
use crate::social::newcomers::Newcomers;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::records;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{Post, PostId};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::users::wave::{Candidate, Member};

/// A newcomer's post, if it is unsolicited and long enough to compare.
pub(super) fn of(view: View<'_>, newcomers: &Newcomers<'_>, (at, author): Member, post: &Post) -> Option<Candidate> {
    let date = newcomers.date(at);
    if !newcomers.had(author, date) || !is_unsolicited(view, author, post) {
        return None;
    }
    Some(Candidate { at, author, date, sketch: sketch::of(&[post.warning(), post.text.as_str()].join(" "))? })
}

/// The same for the current version of a stored post.
pub(crate) fn of_stored(view: View<'_>, newcomers: &Newcomers<'_>, id: &PostId) -> Option<Candidate> {
    let (at, row) = posts::find(view.rows, id)?;
    of(view, newcomers, (at.hlc, id.author), &PostRow::decode(&row)?.into_post()?)
}

/// The same for an author's post with a timestamp, which may be that of a retry.
pub(super) fn at(view: View<'_>, newcomers: &Newcomers<'_>, (at, author): Member) -> Option<Candidate> {
    let (prefix, mut post) = (keys::timestamp_of(posts::resolve_alias(view.rows, at).unwrap_or(at)), None);
    view.rows.ascend(Table::Posts, &prefix, &keys::end(&prefix), &mut |key, row| {
        if keys::parse_listed(key).is_some_and(|(_, user)| user == author) {
            post = PostRow::decode(row).and_then(PostRow::into_post);
        }
        Walk::On
    });
    of(view, newcomers, (at, author), &post?)
}

/// A private post counts only if it goes to an account that does not follow its author, so that what friends write to
/// each other is never compared. Imports do not count, and neither do old posts that this site fetches.
fn is_unsolicited(view: View<'_>, author: UserId, post: &Post) -> bool {
    let follows = |user: &UserId| records::is_on(view.rows, *user, Collection::Follow, &RecordKey::Account(author));
    post.extension.created.is_none()
        && post.extension.audience.as_ref().is_none_or(|audience| !audience.recipients.iter().all(follows))
}
