//! Tells a member of work that has failed after its request was answered.

use gaggle_base::capability;
use gaggle_base::id::UserId;
use gaggle_client::v2::site_notice::{Addressee, SiteNotice, Subject};
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, operator_id};
use gaggle_client::{ClientError, ErrorCode};

/// Notifies an account. Notices with the same key are one.
pub(crate) async fn notify(operator: &Client, to: UserId, key: UserId, subject: Subject) -> Result<(), ClientError> {
    if !operator.supports(capability::FAILURE_NOTICES).await? {
        return Ok(());
    }
    let notice = SiteNotice { to: Addressee::Account(to), subject };
    operator.write_unless(ErrorCode::AlreadyJoined, notice.operation(key)).await
}

/// Whether the notice with this key stands.
pub(crate) async fn is_notified(operator: &Client, key: UserId) -> Result<bool, ClientError> {
    Ok(operator.account_record(operator_id(), Collection::SiteNotice, RecordKey::Id(key)).await? != Value::Off)
}

/// Takes a notice back, because a later attempt has succeeded.
pub(crate) async fn withdraw(operator: &Client, key: UserId) -> Result<(), ClientError> {
    if !is_notified(operator, key).await? {
        return Ok(());
    }
    let op = Operation::set(Collection::SiteNotice, RecordKey::Id(key), Value::Off);
    operator.write_unless(ErrorCode::NotJoined, op).await
}
