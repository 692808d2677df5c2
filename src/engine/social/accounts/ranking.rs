//! The discoverable accounts, ranked by their last post or by their registration.

use std::cmp::Reverse;

use super::profile;
use crate::replica::rows::{Table, Walk};
use crate::social::model::collection::Collection;
use crate::social::model::query::DirectoryOrder;
use crate::social::model::response::QueryResponse;
use crate::social::tables::names;
use crate::social::viewer::Viewer;
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::limits;

/// One page of the directory. Accounts that have never posted come last among the active ones, the newest first.
pub(crate) fn read(viewer: &Viewer<'_>, order: DirectoryOrder, offset: u32, limit: u32) -> QueryResponse {
    let mut accounts = Vec::new();
    viewer.view.rows.ascend(Table::Names, &[], &[], &mut |key, _| {
        accounts.extend(names::parse_claim_key(key).map(|(_, registered, user)| (registered, user)));
        Walk::On
    });
    accounts.sort_by_cached_key(|(registered, user)| {
        let last_post = (order == DirectoryOrder::Active).then(|| profile::last_post(viewer, *user)).flatten();
        Reverse((last_post, *registered))
    });
    let listed = accounts.into_iter().map(|(_, user)| user).filter(|user| is_discoverable(viewer, *user));
    let page = listed.skip(to_usize(offset)).take(to_usize(limit).min(limits::ANSWER_PEOPLE_MAX));
    QueryResponse::Profiles { profiles: page.filter_map(|user| profile::read(viewer, user)).collect(), next: None }
}

/// Whether an account is active, and has not left the directory in the preferences that its apps have stored.
pub(crate) fn is_discoverable(viewer: &Viewer<'_>, user: UserId) -> bool {
    let preferences = serde_json::from_str::<serde_json::Value>(&viewer.view.text(user, Collection::Preferences));
    let has_left = preferences.is_ok_and(|preferences| preferences["discoverable"] == false);
    !has_left && profile::registration(viewer.view, user).is_some()
}
