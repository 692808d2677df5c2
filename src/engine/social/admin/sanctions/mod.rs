//! What moderators do to accounts and posts. [`crate::social::moderation`] applies it to reads.

pub(crate) mod settle;
#[cfg(test)]
mod tests;

use crate::social::context::Intent;
use crate::social::declaration::prelude::*;
use crate::social::moderation::{self, causes::History};
use crate::social::tables::policy::marks_missing_post;
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::users::admin::Warning;
use gaggle_protocol::model::users::sanction::{Source, Step};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Suspend, Account, Toggle, Operators, Public, Always(MODERATION))
        .verb("suspend", "suspended")
        .flags(&[ForModerators, Sanction, KeepsHistory])
        .repeats(changes_causes),
    declare(Collection::Silence, Account, Toggle, Operators, Public, Always(MODERATION))
        .verb("silence", "silenced")
        .flags(&[ForModerators, Sanction, KeepsHistory])
        .repeats(changes_causes),
    declare(Collection::Disabled, Account, Toggle, Operators, Private, Always(MODERATION))
        .verb("disable", "disabled")
        .flags(&[ForModerators, Sanction]),
    declare(Collection::Remove, Post, Toggle, Operators, Public, Always(MODERATION))
        .verb("remove", "removed")
        .flags(&[ForModerators])
        .repeats(keeps_out)
        .topics(removal_topics),
    declare(Collection::Warning, Id, typed::<Warning>(), Operators, Private, Always(MODERATION))
        .verb("warn", "warned")
        .flags(&[Confidential, ForModerators])
        .topics(notify_warned),
    declare(Collection::DeletionOrder, Account, Toggle, Operators, Local, Always(MODERATION))
        .verb("delete", "deleted")
        .flags(&[Sanction])
        .admission(admit_deletion_order),
];

/// A write that leaves the toggle as it is may still add or end a [cause](moderation::causes).
fn changes_causes(cx: Context<'_>, record: &Record) -> Option<bool> {
    let RecordKey::Account(user) = record.key else { return None };
    let newest = || History::load(cx.rows, record.collection, user).causes().last().map(|cause| cause.source);
    let is_stored = match Step::of(cx.id, record.value == Value::On) {
        _ if cx.user != operator_id() => false,
        Step::Impose(source) => (source, cx.intent) == (Source::Decision, Intent::Act) || newest() != Some(source),
        Step::Unblock | Step::Revoke(_) => true,
        Step::Lift(_) | Step::Derive | Step::Reset(_) => false,
    };
    is_stored.then_some(true).or(keeps_out(cx, record))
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
