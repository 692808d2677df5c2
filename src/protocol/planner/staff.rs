//! Audited actions.

use super::plan::{Condition, Plan};
use crate::model::collection::Collection;
use crate::model::record::{RecordKey, Value, key_of};
use crate::model::requests::credentials::step_id;
use crate::model::requests::operation::Operation;
use crate::model::users::admin::{Event, Role};
use gaggle_base::id::UserId;

/// The events come first, so that no host holds an action without them. An action that changes nothing is stored with them
/// if it is explicit, because it may overrule another moderator's. Otherwise both are rejected.
pub(super) fn moderate(plan: &mut Plan, events: &[Event], ops: &[Operation]) {
    let mut name = plan.id.clone();
    for event in events {
        let op = Operation::set(Collection::AuditLog, RecordKey::Id(key_of(name.as_str())), Value::of(event));
        plan.push_derived(op, Condition::Always);
        name = step_id(&name, b"event");
    }
    ops.iter().for_each(|op| plan.push(op.clone(), Condition::Always));
}

impl Role {
    /// The entry of the audit log and the write that give an account a role, or revoke its role.
    pub fn change(user: UserId, role: Option<Self>) -> (Event, Operation) {
        let (event, value) = match role {
            Some(role) => (Event::new("grant_role").detail(role.name()), Value::of(&role)),
            None => (Event::new("revoke_role"), Value::Off),
        };
        (event.account(user), Operation::set_account(Collection::Role, format!("~{user}"), value))
    }
}
