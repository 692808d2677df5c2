//! The collections of records. A new collection is one row at the end of the table: its position is what is stored.
//!
//! A row declares the key, the value type, who writes and who reads, and the cluster version that introduced it. Admission,
//! merging, snapshots, reads, exports and the deletion of accounts follow from the row.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use super::access;
use super::account::ProfileExtras;
use super::acme;
use super::admin;
use super::alert::Incident;
use super::evidence::Evidence;
use super::federation::{DomainRule, FederationSite, Outgoing, ServerStatus};
use super::files::MediaId;
use super::host;
use super::job;
use super::personal;
use super::poll::Vote;
use super::post::{AUDIENCES_SINCE, Visibility};
use super::preview::LinkPreview;
use super::quote::QuotePolicy;
use super::remote;
use super::tagged::{self, positional};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_base::topology::shared::Setting;

/// The value of a record in `PostingDefaults`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct PostingDefaults {
    /// The visibility of posts that name none.
    #[n(0)]
    pub visibility: Option<Visibility>,
}

/// A position in a list, as the value of a record.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Marker {
    /// The timestamp of the last item that the marker covers.
    #[n(0)]
    pub upto: Hlc,
}

/// What the keys of a collection are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyType {
    /// There is one record per owner.
    Own,
    /// Other accounts.
    Account,
    /// Posts that the owner may read.
    Post,
    /// The owner's posts.
    OwnPost,
    /// Opaque 16-byte ids.
    Id,
    /// Hashtags.
    Tag,
}

/// What the values of a collection are, besides the tombstone.
#[derive(Debug, Clone, Copy)]
pub enum ValueType {
    /// The record is on or off.
    Toggle,
    /// A text of at most so many characters.
    Text(usize),
    /// A struct with tagged fields, of at most `RECORD_BYTES_MAX`. The function checks its bytes.
    Typed(fn(&[u8]) -> bool),
    /// An attachment. The record keeps its files until it is overwritten.
    Media,
}

/// The value type `T`.
const fn typed<T: Encode<()> + for<'a> Decode<'a, ()>>() -> ValueType {
    ValueType::Typed(|bytes| bytes.len() <= limits::RECORD_BYTES_MAX && tagged::decode_exact::<T>(bytes).is_ok())
}

/// The value type `T`, with a higher limit.
const fn large<T: Encode<()> + for<'a> Decode<'a, ()>>() -> ValueType {
    ValueType::Typed(|bytes| bytes.len() <= limits::LARGE_RECORD_BYTES_MAX && tagged::decode_exact::<T>(bytes).is_ok())
}

/// A value type that only the replication engine knows, and checks.
const OPAQUE: ValueType = ValueType::Typed(|_| true);

/// Who may write the records of a collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writers {
    /// Each account writes its own, and has at most so many at a time.
    Owner(usize),
    /// Operators, who all own the same records.
    Operators,
}

/// Who may read the records of a collection, and whether they leave the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// Everybody may read them. They are in exports and mirrors.
    Public,
    /// Only the owner may read them. They are in exports.
    Private,
    /// Only the owner may read them, and they are not exported: they mean nothing in another cluster, or let somebody in.
    Local,
    /// Only a gateway may read them, on behalf of the owner. They are not exported.
    Secret,
    /// Only the cluster's processes and operators may read them, and never on behalf of a user. They are not exported.
    Cluster,
}

/// The declaration of a collection.
#[derive(Debug, Clone, Copy)]
pub struct Schema {
    pub key: KeyType,
    pub value: ValueType,
    pub writers: Writers,
    pub access: Access,
    /// The verb and its past participle, for error messages: "you cannot ... yourself", "you have already ...".
    pub verb: (&'static str, &'static str),
    /// The cluster version since which every process understands the collection. Writes are rejected before that.
    pub since: u16,
}

macro_rules! collections {
    ($($(#[$meta:meta])* $name:ident: $key:ident, $value:expr, $writers:expr, $access:ident, $verb:expr, $since:expr;)*) => {
        /// A kind of record, such as follows, likes or display names.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[repr(u8)]
        #[non_exhaustive]
        pub enum Collection { $($(#[$meta])* $name,)* }

        impl Collection {
            /// Every collection, in the order of its stored number.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The declaration of this collection.
            #[doc(hidden)]
            pub fn schema(self) -> Schema {
                use ValueType::{Media, Text, Toggle};
                use Writers::{Operators, Owner};
                match self {
                    $(Self::$name => Schema {
                        key: KeyType::$key,
                        value: $value,
                        writers: $writers,
                        access: Access::$access,
                        verb: $verb,
                        since: $since,
                    },)*
                }
            }
        }
    };
}

/// For collections that every timeline read loads whole.
const FEW: usize = limits::SUBJECTS_MAX;
/// For collections that only the owner's daily quota limits.
const ANY: usize = usize::MAX;

// Key; value; writers; readers; verb for messages; cluster version.
collections! {
    /// A follow, or a follow request while the other account is locked and has not approved it.
    #[serde(rename = "join")]
    Follow: Account, Toggle, Owner(FEW), Public, ("follow", "followed"), 1;
    /// A like.
    Like: Post, Toggle, Owner(ANY), Public, ("like", "liked"), 1;
    /// A boost, which shows a post to the owner's followers.
    Boost: Post, Toggle, Owner(ANY), Public, ("boost", "boosted"), 1;
    /// A bookmark.
    Bookmark: Post, Toggle, Owner(ANY), Private, ("bookmark", "bookmarked"), 1;
    /// A post that is pinned to the owner's profile.
    Pin: OwnPost, Toggle, Owner(ANY), Public, ("pin", "pinned"), 1;
    /// Hides an account's posts and notifications from the owner.
    Mute: Account, Toggle, Owner(FEW), Private, ("mute", "muted"), 1;
    /// Mutes an account, and stops it from following the owner and from reading the owner's posts.
    Block: Account, Toggle, Owner(FEW), Private, ("block", "blocked"), 1;
    /// The display name.
    DisplayName: Own, Text(limits::DISPLAY_NAME_CHARS_MAX), Owner(ANY), Public, ("name", "named"), 1;
    /// The bio.
    About: Own, Text(limits::ABOUT_CHARS_MAX), Owner(ANY), Public, ("describe", "described"), 1;
    /// The timestamp up to which notifications are read, in decimal.
    NotificationsRead: Own, Text(20), Owner(ANY), Local, ("read", "read"), 1;
    /// A key that acts for the owner, by its hash.
    Device: Id, Toggle, Owner(ANY), Local, ("add", "added"), 1;
    /// The expiry of the login code with this hash, in decimal.
    DeviceCode: Id, Text(20), Owner(ANY), Local, ("offer", "offered"), 1;
    /// The label of a device.
    DeviceName: Id, Text(100), Owner(ANY), Local, ("name", "named"), 1;
    /// The hash of the stretched password.
    Password: Own, Text(32), Owner(ANY), Secret, ("set", "set"), 1;
    /// The registration of an OAuth app, as JSON. The app is an owner without a name.
    App: Own, Text(1_000), Owner(ANY), Local, ("register", "registered"), 1;
    /// The preferences that apps have stored, as JSON.
    Preferences: Own, Text(1_000), Owner(ANY), Private, ("set preferences for", "set preferences for"), 1;
    /// The timestamp up to which the home timeline is read, in decimal.
    HomeRead: Own, Text(20), Owner(ANY), Local, ("read", "read"), 1;
    /// The timestamp up to which notifications are cleared, in decimal.
    NotificationsCleared: Own, Text(20), Owner(ANY), Local, ("clear", "cleared"), 1;
    /// A followed hashtag.
    FollowTag: Tag, Toggle, Owner(FEW), Private, ("follow", "followed"), 1;
    /// The expiry of the invite with this hash, in decimal.
    Invite: Id, Text(20), Operators, Local, ("invite", "invited"), 1;
    /// A suspension. An account may also suspend itself, which deletes it permanently.
    Suspend: Account, Toggle, Operators, Public, ("suspend", "suspended"), 1;
    /// A post that operators have hidden from everybody.
    Remove: Post, Toggle, Operators, Public, ("remove", "removed"), 1;
    /// While it is on, new followers need the owner's approval. Turning it off approves all pending requests.
    Locked: Own, Toggle, Owner(ANY), Public, ("lock", "locked"), AUDIENCES_SINCE;
    /// Approves the other account's current follow request.
    FollowApproval: Account, Toggle, Owner(ANY), Private, ("approve", "approved"), AUDIENCES_SINCE;
    /// The defaults for the owner's new posts.
    PostingDefaults: Own, typed::<PostingDefaults>(), Owner(ANY), Private, ("set defaults for", "set defaults for"), AUDIENCES_SINCE;
    /// How far the owner has read a conversation.
    ConversationRead: Id, typed::<Marker>(), Owner(ANY), Local, ("read", "read"), AUDIENCES_SINCE;
    /// Up to which message the owner has removed a conversation from the list.
    ConversationRemoved: Id, typed::<Marker>(), Owner(ANY), Local, ("remove", "removed"), AUDIENCES_SINCE;
    /// The cluster's account at an ACME server.
    AcmeAccount: Id, typed::<acme::Account>(), Operators, Cluster, ("store", "stored"), limits::VERSION_5;
    /// The gateways' certificate and its private key.
    AcmeCertificate: Id, typed::<acme::Certificate>(), Operators, Cluster, ("store", "stored"), limits::VERSION_5;
    /// An intermediate certificate, by its hash.
    AcmeIssuer: Id, typed::<acme::Issuer>(), Operators, Cluster, ("store", "stored"), limits::VERSION_5;
    /// The last attempt to obtain a certificate.
    AcmeAttempt: Id, typed::<acme::Attempt>(), Operators, Cluster, ("store", "stored"), limits::VERSION_5;
    /// The enrolment of a machine as a host.
    HostMember: Id, typed::<host::Member>(), Operators, Cluster, ("enrol", "enrolled"), limits::VERSION_5;
    /// The permission to enrol one machine, by the id of its token.
    HostGrant: Id, typed::<host::Grant>(), Operators, Cluster, ("issue", "issued"), limits::VERSION_5;
    /// The removal of a member, or revocation of a token.
    HostRemoval: Id, typed::<host::Removal>(), Operators, Cluster, ("remove", "removed"), limits::VERSION_5;
    /// A piece of the configuration for new machines.
    HostConfiguration: Id, typed::<host::ConfigurationPart>(), Operators, Cluster, ("store", "stored"), limits::VERSION_5;
    /// An upload that is not attached yet, by its id. It expires a day after its last write, and a tombstone ends it for good.
    Upload: Id, Media, Owner(ANY), Local, ("upload", "uploaded"), limits::VERSION_6;
    /// The profile picture.
    Avatar: Own, Media, Owner(ANY), Public, ("set a picture for", "set a picture for"), limits::VERSION_6;
    /// The banner of the profile.
    Header: Own, Media, Owner(ANY), Public, ("set a header for", "set a header for"), limits::VERSION_6;
    /// Whether an app's own token is valid or revoked. The token is an owner without a name.
    AppToken: Own, Text(10), Owner(ANY), Local, ("issue", "issued"), limits::VERSION_6;
    /// `public` or `unlisted`, if the owner's boost of a post has another visibility than the post.
    BoostVisibility: Post, Text(10), Owner(ANY), Local, ("boost", "boosted"), limits::VERSION_6;
    /// The icon of the site.
    SiteIcon: Own, Media, Operators, Public, ("set an icon for", "set an icon for"), limits::VERSION_6;
    /// A custom emoji, by its shortcode.
    Emoji: Tag, Media, Operators, Public, ("add", "added"), limits::VERSION_6;
    /// A background job that waits for its time or for another attempt, by the hash of its task.
    Job: Id, typed::<job::Job>(), Operators, Cluster, ("store", "stored"), limits::VERSION_7;
    /// How far a gateway has handled the jobs that log entries cause.
    JobCheckpoint: Id, large::<job::Checkpoint>(), Operators, Cluster, ("store", "stored"), limits::VERSION_7;
    /// A post that is published later.
    ScheduledPost: Id, large::<job::ScheduledPost>(), Owner(ANY), Private, ("schedule", "scheduled"), limits::VERSION_7;
    /// An attachment of a scheduled post, by the id of its upload.
    ScheduledMedia: Id, Media, Owner(ANY), Private, ("schedule", "scheduled"), limits::VERSION_7;
    /// The key with which the cluster signs push messages.
    PushKey: Id, typed::<job::PushKey>(), Operators, Cluster, ("store", "stored"), limits::VERSION_7;
    /// The push subscription of an access token, by its device id.
    PushSubscription: Id, typed::<job::PushSubscription>(), Owner(FEW), Secret, ("subscribe", "subscribed"), limits::VERSION_7;
    /// A list of followed accounts. The collections from here to `NotificationPolicy` stay adjacent: one lookup tests them all.
    List: Id, typed::<personal::ListSettings>(), Owner(FEW), Private, ("create", "created"), limits::VERSION_7;
    /// A membership in a list.
    ListMember: Id, typed::<personal::ListMember>(), Owner(FEW), Private, ("list", "listed"), limits::VERSION_7;
    /// A filter for posts.
    Filter: Id, typed::<personal::FilterSettings>(), Owner(FEW), Private, ("create", "created"), limits::VERSION_7;
    /// A keyword or a post of a filter.
    FilterRule: Id, typed::<personal::FilterRule>(), Owner(FEW), Private, ("filter", "filtered"), limits::VERSION_7;
    /// Silences notifications about a post and all replies below it.
    MutedThread: Post, Toggle, Owner(ANY), Private, ("mute", "muted"), limits::VERSION_7;
    /// Which posts of a followed account the owner wants.
    FollowOptions: Account, typed::<personal::FollowOptions>(), Owner(FEW), Private, ("set options for", "set options for"), limits::VERSION_7;
    /// Notifies the owner of each post of a followed account.
    NotifyOfPosts: Account, Toggle, Owner(FEW), Private, ("subscribe to", "subscribed to"), limits::VERSION_7;
    /// A dismissed notification, by its timestamp.
    DismissedNotification: Id, Toggle, Owner(ANY), Local, ("dismiss", "dismissed"), limits::VERSION_7;
    /// Whose notifications are filtered or dropped.
    NotificationPolicy: Own, typed::<personal::NotificationPolicy>(), Owner(ANY), Private, ("set a policy for", "set a policy for"), limits::VERSION_7;
    /// The decision on an account's filtered notifications.
    NotificationRequest: Account, typed::<personal::RequestDecision>(), Owner(ANY), Private, ("decide on", "decided on"), limits::VERSION_7;
    /// The end of a mute, and whether it covers notifications.
    MuteOptions: Account, typed::<personal::MuteOptions>(), Owner(FEW), Private, ("mute", "muted"), limits::VERSION_7;
    /// A private note on an account.
    AccountNote: Account, typed::<personal::Note>(), Owner(FEW), Private, ("annotate", "annotated"), limits::VERSION_7;
    /// A hashtag on the owner's profile.
    FeaturedTag: Tag, Toggle, Owner(FEW), Public, ("feature", "featured"), limits::VERSION_7;
    /// An account on the owner's profile.
    FeaturedAccount: Account, Toggle, Owner(FEW), Public, ("feature", "featured"), limits::VERSION_7;
    /// The role of an account.
    Role: Account, typed::<admin::Role>(), Operators, Private, ("appoint", "appointed"), limits::VERSION_7;
    /// Lets the first account of a new site make itself the admin.
    AdminOffer: Account, Toggle, Operators, Local, ("make an offer to", "made an offer to"), limits::VERSION_7;
    /// An entry of the audit log.
    AuditLog: Id, typed::<admin::Event>(), Operators, Private, ("log", "logged"), limits::VERSION_7;
    /// A report that the owner has filed.
    Report: Id, typed::<admin::Report>(), Owner(limits::REPORTS_MAX), Private, ("report", "reported"), limits::VERSION_7;
    /// What moderators have decided about a report.
    ReportTriage: Id, typed::<admin::Triage>(), Operators, Private, ("decide", "decided"), limits::VERSION_7;
    /// A text of the site, such as its name or its rules, by the name of the setting.
    SiteSetting: Tag, typed::<admin::Text>(), Operators, Private, ("set", "set"), limits::VERSION_7;
    /// An announcement to all users.
    Announcement: Id, typed::<admin::Text>(), Operators, Private, ("announce", "announced"), limits::VERSION_7;
    /// The owner has read an announcement.
    AnnouncementDismissal: Id, Toggle, Owner(FEW), Private, ("dismiss", "dismissed"), limits::VERSION_7;
    /// The owner's reaction to an announcement.
    AnnouncementReaction: Id, Toggle, Owner(FEW), Private, ("react to", "reacted to"), limits::VERSION_7;
    /// The emoji that the key of a reaction stands for.
    ReactionName: Id, typed::<admin::Text>(), Operators, Private, ("name", "named"), limits::VERSION_7;
    /// The owner's vote in the poll of a post.
    Vote: Post, typed::<Vote>(), Owner(ANY), Private, ("vote in", "voted in"), limits::VERSION_7;
    /// A poll that the owner wrote or voted in has ended. It notifies the owner, and the first one closes the poll.
    PollEnd: Post, Toggle, Owner(ANY), Private, ("end", "ended"), limits::VERSION_7;
    /// Who may quote a post from now on. It overrides what the post says.
    QuotePolicy: OwnPost, typed::<QuotePolicy>(), Owner(ANY), Private, ("set a policy for", "set a policy for"), limits::VERSION_7;
    /// A post that quotes one of the owner's, and may no longer show it.
    QuoteRevocation: Post, Toggle, Owner(ANY), Private, ("revoke", "revoked"), limits::VERSION_7;
    /// The preview of a post's link. Only the post's readers get it.
    LinkPreview: Post, typed::<LinkPreview>(), Operators, Local, ("preview", "previewed"), limits::VERSION_7;
    /// An account that is not suggested to the owner.
    SuggestionDismissal: Account, Toggle, Owner(FEW), Private, ("dismiss", "dismissed"), limits::VERSION_7;
    /// The number of uses and the note of the invite with this hash.
    InviteTerms: Id, typed::<access::InviteTerms>(), Operators, Cluster, ("invite", "invited"), limits::VERSION_7;
    /// While it is on, a sign-up without an invite awaits approval.
    SignUpApproval: Own, Toggle, Operators, Local, ("require approval by", "required approval by"), limits::VERSION_7;
    /// A sign-up that awaits approval.
    SignUp: Id, typed::<access::SignUp>(), Operators, Cluster, ("store", "stored"), limits::VERSION_7;
    /// The secret of two-factor authentication.
    Totp: Own, typed::<access::Totp>(), Owner(ANY), Secret, ("set", "set"), limits::VERSION_7;
    /// The address for password resets. It lets somebody in, so it is not exported.
    EmailAddress: Own, typed::<access::EmailAddress>(), Owner(ANY), Secret, ("set", "set"), limits::VERSION_7;
    /// The id of the upload that an attachment of a deleted post has become, by its old id. Only the primary writes it.
    Redraft: Id, typed::<MediaId>(), Owner(ANY), Local, ("redraft", "redrafted"), limits::VERSION_9;
    /// A post as it was reported. Only the primary writes it.
    Evidence: Id, ValueType::Typed(Evidence::is_valid), Operators, Local, ("store", "stored"), limits::VERSION_9;
    /// While it is on, the owner's posts are found only by users who wrote, received or marked them.
    SearchOptOut: Own, Toggle, Owner(ANY), Public, ("hide", "hidden"), limits::VERSION_9;
    /// While it is on, a follow by or of the owner is listed only for its two accounts.
    HiddenFollows: Own, Toggle, Owner(ANY), Public, ("hide", "hidden"), limits::VERSION_9;
    /// Picture descriptions, attribution domains and further profile fields.
    ProfileExtras: Own, large::<ProfileExtras>(), Owner(ANY), Private, ("describe", "described"), limits::VERSION_9;
    /// The registration or a token of an app that no user has authorized. Each slot is an owner without a name.
    AppSlot: Own, large::<access::AppSlot>(), Owner(ANY), Local, ("register", "registered"), limits::VERSION_10;
    /// The id up to which compaction has removed the writes of another record. Only the primary writes it.
    Cutoff: Own, OPAQUE, Owner(ANY), Local, ("store", "stored"), limits::VERSION_10;
    /// The cutoff of a record that retention removes, such as a like.
    DependentCutoff: Own, OPAQUE, Owner(ANY), Local, ("store", "stored"), limits::VERSION_10;
    /// The point from which dates follow the clock again, after one was ahead. Only the primary writes it.
    ClockCorrection: Id, typed::<super::calendar::Correction>(), Operators, Local, ("store", "stored"), limits::VERSION_10;
    /// Refers readers of the log to a write that a repair has brought. Only the primary writes it.
    RepairNotice: Id, OPAQUE, Operators, Local, ("store", "stored"), limits::VERSION_10;
    /// A setting of the cluster, which may be a secret.
    ClusterSetting: Id, typed::<Setting>(), Operators, Cluster, ("set", "set"), limits::VERSION_10;
    /// A new address of a member.
    HostRelocation: Id, typed::<host::Relocation>(), Operators, Cluster, ("move", "moved"), limits::VERSION_10;
    /// The latest incident with one key, by the hash of that key.
    Incident: Id, large::<Incident>(), Operators, Cluster, ("store", "stored"), limits::VERSION_10;
    /// An account whose posts and notifications reach only those who follow it or look it up.
    Silence: Account, Toggle, Operators, Public, ("silence", "silenced"), limits::VERSION_10;
    /// A message from the moderators, which notifies the account that it names.
    Warning: Id, typed::<admin::Warning>(), Operators, Private, ("warn", "warned"), limits::VERSION_10;
    /// Lets a job delete a suspended account, which otherwise cannot write.
    DeletionOrder: Account, Toggle, Operators, Local, ("delete", "deleted"), limits::VERSION_10;
    /// A part of the blocks, unfollows and locks that precede a restricted post, by its hash. Only the primary writes it.
    Exclusions: Id, large::<super::exclusion::ExclusionNode>(), Operators, Local, ("store", "stored"), limits::VERSION_10;
    /// The site's URL and signing key towards other servers.
    FederationSite: Id, typed::<FederationSite>(), Operators, Cluster, ("store", "stored"), limits::VERSION_11;
    /// While it is on, new posts leave the site. A gateway makes it follow the setting.
    Federating: Own, Toggle, Operators, Local, ("federate", "federated"), limits::VERSION_11;
    /// What admins have decided about a domain.
    DomainRule: Id, typed::<DomainRule>(), Operators, Cluster, ("store", "stored"), limits::VERSION_11;
    /// An activity that no gateway has finished with. Only the primary creates one.
    Outbox: Id, large::<Outgoing>(), Operators, Cluster, ("store", "stored"), limits::VERSION_11;
    /// An activity that waits for some servers, under the key that it had in the outbox.
    Delayed: Id, large::<Outgoing>(), Operators, Cluster, ("store", "stored"), limits::VERSION_11;
    /// How delivery to a server goes.
    ServerStatus: Id, typed::<ServerStatus>(), Operators, Cluster, ("store", "stored"), limits::VERSION_11;
    /// The aliases of a local account, and where it has moved.
    Migration: Own, typed::<remote::Migration>(), Owner(ANY), Local, ("move", "moved"), limits::VERSION_11;
    /// Sends one of the owner's reports to the server of the reported account, without the owner's name.
    ForwardedReport: Id, Toggle, Owner(ANY), Local, ("forward", "forwarded"), limits::VERSION_11;
    /// The description of a remote account. Only remote accounts write this collection and the next four.
    RemoteActor: Own, large::<remote::RemoteActor>(), Owner(ANY), Local, ("describe", "described"), limits::VERSION_11;
    /// A remote account's handle, by its hash.
    RemoteHandle: Id, Toggle, Owner(ANY), Local, ("claim", "claimed"), limits::VERSION_11;
    /// A part of a remote post or profile that is too large for one entry.
    RemotePart: Id, large::<minicbor::bytes::ByteVec>(), Owner(FEW), Local, ("store", "stored"), limits::VERSION_11;
    /// The results of a remote poll.
    RemoteTally: OwnPost, typed::<remote::RemoteTally>(), Owner(ANY), Local, ("count", "counted"), limits::VERSION_11;
    /// The URI of a remote account's latest request to follow a local one. Under its own id, it has markers of activities.
    FollowActivity: Account, typed::<String>(), Owner(ANY), Local, ("follow", "followed"), limits::VERSION_11;
    /// Why a gateway has sent a post again. It precedes that attempt's entry. Only the primary writes this and the next three.
    PostAttempt: OwnPost, typed::<super::act::Attempt>(), Owner(ANY), Local, ("store", "stored"), limits::VERSION_13;
    /// How far a host has shown the owner's inbox to apps, by the hash of the host's name.
    InboxCheckpoint: Id, large::<super::inbox::InboxCheckpoint>(), Owner(ANY), Local, ("store", "stored"), limits::VERSION_13;
    /// Moves the notification with this timestamp to the position of the record's last write.
    LateNotification: Id, Toggle, Owner(ANY), Local, ("store", "stored"), limits::VERSION_13;
    /// Does the same for the conversation with this id.
    LateConversation: Id, Toggle, Owner(ANY), Local, ("store", "stored"), limits::VERSION_13;
}

// A key holds the number as a byte and a row holds it as a varint. Below 128 both are the same.
const _: () = assert!(Collection::ALL.len() <= 128);

positional!(Collection);

/// The value type of a collection with [`Access::Cluster`].
pub trait OperatorRecord: Encode<()> + for<'a> Decode<'a, ()> {
    /// The collection that holds values of this type.
    const COLLECTION: Collection;
}

impl OperatorRecord for access::SignUp {
    const COLLECTION: Collection = Collection::SignUp;
}

impl OperatorRecord for acme::Account {
    const COLLECTION: Collection = Collection::AcmeAccount;
}

impl OperatorRecord for acme::Certificate {
    const COLLECTION: Collection = Collection::AcmeCertificate;
}

impl OperatorRecord for acme::Issuer {
    const COLLECTION: Collection = Collection::AcmeIssuer;
}

impl OperatorRecord for acme::Attempt {
    const COLLECTION: Collection = Collection::AcmeAttempt;
}

impl OperatorRecord for Incident {
    const COLLECTION: Collection = Collection::Incident;
}

impl OperatorRecord for job::PushKey {
    const COLLECTION: Collection = Collection::PushKey;
}

impl OperatorRecord for host::Member {
    const COLLECTION: Collection = Collection::HostMember;
}

impl OperatorRecord for host::Grant {
    const COLLECTION: Collection = Collection::HostGrant;
}

impl OperatorRecord for host::Relocation {
    const COLLECTION: Collection = Collection::HostRelocation;
}

impl OperatorRecord for Setting {
    const COLLECTION: Collection = Collection::ClusterSetting;
}

impl OperatorRecord for host::Removal {
    const COLLECTION: Collection = Collection::HostRemoval;
}

impl OperatorRecord for host::ConfigurationPart {
    const COLLECTION: Collection = Collection::HostConfiguration;
}

impl OperatorRecord for FederationSite {
    const COLLECTION: Collection = Collection::FederationSite;
}

impl OperatorRecord for DomainRule {
    const COLLECTION: Collection = Collection::DomainRule;
}

impl OperatorRecord for ServerStatus {
    const COLLECTION: Collection = Collection::ServerStatus;
}

impl Collection {
    /// The collections that hide an account from their owner.
    #[doc(hidden)]
    pub const HIDING: [Self; 2] = [Self::Mute, Self::Block];

    /// The collections in which an account describes itself. They are cleared when it is deleted.
    #[doc(hidden)]
    pub fn personal() -> impl Iterator<Item = Self> {
        let is_personal = |schema: Schema| schema.key == KeyType::Own && matches!(schema.value, ValueType::Text(_));
        Self::ALL.iter().copied().filter(move |collection| is_personal(collection.schema()) && collection.is_exported())
    }

    /// Whether it holds posts that are not published yet.
    #[doc(hidden)]
    pub fn is_scheduled(self) -> bool {
        matches!(self, Self::ScheduledPost | Self::ScheduledMedia)
    }

    /// Whether it holds activities that wait for delivery.
    #[doc(hidden)]
    pub fn is_outbox(self) -> bool {
        matches!(self, Self::Outbox | Self::Delayed)
    }

    /// Whether only remote accounts write it.
    #[doc(hidden)]
    pub fn is_for_remote_accounts(self) -> bool {
        (Self::RemoteActor..=Self::FollowActivity).contains(&self)
    }

    /// Whether a remote account's activities, and their undos, decide the values of its records.
    #[doc(hidden)]
    pub fn is_set_by_activities(self) -> bool {
        matches!(self, Self::Follow | Self::Block | Self::Like | Self::Boost | Self::Vote)
    }

    /// Whether it holds the cutoffs of compaction.
    #[doc(hidden)]
    pub fn is_cutoff(self) -> bool {
        matches!(self, Self::Cutoff | Self::DependentCutoff)
    }

    /// Whether only operators write it.
    #[doc(hidden)]
    pub fn is_for_operators(self) -> bool {
        self.schema().writers == Writers::Operators
    }

    /// Whether its values are attachments.
    #[doc(hidden)]
    pub fn holds_media(self) -> bool {
        matches!(self.schema().value, ValueType::Media)
    }

    /// Whether everybody may read it.
    #[doc(hidden)]
    pub fn is_public(self) -> bool {
        self.schema().access == Access::Public
    }

    /// Whether only processes of the cluster may read it.
    #[doc(hidden)]
    pub fn is_secret(self) -> bool {
        matches!(self.schema().access, Access::Secret | Access::Cluster)
    }

    /// Whether it holds the cluster's own state, such as its members and certificates.
    #[doc(hidden)]
    pub fn is_of_cluster(self) -> bool {
        self.schema().access == Access::Cluster
    }

    /// Whether it configures the machines, which no role of an account allows.
    #[doc(hidden)]
    pub fn configures_hosts(self) -> bool {
        matches!(self, Self::HostMember | Self::HostGrant | Self::HostRemoval | Self::HostConfiguration)
            || matches!(self, Self::HostRelocation | Self::ClusterSetting)
            || matches!(self, Self::FederationSite | Self::Federating | Self::Outbox | Self::Delayed)
    }

    /// Whether only moderators may read it. It may refer to restricted posts.
    #[doc(hidden)]
    pub fn is_confidential(self) -> bool {
        matches!(self, Self::Report | Self::ReportTriage | Self::AuditLog | Self::Warning)
    }

    /// Whether exports include it.
    #[doc(hidden)]
    pub fn is_exported(self) -> bool {
        matches!(self.schema().access, Access::Public | Access::Private)
    }
}
