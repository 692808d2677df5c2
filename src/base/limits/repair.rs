//! Repair between replicas, and the origins of a host.

use std::time::Duration;

/// Requests that one read of a repair hashes. Other long reads wait for it.
pub const REPAIR_ROWS_MAX: usize = 4_096;
/// Requests per hash in the first pass over a table. Fewer cost more traffic where nothing differs.
pub const REPAIR_COARSE_ROWS: usize = 256;
/// Requests per hash within a range that differs. One missing request causes this many to be sent.
pub const REPAIR_FINE_ROWS: usize = 8;
/// The initial timeout for a response, and the initial pause between repairs. Each doubles while there is no progress.
pub const REPAIR_WAIT: Duration = Duration::from_secs(1);
/// The upper bound for the doubling of [`REPAIR_WAIT`].
pub const REPAIR_WAIT_MAX: Duration = Duration::from_secs(600);
/// A primary compares its replica with every other this long after the start of its daily purge.
pub const REPAIR_ROUTINE_DELAY: Duration = Duration::from_secs(3_600);
/// Entries per origin that are compared when a replication stream opens. The last one alone may have left no row.
pub const FORK_CHECK_ENTRIES: u64 = 4;
/// Exclusions in a leaf of an author's tree. With more, the leaf is split.
pub const EXCLUSION_LEAF_MAX: usize = 16;
/// A host with this many origins returns to the one that it left at its start, if its peers confirm that in time.
pub const HOST_ORIGINS_MAX: usize = 8;
/// With this many origins, a host returns to any of its own that all peers confirm.
pub const CROWDED_ORIGINS: usize = 128;
/// With this many origins, a host continues a retired one without confirmation. The rest are for new hosts.
pub const EXHAUSTED_ORIGINS: usize = 192;
/// The origins for which frames have space.
pub const CLUSTER_ORIGINS_MAX: usize = 1_000;
/// With this many origins, a host that has none rejects writes. The rest are for hosts that do not know all origins
/// yet.
pub const CLOSED_ORIGINS: usize = 984;
/// With this many origins, no machine is enrolled.
pub const ENROLMENT_ORIGINS_MAX: usize = 968;
/// A cursor with this many origins takes as much memory as the rest of a stream's event.
pub const EVENT_ORIGINS: usize = 32;
/// Origins in one record of a checkpoint of jobs. A longer vector is spread over [`CHECKPOINT_PARTS`] records.
pub const CHECKPOINT_ORIGINS_MAX: usize = 128;
/// See [`CHECKPOINT_ORIGINS_MAX`].
pub const CHECKPOINT_PARTS: u8 = 16;
/// A new primary keeps the logs of retired origins this long: jobs and streams from before a restart still read them.
pub const RETIRED_LOG_KEPT: Duration = Duration::from_secs(600);
/// If two instances of one process both send for this long, they run on two machines. No packet is delayed that long.
pub const CLONE_OVERLAP: Duration = Duration::from_secs(3);
/// The alarm about a cloned machine ends this long after one of the two falls silent.
pub const CLONE_MEMORY: Duration = Duration::from_secs(10);
/// How often a primary that receives nothing from other hosts tries to hand its writes over.
pub const HANDOVER_INTERVAL: Duration = Duration::from_secs(2);
