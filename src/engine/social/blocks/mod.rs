//! Mutes and blocks.
//!
//! A block hides an account's posts and notifications from its owner, and prevents follows in both directions. Any
//! collection can [declare](Declaration::blocks) that its records do so. `viewer::mutes` decides which mutes are in effect.

#[cfg(test)]
mod tests;

use crate::replica::rows::Rows;
use crate::social::declaration::Registered;
use crate::social::declaration::prelude::*;
use crate::social::tables::view::View;
use gaggle_protocol::model::users::personal::MuteOptions;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Mute, Account, Toggle, Owner(FEW), Private, WithOwner)
        .verb("mute", "muted")
        .repeats(mute_repeats)
        .counts(list_by_time),
    declare(Collection::Block, Account, Toggle, Owner(FEW), Private, WithOwner)
        .verb("block", "blocked")
        .flags(&[SetByActivities])
        .repeats(keeps_out)
        .counts(list_by_time)
        .blocks(|_, account| Some(RecordKey::Account(account))),
    declare(Collection::MuteOptions, Account, typed::<MuteOptions>(), Owner(FEW), Private, WithOwner)
        .verb("mute", "muted")
        .flags(&[Incidental, NoText]),
];

/// The collection and key of each record with which a user could block this account.
pub(crate) fn covering(rows: &dyn Rows, account: UserId) -> impl Iterator<Item = (Collection, RecordKey)> {
    Collection::blocking().filter_map(move |declared| Some((declared.collection, declared.blocks?(rows, account)?)))
}

/// Whether an owner blocks an account, with any kind of block.
pub(crate) fn is_blocking(view: View<'_>, owner: UserId, account: UserId) -> bool {
    covering(view.rows, account).any(|(collection, key)| view.value(owner, collection, &key) != Value::Off)
}

/// Whether an owner has ever muted or blocked. Most have not, and then no post needs a lookup.
pub(crate) fn has_any(view: View<'_>, owner: UserId) -> bool {
    let mut others = Collection::blocking().map(|declared| declared.collection).filter(|of| *of != Collection::Block);
    view.has_written_between(owner, Collection::Mute, Collection::Block) || others.any(|of| view.has_written(owner, of))
}

/// A repeated mute is also stored if the previous one has options, because it resets them.
fn mute_repeats(cx: Context<'_>, record: &Record) -> Option<bool> {
    let has_options = || cx.view().record(cx.user, Collection::MuteOptions, &record.key).is_some();
    keeps_out(cx, record).map(|is_stored| is_stored || has_options())
}

fn list_by_time(keys: &mut Keys, write: LastWrite<'_>) {
    let (RecordKey::Account(account), Value::On) = (&write.record.key, &write.record.value) else { return };
    keys.push(Index::Keys(write.owner, write.record.collection).dated(write.since().hlc, *account));
}
