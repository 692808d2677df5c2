//! The client library: read and write a Gaggle cluster from any program.
//!
//! Depend on `gaggle-client` alone, or on `gaggle`, which offers this crate as `gaggle::client`. Start with
//! [`v2::Client`], which speaks the current protocol:
//!
//! ```no_run
//! use gaggle_client::v2::{Client, StreamEvent, StreamKind};
//! use gaggle_client::{ClientOptions, Identity};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! // The key is the account: it is created on the first run and read on every later one.
//! let ann = Identity::load_or_make("ann.key".as_ref())?;
//! let client = Client::connect(ClientOptions::from_topology("topology/lenss.toml")?.identity(ann)).await?;
//!
//! client.login("ann").await?;
//! client.follow("bob").await?;
//! client.post("Hello, world!").await?;
//!
//! // The last 20 posts of the accounts that ann follows, and then each new one.
//! let page = client.timeline().await?;
//! for post in &page.posts {
//!     println!("{}: {}", post.author, post.text);
//! }
//! let mut stream = client.subscribe(StreamKind::Home, page.cursor).await;
//! while let Some(event) = stream.next().await.transpose()? {
//!     if let StreamEvent::Post(post) = event {
//!         println!("{}: {}", post.author, post.text);
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # What you can rely on
//!
//! - **A write takes effect once.** The client repeats it until it gets a response, at another server if need be, always with
//!   the same idempotency key. Choose the key yourself with [`WriteRequest::id`], and a write takes effect once even if your
//!   program is restarted in between.
//! - **You see your own writes, and time never runs backwards,** whichever server responds. Pass the [`Client::token`] to the
//!   next session, and this holds across sessions.
//! - **Failovers are pauses, not errors.** When a process or a host dies, calls under way wait for the next server. A
//!   [`v2::Stream`] continues without a gap or a duplicate. [`Client::notices`] reports it, if you want to know.
//! - **Servers are authenticated.** The client accepts a server only if it proves the key that your options name.
//!
//! # The types you need
//!
//! | type | what it is |
//! |---|---|
//! | [`ClientOptions`] | where to connect: a topology file, or addresses and keys ([`ServerAddr`]); and as whom |
//! | [`Identity`] | an account's private key: generated, saved, loaded |
//! | [`v2::Client`] | a session; tasks can share it |
//! | [`WriteRequest`], [`v2::TimelineRequest`] | a write or a read: refine, then `await` |
//! | [`v2::Stream`] | posts, edits, deletes and notifications as they come |
//! | [`ClientError`] | whose fault it was, and what to do |
//!
//! `examples/greeter.rs` is a complete bot. [`Client`] and [`Feed`] speak the first protocol, which has only public
//! and unlisted posts. Items that this documentation hides belong to the server, and may change in any release.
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
mod multiplex;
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
#[doc(hidden)]
pub use password::{PASSWORD_CHARS_MAX, password_spellings};
pub use password::{PASSWORD_CHARS_MIN, stretch_password};
pub use read::{Account, TimelinePage, TimelineRequest};
pub use session::Notice;
pub use v2::{PageOf, WriteRequest};

// The types that the methods above take and return.
pub use gaggle_base::error::{Advice, ErrorCode, Refusal};
pub use gaggle_base::id::{HostId, ProcessId, PublicKey, RequestId, SessionToken, VersionVector};
pub use gaggle_base::topology::AckLevel;
pub use gaggle_engine::service::admission::WriteOp;
pub use gaggle_engine::service::device::{Device, GRANT, token_key};
pub use gaggle_engine::service::entry::Timestamp;
pub use gaggle_engine::service::export::{ExportCursor, Exported};
pub use gaggle_engine::service::kind::Payload;
pub use gaggle_engine::service::post::{Post, PostId, Presentation};
pub use gaggle_engine::service::query::{
    Answer, FeedItem, ListPart, LiveList, Notification, NotificationKind, PostDetails, PostList, Profile, Question,
    ReadOnes, Related, Relation, ShownPost,
};
pub use gaggle_engine::service::revision::Revision;
pub use gaggle_engine::service::set::{Set, Setting, Subject, Value};
pub use gaggle_engine::service::text::{self, Part, parts};
pub use gaggle_engine::wire::client::{ClusterStatus, HostStatus, ProcessStatus, Written};
pub use gaggle_engine::wire::heartbeat::{Duty, Life};
pub use gaggle_engine::wire::report::{HostHealth, HostReport};
pub use gaggle_net::certs::Keyring;
pub use gaggle_net::{ClientEndpoint, Identity, IdentityError, NoRandomness, Place, Places, random_bytes};

// For the gateway and the commands.
#[doc(hidden)]
pub use gaggle_engine::social::hosts;
#[doc(hidden)]
pub use gaggle_engine::wire::health::{Alarm, ClusterHealth, GatewayReport, GatewayStatus};
#[doc(hidden)]
pub use gaggle_net::{Handover, LocalStatus};
