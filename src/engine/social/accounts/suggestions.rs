//! Accounts to follow, ranked by the site's public follows.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{profile, ranking};
use crate::social::counts::Counter;
use crate::social::model::collection::Collection;
use crate::social::model::record::RecordKey;
use crate::social::model::response::QueryResponse;
use crate::social::moderation::Hidden;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::{names, records};
use crate::social::viewer::{Follows, Viewer};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::limits;

/// Of so many followed accounts, so many follows are looked at.
const FOLLOWS_MAX: usize = 200;

/// Discoverable accounts that the viewer has no relation with: first those that the viewer's followees follow, then those with
/// the most followers, then the newest.
pub(crate) fn read(viewer: &Viewer<'_>, limit: u32) -> QueryResponse {
    let (view, me, hidden) = (viewer.view, viewer.user, Hidden::new(viewer.view.rows));
    let (follows, mut friends) = (Follows::new(view), BTreeMap::<UserId, u32>::new());
    let (derived, limit) = (Derived::open(view.rows), to_usize(limit).min(limits::ANSWER_PEOPLE_MAX));
    let followees = |user| match derived {
        Some(derived) => Vec::from_iter(derived.ids(Index::Keys(user, Collection::Follow)).take(FOLLOWS_MAX)),
        None => {
            let is_active = |other: &UserId| {
                !records::is_on(view.rows, *other, Collection::Block, &RecordKey::Account(user))
                    && !hidden.has_account(*other)
            };
            follows.followees(user).map(|(followee, _)| followee).filter(is_active).take(FOLLOWS_MAX).collect()
        }
    };
    for followee in followees(me) {
        for user in followees(followee) {
            *friends.entry(user).or_default() += u32::from(viewer.may_know_follow([followee, user]));
        }
    }
    let friends_of = |user: &UserId| friends.get(user).copied().unwrap_or(0);
    let is_stranger = |user: &UserId| {
        let relations = [Collection::Follow, Collection::Mute, Collection::Block, Collection::SuggestionDismissal];
        let is_related = relations.into_iter().any(|relation| view.is_on(me, relation, &RecordKey::Account(*user)));
        *user != me && !is_related && !viewer.is_blocked_by(*user) && ranking::is_discoverable(viewer, *user)
    };
    // Only the best by each criterion can be on the page.
    let mut candidates: BTreeSet<UserId> = friends.keys().copied().filter(|user| friends_of(user) > 0).collect();
    if let Some(derived) = derived {
        candidates.extend(derived.ids(Index::Popular).filter(is_stranger).take(limit));
        candidates.extend(ranking::newest(view.rows).filter(is_stranger).take(limit));
    } else {
        candidates.extend(ranking::newest(view.rows));
    }
    let (mut ranked, counter) = (Vec::from_iter(candidates), Counter::new(view.rows));
    ranked.sort_by_cached_key(|user| {
        Reverse((friends_of(user), counter.followers(*user), names::registration(view.rows, *user).map(|(at, _)| at)))
    });
    let page = ranked.into_iter().filter(is_stranger);
    let page = page.filter_map(|user| Some((friends_of(&user), profile::read(viewer, user)?)));
    QueryResponse::Suggestions(page.take(limit).collect())
}
