//! Clusters of real processes, people on them, and a history that is checked against what every host shows.

pub mod app;
pub mod cli;
pub mod clock;
pub mod cluster;
mod descendants;
pub mod garage;
pub mod history;
pub mod https;
pub mod keeper;
pub mod load;
pub mod pebble;
pub mod ports;
pub mod postgres;
pub mod preload;
mod sandbox;
pub mod single;
pub mod site;
pub mod slow_disk;
pub mod status;
pub mod store;
pub mod terminal;
pub mod user;

use std::io::Write as _;
use std::time::Duration;

pub use app::App;
pub use cli::Chat;
pub use cluster::{Cluster, HOSTS, Ups};
pub use history::History;
pub use load::Load;
pub use postgres::Postgres;
pub use status::Status;
pub use user::{User, Watcher};

/// How long a test waits for a condition. It outlasts the alarm about a slow disk, which a loaded machine can cause.
pub const PATIENCE: Duration = Duration::from_secs(gaggle_base::limits::COMMIT_MEMORY.as_secs() + 30);
/// The pause between two looks at a condition.
pub const LOOK: Duration = Duration::from_millis(50);

/// Reports a skipped test, which fails `.ci/run`. Cargo would hide what `eprintln!` prints in a test that passes.
#[expect(clippy::explicit_write, reason = "see above")]
pub fn skip(why: &str) {
    let test = std::thread::current();
    writeln!(std::io::stderr(), "SKIPPED {}: {why}", test.name().unwrap_or_default()).unwrap();
}

/// An id as a client makes it.
pub fn new_request_id() -> gaggle_base::id::RequestId {
    uuid::Uuid::now_v7().into()
}
