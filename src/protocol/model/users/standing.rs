//! The effects of moderation on a user: the follows that it has cut, and the queries about those and about strikes.

use minicbor::{Decode, Encode};

use crate::model::federation::Object;
use crate::model::record::Value;
use crate::model::requests::query::{Query, TimeRange};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;

/// The follows between a user and another account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "the two directions are independent")]
pub struct Tie {
    /// The user follows the account.
    #[n(0)]
    pub following: bool,
    /// The account follows the user.
    #[n(1)]
    pub follower: bool,
}

/// Why follows have no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Cause {
    /// The site blocks the account's server. The follows resume when that ends.
    #[n(0)]
    SiteBlock,
    /// The user has blocked the account's server, which has ended the follows.
    #[n(1)]
    OwnBlock,
    /// The account is suspended. The follows resume when that ends.
    #[n(2)]
    Suspension,
}

impl Cause {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::SiteBlock => "domain_block",
            Self::OwnBlock => "user_domain_block",
            Self::Suspension => "account_suspension",
        }
    }
}

/// An account whose follows with the caller were cut.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SeveredTie {
    #[n(0)]
    pub account: UserId,
    #[n(1)]
    pub name: String,
    #[n(2)]
    pub tie: Tie,
    #[n(3)]
    pub cause: Cause,
}

/// A block of a server, of which users are to be notified.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Severance {
    #[n(0)]
    pub cause: Cause,
    /// The user who blocks the server, or one of its accounts that the site's block has suspended.
    #[n(1)]
    pub account: UserId,
    #[n(2)]
    pub domain: String,
    /// The timestamp of the block. A user gets one notification for each.
    #[n(3)]
    pub at: Hlc,
}

/// A read about the effects of moderation. Only gateways and operators send it, since cluster version 14.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum StandingQuery {
    /// A query for the caller's own data, evaluated as if no account were suspended. It is encoded, so that no message can
    /// nest queries without end.
    #[n(0)]
    OwnData(#[n(0)] Value),
    /// The caller's strikes, the newest first. The caller may be suspended.
    #[n(1)]
    Strikes,
    /// One page of the caller's severed ties, after an account. The caller may be suspended.
    #[n(2)]
    Severed(#[n(0)] Option<UserId>),
    /// One page of the appeals that are pending, or of the others, or of both. Only for staff.
    #[n(3)]
    Appeals(#[n(0)] Option<bool>, #[n(1)] TimeRange),
    /// Some of the notices that a block still needs, with their keys. This query and the rest act for no user.
    #[n(4)]
    MissingNotices(#[n(0)] Severance),
    /// The number of local accounts that are suspended or deleted.
    #[n(5)]
    InactiveAccounts,
    /// One page of removed posts, each as the URLs of its attachments on other servers.
    #[n(6)]
    RemovedMedia(#[n(0)] TimeRange),
    /// Whether each of these remote posts and profiles is visible, and has the file with that key.
    #[n(7)]
    ServedMedia(#[n(0)] Vec<(Object, UserId)>),
}

impl StandingQuery {
    /// The form of a query that a suspended user can send too.
    pub fn of_own_data(query: Query) -> Query {
        if matches!(query, Query::Standing(_)) { query } else { Query::Standing(Self::OwnData(Value::of(&query))) }
    }

    /// The query in [`Self::OwnData`], if it is one that an export or the deletion of an account needs.
    pub fn own_data(&self) -> Option<Query> {
        use super::personal::PersonalQuery::{AccountOptions, ListMembers};
        use crate::model::requests::query::Timeline::{By, Marked};
        let Self::OwnData(query) = self else { return None };
        query.get().filter(|query: &Query| {
            matches!(query, Query::Profile(None) | Query::Profiles(_) | Query::Related { .. })
                || matches!(query, Query::Record(..) | Query::Records(..))
                || matches!(query, Query::Personal(AccountOptions(_) | ListMembers(_)))
                || matches!(query, Query::Posts(posts) if matches!(posts.of, By(_) | Marked(_)))
        })
    }
}
