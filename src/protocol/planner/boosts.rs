//! A boost, with the record of its visibility.

use super::audience;
use super::plan::{Condition, Facts, Plan, Target};
use super::settings;
use crate::model::collection::Collection;
use crate::model::posts::post::Visibility;
use crate::model::record::{RecordKey, Value};
use crate::model::requests::operation::Operation;
use crate::rejection::bad_request;
use gaggle_base::error::Refusal;

/// Plans the steps that precede a boost. They come first, so that no host shows the boost to more readers.
pub(super) fn prepare(
    facts: &mut dyn Facts,
    plan: &mut Plan,
    post: &Target,
    requested: Option<Visibility>,
) -> Result<(), Refusal> {
    let of_post = post.audience.visibility;
    if requested == Some(Visibility::Direct) && of_post != Visibility::Direct {
        return Err(bad_request("a boost cannot be direct"));
    }
    // The boost of a restricted post has that post's readers. A late retry must not change a later boost.
    if of_post.is_restricted() || facts.is_stored(&plan.id) {
        return Ok(());
    }

    let key = RecordKey::Post(post.id.clone());
    let stored = facts.record(Collection::BoostVisibility, key.clone())?;
    let is_on = facts.record(Collection::Boost, key.clone())? == Value::On;
    let current = is_on.then(|| Visibility::of_boost(&stored).unwrap_or(of_post));
    let visibility = audience::of_boost(requested, settings::default_visibility(facts)?, of_post, current);

    // Streams, mirrors and other servers have the wider boost, and only an undo takes that back.
    if current.is_some_and(|current| current != visibility) {
        plan.push_derived(Operation::set(Collection::Boost, key.clone(), Value::Off), Condition::UnlessDone);
    }

    // Another host may hold the opposite. So a restriction is always written, and anything wider only to replace a value here.
    let value = if visibility == of_post { Value::Off } else { visibility.boost_value() };
    let restricts = visibility.is_restricted() && (requested.is_some() || !is_on);
    if restricts || (value != stored && current != Some(visibility)) {
        plan.push_derived(Operation::set(Collection::BoostVisibility, key, value), Condition::UnlessDone);
    }
    Ok(())
}

/// [`prepare`] for a program that writes the records itself. It may have written the visibility just before.
pub(super) fn prepare_record(facts: &mut dyn Facts, plan: &mut Plan, post: &Target) -> Result<(), Refusal> {
    let stored = facts.record(Collection::BoostVisibility, RecordKey::Post(post.id.clone()))?;
    if stored == Value::Off { prepare(facts, plan, post, None) } else { Ok(()) }
}
