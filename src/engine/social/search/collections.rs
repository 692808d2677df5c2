//! Followed hashtags, and the opt-out from search.

use crate::social::declaration::prelude::*;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::FollowTag, Tag, Toggle, Owner(FEW), Private, WithOwner)
        .verb("follow", "followed")
        .repeats(follow_repeats),
    declare(Collection::SearchOptOut, Own, Toggle, Owner(ANY), Public, WithOwner).verb("hide", "hidden"),
];

/// As for accounts, only an app stores a repeated follow.
fn follow_repeats(_: Context<'_>, record: &Record) -> Option<bool> {
    (record.value == Value::On).then_some(false)
}
