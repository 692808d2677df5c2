//! The client for the version 2 protocol: everything in [`super::Client`], and private posts, direct messages and locked
//! accounts.
//!
//! ```no_run
//! use gaggle::client::v2::{Client, NewPost, Operation, Visibility};
//! use gaggle::client::{ClientOptions, Identity};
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
//! The types here are `#[non_exhaustive]`: later releases add fields and variants. Check [`PostView::visibility`] before
//! you show a post to anybody else.
//!
//! While a cluster is being upgraded, the client speaks version 1 to older processes. New kinds of reads are empty there,
//! and new kinds of writes fail with [`ErrorCode::NeedsUpgrade`](super::ErrorCode::NeedsUpgrade).

mod access_calls;
mod admin;
mod cluster;
mod commands;
mod fallback;
mod handle;
mod jobs;
mod media;
pub(crate) mod personal;
pub(super) mod read;
mod records;
mod stream;
mod uploads;
pub(super) mod write;

pub(crate) use fallback::if_upgraded;
pub use handle::Client;
pub(crate) use read::first_of;
pub use read::{PageOf, TimelinePage, TimelineRequest};
pub use stream::Stream;
pub use write::WriteRequest;

pub use super::error::ClientError;
pub use crate::replica::keys::Timestamp;
pub(crate) use crate::social::model::account::ProfileExtras;
pub use crate::social::model::account::{Device, FollowState, Profile, Relationship};
pub use crate::social::model::attachment::Attachment;
pub(crate) use crate::social::model::attachment::Processing;
pub use crate::social::model::collection::Collection;
pub use crate::social::model::dated::Dated;
pub(crate) use crate::social::model::dated::DatedWrite;
pub use crate::social::model::export::{ExportCursor, ExportItem};
pub use crate::social::model::files::{FileHash, FileRef, MediaFiles, MediaId};
pub use crate::social::model::operation::Operation;
pub use crate::social::model::payload::Payload;
pub use crate::social::model::personal::PersonalQuery;
pub use crate::social::model::poll::{Poll, PollView};
pub use crate::social::model::post::{
    Audience, Change, ConversationId, NewPost, Post, PostExtension, PostId, Presentation, Revision, Visibility,
};
pub use crate::social::model::preview::LinkPreview;
pub(crate) use crate::social::model::preview::first_link;
pub use crate::social::model::query::{
    DirectoryOrder, ListPart, PostsQuery, Query, ReadOnes, Related, Scope, StreamKind, TimeRange, Timeline,
};
pub use crate::social::model::quote::{QuotePolicy, QuoteState};
pub use crate::social::model::record::{Record, RecordKey, Value};
pub use crate::social::model::response::{
    Conversation, Notification, NotificationKind, PostDetails, PostView, QueryResponse, Quote, StreamEvent,
};
pub use crate::social::model::trend::{Activity, Trend, TrendKind};
pub use crate::wire::client::Written;

// For the gateway.
pub(crate) use crate::social::model::access;
pub(crate) use crate::social::model::acme;
pub(crate) use crate::social::model::admin::Role;
pub(crate) use crate::social::model::command::{Action, Draft, Focus, MediaChoice, Outcome, PostRef, ProfileUpdate};
pub(crate) use crate::social::model::preferences::Preferences;
pub(crate) use crate::social::model::record::{Stored, key_of, operator_id};
pub(crate) use crate::social::model::site::{SitePictures, shortcode};

/// The types of administration, for the gateway and the command line.
pub(crate) mod admin_model {
    pub(crate) use crate::social::model::admin::*;
    pub(crate) use crate::social::model::admin_views::*;
    pub(crate) use crate::social::model::query::AdminQuery;
}
