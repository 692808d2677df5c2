//! The client library: read and write a Gaggle cluster from any program.
//!
//! ```no_run
//! use gaggle::client::{Client, ClientOptions, FeedItem, Identity, LiveList};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! // The key is the account: it is made on the first run and read on every later one.
//! let ann = Identity::load_or_make("ann.key".as_ref())?;
//! let client = Client::connect(ClientOptions::from_topology("topology/lenss.toml")?.identity(ann)).await?;
//!
//! client.login("ann").await?;
//! client.join("bob").await?;
//! client.post("Hello, world!").await?;
//!
//! // The last 20 posts of the accounts that ann follows, and then each new one as it comes.
//! let page = client.timeline().await?;
//! for post in &page.posts {
//!     println!("{}: {}", post.author, post.text);
//! }
//! let mut feed = client.follow(LiveList::Home, page.cursor).await;
//! while let Some(item) = feed.next().await.transpose()? {
//!     if let FeedItem::Post(post) = item {
//!         println!("{}: {}", post.author, post.text);
//!     }
//! }
//! client.close().await;
//! # Ok(())
//! # }
//! ```
//!
//! # What you can rely on
//!
//! - **A write takes effect once.** The client repeats it until it gets a response, at another server if need be, always with
//!   the same idempotency key. Choose the key yourself with [`WriteRequest::id`], and a write takes effect once even if your
//!   program is restarted in between.
//! - **You see your own writes, and time never runs backwards,** whichever server answers. Hand the [`Client::token`] to the
//!   next session, and this holds across sessions.
//! - **Failovers are pauses, not errors.** When a process or a host dies, calls under way wait for the next server. A
//!   [`Feed`] continues without a gap or a duplicate. [`Client::notices`] reports it, if you want to know.
//! - **Servers are proven.** The client accepts a server only if it proves the key that your options name.
//!
//! # The types you need
//!
//! | type | what it is |
//! |---|---|
//! | [`ClientOptions`] | where to connect: a topology file, or addresses and keys ([`ServerAddr`]); and as whom |
//! | [`Identity`] | an account's private key: generated, saved, loaded |
//! | [`Client`] | a session; tasks can share it |
//! | [`WriteRequest`], [`TimelineRequest`] | what [`Client::post`] or [`Client::timeline`] return: refine, then `await` |
//! | [`Feed`] | posts, edits, deletes and notifications as they come |
//! | [`ClientError`] | whose fault it was, and what to do |
//!
//! `examples/greeter.rs` is a complete bot. This client reads and writes only public and unlisted posts. For private posts,
//! direct messages and locked accounts, use [`v2::Client`].
//!
//! # Inside
//!
//! The session makes all decisions and does no I/O. The driver runs it on QUIC: it connects, reads and writes, and
//! decides nothing. The session's tests are in `session/tests.rs`, those of the whole library in `tests.rs`.

mod code;
mod driver;
mod error;
mod feed;
mod handle;
mod messages;
mod options;
mod password;
mod read;
mod session;
mod streams;
#[cfg(test)]
mod tests;
pub mod v2;
mod write;

pub use code::read_code;
pub use error::ClientError;
pub use feed::{Feed, Notices};
pub use handle::Client;
pub use options::{ClientOptions, ServerAddr, Standby};
pub(crate) use password::{PASSWORD_CHARS_MAX, password_spellings};
pub use password::{PASSWORD_CHARS_MIN, stretch_password};
pub use read::{Account, TimelinePage, TimelineRequest};
pub use session::Notice;
pub use v2::{PageOf, WriteRequest};

// The types that the methods above take and return.
pub use crate::error::{Advice, ErrorCode, Refusal};
pub use crate::id::{HostId, ProcessId, PublicKey, RequestId, SessionToken, VersionVector};
pub use crate::net::certs::Keyring;
pub use crate::net::{ClientEndpoint, Identity, IdentityError, NoRandomness, Place, Places, random_bytes};
pub use crate::service::admission::WriteOp;
pub use crate::service::device::{Device, GRANT, token_key};
pub use crate::service::entry::Timestamp;
pub use crate::service::export::{ExportCursor, Exported};
pub use crate::service::kind::Payload;
pub use crate::service::post::{Post, PostId, Presentation};
pub use crate::service::query::{
    Answer, FeedItem, ListPart, LiveList, Notification, NotificationKind, PostDetails, PostList, Profile, Question,
    ReadOnes, Related, Relation, ShownPost,
};
pub use crate::service::revision::Revision;
pub use crate::service::set::{Set, Setting, Subject, Value};
pub use crate::service::text::{self, Part, parts};
pub use crate::topology::AckLevel;
pub use crate::wire::client::{ClusterStatus, HostStatus, ProcessStatus, Written};
pub use crate::wire::heartbeat::{Duty, Life};
pub use crate::wire::report::{HostHealth, HostReport};

// For the gateway and the commands.
pub(crate) use crate::net::{Handover, LocalStatus};
pub(crate) use crate::social::hosts;
pub(crate) use crate::wire::health::{Alarm, ClusterHealth, GatewayReport, GatewayStatus};
