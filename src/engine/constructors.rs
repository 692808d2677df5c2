//! Constructors for `#[non_exhaustive]` types, which the other crates of the workspace cannot write as literals.
//!
//! They take the required fields, and [`gaggle_base::build`] sets the others. They are hidden from programs, because
//! their parameters change when a type gains a field.

use crate::replica::keys::Timestamp;
use crate::social::admission::OperationRequest;
use crate::social::context::AdmissionRules;
use crate::social::context::Intent;
use crate::social::model::account::Profile;
use crate::social::model::collection::Collection;
use crate::social::model::dated::Dated;
use crate::social::model::dated::DatedWrite;
use crate::social::model::files::FileHash;
use crate::social::model::files::FileRef;
use crate::social::model::files::MediaFiles;
use crate::social::model::files::MediaId;
use crate::social::model::operation::Operation;
use crate::social::model::post::Change;
use crate::social::model::post::PostId;
use crate::social::model::post::Revision;
use crate::social::model::query::DirectoryOrder;
use crate::social::model::query::PostsQuery;
use crate::social::model::query::Query;
use crate::social::model::query::ReadOnes;
use crate::social::model::query::Related;
use crate::social::model::query::Scope;
use crate::social::model::query::Timeline;
use crate::social::model::record::{Record, RecordKey, Value};
use crate::social::model::response::Conversation;
use crate::social::model::response::Notification;
use crate::social::model::response::NotificationKind;
use crate::social::model::response::PostDetails;
use crate::social::model::response::PostView;
use crate::social::model::response::QueryResponse;
use crate::social::model::response::StreamEvent;
use crate::social::model::trend::TrendKind;
use crate::wire::health::GatewayStatus;
use crate::wire::health::Gauge;
use crate::wire::health::ProcessReport;
use crate::wire::heartbeat::Pulse;
use gaggle_base::id::HostId;
use gaggle_base::id::ProcessId;
use gaggle_base::id::PublicKey;
use gaggle_base::id::RequestId;
use gaggle_base::id::Seq;
use gaggle_base::id::UserId;
use gaggle_base::id::VersionVector;
use gaggle_base::time::Hlc;
use gaggle_base::time::Wall;
use gaggle_base::topology::Readers;

#[doc(hidden)]
impl ProcessReport {
    pub fn from_parts(process: ProcessId) -> Self {
        Self { process, gateway: None, alarms: Vec::new(), gauges: Vec::new(), floating_clients: Vec::new() }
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
        Self { of, limit, since: None, before: None, after: None }
    }
}

#[doc(hidden)]
impl Query {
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
    #[expect(clippy::fn_params_excessive_bools, reason = "the parameters mirror the fields")]
    pub fn new_posts(posts: Vec<PostView>, more: bool, cursor: VersionVector) -> Self {
        Self::Posts { posts, more, cursor }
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
impl OperationRequest {
    pub fn from_parts(key: PublicKey, id: RequestId, op: Operation, rules: AdmissionRules, scope: Scope) -> Self {
        Self { key, id, op, rules, scope, readers: Readers::Everybody, terms: None, intent: Intent::Change }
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
        Self { kind, by, timestamp, post: None, warning: None, date: None }
    }
}

#[doc(hidden)]
impl Dated {
    pub fn from_parts(at: Hlc, write: DatedWrite) -> Self {
        Self { at, write, post_created: None, post_audience: None }
    }
}
