//! Which posts can belong to a wave.

use super::sketch;
use crate::social::newcomers::Newcomers;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::view::View;
use crate::social::tables::{names, records};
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

/// A private post counts only if it goes to an account that does not follow its author, so that what friends write to
/// each other is never compared. Imports do not count, and neither do the threads that this site fetches.
fn is_unsolicited(view: View<'_>, author: UserId, post: &Post) -> bool {
    if post.extension.created.is_some() {
        return false;
    }
    if let Some(audience) = &post.extension.audience {
        let follows = |user: &UserId| records::is_on(view.rows, *user, Collection::Follow, &RecordKey::Account(author));
        return !audience.recipients.iter().all(follows);
    }
    let fetched = post.extension.federated.as_ref().filter(|federated| federated.fetched.is_some());
    fetched.is_none_or(|fetched| fetched.mentions.iter().any(|user| !names::is_remote(view.rows, *user)))
}
