//! Converts queries and subscriptions.

use crate::model::record::RecordKey;
use crate::model::requests::query::{PostsQuery, Query, Related, Scope, StreamKind, Timeline};
use crate::wire::v1::read::{self as v1, LiveList, PostList, Question};
use crate::wire::v1::setting::Setting;

impl From<PostList> for Timeline {
    fn from(list: PostList) -> Self {
        match list {
            PostList::Home => Self::Home,
            PostList::By(name) => Self::By(name),
            PostList::Everybody => Self::Public,
            PostList::Hashtag(tag) => Self::Hashtag(tag),
            PostList::Marked(setting) => Self::Marked(setting.into()),
            PostList::Thread(post) => Self::Thread(post),
            PostList::Search(words) => Self::Search(words),
            PostList::At(hlc) => Self::At(hlc),
            PostList::Profile(name) => Self::Profile(name),
            PostList::PinnedBy(name) => Self::PinnedBy(name),
            PostList::Versions(post) => Self::Versions(post),
        }
    }
}

impl PostsQuery {
    /// The closest query that an older process has. That process lists unlisted posts among everybody's.
    fn into_v1(self) -> Option<Question> {
        let Self { of, mut limit, since, before, after, floor: _ } = self;
        let of = match of {
            Timeline::Home | Timeline::HomeWithHistory => PostList::Home,
            Timeline::By(name) => PostList::By(name),
            Timeline::Public | Timeline::Readable | Timeline::Local => PostList::Everybody,
            Timeline::Hashtag(tag) => PostList::Hashtag(tag),
            Timeline::Marked(collection) => PostList::Marked(Setting::of(collection)?),
            Timeline::Thread(post) => PostList::Thread(post),
            Timeline::Search(words) => PostList::Search(words),
            Timeline::At(hlc) => PostList::At(hlc),
            Timeline::Profile(name) => PostList::Profile(name),
            Timeline::PinnedBy(name) => PostList::PinnedBy(name),
            Timeline::Versions(post) => PostList::Versions(post),
            Timeline::One(post) => {
                // The one version that fits is the newest.
                limit = 1;
                PostList::Versions(post)
            }
            Timeline::Direct | Timeline::Conversation(_) | Timeline::List(_) => return None,
            Timeline::Quotes(_) | Timeline::Remote | Timeline::Context(_) | Timeline::OwnBoost(_) => return None,
        };
        Some(Question::Timeline { of, limit, since, before, after })
    }
}

impl From<LiveList> for StreamKind {
    fn from(list: LiveList) -> Self {
        match list {
            LiveList::Home => Self::Home,
            LiveList::Notifications => Self::Notifications,
            LiveList::Everybody => Self::Public,
            LiveList::By(name) => Self::By(name),
            LiveList::Hashtag(tag) => Self::Hashtag(tag),
            LiveList::Marked(setting) => Self::Marked(setting.into()),
        }
    }
}

impl StreamKind {
    #[doc(hidden)]
    pub fn into_v1(self) -> Option<LiveList> {
        Some(match self {
            Self::Home => LiveList::Home,
            Self::Notifications => LiveList::Notifications,
            Self::Public => LiveList::Everybody,
            Self::By(name) => LiveList::By(name),
            Self::Hashtag(tag) => LiveList::Hashtag(tag),
            Self::Marked(collection) => LiveList::Marked(Setting::of(collection)?),
            Self::Direct | Self::List(_) => return None,
        })
    }
}

impl From<v1::Related> for Related {
    fn from(related: v1::Related) -> Self {
        match related {
            v1::Related::Of(name, setting) => Self::Of(name, setting.into()),
            v1::Related::To(name, setting) => Self::To(name, setting.into()),
            v1::Related::ToPost(post, setting) => Self::ToPost(post, setting.into()),
        }
    }
}

impl Related {
    fn into_v1(self) -> Option<v1::Related> {
        Some(match self {
            Self::Of(name, collection) => v1::Related::Of(name, Setting::of(collection)?),
            Self::To(name, collection) => v1::Related::To(name, Setting::of(collection)?),
            Self::ToPost(post, collection) => v1::Related::ToPost(post, Setting::of(collection)?),
            Self::FollowRequests | Self::FamiliarFollowers(_) => return None,
        })
    }
}

impl From<Question> for Query {
    fn from(question: Question) -> Self {
        match question {
            Question::WhoAmI => Self::WhoAmI,
            Question::List { part, after } => Self::Names { part, after },
            Question::Timeline { of, limit, since, before, after } => {
                Self::Posts(PostsQuery { of: of.into(), limit, since, before, after, floor: None })
            }
            Question::Profile(name) => Self::Profile(name),
            Question::Devices => Self::Devices,
            Question::People { text, after } => Self::SearchAccounts { text, after },
            Question::Notifications { read, before, limit } => Self::Notifications { read, before, limit },
            Question::Profiles(names) => Self::Profiles(names),
            Question::Related { people, before, limit } => Self::Related { accounts: people.into(), before, limit },
            Question::Relations(names) => Self::Relationships(names),
            Question::Own(setting) => Self::Record(setting.into(), RecordKey::Own),
            Question::App(app) => Self::App(app),
            Question::Hashtags(prefix) => Self::Hashtags(prefix),
            Question::FollowedTags => Self::FollowedTags,
            Question::Totals => Self::Totals,
            Question::Export(cursor) => Self::Export(cursor, Scope::Unrestricted),
        }
    }
}

impl Query {
    /// The closest query that an older process has.
    #[doc(hidden)]
    pub fn into_v1(self) -> Option<Question> {
        Some(match self {
            Self::WhoAmI => Question::WhoAmI,
            Self::Names { part, after } => Question::List { part, after },
            Self::Posts(query) => query.into_v1()?,
            Self::Profile(name) => Question::Profile(name),
            Self::Devices => Question::Devices,
            Self::SearchAccounts { text, after } => Question::People { text, after },
            Self::Notifications { read, before, limit } => Question::Notifications { read, before, limit },
            Self::Profiles(names) => Question::Profiles(names),
            Self::Related { accounts, before, limit } => {
                Question::Related { people: accounts.into_v1()?, before, limit }
            }
            Self::Relationships(names) => Question::Relations(names),
            Self::Record(collection, RecordKey::Own) => Question::Own(Setting::of(collection)?),
            Self::App(app) => Question::App(app),
            Self::Hashtags(prefix) => Question::Hashtags(prefix),
            Self::FollowedTags => Question::FollowedTags,
            Self::Totals => Question::Totals,
            Self::Jobs(..) | Self::Standing(_) | Self::AccountRecord(..) => return None,
            Self::MediaFiles(..) | Self::MediaUsage(_) | Self::Admin(_) | Self::SitePictures => return None,
            Self::Invites(_) | Self::Mailboxes(_) | Self::Entrance(_) | Self::AutoDelete(_) | Self::Security => {
                return None;
            }
            Self::RelatedByTime(..) | Self::FollowedTagsByTime(_) | Self::Directory { .. } | Self::AppToken(_) => {
                return None;
            }
            Self::Export(cursor, _) => Question::Export(cursor),
            Self::Records(..) | Self::Personal(_) | Self::Calendar | Self::Version | Self::Federation(_) => {
                return None;
            }
            Self::Trends { .. } | Self::Suggestions(_) | Self::Activity(_) => return None,
            Self::Record(..) | Self::Conversations { .. } | Self::Conversation(_) | Self::ClusterRecords(..) => {
                return None;
            }
        })
    }
}

impl PostList {
    /// The list for a search text: a hashtag if the text is one, or else a search for its words.
    pub fn searched(text: &str) -> Self {
        if let Timeline::Hashtag(tag) = Timeline::searched(text) {
            Self::Hashtag(tag)
        } else {
            Self::Search(text.to_owned())
        }
    }
}

impl Question {
    /// Whether it reads a short page of the home timeline, which is the most frequent query.
    pub fn is_page(&self) -> bool {
        Query::from(self.clone()).is_home_page()
    }

    /// Whether it may scan all posts, all accounts, or a list that a user can make very long.
    pub fn is_long(&self) -> bool {
        Query::from(self.clone()).is_long()
    }
}
