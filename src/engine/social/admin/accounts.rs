//! Accounts as moderators see them: the public profile, also while it is suspended.

use crate::social::accounts::{profile, ranking};
use crate::social::auth::devices;
use crate::social::moderation::{self, roles};
use crate::social::tables::journal::Pager;
use crate::social::tables::view::View;
use crate::social::viewer::Admitted;
use crate::social::viewer::Viewer;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::requests::admin_views::{AccountView, Listing};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::text::fold;
use gaggle_protocol::model::users::admin::AccountFilter;

/// An account, unless it is deleted.
pub(super) fn read(view: View<'_>, user: UserId) -> Option<AccountView> {
    moderation::check_not_deleted(view.rows, user).ok()?;
    let mut profile = profile::read_unmoderated(&Viewer::any(view, Admitted::Member), user)?;
    profile.disabled = devices::is_barred(view.rows, user).then_some(true);
    Some(AccountView { profile, is_suspended: moderation::is_suspended(view.rows, user) })
}

/// One page of accounts, by the time of their registration.
pub(super) fn list(view: View<'_>, filter: &AccountFilter, range: TimeRange) -> Listing<AccountView> {
    let start = filter.name.as_deref().unwrap_or_default().to_ascii_lowercase();
    let mut pager = Pager::new(range);
    for (at, user) in ranking::registered(view.rows, &start, range).filter(|(_, user)| matches(view, filter, *user)) {
        if read(view, user).is_some_and(|account| !pager.push(at, account)) {
            break;
        }
    }
    pager.finish()
}

/// Whether an account meets the conditions of a filter, apart from that on its name.
pub(super) fn matches(view: View<'_>, filter: &AccountFilter, user: UserId) -> bool {
    let has_part = |part: &str| fold(&view.text(user, Collection::DisplayName)).contains(&*fold(part));
    filter.is_suspended.is_none_or(|wanted| wanted == moderation::is_suspended(view.rows, user))
        && filter.is_silenced.is_none_or(|wanted| wanted == moderation::is_silenced(view.rows, user))
        && filter.is_disabled.is_none_or(|wanted| wanted == devices::is_barred(view.rows, user))
        && filter.roles.as_ref().is_none_or(|any| roles::of(view, user).is_some_and(|role| any.contains(&role)))
        && filter.display_name.as_deref().is_none_or(has_part)
}
