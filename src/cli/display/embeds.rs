//! How commands print the poll of a post, and the post that it quotes.

use serde_json::{Value, json};

use crate::display::escape::escape;
use crate::display::short_id::short_id;
use crate::display::when;
use gaggle_client::v2::{PollView, PostView};
use gaggle_ops::clock::rfc3339;

/// A post's escaped text, followed by the post that it quotes and by its poll, with one line for each option.
pub(crate) fn after_text(mut text: String, post: &PostView) -> String {
    if post.details.quote.is_some() {
        let name = |quoted: &PostView| format!("{} {}", escape(&quoted.author), short_id(quoted.id.as_str()));
        text += &format!(" [quotes {}]", post.quoted().map_or("an unavailable post".to_owned(), name));
    }
    let Some(view) = post.details.poll.as_deref() else { return text };
    for (index, (number, option)) in (0..).zip(&view.poll.options).enumerate() {
        let count = view.counts.as_ref().and_then(|counts| counts.get(index));
        let count = count.map(|count| format!(": {count}")).unwrap_or_default();
        let own = if view.own_choices.contains(&number) { " (your vote)" } else { "" };
        text += &format!("\n{}. {}{count}{own}", index + 1, escape(option));
    }
    format!("{text}\n[{}]", summary(view))
}

fn summary(view: &PollView) -> String {
    let kind = if view.poll.multiple { "multiple-choice poll" } else { "poll" };
    let voters = if view.voters == 1 { "voter" } else { "voters" };
    let now = when::now();
    let state = match view.ends.0.saturating_sub(now.0).div_ceil(60_000_000) {
        _ if view.has_ended(now) => "ended".to_owned(),
        minutes @ ..120 => format!("{minutes}m left"),
        minutes @ ..2_880 => format!("{}h left", minutes / 60),
        minutes => format!("{}d left", minutes / 1_440),
    };
    format!("{kind}, {} {voters}, {state}", view.voters)
}

/// Adds the keys `poll` and `quote` to the JSON of a post that has them.
pub(crate) fn add_json(value: &mut Value, post: &PostView) {
    if let Some(view) = post.details.poll.as_deref() {
        value["poll"] = json!({
            "options": view.poll.options,
            "votes": view.counts,
            "voters": view.voters,
            "multiple": view.poll.multiple,
            "ends": rfc3339(view.ends),
            "ended": view.has_ended(when::now()),
            "chosen": view.own_choices.iter().map(|index| index.saturating_add(1)).collect::<Vec<_>>(),
        });
    }
    if let Some(quote) = &post.details.quote {
        value["quote"] = json!({"state": quote.state, "id": post.quoted().map(|quoted| quoted.id.as_str())});
    }
}
