//! The topology: the hosts and processes of a cluster, and its settings.
//!
//! A [`Topology`] has 1 to `HOSTS_MAX` hosts with 1 to `HOST_PROCESSES_MAX` processes each, and no host name, process
//! id or address twice. [`Topology::parse`] checks that, and names file, line and reason of what it refuses.

mod acme;
mod address;
mod bucket;
mod dns;
mod email;
mod file;
mod media;
mod model;
mod parse;
mod settings;
mod source;
mod typed;

pub(crate) use acme::Acme;
pub(crate) use address::{dns_name, is_dns_name, origin, socket_addr};
pub(crate) use bucket::BucketConfig;
pub(crate) use email::{Email, SmtpSecurity};
pub(crate) use file::{expand_paths, load, read_text};
pub(crate) use media::MediaConfig;
pub use model::{AckLevel, Budgets, HostSpec, PostsKept, ProcessSpec, Readers, Registration, Role, Topology, Web};
pub(crate) use settings::Settings;
pub use source::TopologyError;
