//! Fits responses to clients of the wire versions 4 to 13. They skip unknown fields of a response, but cannot decode an unknown
//! kind of notification, collection or field of an entry, and would reconnect without end.

use super::client::{FeedFrame, Response, ServerFrame};
use crate::model::payload::Payload;
use crate::model::posts::post::{Change, Post, Revision};
use crate::model::requests::export::ExportItem;
use crate::model::requests::response::{Notification, NotificationKind, QueryResponse, StreamEvent};
use gaggle_base::limits::{VERSION_6, VERSION_7, VERSION_10, VERSION_13, VERSION_14};

impl ServerFrame {
    /// The frame without what a client of this wire version cannot decode.
    #[doc(hidden)]
    pub fn for_version(mut self, version: u16) -> Self {
        if let Self::Response { result: Ok(Response::Queried(response)), .. } = &mut self {
            if let QueryResponse::Notifications { found, next, .. } = response
                && version < VERSION_14
            {
                let (count, last) = (found.len(), found.last().map(|last| last.timestamp.hlc));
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
        if version < VERSION_14
            && let Self::Events { events, .. } = &mut self
        {
            events.retain_mut(|event| {
                if let StreamEvent::Notification { notification, .. } = event {
                    fit_notification(notification, version)
                } else {
                    true
                }
            });
        }
        self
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
                (fields.attachments, fields.replaced, fields.syntax) = (None, None, None);
            }
        }
        Payload::Revision(Revision { change, .. }) => {
            change.poll = None;
            if !has_media {
                *change = Change { attachments: None, ..change.requested() };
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
