//! The deletion of an account: first its profile, then its posts in batches, and last its name, which nobody can take again.

use super::plan::{Condition, Facts, Plan};
use crate::model::collection::Collection;
use crate::model::record::{RecordKey, Value};
use crate::model::requests::operation::Operation;
use gaggle_base::error::Refusal;
use gaggle_base::limits;

pub(super) fn next_batch(facts: &mut dyn Facts, plan: &mut Plan) -> Result<(), Refusal> {
    for collection in Collection::PROFILE_TEXTS.map(|(text, _)| text).into_iter().chain([Collection::ProfileExtras]) {
        plan.push_derived(Operation::set_own(collection, Value::Off), Condition::UnlessDone);
    }
    for key in facts.scheduled()? {
        let op = Operation::set(Collection::ScheduledPost, RecordKey::Id(key), Value::Off);
        plan.push_derived(op, Condition::UnlessGone);
    }
    for post in facts.own_posts(limits::DELETED_AT_ONCE)? {
        plan.push_derived(Operation::delete(post), Condition::UnlessGone);
        plan.outcome.deleted += 1;
    }
    // Only a batch that finds no post ends the account, after which it can write nothing.
    plan.outcome.has_more = plan.outcome.deleted > 0;
    if !plan.outcome.has_more {
        let op = Operation::set_account(Collection::Suspend, format!("~{}", facts.user()?), Value::On);
        plan.push_derived(op, Condition::Always);
    }
    Ok(())
}
