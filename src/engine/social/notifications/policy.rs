//! Which notifications the viewer gets: those that [reach] the viewer, unless they are dismissed or their thread is muted.

use crate::social::viewer::Viewer;
use crate::social::viewer::reach::{self, Approach};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::numbered::key;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::requests::response::{Notification, NotificationKind};
use gaggle_protocol::model::users::personal::Verdict;

/// What happens to a notification from an account.
pub(super) fn verdict(viewer: &Viewer<'_>, by: UserId, one: &Notification) -> Verdict {
    use NotificationKind::{Boost, Follow, FollowRequest, Like, Mention, Quote, Reply};
    let post = one.post.as_ref().map(|post| &post.details);
    let is_dismissed =
        || viewer.view.is_on(viewer.user, Collection::DismissedNotification, &key(one.timestamp.hlc.0, 0));
    let is_silent = post.and_then(|post| post.annotations.as_ref()).is_some_and(|notes| notes.muted)
        || (viewer.preferences.is_used() && is_dismissed());
    let by_reach = |post| reach::verdict(viewer, &Approach { by, at: one.timestamp, post });
    let is_addressed = [Mention, Quote, Reply].contains(&one.kind);
    if is_silent {
        // A held message is in no conversation, so only its request leads to it.
        let is_message = is_addressed && post.is_some_and(|post| post.visibility() == Visibility::Direct);
        if is_message && by_reach(post) == Verdict::Filter { Verdict::Filter } else { Verdict::Drop }
    } else if is_addressed {
        by_reach(post)
    } else if [Like, Boost, Follow, FollowRequest].contains(&one.kind) {
        by_reach(None)
    } else {
        Verdict::Accept
    }
}
