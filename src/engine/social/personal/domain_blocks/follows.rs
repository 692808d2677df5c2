//! The job that ends the follows between a user and a server that the user blocks.

use crate::social::dates;
use crate::social::tables::remote;
use crate::social::tables::scan::Ids;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::operation::Operation;

/// The follows that the job ends before it checks again that the block still holds.
const CUTS_MAX: usize = 256;

/// The job of an entry that blocks a server.
pub(crate) fn job(view: View<'_>, entry: &Entry) -> Option<Job> {
    let Payload::Record(record) = &entry.payload else { return None };
    let domain = (record.collection == Collection::DomainBlock).then(|| record.value.get())??;
    Some(Job::new(Task::BlockDomain(entry.user, domain, entry.hlc), dates::of(view.rows, entry.hlc)))
}

/// The job's next writes for `owner`. They include follow requests, and the follows of suspended accounts.
pub(crate) fn cuts(view: View<'_>, caller: UserId, owner: UserId, domain: &str) -> Result<Vec<Operation>, Refusal> {
    if caller != operator_id() {
        return Err(Refusal::new(ErrorCode::NotOperator, "only processes of the cluster may run jobs"));
    }
    if remote::value(view.rows, owner, Collection::DomainBlock, &RecordKey::Id(key_of(domain))) == Value::Off {
        return Ok(Vec::new());
    }
    let suffix = format!("@{domain}");
    let name = |user: UserId| remote::actor(view.rows, user)?.handle.ends_with(&suffix).then(|| format!("~{user}"));
    let followers = Ids::owners_of(view.rows, Collection::Follow, &RecordKey::Account(owner)).descending(None);
    let followees = view.unbounded().accounts_on(owner, Collection::Follow).into_iter().map(|(user, _)| user);
    let removals = followers.filter_map(name).map(Operation::RemoveFollower);
    Ok(removals.chain(followees.filter_map(name).map(Operation::unfollow)).take(CUTS_MAX).collect())
}
