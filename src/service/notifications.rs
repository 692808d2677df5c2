//! Notifications: what others did that concerns a person, up to the marker that is the same on all of the person's devices.

use std::collections::BTreeSet;

use crate::convert::to_usize;
use crate::id::UserId;
use crate::limits;
use crate::service::entry::Timestamp;
use crate::service::found::Found;
use crate::service::kind::KindId;
use crate::service::names;
use crate::service::operators;
use crate::service::query::{Answer, Notification, NotificationKind, ReadOnes, ShownPost};
use crate::service::reader::{Audience, Lines, Marks};
use crate::service::records;
use crate::service::set::{SetRow, Setting, Subject};
use crate::service::timeline::{Merged, Source};
use crate::service::topic::Topic;
use crate::service::view::View;
use crate::time::Hlc;

/// Reads notifications, newest first. What one person does over and over, or is hidden, takes no place among them.
pub(super) fn read(view: View<'_>, user: UserId, read: ReadOnes, before: Option<Timestamp>, limit: u32) -> Answer {
    let place = |setting| view.text(user, setting).parse().map_or(Hlc::ZERO, Hlc);
    let marker = match read {
        ReadOnes::LeftOut => place(Setting::NotificationsRead).max(place(Setting::NotificationsCleared)),
        ReadOnes::Included => Hlc::ZERO,
    };
    let name = names::shown_or_id(view.rows, user).to_ascii_lowercase();
    let sources = [Source::all(Topic::Inbox(user)), Source::all(Topic::Mention(name))];
    let (mut lines, audience) = (Lines::new(view), Audience::new(view, user));
    let (mut looked, mut upto, mut switched) = (0, Hlc::ZERO, BTreeSet::new());
    let effects = Merged::new(view, &sources, before).take(limits::ANSWER_EFFECTS_MAX);
    let found: Vec<Notification> = effects
        .inspect(|found| (looked, upto) = (looked + 1, found.timestamp.hlc))
        .take_while(|found| found.timestamp.hlc > marker)
        .filter(|found| found.author != user && !audience.hides(found.author))
        // Of a switch, only the last change counts.
        .filter(|found| found.kind == KindId::Post || switched.insert((found.author, found.subject.clone())))
        .filter_map(|found| {
            let (post, by) = (lines.line(&found), lines.name(found.author));
            notification(view, user, &found, post, by)
        })
        .take(to_usize(limit.min(limits::ANSWER_NOTIFICATIONS_MAX)))
        .collect();
    let cursor = view.upto.clone();
    match looked < limits::ANSWER_EFFECTS_MAX || upto <= marker {
        true => Answer::Notifications { found, cursor },
        false => Answer::FirstNotifications { found, cursor, upto },
    }
}

/// What an effect tells a person whom it concerns. `post` is the post that it made or is about.
pub(super) fn notification(
    view: View<'_>,
    user: UserId,
    found: &Found,
    mut post: Option<ShownPost>,
    by: String,
) -> Option<Notification> {
    if operators::have_suspended(view.rows, found.author) {
        return None;
    }
    if let Some(post) = &mut post {
        post.details.mine = Marks::new(view, user).of(post);
    }
    let kind = if found.kind == KindId::Post {
        let answered = post.as_ref()?.details.reply_to.as_ref().map(|post| post.author);
        if answered == Some(user) { NotificationKind::Reply } else { NotificationKind::Mention }
    } else {
        let set = records::decode::<SetRow>(&found.row(view)?)?.set;
        let (last, _) = view.setting(found.author, set.setting, &set.subject)?;
        // It may have been undone, or its post deleted.
        let is_there = last == found.timestamp && (matches!(set.subject, Subject::Person(_)) || post.is_some());
        let kinds = [
            (Setting::Join, NotificationKind::Join),
            (Setting::Like, NotificationKind::Like),
            (Setting::Boost, NotificationKind::Boost),
        ];
        kinds.into_iter().find(|(setting, _)| is_there && *setting == set.setting)?.1
    };
    Some(Notification { kind, by, timestamp: found.timestamp, post })
}
