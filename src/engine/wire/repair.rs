//! The messages by which hosts repair each other's replicas. Since version 10.

use minicbor::{Decode, Encode};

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
}
