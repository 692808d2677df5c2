//! What can be set. A new setting is a line at the end of the table: its place is what is stored.
//!
//! Once a release has the present [`crate::wire::VERSION`], a new line also names the next one, `since 4`, and that rises to it.

use serde::{Deserialize, Serialize};

use crate::limits;

/// What a setting is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Concerns {
    Oneself,
    Person,
    Post,
    OwnPost,
    Key,
    Tag,
}

/// What a setting holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Holds {
    Switch,
    /// So many characters at most.
    Text(usize),
}

/// Whether the person is notified whom a setting is about, or whose post.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Notice {
    /// They are. `notifications.rs` names what is told: without an entry there, nothing is.
    Notify,
    Silent,
}

/// Who may know what somebody has set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KnownTo {
    Everybody,
    /// Nobody else, not even whom it is about; but an operator's export has it.
    Oneself,
    /// An export does not have it: it lets somebody in, or is the number of a clock, which means nothing in another cluster.
    Nobody,
}

/// A line of the table.
pub(super) struct Rule {
    pub(super) about: Concerns,
    pub(super) holds: Holds,
    pub(super) notice: Notice,
    known_to: KnownTo,
    /// "you cannot ... yourself", "you have ... that already".
    pub(super) words: (&'static str, &'static str),
    /// The version of the cluster since which every process understands it. Until then it is refused.
    pub(super) since: u16,
}

macro_rules! settings {
    ($($(#[$doc:meta])* $name:ident: $about:ident, $holds:expr, $notice:ident, $known_to:ident, $verb:literal, $done:literal
        $(, since $since:literal)?;)*) => {
        /// What can be set.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[repr(u8)]
        pub enum Setting { $($(#[$doc])* $name,)* }

        impl Setting {
            const ALL: &[Self] = &[$(Self::$name),*];

            pub(super) fn rule(self) -> Rule {
                match self {
                    $(Self::$name => Rule {
                        about: Concerns::$about,
                        holds: $holds,
                        notice: Notice::$notice,
                        known_to: KnownTo::$known_to,
                        words: ($verb, $done),
                        since: 1 $(.max($since))?,
                    },)*
                }
            }
        }
    };
}

// About what; what it holds; who is notified; who may know; "you cannot ... yourself"; "you have ... already".
settings! {
    /// The person's posts are in one's timeline from then on.
    Join: Person, Holds::Switch, Notify, Everybody, "join", "joined";
    /// Says that one likes a post.
    Like: Post, Holds::Switch, Notify, Everybody, "like", "liked";
    /// Shows a post to those who joined oneself.
    Boost: Post, Holds::Switch, Notify, Everybody, "boost", "boosted";
    /// Keeps a post for oneself.
    Bookmark: Post, Holds::Switch, Silent, Oneself, "bookmark", "bookmarked";
    /// Shows an own post first in one's profile.
    Pin: OwnPost, Holds::Switch, Silent, Everybody, "pin", "pinned";
    /// Hides what a person says and does.
    Mute: Person, Holds::Switch, Silent, Oneself, "mute", "muted";
    /// The same, and the person cannot join oneself.
    Block: Person, Holds::Switch, Silent, Oneself, "block", "blocked";
    /// A name of any characters, shown beside the one that is registered.
    DisplayName: Oneself, Holds::Text(limits::DISPLAY_NAME_CHARS_MAX), Silent, Everybody, "name", "named";
    /// What one says about oneself.
    About: Oneself, Holds::Text(limits::ABOUT_CHARS_MAX), Silent, Everybody, "describe", "described";
    /// The time up to which notifications were read, as the number of its clock.
    NotificationsRead: Oneself, Holds::Text(20), Silent, Nobody, "read", "read";
    /// A key that speaks for the person (see [`crate::service::device`]).
    Device: Key, Holds::Switch, Silent, Nobody, "add", "added";
    /// Until when a device can be added by the code with this hash.
    DeviceCode: Key, Holds::Text(20), Silent, Nobody, "offer", "offered";
    /// What a device is called.
    DeviceName: Key, Holds::Text(100), Silent, Nobody, "name", "named";
    /// The hash of what devices can be added by at any time.
    Password: Oneself, Holds::Text(32), Silent, Nobody, "set", "set";
    /// What an app says of itself when it registers. An app is somebody without a name.
    App: Oneself, Holds::Text(1_000), Silent, Nobody, "register", "registered";
    /// How apps are to post and to show the person, as they wrote it.
    Preferences: Oneself, Holds::Text(1_000), Silent, Oneself, "prefer", "preferred";
    /// The time up to which the home timeline was read, as the number of its clock.
    HomeRead: Oneself, Holds::Text(20), Silent, Nobody, "read", "read";
    /// Notifications of this time and earlier are not listed any more, as the number of the clock.
    NotificationsCleared: Oneself, Holds::Text(20), Silent, Nobody, "clear", "cleared";
    /// Posts with a hashtag are in one's timeline.
    FollowTag: Tag, Holds::Switch, Silent, Oneself, "join", "joined";
    /// Until when somebody may register who shows the text with this hash. Set by operators.
    Invite: Key, Holds::Text(20), Silent, Nobody, "invite", "invited";
    /// Takes nothing from a person, and shows nothing of theirs. Set by operators, or by the person: that ends the account, for good.
    Suspend: Person, Holds::Switch, Silent, Everybody, "suspend", "suspended";
    /// Hides a post from everybody. Set by operators.
    Remove: Post, Holds::Switch, Silent, Everybody, "remove", "removed";
}

impl Setting {
    /// The texts that a person leaves about oneself. They are emptied when the account is deleted.
    pub(crate) fn texts_about_oneself() -> impl Iterator<Item = Self> {
        let is_text = |rule: Rule| matches!(rule, Rule { about: Concerns::Oneself, holds: Holds::Text(_), .. });
        Self::ALL.iter().copied().filter(move |setting| is_text(setting.rule()) && setting.is_exported())
    }

    /// Whether operators set it.
    pub(super) fn is_for_operators(self) -> bool {
        matches!(self, Self::Invite | Self::Suspend | Self::Remove)
    }

    /// Whether everybody may know what somebody has set.
    pub(crate) fn is_public(self) -> bool {
        self.rule().known_to == KnownTo::Everybody
    }

    /// Whether it leaves the cluster in an export.
    pub(in crate::service) fn is_exported(self) -> bool {
        self.rule().known_to != KnownTo::Nobody
    }
}
