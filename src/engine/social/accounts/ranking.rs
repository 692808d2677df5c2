//! The discoverable accounts, ranked by their last post or by their registration.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::profile;
use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::auth::devices;
use crate::social::moderation;
use crate::social::moderation::newcomers::Newcomers;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::names;
use crate::social::tables::topic::Topic;
use crate::social::viewer::Viewer;
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::requests::query::{DirectoryOrder, TimeRange};
use gaggle_protocol::model::requests::response::QueryResponse;

/// About how many rows it takes to rank one account.
const ROWS_PER_ACCOUNT: usize = 8;

/// A site is established once so many of its accounts are no longer new. Its founder alone could start no trend.
const ESTABLISHED_ACCOUNTS: usize = 2;

/// The accounts that do not count for trends and suggestions. A new site has only newcomers, so there everybody counts.
pub(crate) fn unranked<'a>(rows: &dyn Rows, newcomers: Newcomers<'a>) -> Option<Newcomers<'a>> {
    let (_, early) =
        registered(rows, "", TimeRange { from_oldest: true, ..TimeRange::ALL }).nth(ESTABLISHED_ACCOUNTS - 1)?;
    (!newcomers.is_new(early)).then_some(newcomers)
}

/// One page of the directory. Accounts that have never posted come last among the active ones, the newest first.
pub(crate) fn read(viewer: &Viewer<'_>, order: DirectoryOrder, offset: u32, limit: u32) -> QueryResponse {
    let offset = to_usize(offset);
    let limit = to_usize(limit).min(limits::ANSWER_PEOPLE_MAX);
    let end = offset.saturating_add(limit);
    let all = || newest(viewer.view.rows).filter(|user| is_discoverable(viewer, *user));
    let ranked: Vec<UserId> = match order {
        DirectoryOrder::New => all().take(end).collect(),
        DirectoryOrder::Active => recent_authors(viewer, end).unwrap_or_else(|| {
            let mut accounts: Vec<UserId> = all().collect();
            accounts.sort_by_cached_key(|user| Reverse(profile::last_post(viewer, *user)));
            accounts
        }),
    };
    let page = ranked.into_iter().skip(offset).take(limit);
    QueryResponse::Profiles { profiles: page.filter_map(|user| profile::read(viewer, user)).collect(), next: None }
}

/// The `count` discoverable accounts that posted or boosted last, unless ranking all accounts is cheaper than finding them.
fn recent_authors(viewer: &Viewer<'_>, count: usize) -> Option<Vec<UserId>> {
    let items = Merged::new(viewer.view, &[Source::POSTS, Source::all(Topic::Boosts)], None);
    let mut last_posts = BTreeMap::new();
    let is_last = |item: &Item| {
        let last = last_posts.entry(item.user).or_insert_with(|| profile::last_post(viewer, item.user));
        last.take_if(|last| *last == item.timestamp.hlc).is_some() && is_discoverable(viewer, item.user)
    };
    let items = items.take(ROWS_PER_ACCOUNT * to_usize(viewer.view.rows.count(Table::Names)));
    let found: Vec<UserId> = items.filter(is_last).map(|item| item.user).take(count).collect();
    (found.len() == count).then_some(found)
}

/// All accounts, the newest first.
pub(super) fn newest(rows: &dyn Rows) -> impl Iterator<Item = UserId> {
    let all = TimeRange::ALL;
    registered(rows, "", all).map(|(_, user)| user)
}

/// The accounts whose lowercase names have this start and that registered within a range, in its order.
pub(crate) fn registered<'a>(
    rows: &'a dyn Rows,
    start: &str,
    range: TimeRange,
) -> Box<dyn Iterator<Item = (Hlc, UserId)> + 'a> {
    if let Some(derived) = Derived::open(rows).filter(|_| start.is_empty()) {
        return Box::new(derived.dated(Index::Registered, range));
    }
    let mut accounts = Vec::new();
    rows.ascend(Table::Names, start.as_bytes(), &keys::end(start.as_bytes()), &mut |key, _| {
        accounts.extend(names::parse_claim_key(key).map(|(_, at, user)| (at.hlc, user)));
        Walk::On
    });
    accounts.retain(|(at, _)| range.before.is_none_or(|before| *at < before) && Some(*at) > range.after);
    accounts.sort_unstable();
    if !range.from_oldest {
        accounts.reverse();
    }
    Box::new(accounts.into_iter())
}

/// Whether an account is local, active, neither silenced nor disabled, and has not left the directory in its preferences.
pub(crate) fn is_discoverable(viewer: &Viewer<'_>, user: UserId) -> bool {
    let preferences = serde_json::from_str::<serde_json::Value>(&viewer.view.text(user, Collection::Preferences));
    let has_left = preferences.is_ok_and(|preferences| preferences["discoverable"] == false);
    !has_left
        && !moderation::is_silenced(viewer.view.rows, user)
        && !devices::is_barred(viewer.view.rows, user)
        && profile::registration(viewer.view, user).is_some_and(|(_, row)| !row.is_remote())
}
