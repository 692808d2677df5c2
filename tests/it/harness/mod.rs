//! Clusters of real processes, people on them, and a history that is checked against what every host shows.

pub(crate) mod app;
pub(crate) mod cli;
pub(crate) mod cluster;
pub(crate) mod garage;
pub(crate) mod history;
pub(crate) mod https;
pub(crate) mod keeper;
pub(crate) mod load;
pub(crate) mod pebble;
pub(crate) mod person;
pub(crate) mod ports;
pub(crate) mod postgres;
pub(crate) mod single;
pub(crate) mod site;
pub(crate) mod status;
pub(crate) mod store;

use std::io::Write as _;
use std::time::Duration;

pub(crate) use app::App;
pub(crate) use cli::Chat;
pub(crate) use cluster::{Cluster, HOSTS, Ups};
pub(crate) use history::History;
pub(crate) use load::Load;
pub(crate) use person::{Person, Watcher};
pub(crate) use postgres::Postgres;
pub(crate) use status::Status;

/// How long any condition is waited for. Only a test that fails waits so long, so that it may be far above what a loaded
/// machine needs.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
/// The pause between two looks at a condition.
pub(crate) const LOOK: Duration = Duration::from_millis(50);

/// Says that a test is left out. Cargo would hide what `eprintln!` prints in a test that passes.
#[expect(clippy::explicit_write, reason = "see above")]
pub(crate) fn skip(why: &str) {
    let test = std::thread::current();
    writeln!(std::io::stderr(), "SKIPPED {}: {why}", test.name().unwrap_or_default()).unwrap();
}

/// An id as a client makes it.
pub(crate) fn new_request_id() -> gaggle::id::RequestId {
    uuid::Uuid::now_v7().into()
}
