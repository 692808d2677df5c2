//! Suspends an account that apps cannot tell from an earlier one.

use gaggle_base::id::{RequestId, UserId};
use gaggle_client::ClientError;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::{Action, Client, Collection, Operation, Value};

/// Runs the job. `id` is the same wherever it runs, so the audit log gets one entry.
pub(super) async fn suspend(operator: &Client, user: UserId, id: RequestId) -> Result<(), ClientError> {
    let event = Event::new("suspend_account").account(user).detail("its id collides with an earlier account's");
    let op = Operation::set_account(Collection::Suspend, format!("~{user}"), Value::On);
    match operator.perform_as(id, Action::Moderate(vec![event], vec![op]), None).await {
        Err(ClientError::Refused(error)) if error.code.is_no_change() => Ok(()),
        result => result.map(drop),
    }
}
