//! Carries what users have chosen about an account over to its successor.

use std::collections::BTreeSet;

use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::names;
use crate::social::tables::scan::Ids;
use crate::social::tables::view::View;
use crate::social::viewer::{Follows, Viewer, mutes};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::Page;
use gaggle_protocol::model::numbered::member_key;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::account::FollowState;
use gaggle_protocol::model::users::personal::{ListMember, MuteOptions};

/// The writes for the users after an id. Each item succeeds or fails on its own, so a rejected follow costs no mute.
pub(super) fn writes(
    view: View<'_>,
    old: UserId,
    new: UserId,
    after: Option<UserId>,
) -> Page<(UserId, Vec<Operation>)> {
    let mut items = Vec::new();
    let next_of = |list| Ids::descending(list, after).take(limits::FEDERATION_ACCOUNTS_SCANNED + 1);
    let users = BTreeSet::from_iter(concerned(view, old).into_iter().flat_map(next_of));
    for (scanned, user) in users.into_iter().rev().enumerate() {
        if user != new && !names::is_remote(view.rows, user) {
            let one = Move { view, user, old, new };
            let notes = one.copies(&[
                Collection::AccountNote,
                Collection::NotificationRequest,
                Collection::SuggestionDismissal,
            ]);
            items.extend(
                [one.block(), one.mute(), notes, one.follow()]
                    .into_iter()
                    .filter(|ops| !ops.is_empty())
                    .map(|ops| (user, ops)),
            );
        }
        if scanned == limits::FEDERATION_ACCOUNTS_SCANNED || items.len() >= limits::ANSWER_PEOPLE_MAX {
            return Page { items, next: Some(user) };
        }
    }
    Page { items, next: None }
}

/// Lists that include everybody who has chosen something about an account.
fn concerned(view: View<'_>, account: UserId) -> Vec<Ids<'_>> {
    let Some(derived) = Derived::with_shortcuts(view.rows) else { return vec![Ids::accounts(view.rows)] };
    let toggles = [Collection::Follow, Collection::Block, Collection::Mute, Collection::SuggestionDismissal];
    let owners = toggles.map(|collection| Ids::owners_of(view.rows, collection, &RecordKey::Account(account)));
    owners.into_iter().chain([derived.accounts(Index::Noted(account))]).collect()
}

/// A move, for one user.
struct Move<'a> {
    view: View<'a>,
    user: UserId,
    old: UserId,
    new: UserId,
}

impl Move<'_> {
    fn set(&self, collection: Collection, value: Value) -> Operation {
        Operation::set_account(collection, format!("~{}", self.new), value)
    }

    /// Copies records, unless the successor has a value of its own, or the user has removed that since.
    fn copies(&self, collections: &[Collection]) -> Vec<Operation> {
        let copy = |collection: &Collection| {
            let last = |account| {
                self.view
                    .record(self.user, *collection, &RecordKey::Account(account))
                    .map(|(at, row)| (at, row.record.value))
            };
            let (chosen, value) = last(self.old).filter(|(_, value)| *value != Value::Off)?;
            last(self.new)
                .is_none_or(|(at, own)| own == Value::Off && at < chosen)
                .then(|| self.set(*collection, value))
        };
        collections.iter().filter_map(copy).collect()
    }

    fn block(&self) -> Vec<Operation> {
        if self.copies(&[Collection::Block]).is_empty() {
            Vec::new()
        } else {
            Operation::block(format!("~{}", self.new)).into()
        }
    }

    fn mute(&self) -> Vec<Operation> {
        let mut ops = self.copies(&[Collection::Mute]);
        if ops.is_empty() || mutes::has_expired(self.view, self.user, self.old) {
            return Vec::new();
        }
        let options = mutes::options(self.view, self.user, self.old);
        ops.extend((options != MuteOptions::default()).then(|| self.set(Collection::MuteOptions, Value::of(&options))));
        ops
    }

    /// The unfollow comes last, so that a retry finds what an interrupted move has left.
    fn follow(&self) -> Vec<Operation> {
        if Follows::new(self.view).state(self.user, self.old) == FollowState::None {
            return Vec::new();
        }
        let mut ops = vec![self.set(Collection::Follow, Value::On)];
        ops.extend(self.copies(&[Collection::FollowOptions, Collection::NotifyOfPosts, Collection::FeaturedAccount]));
        let viewer = Viewer::new(self.view, self.user);
        let member = ListMember { account: self.new };
        let lists =
            viewer.preferences.lists().into_iter().filter(|(list, _)| viewer.preferences.is_member(*list, self.old));
        ops.extend(
            lists.map(|(list, _)| {
                Operation::set(Collection::ListMember, member_key(list, self.new), Value::of(&member))
            }),
        );
        ops.push(Operation::unfollow(format!("~{}", self.old)));
        ops
    }
}
