//! Background jobs, and the records from which they come. Types with a key or a token have no `Debug`.

use minicbor::{Decode, Encode};

use super::activity_id::{self, Purpose};
use super::cluster::alert::{Channel, StaffTopic};
use super::media::files::MediaId;
use super::posts::post::{NewPost, PostId};
use super::tagged;
use super::users::access::Mail;
use super::users::standing::Severance;
use gaggle_base::id::{ProcessId, PublicKey, RequestId, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};

/// The first half of every [`job_key`].
const JOB_KEY_MARK: [u8; 16] = *b"gaggle job key\0\0";
/// The purpose in the request id of a scheduled post.
const SCHEDULED: &str = "scheduled";

/// What a job does. Equal tasks are one job.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Task {
    /// Records for its author or a voter that the poll of a post has ended at this time. The timestamp is that of the cause, because
    /// an edit may restore an end whose job was given up.
    #[n(50)]
    EndPoll(#[n(0)] PostId, #[n(1)] UserId, #[n(2)] Wall, #[n(3)] Hlc),
    /// Fetches the preview of the link that a post got from the entry with this timestamp.
    #[n(51)]
    Preview(#[n(0)] PostId, #[n(1)] String, #[n(2)] Hlc),
    /// Publishes an account's scheduled post, by the key of its record.
    #[n(40)]
    Publish(#[n(0)] UserId, #[n(1)] UserId),
    /// Sends an account's subscription, by the key of its record, the notification with this timestamp.
    #[n(41)]
    Push(#[n(0)] UserId, #[n(1)] UserId, #[n(2)] Hlc),
    /// Sends an e-mail whose link starts with this base URL.
    #[n(70)]
    Mail(#[n(0)] String, #[n(1)] Mail),
    /// Finishes the deletion of an account.
    #[n(95)]
    DeleteAccount(#[n(0)] UserId),
    /// Suspends an account whose short id belongs to an earlier one.
    #[n(140)]
    SuspendTwin(#[n(0)] UserId),
    /// Sends an incident, by the key of its record and the timestamp of a write.
    #[n(220)]
    Alert(#[n(0)] UserId, #[n(1)] Hlc, #[n(2)] Channel),
    /// Like `Push`, for an entry that concerns the account's role.
    #[n(221)]
    PushStaff(#[n(0)] UserId, #[n(1)] UserId, #[n(2)] Hlc, #[n(3)] StaffTopic),
    /// Applies or undoes the bulk action with this id.
    #[n(144)]
    Bulk(#[n(0)] UserId),
    /// Ends an account's follows with the domain that it blocked at this timestamp.
    #[n(145)]
    BlockDomain(#[n(0)] UserId, #[n(1)] String, #[n(2)] Hlc),
    /// E-mails an account or an applicant about the entry with this timestamp.
    #[n(160)]
    Letter(#[n(0)] UserId, #[n(1)] Hlc, #[n(2)] Letter),
    /// Notifies the users whose follows a block of a server cuts.
    #[n(172)]
    AnnounceSeverance(#[n(0)] Severance),
    /// Deletes an account's old posts. It has the timestamp of its cause, and the one to start at.
    #[n(161)]
    AutoDelete(#[n(0)] UserId, #[n(1)] Hlc, #[n(2)] Hlc),
    /// Ends the follows of a remote account that staff had suspended at this timestamp.
    #[n(184)]
    EndFollows(#[n(0)] UserId, #[n(1)] Hlc),
    /// Fetches a remote post until it is gone, has an edit of this date, or a deadline has passed.
    #[n(187)]
    Refetch(#[n(0)] PostId, #[n(1)] Option<Wall>, #[n(2)] Wall),
    /// Finds the animations among the videos of a remote post, as of its edit with this timestamp.
    #[n(188)]
    FindLoops(#[n(0)] PostId, #[n(1)] Hlc),
    /// Fetches a remote account at a time when its server's cache has expired. Since cluster version 18.
    #[n(189)]
    RefetchAccount(#[n(0)] UserId, #[n(1)] Wall),
}

/// What an e-mail to a user says. It holds no address, because a job's record can outlast its account.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Letter {
    /// A subject and a body, for the account's confirmed address.
    #[n(0)]
    Text(#[n(0)] String, #[n(1)] String),
    /// The decision on a sign-up.
    #[n(1)]
    Decision,
    /// A notice to the address that was replaced or removed.
    #[n(2)]
    AddressChanged,
}

impl Task {
    /// The task that e-mails an account's confirmed address, even while it is suspended. The texts are cut to fit a record.
    pub fn letter(user: UserId, cause: Hlc, subject: &str, body: &str) -> Self {
        let cut = |text: &str, bytes: usize| text[..text.floor_char_boundary(bytes)].to_owned();
        Self::Letter(user, cause, Letter::Text(cut(subject, 200), cut(body, 3_000)))
    }

    /// The identity of the job, and the key of its record.
    pub fn key(&self) -> UserId {
        UserId::of(&PublicKey(blake3::derive_key("gaggle jobs", &tagged::encode(self))))
    }

    /// The id of the job's write. It is the same wherever the job runs, so the writes merge into one effect.
    pub fn request_id(&self) -> RequestId {
        // An edit may move the end, and the account is still notified once.
        if let Self::EndPoll(post, user, ..) = self {
            return request_id("job", Self::EndPoll(post.clone(), *user, Wall(0), Hlc::ZERO).key());
        }
        // With such an id, the preview of a remote post expires after that post.
        if matches!(self, Self::Preview(post, ..) | Self::FindLoops(post, _) if activity_id::parse(&post.request).is_some())
        {
            return Purpose::Activity.id(self.key());
        }
        if let Self::Publish(_, key) = self { request_id(SCHEDULED, *key) } else { request_id("job", self.key()) }
    }

    /// The id of the write that stores the job, which is therefore stored once.
    pub fn enqueue_id(&self) -> RequestId {
        request_id("enqueue", self.key())
    }

    /// Whether the job is dropped if no gateway finds its cause within a day.
    pub fn is_perishable(&self) -> bool {
        match self {
            Self::Bulk(_) | Self::BlockDomain(..) | Self::EndFollows(..) => false,
            Self::Publish(..) | Self::EndPoll(..) | Self::Mail(..) | Self::DeleteAccount(_) | Self::SuspendTwin(_) => {
                false
            }
            // After an upgrade, the scan passes decisions and changes of long ago.
            Self::Letter(_, _, letter) => !matches!(letter, Letter::Text(..)),
            Self::AnnounceSeverance(_) => false,
            Self::AutoDelete(..) | Self::Refetch(..) | Self::RefetchAccount(..) | Self::FindLoops(..) => true,
            Self::Push(..) | Self::Preview(..) | Self::Alert(..) | Self::PushStaff(..) => true,
        }
    }

    /// Whether users see its effect at once, although a write that this host lacks may have cancelled or postponed it.
    pub fn is_irreversible(&self) -> bool {
        matches!(self, Self::Publish(..) | Self::EndPoll(..) | Self::EndFollows(..))
    }

    /// Whether a record of its feature stands for the job. The task then records its end itself.
    pub fn has_own_record(&self) -> bool {
        matches!(self, Self::Bulk(_) | Self::Publish(..))
    }
}

#[expect(clippy::expect_used, reason = "a short word and hexadecimal digits are a valid id")]
fn request_id(purpose: &str, key: UserId) -> RequestId {
    format!("{purpose}-{key}").parse().expect("a derived id is valid")
}

/// The key of the scheduled post that a request id publishes.
pub fn scheduled_key(id: &RequestId) -> Option<UserId> {
    id.as_str().strip_prefix(SCHEDULED)?.strip_prefix('-')?.parse().ok()
}

/// The key with which a gateway writes for an account in a job. Nobody can prove it, and no logout revokes it.
pub fn job_key(user: UserId) -> PublicKey {
    let mut key = [0; 32];
    key[..16].copy_from_slice(&JOB_KEY_MARK);
    key[16..].copy_from_slice(&user.0);
    PublicKey(key)
}

/// The inverse of [`job_key`].
pub fn job_account(key: &PublicKey) -> Option<UserId> {
    key.0.strip_prefix(&JOB_KEY_MARK[..])?.try_into().ok().map(UserId)
}

/// A task and the state of its attempts.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Job {
    #[n(0)]
    pub task: Task,
    /// It does not run before this time.
    #[n(1)]
    pub due: Wall,
    /// The attempts that have begun.
    #[n(2)]
    pub attempts: u32,
    /// The gateway that made the last attempt.
    #[n(3)]
    pub by: Option<ProcessId>,
}

impl Job {
    pub fn new(task: Task, due: Wall) -> Self {
        Self { task, due, attempts: 0, by: None }
    }
}

/// How far a gateway has handled the jobs that log entries cause. Each has its own record, and their union counts.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Checkpoint {
    #[n(0)]
    pub by: ProcessId,
    #[n(1)]
    pub upto: VersionVector,
}

/// The work that a gateway finds.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct JobPage {
    /// The stored jobs that are due, the oldest first.
    #[n(0)]
    pub due: Vec<Job>,
    /// When the next stored job is due.
    #[n(1)]
    pub next_due: Option<Wall>,
    /// The union of all checkpoints.
    #[n(2)]
    pub checkpoint: VersionVector,
    /// The gateway that wrote the latest checkpoint.
    #[n(3)]
    pub leader: Option<ProcessId>,
    /// The jobs of the entries that were scanned.
    #[n(4)]
    pub caused: Vec<Job>,
    /// Where the scan ended.
    #[n(5)]
    pub reached: VersionVector,
    /// Whether it ended at a limit.
    #[n(6)]
    pub has_more: bool,
}

/// A post that is published later.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ScheduledPost {
    #[n(0)]
    pub at: Wall,
    /// The request, without its attachments.
    #[n(1)]
    pub post: NewPost,
    /// The keys of its attachments in `ScheduledMedia`, in order.
    #[n(2)]
    pub media: Vec<MediaId>,
    /// The timestamp of the record's first write, if this is a later one. It is the id in the API.
    #[n(3)]
    pub created: Option<Hlc>,
    /// Why it was rejected when it was due. It then waits for a new time.
    #[n(4)]
    pub failure: Option<String>,
}

impl ScheduledPost {
    pub const FAILURE_BYTES_MAX: usize = 200;
}

/// The cluster's VAPID key (RFC 8292).
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct PushKey {
    /// The private key, as PKCS #8.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub key: Vec<u8>,
}

/// The Web Push subscription of one access token. Its record key is the token's device id.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct PushSubscription {
    #[n(0)]
    pub endpoint: String,
    /// The subscriber's P-256 key, uncompressed.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub public_key: Vec<u8>,
    /// The subscriber's authentication secret.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub auth: Vec<u8>,
    /// Whether it takes `aes128gcm` instead of `aesgcm`.
    #[n(3)]
    pub is_standard: bool,
    /// The types of notification that it wants, as the API names them.
    #[n(4)]
    pub alerts: Vec<String>,
    #[n(5)]
    pub policy: PushPolicy,
    /// The access token, encrypted with a key that derives from the [`PushKey`].
    #[cbor(n(6), with = "minicbor::bytes")]
    pub sealed_token: Vec<u8>,
    /// The base URL under which the subscriber knows the site.
    #[n(7)]
    pub base: String,
}

/// Whose actions a subscription is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, serde::Serialize, serde::Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum PushPolicy {
    #[default]
    #[n(0)]
    All,
    /// The accounts that the subscriber follows.
    #[n(1)]
    Followed,
    /// The subscriber's followers.
    #[n(2)]
    Follower,
    #[n(3)]
    #[serde(rename = "none")]
    Nobody,
}
