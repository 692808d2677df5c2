//! Which notifications the viewer wants: dismissals, muted threads and the notification policy.

use std::time::Duration;

use crate::replica::keys::Timestamp;
use crate::social::moderation;
use crate::social::tables::calendar;
use crate::social::viewer::{Follows, Viewer};
use gaggle_base::id::UserId;
use gaggle_base::time::micros;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::numbered::key;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::{Notification, NotificationKind};
use gaggle_protocol::model::users::personal::{NotificationPolicy, RequestDecision, Verdict};

/// An account is new for so long.
const NEW_ACCOUNT: Duration = Duration::from_secs(30 * 86_400);
/// A follower counts as one after so long.
const NEW_FOLLOWER: Duration = Duration::from_secs(3 * 86_400);

/// What happens to a notification from an account.
pub(super) fn verdict(viewer: &Viewer<'_>, by: UserId, one: &Notification) -> Verdict {
    let (view, user) = (viewer.view, viewer.user);
    if !viewer.preferences.is_used() && !moderation::is_silenced(view.rows, by) {
        return Verdict::Accept;
    }
    let annotations = one.post.as_ref().and_then(|post| post.details.annotations.as_ref());
    if annotations.is_some_and(|notes| notes.muted)
        || view.is_on(user, Collection::DismissedNotification, &key(one.timestamp.hlc.0, 0))
    {
        return Verdict::Drop;
    }
    let verdict = by_policy(viewer, by, one);
    if verdict == Verdict::Accept {
        return verdict;
    }
    let decision = view.record(user, Collection::NotificationRequest, &RecordKey::Account(by));
    match decision.and_then(|(at, row)| Some((at, row.record.value.get::<RequestDecision>()?.accepted))) {
        Some((at, true)) if verdict == Verdict::Filter || at < one.timestamp => Verdict::Accept,
        Some((at, false)) if at > one.timestamp => Verdict::Drop,
        Some(_) | None => verdict,
    }
}

/// The verdict of the policy that the viewer had at the time of the notification.
fn by_policy(viewer: &Viewer<'_>, by: UserId, one: &Notification) -> Verdict {
    use NotificationKind::{Boost, Follow, FollowRequest, Like, Mention, Quote, Reply};
    let (view, user) = (viewer.view, viewer.user);
    let policy = view.record_before(user, Collection::NotificationPolicy, &RecordKey::Own, Some(one.timestamp));
    let (policy, is_silenced) =
        (policy.and_then(|(_, row)| row.record.value.get()), moderation::is_silenced(view.rows, by));
    let Some(policy) = policy.or_else(|| is_silenced.then(NotificationPolicy::initial)) else {
        return Verdict::Accept;
    };
    if ![Mention, Quote, Reply, Like, Boost, Follow, FollowRequest].contains(&one.kind) {
        return Verdict::Accept;
    }
    let calendar = calendar::load(view.rows);
    let is_within = |since: Timestamp, span: Duration| {
        calendar.date(one.timestamp.hlc).0.saturating_sub(calendar.date(since.hlc).0) < micros(span)
    };
    let follows = Follows::new(view);
    let is_unknown = !follows.is_following(user, by);
    let is_direct = one.post.as_ref().is_some_and(|post| post.visibility() == Visibility::Direct);
    let cases = [
        (policy.not_following, is_unknown),
        (policy.limited_accounts, is_unknown && is_silenced),
        (policy.not_followers, follows.since(by, user).is_none_or(|since| is_within(since, NEW_FOLLOWER))),
        (policy.new_accounts, is_unknown && view.registration(by).is_some_and(|(at, _)| is_within(at, NEW_ACCOUNT))),
        (policy.private_mentions, is_unknown && is_direct && [Mention, Quote].contains(&one.kind)),
    ];
    cases.into_iter().filter(|(_, applies)| *applies).map(|(verdict, _)| verdict).max().unwrap_or_default()
}
