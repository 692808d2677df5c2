//! The messages by which hosts repair each other's replicas.

use minicbor::{Decode, Encode};

use crate::replica::log::EntryBatch;
use crate::replica::repair::{Finding, RepairRequest};
use gaggle_base::id::HostId;

/// One message of a repair.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum RepairMessage {
    /// From a primary to itself, or to another host's relay: read this in your store.
    #[n(0)]
    Request(#[n(0)] RepairRequest),
    /// The result of the request with this id.
    #[n(1)]
    Response(#[n(0)] u64, #[n(1)] Finding),
    /// To a primary, through its relay: this host may have rows that yours lacks.
    #[n(2)]
    Hint(#[n(0)] HostId),
    /// To a primary, from the process of its host that received it.
    #[n(3)]
    Handover(#[n(0)] Handover),
}

/// Writes of a machine that other hosts cannot connect to, such as a clone at another address.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Handover {
    /// Entries beyond the receiver's vector, in causal order.
    #[n(0)]
    Entries(#[n(0)] Vec<EntryBatch>),
    /// A chunk of requests whose sequence numbers belong to other entries at the receiver.
    #[n(1)]
    Rows(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>),
}

gaggle_base::positional!(EntryBatch);
