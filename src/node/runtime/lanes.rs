//! The sending half of an open connection to a peer. The link's task hands it to the driver in an event.

use gaggle_net::{FrameSender, Link, PulseSender};

/// The two outgoing streams of a link that is up.
#[derive(Debug)]
pub(super) struct Lanes {
    /// Elections and other small, urgent messages.
    pub(super) control: FrameSender,
    /// Log entries and snapshots.
    pub(super) bulk: FrameSender,
    pub(super) link: Link,
    pub(super) pulses: PulseSender,
    /// The negotiated wire version.
    pub(super) version: u16,
    /// Changes when the peer restarts.
    pub(super) boot_id: u64,
    /// Distinguishes this link from earlier ones to the same peer.
    pub(super) serial: u64,
}
