//! Fits responses to clients of the wire versions 4 to 6. They skip unknown fields of a response, but cannot decode an unknown
//! kind of notification, collection or field of an entry, and would reconnect without end.

use super::client::{FeedFrame, Response, ServerFrame};
use crate::limits::VERSION_7;
use crate::social::model::payload::Payload;
use crate::social::model::response::{Notification, NotificationKind, QueryResponse, StreamEvent};

impl ServerFrame {
    /// The frame without what a client of this wire version cannot decode.
    pub(crate) fn for_version(mut self, version: u16) -> Self {
        if version < VERSION_7
            && let Self::Response { result: Ok(Response::Queried(response)), .. } = &mut self
        {
            if let QueryResponse::Notifications { found, .. } = response {
                found.retain_mut(fit_notification);
            } else if let QueryResponse::Exported { items, .. } = response {
                items.retain_mut(|item| fit_payload(&mut item.payload));
            }
        }
        self
    }
}

impl FeedFrame {
    /// The frame without what a client of this wire version cannot decode.
    pub(crate) fn for_version(mut self, version: u16) -> Self {
        if version < VERSION_7
            && let Self::Events { events, .. } = &mut self
        {
            events.retain_mut(|event| {
                if let StreamEvent::Notification { notification, .. } = event {
                    fit_notification(notification)
                } else {
                    true
                }
            });
        }
        self
    }
}

/// Turns a quote into a mention, as version 1 does. Returns whether the kind is older than version 7.
fn fit_notification(notification: &mut Notification) -> bool {
    use NotificationKind::{Boost, Follow, FollowRequest, Like, Mention, Poll, Quote, Reply, Status};
    if notification.kind == Quote {
        notification.kind = Mention;
    }
    match notification.kind {
        Mention | Reply | Follow | Like | Boost | FollowRequest => true,
        Quote | Poll | Status => false,
    }
}

/// Removes the fields of version 7. Returns whether the rest is older.
fn fit_payload(payload: &mut Payload) -> bool {
    match payload {
        Payload::Post(post) => {
            let fields = &mut post.extension;
            (fields.created, fields.poll, fields.quote, fields.quote_policy) = (None, None, None, None);
        }
        Payload::Revision(revision) => revision.change.poll = None,
        Payload::Record(record) => return record.since() < VERSION_7,
        Payload::Register(_) | Payload::Trim(_) => {}
    }
    true
}
