//! The limits of the scrub, of the repair of a damaged store, and of the history of events.

use std::time::Duration;

/// Events of each kind that a host keeps. Older ones are deleted, so many elections never displace a repair.
pub const EVENTS_PER_KIND_MAX: usize = 200;
/// Bytes of each text of an event. A longer one is cut.
pub const EVENT_TEXT_BYTES_MAX: usize = 400;
/// Bytes of rows that the scrub reads in a second: 22 GB a day.
pub const SCRUB_STEP_BYTES: usize = 256 << 10;
/// The pause between two probe writes.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(3);
/// How long a damaged store that still opens may send a peer what that lacks, before salvage replaces replication.
pub const SET_ASIDE_PATIENCE: Duration = Duration::from_secs(20);
/// Entries that may be lost by setting aside a store that still opens: those of a few pages. With more, it keeps serving.
pub const SET_ASIDE_LOSS_MAX: u64 = 64;
/// Damaged stores that a host keeps. Its next one stays in place, because a failing disk would otherwise fill up.
pub const SET_ASIDE_STORES_MAX: usize = 3;
/// Bytes of salvaged entries in memory. The rest is read in another pass.
pub const SALVAGE_BYTES_MAX: usize = 64 << 20;
/// The smallest `[store] max_size`. It exceeds the reserve that a store keeps free.
pub const STORE_LIMIT_MIN: u64 = 200_000_000;
