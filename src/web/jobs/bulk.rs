//! Begins a bulk action within the request that has ordered it, so that a small one is finished when that returns.

use std::time::Duration;

use tokio::time::timeout;

use crate::error::{ApiError, ApiResult};
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_client::v2::bulk_model::BulkView;
use gaggle_client::v2::reads;

/// How long a request works before it leaves the rest to the job.
const WITHIN_REQUEST: Duration = Duration::from_secs(2);

/// Works on a stored action for a moment, and returns its progress.
pub async fn advance(gateway: &Gateway, id: UserId) -> ApiResult<BulkView> {
    let client = gateway.client();
    if let Ok(Err(error)) = timeout(WITHIN_REQUEST, client.run_bulk(id)).await {
        tracing::info!(%error, "a bulk action is left to its job");
    }
    Ok(client.read(reads::admin::bulk_action(id)).await?.ok_or_else(ApiError::not_found)?.1)
}
