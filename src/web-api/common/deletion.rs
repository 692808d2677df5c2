//! The deletion of a suspended account, which cannot write by itself.

use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value};
use gaggle_engine::jobs::{Job, Task};

/// The operators' writes that let a gateway delete the account, and that make a job finish it if the gateway does not.
pub(crate) fn order(operator: &Client, user: UserId) -> Vec<Operation> {
    let job = Job::new(Task::DeleteAccount(user), operator.time_in(limits::DELETION_TAKEOVER));
    vec![
        Operation::set_account(Collection::DeletionOrder, format!("~{user}"), Value::On),
        Operation::set(Collection::Job, RecordKey::Id(job.task.key()), Value::of(&job)),
    ]
}
