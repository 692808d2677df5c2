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
pub mod shared;
mod source;
mod sso;
mod store;
mod translation;
mod typed;

pub use acme::Acme;
pub use address::{dns_name, is_dns_name, origin, socket_addr};
pub use alerts::Alerts;
pub use backup::{BackupConfig, BackupTarget};
pub use bucket::BucketConfig;
pub use email::{Email, SmtpSecurity};
pub use failover::Failover;
pub use federation::FederationConfig;
pub use file::{expand_paths, read_text};
pub use media::MediaConfig;
pub use model::{AckLevel, Budgets, HostSpec, PostsKept, ProcessSpec, Readers, Registration, Role, Topology, Web};
pub use settings::{EngineSettings, Settings};
pub use shared::load;
pub use source::TopologyError;
pub use sso::{Sso, is_protected};
pub use translation::Translation;
