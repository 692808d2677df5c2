//! The records through which gateways share an ACME account and its certificates. Types with a key have no `Debug`.

use minicbor::{Decode, Encode};

use gaggle_base::id::{ProcessId, UserId};

/// An account at an ACME server. Its record key is the hash of the server's directory URL.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Account {
    /// The account's URL.
    #[n(0)]
    pub url: String,
    /// The private key, as PKCS #8.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub key: Vec<u8>,
    /// The thumbprint of the public key (RFC 7638), which is all that the response to a challenge needs.
    #[n(2)]
    pub thumbprint: String,
}

/// A server certificate. Its record key is the hash of the directory URL and the name.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Certificate {
    /// The certificate, as DER.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub der: Vec<u8>,
    /// The private key, as PKCS #8.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub key: Vec<u8>,
    /// The record keys of the rest of the chain, in order. A whole chain may not fit into one record.
    #[n(2)]
    pub issuers: Vec<UserId>,
}

/// An intermediate certificate. Its record key is its hash.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Issuer {
    /// The certificate, as DER.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub der: Vec<u8>,
}

/// The last attempt to obtain a certificate, which may still be running. It has the certificate's record key.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Attempt {
    /// The gateway that placed the order.
    #[n(0)]
    pub by: ProcessId,
    /// No gateway orders again before this time, in seconds since 1970.
    #[n(1)]
    pub retry_at: u64,
    /// The orders since the last success that count against the CA's rate limits.
    #[n(2)]
    pub orders: u32,
    /// The consecutive attempts that did not reach the CA.
    #[n(3)]
    pub outages: u32,
    /// Why the last completed attempt failed.
    #[n(4)]
    pub error: Option<String>,
}
