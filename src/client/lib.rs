//! The client library: read and write a Gaggle cluster from any program.
//!
//! Depend on `gaggle-client` alone, or on `gaggle`, which offers this crate as `gaggle::client`. Start with
//! [`Client`]. The module [`v2`] has the types of posts, queries and writes:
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
//! # Connecting
//!
//! [`ClientOptions`] name the servers and the account. On a machine of the cluster, read the servers from its topology
//! file. Elsewhere, pass each one's address and public key as a [`ServerAddr`]. One live server is enough, and the client
//! accepts it only if it proves that key.
//!
//! An [`Identity`] is the account's private key, so keep its file secret. [`login`](Client::login) registers a name
//! for it on the first run, and confirms the name on later ones. Clones of a client share one session, and tasks may
//! call them concurrently.
//!
//! # Writing
//!
//! [`Client::write`] sends any [`v2::Operation`]: a post, a reply, an edit, a delete, a like or a change of the
//! profile. The client repeats it at other servers until one responds, and it takes effect once. For that to hold across a
//! restart of your program too, derive its [id](WriteRequest::id) from its cause.
//!
//! ```no_run
//! use gaggle_client::v2::{Client, Collection, Operation, PostView, Value};
//!
//! async fn forecast(client: &Client, date: &str, text: &str) -> Result<(), Box<dyn std::error::Error>> {
//!     // One post, however often the program runs on that date.
//!     client.post(text).id(format!("forecast-{date}").parse()?).await?;
//!     Ok(())
//! }
//!
//! async fn thank(client: &Client, post: &PostView) -> Result<(), Box<dyn std::error::Error>> {
//!     client.write(Operation::reply(post.post_id(), "Thank you!".parse()?)).await?;
//!     client.write(Operation::set_post(Collection::Like, post.post_id(), Value::On)).await?;
//!     Ok(())
//! }
//! ```
//!
//! The [`v2`] module shows private posts and direct messages. Pictures and video are uploaded through the HTTP API.
//!
//! # Reading and streaming
//!
//! [`Client::timeline`] reads the home timeline, an account, a thread, a hashtag or a search. You always see your own
//! writes, and never an older state than before, whichever server responds. Pass the [`Client::token`] to
//! [`ClientOptions::token`], and this holds across sessions.
//!
//! Every page and every event has a *cursor*, which is valid at all hosts. A [`v2::Stream`] starts after a cursor, and has
//! neither gaps nor duplicates. Store the cursor after you have handled an event, and a restart misses nothing:
//!
//! ```no_run
//! use gaggle_client::VersionVector;
//! use gaggle_client::v2::{Client, ClientError, NotificationKind, StreamEvent, StreamKind};
//!
//! # fn save(_: &VersionVector) {}
//! async fn watch_mentions(client: &Client, saved: Option<VersionVector>) -> Result<(), ClientError> {
//!     let since = match saved {
//!         Some(cursor) => cursor,
//!         None => client.now().await?,
//!     };
//!     let mut stream = client.subscribe(StreamKind::Notifications, since).await;
//!     while let Some(event) = stream.next().await.transpose()? {
//!         if let StreamEvent::Notification { notification, .. } = event
//!             && notification.kind == NotificationKind::Mention
//!         {
//!             println!("{} mentioned you", notification.by);
//!         }
//!         // Cursors and session tokens implement serde's traits.
//!         save(stream.cursor());
//!     }
//!     Ok(())
//! }
//! ```
//!
//! # Errors
//!
//! A failover is a pause, not an error: calls wait for the next server, for up to [`ClientOptions::timeout`], and streams
//! without a limit. [`Client::notices`] reports it, if you want to log it.
//!
//! | error | what to do |
//! |---|---|
//! | [`ClientError::Refused`] | Match on its [`ErrorCode`], never on its message. |
//! | [`ClientError::Unreachable`] | Try again later. |
//! | [`ClientError::OutcomeUnknown`] | Send the write again with the id in the error. |
//! | [`ClientError::Invalid`] | Correct the argument or the options. |
//!
//! `examples/greeter.rs` is a complete bot. Later releases add fields and variants, so end a `match` with `_`, and create
//! structs with their constructors.
//!
//! Items that this documentation hides belong to the server, and may change in any release.

mod act;
mod act_attempts;
mod act_sending;
pub mod attached;
mod backend;
mod barrier;
mod code;
mod driver;
mod error;
mod handle;
mod messages;
mod multiplex;
mod notices;
mod options;
mod password;
// The session makes all decisions and does no I/O. The driver runs it on QUIC, and decides nothing.
mod session;
mod streams;
#[cfg(test)]
mod tests;
pub mod v2;

pub use act::{AppRequest, Sender};
pub use act_attempts::{Attempts, Timing};
pub use backend::{MemoryBackend, MemoryConnection};
pub use barrier::{Barrier, Reached};
pub use code::read_code;
pub use error::ClientError;
pub use handle::Client;
pub use notices::Notices;
pub use options::{ClientOptions, ServerAddr, Standby};
pub use password::{PASSWORD_CHARS_MAX, password_spellings};
pub use password::{PASSWORD_CHARS_MIN, stretch_password};
pub use session::Notice;
pub use v2::{Account, PageOf, WriteRequest};

// The types that the methods above take and return.
pub use gaggle_base::error::{Advice, ErrorCode, Reason, Refusal};
pub use gaggle_base::id::{HostId, ProcessId, PublicKey, RequestId, SessionToken, VersionVector};
pub use gaggle_base::topology::AckLevel;
pub use gaggle_net::certs::Keyring;
pub use gaggle_net::{ClientEndpoint, Identity, IdentityError, NoRandomness, Place, Places, random_bytes};
pub use gaggle_protocol::model::posts::post::{PostId, Presentation};
pub use gaggle_protocol::model::requests::credentials::{GRANT, token_key};
pub use gaggle_protocol::model::requests::export::ExportCursor;
pub use gaggle_protocol::model::requests::query::{ListPart, ReadOnes};
pub use gaggle_protocol::model::text::{self, Part, parts};
pub use gaggle_protocol::model::users::account::Device;
pub use gaggle_protocol::order::Timestamp;
pub use gaggle_protocol::wire::client::{ClusterStatus, HostStatus, ProcessStatus, Written};
pub use gaggle_protocol::wire::heartbeat::{Duty, Life};
pub use gaggle_protocol::wire::report::{HostHealth, HostReport};

// For the gateway and the commands.
pub use gaggle_net::{Handover, LocalStatus};
pub use gaggle_protocol::wire::health::{Alarm, ClusterHealth, GatewayReport, GatewayStatus};
