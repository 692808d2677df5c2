//! Constructors for types with optional fields. They take the required ones.

use crate::model::payload::Payload;
use crate::model::posts::post::{ConversationId, Post, PostExtension, Restriction, Visibility};
use crate::model::posts::quote::QuoteState;
use crate::model::requests::dated::{Dated, DatedWrite};
use crate::model::requests::export::{ExportCursor, ExportItem};
use crate::model::requests::response::{
    Conversation, Notification, NotificationKind, PostDetails, PostView, QueryResponse, Quote,
};
use crate::model::requests::trend::{Activity, Trend};
use crate::order::Timestamp;
use crate::wire::health::{GatewayStatus, ProcessReport};
use crate::wire::heartbeat::Pulse;
use gaggle_base::id::{HostId, PostText, ProcessId, RequestId, Seq, UserId, VersionVector};
use gaggle_base::time::Hlc;

impl ProcessReport {
    pub fn from_parts(process: ProcessId) -> Self {
        Self {
            process,
            gateway: None,
            alarms: Vec::new(),
            gauges: Vec::new(),
            floating_clients: Vec::new(),
            version: None,
            ipv6: None,
        }
    }
}

impl Pulse {
    pub fn from_parts(number: u64) -> Self {
        Self { number, is_quiet: false }
    }
}

impl QueryResponse {
    pub fn new_notifications(found: Vec<Notification>, cursor: VersionVector, next: Option<Hlc>) -> Self {
        Self::Notifications { found, cursor, next, inbox: None, accounts: None }
    }

    #[expect(clippy::fn_params_excessive_bools, reason = "the parameters mirror the fields")]
    pub fn new_posts(posts: Vec<PostView>, more: bool, cursor: VersionVector) -> Self {
        Self::Posts { posts, more, cursor, accounts: None }
    }
}

impl GatewayStatus {
    pub fn from_parts(process: ProcessId, host: HostId, connections: u32) -> Self {
        Self { process, host, problem: None, is_listening: false, connections, certificate_expires: None }
    }
}

impl PostView {
    pub fn from_parts(id: RequestId, author: String, timestamp: Timestamp, seq: Seq, text: String) -> Self {
        Self { id, author, timestamp, seq, text, cursor: VersionVector::default(), details: PostDetails::default() }
    }
}

impl Notification {
    pub fn from_parts(kind: NotificationKind, by: String, timestamp: Timestamp) -> Self {
        Self { kind, by, timestamp, post: None, warning: None, notice: None, date: None, further: None, omitted: None }
    }
}

impl Dated {
    pub fn from_parts(at: Hlc, write: DatedWrite) -> Self {
        Self { at, write, post_created: None, post_restriction: None, is_pending: None }
    }
}

impl Quote {
    pub fn from_parts(state: QuoteState) -> Self {
        Self { state, created: None, post: None }
    }
}

impl Conversation {
    pub fn from_parts(id: ConversationId, last: PostView) -> Self {
        Self { id, last, unread: false, moved: None }
    }
}

impl Restriction {
    pub fn from_parts(visibility: Visibility, recipients: Vec<UserId>) -> Self {
        Self { visibility, recipients, exclusions: None, guests: None }
    }
}

impl ExportItem {
    pub fn from_parts(
        at: Hlc,
        user: UserId,
        name: String,
        request: RequestId,
        payload: Payload,
        cursor: ExportCursor,
    ) -> Self {
        Self {
            at,
            user,
            name,
            key: None,
            request,
            payload,
            about: String::new(),
            cursor,
            restricted: None,
            post_created: None,
            post_recipients: None,
            is_private_boost: None,
            is_pending: None,
        }
    }
}

impl Post {
    pub fn from_parts(text: PostText, extension: PostExtension) -> Self {
        Self { text, reply_to: None, presentation: None, extension }
    }
}

impl Trend {
    pub fn from_parts(name: String, days: Vec<Activity>) -> Self {
        Self { name, days, preview: None }
    }
}
