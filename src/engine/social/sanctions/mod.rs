//! What moderators do to accounts and posts. [`super::moderation`] applies it to reads.

#[cfg(test)]
mod tests;

use crate::social::bulk::state::Pass;
use crate::social::declaration::prelude::*;
use crate::social::moderation;
use crate::social::posts::publish;
use crate::social::tables::policy::marks_missing_post;
use gaggle_base::id::RequestId;
use gaggle_protocol::model::users::admin::Warning;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Suspend, Account, Toggle, Operators, Public)
        .verb("suspend", "suspended")
        .flags(&[ForModerators, Sanction])
        .admission(admit_suspension)
        .repeats(upholds),
    declare(Collection::Silence, Account, Toggle, Operators, Public)
        .verb("silence", "silenced")
        .flags(&[ForModerators, Sanction])
        .repeats(upholds),
    declare(Collection::Remove, Post, Toggle, Operators, Public)
        .verb("remove", "removed")
        .flags(&[ForModerators])
        .repeats(keeps_out)
        .topics(removal_topics),
    declare(Collection::Warning, Id, typed::<Warning>(), Operators, Private)
        .verb("warn", "warned")
        .flags(&[Confidential, ForModerators])
        .topics(notify_warned),
    declare(Collection::DeletionOrder, Account, Toggle, Operators, Local)
        .verb("delete", "deleted")
        .flags(&[Sanction])
        .admission(admit_deletion_order),
];

/// A sanction by or after a bulk action is always stored, so that the undo of one decision leaves the other.
fn upholds(cx: Context<'_>, record: &Record) -> Option<bool> {
    let is_bulk = |id: &RequestId| Pass::Apply.action_of(id).is_some();
    let last = cx.view().record(cx.user, record.collection, &record.key);
    keeps_out(cx, record)
        .map(|is_stored| is_stored || is_bulk(cx.id) || last.is_some_and(|(_, row)| is_bulk(&row.cause.request)))
}

fn admit_suspension(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if record.deletes_account_of(cx.user) { publish::check_nothing_left(cx) } else { Ok(()) }
}

fn admit_deletion_order(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (RecordKey::Account(user), Value::On) = (&record.key, &record.value) else { return Ok(()) };
    moderation::check_deletion_order(cx.rows, *user)
}

fn removal_topics(owner: UserId, record: &Record) -> Vec<Topic> {
    if record.value == Value::On && marks_missing_post(record, owner) {
        return vec![Topic::Revisions, Topic::Missing];
    }
    marked(owner, record).into_iter().chain((record.value == Value::On).then_some(Topic::Revisions)).collect()
}

fn notify_warned(owner: UserId, record: &Record) -> Vec<Topic> {
    Vec::from_iter(record.value.get().and_then(|warning: Warning| Topic::notifying(warning.account, owner)))
}
