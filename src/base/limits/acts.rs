//! The limits of what users do through apps.

use std::time::Duration;

/// A write of an app is committed within this time after its gateway last knew that the app was waiting, or not at all. A
/// longer lease lets an abandoned request overtake a later one. A shorter one makes a busy host reject more writes, which
/// their gateways then send again with twice the lease.
pub const ACT_LEASE: Duration = Duration::from_millis(500);
/// The longest lease after doubling.
pub const ACT_LEASE_MAX: Duration = Duration::from_secs(4);
/// A gateway that did not run, or heard nothing from the network, for so long has had an outage. Apps wait longer than this
/// before they give up, and a loaded machine pauses a process for less.
pub const GATEWAY_OUTAGE_MIN: Duration = Duration::from_secs(2);
/// The consecutive writes of one toggle with the same value. Readers walk back to the first. A further one is acknowledged
/// without being stored.
pub const ACT_REPEATS_MAX: usize = 32;
/// The late notifications that one transaction moves to the top of an inbox. The rest follow in further ones.
pub const LATE_NOTICES_MAX: usize = 128;
