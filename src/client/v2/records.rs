//! Lists the caller's records.

use super::handle::Client;
use crate::error::ClientError;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Item;
use gaggle_protocol::reads;

impl Client {
    /// All the caller's records in a collection, by ascending key. A server that cannot list records has none.
    #[doc(hidden)]
    pub async fn own_records(&self, collection: Collection) -> Result<Vec<Item>, ClientError> {
        let mut all = Vec::new();
        let mut after = None;
        loop {
            let (found, next) = match self.read(reads::records::page(collection, after)).await {
                Err(ClientError::Refused(error)) if error.code.may_need_upgrade() && all.is_empty() => {
                    return Ok(all);
                }
                page => page?,
            };
            all.extend(found);
            after = next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }
}
