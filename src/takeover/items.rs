//! What a reader makes of the rows of a former server. Items name accounts and posts by the ids that they had there.

use serde_json::Value as Json;

use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_client::v2::access::Totp;
use gaggle_client::v2::admin_model::Classification;
use gaggle_client::v2::former::FormerAccount;
use gaggle_client::v2::personal::{FilterSettings, ListSettings};
use gaggle_client::v2::{Collection, Preferences, ProfileExtras, QuotePolicy, ReplyPolicy, Value, Visibility};
use gaggle_protocol::model::job::PushSubscription;
use gaggle_protocol::model::users::auto_delete::Policy;

/// The id of a row at the former server.
pub(crate) type OldId = String;

/// The former server as a whole.
pub(crate) struct Site {
    /// The base of its URIs.
    pub(crate) url: String,
    /// The domain in its handles, if that is not the host of its URL.
    pub(crate) handle_domain: Option<String>,
    /// The actor that signs its fetches.
    pub(crate) actor: FormerAccount,
    /// That actor's key, as PKCS #8.
    pub(crate) key: Vec<u8>,
    /// The private and the public key for push messages, in Base64.
    pub(crate) push_key: Option<[String; 2]>,
    /// The settings under which the cluster behaves alike, by their keys.
    pub(crate) settings: Vec<(&'static str, String)>,
    /// The records of the staff under which it does.
    pub(crate) records: Vec<Item>,
    /// What the cluster does otherwise than the server's configuration says.
    pub(crate) narrowings: Vec<String>,
}

/// A part of what one row means.
pub(crate) enum Item {
    /// Why the row is not taken as it was.
    Narrowed(String),
    Member(Box<Member>),
    /// An account of another server.
    Remote {
        id: OldId,
        handle: String,
        /// Its actor document.
        document: Json,
    },
    Act(Act),
    Follow(Follow),
    Post(Box<Post>),
    /// A post whose date is when it is to be published.
    Scheduled(Box<Post>),
    /// The deletion of a post that was taken only as the evidence of a report.
    Deletion {
        by: OldId,
        post: OldId,
    },
    /// A boost with its visibility.
    Boost(Act, Visibility),
    /// A vote with the indexes of its options.
    Vote(Act, Vec<u32>),
    /// A record whose value is a picture.
    Picture(Act, Box<Media>),
    /// The id of a post's poll.
    PollId {
        id: OldId,
        post: OldId,
    },
    /// The posts of a thread that an account has muted, each with its parent.
    MutedThread {
        by: OldId,
        posts: Vec<(OldId, Option<OldId>)>,
    },
    List(List),
    Filter(Filter),
    Report(Report),
    Decision(Decision),
    /// A custom emoji with its name.
    Emoji(String, Box<Media>),
    /// An account's policy for deleting its old posts, without its dates.
    AutoDelete(OldId, Policy),
    App(App),
    Token(Token),
    Conversation(Conversation),
    Markers(Markers),
    /// The id of a notification, with its date.
    NotificationId(OldId, Wall),
    /// The account that the site names as its contact.
    Contact(OldId),
}

/// A local account, or a sign-up for one.
pub(crate) struct Member {
    pub(crate) account: FormerAccount,
    /// Its key, as PKCS #8.
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) created: Wall,
    /// Why it wants to join, if it awaits approval.
    pub(crate) application: Option<String>,
    pub(crate) is_locked: bool,
    pub(crate) login: Login,
    pub(crate) profile: Profile,
}

#[derive(Default)]
pub(crate) struct Login {
    /// Its confirmed address.
    pub(crate) email: Option<String>,
    /// A bcrypt hash.
    pub(crate) password: Option<String>,
    pub(crate) second_factor: Option<Totp>,
    /// The hash of its issuer and its subject at the provider for single sign-on.
    pub(crate) identity: Option<UserId>,
}

impl Login {
    /// What stays if its second factor cannot be taken, and what the member is told.
    pub(crate) fn without_second_factor(self) -> (Self, Option<&'static str>) {
        let reason = match self.identity {
            Some(_) => "its second factor cannot be taken, so it can log in only with single sign-on",
            None => "its second factor cannot be taken, so it needs a reset by the staff",
        };
        (Self { identity: self.identity, ..Self::default() }, Some(reason))
    }
}

pub(crate) struct Profile {
    pub(crate) display_name: String,
    pub(crate) bio: String,
    /// With all of its fields.
    pub(crate) preferences: Preferences,
    pub(crate) extras: ProfileExtras,
}

/// One record.
pub(crate) struct Act {
    /// The account that owns it; `None` for the staff.
    pub(crate) by: Option<OldId>,
    pub(crate) collection: Collection,
    pub(crate) on: Target,
    pub(crate) value: Value,
    pub(crate) at: Option<Wall>,
    /// The URI by which other servers know the activity.
    pub(crate) uri: Option<String>,
}

/// What a record is about.
pub(crate) enum Target {
    Own,
    Account(OldId),
    Post(OldId),
    Tag(String),
    Id(UserId),
}

impl Act {
    /// A toggle that an account has turned on.
    pub(crate) fn of(by: &str, collection: Collection, on: Target) -> Self {
        Self { by: Some(by.to_owned()), ..Self::of_staff(collection, on) }
    }

    /// A toggle that the staff have turned on.
    pub(crate) fn of_staff(collection: Collection, on: Target) -> Self {
        Self { by: None, collection, on, value: Value::On, at: None, uri: None }
    }

    pub(crate) fn with(self, value: Value) -> Self {
        Self { value, ..self }
    }

    pub(crate) fn at(self, at: Option<Wall>) -> Self {
        Self { at, ..self }
    }

    pub(crate) fn known_as(self, uri: Option<String>) -> Self {
        Self { uri, ..self }
    }
}

impl From<Act> for Item {
    fn from(act: Act) -> Self {
        Self::Act(act)
    }
}

pub(crate) struct Follow {
    pub(crate) by: OldId,
    pub(crate) of: OldId,
    pub(crate) at: Wall,
    pub(crate) uri: Option<String>,
    /// Otherwise it is a request.
    pub(crate) is_accepted: bool,
}

pub(crate) struct Post {
    pub(crate) id: OldId,
    pub(crate) by: OldId,
    /// The oldest first. A remote post has only its last one.
    pub(crate) versions: Vec<Version>,
    pub(crate) created: Wall,
    pub(crate) visibility: Visibility,
    /// The accounts that it mentions, or that may read it for another reason.
    pub(crate) recipients: Vec<OldId>,
    /// Whether only members have seen it.
    pub(crate) is_local_only: bool,
    pub(crate) parent: Option<OldId>,
    pub(crate) quote: Option<Quote>,
    pub(crate) quote_policy: Option<QuotePolicy>,
    pub(crate) reply_policy: Option<ReplyPolicy>,
    pub(crate) poll: Option<Poll>,
    /// The name and the website of the app that wrote it.
    pub(crate) app: Option<(String, Option<String>)>,
    pub(crate) remote: Option<RemotePost>,
}

/// What a post said from one time on.
#[derive(Clone)]
pub(crate) struct Version {
    pub(crate) at: Wall,
    /// The source of a local post, or the HTML of a remote one.
    pub(crate) text: String,
    pub(crate) is_markdown: Option<bool>,
    pub(crate) warning: String,
    pub(crate) is_sensitive: bool,
    pub(crate) language: Option<String>,
    pub(crate) media: Vec<Media>,
}

/// What only the post of another server has.
pub(crate) struct RemotePost {
    pub(crate) uri: String,
    pub(crate) url: Option<String>,
    pub(crate) parent_uri: Option<String>,
    /// Its hashtags and emoji, as in a document.
    pub(crate) tags: Vec<Json>,
    pub(crate) rules: Vec<RemoteRule>,
}

/// Who may interact with a remote post in one way. Each is `public`, `followers`, `following` or the URI of an account.
pub(crate) struct RemoteRule {
    /// Its name in a document, such as `canReply`.
    pub(crate) name: &'static str,
    pub(crate) automatic: Vec<String>,
    pub(crate) manual: Vec<String>,
}

/// A quote that is approved.
pub(crate) struct Quote {
    pub(crate) post: OldId,
    /// The URI of the approval.
    pub(crate) stamp: Option<String>,
}

pub(crate) struct Poll {
    /// With their votes.
    pub(crate) options: Vec<(String, u32)>,
    pub(crate) voters: Option<u32>,
    pub(crate) ends: Option<Wall>,
    /// Whether several options may be chosen.
    pub(crate) is_multiple: bool,
    pub(crate) hides_totals: Option<bool>,
}

/// A picture, a video or audio.
#[derive(Clone, Default)]
pub(crate) struct Media {
    /// Its id, if it is an attachment.
    pub(crate) id: Option<OldId>,
    pub(crate) original: File,
    pub(crate) preview: Option<File>,
    /// Where another server has it.
    pub(crate) remote_url: Option<String>,
    pub(crate) description: Option<String>,
    pub(crate) blurhash: Option<String>,
    /// From -1 to 1.
    pub(crate) focus: Option<(f64, f64)>,
    pub(crate) seconds: Option<f64>,
    pub(crate) is_loop: bool,
}

#[derive(Clone, Default)]
pub(crate) struct File {
    /// Relative to the media folder.
    pub(crate) path: String,
    /// The paths of its URLs.
    pub(crate) served_at: Vec<String>,
    pub(crate) content_type: String,
    pub(crate) size: Option<(u32, u32)>,
}

pub(crate) struct List {
    pub(crate) id: OldId,
    pub(crate) by: OldId,
    pub(crate) created: Wall,
    pub(crate) settings: ListSettings,
    pub(crate) members: Vec<OldId>,
}

pub(crate) struct Filter {
    pub(crate) id: OldId,
    pub(crate) by: OldId,
    pub(crate) created: Wall,
    pub(crate) settings: FilterSettings,
    /// Each with whether it must be a whole word.
    pub(crate) keywords: Vec<(String, bool)>,
    pub(crate) posts: Vec<OldId>,
}

/// A report that is still open.
pub(crate) struct Report {
    pub(crate) by: OldId,
    pub(crate) about: OldId,
    pub(crate) at: Wall,
    pub(crate) posts: Vec<OldId>,
    pub(crate) comment: String,
    pub(crate) classification: Classification,
}

/// What a moderator has done or noted.
pub(crate) struct Decision {
    pub(crate) by: Option<OldId>,
    pub(crate) about: Option<OldId>,
    /// Its name in the audit log.
    pub(crate) action: &'static str,
    pub(crate) text: String,
    pub(crate) at: Wall,
    /// Whether it is a warning that still holds.
    pub(crate) is_warning: bool,
}

pub(crate) struct App {
    pub(crate) client_id: String,
    pub(crate) secret: String,
    pub(crate) registration: gaggle_web::oauth::apps::App,
}

pub(crate) struct Token {
    pub(crate) text: String,
    /// `None` for an app's own token.
    pub(crate) of: Option<OldId>,
    pub(crate) scopes: String,
    pub(crate) app_name: String,
    pub(crate) app_secret: Option<String>,
    pub(crate) created: Option<Wall>,
    /// Without its sealed token and its base.
    pub(crate) push: Option<PushSubscription>,
}

/// A conversation in a member's list.
pub(crate) struct Conversation {
    pub(crate) id: OldId,
    pub(crate) of: OldId,
    pub(crate) last_post: OldId,
    pub(crate) is_unread: bool,
}

/// How far a member has read.
pub(crate) struct Markers {
    pub(crate) of: OldId,
    /// The last post or boost in the home timeline.
    pub(crate) home: Option<OldId>,
    /// The date of the last notification that is read, if later ones are not.
    pub(crate) unread_after: Option<Wall>,
    /// The date of the oldest notification that is not cleared.
    pub(crate) oldest_notification: Option<Wall>,
}
