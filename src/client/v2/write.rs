//! Writes. Each is an [`Operation`].

use std::pin::Pin;

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{InvalidName, RequestId, UserId};
use gaggle_base::time::{DAY, Wall};
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::wire::client::{RequestBody, Response, Written};

/// A clock that is so many seconds behind the cluster's is wrong.
const FAR_BEHIND: u64 = DAY.as_secs();

/// A write that is sent when it is awaited. It then returns the acknowledgement, a [`Written`].
#[derive(Debug)]
#[must_use = "nothing is written before this is awaited"]
pub struct WriteRequest<'a> {
    client: &'a Client,
    op: Result<Operation, ClientError>,
    id: Option<RequestId>,
    ack: Option<AckLevel>,
}

impl WriteRequest<'_> {
    /// Sets the idempotency key: 1 to 64 printable ASCII characters without spaces.
    ///
    /// An account's writes with the same id take effect once, even if another client or a later run of the program sends
    /// them. An id that you choose is remembered for ever. By default each write gets a new id, which is remembered for
    /// 7 days. Using an id for a different write fails with [`ErrorCode::IdReused`].
    pub fn id(mut self, id: RequestId) -> Self {
        self.id = Some(id);
        self
    }

    /// Sets how many hosts should hold the write before it is acknowledged. The default is the topology's.
    ///
    /// The write also succeeds if some of them are unreachable. [`Written::copies`] says how many hold it.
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
            let body = RequestBody::Execute { id, op, ack: self.ack };
            self.client.call(body, self.client.deadline(), take_written).await
        })
    }
}

fn take_written(response: Response) -> Option<Written> {
    if let Response::Written(written) = response { Some(written) } else { None }
}

impl Client {
    /// A new idempotency key, which is valid even if this machine's clock is wrong.
    pub fn new_request_id(&self) -> RequestId {
        let keyed = self.act.as_ref().and_then(|act| act.next_id());
        keyed.unwrap_or_else(|| not_behind(uuid::Uuid::now_v7(), self.time()).into())
    }

    /// A write whose arguments may have been invalid.
    fn request(&self, op: Result<Operation, InvalidName>) -> WriteRequest<'_> {
        let op = op.map_err(|error| ClientError::Invalid(error.to_string()));
        WriteRequest { client: self, op, id: None, ack: None }
    }

    /// Registers the identity under this name, or confirms that it has it. Each identity needs this once.
    pub fn login(&self, name: &str) -> WriteRequest<'_> {
        self.request(name.parse().map(Operation::register))
    }

    /// Posts a text, with the account's default visibility.
    pub fn post(&self, text: &str) -> WriteRequest<'_> {
        self.request(text.parse().map(Operation::post))
    }

    /// Follows an account. If it is locked, this sends a follow request.
    pub fn follow(&self, name: &str) -> WriteRequest<'_> {
        self.write(Operation::follow(name))
    }

    /// Unfollows an account, or withdraws a follow request.
    pub fn unfollow(&self, name: &str) -> WriteRequest<'_> {
        self.write(Operation::unfollow(name))
    }

    /// Prepares any write. It is sent when it is awaited. [`Operation`] has a constructor for each kind.
    pub fn write(&self, op: Operation) -> WriteRequest<'_> {
        self.request(Ok(op))
    }

    /// Imports what another cluster exported, with the id that it had there. Only for operators, also
    /// [on behalf of an account](Self::on_behalf_of).
    pub async fn import(&self, id: RequestId, op: Operation) -> Result<Written, ClientError> {
        self.call(RequestBody::Replay { id, op }, self.deadline(), take_written).await
    }

    /// Revokes the key that this client uses.
    pub async fn revoke_own(&self, key: UserId) -> Result<(), ClientError> {
        // The response to an earlier attempt may have been lost.
        self.write_unless(ErrorCode::NotRegistered, Operation::revoke_device(key)).await
    }

    /// A write for which the error `done` means that nothing is left to do.
    pub async fn write_unless(&self, done: ErrorCode, op: Operation) -> Result<(), ClientError> {
        match self.write(op).await {
            Err(ClientError::Refused(error)) if error.code == done => Ok(()),
            result => result.map(drop),
        }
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
