//! Lists the caller's records.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Item;
use gaggle_protocol::reads;

impl Client {
    /// All the caller's records in a collection, by ascending key.
    pub async fn own_records(&self, collection: Collection) -> Result<Vec<Item>, ClientError> {
        let mut all = Vec::new();
        let mut after = None;
        loop {
            let (found, next) = self.read(reads::records::page(collection, after)).await?;
            all.extend(found);
            after = next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }
}
