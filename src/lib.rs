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
//!
//! This crate re-exports the workspace's members, and gives the gateway its API. A bot builds faster if it depends on
//! `gaggle-client` alone, which is [`client`]. Items that the documentation hides are shared between the members, and may
//! change in any release.

pub mod limits;

#[doc(inline)]
pub use {
    gaggle_base::{budget, convert, error, id, time, topology},
    gaggle_client as client,
    gaggle_engine::{core, service, wire},
    gaggle_net as net,
    gaggle_node::{runtime, store},
};

/// The command line.
pub mod cli {
    use std::ffi::OsString;
    use std::process::ExitCode;

    /// Runs the command line, and returns its exit status. The first argument is the program's name.
    pub fn run(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
        gaggle_cli::run(arguments.into_iter().collect(), gaggle_web_api::routes)
    }
}

/// The gateway: serves the web UI and the Mastodon client API over HTTP, as a client of the cluster.
pub mod web {
    use std::net::SocketAddr;

    #[doc(inline)]
    pub use {
        gaggle_node::certificate::Certificate,
        gaggle_web::{DoorOptions, check},
    };

    /// Serves the web UI and the API at `addr`, and blocks until the process exits. Returns an error if the address or the
    /// certificate cannot be used.
    pub fn run(options: &DoorOptions, addr: SocketAddr) -> std::io::Result<()> {
        gaggle_web::run(options, addr, gaggle_web_api::routes)
    }
}
