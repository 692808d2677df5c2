//! Accounts to follow, ranked by the site's public follows.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{profile, ranking};
use crate::social::counts::Counter;
use crate::social::moderation::Hidden;
use crate::social::moderation::newcomers::Newcomers;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::{names, records};
use crate::social::viewer::{Follows, Viewer};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::QueryResponse;

/// The follows of each account that count until the derived rows are built.
const UNINDEXED_FOLLOWS_MAX: usize = 200;

/// Discoverable accounts that the viewer has no relation with: first those that the viewer's followees follow, then those with
/// the most followers, then the newest. An established site neither suggests newcomers nor counts them as followers.
pub(crate) fn read(viewer: &Viewer<'_>, limit: u32) -> QueryResponse {
    let view = viewer.view;
    let me = viewer.user;
    let derived = Derived::open(view.rows);
    let limit = to_usize(limit).min(limits::ANSWER_PEOPLE_MAX);
    let friends = followed_by_followees(viewer, derived);
    let friends_of =
        |user: &UserId| friends.get(user).copied().filter(|_| viewer.may_know_follow([*user; 2])).unwrap_or(0);
    let newcomers = ranking::unranked(view.rows, Newcomers::current(view));
    let is_stranger = |user: &UserId| {
        if newcomers.as_ref().is_some_and(|newcomers| newcomers.has(*user)) {
            return false;
        }
        let relations = [Collection::Follow, Collection::Mute, Collection::Block, Collection::SuggestionDismissal];
        let is_related = relations.into_iter().any(|relation| view.is_on(me, relation, &RecordKey::Account(*user)));
        *user != me && !is_related && !viewer.is_blocked_by(*user) && ranking::is_discoverable(viewer, *user)
    };
    // Only the best by each criterion can be on the page.
    let mut best = Vec::from_iter(friends.iter().map(|(user, count)| (*count, *user)));
    best.sort_unstable();
    let last = best.iter().rev().filter(|(_, user)| friends_of(user) > 0 && is_stranger(user)).nth(limit);
    let best = best.iter().filter(|(count, _)| last.is_none_or(|(least, _)| count >= least));
    let mut candidates: BTreeSet<UserId> = best.map(|(_, user)| *user).collect();
    if let Some(derived) = derived {
        candidates.extend(derived.ids(Index::Popular).filter(is_stranger).take(limit));
        candidates.extend(ranking::newest(view.rows).filter(is_stranger).take(limit));
    } else {
        candidates.extend(ranking::newest(view.rows));
    }
    let mut ranked = Vec::from_iter(candidates);
    let counter = Counter::new(view.rows);
    ranked.sort_by_cached_key(|user| {
        let all = counter.followers(*user);
        let key = RecordKey::Account(*user);
        let followers =
            newcomers.as_ref().map_or(all, |newcomers| newcomers.discount_owners(all, Collection::Follow, &key));
        Reverse((friends_of(user), followers, names::registration(view.rows, *user).map(|(at, _)| at)))
    });
    let page = ranked.into_iter().filter(is_stranger);
    let page = page.filter_map(|user| Some((friends_of(&user), profile::read(viewer, user)?)));
    QueryResponse::Suggestions(page.take(limit).collect())
}

/// How many of the viewer's followees follow each account, except those that hide their follows.
fn followed_by_followees(viewer: &Viewer<'_>, derived: Option<Derived<'_>>) -> BTreeMap<UserId, u32> {
    let rows = viewer.view.rows;
    let follows = Follows::new(viewer.view);
    let hidden = Hidden::new(viewer.view.rows);
    let followees = |user| match derived {
        Some(derived) => Vec::from_iter(derived.ids(Index::Keys(user, Collection::Follow))),
        None => {
            let is_active = |other: &UserId| {
                !records::is_on(rows, *other, Collection::Block, &RecordKey::Account(user))
                    && !hidden.has_account(*other)
            };
            follows
                .followees(user)
                .map(|(followee, _)| followee)
                .filter(is_active)
                .take(UNINDEXED_FOLLOWS_MAX)
                .collect()
        }
    };
    let mut counts = BTreeMap::new();
    let open = followees(viewer.user).into_iter().filter(|followee| viewer.may_know_follow([*followee; 2]));
    open.flat_map(followees).for_each(|user| *counts.entry(user).or_default() += 1);
    counts
}
