//! Gaggle is a microblog that stays up when machines fail. This crate is its program and its client library.
//!
//! To write a bot or another client, start at [`client`]. It logs in, posts, reads timelines and streams, and hides
//! failovers: every write takes effect once, and a stream has no gap.
//!
//! ```no_run
//! use gaggle::client::{ClientOptions, Identity, v2::Client};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let identity = Identity::load_or_make("bot.key".as_ref())?;
//! let client = Client::connect(ClientOptions::from_topology("topology/lenss.toml")?.identity(identity)).await?;
//! client.login("bot").await?;
//! client.post("Hello, world!").await?;
//! # Ok(())
//! # }
//! ```
//!
//! A bot builds faster if it depends on `gaggle-client` alone, which is [`client`].

#[doc(inline)]
pub use gaggle_client as client;
