//! The topology: the hosts and processes of a cluster, and its settings.
//!
//! A [`Topology`] has 1 to `HOSTS_MAX` hosts with 1 to `HOST_PROCESSES_MAX` processes each, and no host name, process
//! id or address twice. [`Topology::parse`] checks that, and names file, line and reason of what it refuses.

mod acme;
mod address;
mod alerts;
mod backup;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
mod bucket;
mod dns;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
mod email;
mod failover;
mod federation;
mod file;
mod media;
mod model;
mod parse;
mod settings;
#[doc(hidden)]
pub mod shared;
mod source;
mod store;
mod typed;

#[doc(hidden)]
pub use acme::Acme;
#[doc(hidden)]
pub use address::{dns_name, is_dns_name, origin, socket_addr};
#[doc(hidden)]
pub use alerts::Alerts;
#[doc(hidden)]
pub use backup::{BackupConfig, BackupTarget};
#[doc(hidden)]
pub use bucket::BucketConfig;
#[doc(hidden)]
pub use email::{Email, SmtpSecurity};
#[doc(hidden)]
pub use failover::Failover;
#[doc(hidden)]
pub use federation::FederationConfig;
#[doc(hidden)]
pub use file::{expand_paths, read_text};
#[doc(hidden)]
pub use media::MediaConfig;
pub use model::{AckLevel, Budgets, HostSpec, PostsKept, ProcessSpec, Readers, Registration, Role, Topology, Web};
#[doc(hidden)]
pub use settings::{EngineSettings, Settings};
#[doc(hidden)]
pub use shared::load;
pub use source::TopologyError;
