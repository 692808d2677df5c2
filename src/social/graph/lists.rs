//! Lists of accounts by their relation to an account or a post: followers, follow requests, likes.

use crate::convert::to_usize;
use crate::error::Refusal;
use crate::id::UserId;
use crate::limits;
use crate::social::accounts::{self, profile};
use crate::social::model::account::{FollowState, Relationship};
use crate::social::model::collection::Collection;
use crate::social::model::query::Related;
use crate::social::model::record::RecordKey;
use crate::social::model::response::QueryResponse;
use crate::social::tables::{names, records};
use crate::social::viewer::{Follows, Interests, Viewer};

/// One page of profiles, by descending account id.
pub(crate) fn read(
    viewer: &Viewer<'_>,
    related: &Related,
    before: Option<UserId>,
    limit: u32,
) -> Result<QueryResponse, Refusal> {
    let (view, follows) = (viewer.view, Follows::new(viewer.view));
    // Only the accounts on the page are checked.
    let page = |mut accounts: Vec<UserId>, is_listed: &dyn Fn(UserId) -> bool| {
        accounts.retain(|user| before.is_none_or(|before| *user < before));
        accounts.sort_unstable_by(|one, other| other.cmp(one));
        let profiles =
            accounts.into_iter().filter(|user| is_listed(*user)).filter_map(|user| profile::read(viewer, user));
        QueryResponse::Profiles {
            profiles: profiles.take(to_usize(limit).min(limits::ANSWER_PEOPLE_MAX)).collect(),
            next: None,
        }
    };
    let owners = |collection: Collection, key: &RecordKey| match collection.is_public() && collection != Collection::Pin
    {
        true => records::owners(view.rows, &[collection], key).into_iter().collect(),
        false => Vec::new(),
    };
    let (collection, key) = match related {
        Related::Of(name, collection) => {
            let owner = name.as_ref().map_or(Ok(viewer.user), |name| accounts::resolve(view, name))?;
            let accounts =
                (owner == viewer.user || collection.is_public()).then(|| view.accounts_on(owner, *collection));
            let accounts = accounts.into_iter().flatten().map(|(user, _)| user);
            if *collection == Collection::Suspend {
                // Suspended accounts have no profile.
                return Ok(QueryResponse::Names {
                    names: accounts.map(|user| names::shown_or_id(view.rows, user)).collect(),
                    next: None,
                });
            }
            // A follow that is listed here but not among the followers would reveal a block.
            return Ok(page(accounts.collect(), &|user| {
                *collection != Collection::Follow || follows.is_following(owner, user)
            }));
        }
        Related::FollowRequests => {
            let requesters = owners(Collection::Follow, &RecordKey::Account(viewer.user));
            return Ok(page(requesters, &|user| follows.state(user, viewer.user) == FollowState::Requested));
        }
        Related::To(name, collection) => (*collection, RecordKey::Account(accounts::resolve(view, name)?)),
        Related::ToPost(post, collection) => {
            viewer.check_readable(post)?;
            (*collection, RecordKey::Post(post.clone()))
        }
    };
    let interests = Interests::new(view, viewer.user);
    Ok(page(owners(collection, &key), &|user| {
        if let (Collection::Follow, RecordKey::Account(followee)) = (collection, &key) {
            return follows.is_following(user, *followee);
        }
        view.is_on(user, collection, &key) && !interests.hides(user)
    }))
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
            muted: is_on(Collection::Mute),
            blocked: is_on(Collection::Block),
        }
    };
    let users = accounts.iter().take(limits::ANSWER_PEOPLE_MAX).filter_map(|name| names::resolve_name(view.rows, name));
    QueryResponse::Relationships(users.map(relationship).collect())
}
