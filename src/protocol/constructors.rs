//! Constructors for `#[non_exhaustive]` types, which the other crates of the workspace cannot write as literals.
//!
//! They take the required fields, and [`gaggle_base::build`] sets the others. They are hidden from programs, because
//! their parameters change when a type gains a field.

use crate::model::collection::Collection;
use crate::model::media::files::{FileHash, FileRef, MediaFiles, MediaId};
use crate::model::payload::Payload;
use crate::model::posts::post::{
    Change, ConversationId, Post, PostExtension, PostId, Restriction, Revision, Visibility,
};
use crate::model::posts::quote::QuoteState;
use crate::model::record::{Record, RecordKey, Value};
use crate::model::requests::dated::{Dated, DatedWrite};
use crate::model::requests::export::{ExportCursor, ExportItem};
use crate::model::requests::query::{DirectoryOrder, ListPart, PostsQuery, Query, ReadOnes, Related, Timeline};
use crate::model::requests::response::{
    Conversation, Notification, NotificationKind, PostDetails, PostView, QueryResponse, Quote, StreamEvent,
};
use crate::model::requests::trend::{Activity, Trend, TrendKind};
use crate::model::users::account::Profile;
use crate::order::Timestamp;
use crate::wire::health::{GatewayStatus, Gauge, ProcessReport};
use crate::wire::heartbeat::Pulse;
use gaggle_base::id::{HostId, PostText, ProcessId, PublicKey, RequestId, Seq, UserId, UserName, VersionVector};
use gaggle_base::time::{Hlc, Wall};

#[doc(hidden)]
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

#[doc(hidden)]
impl Gauge {
    pub fn from_parts(name: String, value: u64) -> Self {
        Self { name, value }
    }
}

#[doc(hidden)]
impl Pulse {
    pub fn from_parts(number: u64) -> Self {
        Self { number, is_quiet: false }
    }
}

#[doc(hidden)]
impl PostsQuery {
    pub fn from_parts(of: Timeline, limit: u32) -> Self {
        Self::newest(of, limit)
    }
}

#[doc(hidden)]
impl Query {
    pub fn new_names(part: ListPart, after: String) -> Self {
        Self::Names { part, after }
    }

    pub fn new_search_accounts(text: String, after: String) -> Self {
        Self::SearchAccounts { text, after }
    }

    pub fn new_notifications(read: ReadOnes, before: Option<Timestamp>, limit: u32) -> Self {
        Self::Notifications { read, before, limit }
    }

    pub fn new_conversations(before: Option<Hlc>, limit: u32) -> Self {
        Self::Conversations { before, limit }
    }

    pub fn new_related(accounts: Related, before: Option<UserId>, limit: u32) -> Self {
        Self::Related { accounts, before, limit }
    }

    pub fn new_directory(order: DirectoryOrder, offset: u32, limit: u32) -> Self {
        Self::Directory { order, offset, limit }
    }

    pub fn new_trends(kind: TrendKind, now: Wall, offset: u32, limit: u32) -> Self {
        Self::Trends { kind, now, offset, limit }
    }
}

#[doc(hidden)]
impl QueryResponse {
    pub fn new_records(found: Vec<(RecordKey, Hlc, Value)>, next: Option<RecordKey>) -> Self {
        Self::Records { found, next }
    }

    pub fn new_cluster_records(found: Vec<(UserId, Hlc, Value)>, next: Option<UserId>) -> Self {
        Self::ClusterRecords { found, next }
    }

    pub fn new_only_hidden(upto: Hlc) -> Self {
        Self::OnlyHidden { upto }
    }

    #[expect(clippy::fn_params_excessive_bools, reason = "the parameters mirror the fields")]
    pub fn new_exported(items: Vec<ExportItem>, cursor: ExportCursor, more: bool) -> Self {
        Self::Exported { items, cursor, more }
    }

    pub fn new_totals(accounts: u64, posts: u64) -> Self {
        Self::Totals { accounts, posts }
    }

    pub fn new_notifications(found: Vec<Notification>, cursor: VersionVector, next: Option<Hlc>) -> Self {
        Self::Notifications { found, cursor, next, inbox: None, accounts: None }
    }

    pub fn new_names(names: Vec<String>, next: Option<String>) -> Self {
        Self::Names { names, next }
    }

    pub fn new_who_am_i(name: String, registered: UserName, key: PublicKey) -> Self {
        Self::WhoAmI { name, registered, key }
    }

    #[expect(clippy::fn_params_excessive_bools, reason = "the parameters mirror the fields")]
    pub fn new_posts(posts: Vec<PostView>, more: bool, cursor: VersionVector) -> Self {
        Self::Posts { posts, more, cursor, accounts: None }
    }

    pub fn new_profiles(profiles: Vec<Profile>, next: Option<String>) -> Self {
        Self::Profiles { profiles, next }
    }

    pub fn new_conversations(found: Vec<Conversation>, next: Option<Hlc>) -> Self {
        Self::Conversations { found, next }
    }
}

#[doc(hidden)]
impl FileRef {
    pub fn from_parts(hash: FileHash, bytes: u64, content_type: String) -> Self {
        Self { hash, bytes, content_type }
    }
}

#[doc(hidden)]
impl MediaFiles {
    pub fn from_parts(id: MediaId, original: Option<FileRef>, preview: Option<FileRef>) -> Self {
        Self { id, original, preview }
    }
}

#[doc(hidden)]
impl GatewayStatus {
    pub fn from_parts(process: ProcessId, host: HostId, connections: u32) -> Self {
        Self { process, host, problem: None, is_listening: false, connections, certificate_expires: None }
    }
}

#[doc(hidden)]
impl PostView {
    pub fn from_parts(id: RequestId, author: String, timestamp: Timestamp, seq: Seq, text: String) -> Self {
        Self { id, author, timestamp, seq, text, cursor: VersionVector::default(), details: PostDetails::default() }
    }
}

#[doc(hidden)]
impl Revision {
    pub fn from_parts(post: PostId, change: Change) -> Self {
        Self { post, change }
    }
}

#[doc(hidden)]
impl<N> Record<N> {
    pub fn from_parts(collection: Collection, key: RecordKey<N>, value: Value) -> Self {
        Self { collection, key, value }
    }
}

#[doc(hidden)]
impl StreamEvent {
    pub fn new_gone(created: Hlc, cursor: VersionVector) -> Self {
        Self::Gone { created, cursor }
    }

    pub fn new_deleted(post: PostId, created: Hlc, cursor: VersionVector) -> Self {
        Self::Deleted { post, created, cursor }
    }

    pub fn new_notification(notification: Notification, cursor: VersionVector) -> Self {
        Self::Notification { notification, cursor }
    }
}

#[doc(hidden)]
impl Notification {
    pub fn from_parts(kind: NotificationKind, by: String, timestamp: Timestamp) -> Self {
        Self { kind, by, timestamp, post: None, warning: None, notice: None, date: None }
    }
}

#[doc(hidden)]
impl Dated {
    pub fn from_parts(at: Hlc, write: DatedWrite) -> Self {
        Self { at, write, post_created: None, post_restriction: None, is_pending: None }
    }
}

#[doc(hidden)]
impl Quote {
    pub fn from_parts(state: QuoteState) -> Self {
        Self { state, created: None, post: None }
    }
}

#[doc(hidden)]
impl Conversation {
    pub fn from_parts(id: ConversationId, last: PostView) -> Self {
        Self { id, last, unread: false, moved: None }
    }
}

#[doc(hidden)]
impl Restriction {
    pub fn from_parts(visibility: Visibility, recipients: Vec<UserId>) -> Self {
        Self { visibility, recipients, exclusions: None, guests: None }
    }
}

#[doc(hidden)]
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

#[doc(hidden)]
impl Post {
    pub fn from_parts(text: PostText, extension: PostExtension) -> Self {
        Self { text, reply_to: None, presentation: None, extension }
    }
}

#[doc(hidden)]
impl Trend {
    pub fn from_parts(name: String, days: Vec<Activity>) -> Self {
        Self { name, days, preview: None }
    }
}
