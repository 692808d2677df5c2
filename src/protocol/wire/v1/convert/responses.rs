//! Converts responses and stream events.

use crate::model::record::Value;
use crate::model::requests::export::ExportItem;
use crate::model::requests::response::{
    Notification, NotificationKind, PostDetails, PostView, QueryResponse, StreamEvent,
};
use crate::model::users::account::{FollowState, Profile, Relationship};
use crate::wire::v1::read::{self as v1, Answer, FeedItem, Relation, ShownPost};
use crate::wire::v1::setting::Setting;
use crate::wire::v1::write::Exported;

/// Converts each item upwards.
fn up<A: Into<B>, B>(items: Vec<A>) -> Vec<B> {
    items.into_iter().map(Into::into).collect()
}

/// Converts each item downwards, and drops those that version 1 cannot express.
fn down<A, B>(items: Vec<A>, into_v1: fn(A) -> Option<B>) -> Vec<B> {
    items.into_iter().filter_map(into_v1).collect()
}

impl From<ShownPost> for PostView {
    fn from(ShownPost { id, author, timestamp, seq, text, cursor, details }: ShownPost) -> Self {
        let v1::PostDetails {
            user,
            made,
            edited,
            reply_to,
            reply_to_made,
            boosted_by,
            likes,
            boosts,
            replies,
            mine,
            presentation,
        } = details;
        let details = PostDetails {
            user,
            created: made,
            edited,
            reply_to,
            reply_to_created: reply_to_made,
            boosted_by,
            likes,
            boosts,
            replies,
            marks: up(mine),
            presentation,
            ..PostDetails::default()
        };
        Self { id, author, timestamp, seq, text, cursor, details }
    }
}

impl PostView {
    #[doc(hidden)]
    pub fn into_v1(mut self) -> Option<ShownPost> {
        self.without_markup();
        self.keep_start();
        let Self { id, author, timestamp, seq, text, cursor, details } = self;
        if details.restriction.is_some() || details.members_only.is_some() {
            return None;
        }
        // A version 1 client knows no attachments, and has never seen an empty text.
        let text = if text.is_empty() { "[attachment]".to_owned() } else { text };
        let PostDetails {
            user,
            created,
            edited,
            reply_to,
            reply_to_created,
            boosted_by,
            likes,
            boosts,
            replies,
            marks,
            presentation,
            ..
        } = details;
        let details = v1::PostDetails {
            user,
            made: created,
            edited,
            reply_to,
            reply_to_made: reply_to_created,
            boosted_by,
            likes,
            boosts,
            replies,
            mine: down(marks, Setting::of),
            presentation,
        };
        Some(ShownPost { id, author, timestamp, seq, text, cursor, details })
    }
}

impl From<v1::Notification> for Notification {
    fn from(v1::Notification { kind, by, timestamp, post }: v1::Notification) -> Self {
        let kind = match kind {
            v1::NotificationKind::Mention => NotificationKind::Mention,
            v1::NotificationKind::Reply => NotificationKind::Reply,
            v1::NotificationKind::Join => NotificationKind::Follow,
            v1::NotificationKind::Like => NotificationKind::Like,
            v1::NotificationKind::Boost => NotificationKind::Boost,
        };
        Self { kind, by, timestamp, post: post.map(Into::into), warning: None, notice: None, date: None }
    }
}

impl Notification {
    #[doc(hidden)]
    pub fn into_v1(self) -> Option<v1::Notification> {
        let kind = match self.kind {
            NotificationKind::Mention | NotificationKind::Quote => v1::NotificationKind::Mention,
            NotificationKind::Reply => v1::NotificationKind::Reply,
            NotificationKind::Follow => v1::NotificationKind::Join,
            NotificationKind::Like => v1::NotificationKind::Like,
            NotificationKind::Boost => v1::NotificationKind::Boost,
            NotificationKind::FollowRequest
            | NotificationKind::Update
            | NotificationKind::Status
            | NotificationKind::Poll
            | NotificationKind::Site
            | NotificationKind::Warning => return None,
        };
        let post = match self.post {
            Some(post) => Some(post.into_v1()?),
            None => None,
        };
        Some(v1::Notification { kind, by: self.by, timestamp: self.timestamp, post })
    }
}

impl From<FeedItem> for StreamEvent {
    fn from(item: FeedItem) -> Self {
        match item {
            FeedItem::Post(post) => Self::Post(post.into()),
            FeedItem::Edited(post) => Self::Edited(post.into()),
            FeedItem::Deleted { post, made, cursor } => Self::Deleted { post, created: made, cursor },
            FeedItem::Gone { made, cursor } => Self::Gone { created: made, cursor },
            FeedItem::Notification { notification, cursor } => {
                Self::Notification { notification: notification.into(), cursor }
            }
        }
    }
}

impl StreamEvent {
    #[doc(hidden)]
    pub fn into_v1(self) -> Option<FeedItem> {
        Some(match self {
            Self::Post(post) => FeedItem::Post(post.into_v1()?),
            Self::Edited(post) => FeedItem::Edited(post.into_v1()?),
            Self::Deleted { post, created, cursor } => FeedItem::Deleted { post, made: created, cursor },
            Self::Gone { created, cursor } => FeedItem::Gone { made: created, cursor },
            Self::Notification { notification, cursor } => {
                FeedItem::Notification { notification: notification.into_v1()?, cursor }
            }
        })
    }
}

impl From<v1::Profile> for Profile {
    fn from(profile: v1::Profile) -> Self {
        let v1::Profile { user, name, display_name, about, preferences, last_post, posts, joined, joined_by, since } =
            profile;
        let following = joined;
        let followers = joined_by;
        Self {
            user,
            name,
            display_name,
            about,
            preferences,
            last_post,
            posts,
            following,
            followers,
            since,
            ..Self::default()
        }
    }
}

impl Profile {
    fn into_v1(self) -> v1::Profile {
        let Self {
            user, name, display_name, about, preferences, last_post, posts, following, followers, since, ..
        } = self;
        v1::Profile {
            user,
            name,
            display_name,
            about,
            preferences,
            last_post,
            posts,
            joined: following,
            joined_by: followers,
            since,
        }
    }
}

impl From<Relation> for Relationship {
    fn from(Relation { user, joined, joined_by, muted, blocked }: Relation) -> Self {
        let [outgoing, incoming] =
            [joined, joined_by].map(|follows| if follows { FollowState::Following } else { FollowState::None });
        Self { user, outgoing, incoming, muted, blocked, ..Self::default() }
    }
}

impl Relationship {
    fn into_v1(self) -> Relation {
        let [joined, joined_by] = [self.outgoing, self.incoming].map(|state| state == FollowState::Following);
        Relation { user: self.user, joined, joined_by, muted: self.muted, blocked: self.blocked }
    }
}

impl From<Exported> for ExportItem {
    fn from(Exported { at, user, name, key, request, payload, about, cursor }: Exported) -> Self {
        Self {
            at,
            user,
            name,
            key,
            request,
            payload: payload.into(),
            about,
            cursor,
            restricted: None,
            post_created: None,
            post_recipients: None,
            is_private_boost: None,
            is_pending: None,
        }
    }
}

impl ExportItem {
    fn into_v1(self) -> Option<Exported> {
        let Self { at, user, name, key, request, payload, about, cursor, restricted: None, .. } = self else {
            return None;
        };
        Some(Exported { at, user, name, key, request, payload: payload.within_v1_limits()?.into_v1()?, about, cursor })
    }
}

impl From<Answer> for QueryResponse {
    fn from(answer: Answer) -> Self {
        match answer {
            Answer::WhoAmI { name, registered, key } => Self::WhoAmI { name, registered, key },
            Answer::Names { names, next } => Self::Names { names, next },
            Answer::Posts { posts, more, cursor } => Self::new_posts(up(posts), more, cursor),
            Answer::People { people, next } => Self::Profiles { profiles: up(people), next },
            Answer::Notifications { found, cursor } => Self::new_notifications(up(found), cursor, None),
            Answer::FirstNotifications { found, cursor, upto } => {
                Self::new_notifications(up(found), cursor, Some(upto))
            }
            Answer::Devices(devices) => Self::Devices(devices),
            Answer::Relations(relations) => Self::Relationships(up(relations)),
            Answer::Text(text) => Self::Value(text.try_into().map_or(Value::Off, Value::Text)),
            Answer::Totals { people, posts } => Self::Totals { accounts: people, posts },
            Answer::Exported { lines, cursor, more } => Self::Exported { items: up(lines), cursor, more },
            Answer::OnlyHidden { upto } => Self::OnlyHidden { upto },
        }
    }
}

impl QueryResponse {
    /// `None` for the response to a query that version 1 lacks.
    #[doc(hidden)]
    pub fn into_v1(self) -> Option<Answer> {
        Some(match self {
            Self::Trends(_) | Self::Suggestions(_) | Self::Activity(_) => return None,
            Self::WhoAmI { name, registered, key } => Answer::WhoAmI { name, registered, key },
            Self::Names { names, next } => Answer::Names { names, next },
            Self::Posts { posts, more, cursor, .. } => {
                Answer::Posts { posts: down(posts, PostView::into_v1), more, cursor }
            }
            Self::Profiles { profiles, next } => {
                Answer::People { people: profiles.into_iter().map(Profile::into_v1).collect(), next }
            }
            Self::Notifications { found, cursor, next, .. } => {
                let found = down(found, Notification::into_v1);
                match next {
                    Some(upto) => Answer::FirstNotifications { found, cursor, upto },
                    None => Answer::Notifications { found, cursor },
                }
            }
            Self::Devices(devices) => Answer::Devices(devices),
            Self::Relationships(all) => Answer::Relations(all.into_iter().map(Relationship::into_v1).collect()),
            Self::Value(value) => Answer::Text(value.into_text().map(String::from).unwrap_or_default()),
            Self::Totals { accounts, posts } => Answer::Totals { people: accounts, posts },
            Self::Exported { items, cursor, more } => {
                Answer::Exported { lines: down(items, ExportItem::into_v1), cursor, more }
            }
            Self::OnlyHidden { upto } => Answer::OnlyHidden { upto },
            Self::DatedProfiles(_) | Self::DatedTags(_) => return None,
            Self::Conversations { .. } | Self::ClusterRecords { .. } | Self::Records { .. } => return None,
        })
    }
}
