//! Profiles, and relations between accounts.

use super::read::{Read, decoder};
use crate::model::requests::query::{DirectoryOrder, Query, Related, TimeRange};
use crate::model::text::TextLimit;
use crate::model::users::account::{Profile, Relationship};
use crate::model::users::personal::{AccountOptions, PersonalQuery};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;

/// The profile of an account, or the caller's.
pub fn profile(name: Option<String>) -> Read<Profile> {
    Read::new(Query::Profile(name), decoder!(Profiles { profiles, .. } => profiles.into_iter().next()?))
}

/// One page of the accounts that match a text, and the `after` of the next.
pub fn search(text: String, after: String) -> Read<(Vec<Profile>, Option<String>)> {
    Read::new(Query::SearchAccounts { text, after }, decoder!(Profiles { profiles, next } => (profiles, next)))
}

/// The first of the accounts that match a text and that the caller follows.
pub fn search_followed(text: String) -> Read<Vec<Profile>> {
    let query = Query::Personal(PersonalQuery::FollowedMatches(text));
    Read::new(query, decoder!(Profiles { profiles, .. } => profiles))
}

/// How long the caller's new posts may be.
pub fn post_limit() -> Read<TextLimit> {
    Read::tagged(Query::Personal(PersonalQuery::PostLimit))
}

/// One page of the discoverable accounts.
pub fn directory(order: DirectoryOrder, offset: u32, limit: u32) -> Read<Vec<Profile>> {
    Read::new(Query::Directory { order, offset, limit }, decoder!(Profiles { profiles, .. } => profiles))
}

/// The caller's relationships. Unknown names are omitted.
pub fn relationships(names: Vec<String>) -> Read<Vec<Relationship>> {
    Read::new(Query::Relationships(names), decoder!(Relationships(found) => found))
}

/// One page of accounts with the time at which each relation began. It continues after the account `last`.
pub fn related(list: Related, range: TimeRange, last: Option<String>) -> Read<Vec<(Hlc, Profile)>> {
    Read::new(Query::RelatedByTime(list, range, last), decoder!(DatedProfiles(found) => found))
}

/// The caller's settings for each of these accounts.
pub fn options(accounts: Vec<UserId>) -> Read<Vec<AccountOptions>> {
    Read::tagged(Query::Personal(PersonalQuery::AccountOptions(accounts)))
}

/// Accounts to follow, each with the number of the caller's followees who follow it.
pub fn suggestions(limit: u32) -> Read<Vec<(u32, Profile)>> {
    Read::new(Query::Suggestions(limit), decoder!(Suggestions(found) => found))
}

/// The name of the account whose invite the caller registered with.
pub fn inviter() -> Read<Option<String>> {
    Read::tagged(Query::Personal(PersonalQuery::Inviter))
}

/// The names of the members of one of the caller's lists.
pub fn list_members(list: u64) -> Read<Vec<String>> {
    Read::tagged(Query::Personal(PersonalQuery::ListMembers(list, None)))
}

/// Those of them whose ids are in a range. Since cluster version 18.
pub fn list_members_in(list: u64, range: TimeRange) -> Read<Vec<String>> {
    Read::tagged(Query::Personal(PersonalQuery::ListMembers(list, Some(range))))
}

/// The ids of the caller's lists that have an account.
pub fn lists_with(account: UserId) -> Read<Vec<u64>> {
    Read::tagged(Query::Personal(PersonalQuery::ListsWith(account)))
}
