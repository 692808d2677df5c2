//! Publishes a scheduled post, and then removes its record. Any gateway can repeat every step.

use crate::failures;
use gaggle_base::id::UserId;
use gaggle_client::v2::site_notice::Subject;
use gaggle_client::v2::{Attachment, Client, Collection, NewPost, Operation, RecordKey, Value, key_of};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_engine::jobs::{ScheduledPost, Task};

/// The errors that a later attempt would get too.
const PERMANENT: [ErrorCode; 3] = [ErrorCode::BadRequest, ErrorCode::Blocked, ErrorCode::UnknownUser];

/// `client` acts as the operators.
pub(super) async fn run(client: &Client, owner: UserId, key: UserId) -> Result<(), ClientError> {
    let stored = client.dated_account_record(owner, Collection::ScheduledPost, RecordKey::Id(key)).await?;
    let Some((written, Some(scheduled))) = stored.map(|(at, value)| (at, value.get::<ScheduledPost>())) else {
        return Ok(());
    };
    let account = client.as_account(owner);
    let mut attachments: Vec<Attachment> = Vec::new();
    for id in &scheduled.media {
        attachments
            .extend(client.account_record(owner, Collection::ScheduledMedia, id.key()).await?.get::<Attachment>());
    }
    let failure = if attachments.len() < scheduled.media.len() {
        Some("an attachment is missing".to_owned())
    } else {
        let post = NewPost { attachments: Some(attachments).filter(|all| !all.is_empty()), ..scheduled.post.clone() };
        match account.write(Operation::Post(post)).id(Task::Publish(owner, key).request_id()).await {
            Err(ClientError::Refused(error)) if error.code == ErrorCode::UnknownPost => {
                Some("the post that it replies to or quotes is no longer available".to_owned())
            }
            Err(ClientError::Refused(error)) if PERMANENT.contains(&error.code) => Some(error.message),
            Err(ClientError::Refused(error)) if error.code == ErrorCode::IdReused => None,
            // It was cancelled or moved meanwhile.
            Err(ClientError::Refused(error)) if error.code == ErrorCode::NotJoined => return Ok(()),
            result => result.map(|_| None)?,
        }
    };
    if let Some(mut failure) = failure {
        failure.truncate(failure.floor_char_boundary(ScheduledPost::FAILURE_BYTES_MAX));
        let failed =
            ScheduledPost { failure: Some(failure), created: scheduled.created.or(Some(written)), ..scheduled.clone() };
        // The notice comes first, because the job ends with the record.
        let notice = key_of(format!("unpublished {owner} {key} {}", scheduled.at.0));
        failures::notify(client, owner, notice, Subject::Unpublished).await?;
        let op = Operation::set(Collection::ScheduledPost, RecordKey::Id(key), Value::of(&failed));
        match account.write_unless(ErrorCode::NotJoined, op).await {
            // An earlier attempt has published it.
            Err(ClientError::Refused(error)) if error.code == ErrorCode::UnknownPost => {
                failures::withdraw(client, notice).await?
            }
            result => return result,
        }
    }
    account.remove_scheduled(key, &scheduled).await
}
