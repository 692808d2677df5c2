//! Limits on what is stored about other servers. Those on their documents are in `gaggle_federation::limits`.

use std::time::Duration;

/// Parts of a remote post or profile: enough for the longest HTML that the sanitiser returns, and its attachments.
pub const REMOTE_PARTS_MAX: usize = 32;
/// Bytes of the plain text and content warning of a remote post, which the CLI shows. The HTML is kept whole.
pub const REMOTE_TEXT_BYTES_MAX: usize = 2_200;
/// Bytes of the options of a remote poll. A larger poll is shown as text.
pub const REMOTE_POLL_BYTES_MAX: usize = 2_100;
/// Bytes of both together, which leave space for the mentions in an entry. A large poll shortens the plain text.
pub const REMOTE_TEXT_AND_POLL_BYTES_MAX: usize = 3_400;
/// Bytes of `name@domain`. An account with a longer handle is rejected.
pub const HANDLE_BYTES_MAX: usize = 200;
/// Activities in one response to a read of the outbox.
pub const OUTBOX_PAGE_MAX: usize = 128;
/// Servers that the record of a delayed activity names. One that more servers lack is sent to all again after a takeover.
pub const DELAYED_SERVERS_MAX: usize = 400;
/// How long an activity is retried.
pub const DELIVERY_AGE_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);
/// Accounts that one federation query visits. The caller continues after the last one.
pub const FEDERATION_ACCOUNTS_SCANNED: usize = 1_000;
/// Remote posts and activities that one step of their expiry visits. All other writes wait meanwhile.
pub const REMOTE_POSTS_SCANNED: usize = 256;
/// An activity whose id arrives again within this time is a retry. That covers Mastodon's first five.
pub const ACTIVITY_RETRY_WINDOW: Duration = Duration::from_secs(600);
/// How often one account may reuse an id for a new activity within the retention. A further one is rejected.
pub const ACTIVITY_REPEATS_MAX: usize = 32;
/// How many activities with different ids may turn on a like, boost, follow or block that stays on, within the retention.
/// Finding out since when it is on reads them all, so a further one does not write it again.
pub const TOGGLE_REPEATS_MAX: usize = 64;
/// The newest writes of a remote account's like, boost, follow, block or vote that decide its value.
pub const REMOTE_WRITES_SETTLED: usize = 64;

/// Rules for domains. Every gateway holds them all in memory.
pub const DOMAIN_RULES_MAX: usize = 20_000;
/// Relays that a site subscribes to. They mostly repeat each other.
pub const RELAYS_MAX: usize = 16;
/// Other servers get the counts of a poll at most once in this time.
pub const POLL_UPDATE_PERIOD: Duration = Duration::from_secs(30);
/// Local accounts that are notified of an edit because they boosted the post. Each costs an entry in the edit's transaction.
pub const EDIT_NOTIFICATIONS_MAX: usize = 500;
/// Waiting replies that join a post in its transaction. Further ones join when they are opened.
pub const LATE_REPLIES_MAX: usize = 500;
/// A remote post that its server does not find is fetched again after this time, and whenever the time has doubled.
pub const MISSING_POST_PAUSE: Duration = Duration::from_secs(60);
/// The number of those fetches. The last is after almost six days.
pub const MISSING_POST_FETCHES: u32 = 14;
/// Remote accounts whose signed fetch of one post is remembered, so that they get its changes. Each costs a record.
pub const POST_FETCHERS_MAX: usize = 500;
/// The ids that are undone when a toggle ends. It has several after a repeated follow, or after a partition.
pub const UNDONE_IDS_MAX: usize = 8;
/// Bytes of the received activities that wait for a host: of one account, of one server, and of all. Each activity counts
/// at least a kilobyte. One gateway has them all in memory while it replays them.
pub const DEFERRED_ACCOUNT_BYTES_MAX: usize = 1 << 20;
/// See [`DEFERRED_ACCOUNT_BYTES_MAX`].
pub const DEFERRED_SERVER_BYTES_MAX: usize = 4 << 20;
/// See [`DEFERRED_ACCOUNT_BYTES_MAX`].
pub const DEFERRED_BYTES_MAX: usize = 32 << 20;
/// How long such an activity waits.
pub const DEFERRED_WAIT: Duration = Duration::from_secs(35 * 86_400);
/// How long another server may serve a document after it has changed: Mastodon's three minutes, and the time of a request.
pub const REMOTE_CACHE_AGE: Duration = Duration::from_secs(190);
/// Bytes of an activity that the site forwards.
pub const FORWARDED_BYTES_MAX: usize = 64 << 10;
/// The replies and edits of one remote account that a gateway forwards in an hour.
pub const ACCOUNT_FORWARDS_MAX: u64 = 60;
/// The same for one server. Its deletes have a budget of their own, of this size.
pub const SERVER_FORWARDS_MAX: u64 = 600;
