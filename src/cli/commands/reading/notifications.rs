//! `notifications`: prints notifications, and advances the read marker that all of a user's devices share.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::sync::watch;

use crate::display::when::Reading;
use crate::failure::{Failure, Retry};
use crate::output::{Output, prefix, rfc3339, with_audience_and_warning};
use crate::runner::UserCommand;
use crate::session::Session;
use crate::tasks::print_aside;
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_client::v2::{Action, Notification, StreamEvent, StreamKind};
use gaggle_client::{ReadOnes, Timestamp, VersionVector};

/// The delay before a shown notification is marked as read, so that one write covers all that arrive meanwhile.
pub(crate) const READ_AFTER: Duration = Duration::from_secs(1);

/// Show unread notifications, oldest first, and mark them as read
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle notifications\n  gaggle notifications --all")]
#[expect(clippy::struct_excessive_bools, reason = "flags of the command line")]
pub(crate) struct Notifications {
    /// Include notifications that you have already read
    #[arg(long)]
    all: bool,
    /// Keep printing new notifications until interrupted
    #[arg(long)]
    follow: bool,
}

impl UserCommand for Notifications {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let output = session.output();
        let read = if self.all { ReadOnes::Included } else { ReadOnes::LeftOut };
        let (found, cursor) = unread(session, read).await?;
        let reading = if self.follow { Reading::Later } else { Reading::Now };
        for notification in found.iter().rev() {
            session.keep_ids(notification.post.as_slice());
            print(output, notification, reading)?;
        }
        let newest = found.first().map(|newest| newest.timestamp);
        if self.follow {
            let (shown, to_mark) = watch::channel(newest);
            return tokio::select! {
                ended = follow(output, session, cursor, &shown) => ended,
                () = keep_marking(session, to_mark) => Ok(()),
            };
        }
        if let Some(newest) = newest {
            mark_read(session, newest).await?;
        }
        if found.is_empty() && !output.is_json() {
            let text = match self.all {
                true => "you have no notifications".to_owned(),
                false => format!("nothing new; `{}notifications --all` includes read notifications", prefix()),
            };
            output.notice("nothing-found", &text);
        }
        Ok(())
    }
}

/// All notifications, newest first, and the cursor from which to follow them.
async fn unread(session: &Session, read: ReadOnes) -> Result<(Vec<Notification>, VersionVector), Failure> {
    let (mut found, cursor) = session.client().notifications(read, None).await?;
    let mut length = found.len();
    while length == to_usize(limits::ANSWER_NOTIFICATIONS_MAX) && found.len() < to_usize(limits::TIMELINE_POSTS_MAX) {
        let (page, _) = session.client().notifications(read, found.last().map(|last| last.timestamp)).await?;
        length = page.len();
        found.extend(page);
    }
    Ok((found, cursor))
}

/// Prints notifications as they arrive, and publishes the newest timestamp in `shown`.
async fn follow(
    output: Output,
    session: &Session,
    cursor: VersionVector,
    shown: &watch::Sender<Option<Timestamp>>,
) -> Result<(), Failure> {
    let mut feed = session.client().subscribe(StreamKind::Notifications, cursor).await;
    while let Some(item) = feed.next().await.transpose()? {
        let StreamEvent::Notification { notification, .. } = item else { continue };
        session.keep_ids(notification.post.as_slice());
        let at = Some(notification.timestamp);
        print_aside(move || print(output, &notification, Reading::Later)).await?;
        shown.send_modify(|newest| *newest = at.max(*newest));
    }
    Ok(())
}

/// Keeps marking the shown notifications as read. A failure is only a warning, so a user who cannot write can still
/// read, and the next attempt covers the earlier notifications.
async fn keep_marking(session: &Session, mut shown: watch::Receiver<Option<Timestamp>>) {
    loop {
        let newest = *shown.borrow_and_update();
        if let Some(newest) = newest
            && let Err(failure) = mark_read(session, newest).await
        {
            session.output().notice("not-kept", &format!("not marked as read: {}", failure.message));
        }
        if shown.changed().await.is_err() {
            return;
        }
        tokio::time::sleep(READ_AFTER).await;
    }
}

/// Marks the notifications that CHAT has shown as read, unless other unread ones exist that the marker would cover too.
pub(crate) async fn mark_shown(session: &Session, shown: &[Timestamp]) -> Result<(), Failure> {
    let (unread, _) = session.client().notifications(ReadOnes::LeftOut, None).await?;
    let are_all = unread.len() < to_usize(limits::ANSWER_NOTIFICATIONS_MAX);
    match unread.first() {
        Some(newest) if are_all && unread.iter().all(|one| shown.contains(&one.timestamp)) => {
            mark_read(session, newest.timestamp).await
        }
        Some(_) | None => Ok(()),
    }
}

/// Moves the marker that all of a user's devices share.
async fn mark_read(session: &Session, newest: Timestamp) -> Result<(), Failure> {
    let action = Action::MarkRead { home: None, notifications: Some(newest.hlc) };
    session.perform(Retry::Anew, session.new_id(), action, None).await.map(drop)
}

fn print(output: Output, notification: &Notification, reading: Reading) -> Result<(), Failure> {
    let Notification { kind, by, post, .. } = notification;
    let at = notification.created_at();
    let text = post.as_ref().map(|post| post.text.as_str()).unwrap_or_default();
    let id = post.as_ref().map(|post| post.id.as_str());
    let mut value = json!({"kind": kind, "by": by, "at": rfc3339(at), "post": id, "text": text});
    if let Some(post) = post {
        value = with_audience_and_warning(value, post);
    }
    if let Some(notice) = &notification.notice {
        value["text"] = json!(notice.summary().1);
        value["type"] = json!(notice.subject.type_name());
    }
    if let Some(warning) = &notification.warning {
        value["text"] = json!(warning.text);
        value["action"] = json!(warning.sanction);
    }
    if output.is_json() {
        return output.print(value, "");
    }
    output.text_line(&output.notification_at(&output.time(at, reading), notification))
}
