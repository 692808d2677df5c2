//! Reads. A new kind of read is one method here: it makes a [`Question`] and picks the answer.

use std::pin::Pin;

use tokio::time::Instant;

use crate::client::error::ClientError;
use crate::client::handle::Client;
use crate::convert::to_usize;
use crate::error::ErrorCode;
use crate::id::{Origin, ProcessId, UserId, VersionVector};
use crate::limits;
use crate::service::device::Device;
use crate::service::entry::Timestamp;
use crate::service::export::{ExportCursor, Exported};
use crate::service::query::{
    Answer, ListPart, Notification, PostList, Profile, Question, ReadOnes, Relation, ShownPost,
};
use crate::service::set::Setting;
use crate::time::{Hlc, Wall};
use crate::wire::client::{ClusterStatus, RequestBody, Response};

/// Who a person is to the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    /// The name as it is shown: with a suffix if it is contested.
    pub name: String,
    /// The person's id.
    pub user: UserId,
}

/// Posts, and where they end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelinePage {
    /// The posts, oldest first.
    pub posts: Vec<ShownPost>,
    /// What comes after these posts: for [`TimelineRequest::since`] and [`Client::follow`].
    pub cursor: VersionVector,
}

/// A timeline that is read when it is awaited: one's own, and its newest 20 posts, unless told otherwise.
#[derive(Debug)]
#[must_use = "nothing is read before this is awaited"]
pub struct TimelineRequest<'a> {
    client: &'a Client,
    posts: PostList,
    limit: u32,
    since: Option<VersionVector>,
    not_before: Option<Wall>,
    before: Option<Wall>,
    upto: Option<VersionVector>,
}

impl TimelineRequest<'_> {
    /// The posts that this person made, joined or not.
    pub fn of(mut self, author: impl Into<String>) -> Self {
        self.posts = PostList::By(author.into());
        self
    }

    /// Other posts: a thread, a hashtag, what a search finds.
    pub fn posts(mut self, posts: PostList) -> Self {
        self.posts = posts;
        self
    }

    /// At most so many posts, up to [`limits::TIMELINE_POSTS_MAX`].
    pub fn limit(mut self, limit: u32) -> Self {
        self.limit = limit.min(limits::TIMELINE_POSTS_MAX);
        self
    }

    /// The first posts after this cursor, instead of the newest.
    pub fn since(mut self, cursor: impl Into<Option<VersionVector>>) -> Self {
        self.since = cursor.into();
        self
    }

    /// Only posts of this time and later.
    pub fn not_before(mut self, time: impl Into<Option<Wall>>) -> Self {
        self.not_before = time.into();
        self
    }

    /// Only posts before this time.
    pub fn before(mut self, time: impl Into<Option<Wall>>) -> Self {
        self.before = time.into();
        self
    }

    /// Only posts that came before what this cursor gives: the cursor of a post gives those up to that post.
    pub fn upto(mut self, cursor: impl Into<Option<VersionVector>>) -> Self {
        self.upto = cursor.into();
        self
    }

    /// Reads in as many answers as it takes: back from the newest post, or on from the cursor.
    async fn read(mut self) -> Result<TimelinePage, ClientError> {
        let (mut pages, mut newest) = (Vec::new(), None);
        let mut before = self.before.map(Hlc::at).and_then(first_of);
        loop {
            // Ask for all that is still wanted, though no answer holds so much: only then `more` tells of a rest.
            let mut body = PostsRequest { limit: self.limit, since: self.since.clone(), before, after: None };
            if self.upto.is_some() && self.since.is_none() {
                // Who answers does not know of this end, and begins with the newest.
                body.limit = limits::TIMELINE_POSTS_MAX;
            }
            let (mut posts, mut more, cursor) = self.client.posts(self.posts.clone(), body).await?;
            let (first, last) =
                (posts.first().map(|post| post.timestamp), posts.last().map(|post| post.cursor.clone()));
            let is_early = |at: Timestamp| self.not_before.is_some_and(|time| at.hlc.wall() < time);
            let is_late =
                |post: &ShownPost| self.upto.as_ref().is_some_and(|upto| upto.get(post.timestamp.origin) < post.seq);
            posts.retain(|post| !is_early(post.timestamp) && !is_late(post));
            if self.since.is_none() {
                posts.drain(..posts.len().saturating_sub(to_usize(self.limit)));
            }
            // Before a post that is too early come only earlier ones.
            more &= self.since.is_some() || !first.is_some_and(is_early);
            self.limit = self.limit.saturating_sub(u32::try_from(posts.len()).unwrap_or(u32::MAX));
            pages.push(posts);
            let cursor = match (&self.since, last) {
                (None, _) => newest.get_or_insert(cursor).clone(),
                (Some(_), Some(last)) if more => last,
                (Some(_), _) => cursor,
            };
            // A thread has no pages: its one answer holds what fits.
            let is_thread = matches!(self.posts, PostList::Thread(_));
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

/// Not after any timestamp of this clock: no host's name sorts before `-`.
pub(crate) fn first_of(hlc: Hlc) -> Option<Timestamp> {
    Some(Timestamp { hlc, origin: Origin { host: "-".parse().ok()?, incarnation: 0 } })
}

/// Which posts of a list one answer is to have.
#[derive(Debug, Clone)]
struct PostsRequest {
    limit: u32,
    since: Option<VersionVector>,
    before: Option<Timestamp>,
    after: Option<Hlc>,
}

/// A part of a list, by the clocks of its posts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PageOf {
    /// The newest posts, or the newest before this one.
    Newest {
        /// Not this one, nor what came after it.
        before: Option<Hlc>,
    },
    /// The first posts after this one.
    After(Hlc),
}

impl<'a> IntoFuture for TimelineRequest<'a> {
    type Output = Result<TimelinePage, ClientError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.read())
    }
}

impl Client {
    /// A timeline.
    pub fn timeline(&self) -> TimelineRequest<'_> {
        TimelineRequest {
            client: self,
            posts: PostList::Home,
            limit: limits::TIMELINE_POSTS,
            since: None,
            not_before: None,
            before: None,
            upto: None,
        }
    }

    /// One page of a list, oldest first.
    pub async fn page(&self, of: PostList, page: PageOf, limit: u32) -> Result<Vec<ShownPost>, ClientError> {
        let (before, after) = match page {
            PageOf::Newest { before } => (before.and_then(first_of), None),
            PageOf::After(after) => (None, Some(after)),
        };
        let request = PostsRequest { limit, since: None, before, after };
        self.posts(of, request).await.map(|(posts, ..)| posts)
    }

    /// One answer with posts, whether there are more, and its cursor. Goes on behind posts that the reader is not shown.
    async fn posts(
        &self,
        of: PostList,
        mut request: PostsRequest,
    ) -> Result<(Vec<ShownPost>, bool, VersionVector), ClientError> {
        let deadline = self.deadline();
        loop {
            let PostsRequest { limit, since, before, after } = request.clone();
            let question = Question::Timeline { of: of.clone(), limit, since, before, after };
            let take = |answer| {
                if let Answer::OnlyHidden { upto } = answer {
                    return Some(Err(upto));
                }
                let Answer::Posts { posts, more, cursor } = answer else { return None };
                Some(Ok((posts, more, cursor)))
            };
            let answer = match self.ask_until(deadline, question, take).await {
                Err(ClientError::Refused(refusal))
                    if refusal.code == ErrorCode::UnknownPost && matches!(of, PostList::At(_)) =>
                {
                    return Ok(Default::default());
                }
                answer => answer?,
            };
            match answer {
                Ok(answer) => return Ok(answer),
                Err(upto) if after.is_some() => request.after = Some(upto),
                Err(upto) => request.before = first_of(upto),
            }
        }
    }

    /// The names of all users, of those one has joined, or of those who joined one; sorted without case.
    pub async fn list(&self, part: ListPart) -> Result<Vec<String>, ClientError> {
        let (mut all, mut after) = (Vec::new(), String::new());
        loop {
            let take = |answer| if let Answer::Names { names, next } = answer { Some((names, next)) } else { None };
            let (names, next) = self.ask(Question::List { part, after }, take).await?;
            all.extend(names);
            match next {
                Some(next) => after = next,
                None => return Ok(all),
            }
        }
    }

    /// The profile of this person; none: one's own.
    pub async fn profile(&self, name: Option<String>) -> Result<Profile, ClientError> {
        let take = |answer| if let Answer::People { people, .. } = answer { people.into_iter().next() } else { None };
        self.ask(Question::Profile(name), take).await
    }

    /// The people of an answer.
    pub(crate) async fn profiles(&self, question: Question) -> Result<Vec<Profile>, ClientError> {
        self.ask(question, |answer| if let Answer::People { people, .. } = answer { Some(people) } else { None }).await
    }

    /// What is between oneself and these people. Names that nobody has are left out.
    pub(crate) async fn relations(&self, names: Vec<String>) -> Result<Vec<Relation>, ClientError> {
        let take = |answer| if let Answer::Relations(found) = answer { Some(found) } else { None };
        self.ask(Question::Relations(names), take).await
    }

    /// The hashtags whose posts are in one's timeline, without `#`.
    pub async fn followed_tags(&self) -> Result<Vec<String>, ClientError> {
        let take = |answer| if let Answer::Names { names, .. } = answer { Some(names) } else { None };
        self.ask(Question::FollowedTags, take).await
    }

    /// A setting of one's own; empty if it is off.
    pub(crate) async fn own_text(&self, setting: Setting) -> Result<String, ClientError> {
        self.ask(Question::Own(setting), |answer| if let Answer::Text(text) = answer { Some(text) } else { None }).await
    }

    /// People whose name holds this text, sorted by name: one page, and the `after` of the next one.
    pub async fn people(&self, text: String, after: String) -> Result<(Vec<Profile>, Option<String>), ClientError> {
        let take = |answer| if let Answer::People { people, next } = answer { Some((people, next)) } else { None };
        self.ask(Question::People { text, after }, take).await
    }

    /// What others did that concerns one, newest first: a page of up to
    /// [`limits::ANSWER_NOTIFICATIONS_MAX`], before this time. With the cursor from which a feed of them goes on.
    pub async fn notifications(
        &self,
        read: ReadOnes,
        mut before: Option<Timestamp>,
    ) -> Result<(Vec<Notification>, VersionVector), ClientError> {
        let (deadline, mut limit) = (self.deadline(), limits::ANSWER_NOTIFICATIONS_MAX);
        let (mut all, mut first) = (Vec::new(), None);
        loop {
            let take = |answer| {
                if let Answer::FirstNotifications { found, cursor, upto } = answer {
                    return Some((found, cursor, first_of(upto)));
                }
                let Answer::Notifications { found, cursor } = answer else { return None };
                Some((found, cursor, None))
            };
            let question = Question::Notifications { read, before, limit };
            let (found, cursor, next) = match self.ask_until(deadline, question, take).await {
                Ok(answer) => answer,
                // What was found is better than nothing.
                Err(_) if !all.is_empty() => break,
                Err(error) => return Err(error),
            };
            limit = limit.saturating_sub(u32::try_from(found.len()).unwrap_or(u32::MAX));
            all.extend(found);
            first.get_or_insert(cursor);
            before = next;
            if before.is_none() || limit == 0 {
                break;
            }
        }
        Ok((all, first.unwrap_or_default()))
    }

    /// The keys that speak for the person.
    pub async fn devices(&self) -> Result<Vec<Device>, ClientError> {
        let take = |answer| if let Answer::Devices(devices) = answer { Some(devices) } else { None };
        self.ask(Question::Devices, take).await
    }

    /// Everything that came after a cursor, where that ends, and whether there is more. Only for an operator.
    pub async fn export(&self, after: ExportCursor) -> Result<(Vec<Exported>, ExportCursor, bool), ClientError> {
        let take = |answer| {
            let Answer::Exported { lines, cursor, more } = answer else { return None };
            Some((lines, cursor, more))
        };
        self.ask(Question::Export(after), take).await
    }

    /// Any question. `take` picks what is wanted from the answer.
    pub async fn ask<T>(&self, question: Question, take: impl FnOnce(Answer) -> Option<T>) -> Result<T, ClientError> {
        self.ask_until(self.deadline(), question, take).await
    }

    /// The same as a part of something that has begun before.
    async fn ask_until<T>(
        &self,
        deadline: Instant,
        question: Question,
        take: impl FnOnce(Answer) -> Option<T>,
    ) -> Result<T, ClientError> {
        let take = |response| if let Response::Answer(answer) = response { take(answer) } else { None };
        self.call(RequestBody::Ask(question), deadline, take).await
    }

    /// Who the identity is to the cluster.
    pub async fn who_am_i(&self) -> Result<Account, ClientError> {
        let take = |answer| {
            let Answer::WhoAmI { name, key, .. } = answer else { return None };
            Some(Account { name, user: UserId::of(&key) })
        };
        self.ask(Question::WhoAmI, take).await
    }

    /// The state of the cluster, as one process knows it.
    pub async fn status(&self) -> Result<ClusterStatus, ClientError> {
        let take = |response| if let Response::Status(status) = response { Some(*status) } else { None };
        self.call(RequestBody::Status, self.deadline(), take).await
    }

    /// Moves a process's duties and clients away. Only for an operator.
    pub async fn drain(&self, process: ProcessId) -> Result<(), ClientError> {
        let take = |response| matches!(response, Response::Draining).then_some(());
        self.call(RequestBody::Drain { process }, self.deadline(), take).await
    }
}
