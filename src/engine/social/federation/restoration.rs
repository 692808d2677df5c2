//! Restores a deleted remote account that its server serves again: after a suspension on Misskey, or a reinstallation.
//!
//! It keeps its id, so blocks, mutes and sanctions still apply. But it may be another person's now, so it follows nobody,
//! and keeps its followers only if it has its old key.

use crate::social::moderation;
use crate::social::tables::view::View;
use crate::social::tables::{records, remote};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::record::{Record, RecordKey, Value, operator_id};
use gaggle_protocol::model::remote::RemoteActor;

/// The records that remain to be written, each with its owner. The last one ends the deletion.
pub(crate) fn remaining(view: View<'_>, user: UserId, actor: &RemoteActor) -> Vec<(UserId, Record)> {
    use Collection::{Block, Boost, Follow, Job, Like, Suspend};
    let rows = view.rows;
    let own = RecordKey::Account(user);
    let Some(before) = remote::actor(rows, user).filter(|_| moderation::check_not_deleted(rows, user).is_err()) else {
        return Vec::new();
    };
    let mut ended = Vec::new();
    for collection in [Follow, Block, Like, Boost] {
        ended.extend(view.keys_on(user, collection).into_iter().map(|(key, _)| (user, collection, key)));
    }
    if !actor.keys.iter().any(|key| before.keys.contains(key)) {
        ended
            .extend(records::owners(rows, &[Follow], &own).into_iter().map(|follower| (follower, Follow, own.clone())));
    }
    // The job that finishes an interrupted deletion would delete the account again.
    let job = RecordKey::Id(Task::DeleteAccount(user).key());
    ended.extend((view.value(operator_id(), Job, &job) != Value::Off).then_some((operator_id(), Job, job)));
    ended.push((user, Suspend, own));
    ended.into_iter().map(|(owner, collection, key)| (owner, Record { collection, key, value: Value::Off })).collect()
}
