//! The queries that a gateway needs to accept and serve media.

use minicbor::Decode;

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::id::UserId;
use gaggle_protocol::model::media::files::{MediaFiles, MediaId};
use gaggle_protocol::model::media::site::SitePictures;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;

impl Client {
    /// The files that the URL of an account's upload serves; `None` if it is unknown, expired, deleted or hidden. Only for
    /// processes of the cluster.
    pub async fn media_files(&self, owner: UserId, id: MediaId) -> Result<Option<MediaFiles>, ClientError> {
        self.query(Query::MediaFiles(owner, id, self.cluster_time()), take_value).await
    }

    /// The bytes of media that the caller's posts, profile and uploads use.
    pub async fn media_usage(&self) -> Result<u64, ClientError> {
        self.query(Query::MediaUsage(self.cluster_time()), |response| take_value(response)?).await
    }

    /// The site's icon and custom emoji. Only for operators and processes of the cluster.
    pub async fn site_pictures(&self) -> Result<SitePictures, ClientError> {
        self.query(Query::SitePictures, |response| take_value(response)?).await
    }
}

fn take_value<T: for<'a> Decode<'a, ()>>(response: QueryResponse) -> Option<Option<T>> {
    if let QueryResponse::Value(value) = response { Some(value.get()) } else { None }
}
