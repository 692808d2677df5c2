//! Version 1 reads. Those with logic of their own convert the results of [`v2`].

use std::marker::PhantomData;
use std::pin::Pin;

use crate::error::ClientError;
use crate::handle::Client;
use crate::v2::{self, PageOf, PostView};
use gaggle_base::id::{ProcessId, UserId, VersionVector};
use gaggle_base::time::Wall;
use gaggle_protocol::model::requests::export::ExportCursor;
use gaggle_protocol::model::requests::query::{ListPart, ReadOnes};
use gaggle_protocol::model::users::account::Device;
use gaggle_protocol::order::Timestamp;
use gaggle_protocol::wire::client::{ClusterStatus, RequestBody, Response};
use gaggle_protocol::wire::v1::read::{Answer, Notification, PostList, Profile, Question, ShownPost};
use gaggle_protocol::wire::v1::write::Exported;

/// The caller's account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    /// The name, with a suffix if another account claimed it first.
    pub name: String,
    /// The account's id.
    pub user: UserId,
}

/// A page of a timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelinePage {
    /// The posts, oldest first.
    pub posts: Vec<ShownPost>,
    /// The position after these posts, for [`TimelineRequest::since`] and [`Client::follow`].
    pub cursor: VersionVector,
}

/// A timeline that is read when it is awaited: by default, the newest 20 posts of the home timeline.
#[derive(Debug)]
#[must_use = "nothing is read before this is awaited"]
pub struct TimelineRequest<'a>(v2::TimelineRequest, PhantomData<&'a Client>);

impl TimelineRequest<'_> {
    /// Reads this account's posts, whether or not the caller follows it.
    pub fn of(self, author: impl Into<String>) -> Self {
        Self(self.0.of(author), self.1)
    }

    /// Reads another timeline, such as a thread, a hashtag or the results of a search.
    pub fn posts(self, posts: PostList) -> Self {
        Self(self.0.posts(posts.into()), self.1)
    }

    /// Sets the maximum number of posts, up to [`TIMELINE_POSTS_MAX`](gaggle_base::limits::TIMELINE_POSTS_MAX).
    pub fn limit(self, limit: u32) -> Self {
        Self(self.0.limit(limit), self.1)
    }

    /// Reads the first posts after this cursor, instead of the newest.
    pub fn since(self, cursor: impl Into<Option<VersionVector>>) -> Self {
        Self(self.0.since(cursor), self.1)
    }

    /// Omits posts from before this time.
    pub fn not_before(self, time: impl Into<Option<Wall>>) -> Self {
        Self(self.0.not_before(time), self.1)
    }

    /// Omits posts from this time on.
    pub fn before(self, time: impl Into<Option<Wall>>) -> Self {
        Self(self.0.before(time), self.1)
    }

    /// Omits posts after this cursor. With a post's own cursor, that post is included.
    pub fn upto(self, cursor: impl Into<Option<VersionVector>>) -> Self {
        Self(self.0.upto(cursor), self.1)
    }
}

impl<'a> IntoFuture for TimelineRequest<'a> {
    type Output = Result<TimelinePage, ClientError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async { self.0.await.map(|page| TimelinePage { posts: shown(page.posts), cursor: page.cursor }) })
    }
}

fn shown(posts: Vec<PostView>) -> Vec<ShownPost> {
    posts.into_iter().filter_map(PostView::into_v1).collect()
}

impl Client {
    /// Prepares a read of the home timeline. Refine the request, and then await it.
    pub fn timeline(&self) -> TimelineRequest<'_> {
        TimelineRequest(self.unrestricted().timeline(), PhantomData)
    }

    /// Reads one page of a timeline, the oldest post first.
    pub async fn page(&self, of: PostList, page: PageOf, limit: u32) -> Result<Vec<ShownPost>, ClientError> {
        self.unrestricted().page(of.into(), page, limit).await.map(shown)
    }

    /// The names of all users, of the accounts that the caller follows, or of its followers; sorted case-insensitively.
    pub async fn list(&self, part: ListPart) -> Result<Vec<String>, ClientError> {
        let mut all = Vec::new();
        let mut after = String::new();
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

    /// Reads an account's profile, or the caller's for `None`.
    pub async fn profile(&self, name: Option<String>) -> Result<Profile, ClientError> {
        let take = |answer| if let Answer::People { people, .. } = answer { people.into_iter().next() } else { None };
        self.ask(Question::Profile(name), take).await
    }

    /// The hashtags that the caller follows, without `#`.
    pub async fn followed_tags(&self) -> Result<Vec<String>, ClientError> {
        let take = |answer| if let Answer::Names { names, .. } = answer { Some(names) } else { None };
        self.ask(Question::FollowedTags, take).await
    }

    /// Accounts whose name contains this text, sorted by name: one page, and the `after` of the next one.
    pub async fn people(&self, text: String, after: String) -> Result<(Vec<Profile>, Option<String>), ClientError> {
        let take = |answer| if let Answer::People { people, next } = answer { Some((people, next)) } else { None };
        self.ask(Question::People { text, after }, take).await
    }

    /// Up to [`ANSWER_NOTIFICATIONS_MAX`](gaggle_base::limits::ANSWER_NOTIFICATIONS_MAX) notifications before a timestamp, the
    /// newest first, and the cursor from which a feed of them continues.
    pub async fn notifications(
        &self,
        read: ReadOnes,
        before: Option<Timestamp>,
    ) -> Result<(Vec<Notification>, VersionVector), ClientError> {
        let (found, cursor) = self.unrestricted().notifications(read, before).await?;
        Ok((found.into_iter().filter_map(v2::Notification::into_v1).collect(), cursor))
    }

    /// The caller's devices.
    pub async fn devices(&self) -> Result<Vec<Device>, ClientError> {
        let take = |answer| if let Answer::Devices(devices) = answer { Some(devices) } else { None };
        self.ask(Question::Devices, take).await
    }

    /// Returns the entries after a cursor, the cursor after them, and whether there are more. Only for operators.
    pub async fn export(&self, after: ExportCursor) -> Result<(Vec<Exported>, ExportCursor, bool), ClientError> {
        let take = |answer| {
            let Answer::Exported { lines, cursor, more } = answer else { return None };
            Some((lines, cursor, more))
        };
        self.ask(Question::Export(after), take).await
    }

    /// Sends any query. `take` picks the result from the response.
    pub async fn ask<T>(&self, question: Question, take: impl FnOnce(Answer) -> Option<T>) -> Result<T, ClientError> {
        let take = |response| if let Response::Answer(answer) = response { take(answer) } else { None };
        self.call(RequestBody::Ask(question), self.deadline(), take).await
    }

    /// The account that the identity acts for.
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

    /// The status as one process sees it. In a partition, each side has its own.
    #[doc(hidden)]
    pub async fn status_at(&self, process: ProcessId) -> Result<ClusterStatus, ClientError> {
        let mut client = self.clone();
        client.process = Some(process);
        client.status().await
    }

    /// Moves a process's duties and clients to other processes. Only for operators.
    pub async fn drain(&self, process: ProcessId) -> Result<(), ClientError> {
        let take = |response| matches!(response, Response::Draining).then_some(());
        self.call(RequestBody::Drain { process }, self.deadline(), take).await
    }
}
