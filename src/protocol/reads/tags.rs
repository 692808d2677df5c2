//! Hashtags.

use super::read::{Read, decoder};
use crate::model::requests::query::{Query, TimeRange};
use crate::model::users::personal::{PersonalQuery, TagUse};
use gaggle_base::time::Hlc;

/// The hashtags of public posts that start with a text.
pub fn starting_with(text: String) -> Read<Vec<String>> {
    Read::new(Query::Hashtags(text), decoder!(Names { names, .. } => names))
}

/// One page of the hashtags that the caller follows, with the time of each follow.
pub fn followed(range: TimeRange) -> Read<Vec<(Hlc, String)>> {
    Read::new(Query::FollowedTagsByTime(range), decoder!(DatedTags(found) => found))
}

/// The hashtags on an account's profile.
pub fn featured(name: String) -> Read<Vec<String>> {
    Read::tagged(Query::Personal(PersonalQuery::FeaturedTags(name)))
}

/// The same with how often, and when last, the account has used each.
pub fn featured_uses(name: String) -> Read<Vec<TagUse>> {
    Read::tagged(Query::Personal(PersonalQuery::FeaturedTagUses(name)))
}
