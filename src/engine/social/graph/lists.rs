//! Lists of accounts by their relation to an account or a post: followers, follow requests, likes.

use std::collections::BTreeSet;

use crate::social::accounts::{self, profile};
use crate::social::moderation;
use crate::social::tables::derived::{Count, Derived, Index};
use crate::social::tables::names;
use crate::social::tables::policy::{Declared, KeyType};
use crate::social::tables::remote;
use crate::social::tables::scan::Ids;
use crate::social::viewer::{Follows, Interests, Viewer, mutes};
use gaggle_base::convert::to_usize;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::requests::query::{Related, TimeRange};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::account::{FollowState, Profile, Relationship};

/// A [`Related`] with its names resolved and its access checked.
enum Relation {
    /// The keys of an owner's toggles.
    Of(UserId, Collection),
    /// The owners of the toggles about a key.
    To(RecordKey, Collection),
    /// The followers of an account whom the viewer follows.
    Familiar(UserId),
    /// The accounts that wait for the viewer's approval.
    Requests,
}

/// One list of accounts, as a viewer sees it.
struct List<'a> {
    viewer: &'a Viewer<'a>,
    follows: Follows<'a>,
    interests: Interests<'a>,
    relation: Relation,
}

impl<'a> List<'a> {
    fn new(viewer: &'a Viewer<'a>, related: &Related) -> Result<Self, Refusal> {
        let view = viewer.view;
        let user = viewer.user;
        let resolve = |name: &String| accounts::resolve(view, name);
        let relation = match related {
            Related::Of(name, collection) => Relation::Of(name.as_ref().map_or(Ok(user), resolve)?, *collection),
            Related::To(name, collection) => Relation::To(RecordKey::Account(resolve(name)?), *collection),
            Related::ToPost(post, collection) => {
                viewer.check_readable(post)?;
                Relation::To(RecordKey::Post(post.clone()), *collection)
            }
            Related::FamiliarFollowers(name) => Relation::Familiar(resolve(name)?),
            Related::FollowRequests => Relation::Requests,
        };
        Ok(Self { viewer, follows: Follows::new(view), interests: Interests::new(view, user), relation })
    }

    /// Whether the viewer may read the list at all.
    fn is_readable(&self) -> bool {
        let is_hidden_at_origin = |user: UserId| {
            user != self.viewer.user
                && remote::profile(self.viewer.view.rows, user).is_some_and(|one| one.hides_follows() == Some(true))
        };
        match &self.relation {
            Relation::Of(user, Collection::Follow)
            | Relation::To(RecordKey::Account(user), Collection::Follow)
            | Relation::Familiar(user)
                if is_hidden_at_origin(*user) =>
            {
                false
            }
            Relation::Of(owner, collection) => {
                collection.policy().key == KeyType::Account && (*owner == self.viewer.user || collection.is_public())
            }
            Relation::To(_, collection) => collection.is_public() && *collection != Collection::Pin,
            Relation::Familiar(_) | Relation::Requests => true,
        }
    }

    /// The accounts below an id that may be listed, in descending order. [`Self::profile`] checks those on the page.
    fn candidates(&self, before: Option<UserId>) -> Box<dyn Iterator<Item = UserId> + '_> {
        let view = self.viewer.view;
        let me = self.viewer.user;
        if let Some(all) = self.minority() {
            return Box::new(all.into_iter().rev().filter(move |user| before.is_none_or(|before| *user < before)));
        }
        let followers = |user| Ids::owners_of(view.rows, Collection::Follow, &RecordKey::Account(user));
        match &self.relation {
            _ if !self.is_readable() => Box::new(std::iter::empty()),
            Relation::Of(owner, collection) => {
                let written = Ids::keys_of(view.rows, *owner, *collection).descending(before);
                Box::new(written.filter(move |user| view.is_on(*owner, *collection, &RecordKey::Account(*user))))
            }
            Relation::To(key, collection) => Box::new(Ids::owners_of(view.rows, *collection, key).descending(before)),
            Relation::Familiar(user) => {
                Box::new(followers(*user).joined(Ids::keys_of(view.rows, me, Collection::Follow), before))
            }
            Relation::Requests => Box::new(followers(me).descending(before)),
        }
    }

    /// An account's followers or its follow requests, if they are the smaller of the two lists. By id both are stored as
    /// one, so a walk through that would mostly skip the other.
    fn minority(&self) -> Option<BTreeSet<UserId>> {
        let (user, counts) = match self.relation {
            Relation::To(RecordKey::Account(user), Collection::Follow) => {
                (user, [Count::Followers, Count::FollowRequests])
            }
            Relation::Requests => (self.viewer.user, [Count::FollowRequests, Count::Followers]),
            Relation::Of(..) | Relation::To(..) | Relation::Familiar(_) => return None,
        };
        let derived = Derived::open(self.viewer.view.rows)?;
        let [wanted, others] = derived.counts(Index::Account(user), counts);
        self.index().filter(|_| wanted < others).map(|index| derived.ids(index).collect())
    }

    /// The index that has the candidates by time, for the lists that can be long.
    fn index(&self) -> Option<Index<'_>> {
        use Collection::{Block, Boost, Follow, Like, Mute};
        match &self.relation {
            _ if !self.is_readable() => None,
            Relation::Of(owner, collection @ (Follow | Mute | Block)) => Some(Index::Keys(*owner, *collection)),
            Relation::To(key, collection @ (Follow | Like | Boost)) => Some(Index::Owners(*collection, key)),
            Relation::Requests => Some(Index::FollowRequests(self.viewer.user)),
            Relation::Of(..) | Relation::To(..) | Relation::Familiar(_) => None,
        }
    }

    /// When a candidate entered the list. For a follow, that is when it took effect.
    fn since(&self, user: UserId) -> Option<Hlc> {
        let view = self.viewer.view;
        let follows = self.follows;
        let since = match &self.relation {
            Relation::Of(owner, Collection::Follow) => follows.since(*owner, user),
            Relation::Of(owner, collection) => view.on_since(*owner, *collection, &RecordKey::Account(user)),
            Relation::To(RecordKey::Account(followee), Collection::Follow) | Relation::Familiar(followee) => {
                follows.since(user, *followee)
            }
            Relation::To(key, collection) => view.on_since(user, *collection, key),
            Relation::Requests => follows.requested_at(user, self.viewer.user),
        };
        since.map(|since| since.hlc)
    }

    /// The suspended accounts in the viewer's own list of followers, by time. Their follows resume with them, so the viewer
    /// must be able to remove them.
    fn suspended_followers(&self) -> BTreeSet<(Hlc, UserId)> {
        let rows = self.viewer.view.rows;
        let me = self.viewer.user;
        if !matches!(self.relation, Relation::To(RecordKey::Account(user), Collection::Follow) if user == me) {
            return BTreeSet::new();
        }
        let is_listed = |user: &UserId| {
            moderation::is_suspended(rows, *user)
                && moderation::check_not_deleted(rows, *user).is_ok()
                && self.follows.is_following(*user, me)
        };
        let followers = Ids::owners_of(rows, Collection::Follow, &RecordKey::Account(me));
        let found = Ids::keys_of(rows, operator_id(), Collection::Suspend).joined(followers, None);
        found.filter(is_listed).filter_map(|user| Some((self.since(user)?, user))).collect()
    }

    /// The profile of a candidate, if it is listed.
    fn profile(&self, user: UserId) -> Option<Profile> {
        let view = self.viewer.view;
        let me = self.viewer.user;
        let follows = self.follows;
        let shows_follow = |from, to| self.viewer.may_know_follow([from, to]) && follows.is_following(from, to);
        let is_listed = match &self.relation {
            Relation::Of(owner, Collection::Mute) => !mutes::has_expired(view, *owner, user),
            Relation::Of(owner, Collection::FeaturedAccount) => follows.is_following(*owner, user),
            // A follow that is listed here but not among the followers would reveal a block.
            Relation::Of(owner, collection) => *collection != Collection::Follow || shows_follow(*owner, user),
            Relation::To(RecordKey::Account(followee), Collection::Follow) => shows_follow(user, *followee),
            Relation::To(key, Collection::Boost) if !self.viewer.may_know_boost(user, key) => false,
            Relation::To(key, collection) => {
                view.is_on(user, *collection, key) && !self.interests.hides(user) && !self.viewer.is_blocked_by(user)
            }
            Relation::Familiar(followee) => shows_follow(user, *followee) && follows.is_following(me, user),
            Relation::Requests => follows.state(user, me) == FollowState::Requested,
        };
        is_listed.then(|| profile::read(self.viewer, user))?
    }
}

/// One page of profiles, by descending account id.
pub(crate) fn read(
    viewer: &Viewer<'_>,
    related: &Related,
    before: Option<UserId>,
    limit: u32,
) -> Result<QueryResponse, Refusal> {
    let list = List::new(viewer, related)?;
    if matches!(list.relation, Relation::Of(_, Collection::Suspend)) {
        // Suspended accounts have no profile.
        let names = list
            .candidates(None)
            .collect::<BTreeSet<_>>()
            .into_iter()
            .map(|user| names::shown_or_id(viewer.view.rows, user))
            .collect();
        return Ok(QueryResponse::Names { names, next: None });
    }
    let profiles = list.candidates(before).filter_map(|user| list.profile(user));
    let profiles = profiles.take(to_usize(limit).min(limits::ANSWER_PEOPLE_MAX)).collect();
    Ok(QueryResponse::Profiles { profiles, next: None })
}

/// One page of profiles, the newest relation first. With `last` and no account in the range, the page continues after
/// `last`, and is empty if the list lacks it.
pub(crate) fn read_by_time(
    viewer: &Viewer<'_>,
    related: &Related,
    mut range: TimeRange,
    last: Option<&str>,
) -> Result<QueryResponse, Refusal> {
    let list = List::new(viewer, related)?;
    let suspended = list.suspended_followers();
    if let Some(last) = last.filter(|_| range.before_account.is_none()) {
        let is_listed = |user: &UserId| list.profile(*user).is_some() || suspended.iter().any(|(_, one)| one == user);
        let last = names::resolve_name(viewer.view.rows, last).filter(is_listed);
        range.before_account = last.filter(|_| list.is_readable());
        range.before = Some(range.before_account.and_then(|user| list.since(user)).unwrap_or(Hlc::ZERO));
    }
    let page = |dated: &mut dyn Iterator<Item = (Hlc, UserId)>| {
        let profiles = dated.filter_map(|(at, user)| Some((at, list.profile(user)?)));
        let limit = to_usize(range.limit).min(limits::ANSWER_PEOPLE_MAX);
        let mut page = Vec::from_iter(profiles.take(limit));
        if !suspended.is_empty() {
            let mut more = Vec::from_iter(suspended.iter().filter(|(at, user)| range.has_account(*at, *user)));
            if !range.from_oldest {
                more.reverse();
            }
            page.extend(
                more.into_iter().take(limit).filter_map(|&(at, user)| Some((at, profile::blank(viewer.view, user)?))),
            );
            page.sort_by_key(|(at, profile)| (*at, profile.user));
            if !range.from_oldest {
                page.reverse();
            }
            page.truncate(limit);
        }
        if range.from_oldest {
            page.reverse();
        }
        Ok(QueryResponse::DatedProfiles(page))
    };
    if let Some((index, derived)) = list.index().zip(Derived::open(viewer.view.rows)) {
        return page(&mut derived.dated(index, range).filter(|(_, user)| list.since(*user).is_some()));
    }
    let dated = list.candidates(None).filter_map(|user| Some((list.since(user)?, user)));
    let mut dated = BTreeSet::from_iter(dated.filter(|(at, user)| range.has_account(*at, *user))).into_iter();
    if range.from_oldest { page(&mut dated) } else { page(&mut dated.rev()) }
}

/// One page of the hashtags that the viewer follows, the newest follow first.
pub(crate) fn followed_tags(viewer: &Viewer<'_>, range: TimeRange) -> QueryResponse {
    let keys = viewer.view.keys_on(viewer.user, Collection::FollowTag);
    let dated = keys.into_iter().map(|(key, since)| (since.hlc, key)).collect();
    let tag = |key: RecordKey| if let RecordKey::Tag(tag) = key { Some(String::from(tag)) } else { None };
    QueryResponse::DatedTags(range.select(dated, tag))
}

/// The viewer's relationships with these accounts. Suspended ones are included, so that a mute of one can be undone.
pub(crate) fn relationships(viewer: &Viewer<'_>, accounts: &[String]) -> QueryResponse {
    let view = viewer.view;
    let follows = Follows::new(viewer.view);
    let relationship = |user| {
        let is_on = |collection| view.is_on(viewer.user, collection, &RecordKey::Account(user));
        Relationship {
            user,
            outgoing: follows.state(viewer.user, user),
            incoming: follows.state(user, viewer.user),
            muted: is_on(Collection::Mute) && !mutes::has_expired(view, viewer.user, user),
            blocked: is_on(Collection::Block),
            blocked_by: viewer.is_blocked_by(user).then_some(true),
            suspended: moderation::is_suspended(view.rows, user).then_some(true),
        }
    };
    let users = accounts.iter().take(limits::ANSWER_PEOPLE_MAX).filter_map(|name| names::resolve_name(view.rows, name));
    QueryResponse::Relationships(users.map(relationship).collect())
}
