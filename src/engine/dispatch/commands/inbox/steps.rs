//! What the plans of all activities share.

use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::planner::plan::{Condition, Plan};

/// The account whose activity is planned, and all that the host holds.
#[derive(Clone, Copy)]
pub(crate) struct Sender<'a> {
    pub(crate) view: View<'a>,
    pub(crate) user: UserId,
    pub(crate) now: Wall,
    /// Whether another host is unreachable.
    pub(crate) is_cut_off: bool,
}

/// Writes one of the sender's records, unless it has that value.
pub(super) fn update(sender: Sender<'_>, plan: &mut Plan, collection: Collection, key: RecordKey, value: Value) {
    if sender.view.value(sender.user, collection, &key) != value {
        let Ok(key) = key.try_map(|user| Ok::<_, std::convert::Infallible>(name(user)));
        plan.push_erasable(Operation::set(collection, key, value), Condition::UnlessGone);
    }
}

/// An account as operations name it.
pub(super) fn name(user: UserId) -> String {
    format!("~{user}")
}

/// Removes parts that nothing refers to any more.
pub(super) fn remove_parts(plan: &mut Plan, parts: impl IntoIterator<Item = UserId>) {
    for key in parts {
        plan.push_derived(
            Operation::set(Collection::RemotePart, RecordKey::Id(key), Value::Off),
            Condition::UnlessDone,
        );
    }
}

/// A write without an effect. Its id says that an activity or an undo has arrived.
pub(super) fn marker(user: UserId) -> Operation {
    Operation::set_account(Collection::FollowActivity, name(user), Value::Off)
}
