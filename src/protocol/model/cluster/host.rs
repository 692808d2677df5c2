//! The records of cluster membership. Each is written once and never deleted, so they merge as sets.

use std::net::{IpAddr, SocketAddr};

use minicbor::{Decode, Encode};

use gaggle_base::id::{HostId, PublicKey, UserId};

/// The processes of every enrolled host: a master, two workers and a connector.
pub const PROCESSES: usize = 4;

/// The addresses of a machine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Machine {
    /// The IP address or DNS name at which the other machines reach it.
    #[n(0)]
    pub address: String,
    /// The first of its processes' consecutive UDP ports.
    #[n(1)]
    pub port: u16,
    /// The IP address that its processes bind, if it is not `address`.
    #[n(2)]
    pub listen: Option<IpAddr>,
    /// The IP address at which apps reach it, if it is not `address`.
    #[n(3)]
    pub public: Option<IpAddr>,
    /// The address that its gateway binds, if it does not follow from the cluster's URL.
    #[n(4)]
    pub http: Option<SocketAddr>,
    /// The address of its metrics, if it is not loopback.
    #[n(5)]
    pub metrics: Option<SocketAddr>,
}

/// The enrolment of a machine as a host. Of two that conflict, the smaller one is the member.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Member {
    /// When its token was issued, in microseconds since 1970; zero for the first host.
    #[n(0)]
    pub issued: u64,
    /// The public keys of its processes, in the order of their ports.
    #[n(1)]
    pub keys: [PublicKey; PROCESSES],
    /// The id of the cluster's first member. A restored backup may hold members of an earlier cluster, which do not count.
    #[n(2)]
    pub founder: UserId,
    /// The id of the token that it used; `None` for the first host.
    #[n(3)]
    pub token: Option<UserId>,
    #[n(4)]
    pub name: HostId,
    #[n(5)]
    pub machine: Machine,
}

impl Member {
    /// The key of this record. A replacement has the same name and another id.
    pub fn id(&self) -> UserId {
        UserId::of(&self.keys[0])
    }
}

/// New addresses of a member. Of those for one member, the greatest counts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Relocation {
    /// The id of the member.
    #[n(0)]
    pub id: UserId,
    /// When it moved, in microseconds since 1970, and after every relocation that its author knew.
    #[n(1)]
    pub stamp: u64,
    /// Its addresses from then on.
    #[n(2)]
    pub machine: Machine,
}

/// The permission to enrol one machine. Its id is the hash of a public key whose private half only the token's text holds.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Grant {
    /// The id of the cluster's first member.
    #[n(0)]
    pub founder: UserId,
    /// The name of the new host.
    #[n(1)]
    pub name: HostId,
    /// When it was issued and when it expires, in microseconds since 1970.
    #[n(2)]
    pub issued: u64,
    #[n(3)]
    pub expires: u64,
    /// The hash of the configuration that the new machine starts with.
    #[n(4)]
    pub configuration: UserId,
}

/// The permanent removal of a member, or revocation of a token.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Removal {
    /// The id of the member or token, which is also the key of this record.
    #[n(0)]
    pub id: UserId,
}

/// A piece of the configuration for new machines, which may exceed the size of one record.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ConfigurationPart {
    /// The hash of the whole configuration.
    #[n(0)]
    pub configuration: UserId,
    /// Its position, from zero.
    #[n(1)]
    pub index: u32,
    #[cbor(n(2), with = "minicbor::bytes")]
    pub bytes: Vec<u8>,
}
