//! Who may reach a member. Notifications, conversations and their streams ask here, and counts and push read those.
//!
//! No verdict is stored for a member. So whatever was held appears as soon as the member accepts or follows its sender, or
//! moderators lift a silence or dismiss a wave.

use std::iter::successors;
use std::time::Duration;

use super::access::Viewer;
use crate::replica::keys::Timestamp;
use crate::social::moderation;
use crate::social::moderation::waves::hold::{self, HeldWaves};
use crate::social::tables::follows::Follows;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{calendar, records, remote};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{ConversationId, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::response::PostDetails;
use gaggle_protocol::model::users::personal::{Marker, NotificationPolicy, RequestDecision, Verdict};

/// An account is new for so long.
const NEW_ACCOUNT: Duration = Duration::from_secs(30 * 86_400);
/// A follower counts as one after so long.
const NEW_FOLLOWER: Duration = Duration::from_secs(3 * 86_400);
/// So many of a conversation's newest messages are searched for one by the viewer.
const MESSAGES_SEARCHED: usize = 1_000;
/// So many writes of a conversation's marker, or of the decision on a sender, are searched.
const MARKERS_SEARCHED: usize = 100;

/// Something that an account directs at the viewer.
pub(crate) struct Approach<'a> {
    pub(crate) by: UserId,
    pub(crate) at: Timestamp,
    /// The account's mention, reply, quote or message. `None` for a like, a boost or a follow.
    pub(crate) post: Option<&'a PostDetails>,
}

/// Whether anything can be held for a user at all.
pub(crate) fn may_hold(view: View<'_>, user: UserId) -> bool {
    view.has_written(user, Collection::NotificationPolicy)
        || records::is_in_use(view.rows, Collection::Silence)
        || hold::is_on(view)
}

/// Whether a post that addresses the viewer is delivered.
pub(crate) fn delivers(viewer: &Viewer<'_>, at: Timestamp, post: &PostDetails) -> bool {
    post.user == viewer.user || verdict(viewer, &Approach { by: post.user, at, post: Some(post) }) == Verdict::Accept
}

/// Whether an approach is delivered, waits as a request, or is dropped.
pub(crate) fn verdict(viewer: &Viewer<'_>, approach: &Approach<'_>) -> Verdict {
    let verdict = by_site(viewer, approach).max(by_waves(viewer, approach)).max(by_policy(viewer, approach));
    if verdict == Verdict::Accept || approach.post.is_some_and(|post| is_exempt(viewer, post)) {
        return Verdict::Accept;
    }
    let before = |at| {
        let key = RecordKey::Account(approach.by);
        let (at, row) = viewer.view.record_before(viewer.user, Collection::NotificationRequest, &key, at)?;
        Some((at, row.record.value.get::<RequestDecision>()?.accepted))
    };
    let decisions = successors(before(None), |(at, _)| before(Some(*at))).take(MARKERS_SEARCHED);
    // What the viewer has dismissed stays away, even if the sender is accepted later.
    if decisions.take_while(|(at, _)| *at > approach.at).any(|(_, is_accepted)| !is_accepted) {
        return Verdict::Drop;
    }
    match before(None) {
        Some((at, true)) if verdict == Verdict::Filter || at < approach.at => Verdict::Accept,
        Some(_) | None => verdict,
    }
}

/// The verdict that follows from the site's moderation.
fn by_site(viewer: &Viewer<'_>, approach: &Approach<'_>) -> Verdict {
    let view = viewer.view;
    if moderation::is_silenced(view.rows, approach.by) && !Follows::new(view).is_following(viewer.user, approach.by) {
        return policy_at(viewer, approach.at).unwrap_or_else(NotificationPolicy::initial).limited_accounts;
    }
    Verdict::Accept
}

/// A post of a spam wave waits, unless the viewer follows its author.
fn by_waves(viewer: &Viewer<'_>, approach: &Approach<'_>) -> Verdict {
    let view = viewer.view;
    let is_held =
        approach.post.is_some_and(|post| viewer.held_waves.get_or_init(|| HeldWaves::load(view)).has(view, post));
    if is_held && !Follows::new(view).is_following(viewer.user, approach.by) {
        Verdict::Filter
    } else {
        Verdict::Accept
    }
}

/// The verdict of the policy that the viewer had at the time.
fn by_policy(viewer: &Viewer<'_>, &Approach { by, at, post }: &Approach<'_>) -> Verdict {
    let Some(policy) = policy_at(viewer, at) else { return Verdict::Accept };
    let view = viewer.view;
    let user = viewer.user;
    let calendar = calendar::load(view.rows);
    let follows = Follows::new(view);
    let is_within = |since: Wall, span: Duration| calendar.date(at.hlc).0.saturating_sub(since.0) < micros(span);
    let is_unknown = !follows.is_following(user, by);
    let is_follower = follows.since(by, user).is_some_and(|since| !is_within(calendar.date(since.hlc), NEW_FOLLOWER));
    // A remote account is registered here only when this site learns of it.
    let is_new = || {
        view.registration(by).is_some_and(|(since, _)| is_within(calendar.date(since.hlc), NEW_ACCOUNT))
            && remote::profile(view.rows, by)
                .and_then(|one| one.published)
                .is_none_or(|since| is_within(since, NEW_ACCOUNT))
    };
    let is_unasked = |post: &PostDetails| {
        post.visibility() == Visibility::Direct && post.reply_to.as_ref().is_none_or(|parent| parent.author != user)
    };
    let cases = [
        (policy.not_following, is_unknown),
        (policy.not_followers, !is_follower),
        (policy.new_accounts, is_unknown && policy.new_accounts != Verdict::Accept && is_new()),
        (policy.private_mentions, is_unknown && post.is_some_and(is_unasked)),
    ];
    cases.into_iter().filter(|(_, applies)| *applies).map(|(verdict, _)| verdict).max().unwrap_or_default()
}

fn policy_at(viewer: &Viewer<'_>, at: Timestamp) -> Option<NotificationPolicy> {
    let stored = || viewer.view.record_before(viewer.user, Collection::NotificationPolicy, &RecordKey::Own, Some(at));
    viewer.preferences.is_used().then(stored)??.1.record.value.get()
}

/// How far the viewer has read a conversation, even if a marker at zero has marked it as unread since.
fn read_upto(viewer: &Viewer<'_>, id: ConversationId) -> Option<Hlc> {
    let key = RecordKey::Id(id.0);
    let mut before = None;
    for _ in 0..MARKERS_SEARCHED {
        let (at, row) = viewer.view.record_before(viewer.user, Collection::ConversationRead, &key, before)?;
        let upto = row.record.value.get::<Marker>()?.upto;
        if upto != Hlc::ZERO {
            return Some(upto);
        }
        before = Some(at);
    }
    None
}

/// Whether a post gets through in any case: it is by the staff, in a conversation in which the viewer has written, or a
/// message that the viewer has read. An unfollow must not take that away.
fn is_exempt(viewer: &Viewer<'_>, post: &PostDetails) -> bool {
    let view = viewer.view;
    let is_staff = view.value(operator_id(), Collection::Role, &RecordKey::Account(post.user)) != Value::Off;
    let has_written = |id| {
        let sources = [Source::all(Topic::Conversation(id))];
        let search = || Merged::new(view, &sources, None).take(MESSAGES_SEARCHED).any(|item| item.user == viewer.user);
        *viewer.has_written_in.borrow_mut().entry(id).or_insert_with(search)
    };
    let was_read = |id: ConversationId| {
        // In a group, the marker may have passed a held message.
        post.recipients().len() == 1 && read_upto(viewer, id).is_some_and(|upto| upto >= post.created)
    };
    (is_staff && !moderation::is_silenced(view.rows, post.user))
        || post
            .restriction
            .as_ref()
            .and_then(|restriction| restriction.conversation(post.user))
            .is_some_and(|id| was_read(id) || has_written(id))
}
