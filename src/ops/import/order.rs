//! Which lines of an import must keep their order. The cost of a line does not depend on how many are in flight.

use crate::export::line::{Request, name_by_id};
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::rate_limit::Counts;
use gaggle_client::v2::{Collection, Operation, PostId, RecordKey};

/// An account's record in the second collection counts only if it is later than one in the first.
const ORDERED: [[Collection; 2]; 3] = [
    [Collection::Follow, Collection::ListMember],
    [Collection::Mute, Collection::MuteOptions],
    [Collection::BoostVisibility, Collection::Boost],
];

/// Something that a line changes. A key is that of the acting account.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Record(Option<PublicKey>, Collection, RecordKey<String>),
    Collection(Option<PublicKey>, Collection),
    Post(Option<PublicKey>, PostId),
    /// The follows of the account with this name.
    Followers(String),
    /// Its lock and its approvals. A follow that overtook the lock would need no approval, and an approval that overtook
    /// the follow would not apply to it.
    Approvals(String),
}

/// What a line changes, each with what no earlier line may be changing meanwhile.
pub(super) struct Claims(Vec<[Target; 2]>);

impl Claims {
    pub(super) fn of(Request { key, id, op, .. }: &Request) -> Self {
        let exclusive = |target: Target| vec![[target.clone(), target]];
        if let Operation::Revision(revision) = op {
            return Self(exclusive(Target::Post(*key, revision.post.clone())));
        }
        // Until a post is stored, an id that its author chose may name another post, which its edits must not reach.
        if let (Operation::Post(_), Some(author), None) = (op, key.as_ref().map(UserId::of), id.uuid()) {
            return Self(exclusive(Target::Post(*key, PostId { author, request: id.clone() })));
        }
        let Operation::Record(record) = op else { return Self(Vec::new()) };
        let mut claims = exclusive(Target::Record(*key, record.collection, record.key.clone()));
        let pairs = ORDERED.into_iter().flat_map(|[first, second]| [[first, second], [second, first]]);
        let pairs = pairs.filter(|[own, _]| *own == record.collection);
        claims.extend(pairs.map(|pair| pair.map(|collection| Target::Collection(*key, collection))));
        match (record.collection, &record.key, key) {
            (Collection::Follow, RecordKey::Account(name), _) => {
                claims.push([Target::Followers(name.clone()), Target::Approvals(name.clone())]);
            }
            (Collection::Locked | Collection::FollowApproval, _, Some(key)) => {
                let name = name_by_id(UserId::of(key));
                claims.push([Target::Approvals(name.clone()), Target::Followers(name)]);
            }
            (_, _, _) => {}
        }
        Self(claims)
    }
}

/// What the lines in flight are changing.
#[derive(Default)]
pub(super) struct Claimed(Counts<Target>);

impl Claimed {
    /// Whether a line must wait for one of them.
    pub(super) fn blocks(&self, claims: &Claims) -> bool {
        claims.0.iter().any(|[_, conflicting]| self.0.of(conflicting) > 0)
    }

    pub(super) fn add(&mut self, claims: Claims) {
        claims.0.into_iter().for_each(|[own, _]| self.0.add(own));
    }

    pub(super) fn remove(&mut self, claims: &Claims) {
        claims.0.iter().for_each(|[own, _]| self.0.remove(own));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_client::v2::Value;

    fn conflict(first: &Request, second: &Request) -> bool {
        let mut claimed = Claimed::default();
        claimed.add(Claims::of(first));
        let waits = claimed.blocks(&Claims::of(second));
        claimed.remove(&Claims::of(first));
        assert!(!claimed.blocks(&Claims::of(second)));
        waits
    }

    #[test]
    fn a_follow_keeps_its_order_with_the_lock_and_the_approvals_of_its_target() {
        let [ann, bob, cat] = [1, 2, 3].map(|byte| PublicKey([byte; 32]));
        let name = |key| name_by_id(UserId::of(&key));
        let by = |key, op| Request { key: Some(key), id: "a".parse().unwrap(), op, dated: None, version: 2 };
        let follows_ann = by(bob, Operation::follow(name(ann)));
        let follows_cat = by(bob, Operation::follow(name(cat)));
        for op in [Operation::set_own(Collection::Locked, Value::On), Operation::approve_follower(name(bob))] {
            let decision = by(ann, op);
            assert!(conflict(&decision, &follows_ann) && conflict(&follows_ann, &decision));
            assert!(!conflict(&decision, &follows_cat));
        }
        assert!(conflict(&follows_ann, &by(bob, Operation::unfollow(name(ann)))));
        assert!(!conflict(&follows_ann, &by(cat, Operation::follow(name(ann)))));
        let member =
            |key| by(key, Operation::set(Collection::ListMember, RecordKey::Id(UserId::default()), Value::Off));
        assert!(conflict(&follows_ann, &member(bob)) && !conflict(&follows_ann, &member(cat)));
    }
}
