//! Notifies the users whose follows a block of a server cuts.

use gaggle_client::v2::standing::Severance;
use gaggle_client::v2::{Client, reads};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_protocol::model::requests::credentials::derived_id;

/// Each blocked account has a job. Those of one server write the same notices under the same ids, so a user gets one.
pub(super) async fn announce(operator: &Client, block: &Severance) -> Result<(), ClientError> {
    let mut previous = Vec::new();
    loop {
        let missing = operator.read(reads::standing::missing_notices(block.clone())).await?;
        if missing.is_empty() || missing == previous {
            return Ok(());
        }
        for (key, notice) in &missing {
            match operator.write(notice.operation(*key)).id(derived_id("severed", *key)).await {
                Err(ClientError::Refused(error)) if error.code == ErrorCode::IdReused => {}
                written => drop(written?),
            }
        }
        previous = missing;
    }
}
