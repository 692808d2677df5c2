//! Accounts to follow, ranked by the site's public follows.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{profile, ranking};
use crate::replica::rows::{Table, Walk};
use crate::social::model::collection::Collection;
use crate::social::model::record::RecordKey;
use crate::social::model::response::QueryResponse;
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
    let (view, me) = (viewer.view, viewer.user);
    let (follows, mut friends) = (Follows::new(view), BTreeMap::<UserId, u32>::new());
    for (followee, _) in follows.followees(me).take(FOLLOWS_MAX) {
        for (user, _) in follows.followees(followee).take(FOLLOWS_MAX) {
            *friends.entry(user).or_default() += u32::from(viewer.may_know_follow([followee, user]));
        }
    }
    let mut accounts = BTreeMap::new();
    view.rows.ascend(Table::Names, &[], &[], &mut |key, _| {
        accounts.extend(names::parse_claim_key(key).map(|(_, registered, user)| (user, registered)));
        Walk::On
    });
    let friends_of = |user: &UserId| friends.get(user).copied().unwrap_or(0);
    let mut ranked = Vec::from_iter(accounts);
    ranked.sort_by_cached_key(|(user, registered)| {
        let is_approved = |follower| follows.is_following(follower, *user);
        let followers = records::count_owners(view.rows, Collection::Follow, &RecordKey::Account(*user), is_approved);
        Reverse((friends_of(user), followers, *registered))
    });
    let is_stranger = |user: &UserId| {
        let relations = [Collection::Follow, Collection::Mute, Collection::Block, Collection::SuggestionDismissal];
        let is_related = relations.into_iter().any(|relation| view.is_on(me, relation, &RecordKey::Account(*user)));
        *user != me && !is_related && !viewer.is_blocked_by(*user) && ranking::is_discoverable(viewer, *user)
    };
    let page = ranked.into_iter().map(|(user, _)| user).filter(is_stranger);
    let page = page.filter_map(|user| Some((friends_of(&user), profile::read(viewer, user)?)));
    QueryResponse::Suggestions(page.take(to_usize(limit).min(limits::ANSWER_PEOPLE_MAX)).collect())
}
