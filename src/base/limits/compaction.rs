//! The limits of the compaction of overwritten records.

use std::time::Duration;

/// Rows that one step scans for overwritten records. All writes wait meanwhile.
pub const COMPACTION_SCAN_ROWS: usize = 4_096;
/// Records that one step of the purge checks for their end.
pub const PURGE_SCAN_RECORDS: usize = 1_024;

/// Writes that one cutoff removes. A longer history takes several steps.
pub const COMPACTION_WRITES_MAX: usize = 2_048;
/// The pause between two steps.
pub const COMPACTION_PAUSE: Duration = Duration::from_millis(100);
/// The time from a primary's election to its first pass. Each further host waits that much longer, so that they
/// rarely do the same work.
pub const COMPACTION_DELAY: Duration = Duration::from_secs(600);
/// The time between two passes over all records.
pub const COMPACTION_INTERVAL: Duration = Duration::from_hours(24);
/// How many times its limit an account's collection may hold, with the removed records that await compaction. Reads scan
/// those too. A further key is rejected.
pub const UNCOMPACTED_KEYS_FACTOR: usize = 4;
/// How long text stays that no reader can get. A host that is away for longer may need a snapshot.
pub const DELETED_TEXT_KEPT: Duration = Duration::from_hours(6 * 24);
/// Entries that one step checks for deleted text. Each may cost two lookups on disk, and all writes wait meanwhile.
pub const PURGE_SCAN_ENTRIES: usize = 128;
/// The least time between two erasures of the journal. A busy site truncates its log continually.
pub const JOURNAL_ERASURE_INTERVAL: Duration = Duration::from_hours(1);

// The manual says that deleted text is gone after eight days.
const _: () = assert!(
    DELETED_TEXT_KEPT.as_secs() + COMPACTION_INTERVAL.as_secs() + JOURNAL_ERASURE_INTERVAL.as_secs() < 8 * 86_400
);
/// How long a transient record is kept, such as the IP address of a sign-up. Abuse shows within weeks.
pub const TRANSIENT_LIFETIME: Duration = Duration::from_hours(30 * 24);
