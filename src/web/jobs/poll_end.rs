//! Records the end of a poll for one account, which notifies it.

use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Wall;
use gaggle_client::v2::{Client, Collection, Operation, PostId, Value};
use gaggle_client::{ClientError, ErrorCode};

/// For so many microseconds after the end, a host that takes the poll for open may have a slow clock. After that, an edit has
/// extended the poll, and the edit has its own job.
const CLOCK_GRACE: u64 = 300_000_000;

/// The errors that leave nothing to do.
const FINAL: [ErrorCode; 4] =
    [ErrorCode::AlreadyJoined, ErrorCode::IdReused, ErrorCode::UnknownPost, ErrorCode::Suspended];

/// `client` acts as the operators.
pub(super) async fn run(
    client: &Client,
    post: &PostId,
    user: UserId,
    end: Wall,
    id: RequestId,
) -> Result<(), ClientError> {
    let op = Operation::set_post(Collection::PollEnd, post.clone(), Value::On);
    let account = client.as_account(user);
    let result = account.write(op).id(id).await;
    let is_extended =
        |code| code == ErrorCode::BadRequest && client.cluster_time().0 > end.0.saturating_add(CLOCK_GRACE);
    match result {
        Err(ClientError::Refused(error)) if FINAL.contains(&error.code) || is_extended(error.code) => Ok(()),
        result => result.map(drop),
    }
}
