//! The registry of collections: their stored numbers and names, and the cluster version that introduced each.
//!
//! None of those ever changes. What a collection holds, and who may write it, is declared by its feature in the engine.
//!
//! A key holds the number as one byte. Rows and messages hold it as a varint, which takes two bytes from 128 on.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::posts::post::AUDIENCES_SINCE;
use super::tagged::positional;
use gaggle_base::limits;

macro_rules! collections {
    ($(since $since:expr => { $($(#[$doc:meta])* $name:ident = $number:literal $(as $rename:literal)?,)* })*) => {
        /// A kind of record, such as follows, likes or display names.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum Collection { $($($(#[$doc])* $name = $number,)*)* }

        /// Encodes a collection by its name, as exports do.
        #[derive(Serialize, Deserialize)]
        #[serde(remote = "Collection", rename_all = "snake_case")]
        enum ByName { $($($(#[serde(rename = $rename)])? $name,)*)* }

        impl Collection {
            /// Every collection.
            pub const ALL: &[Self] = &[$($(Self::$name,)*)*];

            /// The collection whose number starts a key.
            pub fn of_key(key: &[u8]) -> Option<Self> {
                match key.first()? {
                    $($($number => Some(Self::$name),)*)*
                    _ => None,
                }
            }

            /// The cluster version since which every process understands it. Writes are rejected before that.
            pub fn since(self) -> u16 {
                match self { $($(Self::$name)|* => $since,)* }
            }
        }
    };
}

collections! {
    since 1 => {
        /// A follow, or a follow request while the other account is locked and has not approved it.
        Follow = 0 as "join",
        /// A like.
        Like = 1,
        /// A boost, which shows a post to the owner's followers.
        Boost = 2,
        /// A bookmark.
        Bookmark = 3,
        /// A post that is pinned to the owner's profile.
        Pin = 4,
        /// Hides an account's posts and notifications from the owner.
        Mute = 5,
        /// Mutes an account, and stops it from following the owner and from reading the owner's posts.
        Block = 6,
        /// The display name.
        DisplayName = 7,
        /// The bio.
        About = 8,
        /// The timestamp up to which notifications are read, in decimal.
        NotificationsRead = 9,
        /// A key that acts for the owner, by its hash.
        Device = 10,
        /// The expiry of the login code with this hash, in decimal.
        DeviceCode = 11,
        /// The label of a device.
        DeviceName = 12,
        /// The hash of the stretched password.
        Password = 13,
        /// The registration of an OAuth app, as JSON. The app is an owner without a name.
        App = 14,
        /// The preferences that apps have stored, as JSON.
        Preferences = 15,
        /// The timestamp up to which the home timeline is read, in decimal.
        HomeRead = 16,
        /// The timestamp up to which notifications are cleared, in decimal.
        NotificationsCleared = 17,
        /// A followed hashtag.
        FollowTag = 18,
        /// The expiry of the invite with this hash, in decimal.
        Invite = 19,
        /// A suspension. An account may also suspend itself, which deletes it permanently.
        Suspend = 20,
        /// A post that operators have hidden from everybody.
        Remove = 21,
    }
    since AUDIENCES_SINCE => {
        /// While it is on, new followers need the owner's approval. Turning it off approves all pending requests.
        Locked = 22,
        /// Approves the other account's current follow request.
        FollowApproval = 23,
        /// The defaults for the owner's new posts.
        PostingDefaults = 24,
        /// How far the owner has read a conversation.
        ConversationRead = 25,
        /// Up to which message the owner has removed a conversation from the list.
        ConversationRemoved = 26,
    }
    since 5 => {
        /// The cluster's account at an ACME server.
        AcmeAccount = 27,
        /// The gateways' certificate and its private key.
        AcmeCertificate = 28,
        /// An intermediate certificate, by its hash.
        AcmeIssuer = 29,
        /// The last attempt to obtain a certificate.
        AcmeAttempt = 30,
        /// The enrolment of a machine as a host.
        HostMember = 31,
        /// The permission to enrol one machine, by the id of its token.
        HostGrant = 32,
        /// The removal of a member, or revocation of a token.
        HostRemoval = 33,
        /// A piece of the configuration for new machines.
        HostConfiguration = 34,
    }
    since 6 => {
        /// An upload that is not attached yet, by its id. It expires a day after its last write, and a tombstone ends it for good.
        Upload = 35,
        /// The profile picture.
        Avatar = 36,
        /// The banner of the profile.
        Header = 37,
        /// Whether an app's own token is valid or revoked. The token is an owner without a name.
        AppToken = 38,
        /// The visibility of the owner's boost of a post, if that differs from the post's.
        BoostVisibility = 39,
        /// The icon of the site.
        SiteIcon = 40,
        /// A custom emoji, by its shortcode.
        Emoji = 41,
    }
    since 7 => {
        /// A background job that waits for its time or for another attempt, by the hash of its task.
        Job = 42,
        /// How far a gateway has handled the jobs that log entries cause.
        JobCheckpoint = 43,
        /// A post that is published later.
        ScheduledPost = 44,
        /// An attachment of a scheduled post, by the id of its upload.
        ScheduledMedia = 45,
        /// The key with which the cluster signs push messages.
        PushKey = 46,
        /// The push subscription of an access token, by its device id.
        PushSubscription = 47,
        /// A list of followed accounts. The collections from here to `NotificationPolicy` stay adjacent: one lookup tests them all.
        List = 48,
        /// A membership in a list.
        ListMember = 49,
        /// A filter for posts.
        Filter = 50,
        /// A keyword or a post of a filter.
        FilterRule = 51,
        /// Silences notifications about a post and all replies below it.
        MutedThread = 52,
        /// Which posts of a followed account the owner wants.
        FollowOptions = 53,
        /// Notifies the owner of each post of a followed account.
        NotifyOfPosts = 54,
        /// A dismissed notification, by its timestamp.
        DismissedNotification = 55,
        /// Whose notifications are filtered or dropped.
        NotificationPolicy = 56,
        /// The decision on an account's filtered notifications.
        NotificationRequest = 57,
        /// The end of a mute, and whether it covers notifications.
        MuteOptions = 58,
        /// A private note on an account.
        AccountNote = 59,
        /// A hashtag on the owner's profile.
        FeaturedTag = 60,
        /// An account on the owner's profile.
        FeaturedAccount = 61,
        /// The role of an account.
        Role = 62,
        /// Lets the first account of a new site make itself the admin.
        AdminOffer = 63,
        /// An entry of the audit log.
        AuditLog = 64,
        /// A report that the owner has filed.
        Report = 65,
        /// What moderators have decided about a report.
        ReportTriage = 66,
        /// A text of the site, such as its name or its rules, by the name of the setting.
        SiteSetting = 67,
        /// An announcement to all users.
        Announcement = 68,
        /// The owner has read an announcement.
        AnnouncementDismissal = 69,
        /// The owner's reaction to an announcement.
        AnnouncementReaction = 70,
        /// The emoji that the key of a reaction stands for.
        ReactionName = 71,
        /// The owner's vote in the poll of a post.
        Vote = 72,
        /// A poll that the owner wrote or voted in has ended. It notifies the owner, and the first one closes the poll.
        PollEnd = 73,
        /// Who may quote a post from now on. It overrides what the post says.
        QuotePolicy = 74,
        /// A post that quotes one of the owner's, and may no longer show it.
        QuoteRevocation = 75,
        /// The preview of a post's link. Only the post's readers get it.
        LinkPreview = 76,
        /// An account that is not suggested to the owner.
        SuggestionDismissal = 77,
        /// The number of uses and the note of the invite with this hash.
        InviteTerms = 78,
        /// While it is on, a sign-up without an invite awaits approval.
        SignUpApproval = 79,
        /// A sign-up that awaits approval.
        SignUp = 80,
        /// The secret of two-factor authentication.
        Totp = 81,
        /// The address for password resets. It grants access to the account, so it is not exported.
        EmailAddress = 82,
    }
    since 9 => {
        /// The id of the upload that an attachment of a deleted post has become, by its old id. Only the primary writes it.
        Redraft = 83,
        /// A post as it was reported. Only the primary writes it.
        Evidence = 84,
        /// While it is on, the owner's posts are found only by users who wrote, received or marked them.
        SearchOptOut = 85,
        /// While it is on, a follow by or of the owner is listed only for its two accounts.
        HiddenFollows = 86,
        /// Picture descriptions, attribution domains and further profile fields.
        ProfileExtras = 87,
    }
    since 10 => {
        /// The registration or a token of an app that no user has authorized. Each slot is an owner without a name.
        AppSlot = 88,
        /// The id up to which compaction has removed the writes of another record. Only the primary writes it.
        Cutoff = 89,
        /// The cutoff of a record that retention removes, such as a like.
        DependentCutoff = 90,
        /// The point from which dates follow the clock again, after one was ahead. Only the primary writes it.
        ClockCorrection = 91,
        /// Refers readers of the log to a write that a repair has brought. Only the primary writes it.
        RepairNotice = 92,
        /// A setting of the cluster, which may be a secret.
        ClusterSetting = 93,
        /// A new address of a member.
        HostRelocation = 94,
        /// The latest incident with one key, by the hash of that key.
        Incident = 95,
        /// An account whose posts and notifications reach only those who follow it or look it up.
        Silence = 96,
        /// A message from the moderators, which notifies the account that it names.
        Warning = 97,
        /// Lets a job delete a suspended account, which otherwise cannot write.
        DeletionOrder = 98,
        /// A part of the blocks, unfollows and locks that precede a restricted post, by its hash. Only the primary writes it.
        Exclusions = 99,
    }
    since 11 => {
        /// The site's URL and signing key towards other servers.
        FederationSite = 100,
        /// While it is on, new posts leave the site. A gateway makes it follow the setting.
        Federating = 101,
        /// What admins have decided about a domain.
        DomainRule = 102,
        /// An activity that no gateway has finished with. Only the primary creates one.
        Outbox = 103,
        /// An activity that waits for some servers, under the key that it had in the outbox.
        Delayed = 104,
        /// How delivery to a server goes.
        ServerStatus = 105,
        /// The aliases of a local account, and where it has moved.
        Migration = 106,
        /// Sends one of the owner's reports to the server of the reported account, without the owner's name.
        ForwardedReport = 107,
        /// The description of a remote account. Only remote accounts write this collection and the next four.
        RemoteActor = 108,
        /// A remote account's handle, by its hash.
        RemoteHandle = 109,
        /// A part of a remote post or profile that is too large for one entry.
        RemotePart = 110,
        /// The results of a remote poll.
        RemoteTally = 111,
        /// The URI of a remote account's latest request to follow a local one. Under its own id, it has markers of activities.
        FollowActivity = 112,
    }
    since 13 => {
        /// Why a gateway has sent a post again. It precedes that attempt's entry. Only the primary writes this and the next three.
        PostAttempt = 113,
        /// How far a host has shown the owner's inbox to apps, by the hash of the host's name.
        InboxCheckpoint = 114,
        /// Moves the notification with this timestamp to the position of the record's last write.
        LateNotification = 115,
        /// Does the same for the conversation with this id.
        LateConversation = 116,
        /// When a remote account last stopped following the owner. Its server has earlier posts.
        FormerFollower = 117,
        /// Notifies the owner that a post which the owner has boosted was edited.
        EditNotification = 118,
        /// The counts and the interaction policy of a remote post.
        RemoteState = 119,
        /// A remote account's approval of a post that quotes or replies to one of its own.
        Stamps = 120,
        /// While it is on, the owner's follow needs approval: the owner was silenced then, or it was imported as a request.
        ScreenedFollow = 121,
        /// The pages in a local account's profile fields that link back to it.
        VerifiedLinks = 122,
        /// A subscription to an ActivityPub relay.
        Relay = 123,
    }
    since 13 => {
        /// A server that the owner blocks, by the hash of its domain.
        DomainBlock = 128,
    }
    since 14 => {
        /// A notification from the site, for one account or for the staff.
        SiteNotice = 136,
        /// Whether the owner wants content warnings and sensitive media opened.
        ReadingPreferences = 137,
    }
    since 14 => {
        /// A decision of staff about many accounts.
        BulkAction = 144,
        /// A part of the list of those accounts.
        BulkPart = 145,
        /// How many accounts a bulk action, or its undo, has passed.
        BulkProgress = 146,
        /// The decision to undo a bulk action.
        BulkUndo = 147,
    }
    since 14 => {
        /// The IP address of the sign-up with this account id.
        SignUpAddress = 160,
        /// The latest applicant for a name, by the hash of that name.
        Applicant = 161,
        /// A block of a range of IP addresses, by its id.
        IpBlock = 162,
        /// A block of an e-mail domain or address, by its hash.
        EmailBlock = 163,
        /// While it is on, new accounts must confirm an e-mail address. Gateways make it follow the setting.
        ConfirmEmail = 164,
        /// The address that replaces the owner's confirmed one, once it is confirmed too.
        NewEmailAddress = 165,
        /// Which of the owner's old posts are deleted automatically. It is not exported, so that an import deletes nothing.
        AutoDelete = 166,
        /// The time by which the posts of the account with this id age.
        AutoDeleteClock = 167,
    }
    since 14 => {
        /// A decision of the moderators, as its subject reads it.
        Strike = 172,
        /// A user's objection to a strike. A gateway writes it, because a suspended account cannot.
        Appeal = 173,
        /// The outcome of an appeal.
        AppealDecision = 174,
        /// The follows between the owner and an account that the owner's block of a server has ended.
        SeveredTie = 175,
        /// The reports by and about a deleted account stay. Only the primary writes it.
        KeptReports = 176,
    }
    since 14 => {
        /// An admin's latest request to retry the queue of a server at once.
        DeliveryRetry = 180,
        /// The owner, a remote account, has fetched this local post with a signature.
        Fetched = 181,
        /// Every host holds the suspension of this remote account whose timestamp is the value.
        KnownSuspension = 182,
        /// A part of a received activity whose target only an absent host can have.
        Deferred = 183,
    }
    since 14 => {
        /// What the posts of a spam wave have in common.
        Wave = 152,
        /// Some of the posts of a wave.
        WavePart = 153,
        /// The decision that a wave is not spam.
        WaveDismissal = 154,
        /// While it is on, the posts of waves are filtered. A gateway makes it follow the setting.
        HoldingWaves = 155,
        /// A hashtag, link or post that staff have removed from trends, by its hash.
        TrendRejection = 156,
    }
    since 15 => {
        /// Nobody can log in to this account, export it or delete it until its current suspension ends.
        SuspensionLock = 184,
    }
    since 15 => {
        /// The code of the language in which the site writes to the owner.
        Locale = 185,
        /// The codes of the languages that the owner's public timelines show, separated by spaces.
        ReadingLanguages = 186,
    }
    since 16 => {
        /// A part of an activity that the site forwards, or an empty marker that it has been queued.
        Forwarded = 187,
    }
    since 17 => {
        /// The hashes of the URLs of those videos of a remote post that are animations.
        Loops = 188,
    }
    since 17 => {
        /// Which of the owner's posts anonymous clients see, unless they see all public and unlisted ones.
        WebVisibility = 189,
        /// While it is on, search engines are asked to leave the owner's pages out.
        NoIndex = 190,
        /// An account that cannot log in or act, while its posts stay.
        Disabled = 191,
    }
    since 17 => {
        /// How the server that the site has taken over has published the account with this id.
        FormerAccount = 192,
        /// The private key of that account.
        FormerKey = 193,
        /// What an id, a path or a token of that server is now, by its hash.
        Alias = 194,
    }
    since 18 => {
        /// The account of an identity at an OpenID provider, by the hash of that identity.
        SsoAccount = 195,
        /// What the site knows from the provider about the account with this id, and the token with which it asks again.
        SsoMember = 196,
        /// Staff have created the account with this id. The value says whether it is for a bot.
        CreatedAccount = 197,
        /// Who may reply to a post. Without a record, all its readers may.
        ReplyPolicy = 198,
        /// Who may reply to the owner's new posts.
        ReplyDefaults = 199,
        /// A subscription to a list of blocked domains, by the hash of its URL.
        Blocklist = 200,
        /// A row of such a list.
        ListedBlock = 201,
        /// The category of the emoji with this shortcode.
        EmojiCategory = 202,
    }
}

impl Serialize for Collection {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        if out.is_human_readable() { ByName::serialize(self, out) } else { out.serialize_u32(*self as u32) }
    }
}

impl<'de> Deserialize<'de> for Collection {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        if input.is_human_readable() {
            return ByName::deserialize(input);
        }
        let number = u8::try_from(u32::deserialize(input)?).ok();
        number.and_then(|number| Self::of_key(&[number])).ok_or_else(|| de::Error::custom("an unknown collection"))
    }
}

positional!(Collection);

impl Collection {
    /// The texts in which an account describes itself, with their limits in characters. They are cleared when it is deleted.
    pub const PROFILE_TEXTS: [(Self, usize); 3] = [
        (Self::DisplayName, limits::DISPLAY_NAME_CHARS_MAX),
        (Self::About, limits::ABOUT_CHARS_MAX),
        (Self::Preferences, 1_000),
    ];

    /// Whether it holds posts that are not published yet.
    pub fn is_scheduled(self) -> bool {
        matches!(self, Self::ScheduledPost | Self::ScheduledMedia)
    }

    /// Whether it holds activities that wait for delivery.
    pub fn is_outbox(self) -> bool {
        matches!(self, Self::Outbox | Self::Delayed)
    }

    /// Whether its values are attachments.
    pub const fn holds_media(self) -> bool {
        matches!(self, Self::Upload | Self::Avatar | Self::Header | Self::SiteIcon | Self::Emoji | Self::ScheduledMedia)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::convert;

    #[test]
    fn a_number_is_a_byte_in_keys_and_a_varint_in_rows() {
        for &collection in Collection::ALL {
            let number = collection as u8;
            let varint = if number < 128 { vec![number] } else { vec![number, 1] };
            assert_eq!(convert::encode(&collection), varint);
            assert_eq!(convert::decode(&varint), Ok(collection));
            assert_eq!(Collection::of_key(&[number, 0xff]), Some(collection));
            assert_eq!(serde_json::from_value::<Collection>(serde_json::json!(collection)).unwrap(), collection);
        }
        assert!(convert::decode::<Collection>(&[0x81, 2]).is_err(), "257 is not 1");
    }

    #[test]
    fn exports_keep_the_released_names() {
        assert_eq!(
            serde_json::json!([Collection::Follow, Collection::FollowTag]).to_string(),
            r#"["join","follow_tag"]"#
        );
    }
}
