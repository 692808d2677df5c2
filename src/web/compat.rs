//! What a gateway does while the cluster still has processes of an older release.
//!
//! Handlers ask [`Client::supports`]. These functions are for what it cannot tell: capabilities from before version 10, and
//! queries that depend on the primary's release. They send the request, and fall back if it is rejected.

use gaggle_base::error::ErrorCode;
use gaggle_base::time::Wall;
use gaggle_client::ClientError;
use gaggle_client::v2::admin_model::{Listing, ReportFilter, ReportView};
use gaggle_client::v2::reads::{self, Read};
use gaggle_client::v2::{Client, Operation, TimeRange, if_upgraded};

/// The result of a read, or `None` if the cluster is too old for it.
pub async fn try_read<T>(client: &Client, read: Read<T>) -> Result<Option<T>, ClientError> {
    if_upgraded(client.read(read).await)
}

/// Performs a write unless the cluster is too old for it. Returns whether it did.
pub(crate) async fn try_write(client: &Client, op: Operation) -> Result<bool, ClientError> {
    Ok(if_upgraded(client.write(op).ack(gaggle_base::topology::AckLevel::All).await)?.is_some())
}

/// Deletes a post and keeps its attachments, which needs version 9. Returns whether it did.
pub async fn try_redraft(client: &Client, op: Operation) -> Result<bool, ClientError> {
    Ok(if_upgraded(client.write_all(vec![op]).await)?.is_some())
}

/// Reads for a member of staff. Before version 13 a primary checks no role, and serves only operators.
pub(crate) async fn read_as_staff<T>(user: &Client, read: Read<T>) -> Result<T, ClientError> {
    match user.read(Read { query: read.query.clone(), ..read }).await {
        Err(ClientError::Refused(error)) if error.code == ErrorCode::NotOperator => user.as_process().read(read).await,
        result => result,
    }
}

/// One page of reports. Before version 9 they have no evidence.
pub async fn reports(
    user: &Client,
    filter: ReportFilter,
    range: TimeRange,
    now: Wall,
) -> Result<Listing<ReportView>, ClientError> {
    match if_upgraded(read_as_staff(user, reads::admin::reports_at(filter.clone(), range, now)).await)? {
        Some(page) => Ok(page),
        None => read_as_staff(user, reads::admin::reports(filter, range)).await,
    }
}
