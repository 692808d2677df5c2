//! Suspended and silenced accounts, and removed posts. All take effect as soon as a host has them, as deletes do.
//!
//! Its modules have what staff work with: roles, evidence, appeals, bulk actions and spam waves.

pub(crate) mod appeals;
pub(crate) mod bulk;
pub(crate) mod causes;
pub mod evidence;
pub(crate) mod lock;
pub(crate) mod newcomers;
pub(crate) mod roles;
pub(crate) mod waves;

#[cfg(test)]
mod tests;

use std::cell::OnceCell;

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::item::Item;
use crate::social::tables::{names, records};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::record::operator_id;

/// Whether an account is suspended or deleted.
pub(crate) fn is_suspended(rows: &dyn Rows, user: UserId) -> bool {
    records::has_owner(rows, Collection::Suspend, &RecordKey::Account(user))
}

/// Whether an account is silenced.
pub(crate) fn is_silenced(rows: &dyn Rows, user: UserId) -> bool {
    records::has_owner(rows, Collection::Silence, &RecordKey::Account(user))
}

/// Whether staff have barred an account's login. Its posts stay, and so do its jobs.
pub(crate) fn is_disabled(rows: &dyn Rows, user: UserId) -> bool {
    records::is_on(rows, operator_id(), Collection::Disabled, &RecordKey::Account(user))
}

/// Rejects an account that is [disabled](is_disabled).
pub(crate) fn check_enabled(rows: &dyn Rows, user: UserId) -> Result<(), Refusal> {
    let message = "your login is disabled: ask the operators of this site why";
    if is_disabled(rows, user) { Err(Refusal::new(ErrorCode::Suspended, message)) } else { Ok(()) }
}

/// Rejects an account for which no job may write: a deleted one, or a suspended one unless admins are deleting it.
pub(crate) fn check_job(rows: &dyn Rows, user: UserId) -> Result<(), Refusal> {
    let is_ordered = records::has_owner(rows, Collection::DeletionOrder, &RecordKey::Account(user));
    if is_ordered { check_not_deleted(rows, user) } else { check_active(rows, user) }
}

/// Rejects the order to delete an account that is not suspended. It cannot be undone, so it takes two steps.
pub(crate) fn check_deletion_order(rows: &dyn Rows, user: UserId) -> Result<(), Refusal> {
    let error = || Refusal::new(ErrorCode::NotAuthor, "Only a suspended account can be deleted. Suspend it first");
    if is_suspended(rows, user) { Ok(()) } else { Err(error()) }
}

/// Rejects a suspended or deleted account.
pub(crate) fn check_active(rows: &dyn Rows, user: UserId) -> Result<(), Refusal> {
    if !is_suspended(rows, user) {
        return Ok(());
    }
    check_not_deleted(rows, user)?;
    Err(Refusal::new(ErrorCode::Suspended, "your account is suspended: ask the operators of this site why"))
}

/// Rejects a locked or deleted account.
pub(crate) fn check_not_locked(rows: &dyn Rows, user: UserId) -> Result<(), Refusal> {
    if lock::is_locked(rows, user) { check_active(rows, user) } else { check_not_deleted(rows, user) }
}

/// Rejects an account that its user has deleted. Only a remote account can return.
pub(crate) fn check_not_deleted(rows: &dyn Rows, user: UserId) -> Result<(), Refusal> {
    match deleted_at(rows, user) {
        Some(_) => Err(Refusal::new(ErrorCode::Suspended, "this account was deleted")),
        None => Ok(()),
    }
}

/// The timestamp at which an account was deleted.
pub(crate) fn deleted_at(rows: &dyn Rows, user: UserId) -> Option<Hlc> {
    let (at, row) = records::last(rows, user, Collection::Suspend, &RecordKey::Account(user))?;
    row.is_on().then_some(at.hlc)
}

/// Whether the reports by and about an account exist. A deletion before cluster version 14 has ended them, and their files
/// may have been collected since.
pub(crate) fn keeps_reports(rows: &dyn Rows, user: UserId) -> bool {
    check_not_deleted(rows, user).is_ok()
        || records::has_owner(rows, Collection::KeptReports, &RecordKey::Account(user))
}

/// The number of local accounts that are suspended or deleted.
pub(crate) fn inactive_accounts(rows: &dyn Rows) -> u64 {
    let prefix = [Collection::Suspend as u8];
    let mut all = Vec::new();
    rows.ascend(Table::SettingsBySubject, &prefix, &keys::end(&prefix), &mut |key, _| {
        all.extend(key.get(1..=size_of::<UserId>()).and_then(keys::parse_user));
        Walk::On
    });
    all.dedup();
    all.into_iter().filter_map(|user| names::registration(rows, user)).map(|(_, row)| u64::from(!row.is_remote())).sum()
}

/// What operators hide. That is usually nothing, and then two lookups serve a whole list.
pub(crate) struct Hidden<'a> {
    rows: &'a dyn Rows,
    /// Whether any account is suspended, and whether any post is removed.
    in_use: [OnceCell<bool>; 2],
}

impl<'a> Hidden<'a> {
    pub(crate) fn new(rows: &'a dyn Rows) -> Self {
        Self { rows, in_use: Default::default() }
    }

    fn uses(&self, collection: Collection) -> bool {
        *self.in_use[usize::from(collection == Collection::Remove)]
            .get_or_init(|| records::is_in_use(self.rows, collection))
    }

    /// Whether an account is suspended.
    pub(crate) fn has_account(&self, user: UserId) -> bool {
        self.uses(Collection::Suspend) && is_suspended(self.rows, user)
    }

    /// Whether a post is removed, or its author is suspended.
    pub(crate) fn has_post(&self, post: &PostId) -> bool {
        let is_removed = || records::has_owner(self.rows, Collection::Remove, &RecordKey::Post(post.clone()));
        self.has_account(post.author) || (self.uses(Collection::Remove) && is_removed())
    }

    /// Whether the post of an item is removed.
    pub(crate) fn is_removed(&self, item: &Item) -> bool {
        let cause = self.uses(Collection::Remove).then(|| item.cause(self.rows)).flatten();
        let key = cause.map(|cause| RecordKey::Post(PostId { author: item.user, request: cause.request }));
        key.is_some_and(|key| records::has_owner(self.rows, Collection::Remove, &key))
    }
}
