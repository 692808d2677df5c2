//! The commands that change an account's own settings, and the defaults that those give its posts.

use super::plan::{Condition, Facts, Plan};
use crate::model::collection::Collection;
use crate::model::numbered;
use crate::model::posts::post::Visibility;
use crate::model::record::{RecordKey, Value};
use crate::model::requests::command::{FilterUpdate, ProfileUpdate};
use crate::model::requests::operation::Operation;
use crate::model::requests::query::Query;
use crate::model::users::personal::{FilterSettings, PostingDefaults};
use crate::model::users::preferences::Preferences;
use crate::rejection::bad_request;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::PostText;
use gaggle_base::time::Hlc;

pub(super) fn update_profile(facts: &mut dyn Facts, plan: &mut Plan, update: &ProfileUpdate) -> Result<(), Refusal> {
    if let Some(locked) = update.locked {
        let before = facts.record(Collection::Locked, RecordKey::Own)?;
        let after = if locked { Value::On } else { Value::Off };
        change(plan, &before, &after, Operation::set_own(Collection::Locked, after.clone()));
    }
    if let Some(visibility) = update.visibility {
        change(plan, &default_visibility(facts)?, &visibility, Operation::set_default_visibility(visibility));
    }
    let invalid = |error| bad_request(format!("the preferences are invalid: {error}"));
    let before = preferences(facts)?;
    let after = update.preferences.iter().try_fold(before.clone(), |now, patch| now.patched(patch)).map_err(invalid)?;
    change(plan, &before, &after, set_text(Collection::Preferences, serde_json::to_string(&after).map_err(invalid)?)?);
    plan.outcome.query = Some(Query::Profile(None));
    Ok(())
}

pub(super) fn update_filter(facts: &mut dyn Facts, plan: &mut Plan, update: &FilterUpdate) -> Result<(), Refusal> {
    fn merge<T: PartialEq + Clone>(stored: T, before: &T, after: &T) -> T {
        if before == after { stored } else { after.clone() }
    }
    let FilterUpdate { before, after, .. } = update;
    let key = numbered::key(update.id, 0);
    let stored = facts.record(Collection::Filter, key.clone())?.get::<FilterSettings>();
    let stored = stored.ok_or_else(|| Refusal::new(ErrorCode::UnknownPost, "this filter was deleted"))?;
    let merged = FilterSettings {
        title: merge(stored.title, &before.title, &after.title),
        contexts: merge(stored.contexts, &before.contexts, &after.contexts),
        action: merge(stored.action, &before.action, &after.action),
        expires: merge(stored.expires, &before.expires, &after.expires),
    };
    // A retry may merge into other settings, which only a derived id allows.
    plan.push_derived(Operation::set(Collection::Filter, key, Value::of(&merged)), Condition::UnlessDone);
    Ok(())
}

pub(super) fn mark_read(
    facts: &mut dyn Facts,
    plan: &mut Plan,
    home: Option<Hlc>,
    notifications: Option<Hlc>,
) -> Result<(), Refusal> {
    for (collection, read) in [(Collection::HomeRead, home), (Collection::NotificationsRead, notifications)] {
        let Some(read) = read else { continue };
        let before = Hlc(text(facts, collection)?.parse().unwrap_or_default());
        // A device that was offline must not move the marker back. A marker in the future was a mistake, and may move.
        let is_kept = collection == Collection::NotificationsRead && facts.date(before) <= facts.now();
        let read = if is_kept { read.max(before) } else { read };
        change(plan, &before, &read, set_text(collection, read.0.to_string())?);
    }
    plan.outcome.query = notifications.map(|_| Query::Record(Collection::NotificationsRead, RecordKey::Own));
    Ok(())
}

/// Plans a write unless it changes nothing. Apps send the same values repeatedly, and every entry is kept.
fn change<T: PartialEq>(plan: &mut Plan, before: &T, after: &T, op: Operation) {
    if before == after { plan.omit(&op) } else { plan.push_derived(op, Condition::UnlessDone) }
}

/// The visibility of the caller's posts that name none. Before cluster version 4, it was stored in the preferences.
pub(super) fn default_visibility(facts: &mut dyn Facts) -> Result<Visibility, Refusal> {
    let defaults = facts.record(Collection::PostingDefaults, RecordKey::Own)?.get::<PostingDefaults>();
    match defaults.and_then(|defaults| defaults.visibility) {
        Some(visibility) => Ok(visibility),
        None => Ok(preferences(facts)?.visibility()),
    }
}

pub(super) fn preferences(facts: &mut dyn Facts) -> Result<Preferences, Refusal> {
    Ok(Preferences::parse(&text(facts, Collection::Preferences)?))
}

/// The preferences for a new post. A user who has chosen no language for posts writes in that of the interface.
pub(super) fn posting_preferences(facts: &mut dyn Facts) -> Result<Preferences, Refusal> {
    let mut preferences = preferences(facts)?;
    if preferences.presentation().language.is_none() {
        preferences.language = Some(text(facts, Collection::Locale)?);
    }
    Ok(preferences)
}

fn text(facts: &mut dyn Facts, collection: Collection) -> Result<String, Refusal> {
    Ok(facts.record(collection, RecordKey::Own)?.into_text().map(String::from).unwrap_or_default())
}

fn set_text(collection: Collection, text: String) -> Result<Operation, Refusal> {
    let text = PostText::stored(text).map_err(|error| bad_request(error.to_string()))?;
    Ok(Operation::set_own(collection, Value::Text(text)))
}
