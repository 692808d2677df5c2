//! Which notifications the viewer gets: those that [reach] the viewer, unless they are dismissed or their thread is muted.

use crate::social::viewer::Viewer;
use crate::social::viewer::reach::{self, Approach};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::numbered::key;
use gaggle_protocol::model::requests::response::{Notification, NotificationKind};
use gaggle_protocol::model::users::personal::Verdict;

/// What happens to a notification from an account.
pub(super) fn verdict(viewer: &Viewer<'_>, by: UserId, one: &Notification) -> Verdict {
    use NotificationKind::{Boost, Follow, FollowRequest, Like, Mention, Quote, Reply};
    let post = one.post.as_ref().map(|post| &post.details);
    let is_dismissed =
        || viewer.view.is_on(viewer.user, Collection::DismissedNotification, &key(one.timestamp.hlc.0, 0));
    if post.and_then(|post| post.annotations.as_ref()).is_some_and(|notes| notes.muted)
        || (viewer.preferences.is_used() && is_dismissed())
    {
        Verdict::Drop
    } else if [Mention, Quote, Reply].contains(&one.kind) {
        reach::verdict(viewer, &Approach { by, at: one.timestamp, post })
    } else if [Like, Boost, Follow, FollowRequest].contains(&one.kind) {
        reach::verdict(viewer, &Approach { by, at: one.timestamp, post: None })
    } else {
        Verdict::Accept
    }
}
