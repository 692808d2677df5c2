//! The records of the caller's uploads. The files themselves travel through a gateway's HTTP API.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::ErrorCode;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::reads;

impl Client {
    /// One of the caller's uploads, as [`NewPost::attachments`](super::NewPost::attachments) takes it. `None` if it is unknown
    /// or has been ended. If a delete has kept an attachment with this id, the result is that upload, with its new id.
    pub async fn upload(&self, id: MediaId) -> Result<Option<Attachment>, ClientError> {
        self.read(reads::posts::upload(id)).await
    }

    /// Ends an upload permanently. Its files then last only as long as a post or a profile uses them.
    pub async fn end_upload(&self, id: MediaId) -> Result<(), ClientError> {
        self.write_unless(ErrorCode::NotJoined, Operation::set(Collection::Upload, id.key(), Value::Off)).await
    }
}
