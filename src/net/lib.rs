//! QUIC connections between known keys, and frames on their streams.
//!
//! Every connection uses TLS 1.3, and its server proves an Ed25519 key. Between processes, both sides do. Only the key
//! counts: each start makes a new self-signed certificate, and nobody looks at its dates, names or issuer
//! ([`identity`]).
//!
//! A [`Link`] is one connection. Its user decides from [`Link::alpn`] and [`Link::peer_key`] what the other side may
//! do. The side that connects finishes its handshake before the other side has checked its key, so a peer is up only
//! when its `Hello` has arrived.

mod accept;
pub mod certs;
pub mod close;
mod datagrams;
mod dial_queue;
pub mod endpoint;
pub mod framing;
mod handover;
pub mod identity;
pub mod link;
mod local_status;
mod memory;
pub mod nat;
pub mod places;
mod pulses;
mod random;
mod receive_first;
mod resolve;
mod severable;
mod socket;
pub mod tasks;
#[cfg(test)]
mod tests;
mod tls;
mod transport;
pub mod version;

pub use certs::{CertError, Keyring};
pub use close::{CloseCode, CloseReason};
pub use endpoint::{ClientEndpoint, DialError, NodeEndpoint};
pub use framing::{FrameReader, FrameSender, FrameWriter, ReadError, SendError, WriteError};
pub use handover::Handover;
pub use identity::{Identity, IdentityError};
pub use link::{Alpn, DatagramError, Link, OpenError};
pub use local_status::LocalStatus;
pub use memory::{MeteredStream, Usage};
pub use places::{Place, Places};
pub use pulses::PulseSender;
pub use random::{NoRandomness, random_bytes};
pub use resolve::{effective_topology, lookup, parse_topology};
pub use severable::severable;
pub use socket::BindError;
pub use socket::bind;

pub use quinn::{RecvStream, SendStream};
