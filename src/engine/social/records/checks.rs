//! Checks that the admission rules of several features share. An import was admitted once already, and passes them.

use minicbor::Decode;

use crate::social::context::{Context, Intent, bad_request};
use crate::social::counts;
use gaggle_base::error::Refusal;
use gaggle_protocol::model::record::{Record, Value};

/// The value that a write sets; `None` for a tombstone and in an import.
pub(crate) fn new_value<T: for<'a> Decode<'a, ()>>(cx: Context<'_>, record: &Record) -> Option<T> {
    record.value.get().filter(|_| !cx.is_import())
}

/// Rejects a text that is blank, has more than `max` characters, or has a control character.
pub(crate) fn check_text(what: &str, text: &str, max: usize) -> Result<(), Refusal> {
    let has_controls = text.chars().any(|letter| letter.is_control() && !letter.is_whitespace());
    if text.trim().is_empty() || text.chars().count() > max || has_controls {
        return Err(bad_request(format!("{what} must have 1 to {max} characters, and no control characters")));
    }
    Ok(())
}

/// Rejects a new record if the owner has `max` that are not deleted.
pub(crate) fn check_count(cx: Context<'_>, record: &Record, what: &str, max: usize) -> Result<(), Refusal> {
    let view = cx.view();
    let collection = record.collection;
    let is_new =
        record.value != Value::Off && !cx.is_import() && view.value(cx.user, collection, &record.key) == Value::Off;
    if is_new && counts::has_live_records(view, cx.user, collection, max) {
        return Err(bad_request(format!("you can have up to {max} {what}: remove one first")));
    }
    Ok(())
}

/// Applies a limit to the acts of apps, with the prefix that Mastodon gives such errors. Released messages keep what they
/// accepted.
pub(crate) fn limit_acts(cx: Context<'_>, check: impl FnOnce() -> Result<(), String>) -> Result<(), Refusal> {
    if cx.intent != Intent::Act || cx.is_remote() {
        return Ok(());
    }
    check().map_err(|problem| bad_request(format!("Validation failed: {problem}")))
}
