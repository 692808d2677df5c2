//! The limits and intervals that other code depends on or that users notice. Each states its unit, the reason for its
//! value, and what happens when it is reached.
//!
//! At a limit, the caller gets a typed error ([`crate::error::ErrorCode`]) or a connection is closed. If only this
//! process can exceed the limit, an assertion fails. The assertions at the end of this file check the relations between
//! limits at compile time.

mod acts;
mod archives;
mod backups;
mod commands;
mod compaction;
mod damage;
mod dates;
mod evidence;
mod federation;
mod long_texts;
mod profiles;
mod queues;
mod reads;
mod repair;
mod wide;

use std::time::Duration;

pub use acts::*;
pub use archives::*;
pub use backups::*;
pub use commands::*;
pub use compaction::*;
pub use damage::*;
pub use dates::*;
pub use evidence::*;
pub use federation::*;
pub use long_texts::*;
pub use profiles::*;
pub use queues::*;
pub use reads::*;
pub use repair::*;
pub use wide::*;

/// The unit of the longer limits, published as [`crate::time::DAY`].
pub const DAY: Duration = Duration::from_secs(24 * 3_600);

// Input files.

/// Bytes of a topology, profile, certificate or other configuration file: 25 times the largest topology. More is rejected unread.
pub const CONFIGURATION_BYTES_MAX: usize = 1 << 20;
/// Bytes that a user's archive may have, and expand to: three times the default media quota. More is rejected.
pub const ARCHIVE_BYTES_MAX: u64 = 16 << 30;
/// Files and posts in an archive. An import holds an index of each in memory. More is rejected.
pub const ARCHIVE_FILES_MAX: usize = 100_000;
/// See [`ARCHIVE_FILES_MAX`].
pub const ARCHIVE_POSTS_MAX: u64 = 500_000;
/// Bytes and rows of a CSV list: several times the accounts that a user may follow. More is rejected.
pub const LIST_FILE_BYTES_MAX: usize = 4 << 20;
/// See [`LIST_FILE_BYTES_MAX`].
pub const LIST_FILE_ROWS_MAX: usize = 20_000;

// The cluster.

/// Hashtags and mentions under which one post is indexed. Each costs a row.
pub const POST_TOPICS_MAX: usize = 32;
/// Recipients of a private or direct post. Each is up to two index rows. More is rejected.
pub const POST_RECIPIENTS_MAX: usize = 32;
/// Pictures in one post. A video or audio file must be alone. More is rejected.
pub const POST_ATTACHMENTS_MAX: usize = 4;
/// Characters of an attachment's alt text. More is rejected.
pub const DESCRIPTION_CHARS_MAX: usize = 1_500;
/// Bytes of a post's text, warning, recipients and attachments together: what an entry has left for them. More is rejected.
pub const POST_BYTES_MAX: usize = ENTRY_BYTES_MAX - 512 - TOKEN_ORIGINS_MAX * ORIGIN_BYTES_MAX;
/// Bytes of the value of a typed record. More is rejected.
pub const RECORD_BYTES_MAX: usize = 4 << 10;
/// Characters of a hashtag. A longer one is plain text, because a key in the store has at most 511 bytes.
pub const HASHTAG_CHARS_MAX: usize = 100;
/// Edits of one post. All are kept as long as the post.
pub const POST_EDITS_MAX: usize = 20;
/// The accounts that one user follows, mutes or blocks, and the followed hashtags. A timeline read may load them all. One
/// more is rejected.
pub const SUBJECTS_MAX: usize = 5_000;
/// Posts of one thread: as many as fit in one response.
pub const THREAD_POSTS_MAX: usize = ANSWER_POSTS_MAX as usize;
/// Replies by one account in a thread. A long exchange between two accounts may fill the thread.
pub const THREAD_AUTHOR_POSTS_MAX: usize = THREAD_POSTS_MAX / 2;
/// Replies to one post that a read of a thread scans: half of them the newest, half the oldest.
pub const THREAD_REPLIES_MAX: usize = 2_000;
/// Replies that a read of a thread skips because their authors exceed their share. After that, it skips two per post.
pub const THREAD_PASSED_MAX: usize = 4 * ANSWER_EFFECTS_MAX;
/// Words in a search. Each is matched against every candidate post.
pub const SEARCH_WORDS_MAX: usize = 32;
/// Posts and boosts that one query scans. This is far more than a page, because the reader may have hidden most.
pub const ANSWER_EFFECTS_MAX: usize = 10_000;
/// Lists of one account.
pub const LISTS_MAX: usize = 50;
/// Filters of one account.
pub const FILTERS_MAX: usize = 100;
/// Keywords and posts in all filters of one account.
pub const FILTER_RULES_MAX: usize = 500;
/// Matching filters that a post reports, and matching keywords of each.
pub const FILTER_MATCHES_MAX: usize = 5;
/// Characters in the title of a list or a filter, and in a keyword.
pub const TITLE_CHARS_MAX: usize = 100;
/// Characters in a note on an account.
pub const NOTE_CHARS_MAX: usize = 1_000;
/// Hashtags that one profile features.
pub const FEATURED_TAGS_MAX: usize = 10;
/// Profiles in one response.
pub const ANSWER_PEOPLE_MAX: usize = 100;
/// Notifications in one response.
pub const ANSWER_NOTIFICATIONS_MAX: u32 = 100;
/// Hosts in a topology. A heartbeat carries the state of one host at a time, so with more hosts changes would spread
/// too slowly. A larger topology is rejected.
pub const HOSTS_MAX: usize = 16;
/// Processes on a host. Each monitors all others, so the cost is quadratic. A larger topology is rejected.
pub const HOST_PROCESSES_MAX: usize = 16;

// Posts, timelines and lists.

/// Characters of a display name. More is rejected.
pub const DISPLAY_NAME_CHARS_MAX: usize = 50;
/// Characters of a bio. More is rejected.
pub const ABOUT_CHARS_MAX: usize = 1_000;
/// Characters of a post with its warning, as `gaggle_client::text::length()` counts them. More is rejected.
pub const POST_CHARS_MAX: usize = 1_000;
/// Characters that a link counts, whatever its size. Mastodon's apps assume this value.
pub const LINK_CHARS: usize = 23;
/// Bytes of a post with its warning, or of a bio: what an entry has left beside the recipients. More is rejected.
pub const TEXT_BYTES_MAX: usize = 5_000;
/// Posts that an account has pinned at one time. One more is rejected.
pub const PINNED_MAX: usize = 100;
/// The options of one poll.
pub const POLL_OPTIONS_MAX: usize = 10;
/// The characters of one option.
pub const POLL_OPTION_CHARS_MAX: usize = 100;
/// The seconds for which a poll may stay open: a month.
pub const POLL_SECONDS_MAX: u32 = 2_629_746;
/// Spellings of one hashtag that a read merges, such as `crème` and `creme`. The requested one is always among them.
pub const TAG_SPELLINGS_MAX: usize = 32;
/// Posts that CHAT and `timeline` show by default.
pub const TIMELINE_POSTS: u32 = 20;
/// Posts of one `timeline` call. The client library collects them from several responses.
pub const TIMELINE_POSTS_MAX: u32 = 100_000;
/// Posts in one response. The client sends another query for more.
pub const ANSWER_POSTS_MAX: u32 = 500;
/// Bytes of posts in one response, which keeps its frame far below the limit. The client sends another query for more.
pub const ANSWER_BYTES_MAX: usize = 1 << 20;
/// A timeline omits a boost if it has the post itself, or another boost of it, less than this much earlier.
pub const BOOST_APART: Duration = DAY;
/// Names in one response to LIST. The client sends another query for more.
pub const ANSWER_NAMES_MAX: u32 = 10_000;
/// Log entries that one step of the streams covers. The next step continues from there.
pub const FEED_ENTRIES_MAX: usize = 1_024;
/// Rows after which a step of the streams stops, because other reads wait for it.
pub const FEED_LOOKS_MAX: usize = 50_000;
/// Bytes after which a step of the streams stops. A stalled stream holds two frames of this size.
pub const FEED_BYTES_MAX: usize = 64 << 10;
/// Lines in one page of an export. The client sends another query for more.
pub const EXPORT_LINES_MAX: usize = 1_000;
/// Rows that one page of an export scans, whether or not they are new.
pub const EXPORT_ROWS_MAX: usize = 50_000;
/// Posts that a stream delivers when a follow arrives after the posts that it covers, as happens after a partition.
/// Older posts, and those beyond [`FEED_BYTES_MAX`] of text, appear only in the timeline.
pub const FEED_LATE_POSTS_MAX: usize = 500;
/// Events, of about 800 bytes each, after which a step of all streams stops. Its last entry may still add its posts to
/// each stream, and retract up to this many boosts. Further boosts stay on users' screens.
pub const FEEDS_ITEMS_MAX: usize = 200_000;
/// Posts and boosts of a suspended account that each stream retracts: as many as a list in the web UI holds. With
/// thousands of streams, [`FEEDS_ITEMS_MAX`] lowers the number.
pub const FEED_SUSPENDED_POSTS_MAX: usize = 400;
/// The lower bound for that number, however many streams there are. It covers what most screens show.
pub const FEED_SUSPENDED_POSTS_MIN: usize = 40;

// Frames and messages.

/// Bytes of one frame on a stream, without its length prefix. For a longer one the connection is closed.
pub const FRAME_BYTES_MAX: usize = 4 << 20;
/// Bytes of one frame from a client, unless it is a request: enough for a session token and a cursor. A longer frame
/// closes the connection.
pub const CLIENT_FRAME_BYTES_MAX: usize = 96 << 10;
/// Bytes of a request without its token. With a token, it fits into 32 KiB. The client
/// library rejects more, because the server would close a connection that many users may share.
pub const CLIENT_BODY_BYTES_MAX: usize = (32 << 10) - TOKEN_ORIGINS_MAX * ORIGIN_BYTES_MAX - 256;
/// Replaces [`CLIENT_BODY_BYTES_MAX`] in a cluster with more than [`TOKEN_ORIGINS_MAX`] origins, whose cursors are
/// longer. The cursor of an export has two vectors.
pub const LONG_BODY_BYTES_MAX: usize = CLIENT_FRAME_BYTES_MAX - CLUSTER_ORIGINS_MAX * ORIGIN_BYTES_MAX - 256;
/// Origins that a session token or cursor may have in any cluster, and that one entry may depend on. A waiting request
/// keeps its token in memory, so a longer one is rejected unless the cluster has nearly as many.
pub const TOKEN_ORIGINS_MAX: usize = 16 * HOSTS_MAX;
/// A longer vector is not decoded, because sorting it would take too long.
pub const DECODED_ORIGINS_MAX: usize = 4 * TOKEN_ORIGINS_MAX;
/// An alarm is raised when only so many more machines can be added.
pub const ORIGINS_ALARM: usize = TOKEN_ORIGINS_MAX / 8;
/// Bytes of one encoded origin and its sequence number: a host's name, an incarnation and the number.
const ORIGIN_BYTES_MAX: usize = 17 + 5 + 10;
/// Bytes of one heartbeat: what the smallest QUIC datagram can carry on any path. Optional parts are left out to fit.
pub const HEARTBEAT_BYTES_MAX: usize = 1_000;
/// Bytes of one encoded entry: a post of 1,000 four-byte characters, its ids and its dependencies. Only a large entry
/// of cluster version 16 may have more.
pub const ENTRY_BYTES_MAX: usize = 14 << 10;

/// Bytes by which the disk of each host grows with an entry, besides what its author wrote: keys, indexes and the log.
pub const ENTRY_COST: u64 = 512;
/// A host with less free disk space rejects new posts until it has twice as much. The reserve is for deletes and trims,
/// and its first half also for entries from other hosts.
pub const DISK_RESERVE: u64 = 64 << 20;

// Replication.

/// Bytes of entries in one batch message: enough to share a sync, and still quick to apply.
pub const BATCH_BYTES_MAX: usize = 512 << 10;
/// Bytes of a batch message or a snapshot part while the network link is slow, or its speed is not yet known.
pub const BATCH_BYTES_MIN: usize = 16 << 10;
/// Bytes of new entries that a primary passes directly to its relay. The relay reads larger commits from the log.
pub const MADE_BYTES_MAX: usize = 64 << 10;
/// Batch messages that one host has not acknowledged yet. The sender waits. Those that forward other hosts' entries may
/// be as many again.
pub const BATCHES_IN_FLIGHT_MAX: usize = 8;
/// Parts of a batch message. A part has consecutive entries of one origin, and is one write at the receiver.
pub const BATCH_PARTS_MAX: usize = 256;
/// Parts from one sender that wait at the receiver for their dependencies. One more makes the stream reopen.
pub const BATCH_PARTS_WAITING_MAX: usize = 2 * BATCHES_IN_FLIGHT_MAX * BATCH_PARTS_MAX;
/// Bytes of rows in one part of a snapshot. From memory, the driver reads them itself in half a millisecond.
pub const SNAPSHOT_BYTES_MAX: usize = 128 << 10;
/// Parts of a snapshot (2 MiB) that are sent and not yet on the receiver's disk. A fast receiver merges all that have
/// arrived in one commit, which takes 0.2 s at 17 us a row. Fewer would need more syncs.
pub const SNAPSHOT_PARTS_IN_FLIGHT_MAX: usize = 16;
/// An empty host clones a store with at least so many entries. A snapshot of fewer takes no longer than a restart.
pub const CLONE_ENTRIES_MIN: u64 = 50_000;
/// Bytes of the key at which a snapshot resumes. Our longest keys, a user and a request id, are shorter, so a peer that
/// sends a longer one is rejected.
pub const SNAPSHOT_KEY_BYTES_MAX: usize = 128;
/// Consecutive entries of one origin that share a digest. Comparing digests is cheap, and shows where two logs differ.
pub const LOG_BLOCK_ENTRIES: u64 = 1_024;
/// Digests kept for each origin. They cover more entries than a host lags behind under load, so it can still be
/// compared.
pub const LOG_BLOCKS_KEPT: u64 = 64;
/// Origins whose digests are sent to another host in one message.
pub const LOG_DIGESTS_ORIGINS_MAX: usize = 16;
/// Digests in one message. A receiver ignores the rest.
pub const LOG_DIGESTS_MAX: usize = 1_024;
/// Differences between two logs that a host remembers and reports. More would tell an operator nothing new.
pub const LOG_DIFFERENCES_MAX: usize = 16;

// The store. The work of one transaction is bounded, because all other writes wait for its lock.

/// Bytes of a store, unless `[store] max_size` says otherwise. When it is full, writes are rejected with `DiskFull`.
pub const STORE_BYTES_MAX: usize = 1 << 38;
/// Bytes of the journal, which holds commits until they are written to the tables. A process that takes over replays
/// all of it, and a commit that finds it full takes longer.
pub const JOURNAL_BYTES: usize = 128 << 10;
/// A table with more rows is packed. Up to here its size does not matter, and plain rows are faster.
pub const PLAIN_ROWS: u64 = 2_048;
/// A starting host shrinks its store's file only if that frees so many bytes.
pub const SHRINK_BYTES_MIN: u64 = 64 << 20;
/// Bytes of recent commits that a primary keeps to invalidate its cache. If more is written between two reads of
/// timelines, the cache is cleared.
pub const HISTORY_BYTES_MAX: usize = 1 << 20;
/// Bytes in a query cache of the default size. A primary sizes its own by the machine's memory.
pub const CACHE_BYTES_MAX: usize = 32 << 20;
/// Writes in one commit. The rest wait for the next one.
pub const COMMIT_WRITES_MAX: usize = 4_096;
/// Bytes of other hosts' entries in one commit, unless a single message has more. A host that is catching up can then
/// serve requests between commits.
pub const COMMIT_BYTES_MAX: usize = 256 << 10;
/// Entries of one origin that one commit removes from the log: a few milliseconds.
pub const CUT_ENTRIES_MAX: u64 = 8_192;
/// Rows that one removal of old posts covers: some tens of milliseconds.
pub const TRIM_ROWS_MAX: usize = 8_192;
/// Rows that one search for requests of lost entries covers, and one part of a snapshot: some milliseconds.
pub const SWEEP_ROWS_MAX: usize = 8_192;
/// Bytes by which the store may grow while a process of the host is stopped (SIGSTOP). Above this the process is
/// killed: if it was stopped while reading, no page freed since then can be used again.
pub const STOPPED_GROWTH_MAX: u64 = 256 << 20;
/// Bytes by which the store may grow before it looks for the reader slots of dead processes. A killed backup leaves
/// one, and nobody reports its death.
pub const STALE_READER_GROWTH_MAX: u64 = 16 << 20;

// Heartbeats and failure detection.

/// The heartbeat interval between the relays of different hosts, so that a dead host is noticed within 200 ms.
pub const RELAY_HEARTBEAT: Duration = Duration::from_millis(40);
/// The heartbeat interval within a host, and from the director to other masters. It can be long, because the kernel
/// reports the deaths of siblings and every process can direct clients. The relay of an idle host uses it too.
pub const HEARTBEAT: Duration = Duration::from_millis(250);
/// Replaces [`HEARTBEAT`] on a host without clients, except between relays. Heartbeats are most of an idle cluster's
/// work.
pub const QUIET_HEARTBEAT: Duration = Duration::from_millis(500);
/// How often the state of the other processes of the host is read from `/proc`, to notice a SIGSTOP.
pub const PROC_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Replaces [`PROC_POLL_INTERVAL`] on a host without clients.
pub const QUIET_PROC_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A process of the host that is neither dead nor stopped is not suspected before its heartbeat is this late.
pub const SIBLING_TIMEOUT: Duration = Duration::from_secs(1);
/// Another host is not suspected before its heartbeat is this late: gaps of 150 ms are normal under full load.
pub const HOST_TIMEOUT_MIN: Duration = Duration::from_millis(110);
/// A peer whose heartbeat is this late is always suspected.
pub const SILENCE_MAX: Duration = Duration::from_secs(4);
/// How long a late heartbeat raises the failure detector's tolerance. After that, its effect is halved.
pub const SILENCE_MEMORY: Duration = Duration::from_secs(60);

// Elections and restarts.

/// How long a candidate waits for a better one to answer, and then for that one to take over.
pub const ELECTION_WAIT: Duration = Duration::from_millis(300);
/// How long a process leaves a duty to a higher-ranked sibling that was started with it. Only a sibling that hangs costs
/// this time, because the supervisor reports one that exits.
pub const JOINT_START_WAIT: Duration = Duration::from_secs(10);
/// A duty that has moved without a death stays where it is for at least this long.
pub const DUTY_HOLD: Duration = Duration::from_secs(2);
/// How long clients are not notified that a host has no primary. An election usually takes a tenth of this, so they
/// would change hosts needlessly.
pub const FAILOVER_GRACE: Duration = Duration::from_millis(40);
/// After all processes of a host were down, its first primary waits this long for other hosts to connect. A handshake
/// within a continent takes less, and a host that is alone should not keep its users waiting.
pub const RECOVERY_CONNECT_WAIT: Duration = Duration::from_millis(250);
/// How long that first primary waits for the connected hosts to report their version vectors.
pub const RECOVERY_WAIT: Duration = Duration::from_millis(1_000);
/// The pause before a maintenance step is retried after it has met a damaged row.
pub const TIDY_PAUSE: Duration = Duration::from_secs(60);
/// A process that holds the store's write lock for longer than this is killed, even if it runs or waits for the disk.
pub const LOCK_HOLDER_TIMEOUT: Duration = Duration::from_secs(5);
/// The first pause before a dead process is started again. It doubles with each further death.
pub const RESTART_BACKOFF: Duration = Duration::from_millis(100);
/// The longest pause before a restart.
pub const RESTART_BACKOFF_MAX: Duration = Duration::from_secs(5);
/// After a process has lived for this long, its pauses begin at [`RESTART_BACKOFF`] again.
pub const RESTART_BACKOFF_RESET: Duration = Duration::from_secs(10);

// Requests and replication.

/// How long a write waits for other hosts to acknowledge it. The response then reports how many did.
pub const ACK_WAIT: Duration = Duration::from_millis(500);
/// How long a request waits for the host to catch up with its session token. Then it is rejected with `Behind`.
pub const TOKEN_WAIT: Duration = Duration::from_millis(300);
/// How long a receiver delays reporting to one relay the entries that it got from other senders.
pub const HELD_DELAY: Duration = Duration::from_millis(25);
/// A host forwards another host's entries to a receiver that has lacked them for this long, or longer if it is far away.
pub const FORWARD_AFTER: Duration = Duration::from_millis(200);
/// A snapshot that its receiver does not take is offered again after this.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(1);
/// A receiver that gets no further part for this long accepts the next offer of a snapshot, from any host. On a slow
/// link, one part may take a second.
pub const SNAPSHOT_SILENCE: Duration = Duration::from_secs(2);
/// The sender gives up on a receiver that acknowledges no part of a snapshot for this long.
pub const SNAPSHOT_ACK_SILENCE: Duration = Duration::from_secs(5);
/// If a receiver is silent for this long while entries are in flight, the sender requests its version vector.
pub const REPLICATION_TIMEOUT: Duration = Duration::from_secs(1);
/// If a receiver responds but acknowledges none of the entries in flight for this long, the stream is reopened with a
/// warning. The wait doubles each time, because the receiver may lack entries of a host that it cannot reach.
pub const REPLICATION_STALL: Duration = Duration::from_secs(10);
/// The upper bound for the doubling of [`REPLICATION_STALL`].
pub const REPLICATION_STALL_MAX: Duration = Duration::from_secs(640);

// Connections.

/// Longest time for one attempt to connect.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Longest time to open a stream, or to write to a peer. Then the connection is closed.
pub const STREAM_TIMEOUT: Duration = Duration::from_secs(2);
/// A stream ends if its client takes longer to read one frame, because a revoked key is noticed only at the next frame.
pub const FEED_FRAME_TIMEOUT: Duration = Duration::from_secs(60);
/// A connection between processes ends after this silence. Heartbeats keep it open.
pub const PEER_IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a relay sends something to each primary of another host. No heartbeats keep those connections open.
pub const LINK_USE: Duration = Duration::from_millis(1_500);
/// A client's connection ends after this silence. The client sends keep-alives three times as often.
pub const CLIENT_IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// A client asks the next director if the last one has not answered within this time (as in RFC 8305).
pub const DIRECTOR_STAGGER: Duration = Duration::from_millis(30);
/// A client with an open request tries another server after this silence, or later if the server is far away.
pub const SERVER_TIMEOUT: Duration = Duration::from_millis(300);
/// The upper bound for [`SERVER_TIMEOUT`], however far away the server is. Users would notice a longer pause.
pub const SERVER_TIMEOUT_MAX: Duration = Duration::from_secs(1);

// Retention.

/// The lowest age limit for posts. With a lower one, a partition could outlast posts that nobody across it has seen.
pub const POSTS_AGE_MIN: Duration = Duration::from_secs(3_600);
/// Longest time between two searches for posts that are too old. With a short age limit they are more frequent.
pub const TRIM_INTERVAL_MAX: Duration = Duration::from_secs(600);
/// Time between two searches for surplus posts where their number is limited. A search costs nothing while there are
/// none.
pub const TRIM_INTERVAL_COUNT: Duration = Duration::from_secs(1);
/// Pause between two removals in a row, in which others can commit.
pub const TRIM_PAUSE: Duration = Duration::from_millis(100);
/// Old posts are removed only while no host's clock differs by more than this, because they cannot be restored.
pub const TRIM_SKEW_MAX: Duration = Duration::from_secs(60);
/// Posts are removed by age only after the machine's clock has run without being set for this long, or for the age
/// limit. Comparing clocks is not enough, because all machines may have the same wrong time.
pub const TRIM_CLOCK_STEADY: Duration = DAY;
/// The longest time for which a device code is valid.
pub const DEVICE_CODE_MAX: Duration = Duration::from_secs(3_600);
/// How long request ids are remembered, by the time of their entries. An older request is rejected.
pub const REQUEST_MEMORY: Duration = DAY.saturating_mul(7);
/// A post's request id is forgotten this much later than that, so that differing clocks cannot let a request in twice.
pub const REQUEST_MEMORY_MARGIN: Duration = DAY;

// Reports and alarms.

/// A host that lacks more entries than this raises an alarm in `status`. Under load a second's worth is normal.
pub const LAG_ALARM: u64 = 20_000;
/// A cluster with fewer entries counts as new, so none of its hosts is treated as having lost its data.
pub const FEW_ENTRIES: u64 = 1_000;
/// A host that has lacked entries of other hosts for this long raises an alarm, however few they are.
pub const MISSING_PATIENCE: Duration = Duration::from_secs(5);
/// Clocks that differ by more than this raise an alarm.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_millis(500);
/// A clock that differs from most hosts by more than this is not trusted, because its timestamps would push all later
/// ones ahead. The margin is wide, because a reading of another host's clock may be several seconds old.
pub const CLOCK_ERROR_MAX: Duration = Duration::from_secs(60);
/// While fewer than two other clocks are known, a clock that is further ahead of the newest entry is not trusted.
/// Trusting a wrong clock would push the timestamps of all hosts ahead until real time catches up. If the clock is
/// right, because the whole cluster was off for longer, posts get the old time until another host is reachable.
pub const CLOCK_LEAP_MAX: Duration = DAY.saturating_mul(14);
/// The shortest window over which the loss of heartbeats between hosts is measured. It holds about sixty of them.
pub const HEARING_WINDOW: Duration = Duration::from_millis(2_500);
/// A host that is silent for longer is reported. If it were down, all other hosts would have noticed by then, so a
/// silence that only some report means a broken network link.
pub const SILENCE_TOLD: Duration = Duration::from_secs(10);
/// The percentage of lost heartbeats that raises an alarm if it is exceeded in two windows.
pub const LOSS_PERCENT: u8 = 5;
/// If most commits take longer than this, the disk raises an alarm. A hard disk needs some 15 ms for a sync.
pub const COMMIT_SLOW: Duration = Duration::from_millis(100);
/// A commit that has run for this long is reported while it is still running.
pub const COMMIT_HANGS: Duration = Duration::from_secs(3);
/// A host whose commit has run for this long redirects its clients. Only failing or overloaded disks take that long.
pub const COMMIT_PATIENCE: Duration = Duration::from_secs(2);
/// How long the duration of a commit counts towards the measured speed of the disk.
pub const COMMIT_MEMORY: Duration = Duration::from_secs(60);
/// The free space below which a disk of this size raises an alarm, while there is still time to react.
pub fn disk_low_bytes(size: u64) -> u64 {
    (size / 10).min(2 << 30)
}
/// Media files leave this much of a disk free, so that they never keep a host from taking posts.
pub const FILES_DISK_RESERVE: u64 = 4 * DISK_RESERVE;
/// Bytes of a record that holds a post or a version vector.
pub const LARGE_RECORD_BYTES_MAX: usize = POST_BYTES_MAX;
/// Bytes of one part of a remote post or profile, which is such a record.
pub const REMOTE_PART_BYTES: usize = LARGE_RECORD_BYTES_MAX - 16;
/// Bytes of one part of a received activity that waits for a host. The rest of its record identifies it.
pub const DEFERRED_PART_BYTES: usize = LARGE_RECORD_BYTES_MAX - 64;
/// The scheduled posts of an account. More are rejected.
pub const SCHEDULED_POSTS_MAX: usize = 300;
/// The subscriptions of an account that get its pushes. Older ones get none.
pub const PUSH_SUBSCRIPTIONS_MAX: usize = 20;
/// Bytes of a setting of the site, such as its rules, and of an announcement. More is rejected.
pub const SITE_TEXT_BYTES_MAX: usize = 4_000;
/// The announcements of a site. More are rejected.
pub const ANNOUNCEMENTS_MAX: usize = 20;
/// The different reactions to one announcement. More are rejected.
pub const ANNOUNCEMENT_REACTIONS_MAX: usize = 8;
/// The reports that one account can file. More are rejected.
pub const REPORTS_MAX: usize = 1_000;
/// The posts of one report. More are rejected.
pub const REPORT_POSTS_MAX: usize = 20;
/// Characters of a report's comment. More is rejected.
pub const REPORT_COMMENT_CHARS_MAX: usize = 1_000;
/// Code points of the detail in an entry of the audit log. The rest is cut off.
pub const AUDIT_DETAIL_CHARS_MAX: usize = 500;
/// How long after its last write an upload can be attached.
pub const UPLOAD_LIFETIME: Duration = DAY;
/// Writes of one upload's record. Each is a reference that every pass over the files must check.
pub const UPLOAD_WRITES_MAX: usize = 32;
/// How much longer its files are kept. A clock that is set back by less cannot revive an upload whose files are gone.
pub const UPLOAD_LIFETIME_MARGIN: Duration = Duration::from_secs(3_600);
/// A stored file is kept at least this long, which is ample time to copy it and to write its upload record.
pub const FILE_GRACE: Duration = Duration::from_secs(3_600);
/// Files in one proposal to delete them. More take several rounds.
pub const FILES_PROPOSED_MAX: usize = 1_024;
/// Pushes, and fetches, of files that a gateway runs at once. More wait.
pub const FILE_TRANSFERS_MAX: usize = 8;
/// Unacknowledged bytes of a file connection. It bounds the queue that heartbeats and posts find on a shared network link,
/// and allows 5 MB/s at a round trip of 50 ms.
pub const FILE_WINDOW_BYTES: u64 = 256 << 10;
/// A file transfer fails if it makes no progress for this long, although the other process responds.
pub const FILE_STALL_MAX: Duration = Duration::from_secs(30);
/// How long a bucket may take to respond. It is shorter, so that a host can report an outage to the host that asked it.
pub const BUCKET_WAIT: Duration = Duration::from_secs(15);
/// The further time that another host has to sync a file, or to move it to or from its bucket, at 250 kB/s.
pub const fn bucket_transfer_time(bytes: u64) -> Duration {
    Duration::from_micros(bytes.saturating_mul(4))
}
/// A disk counts as full if its free space is below both this and a hundredth of its size.
pub const DISK_FULL_BYTES: u64 = 1 << 20;
/// How long a disk counts as full after a write has failed for lack of space, even if smaller writes succeed.
pub const DISK_FULL_MEMORY: Duration = Duration::from_secs(5);
/// How often the free disk space is checked.
pub const DISK_LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// How long two hosts count as diverged after their digests differed, unless the digests match earlier. Digests can be
/// compared only while both hosts hold the same entries.
pub const STATE_DIFFERENCE_MEMORY: Duration = Duration::from_secs(600);
/// How often a host sends its report, which has the state that is not urgent enough for heartbeats.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a host's report is valid. After that, its processes may have been replaced.
pub const REPORT_MEMORY: Duration = Duration::from_secs(5);
/// A read transaction that lasts longer than this is logged, because it keeps freed pages from being used again.
pub const READ_TRANSACTION_MAX: Duration = Duration::from_secs(1);

const _: () = assert!(WIDE_BODY_BYTES_MAX + CLUSTER_ORIGINS_MAX * ORIGIN_BYTES_MAX + 256 < REQUEST_FRAME_BYTES_MAX);
const _: () = assert!(SNAPSHOT_BYTES_MAX + EDIT_HISTORY_BYTES_MAX + 2 * LARGE_ENTRY_BYTES_MAX < FRAME_BYTES_MAX);
const _: () = assert!(BATCH_BYTES_MAX + LARGE_ENTRY_BYTES_MAX + 4_096 < FRAME_BYTES_MAX);
const _: () = assert!(SNAPSHOT_BYTES_MAX + ENTRY_BYTES_MAX + 4_096 < FRAME_BYTES_MAX);
const _: () = assert!(BACKUP_CHUNK_BYTES * 2 + ENTRY_BYTES_MAX < BACKUP_FRAME_BYTES_MAX);
const _: () = assert!(LOG_BLOCK_ENTRIES * LOG_BLOCKS_KEPT > 2 * LAG_ALARM);
const _: () = assert!(LOG_DIGESTS_MAX as u64 == LOG_DIGESTS_ORIGINS_MAX as u64 * LOG_BLOCKS_KEPT);
const _: () = assert!(SNAPSHOT_PARTS_IN_FLIGHT_MAX < PEER_FRAMES_WAITING_MAX);
const _: () = assert!(RECORD_BYTES_MAX + 1_024 + TOKEN_ORIGINS_MAX * ORIGIN_BYTES_MAX < ENTRY_BYTES_MAX);
const _: () = assert!(
    POST_CHARS_MAX * 4 + POST_RECIPIENTS_MAX * 17 + 512 + TOKEN_ORIGINS_MAX * ORIGIN_BYTES_MAX < ENTRY_BYTES_MAX
);
const _: () =
    assert!(POST_CHARS_MAX * 4 <= TEXT_BYTES_MAX && TEXT_BYTES_MAX + POST_RECIPIENTS_MAX * 17 < POST_BYTES_MAX);
const _: () = assert!(ENROLMENT_ORIGINS_MAX + HOSTS_MAX <= CLOSED_ORIGINS);
const _: () = assert!(CLOSED_ORIGINS + HOSTS_MAX <= CLUSTER_ORIGINS_MAX);
const _: () = assert!(2 * CLUSTER_ORIGINS_MAX * ORIGIN_BYTES_MAX + 1_024 < LONG_BODY_BYTES_MAX);
const _: () = assert!(ANSWER_BYTES_MAX + LARGE_ENTRY_BYTES_MAX < FRAME_BYTES_MAX);
const _: () = assert!(FEED_BYTES_MAX + FEED_LATE_POSTS_MAX * (TEXT_BYTES_MAX + 1_024) < FRAME_BYTES_MAX);
// Two heartbeats in a row may be lost.
const _: () = assert!(RELAY_HEARTBEAT.as_millis() * 2 < HOST_TIMEOUT_MIN.as_millis());
const _: () = assert!(HEARTBEAT.as_millis() * 2 <= QUIET_HEARTBEAT.as_millis());
const _: () = assert!(QUIET_HEARTBEAT.as_millis() < SIBLING_TIMEOUT.as_millis());
const _: () = assert!(SIBLING_TIMEOUT.as_millis() < DUTY_HOLD.as_millis());
const _: () = assert!(SIBLING_TIMEOUT.as_millis() * 2 < SILENCE_MAX.as_millis());
const _: () = assert!(SERVER_TIMEOUT.as_millis() < SERVER_TIMEOUT_MAX.as_millis());
const _: () = assert!(REPORT_INTERVAL.as_millis() * 3 < REPORT_MEMORY.as_millis());
const _: () = assert!(HEARTBEAT.as_millis() * 2 <= HEARING_WINDOW.as_millis());
const _: () = assert!(HEARTBEAT.as_millis() * 2 <= ACK_WAIT.as_millis());
const _: () = assert!(HEARING_WINDOW.as_millis() * 2 + REPORT_INTERVAL.as_millis() * 4 < SILENCE_TOLD.as_millis());
const _: () = assert!(DISK_LOOK_INTERVAL.as_millis() * 2 < DISK_FULL_MEMORY.as_millis());
const _: () = assert!(REPLICATION_TIMEOUT.as_millis() * 10 <= REPLICATION_STALL.as_millis());
// The first search for surplus posts waits until recovery is over, and must not wake the process before.
const _: () = assert!(RECOVERY_WAIT.as_millis() <= TRIM_INTERVAL_COUNT.as_millis());
const _: () = assert!(RECOVERY_CONNECT_WAIT.as_millis() < RECOVERY_WAIT.as_millis());
const _: () = assert!(HELD_DELAY.as_millis() * 4 < FORWARD_AFTER.as_millis());
const _: () = assert!(TOKEN_WAIT.as_millis() < ACK_WAIT.as_millis());
