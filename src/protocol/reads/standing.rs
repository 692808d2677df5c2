//! Strikes, appeals, severed follows and other effects of moderation. Only for gateways and operators.

use super::read::Read;
use crate::model::federation::{Object, Page};
use crate::model::record::Value;
use crate::model::requests::admin_views::Listing;
use crate::model::requests::query::{Query, TimeRange};
use crate::model::requests::standing_query::StandingQuery;
use crate::model::users::sanction::{CauseView, FollowCounts};
use crate::model::users::site_notice::SiteNotice;
use crate::model::users::standing::{Severance, SeveredTie};
use crate::model::users::strike::StrikeView;
use gaggle_base::id::UserId;

/// An account's warnings, the newest first. Only for gateways.
pub fn warnings(account: UserId) -> Read<Vec<StrikeView>> {
    Read::tagged(Query::Standing(StandingQuery::Warnings(account)))
}

/// The caller's strikes, the newest first.
pub fn strikes() -> Read<Vec<StrikeView>> {
    Read::tagged(Query::Standing(StandingQuery::Strikes))
}

/// One page of the accounts whose follows with the caller were cut.
pub fn severed(after: Option<UserId>) -> Read<Page<SeveredTie>> {
    Read::tagged(Query::Standing(StandingQuery::Severed(after)))
}

/// One page of appeals, by the time at which they were filed.
pub fn appeals(is_pending: Option<bool>, range: TimeRange) -> Read<Listing<StrikeView>> {
    Read::tagged(Query::Standing(StandingQuery::Appeals(is_pending, range)))
}

/// Some of the notices that a block still needs, with their keys.
pub fn missing_notices(block: Severance) -> Read<Vec<(UserId, SiteNotice)>> {
    Read::tagged(Query::Standing(StandingQuery::MissingNotices(block)))
}

/// The number of local accounts that are suspended or deleted.
pub fn inactive_accounts() -> Read<u64> {
    Read::tagged(Query::Standing(StandingQuery::InactiveAccounts))
}

/// One page of removed posts, each as the URLs of its attachments on other servers.
pub fn removed_media(range: TimeRange) -> Read<Listing<Vec<String>>> {
    Read::tagged(Query::Standing(StandingQuery::RemovedMedia(range)))
}

/// Whether each of up to `ANSWER_PEOPLE_MAX` remote posts and profiles is visible, and has the file with that key.
pub fn served_media(files: Vec<(Object, UserId)>) -> Read<Vec<bool>> {
    Read::tagged(Query::Standing(StandingQuery::ServedMedia(files)))
}

/// Those of these accounts that are suspended and locked. It fails until every host enforces locks.
pub fn locked(accounts: Vec<UserId>) -> Read<Vec<UserId>> {
    Read::tagged(Query::Standing(StandingQuery::Locked(accounts)))
}

/// The newest causes of each account's sanctions.
pub fn causes(accounts: Vec<UserId>) -> Read<Vec<Vec<CauseView>>> {
    Read::tagged(Query::Standing(StandingQuery::Causes(accounts)))
}

/// The numbers of follows by and of these accounts.
pub fn follow_counts(accounts: Vec<UserId>) -> Read<FollowCounts> {
    Read::tagged(Query::Standing(StandingQuery::FollowCounts(accounts)))
}

impl StandingQuery {
    /// The form of a query that a suspended user can send too.
    pub fn of_own_data(query: Query) -> Query {
        if matches!(query, Query::Standing(_)) { query } else { Query::Standing(Self::OwnData(Value::of(&query))) }
    }

    /// The query in [`Self::OwnData`], if it is one that an export or the deletion of an account needs.
    pub fn own_data(&self) -> Option<Query> {
        use crate::model::requests::query::Timeline::{By, Marked};
        use crate::model::users::personal::PersonalQuery::{AccountOptions, ListMembers};
        let Self::OwnData(query) = self else { return None };
        query.get().filter(|query: &Query| {
            matches!(query, Query::Profile(None) | Query::Profiles(_) | Query::Related { .. })
                || matches!(query, Query::Record(..) | Query::Records(..))
                || matches!(query, Query::Personal(AccountOptions(_) | ListMembers(..)))
                || matches!(query, Query::Posts(posts) if matches!(posts.of, By(_) | Marked(_)))
        })
    }
}
