//! The text that lets one machine enrol.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;

use data_encoding::BASE64URL_NOPAD;
use minicbor::{Decode, Encode};

use crate::error::Error;
use gaggle_base::convert::text::BYTE_ORDER_MARK;
use gaggle_base::id::{HostId, PublicKey, UserId};
use gaggle_client::{Identity, ServerAddr, random_bytes};
use gaggle_engine::hosts::{self, Grant, Machine, Member, PROCESSES, key_of};
use gaggle_node::runtime::lookup;

/// Names the format, and keeps the text from starting with a hyphen.
const PREFIX: &str = "gaggle1.";
/// The bytes of the checksum, which detects a text that was damaged in copying.
const CHECKSUM_BYTES: usize = 4;

/// A secret that proves the right to enrol, and the address and public keys of the host that issued it. With those keys the new
/// machine authenticates the cluster before it sends anything.
#[derive(Clone, Encode, Decode)]
pub struct Token {
    #[cbor(n(0), with = "minicbor::bytes")]
    secret: [u8; 32],
    #[n(1)]
    pub grant: Grant,
    #[n(2)]
    pub(super) issuer: HostId,
    #[n(3)]
    pub(super) machine: Machine,
    #[n(4)]
    keys: [PublicKey; PROCESSES],
}

impl Token {
    /// A token with a new secret.
    pub(super) fn new(grant: Grant, issuer: &Member) -> Result<Self, Error> {
        let machine = Machine { listen: None, public: None, http: None, metrics: None, ..issuer.machine.clone() };
        Ok(Self { secret: random_bytes()?, grant, issuer: issuer.name, machine, keys: issuer.keys })
    }

    /// The key with which its holder connects.
    pub(super) fn identity(&self) -> Result<Identity, Error> {
        Identity::from_secret(&self.secret).map_err(Error::failed)
    }

    /// The id under which the cluster knows it. The secret cannot be derived from it.
    pub(super) fn id(&self) -> Result<UserId, Error> {
        Ok(UserId::of(&self.identity()?.public_key()))
    }

    /// The first UDP port of the issuing host, which new machines use by default.
    pub fn port(&self) -> u16 {
        self.machine.port
    }

    /// The processes of the issuing host.
    pub(super) fn servers(&self) -> Result<Vec<ServerAddr>, Error> {
        let address = &self.machine.address;
        let ip = lookup(address).into_iter().min().ok_or_else(|| {
            Error::failed(format!("cannot resolve {address}, the address of the host {}", self.issuer))
                .hint("every machine must be able to resolve the others' names")
        })?;
        let ids = Member::process_ids(self.issuer).map_err(Error::invalid)?;
        let processes = ids.into_iter().zip(self.machine.ports().map_err(Error::invalid)?).zip(self.keys);
        Ok(processes.map(|((id, port), key)| ServerAddr { id, addr: SocketAddr::new(ip, port), key }).collect())
    }

    /// The text for the operator. It contains the secret.
    pub fn text(&self) -> String {
        let mut bytes = hosts::encode(self);
        bytes.extend(&key_of(&bytes).0[..CHECKSUM_BYTES]);
        format!("{PREFIX}{}", BASE64URL_NOPAD.encode(&bytes))
    }
}

impl FromStr for Token {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // Terminals and mail programs wrap it.
        let text = text.replace(|char: char| char.is_whitespace() || char == BYTE_ORDER_MARK, "");
        let decode = || {
            let bytes = BASE64URL_NOPAD.decode(text.strip_prefix(PREFIX)?.as_bytes()).ok()?;
            let (body, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>()?;
            key_of(body).0.starts_with(checksum).then(|| hosts::decode(body).ok())?
        };
        decode().ok_or("the token is incomplete or mistyped")
    }
}

/// Omits the secret.
impl fmt::Debug for Token {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Token({})", self.grant.name)
    }
}
