//! Lists of accounts by their relation to an account or a post: followers, follow requests, likes.

use crate::social::accounts::{self, profile};
use crate::social::model::account::{FollowState, Profile, Relationship};
use crate::social::model::collection::Collection;
use crate::social::model::query::{Related, TimeRange};
use crate::social::model::record::RecordKey;
use crate::social::model::response::QueryResponse;
use crate::social::moderation;
use crate::social::tables::{names, records};
use crate::social::viewer::{Follows, Interests, Viewer, mutes};
use gaggle_base::convert::to_usize;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;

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
        let (view, user) = (viewer.view, viewer.user);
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

    /// The accounts that may be listed. [`Self::profile`] checks only those on the page.
    fn candidates(&self) -> Vec<UserId> {
        let (view, me) = (self.viewer.view, self.viewer.user);
        let owners = |collection, key: &RecordKey| Vec::from_iter(records::owners(view.rows, &[collection], key));
        let keys =
            |owner, collection| Vec::from_iter(view.accounts_on(owner, collection).iter().map(|(user, _)| *user));
        match &self.relation {
            Relation::Of(owner, collection) if *owner == me || collection.is_public() => keys(*owner, *collection),
            Relation::To(key, collection) if collection.is_public() && *collection != Collection::Pin => {
                owners(*collection, key)
            }
            Relation::Of(..) | Relation::To(..) => Vec::new(),
            Relation::Familiar(_) => keys(me, Collection::Follow),
            Relation::Requests => owners(Collection::Follow, &RecordKey::Account(me)),
        }
    }

    /// When a candidate entered the list. For a follow, that is when it took effect.
    fn since(&self, user: UserId) -> Option<Hlc> {
        let (view, follows) = (self.viewer.view, self.follows);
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

    /// The profile of a candidate, if it is listed.
    fn profile(&self, user: UserId) -> Option<Profile> {
        let (view, me, follows) = (self.viewer.view, self.viewer.user, self.follows);
        let shows_follow = |from, to| self.viewer.may_know_follow([from, to]) && follows.is_following(from, to);
        let is_listed = match &self.relation {
            Relation::Of(owner, Collection::Mute) => !mutes::has_expired(view, *owner, user),
            Relation::Of(owner, Collection::FeaturedAccount) => follows.is_following(*owner, user),
            // A follow that is listed here but not among the followers would reveal a block.
            Relation::Of(owner, collection) => *collection != Collection::Follow || shows_follow(*owner, user),
            Relation::To(RecordKey::Account(followee), Collection::Follow) => shows_follow(user, *followee),
            Relation::To(key, collection) => view.is_on(user, *collection, key) && !self.interests.hides(user),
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
    let mut accounts = list.candidates();
    if matches!(list.relation, Relation::Of(_, Collection::Suspend)) {
        // Suspended accounts have no profile.
        let names = accounts.into_iter().map(|user| names::shown_or_id(viewer.view.rows, user)).collect();
        return Ok(QueryResponse::Names { names, next: None });
    }
    accounts.retain(|user| before.is_none_or(|before| *user < before));
    accounts.sort_unstable_by(|one, other| other.cmp(one));
    let profiles = accounts.into_iter().filter_map(|user| list.profile(user));
    let profiles = profiles.take(to_usize(limit).min(limits::ANSWER_PEOPLE_MAX)).collect();
    Ok(QueryResponse::Profiles { profiles, next: None })
}

/// One page of profiles, the newest relation first. With `last`, the page continues after that account, and is empty if the
/// list lacks it.
pub(crate) fn read_by_time(
    viewer: &Viewer<'_>,
    related: &Related,
    mut range: TimeRange,
    last: Option<&str>,
) -> Result<QueryResponse, Refusal> {
    let list = List::new(viewer, related)?;
    let dated: Vec<(Hlc, UserId)> =
        list.candidates().into_iter().filter_map(|user| Some((list.since(user)?, user))).collect();
    if let Some(last) = last {
        let last = names::resolve_name(viewer.view.rows, last).filter(|user| list.profile(*user).is_some());
        range.before = Some(dated.iter().find(|(_, user)| Some(*user) == last).map_or(Hlc::ZERO, |(at, _)| *at));
    }
    range.limit = range.limit.min(u32::try_from(limits::ANSWER_PEOPLE_MAX).unwrap_or(u32::MAX));
    Ok(QueryResponse::DatedProfiles(range.select(dated, |user| list.profile(user))))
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
    let (view, follows) = (viewer.view, Follows::new(viewer.view));
    let relationship = |user| {
        let is_on = |collection| view.is_on(viewer.user, collection, &RecordKey::Account(user));
        Relationship {
            user,
            outgoing: follows.state(viewer.user, user),
            incoming: follows.state(user, viewer.user),
            muted: is_on(Collection::Mute) && !mutes::has_expired(view, viewer.user, user),
            blocked: is_on(Collection::Block),
            suspended: moderation::is_suspended(view.rows, user).then_some(true),
        }
    };
    let users = accounts.iter().take(limits::ANSWER_PEOPLE_MAX).filter_map(|name| names::resolve_name(view.rows, name));
    QueryResponse::Relationships(users.map(relationship).collect())
}
