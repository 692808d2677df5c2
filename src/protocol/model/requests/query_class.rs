//! The classes of queries by which a primary schedules them.

use super::query::{AdminQuery, ListPart, PostsQuery, Query, Timeline};
use super::standing_query::StandingQuery;
use crate::model::users::personal::PersonalQuery;
use crate::model::users::sign_up_guards::EntranceQuery;
use gaggle_base::limits;

impl Query {
    /// Whether it reads a short page of the home timeline. That is the most frequent query, and is served from the cache.
    pub fn is_home_page(&self) -> bool {
        matches!(
            self,
            Self::Posts(PostsQuery { of: Timeline::Home | Timeline::HomeWithHistory, since: None, after: None, limit, .. })
                if *limit <= limits::TIMELINE_POSTS * 2
        )
    }

    /// Whether its response has the state of an inbox.
    pub fn opens_inbox(&self) -> bool {
        matches!(self, Self::Personal(PersonalQuery::Inbox(_) | PersonalQuery::InboxPage(None, ..)))
    }

    /// Whether it reads a single post by its id.
    pub fn is_one_post(&self) -> bool {
        matches!(self, Self::Posts(PostsQuery { of: Timeline::One(_), .. }))
    }

    /// Whether it may scan all posts, all accounts, or a list that a user can make very long.
    pub fn is_long(&self) -> bool {
        match self {
            Self::Posts(query) => query.since.is_some() || matches!(query.of, Timeline::Search(_)),
            Self::SearchAccounts { .. } | Self::Related { .. } | Self::Export(..) | Self::Devices => true,
            Self::Names { part, .. } => *part == ListPart::JoinedBy,
            Self::Notifications { before, .. } => before.is_some(),
            Self::Conversations { .. } | Self::MediaUsage(_) => true,
            Self::Trends { .. } | Self::Suggestions(_) | Self::Activity(_) => true,
            Self::RelatedByTime(..) | Self::Directory { .. } => true,
            Self::Personal(PersonalQuery::InboxPage(before, ..)) => before.is_some(),
            Self::Personal(query) => {
                matches!(
                    query,
                    PersonalQuery::FollowedMatches(_)
                        | PersonalQuery::ListMembers(..)
                        | PersonalQuery::FeaturedTagUses(_)
                        | PersonalQuery::FilteredNotifications
                        | PersonalQuery::DeletedBy(_)
                )
            }
            Self::FollowedTagsByTime(_) | Self::AppToken(_) => false,
            Self::Jobs(..) | Self::AccountRecord(..) => false,
            Self::Entrance(query) => matches!(query, EntranceQuery::Holders(_)),
            Self::Standing(query) => query.own_data().map_or(*query != StandingQuery::Strikes, |own| own.is_long()),
            Self::Invites(_) | Self::Mailboxes(_) | Self::AutoDelete(_) => true,
            Self::Security | Self::Calendar | Self::Version | Self::Federation(_) => false,
            Self::MediaFiles(..) | Self::SitePictures => false,
            Self::Admin(query) => !matches!(query, AdminQuery::Site | AdminQuery::Account(_)),
            Self::ClusterRecords(..) | Self::Records(..) => false,
            Self::WhoAmI | Self::Profile(_) | Self::Profiles(_) | Self::Relationships(_) | Self::Record(..) => false,
            Self::App(_) | Self::Hashtags(_) | Self::FollowedTags | Self::Totals | Self::Conversation(_) => false,
        }
    }
}
