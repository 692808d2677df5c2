//! The types of posts, queries and writes, including private posts, direct messages and locked accounts.
//!
//! ```no_run
//! use gaggle_client::v2::{Client, NewPost, Operation, Visibility};
//! use gaggle_client::{ClientOptions, Identity};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let identity = Identity::load_or_make("ann.key".as_ref())?;
//! let client = Client::connect(ClientOptions::from_topology("topology/lenss.toml")?.identity(identity)).await?;
//! client.login("ann").await?;
//!
//! let mut post = NewPost::new("Only my followers can read this".parse()?);
//! post.visibility = Some(Visibility::Private);
//! client.write(Operation::Post(post)).await?;
//! client.write(Operation::direct(vec!["bob".into()], "Hello, Bob".parse()?)).await?;
//!
//! for conversation in client.conversations(None, 20).await? {
//!     println!("{}: {}", conversation.last.author, conversation.last.text);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! Check [`PostView::visibility`] before you show a post to anybody else.

mod accounts;
mod admin;
mod apps;
mod blocklists;
mod bulk;
mod cluster;
mod commands;
mod dates;
mod federation;
mod jobs;
mod media;
pub mod personal;
mod planning;
mod read;
mod records;
mod stream;
mod uploads;
mod waves;
mod write;

pub use crate::handle::Client;
#[doc(hidden)]
pub use accounts::NewAccount;
pub use apps::InboxPage;
#[doc(hidden)]
pub use blocklists::DomainRules;
pub use read::first_of;
pub use read::{Account, PageOf, TimelinePage, TimelineRequest};
pub use stream::Stream;
pub use write::WriteRequest;

pub use super::error::ClientError;
pub use gaggle_protocol::model::cluster::calendar::Calendar;
pub use gaggle_protocol::model::collection::Collection;
pub use gaggle_protocol::model::media::attachment::Attachment;
pub use gaggle_protocol::model::media::attachment::Processing;
pub use gaggle_protocol::model::media::files::{FileHash, FileRef, MediaFiles, MediaId};
pub use gaggle_protocol::model::payload::Payload;
pub use gaggle_protocol::model::posts::poll::{Poll, PollView};
pub use gaggle_protocol::model::posts::post::{
    Audience, Change, ConversationId, Extent, NewPost, Post, PostExtension, PostId, Presentation, Restriction,
    Revision, Visibility,
};
pub use gaggle_protocol::model::posts::preview::LinkPreview;
pub use gaggle_protocol::model::posts::preview::first_link;
pub use gaggle_protocol::model::posts::quote::{QuotePolicy, QuoteState};
pub use gaggle_protocol::model::posts::reply_policy::{ReplyBarrier, ReplyDefaults, ReplyPolicy};
pub use gaggle_protocol::model::record::{Record, RecordKey, Value};
pub use gaggle_protocol::model::requests::dated::Dated;
pub use gaggle_protocol::model::requests::dated::DatedWrite;
pub use gaggle_protocol::model::requests::export::{ExportCursor, ExportItem};
pub use gaggle_protocol::model::requests::operation::Operation;
pub use gaggle_protocol::model::requests::post_selection::{Omitted, PostOrigin, PostSelection};
pub use gaggle_protocol::model::requests::query::{
    DirectoryOrder, ListPart, PostsQuery, Query, ReadOnes, Related, Scope, StreamKind, TimeRange, Timeline,
};
pub use gaggle_protocol::model::requests::response::{
    Conversation, Notification, NotificationKind, PostDetails, PostView, QueryResponse, Quote, StreamEvent,
};
pub use gaggle_protocol::model::requests::trend::{Activity, Trend, TrendKind};
pub use gaggle_protocol::model::users::account::ProfileExtras;
pub use gaggle_protocol::model::users::account::{Device, FollowState, Profile, Relationship};
pub use gaggle_protocol::model::users::inbox_selection::{GROUP_SAMPLE, GroupDetail, InboxSelection};
pub use gaggle_protocol::model::users::personal::PersonalQuery;
pub use gaggle_protocol::order::Timestamp;
pub use gaggle_protocol::wire::client::Written;

// For the gateway.
pub use gaggle_protocol::model::cluster::acme;
pub use gaggle_protocol::model::media::site::{SitePictures, category as emoji_category, shortcode};
pub use gaggle_protocol::model::record::{Stored, key_of, operator_id};
pub use gaggle_protocol::model::requests::act::KEYED_PREFIX;
pub use gaggle_protocol::model::requests::command::{
    Action, Draft, FilterUpdate, Focus, MediaChoice, Outcome, PostRef, ProfileUpdate,
};
pub use gaggle_protocol::model::users::access;
pub use gaggle_protocol::model::users::admin::Role;
pub use gaggle_protocol::model::users::bulk as bulk_model;
pub use gaggle_protocol::model::users::inbox::InboxState;
pub use gaggle_protocol::model::users::preferences::Defaults;
pub use gaggle_protocol::model::users::preferences::{Preferences, WebVisibility};
pub use gaggle_protocol::model::users::wave;
pub use gaggle_protocol::model::users::{auto_delete, sign_up_guards, sso};
pub use gaggle_protocol::model::{
    blocklist, consent, delivery as delivery_model, federation as federation_model, former, relay, remote, tagged,
};
pub use gaggle_protocol::model::{requests::notification_filter, users::site_notice};
pub use gaggle_protocol::reads;

/// The types of administration, for the gateway and the command line.
pub mod admin_model {
    pub use gaggle_protocol::model::requests::admin_views::*;
    pub use gaggle_protocol::model::requests::query::AdminQuery;
    pub use gaggle_protocol::model::users::admin::*;
    pub use gaggle_protocol::model::users::{metrics::*, selection::*};
}
pub use gaggle_protocol::model::users::{sanction, standing, strike};
