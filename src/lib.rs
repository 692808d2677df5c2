//! Gaggle is a microblog that stays up when machines fail. This crate is its program and its client library.
//!
//! To write a bot or another client, start at [`client`]. It logs in, posts, reads timelines and streams, and hides
//! failovers: every write takes effect once, and a stream has no gap. [`client::v2`] adds private posts, direct messages
//! and locked accounts.
//!
//! ```no_run
//! use gaggle::client::{Client, ClientOptions, Identity};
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
//! The other modules are the server. They are public so that tests, benchmarks and the simulator can drive them:
//!
//! | module | job |
//! |---|---|
//! | [`service`] | the microblog on a replica: commits, queries and streams, without I/O |
//! | [`wire`] | messages and their versions |
//! | [`core`] | the state machines of a process: elections, replication, sessions |
//! | [`store`], [`net`] | LMDB and backups; QUIC endpoints and keys |
//! | [`runtime`] | one process, which joins the three |
//! | [`web`], [`cli`] | the gateway and the command line, both built on the client |
//!
//! A program written against a release keeps compiling and working with every later release.

mod archive;
pub mod budget;
pub mod cli;
pub mod client;
pub mod convert;
pub mod core;
pub mod error;
mod files;
pub mod id;
mod jobs;
pub mod limits;
mod media;
pub mod net;
mod ops;
mod replica;
pub mod runtime;
pub mod service;
mod social;
pub mod store;
pub mod time;
pub mod topology;
pub mod web;
pub mod wire;
