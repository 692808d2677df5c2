//! Fits the texts of a former server to what the cluster stores.

use super::plan::Plan;
use gaggle_base::convert;
use gaggle_base::id::PostText;

/// A text without control characters, or `None` if that is empty. One that is too long is cut, which narrows its row.
pub(super) fn fit(plan: &mut Plan, what: &str, text: &str, chars_max: usize) -> Option<PostText> {
    let mut text = convert::plain(text).trim().to_owned();
    if text.chars().count() > chars_max {
        plan.narrow(format!("its {what} was cut to {chars_max} characters"));
        text = text.chars().take(chars_max.saturating_sub(1)).chain(['…']).collect();
    }
    PostText::stored(text).ok()
}

/// The same for a text of one line.
pub(super) fn fit_line(plan: &mut Plan, what: &str, text: &str, chars_max: usize) -> Option<PostText> {
    fit(plan, what, &text.replace(['\r', '\n'], " "), chars_max)
}
