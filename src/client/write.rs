//! Version 1 writes. Their posts are always public or unlisted, whatever the account's default is.

use crate::error::ClientError;
use crate::handle::Client;
use crate::v2::write::take_written;
use crate::v2::{self, Operation, Scope, WriteRequest};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{RequestId, UserId};
use gaggle_protocol::wire::client::{RequestBody, Written};
use gaggle_protocol::wire::v1::write::WriteOp;

impl Client {
    /// Registers the identity under this name, or confirms that it has it. Each identity needs this once.
    pub fn login(&self, name: &str) -> WriteRequest<'_> {
        self.request(Scope::Unrestricted, name.parse().map(Operation::register))
    }

    /// Posts a public text.
    pub fn post(&self, text: &str) -> WriteRequest<'_> {
        self.request(Scope::Unrestricted, text.parse().map(|text| WriteOp::post(text).into()))
    }

    /// Follows an account: its posts appear in the home timeline from now on. A locked account must approve that first.
    pub fn join(&self, name: &str) -> WriteRequest<'_> {
        self.write(WriteOp::join(name))
    }

    /// Unfollows an account.
    pub fn leave(&self, name: &str) -> WriteRequest<'_> {
        self.write(WriteOp::leave(name))
    }

    /// Prepares any write. It is sent when it is awaited.
    pub fn write(&self, op: WriteOp) -> WriteRequest<'_> {
        self.request(Scope::Unrestricted, Ok(op.into()))
    }

    /// Imports what another cluster exported, with the id that it had there. Only for operators, also
    /// [on behalf of an account](Client::on_behalf_of).
    pub async fn import(&self, id: RequestId, op: WriteOp) -> Result<Written, ClientError> {
        self.call(RequestBody::Import { id, op }, self.deadline(), take_written).await
    }

    /// Deletes the account permanently, with its restricted posts too. See [`v2::Client::delete_account`].
    pub async fn delete_account(&self) -> Result<usize, ClientError> {
        v2::Client::from(self.clone()).delete_account().await
    }

    /// Revokes the key that this client uses.
    pub async fn revoke_own(&self, key: UserId) -> Result<(), ClientError> {
        // The response to an earlier attempt may have been lost.
        self.unrestricted().write_unless(ErrorCode::NotRegistered, Operation::revoke_device(key)).await
    }
}
