//! Posts as moderators see them. A role widens no audience: a moderator sees a restricted post only as one of its readers,
//! or after one of its readers has reported it.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use crate::replica::rows::Walk;
use crate::social::tables::by_time;
use crate::social::tables::journal;
use crate::social::tables::records;
use crate::social::tables::view::View;
use crate::social::viewer::Admitted;
use crate::social::viewer::{Filter, Reader, Renderer, Viewer};
use gaggle_base::error::{ErrorCode, Refusal, WHY_MISSING};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::evidence::Evidence;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::posts::quote::QuoteState;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::requests::admin_views::{Listing, ModeratedPost, SinceReport};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::requests::response::{PostView, Quote};
use gaggle_protocol::model::users::admin::Report;

/// A post, whatever its audience, and also if it is removed. The caller has decided that moderators may see it.
pub(super) fn reveal(view: View<'_>, id: &PostId) -> Option<ModeratedPost> {
    let operator = Viewer::new(view, operator_id()).moderating();
    Some(moderated(view, Reader::new(&operator, Filter::Removed).read(&view.post(id)?)?))
}

/// A post as it was reported or, without evidence, as it is now.
pub(super) fn as_reported(view: View<'_>, id: &PostId, evidence: Option<Evidence>) -> Option<ModeratedPost> {
    let current = reveal(view, id);
    let Some(evidence) = evidence else { return current };
    let since_report = Some(match current {
        Some(current) if current.post.details.edited == evidence.edited => SinceReport::Unchanged,
        Some(_) => SinceReport::Edited,
        None => SinceReport::Deleted,
    });
    let operator = Viewer::new(view, operator_id()).moderating();
    let post = operator.reveal(Renderer::new(view).evidence(id, evidence))?;
    Some(ModeratedPost { since_report, ..moderated(view, post) })
}

/// Access to a post does not extend to its parent or the post that it quotes. They are shown only if they are unrestricted.
fn moderated(view: View<'_>, mut post: PostView) -> ModeratedPost {
    let anonymous = Viewer::any(view, Admitted::Member);
    let is_restricted = post.visibility().is_restricted();
    if post.details.reply_to.take_if(|parent| is_restricted || !anonymous.may_know_post(parent)).is_some() {
        post.details.reply_to_created = None;
    }
    if let Some(quote) = &mut post.details.quote
        && quote.post.as_ref().is_some_and(|quoted| quoted.visibility().is_restricted())
    {
        *quote = Quote::from_parts(QuoteState::Unauthorized);
    }
    let is_removed = records::has_owner(view.rows, Collection::Remove, &RecordKey::Post(post.post_id()));
    ModeratedPost { post, is_removed, since_report: None }
}

/// What one moderator may see.
pub(super) struct Moderator<'a> {
    viewer: Viewer<'a>,
    reported: OnceCell<BTreeSet<PostId>>,
}

impl<'a> Moderator<'a> {
    pub(super) fn new(view: View<'a>, user: UserId) -> Self {
        Self { viewer: Viewer::new(view, user), reported: OnceCell::new() }
    }

    pub(super) fn read(&self, id: &PostId) -> Option<ModeratedPost> {
        let view = self.viewer.view;
        let may_see = self.viewer.may_know_post(id) || self.reported.get_or_init(|| reported(view)).contains(id);
        may_see.then(|| reveal(view, id)).flatten()
    }
}

/// The posts of all reports.
fn reported(view: View<'_>) -> BTreeSet<PostId> {
    let mut found = BTreeSet::new();
    journal::walk(view, Collection::Report, TimeRange::default(), &mut |_, record| {
        found.extend(record.value.get::<Report>().into_iter().flat_map(|report| report.posts));
        Walk::On
    });
    found
}

/// One page of removed posts, by the time of their removal.
pub(super) fn removed(view: View<'_>, moderator: UserId, range: TimeRange) -> Listing<PostView> {
    let moderator = Moderator::new(view, moderator);
    journal::page(view, Collection::Remove, range, |_, record| {
        let RecordKey::Post(id) = record.key else { return None };
        moderator.read(&id).map(|found| found.post)
    })
}

/// The post with a timestamp. One that the moderator may not see gets the same error as a missing one.
pub(super) fn at(view: View<'_>, moderator: UserId, at: Hlc) -> Result<ModeratedPost, Refusal> {
    let moderator = Moderator::new(view, moderator);
    let found = by_time::items_at(view, at)
        .into_iter()
        .find_map(|item| moderator.read(&PostId { author: item.user, request: item.cause(view.rows)?.request }));
    found.ok_or_else(|| Refusal::new(ErrorCode::UnknownPost, format!("there is no such post: {WHY_MISSING}")))
}
