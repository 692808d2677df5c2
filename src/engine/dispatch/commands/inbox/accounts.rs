//! Creates and updates remote accounts.

use super::steps::{Sender, remove_parts, update};
use crate::social::context::bad_request;
use crate::social::tables::remote;
use gaggle_base::error::Refusal;
use gaggle_protocol::model::activity_id::{self, Purpose};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::ActorDraft;
use gaggle_protocol::model::record::{RecordKey, Value, key_of};
use gaggle_protocol::model::remote::remote_id;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::planner::plan::{Condition, Plan};

/// Writes what differs from the stored account.
pub(super) fn store(sender: Sender<'_>, plan: &mut Plan, draft: &ActorDraft) -> Result<(), Refusal> {
    let Sender { view, user, .. } = sender;
    let ActorDraft { actor, display_name, about, indexable, web_visibility } = draft;
    let Some(name) = actor.registered_name().filter(|_| remote_id(&actor.uri) == user) else {
        return Err(bad_request("a remote account needs its own URI and a handle"));
    };
    plan.push_as(activity_id::registration(), Operation::register(name), Condition::Always);
    // A follow of a remote account is a request until its server accepts it.
    plan.push_as(
        Purpose::Activity.id(key_of("lock")),
        Operation::set_own(Collection::Locked, Value::On),
        Condition::UnlessDone,
    );
    let before = remote::actor(view.rows, user);
    let toggle = |is_on| if is_on { Value::On } else { Value::Off };
    let handle = |handle: &str| RecordKey::Id(key_of(handle));
    let mut records = vec![
        (Collection::RemoteActor, RecordKey::Own, Value::of(actor)),
        (Collection::RemoteHandle, handle(&actor.handle), Value::On),
        (Collection::DisplayName, RecordKey::Own, display_name.clone().map_or(Value::Off, Value::Text)),
        (Collection::About, RecordKey::Own, about.clone().map_or(Value::Off, Value::Text)),
        (Collection::SearchOptOut, RecordKey::Own, toggle(!indexable)),
    ];
    records.extend(web_visibility.map(|shown| (Collection::WebVisibility, RecordKey::Own, shown.value())));
    let renamed = before.as_ref().filter(|before| before.handle != actor.handle);
    records.extend(renamed.map(|before| (Collection::RemoteHandle, handle(&before.handle), Value::Off)));
    for (collection, key, value) in records {
        update(sender, plan, collection, key, value);
    }
    let old_parts = before.into_iter().flat_map(|before| before.profile.parts);
    remove_parts(plan, old_parts.filter(|key| !actor.profile.parts.contains(key)));
    Ok(())
}
