//! The errors of the client's calls.

use gaggle_base::error::Refusal;
use gaggle_base::id::{ProcessId, RequestId};

/// Why a call failed, and what to do about it.
///
/// Only [`OutcomeUnknown`](Self::OutcomeUnknown) leaves open whether a write took effect. After any other error this call
/// had no effect, though an earlier call with the same id may have had one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// An argument is invalid, or the options name no usable server.
    #[error("{0}")]
    Invalid(String),
    /// The cluster rejected the request. [`Refusal::code`] says why, and whether to retry.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// No server responded in time, because the network or the cluster is down. Try again later.
    #[error("no process responded in time: {why}")]
    Unreachable {
        /// The last failure.
        why: String,
    },
    /// A write was sent and got no response in time. It may take effect, now or later. Repeat it with the same
    /// id: it takes effect once, however often it is sent.
    #[error("no response to the request {id} in time: its outcome is unknown ({why})")]
    OutcomeUnknown {
        /// The idempotency key to repeat the write with.
        id: RequestId,
        /// The last failure.
        why: String,
    },
    /// A server does not prove the key that the options name, or does not accept ours. Check where the keys come from:
    /// another server may be listening at this address.
    #[error("{process}: {why}")]
    Identity {
        /// The server.
        process: ProcessId,
        /// What TLS reports.
        why: String,
    },
    /// A server sent something that this version does not understand. Use the same version on both sides.
    #[error("the server's response is not understood: {0}")]
    Protocol(String),
    /// No UDP socket could be opened on this machine.
    #[error("{0}")]
    Socket(String),
    /// The client was closed before the response arrived.
    #[error("the client was closed before a response arrived")]
    Closed,
}
