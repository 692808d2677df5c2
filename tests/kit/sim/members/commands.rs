//! Members' compound requests, and the check that each takes effect whole or not at all.

use gaggle_client::v2::{Collection, Operation, Value};
use gaggle_engine::wire::client::{Command, RequestBody};

/// A write as a command.
#[derive(Debug, Clone)]
pub(super) struct Compound {
    pub(super) body: RequestBody,
    /// The value that its last step writes, if it has one after the original write.
    pub(super) last: Option<Value>,
}

/// Turns most posts into a command that returns the post, one with a second step, or one whose last step is rejected.
pub(super) fn compound(write: &RequestBody, unique: u64) -> Option<Compound> {
    let RequestBody::Execute { id, op: op @ Operation::Post(post), ack } = write else { return None };
    let value = Value::Text(unique.to_string().parse().unwrap());
    let set = |collection| Operation::set_own(collection, value.clone());
    let (command, last) = match unique % 11 {
        0..4 => (Command::publish(post.clone()), None),
        4..8 => (Command::write(vec![op.clone(), set(Collection::HomeRead)]), Some(value)),
        // The checker fails on any entry of this collection.
        8 => {
            (Command::write(vec![op.clone(), set(Collection::NotificationsCleared), Operation::follow("nobody")]), None)
        }
        _ => return None,
    };
    Some(Compound { body: RequestBody::Perform { id: id.clone(), command, ack: *ack }, last })
}
