//! Fits responses to clients of the wire versions 4 to 15. They skip unknown fields of a response, but cannot decode an unknown
//! kind of notification, collection or field of an entry, and would reconnect without end. Of a long post they get the
//! marked start, and cannot edit it.

use super::client::RequestBody;
use super::client::{FeedFrame, Response, ServerFrame};
use crate::model::payload::Payload;
use crate::model::posts::post::Presentation;
use crate::model::posts::post::{Change, Post, Revision};
use crate::model::record::Value;
use crate::model::requests::command::Action;
use crate::model::requests::export::ExportItem;
use crate::model::requests::operation::Operation;
use crate::model::requests::response::PostView;
use crate::model::requests::response::{Notification, NotificationKind, QueryResponse, StreamEvent};
use crate::model::text::start_of_long;
use gaggle_base::capability::LONG_TEXTS;
use gaggle_base::id::PostText;
use gaggle_base::limits::{VERSION_6, VERSION_7, VERSION_10, VERSION_13, VERSION_14};

impl ServerFrame {
    /// The frame without what a client of this wire version cannot decode.
    #[doc(hidden)]
    pub fn for_version(mut self, version: u16) -> Self {
        if version < LONG_TEXTS
            && let Self::Response { result: Ok(response), .. } = &mut self
        {
            if let Response::Queried(response) = response {
                keep_starts(response);
            } else if let Response::Performed(_, outcome) = response {
                outcome.rendered.iter_mut().for_each(keep_starts);
            }
        }
        if let Self::Response { result: Ok(Response::Queried(response)), .. } = &mut self {
            if let QueryResponse::Notifications { found, next, .. } = response
                && version < VERSION_14
            {
                let count = found.len();
                let last = found.last().map(|last| last.timestamp.hlc);
                found.retain_mut(|notification| fit_notification(notification, version));
                // The client would take a short page for the last one.
                *next = next.or(last.filter(|_| found.len() < count));
            } else if let QueryResponse::Exported { items, .. } = response {
                let fit = |item: ExportItem| Some(ExportItem { payload: fit_payload(item.payload, version)?, ..item });
                *items = std::mem::take(items).into_iter().filter_map(fit).collect();
            }
        }
        self
    }
}

impl FeedFrame {
    /// The frame without what a client of this wire version cannot decode.
    #[doc(hidden)]
    pub fn for_version(mut self, version: u16) -> Self {
        if version < LONG_TEXTS
            && let Self::Events { events, .. } = &mut self
        {
            events.retain_mut(|event| match event {
                StreamEvent::Post(post) | StreamEvent::Edited(post) => {
                    post.keep_start();
                    true
                }
                StreamEvent::Notification { notification, .. } => {
                    notification.post.iter_mut().for_each(PostView::keep_start);
                    fit_notification(notification, version)
                }
                StreamEvent::Deleted { .. } | StreamEvent::Gone { .. } => true,
            });
        }
        self
    }
}

impl RequestBody {
    /// Marks the edits of a client with this wire version, if it gets only the start of a long post.
    #[doc(hidden)]
    pub fn mark_edits(&mut self, version: u16) {
        if version >= LONG_TEXTS {
            return;
        }
        let mark =
            |revision: &mut Revision| revision.change.sees_only_start = revision.change.text.as_ref().map(|_| true);
        let mark_operation = |op: &mut Operation| {
            if let Operation::Revision(revision) = op {
                mark(revision);
            }
        };
        if let Self::Execute { op, .. } = self {
            mark_operation(op);
        } else if let Self::Perform { command, .. } = self {
            if let Action::Operations(ops) = &mut *command.0 {
                ops.iter_mut().for_each(mark_operation);
            } else if let Action::Edit(revision, ..) = &mut *command.0 {
                mark(revision);
            }
        }
    }
}

/// Replaces each long text in a response with its marked start.
#[expect(clippy::wildcard_enum_match_arm, reason = "the others have no texts of posts")]
fn keep_starts(response: &mut QueryResponse) {
    match response {
        QueryResponse::Posts { posts, .. } => posts.iter_mut().for_each(PostView::keep_start),
        QueryResponse::Notifications { found, .. } => {
            found.iter_mut().flat_map(|one| &mut one.post).for_each(PostView::keep_start);
        }
        QueryResponse::Conversations { found, .. } => found.iter_mut().for_each(|one| one.last.keep_start()),
        QueryResponse::Value(Value::Text(text)) => keep_start(text, None),
        QueryResponse::Exported { items, .. } => {
            for item in items {
                if let Payload::Post(Post { text, presentation, .. })
                | Payload::Revision(Revision { change: Change { text: Some(text), presentation, .. }, .. }) =
                    &mut item.payload
                {
                    keep_start(text, presentation.as_deref());
                }
            }
        }
        _ => {}
    }
}

fn keep_start(text: &mut PostText, presentation: Option<&Presentation>) {
    let warning = presentation.and_then(|options| options.warning.as_ref()).map_or("", PostText::as_str);
    if let Some(Ok(start)) = start_of_long(text.as_str(), warning).map(PostText::stored) {
        *text = start;
    }
}

/// Turns a quote into a mention before version 7, as version 1 does. Returns whether this version has the kind.
fn fit_notification(notification: &mut Notification, version: u16) -> bool {
    use NotificationKind::{Boost, Follow, FollowRequest, Like, Mention, Poll, Quote, Reply, Status, Update, Warning};
    if notification.kind == Quote && version < VERSION_7 {
        notification.kind = Mention;
    }
    match notification.kind {
        Mention | Reply | Follow | Like | Boost | FollowRequest => true,
        Quote | Poll | Status => version >= VERSION_7,
        Warning => version >= VERSION_10,
        Update => version >= VERSION_13,
        NotificationKind::Site => version >= VERSION_14,
    }
}

/// The payload without the fields that came after this version, or `None` if all of it did.
fn fit_payload(mut payload: Payload, version: u16) -> Option<Payload> {
    let has_media = version >= VERSION_6;
    match &mut payload {
        Payload::Post(_) | Payload::Revision(_) if version >= VERSION_7 => {}
        Payload::Post(Post { extension: fields, .. }) => {
            (fields.created, fields.poll, fields.quote, fields.quote_policy) = (None, None, None, None);
            if !has_media {
                fields.attachments = None;
                fields.replaced = None;
                fields.syntax = None;
            }
        }
        Payload::Revision(Revision { change, .. }) => {
            change.poll = None;
            if !has_media {
                *change = Change { attachments: None, ..change.requested() };
            }
        }
        // A client does not look into a typed value, so its size is no reason to leave it out.
        Payload::Record(record) if record.is_large() && record.collection.since().max(VERSION_7) <= version => {
            if let Value::Text(text) = &mut record.value
                && version < LONG_TEXTS
            {
                keep_start(text, None);
            }
        }
        Payload::Record(record) if record.since() > version => return None,
        Payload::Record(_) | Payload::Register(_) | Payload::Trim(_) => {}
    }
    if has_media { Some(payload) } else { payload.within_v1_limits() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::order::Timestamp;
    use gaggle_base::id::VersionVector;
    use gaggle_base::time::Hlc;

    #[test]
    fn a_released_client_exports_a_long_document() {
        use crate::model::record::{Record, RecordKey};
        let key = RecordKey::Tag("about".parse().unwrap());
        let record =
            Record::from_parts(crate::model::collection::Collection::SiteSetting, key, Value::Typed(vec![0; 7_000]));
        assert_eq!(record.since(), LONG_TEXTS);
        assert_eq!(fit_payload(Payload::Record(record.clone()), VERSION_14), Some(Payload::Record(record)));
    }

    #[test]
    fn only_a_released_client_exports_the_start_of_a_long_bio() {
        use crate::model::record::{Record, RecordKey};
        let bio = Value::Text(PostText::stored("कि".repeat(1_000)).unwrap());
        let whole =
            Payload::Record(Record::from_parts(crate::model::collection::Collection::About, RecordKey::Own, bio));
        let is_whole = |version| fit_payload(whole.clone(), version).unwrap() == whole;
        assert_eq!([VERSION_14, LONG_TEXTS].map(is_whole), [false, true]);
    }

    #[test]
    fn a_released_client_pages_past_the_notices_that_it_cannot_decode() {
        let notice =
            Notification::from_parts(NotificationKind::Site, "ann".into(), Timestamp::first_of(Hlc(7)).unwrap());
        let page = |found, next| ServerFrame::Response {
            number: 1,
            token: gaggle_base::id::SessionToken::default(),
            result: Ok(Response::Queried(QueryResponse::new_notifications(found, VersionVector::new(), next))),
        };
        let whole = || page(vec![notice.clone()], None);
        assert_eq!(whole().for_version(VERSION_13), page(Vec::new(), Some(Hlc(7))));
        assert_eq!(whole().for_version(VERSION_14), whole());
    }
}
