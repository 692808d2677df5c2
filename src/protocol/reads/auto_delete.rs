//! The automatic deletion of old posts. Only gateways read these, for themselves.

use super::read::Read;
use crate::model::requests::query::Query;
use crate::model::users::auto_delete::{AutoDeleteQuery, Expired, Policy};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};

/// The next accounts that have a policy, each with the time of its clock. The last page is empty.
pub fn clocks(after: Option<UserId>) -> Read<Vec<(UserId, Wall)>> {
    Read::tagged(Query::AutoDelete(AutoDeleteQuery::Clocks(after)))
}

/// The next posts and boosts that an account's policy removes, from a timestamp on.
pub fn expired(user: UserId, from: Hlc, now: Wall) -> Read<Expired> {
    Read::tagged(Query::AutoDelete(AutoDeleteQuery::Expired(user, from, now)))
}

/// Like [`expired`], for a policy that is not stored, at the time of its `saved`.
pub fn preview(user: UserId, from: Hlc, policy: Policy) -> Read<Expired> {
    Read::tagged(Query::AutoDelete(AutoDeleteQuery::Preview(user, from, policy)))
}
