//! Writes. A new kind of write is one method here: it makes a [`WriteOp`].

use std::pin::Pin;

use futures_util::future::try_join_all;

use crate::client::error::ClientError;
use crate::client::handle::Client;
use crate::client::read::PageOf;
use crate::error::ErrorCode;
use crate::id::{RequestId, UserId};
use crate::limits;
use crate::service::admission::WriteOp;
use crate::service::post::PostId;
use crate::service::query::PostList;
use crate::service::set::{Setting, Value};
use crate::time::{DAY, Wall};
use crate::topology::AckLevel;
use crate::wire::client::{RequestBody, Response, Written};

/// A clock that is so many seconds behind the cluster's is wrong.
const FAR_BEHIND: u64 = DAY.as_secs();

/// Posts that are deleted at a time, with an account.
const DELETED_AT_ONCE: usize = 64;

/// A write that is sent when it is awaited.
#[derive(Debug)]
#[must_use = "nothing is written before this is awaited"]
pub struct WriteRequest<'a> {
    client: &'a Client,
    op: Result<WriteOp, ClientError>,
    id: Option<RequestId>,
    ack: Option<AckLevel>,
}

impl WriteRequest<'_> {
    /// The idempotency key: writes with the same id take effect once, even if another client or a later run of the
    /// program sends them. An id that you choose is remembered for ever. Without this, each write gets a new id, which can be
    /// repeated for 7 days.
    pub fn id(mut self, id: RequestId) -> Self {
        self.id = Some(id);
        self
    }

    /// How many hosts must hold the write before it is answered: as the cluster's topology says unless set.
    pub fn ack(mut self, ack: impl Into<Option<AckLevel>>) -> Self {
        self.ack = ack.into();
        self
    }
}

impl<'a> IntoFuture for WriteRequest<'a> {
    type Output = Result<Written, ClientError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let op = self.op?;
            let id = op.fixed_id().or(self.id).unwrap_or_else(|| self.client.new_request_id());
            let body = RequestBody::Write { id, op, ack: self.ack };
            let take = |response| if let Response::Written(written) = response { Some(written) } else { None };
            self.client.call(body, self.client.deadline(), take).await
        })
    }
}

impl Client {
    /// Registers the identity under this name, or confirms that it has it. Needed once for each identity.
    pub fn login(&self, name: &str) -> WriteRequest<'_> {
        self.request(name.parse().map(WriteOp::register))
    }

    /// Posts a text.
    pub fn post(&self, text: &str) -> WriteRequest<'_> {
        self.request(text.parse().map(WriteOp::post))
    }

    /// Joins somebody: their posts appear in one's own timeline from now on.
    pub fn join(&self, name: &str) -> WriteRequest<'_> {
        self.write(WriteOp::join(name))
    }

    /// Leaves somebody whom one has joined.
    pub fn leave(&self, name: &str) -> WriteRequest<'_> {
        self.write(WriteOp::leave(name))
    }

    /// A new idempotency key, though this machine's clock may be wrong.
    pub fn new_request_id(&self) -> RequestId {
        not_behind(uuid::Uuid::now_v7(), self.time()).into()
    }

    /// Any write.
    pub fn write(&self, op: WriteOp) -> WriteRequest<'_> {
        WriteRequest { client: self, op: Ok(op), id: None, ack: None }
    }

    /// What another cluster exported, with the id that it had there. Only for operators, also in the name of
    /// [somebody else](Client::on_behalf_of).
    pub async fn import(&self, id: RequestId, op: WriteOp) -> Result<Written, ClientError> {
        let take = |response| if let Response::Written(written) = response { Some(written) } else { None };
        self.call(RequestBody::Import { id, op }, self.deadline(), take).await
    }

    /// Deletes the account, for good: first what its person says about oneself, then its posts, and last the name is hidden, which nobody
    /// can have again. Returns how many posts there were. If it fails, it can be done again.
    pub async fn delete_account(&self) -> Result<usize, ClientError> {
        let name = self.profile(None).await?.name;
        // Writes come first: they lead away from a host that is catching up, and does not know all posts.
        for setting in Setting::texts_about_oneself() {
            match self.write(WriteOp::set_own(setting, Value::Off)).await {
                Err(ClientError::Refused(refusal)) if refusal.code == ErrorCode::NotJoined => {}
                result => drop(result?),
            }
        }
        let mut count = 0;
        for posts in [PostList::By(name.clone()), PostList::Marked(Setting::Remove)] {
            loop {
                let page = self.page(posts.clone(), PageOf::Newest { before: None }, limits::ANSWER_POSTS_MAX).await?;
                if page.is_empty() {
                    break;
                }
                count += page.len();
                // Not all at once: others may share the connection.
                for part in page.chunks(DELETED_AT_ONCE) {
                    try_join_all(part.iter().map(|post| self.delete_if_there(post.post_id()))).await?;
                }
            }
        }
        match self.write(WriteOp::set_person(Setting::Suspend, name, Value::On)).await {
            // The answer to an earlier attempt was lost.
            Err(ClientError::Refused(refusal)) if refusal.code == ErrorCode::Suspended => Ok(count),
            result => result.map(|_| count),
        }
    }

    /// Revokes the key with which this client asks: nobody is let in with it any more.
    pub async fn revoke_own(&self, key: UserId) -> Result<(), ClientError> {
        match self.write(WriteOp::revoke_device(key)).await {
            // The answer to an earlier attempt was lost.
            Err(ClientError::Refused(refusal)) if refusal.code == ErrorCode::NotRegistered => Ok(()),
            result => result.map(drop),
        }
    }

    /// Deletes a post, which may be gone by now: another device deletes, too, and old posts are removed.
    async fn delete_if_there(&self, post: PostId) -> Result<(), ClientError> {
        match self.write(WriteOp::delete(post)).await {
            Err(ClientError::Refused(refusal)) if refusal.code == ErrorCode::UnknownPost => Ok(()),
            result => result.map(drop),
        }
    }

    /// A write whose values may turn out not to be allowed.
    fn request(&self, op: Result<WriteOp, impl std::error::Error>) -> WriteRequest<'_> {
        let op = op.map_err(|error| ClientError::Invalid(error.to_string()));
        WriteRequest { client: self, op, id: None, ack: None }
    }
}

/// This UUIDv7, or one of the cluster's time if this one is far behind: the cluster remembers ids by their time.
fn not_behind(own: uuid::Uuid, cluster: Wall) -> uuid::Uuid {
    let cluster = cluster.0 / 1_000_000;
    let is_behind = own.get_timestamp().is_some_and(|own| own.to_unix().0.saturating_add(FAR_BEHIND) < cluster);
    if is_behind { uuid::Uuid::new_v7(uuid::Timestamp::from_unix(uuid::NoContext, cluster, 0)) } else { own }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_has_the_clusters_time_if_the_clock_is_far_behind() {
        let at = |seconds| uuid::Uuid::new_v7(uuid::Timestamp::from_unix(uuid::NoContext, seconds, 0));
        let time = |id: uuid::Uuid| id.get_timestamp().unwrap().to_unix().0;
        let cluster = Wall(5_000_000 * 1_000_000);
        assert_eq!(time(not_behind(at(4_000_000), cluster)), 5_000_000);
        for near in [at(4_950_000), at(9_000_000)] {
            assert_eq!(not_behind(near, cluster), near);
        }
    }
}
