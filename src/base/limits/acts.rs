//! The limits of what users do through apps.

use std::time::Duration;

/// How far the timestamp of an app's write may lie after the time at which its gateway sent it. A slow commit does not count
/// against this, only later entries that reach the log first. Beyond it, the gateway sends the write again if the app still
/// waits. A larger value would let an abandoned request overtake a later one that its host has not received yet.
pub const ACT_DISPLACEMENT_MAX: Duration = Duration::from_millis(500);
/// A write that reaches its commit so long after its latest timestamp is sent again, because a clock has probably jumped.
pub const ACT_BACKDATING_MAX: Duration = Duration::from_secs(10);
/// For a post's id, a gateway's second attempt outranks a first attempt whose timestamp is up to this much later. The ids of
/// stored posts depend on this value.
pub const POST_RESEND_LEAD: Duration = Duration::from_secs(4);
/// A request that lay unread in its socket for so long is late: its user may have acted elsewhere since.
pub const ACT_UNREAD_MAX: Duration = Duration::from_millis(250);
/// The longest wait of a late request for unreachable hosts, if its app still waits too. It then runs without them.
pub const LATE_ACT_WAIT: Duration = Duration::from_secs(3);
/// The same wait if its app has gone. An isolated host needs about five seconds to find its peers again.
pub const ABANDONED_ACT_WAIT: Duration = Duration::from_secs(8);
/// The longest wait of a request for its user's earlier requests on the same thing. It then runs beside them.
pub const ACT_QUEUE_WAIT: Duration = Duration::from_secs(30);
/// How long an `Idempotency-Key` counts that is no UUID, as in Mastodon. Bots derive such keys from the request, so a later
/// request can have the same one.
pub const PLAIN_KEY_LIFETIME: Duration = Duration::from_secs(3_600);
/// The longest wait of a read for the checkpoint of its inbox, which is still stored afterwards. It covers the move from a
/// hanging disk to another host. A page that is shown earlier may let its app miss a late item.
pub const INBOX_CHECKPOINT_WAIT: Duration = Duration::from_secs(4);
/// The checkpoints that one gateway has in progress. More would take the slots of reads while a disk stalls.
pub const INBOX_CHECKPOINTS_MAX: usize = 64;
/// The consecutive writes of one toggle with the same value. Readers walk back to the first. A further one is acknowledged
/// without being stored.
pub const ACT_REPEATS_MAX: usize = 32;
/// The late notifications that one transaction moves to the top of an inbox. The rest follow in further ones.
pub const LATE_NOTICES_MAX: usize = 128;
