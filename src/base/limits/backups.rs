//! The limits and intervals of backups.

use std::time::Duration;

/// Bytes of rows under one checksum. A longer row has one to itself.
pub const BACKUP_CHUNK_BYTES: usize = 256 << 10;
/// Bytes of one frame of a backup, far above the longest row. A longer one is refused before any memory is allocated
/// for it.
pub const BACKUP_FRAME_BYTES_MAX: usize = 16 << 20;
/// Bytes of a host's own state in a backup: some hundred for each origin. They are held in memory while the backup is
/// checked; a backup with more is refused.
pub const BACKUP_META_BYTES_MAX: u64 = 16 << 20;
/// Bytes of rows that a restore writes in one transaction, since each transaction waits for two syncs.
pub const RESTORE_BATCH_BYTES: usize = 8 << 20;

/// The age of the newest automatic backup at which the next one is due.
pub const BACKUP_INTERVAL: Duration = Duration::from_secs(24 * 3_600);
/// How long a backup may be due before it raises an alarm.
pub const BACKUP_GRACE: Duration = Duration::from_secs(2 * 3_600);
/// A backup that runs for this long is killed, because its destination may hang. The next reuses its media files.
pub const BACKUP_RUN_MAX: Duration = Duration::from_secs(12 * 3_600);
/// An unfinished backup of this age is deleted.
pub const BACKUP_UNFINISHED_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);
/// How long a backup stays beyond `keep` if it has writes that the newest lacks.
pub const BACKUP_UNCOVERED_MAX: Duration = Duration::from_secs(30 * 24 * 3_600);
/// The media files that a backup or a restore transfers at once.
pub const BACKUP_TRANSFERS_MAX: usize = 8;
/// Within so many backups, every stored media file is read again.
pub const BACKUP_SCRUB_ROUNDS: u64 = 30;
/// Media files of up to so many bytes in total are read again by every backup.
pub const BACKUP_SCRUB_ALL_BYTES: u64 = 64 << 20;
/// The largest manifest, identity file, or file that the settings name. A larger one is an error.
pub const BACKUP_TEXT_BYTES_MAX: usize = 1 << 20;
/// The largest index of a backup, which names 30 million media files. A larger one counts as damaged.
pub const BACKUP_INDEX_BYTES_MAX: usize = 1 << 30;
/// On a large disk, long reads may grow a store by this much, or by four times its rows if that is more.
pub const READER_GROWTH_MAX: u64 = 1 << 30;
