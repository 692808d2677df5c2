//! The maxima and intervals that others depend on or that people notice. Each says its unit, why it has this value, and what happens at it.
//!
//! At a limit the caller gets a typed refusal ([`crate::error::ErrorCode`]), a connection is closed, or, where only
//! this process can exceed it, an assertion fails. The compiler checks how limits depend on each other, at the end.

mod acts;
mod archives;
mod backups;
mod commands;
mod compaction;
mod damage;
mod dates;
mod evidence;
mod federation;
mod profiles;
mod reads;
mod repair;
mod versions;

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
pub use profiles::*;
pub use reads::*;
pub use repair::*;
pub use versions::*;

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

/// Hashtags and mentions of a post by which it is found. Each is a row.
pub const POST_TOPICS_MAX: usize = 32;
/// Recipients of a private or direct post. Each is up to two index rows. More is rejected.
pub const POST_RECIPIENTS_MAX: usize = 32;
/// Pictures in one post. A video or audio file must be alone. More is rejected.
pub const POST_ATTACHMENTS_MAX: usize = 4;
/// Characters of an attachment's alt text. More is rejected.
pub const DESCRIPTION_CHARS_MAX: usize = 1_000;
/// Bytes of a post's text, warning, recipients and attachments together: what an entry has left for them. More is rejected.
pub const POST_BYTES_MAX: usize = ENTRY_BYTES_MAX - 512 - TOKEN_ORIGINS_MAX * ORIGIN_BYTES_MAX;
/// Bytes of the value of a typed record. More is rejected.
pub const RECORD_BYTES_MAX: usize = 4 << 10;
/// Characters of a hashtag. What is longer is text: a key of the store has room for 511 bytes.
pub const HASHTAG_CHARS_MAX: usize = 100;
/// Edits of one post. All are kept as long as the post.
pub const POST_EDITS_MAX: usize = 20;
/// The accounts that one user follows, mutes or blocks, and the followed hashtags. A timeline read may load them all. One
/// more is rejected.
pub const SUBJECTS_MAX: usize = 5_000;
/// Posts of one thread: as many as one answer has.
pub const THREAD_POSTS_MAX: usize = ANSWER_POSTS_MAX as usize;
/// Answers of one person in a thread. Two who talk for long may fill it.
pub const THREAD_AUTHOR_POSTS_MAX: usize = THREAD_POSTS_MAX / 2;
/// Answers to one post that a thread looks at: half of them the newest, half the oldest.
pub const THREAD_REPLIES_MAX: usize = 2_000;
/// Answers beyond their authors' shares that a thread passes over: at most so many, and then two for each post.
pub const THREAD_PASSED_MAX: usize = 4 * ANSWER_EFFECTS_MAX;
/// The highest count of likes, posts or followers that a server before wire version 10 reports. Later ones count exactly.
pub const COUNT_MAX: u32 = 10_000;
/// Words of a search: each is looked for in each post.
pub const SEARCH_WORDS_MAX: usize = 32;
/// Posts and boosts that one answer looks at: a reader may have hidden most of them.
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
/// Profiles in one answer.
pub const ANSWER_PEOPLE_MAX: usize = 100;
/// Notifications in one answer.
pub const ANSWER_NOTIFICATIONS_MAX: u32 = 100;
/// Hosts of a topology. A heartbeat carries news of one host at a time, so with more it would spread too slowly. The
/// topology file is refused.
pub const HOSTS_MAX: usize = 16;
/// Processes of a host. Each watches all others, so the cost grows with the square. The topology file is refused.
pub const HOST_PROCESSES_MAX: usize = 16;

// Posts, timelines and lists.

/// Characters of the name that is shown beside somebody's own, and of what one says about oneself. More is refused.
pub const DISPLAY_NAME_CHARS_MAX: usize = 50;
/// See [`DISPLAY_NAME_CHARS_MAX`].
pub const ABOUT_CHARS_MAX: usize = 1_000;
/// Characters of a post with its warning, as `gaggle_client::text::length()` counts them. More is refused.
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
/// Posts of one `timeline` call. The client library collects them from several answers.
pub const TIMELINE_POSTS_MAX: u32 = 100_000;
/// Posts in one answer. The client asks again for more.
pub const ANSWER_POSTS_MAX: u32 = 500;
/// Bytes of posts in one answer, so that the frame stays far below its limit. The client asks again for
/// more.
pub const ANSWER_BYTES_MAX: usize = 1 << 20;
/// A boost is left out of a timeline in which the post itself, or an earlier boost of it, stands less than this before.
pub const BOOST_APART: Duration = DAY;
/// Names in one answer to LIST. The client asks again for more.
pub const ANSWER_NAMES_MAX: u32 = 10_000;
/// Log entries that one read for live feeds covers. The next read goes on from there.
pub const FEED_ENTRIES_MAX: usize = 1_024;
/// Such a read stops once it has looked at so many rows: all others wait for it.
pub const FEED_LOOKS_MAX: usize = 50_000;
/// Such a read stops after this many bytes. A stalled stream holds two frames of this size.
pub const FEED_BYTES_MAX: usize = 64 << 10;
/// Lines in one answer to an export. The client asks again for more.
pub const EXPORT_LINES_MAX: usize = 1_000;
/// Rows that one answer to an export looks at, whether they are new or not.
pub const EXPORT_ROWS_MAX: usize = 50_000;
/// Posts that a live feed shows at once when a join arrives after the posts it covers, as happens after a partition.
/// Older ones appear only in the timeline, also those beyond [`FEED_BYTES_MAX`] of text.
pub const FEED_LATE_POSTS_MAX: usize = 500;
/// Once one read for live feeds has so many items for all of them together, in some 800 bytes each, the next read goes on. The last entry
/// may add its posts for each feed, and as many boosts again; if it takes back more, the others stay on the screens.
pub const FEEDS_ITEMS_MAX: usize = 200_000;
/// Posts and boosts of a suspended person that every live feed takes back: as many as a list of the page holds. With thousands of feeds
/// they are fewer, by [`FEEDS_ITEMS_MAX`].
pub const FEED_SUSPENDED_POSTS_MAX: usize = 400;
/// But so many for each feed: what is on most screens.
pub const FEED_SUSPENDED_POSTS_MIN: usize = 40;

// Frames and messages.

/// Bytes of one frame on a stream, without its length prefix. For a longer one the connection is closed.
pub const FRAME_BYTES_MAX: usize = 4 << 20;
/// Bytes of one frame from a client: room for a post, a session token and a cursor. For a longer one the connection is
/// closed.
pub const CLIENT_FRAME_BYTES_MAX: usize = 96 << 10;
/// Bytes of a request without its token. With a token, it fits into the 32 KiB that earlier releases accept. The client
/// library rejects more, because the server would close a connection that many users may share.
pub const CLIENT_BODY_BYTES_MAX: usize = (32 << 10) - TOKEN_ORIGINS_MAX * ORIGIN_BYTES_MAX - 256;
/// The same in a cluster with more than [`TOKEN_ORIGINS_MAX`] origins, whose cursors are longer. An export's has two vectors.
pub const LONG_BODY_BYTES_MAX: usize = CLIENT_FRAME_BYTES_MAX - CLUSTER_ORIGINS_MAX * ORIGIN_BYTES_MAX - 256;
/// Origins that a session token or cursor may have in any cluster, and that one entry may depend on. A waiting request
/// keeps its token in memory, so a longer one is rejected unless the cluster has nearly as many.
pub const TOKEN_ORIGINS_MAX: usize = 16 * HOSTS_MAX;
/// A longer vector is not decoded, because sorting it would take too long. Released clients have the same limit.
pub const DECODED_ORIGINS_MAX: usize = 4 * TOKEN_ORIGINS_MAX;
/// An alarm is raised when only so many more machines can be added.
pub const ORIGINS_ALARM: usize = TOKEN_ORIGINS_MAX / 8;
/// Bytes of one encoded origin and its sequence number: a host's name, an incarnation and the number.
const ORIGIN_BYTES_MAX: usize = 17 + 5 + 10;
/// Bytes of one heartbeat: what the smallest QUIC datagram can carry on any path. Optional parts are left out to fit.
pub const HEARTBEAT_BYTES_MAX: usize = 1_000;
/// Bytes of one encoded entry: a post of 1,000 four-byte characters, its ids, and the vector of what came before. A longer one is no valid
/// entry.
pub const ENTRY_BYTES_MAX: usize = 14 << 10;

/// Bytes by which the disk of each host grows with an entry, besides what its author wrote: keys, indexes and the log.
pub const ENTRY_COST: u64 = 512;
/// A host with less room than this on its disk takes no posts from people: what is left is for deleting, for trimming and, down
/// to half of it, for what other hosts have taken. It takes posts again once there is twice as much.
pub const DISK_RESERVE: u64 = 64 << 20;

// Queues.

/// Client connections of one process. One more is refused during its handshake.
pub const CLIENTS_MAX: usize = 8_192;
/// Of these, connections from one address, so that no stranger takes all places. One more is refused.
pub const ADDRESS_CLIENTS_MAX: usize = CLIENTS_MAX / 8;
/// Passwords and codes that clients of one address may show in [`CODES_PERIOD`]: most are guesses if there are more.
pub const CODES_MAX: u64 = 300;
/// Until all of them may be shown again.
pub const CODES_PERIOD: Duration = Duration::from_secs(300);
/// Days for which an invite may hold.
pub const INVITE_DAYS_MAX: u64 = 365;
/// Accounts that may register with one invite.
pub const INVITE_USES_MAX: u32 = 1_000;
/// Sign-ups that await approval.
pub const SIGN_UPS_MAX: usize = 500;
/// Characters in the reason for a sign-up.
pub const REASON_CHARS_MAX: usize = 420;
/// Two-factor codes that one host accepts for one account in an hour.
pub const SECOND_FACTORS_PER_HOUR: u64 = 20;
/// Handshakes at a time. Above this, clients must prove their address first (QUIC Retry).
pub const HANDSHAKES_MAX: usize = 64;
/// Bidirectional streams of a connection. A hundred cost 38 kB of memory for each connection, 4,096 cost 370 kB. The
/// other side waits before it opens one more.
pub const STREAMS_MAX: u32 = 100;
/// Unanswered requests on one client connection. One more is refused with `Busy`.
pub const CLIENT_REQUESTS_MAX: usize = 1_024;
/// Writes of one person that wait for the store, but for imports; and requests that wait for a session token. One more is refused with
/// `Busy`. Here and below, all devices of a person count together, and so do all keys without a name from one address. Each key that a
/// door names counts alone.
pub const PERSON_REQUESTS_MAX: usize = CLIENT_REQUESTS_MAX;
/// Reads of one person that wait for an answer. One more is refused with `Busy`.
pub const PERSON_READS_MAX: usize = 256;
/// The same of searches and others that may take long.
pub const PERSON_LONG_READS_MAX: usize = 8;
/// So many reads of one person wait among the short ones of others. Further ones wait with the long ones.
pub const PERSON_SHORT_READS_MAX: usize = 16;
/// Live feeds on one client connection. One more is refused with `Busy`.
pub const CLIENT_FEEDS_MAX: usize = 16;
/// Live feeds of a front door, which is one connection for all its people; and its WebSockets. Strangers get none once half are taken.
pub const DOOR_FEEDS_MAX: usize = 4_096;
/// Live feeds of one person, on whatever connections. One more is refused with `Busy`.
pub const PERSON_FEEDS_MAX: usize = 64;
/// Live feeds of a primary. One more is refused with `Busy`.
pub const FEEDS_MAX: usize = 8_192;
/// Once there are so many, only who has a name gets another one, because anybody can have many keys.
pub const NAMELESS_FEEDS_MAX: usize = FEEDS_MAX / 2;
/// Responses queued for one client. If one more is due, the client reads too slowly, and its connection is closed.
pub const CLIENT_FRAMES_WAITING_MAX: usize = 4_096;
/// Bytes of answers that wait for all clients of a process but operators. If there are more, the person or address that has most loses
/// a connection.
pub const ANSWERS_WAITING_BYTES_MAX: usize = 64 << 20;
/// Bytes on their way to a person who has not acknowledged them: 2.5 MB/s at a tenth of a second there and back.
pub const PERSON_BYTES_SENT_MAX: u64 = 256 << 10;
/// Frames queued for one peer. If one more is due, the connection is closed and opened anew.
pub const PEER_FRAMES_WAITING_MAX: usize = 1_024;

/// The connections to the floating address that a gateway reports, so that the next holder can reset them. The whole list
/// is sent at each change. Further connections wait for their clients' timeouts.
pub const FLOATING_CLIENTS_MAX: usize = 2_000;
/// Inputs queued for the driver. The sender of one more waits.
pub const INPUTS_WAITING_MAX: usize = 4_096;
/// Of these, requests from one client connection, so that a busy client delays others by no more than this. Its next
/// request waits.
pub const CLIENT_INPUTS_WAITING_MAX: usize = 32;
/// Writes that wait for the store or for acknowledgements, in one process. One more is refused with `Busy`.
pub const WRITES_WAITING_MAX: usize = 65_536;
/// Rows that one commit looks at for refused requests of one person. Then it refuses with `Busy` those of them that need more than `QUICK_ADMISSION_ROWS`.
pub const REFUSED_ROWS_MAX: usize = 50_000;
/// Enough for a post, a like or a login.
pub const QUICK_ADMISSION_ROWS: usize = 100;
/// Reads that wait for the thread that does them. One more is refused with `Busy`.
pub const READS_WAITING_MAX: usize = 65_536;
/// Requests that wait until the host has caught up with their session token. One more is refused with `Busy`.
pub const TOKEN_WAITS_MAX: usize = 16_384;
/// Bytes of each UDP socket buffer. The kernel may grant less, which costs only throughput.
pub const SOCKET_BUFFER_BYTES: usize = 4 << 20;

// Replication.

/// Bytes of entries in one batch message: enough to share a sync, and still quick to apply.
pub const BATCH_BYTES_MAX: usize = 512 << 10;
/// The same, and those of a part of a snapshot, while the line is thin or not yet known.
pub const BATCH_BYTES_MIN: usize = 16 << 10;
/// Bytes of new entries that a primary hands to its relay. It reads more than that in the log.
pub const MADE_BYTES_MAX: usize = 64 << 10;
/// Batch messages that one host has not acknowledged yet. The sender waits. Those that forward other hosts' entries may
/// be as many again.
pub const BATCHES_IN_FLIGHT_MAX: usize = 8;
/// Parts of a batch message. A part has consecutive entries of one origin, and is one write at the receiver.
pub const BATCH_PARTS_MAX: usize = 256;
/// Parts from one sender that wait at the receiver for entries that they depend on. For one more the stream is opened
/// anew.
pub const BATCH_PARTS_WAITING_MAX: usize = 2 * BATCHES_IN_FLIGHT_MAX * BATCH_PARTS_MAX;
/// Bytes of rows in one part of a snapshot. The driver reads them itself, which takes half a millisecond.
pub const SNAPSHOT_BYTES_MAX: usize = 128 << 10;
/// Parts of a snapshot (2 MiB) that are sent and not yet on the receiver's disk. The receiver merges all that have
/// arrived in one commit, so this bounds how long it holds the write lock: 0.2 s, at 17 us a row. Fewer would need more
/// syncs.
pub const SNAPSHOT_PARTS_IN_FLIGHT_MAX: usize = 16;
/// Bytes of the key at which a snapshot resumes. Our longest keys, a user and a request id, are shorter, so a peer that
/// sends a longer one is refused.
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

// The store. What one transaction does is bounded, because everybody else waits for its lock.

/// Bytes of a store, unless `[store] max_size` says otherwise. When it is full, writes are refused with `DiskFull`.
pub const STORE_BYTES_MAX: usize = 1 << 38;
/// Bytes of the journal, in which commits wait for their way into the tables. All that is in it is read again when a process
/// takes over, and a commit that finds it full takes longer.
pub const JOURNAL_BYTES: usize = 128 << 10;
/// A table with more rows is packed. Up to here its size does not matter, and plain rows are faster.
pub const PLAIN_ROWS: u64 = 2_048;
/// A starting host shrinks its store's file only if that frees so many bytes.
pub const SHRINK_BYTES_MIN: u64 = 64 << 20;
/// Bytes of a primary's last commits that are kept for its cache. If more is written between two timelines, the cache begins anew.
pub const HISTORY_BYTES_MAX: usize = 1 << 20;
/// Bytes of rendered posts in one cache, some 20,000. Between queries, a thread also keeps to its share of all caches.
pub const CACHE_BYTES_MAX: usize = 32 << 20;
/// Writes in one commit. The rest wait for the next one.
pub const COMMIT_WRITES_MAX: usize = 4_096;
/// Bytes of other hosts' entries in one commit, unless a single message has more: a host that catches up goes on answering in between.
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

/// Between the relays of different hosts, so that a dead host is noticed within 200 ms.
pub const RELAY_HEARTBEAT: Duration = Duration::from_millis(40);
/// Between the processes of one host, and from the director to other masters. The kernel reports the deaths of siblings, and every
/// process directs clients, so these may be rare. A host that serves nobody sends none more often, also as a relay.
pub const HEARTBEAT: Duration = Duration::from_millis(250);
/// The same from a host that serves nobody, except between relays: most of what an idle cluster does is to send heartbeats.
pub const QUIET_HEARTBEAT: Duration = Duration::from_millis(500);
/// How often the state of the other processes of the host is read from `/proc`, to notice a SIGSTOP.
pub const PROC_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The same on a host that serves nobody.
pub const QUIET_PROC_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A process of the host that is neither dead nor stopped is not suspected before its heartbeat is this late.
pub const SIBLING_TIMEOUT: Duration = Duration::from_secs(1);
/// Another host is not suspected before its heartbeat is this late: gaps of 150 ms are normal under full load.
pub const HOST_TIMEOUT_MIN: Duration = Duration::from_millis(110);
/// Whose heartbeat is this late is always suspected.
pub const SILENCE_MAX: Duration = Duration::from_secs(4);
/// How long a late heartbeat allows others to be later. Then half of that counts.
pub const SILENCE_MEMORY: Duration = Duration::from_secs(60);

// Elections and restarts.

/// How long a candidate waits for a better one to answer, and then for that one to take over.
pub const ELECTION_WAIT: Duration = Duration::from_millis(300);
/// A duty that has moved without a death stays where it is for at least this long.
pub const DUTY_HOLD: Duration = Duration::from_secs(2);
/// How long clients are not told that a host has no primary. An election usually needs a tenth of this, and they would
/// change hosts for nothing.
pub const FAILOVER_GRACE: Duration = Duration::from_millis(40);
/// After all processes of a host were down, its first primary waits this long for other hosts to connect: a handshake within a continent takes
/// less, and a host that is alone should not keep its people waiting.
pub const RECOVERY_CONNECT_WAIT: Duration = Duration::from_millis(250);
/// It waits this long for those that have connected to say what they hold.
pub const RECOVERY_WAIT: Duration = Duration::from_millis(1_000);
/// Before a step that tidies the store up is tried again, if a damaged row was in its way.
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

/// How long a write waits for other hosts to acknowledge it. Then the answer says how many did.
pub const ACK_WAIT: Duration = Duration::from_millis(500);
/// How long a request waits for the host to catch up with its session token. Then it is refused with `Behind`.
pub const TOKEN_WAIT: Duration = Duration::from_millis(300);
/// A relay hears this much later of entries that others have sent to the host that it sends to.
pub const HELD_DELAY: Duration = Duration::from_millis(25);
/// A host forwards another host's entries to a receiver that has lacked them for this long, or longer if it is far away.
pub const FORWARD_AFTER: Duration = Duration::from_millis(200);
/// A snapshot that its receiver does not take is offered again after this.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(1);
/// A receiver that gets no further part for this long takes the next snapshot that it is offered, from whatever host. Over a thin link, a
/// part may take a second.
pub const SNAPSHOT_SILENCE: Duration = Duration::from_secs(2);
/// A receiver that acknowledges no part of a snapshot for this long is gone.
pub const SNAPSHOT_ACK_SILENCE: Duration = Duration::from_secs(5);
/// A receiver that has said nothing for this long while entries are on their way is asked what it holds.
pub const REPLICATION_TIMEOUT: Duration = Duration::from_secs(1);
/// If a receiver answers but acknowledges none of the entries in flight for this long, the stream is opened anew, with
/// a warning. The wait doubles each time, because the receiver may lack entries of a host that it cannot reach.
pub const REPLICATION_STALL: Duration = Duration::from_secs(10);
/// The longest such wait.
pub const REPLICATION_STALL_MAX: Duration = Duration::from_secs(640);

// Connections.

/// Longest time for one attempt to connect.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Longest time to open a stream, or to write to a peer. Then the connection is closed.
pub const STREAM_TIMEOUT: Duration = Duration::from_secs(2);
/// A live feed ends if its client takes longer for one frame. Only the next one would show that its key was revoked.
pub const FEED_FRAME_TIMEOUT: Duration = Duration::from_secs(60);
/// A connection between processes ends after this silence. Heartbeats keep it open.
pub const PEER_IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// A relay has no heartbeats for the primaries of other hosts, but says something to each so often.
pub const LINK_USE: Duration = Duration::from_millis(1_500);
/// A client's connection ends after this silence. The client sends keep-alives three times as often.
pub const CLIENT_IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// A client asks the next director if the last one has not answered within this time (as in RFC 8305).
pub const DIRECTOR_STAGGER: Duration = Duration::from_millis(30);
/// A client with an open request tries another server after this silence, or later if the server is far away.
pub const SERVER_TIMEOUT: Duration = Duration::from_millis(300);
/// The longest such silence, however far away the server is: people would notice more.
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
/// Posts are removed by age only after the machine's clock has run for so long, or for that age, and nobody set it: all machines of a
/// cluster may have the same wrong time.
pub const TRIM_CLOCK_STEADY: Duration = DAY;
/// How long a code for a further device holds at most.
pub const DEVICE_CODE_MAX: Duration = Duration::from_secs(3_600);
/// How long request ids are remembered, by the time of their entries. An older request is refused.
pub const REQUEST_MEMORY: Duration = DAY.saturating_mul(7);
/// A post's request id is forgotten this much later than that, so that differing clocks cannot let a request in twice.
pub const REQUEST_MEMORY_MARGIN: Duration = DAY;

// Reports and alarms.

/// A host that lacks more entries than this raises an alarm in `status`. Under load a second's worth is normal.
pub const LAG_ALARM: u64 = 20_000;
/// A new cluster has fewer entries than this, and no host of it counts as empty.
pub const FEW_ENTRIES: u64 = 1_000;
/// A host that has not got what others hold for this long raises an alarm, however little it is.
pub const MISSING_PATIENCE: Duration = Duration::from_secs(5);
/// Clocks that differ by more than this raise an alarm.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_millis(500);
/// A clock that most hosts contradict by more than this is not believed: its posts would date all later ones. What a host hears
/// of another one's clock may be some seconds old.
pub const CLOCK_ERROR_MAX: Duration = Duration::from_secs(60);
/// While no two other clocks are known, one that is further ahead of the newest entry is not believed. If it is wrong, all hosts date their
/// posts so until the real time has caught up. If it is right, because the whole cluster was off for longer, posts get the old time until
/// another host is heard.
pub const CLOCK_LEAP_MAX: Duration = DAY.saturating_mul(14);
/// Heartbeats between hosts are counted for this long at least: that is about sixty of them.
pub const HEARING_WINDOW: Duration = Duration::from_millis(2_500);
/// A host that is silent for longer is reported as such. By then all others have noticed if it is down: else the link is cut.
pub const SILENCE_TOLD: Duration = Duration::from_secs(10);
/// If more heartbeats of a hundred are lost than this in two windows, that raises an alarm.
pub const LOSS_PERCENT: u8 = 5;
/// If most commits take longer than this, the disk raises an alarm. A hard disk needs some 15 ms for a sync.
pub const COMMIT_SLOW: Duration = Duration::from_millis(100);
/// A commit that has not ended after this is told of before it does.
pub const COMMIT_HANGS: Duration = Duration::from_secs(3);
/// A host whose commit has not ended after this sends its clients to others. Only dying disks take so long, and very busy ones.
pub const COMMIT_PATIENCE: Duration = Duration::from_secs(2);
/// How long a commit says something of the disk.
pub const COMMIT_MEMORY: Duration = Duration::from_secs(60);
/// A disk of this size with less free space raises an alarm: there is time to react.
pub fn disk_low_bytes(size: u64) -> u64 {
    (size / 10).min(2 << 30)
}
/// Media files leave this much of a disk free, so that they never keep a host from taking posts.
pub const FILES_DISK_RESERVE: u64 = 4 * DISK_RESERVE;
/// The custom emoji of a site, which one response lists. More are rejected.
pub const EMOJI_MAX: usize = 1_000;
/// A record that holds a post or a version vector.
pub const LARGE_RECORD_BYTES_MAX: usize = POST_BYTES_MAX;
/// Bytes of one part of a remote post or profile, which is such a record.
pub const REMOTE_PART_BYTES: usize = LARGE_RECORD_BYTES_MAX - 16;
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
/// A disk with less free space than this, and than a hundredth of its size, is full.
pub const DISK_FULL_BYTES: u64 = 1 << 20;
/// After a write that found no room, a disk counts as full for this long: the next small one may find some.
pub const DISK_FULL_MEMORY: Duration = Duration::from_secs(5);
/// How often the free space is looked at.
pub const DISK_LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Two hosts whose state differed count as different for so long, unless they are seen to be alike. That can be seen only while they
/// hold the same entries.
pub const STATE_DIFFERENCE_MEMORY: Duration = Duration::from_secs(600);
/// How often a host reports what is not urgent, and so not in its heartbeats.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How long such a report counts. After that the host's processes may be others.
pub const REPORT_MEMORY: Duration = Duration::from_secs(5);
/// A read transaction that lasts longer than this is logged, because it keeps freed pages from being used again.
pub const READ_TRANSACTION_MAX: Duration = Duration::from_secs(1);

const _: () = assert!(BATCH_BYTES_MAX + ENTRY_BYTES_MAX + 4_096 < FRAME_BYTES_MAX);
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
const _: () = assert!(ANSWER_BYTES_MAX + ENTRY_BYTES_MAX < FRAME_BYTES_MAX);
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
