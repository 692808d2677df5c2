//! Reads. Those that take one query are declared in [`reads`].

use std::pin::Pin;

use tokio::time::Instant;

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::convert::to_usize;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::{capability, limits};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::ConversationId;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::export::{ExportCursor, ExportItem};
use gaggle_protocol::model::requests::post_selection::{Omitted, PostSelection};
use gaggle_protocol::model::requests::query::{ListPart, PostsQuery, Query, ReadOnes, Scope, TimeRange, Timeline};
use gaggle_protocol::model::requests::response::{Conversation, Notification, PostView, QueryResponse};
use gaggle_protocol::model::requests::standing_query::StandingQuery;
use gaggle_protocol::model::text::TextLimit;
use gaggle_protocol::model::users::account::{Device, Profile, Relationship};
use gaggle_protocol::order::Timestamp;
use gaggle_protocol::reads;
use gaggle_protocol::wire::client::{RequestBody, Response};

/// A page of a timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelinePage {
    /// The posts, oldest first.
    pub posts: Vec<PostView>,
    /// The position after these posts, for [`TimelineRequest::since`] and [`Client::subscribe`].
    pub cursor: VersionVector,
}

/// A timeline that is read when it is awaited: by default, the newest 20 posts of the home timeline.
#[derive(Debug)]
#[must_use = "nothing is read before this is awaited"]
pub struct TimelineRequest {
    client: Client,
    posts: Timeline,
    limit: u32,
    since: Option<VersionVector>,
    not_before: Option<Wall>,
    before: Option<Wall>,
    upto: Option<VersionVector>,
}

impl TimelineRequest {
    /// Reads this account's posts, whether or not the caller follows it.
    pub fn of(mut self, author: impl Into<String>) -> Self {
        self.posts = Timeline::By(author.into());
        self
    }

    /// Reads another timeline, such as a thread, a hashtag or the results of a search.
    pub fn posts(mut self, posts: Timeline) -> Self {
        self.posts = posts;
        self
    }

    /// Sets the maximum number of posts, up to [`limits::TIMELINE_POSTS_MAX`].
    pub fn limit(mut self, limit: u32) -> Self {
        self.limit = limit.min(limits::TIMELINE_POSTS_MAX);
        self
    }

    /// Reads the first posts after this cursor, instead of the newest.
    pub fn since(mut self, cursor: impl Into<Option<VersionVector>>) -> Self {
        self.since = cursor.into();
        self
    }

    /// Omits posts from before this time.
    pub fn not_before(mut self, time: impl Into<Option<Wall>>) -> Self {
        self.not_before = time.into();
        self
    }

    /// Omits posts from this time on.
    pub fn before(mut self, time: impl Into<Option<Wall>>) -> Self {
        self.before = time.into();
        self
    }

    /// Omits posts after this cursor. With a post's own cursor, that post is included.
    pub fn upto(mut self, cursor: impl Into<Option<VersionVector>>) -> Self {
        self.upto = cursor.into();
        self
    }

    /// Reads in as many responses as it takes: back from the newest post, or on from the cursor.
    async fn read(mut self) -> Result<TimelinePage, ClientError> {
        let mut pages = Vec::new();
        let mut newest = None;
        let mut before = match self.before {
            Some(time) => first_of(self.client.calendar().await?.timestamp(time)),
            None => None,
        };
        loop {
            // Ask for all that is still wanted, though no response holds so much: only then `more` reports a rest.
            let mut body =
                PostsQuery { since: self.since.clone(), before, ..PostsQuery::newest(self.posts.clone(), self.limit) };
            if self.upto.is_some() && self.since.is_none() {
                // The server does not know of this end, and begins with the newest.
                body.limit = limits::TIMELINE_POSTS_MAX;
            }
            let (mut posts, mut more, cursor) = self.client.posts(self.client.deadline(), body).await?;
            let first = posts.first().map(|post| post.timestamp);
            let last = posts.last().map(|post| post.cursor.clone());
            let is_early = |post: &PostView| self.not_before.is_some_and(|time| post.listed_at() < time);
            // Before a post that is too early come only earlier ones.
            more &= self.since.is_some() || !posts.first().is_some_and(is_early);
            let is_late =
                |post: &PostView| self.upto.as_ref().is_some_and(|upto| upto.get(post.timestamp.origin) < post.seq);
            posts.retain(|post| !is_early(post) && !is_late(post));
            if self.since.is_none() {
                posts.drain(..posts.len().saturating_sub(to_usize(self.limit)));
            }
            self.limit = self.limit.saturating_sub(u32::try_from(posts.len()).unwrap_or(u32::MAX));
            pages.push(posts);
            let cursor = match (&self.since, last) {
                (None, _) => newest.get_or_insert(cursor).clone(),
                (Some(_), Some(last)) if more => last,
                (Some(_), _) => cursor,
            };
            // A thread has no pages: its one response holds what fits.
            let is_thread = matches!(self.posts, Timeline::Thread(_) | Timeline::Context(_));
            let is_past = self.since.is_some() && self.upto.as_ref().is_some_and(|upto| cursor.covers(upto));
            if !more || self.limit == 0 || first.is_none() || is_thread || is_past {
                if self.since.is_none() {
                    pages.reverse();
                }
                return Ok(TimelinePage { posts: pages.into_iter().flatten().collect(), cursor });
            }
            match &mut self.since {
                None => before = first,
                Some(since) => *since = cursor,
            }
        }
    }
}

/// A timestamp that is not after any other with this clock value, for `before` in a query.
pub fn first_of(hlc: Hlc) -> Option<Timestamp> {
    Timestamp::first_of(hlc)
}

/// A page of a timeline, by the timestamps of its posts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PageOf {
    /// The newest posts, or the newest before this one.
    Newest {
        /// The exclusive upper bound.
        before: Option<Hlc>,
    },
    /// The first posts after this one.
    After(Hlc),
}

impl IntoFuture for TimelineRequest {
    type Output = Result<TimelinePage, ClientError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.read())
    }
}

/// The caller's account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    /// The name, with a suffix if another account claimed it first.
    pub name: String,
    /// The account's id.
    pub user: UserId,
}

impl Client {
    /// The account that the identity acts for.
    pub async fn who_am_i(&self) -> Result<Account, ClientError> {
        let take = |response| {
            let QueryResponse::WhoAmI { name, key, .. } = response else { return None };
            Some(Account { name, user: UserId::of(&key) })
        };
        self.query(Query::WhoAmI, take).await
    }

    /// The names of all users, of the accounts that the caller follows, or of its followers; sorted case-insensitively.
    pub async fn list(&self, part: ListPart) -> Result<Vec<String>, ClientError> {
        let mut all = Vec::new();
        let mut after = String::new();
        loop {
            let (names, next) = self.query(Query::Names { part, after }, take_names).await?;
            all.extend(names);
            let Some(next) = next else { return Ok(all) };
            after = next;
        }
    }

    /// The hashtags that the caller follows, without `#`.
    pub async fn followed_tags(&self) -> Result<Vec<String>, ClientError> {
        Ok(self.query(Query::FollowedTags, take_names).await?.0)
    }

    /// The caller's devices.
    pub async fn devices(&self) -> Result<Vec<Device>, ClientError> {
        let take = |response| if let QueryResponse::Devices(devices) = response { Some(devices) } else { None };
        self.query(Query::Devices, take).await
    }

    /// Prepares a read of the home timeline. Refine the request, and then await it.
    pub fn timeline(&self) -> TimelineRequest {
        TimelineRequest {
            client: self.clone(),
            posts: Timeline::Home,
            limit: limits::TIMELINE_POSTS,
            since: None,
            not_before: None,
            before: None,
            upto: None,
        }
    }

    /// Reads one page of a timeline, the oldest post first.
    pub async fn page(&self, of: Timeline, page: PageOf, limit: u32) -> Result<Vec<PostView>, ClientError> {
        let (before, after) = match page {
            PageOf::Newest { before } => (before, None),
            PageOf::After(after) => (None, Some(after)),
        };
        // A search that scans far returns what it has found so far, and a caller may take a short page for the last one.
        if matches!(of, Timeline::Search(_)) {
            let range = TimeRange { before, limit: limit.min(limits::ANSWER_POSTS_MAX), ..TimeRange::ALL };
            return Ok(self.select(of, &PostSelection::ALL, range).await?.into_iter().rev().collect());
        }
        let query = PostsQuery { before: before.and_then(first_of), after, ..PostsQuery::newest(of, limit) };
        Ok(self.posts(self.deadline(), query).await?.0)
    }

    /// Reads the selected posts of a timeline in a range, the newest first. It returns fewer than the range's limit only
    /// if there are no more. A search cannot be read from its oldest end.
    pub async fn select(
        &self,
        of: Timeline,
        selection: &PostSelection,
        range: TimeRange,
    ) -> Result<Vec<PostView>, ClientError> {
        self.select_metered(of, selection, range, || Ok(())).await
    }

    /// As [`Self::select`], but calls `charge` before each query after the first, and stops at its error.
    pub async fn select_metered<E: From<ClientError>>(
        &self,
        of: Timeline,
        selection: &PostSelection,
        range: TimeRange,
        charge: impl Fn() -> Result<(), E>,
    ) -> Result<Vec<PostView>, E> {
        let deadline = self.deadline();
        let is_marked = matches!(of, Timeline::Marked(_));
        let is_inside = |at: Hlc| Some(at) > range.after && range.before.is_none_or(|before| at < before);
        // A post that two hosts accepted may be listed below its own id.
        let is_bound = |post: &PostView| {
            Some(post.details.created) == range.before && post.details.boosted_by.is_none() && !is_marked
        };
        let mut query = PostsQuery {
            before: range.before.and_then(first_of),
            after: range.from_oldest.then(|| range.after.unwrap_or_default()),
            floor: Some(range.after.map_or(Hlc::ZERO, |after| Hlc(after.0.saturating_add(1)))),
            selection: self.sendable(selection).await?,
            ..PostsQuery::newest(of, range.limit.min(limits::ANSWER_POSTS_MAX))
        };
        let mut found = Vec::new();
        loop {
            let (mut posts, more, _) = self.posts(deadline, query.clone()).await?;
            if !range.from_oldest {
                posts.reverse();
            }
            let last = posts.last().map(|post| post.timestamp);
            let has_more = more || posts.len() == to_usize(query.limit);
            // During an upgrade the primary does not get the selection.
            posts.retain(|post| is_inside(post.timestamp.hlc) && !is_bound(post) && selection.admits(post));
            // Posts are large, and most pages are one response, which this does not copy.
            if found.is_empty() {
                found = posts
            } else {
                found.extend(posts)
            }

            let Some(last) = last.filter(|last| has_more && is_inside(last.hlc) && found.len() < to_usize(range.limit))
            else {
                break;
            };
            charge()?;
            query.limit = query.limit.saturating_mul(2).min(limits::ANSWER_POSTS_MAX);
            if range.from_oldest { query.after = Some(last.hlc) } else { query.before = Some(last) }
        }
        found.truncate(to_usize(range.limit));
        if range.from_oldest {
            found.reverse();
        }
        Ok(found)
    }

    /// The post with a timestamp, its ancestors and the replies below it, the oldest first. It may be empty for a
    /// [lone post](Omitted::LonePost).
    pub async fn context(&self, at: Hlc) -> Result<Vec<PostView>, ClientError> {
        let selection = self.sendable(&PostSelection::ALL.without([Omitted::LonePost])).await?;
        let query = PostsQuery { selection, ..PostsQuery::newest(Timeline::Context(at), limits::ANSWER_POSTS_MAX) };
        Ok(self.posts(self.deadline(), query).await?.0)
    }

    /// A selection for a query, unless it selects everything or a primary may not understand it.
    async fn sendable(&self, selection: &PostSelection) -> Result<Option<Box<PostSelection>>, ClientError> {
        let is_sent = *selection != PostSelection::ALL && self.supports(capability::SELECTIONS).await?;
        Ok(is_sent.then(|| Box::new(selection.clone())))
    }

    /// One response with posts, whether there are more, and its cursor. It continues past posts that the reader does not get.
    async fn posts(
        &self,
        deadline: Instant,
        mut query: PostsQuery,
    ) -> Result<(Vec<PostView>, bool, VersionVector), ClientError> {
        loop {
            match self.query_until(deadline, Query::Posts(query.clone()), Some).await {
                Ok(QueryResponse::Posts { posts, more, cursor, .. }) => return Ok((posts, more, cursor)),
                Ok(QueryResponse::OnlyHidden { upto, .. }) if query.after.is_some() => query.after = Some(upto),
                Ok(QueryResponse::OnlyHidden { upto, .. }) => query.before = first_of(upto),
                Ok(_) => return Err(ClientError::Protocol("it is the response to another query".into())),
                Err(ClientError::Refused(error))
                    if error.code == ErrorCode::UnknownPost
                        && matches!(query.of, Timeline::At(_) | Timeline::One(_)) =>
                {
                    return Ok(Default::default());
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// The cursor from which a stream delivers only what is new from now on.
    pub async fn now(&self) -> Result<VersionVector, ClientError> {
        Ok(self.timeline().limit(1).await?.cursor)
    }

    /// Reads an account's profile, or the caller's for `None`.
    pub async fn profile(&self, name: Option<String>) -> Result<Profile, ClientError> {
        self.read(reads::accounts::profile(name)).await
    }

    /// The profiles that a query returns, such as [`Query::related`].
    pub async fn profiles(&self, query: Query) -> Result<Vec<Profile>, ClientError> {
        self.query(
            query,
            |response| if let QueryResponse::Profiles { profiles, .. } = response { Some(profiles) } else { None },
        )
        .await
    }

    /// The caller's relationships with these accounts. Unknown names are omitted.
    pub async fn relationships(&self, names: Vec<String>) -> Result<Vec<Relationship>, ClientError> {
        self.read(reads::accounts::relationships(names)).await
    }

    /// The text of the caller's only record in a collection; empty if it has none.
    pub async fn own_text(&self, collection: Collection) -> Result<String, ClientError> {
        let value = self.read(reads::records::value(collection, RecordKey::Own)).await?;
        Ok(value.into_text().map(String::from).unwrap_or_default())
    }

    /// One page of the accounts whose name or display name contains a text, and the `after` of the next page.
    pub async fn search_accounts(
        &self,
        text: String,
        after: String,
    ) -> Result<(Vec<Profile>, Option<String>), ClientError> {
        self.read(reads::accounts::search(text, after)).await
    }

    /// How long a post may be on this site. [`TextLimit::compose`] validates a text under that limit.
    pub async fn post_limit(&self) -> Result<TextLimit, ClientError> {
        self.read(reads::accounts::post_limit()).await
    }

    /// Up to [`limits::ANSWER_NOTIFICATIONS_MAX`] notifications before a timestamp, the newest first, and the cursor from
    /// which a stream of them continues.
    pub async fn notifications(
        &self,
        read: ReadOnes,
        mut before: Option<Timestamp>,
    ) -> Result<(Vec<Notification>, VersionVector), ClientError> {
        let mut limit = limits::ANSWER_NOTIFICATIONS_MAX;
        let deadline = self.deadline();
        let mut all = Vec::new();
        let mut first = None;
        loop {
            let take = |response| {
                if let QueryResponse::Notifications { found, cursor, next, .. } = response {
                    Some((found, cursor, next))
                } else {
                    None
                }
            };
            let query = Query::Notifications { read, before, limit };
            let (found, cursor, next) = match self.query_until(deadline, query, take).await {
                Ok(response) => response,
                // What was found is better than nothing.
                Err(_) if !all.is_empty() => break,
                Err(error) => return Err(error),
            };
            limit = limit.saturating_sub(u32::try_from(found.len()).unwrap_or(u32::MAX));
            all.extend(found);
            first.get_or_insert(cursor);
            before = next.and_then(first_of);
            if before.is_none() || limit == 0 {
                break;
            }
        }
        Ok((all, first.unwrap_or_default()))
    }

    /// Up to `limit` conversations whose last message is before a timestamp, the most recent first. One call returns at most
    /// [`limits::ANSWER_NOTIFICATIONS_MAX`].
    pub async fn conversations(&self, mut before: Option<Hlc>, limit: u32) -> Result<Vec<Conversation>, ClientError> {
        let deadline = self.deadline();
        let mut limit = limit.min(limits::ANSWER_NOTIFICATIONS_MAX);
        let mut all = Vec::new();
        loop {
            let (found, next) = self
                .query_until(deadline, Query::Conversations { before, limit, after: None }, take_conversations)
                .await?;
            limit = limit.saturating_sub(u32::try_from(found.len()).unwrap_or(u32::MAX));
            all.extend(found);
            before = next;
            if before.is_none() || limit == 0 {
                return Ok(all);
            }
        }
    }

    /// Up to `limit` conversations between two positions, the most recent first. They are those that directly follow the
    /// lower one. It needs [`capability::SELECTIONS`].
    pub async fn conversations_after(
        &self,
        after: Hlc,
        before: Option<Hlc>,
        limit: u32,
    ) -> Result<Vec<Conversation>, ClientError> {
        Ok(self.query(Query::Conversations { before, limit, after: Some(after) }, take_conversations).await?.0)
    }

    /// One conversation, unless the caller has no message in it or has removed it.
    pub async fn conversation(&self, id: ConversationId) -> Result<Option<Conversation>, ClientError> {
        Ok(self.query(Query::Conversation(id), take_conversations).await?.0.pop())
    }

    /// One page of the entries after a cursor, the cursor after it, and whether there is more. Only for operators.
    pub async fn export(
        &self,
        after: ExportCursor,
        scope: Scope,
    ) -> Result<(Vec<ExportItem>, ExportCursor, bool), ClientError> {
        self.read(reads::site::export(after, scope)).await
    }

    /// Sends one of the [`reads`].
    pub async fn read<T>(&self, read: reads::Read<T>) -> Result<T, ClientError> {
        self.query(read.query, read.decode).await
    }

    /// Sends any query. `take` picks the result from the response, and returns `None` for one of another kind.
    pub async fn query<T>(
        &self,
        query: Query,
        take: impl FnOnce(QueryResponse) -> Option<T>,
    ) -> Result<T, ClientError> {
        self.query_until(self.deadline(), query, take).await
    }

    async fn query_until<T>(
        &self,
        deadline: Instant,
        query: Query,
        take: impl FnOnce(QueryResponse) -> Option<T>,
    ) -> Result<T, ClientError> {
        let take = |response| if let Response::Queried(response) = response { take(response) } else { None };
        let query = if self.reads_own_data { StandingQuery::of_own_data(query) } else { query };
        self.call(RequestBody::Query(query), deadline, take).await
    }
}

fn take_names(response: QueryResponse) -> Option<(Vec<String>, Option<String>)> {
    if let QueryResponse::Names { names, next } = response { Some((names, next)) } else { None }
}

fn take_conversations(response: QueryResponse) -> Option<(Vec<Conversation>, Option<Hlc>)> {
    if let QueryResponse::Conversations { found, next, .. } = response { Some((found, next)) } else { None }
}
