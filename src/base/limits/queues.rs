//! Limits on connections, queues and logins, so that no client can exhaust a process (P9).

use std::time::Duration;

/// Client connections of one process. One more is rejected during its handshake.
pub const CLIENTS_MAX: usize = 8_192;
/// Client connections from one address, so that one client cannot take them all. One more is rejected.
pub const ADDRESS_CLIENTS_MAX: usize = CLIENTS_MAX / 8;
/// Passwords and codes that one address may present in [`CODES_PERIOD`]. Beyond that, most would be guesses.
pub const CODES_MAX: u64 = 300;
/// The time in which an address regains all of its [`CODES_MAX`] attempts.
pub const CODES_PERIOD: Duration = Duration::from_secs(300);
/// Days for which an invite may be valid.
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
/// Unanswered requests on one client connection. One more is rejected with `Busy`.
pub const CLIENT_REQUESTS_MAX: usize = 1_024;
/// Writes of one user that wait for the store, except imports, and requests that wait for a session token. One more is
/// rejected with `Busy`.
///
/// For all limits per user, the devices of an account count together, and so do the unregistered keys from one address.
/// Each key for which a gateway acts counts separately.
pub const ACCOUNT_REQUESTS_MAX: usize = CLIENT_REQUESTS_MAX;
/// Reads of one user that wait for a response. One more is rejected with `Busy`.
pub const ACCOUNT_READS_MAX: usize = 256;
/// Searches and other long reads of one user that wait for a response. One more is rejected with `Busy`.
pub const ACCOUNT_LONG_READS_MAX: usize = 8;
/// Reads of one user in the queue for short reads. Further ones wait in the queue for long reads.
pub const ACCOUNT_SHORT_READS_MAX: usize = 16;
/// Subscriptions to streams on one client connection. One more is rejected with `Busy`.
pub const CLIENT_FEEDS_MAX: usize = 16;
/// Streams of a gateway, whose users all share one connection, and also its WebSockets. Anonymous clients get none once
/// half are in use.
pub const GATEWAY_FEEDS_MAX: usize = 4_096;
/// Streams of one user, across all connections. One more is rejected with `Busy`.
pub const ACCOUNT_FEEDS_MAX: usize = 64;
/// Streams of a primary. One more is rejected with `Busy`.
pub const FEEDS_MAX: usize = 8_192;
/// Once a primary has this many streams, only registered accounts get more, because keys cost nothing to generate.
pub const NAMELESS_FEEDS_MAX: usize = FEEDS_MAX / 2;
/// Responses queued for one client. If one more is due, the client reads too slowly, and its connection is closed.
pub const CLIENT_FRAMES_WAITING_MAX: usize = 4_096;
/// Bytes of responses queued for all clients of a process, except operators. Beyond that, the user or address with the
/// most loses a connection.
pub const ANSWERS_WAITING_BYTES_MAX: usize = 64 << 20;
/// Unacknowledged bytes in flight to a user. This allows 2.5 MB/s at a round trip of 100 ms.
pub const ACCOUNT_BYTES_SENT_MAX: u64 = 256 << 10;
/// Frames queued for one peer. If one more is due, the connection is closed and reopened.
pub const PEER_FRAMES_WAITING_MAX: usize = 1_024;

/// The connections to the floating address that a gateway reports, so that the next holder can reset them. The whole list
/// is sent at each change. Further connections wait for their clients' timeouts.
pub const FLOATING_CLIENTS_MAX: usize = 2_000;
/// Inputs queued for the driver. The sender of one more waits.
pub const INPUTS_WAITING_MAX: usize = 4_096;
/// Requests from one client connection in the driver's queue, which bounds how much a busy client delays others. Its
/// next request waits.
pub const CLIENT_INPUTS_WAITING_MAX: usize = 32;
/// Writes that wait for the store or for acknowledgements, in one process. One more is rejected with `Busy`.
pub const WRITES_WAITING_MAX: usize = 65_536;
/// Rows that one commit reads for the rejected requests of one user. After that, it rejects with `Busy` each request of
/// that user that needs more than [`QUICK_ADMISSION_ROWS`].
pub const REFUSED_ROWS_MAX: usize = 50_000;
/// Rows that suffice to admit a post, a like or a login.
pub const QUICK_ADMISSION_ROWS: usize = 100;
/// Reads that wait for the thread that does them. One more is rejected with `Busy`.
pub const READS_WAITING_MAX: usize = 65_536;
/// Requests that wait until the host has caught up with their session token. One more is rejected with `Busy`.
pub const TOKEN_WAITS_MAX: usize = 16_384;
/// Bytes of each UDP socket buffer. The kernel may grant less, which costs only throughput.
pub const SOCKET_BUFFER_BYTES: usize = 4 << 20;
