//! Translates what only release 0.1.17 speaks, at the edge of a connection. This file goes when that release does.
//!
//! Its programs still send a few requests of an earlier, positional protocol: every client probes with one, its gateway and
//! command line list names and devices and revoke keys, and its example bot registers and posts. A server turns those into
//! today's requests, and their responses back. Any other request of that protocol fails to decode, and gets an error.
//!
//! That release also knows no typed [`Reason`], and recognises one by the start of an error's message.

use std::collections::BTreeSet;

use super::client::{FeedFrame, Request, RequestBody, Response, ServerFrame};
use super::previous_messages::{PreviousOperation, PreviousWrite};
pub use super::previous_messages::{PreviousQuery, PreviousResponse};
use crate::model::posts::post::NewPost;
use crate::model::requests::operation::Operation;
use crate::model::requests::query::Query;
use crate::model::requests::response::QueryResponse;
use crate::model::requests::response::{Notification, StreamEvent};
use crate::model::users::site_notice::{NoticeView, Subject};
use gaggle_base::error::{Reason, Refusal};
use gaggle_base::id::HostId;

/// The wire version of that release.
pub const VERSION: u16 = 17;

/// The only request that its primaries never make wait, and so the one with which to probe them.
pub const PROBE: RequestBody = RequestBody::PreviousQuery(PreviousQuery::WhoAmI);

/// Translates the requests and responses of one connection of that release.
#[derive(Debug, Default)]
pub struct Translator {
    /// The numbers of the translated queries that have no response yet. A connection's open requests are limited.
    queries: BTreeSet<u64>,
}

impl Translator {
    /// Replaces a request of the earlier protocol with today's.
    pub fn upgrade(&mut self, request: &mut Request) {
        if let RequestBody::PreviousWrite(write) = &request.body {
            let PreviousWrite { id, op, ack } = write.clone();
            request.body = RequestBody::Execute { id, op: op.into(), ack };
        } else if let RequestBody::PreviousQuery(query) = &request.body {
            self.queries.insert(request.number);
            request.body = RequestBody::Query(query.clone().into());
        }
    }

    /// Puts a response into the form that its request expects.
    pub fn downgrade(&mut self, frame: &mut ServerFrame) {
        let ServerFrame::Response { number, result, .. } = frame else { return };
        let was_translated = self.queries.remove(number);
        if let Err(error) = result {
            error.reason = None;
        } else if let Ok(Response::Queried(QueryResponse::Notifications { found, .. })) = result {
            found.iter_mut().for_each(downgrade_notice);
        } else if was_translated
            && let Ok(Response::Queried(response)) = result
            && let Some(previous) = PreviousResponse::of(response)
        {
            *result = Ok(Response::Previous(previous));
        }
    }

    /// The same for a frame of a stream.
    pub fn downgrade_feed(frame: &mut FeedFrame) {
        if let FeedFrame::Ended(error) = frame {
            error.reason = None;
        } else if let FeedFrame::Events { events, .. } = frame {
            for event in events {
                if let StreamEvent::Notification { notification, .. } = event {
                    downgrade_notice(notification);
                }
            }
        }
    }
}

/// That release cannot decode a notice of a failure, so it gets one with only a text. Omitting it would end a list early.
fn downgrade_notice(notification: &mut Notification) {
    let is_new = |notice: &&mut Box<NoticeView>| {
        matches!(notice.subject, Subject::Unpublished | Subject::Unsent { .. } | Subject::Narrowed { .. })
    };
    if let Some(notice) = notification.notice.as_mut().filter(is_new) {
        let (title, text) = notice.summary();
        notice.subject =
            Subject::Warning { action: "none".to_owned(), text: format!("{title}. {text}"), posts: Vec::new() };
    }
}

impl From<PreviousOperation> for Operation {
    fn from(op: PreviousOperation) -> Self {
        match op {
            PreviousOperation::Register(login) => Self::Register(login),
            // It names no visibility, so it is never wider than its account's default.
            PreviousOperation::Post { text, reply_to, presentation } => {
                Self::Post(NewPost { reply_to, presentation, ..NewPost::new(text) })
            }
            PreviousOperation::Record(record) => Self::Record(record),
        }
    }
}

impl From<PreviousQuery> for Query {
    fn from(query: PreviousQuery) -> Self {
        match query {
            PreviousQuery::WhoAmI => Self::WhoAmI,
            PreviousQuery::Names { part, after } => Self::Names { part, after },
            PreviousQuery::Devices => Self::Devices,
            PreviousQuery::Profiles(_) => Self::Profiles(Vec::new()),
            PreviousQuery::FollowedTags => Self::FollowedTags,
        }
    }
}

impl PreviousResponse {
    #[expect(clippy::wildcard_enum_match_arm, reason = "no translated query has another response")]
    fn of(response: &QueryResponse) -> Option<Self> {
        match response.clone() {
            QueryResponse::WhoAmI { name, registered, key } => Some(Self::WhoAmI { name, registered, key }),
            QueryResponse::Names { names, next } => Some(Self::Names { names, next }),
            QueryResponse::Profiles { next, .. } => Some(Self::Profiles { profiles: Vec::new(), next }),
            QueryResponse::Devices(devices) => Some(Self::Devices(devices)),
            _ => None,
        }
    }
}

/// The reason with which a message of that release's primary or gateway begins.
pub fn reason_in(message: &str) -> Option<Reason> {
    Reason::ALL.iter().copied().find(|reason| message.starts_with(reason.text()))
}

/// Gives an error from a server of that release its reason.
pub fn add_reason(frame: &mut ServerFrame) {
    if let ServerFrame::Response { result: Err(Refusal { code, reason, message }), .. } = frame {
        *reason = reason_in(message).filter(|reason| reason.code() == *code);
    }
}

/// How an alarm about a host with blocked ports begins. That release has no kinds of alarms, and goes by these words.
pub fn blocked_host(host: HostId) -> String {
    format!("{host} cannot be reached from ")
}
