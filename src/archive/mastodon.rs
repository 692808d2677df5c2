//! The items of `outbox.json` in a Mastodon archive, which are ActivityStreams activities.

use serde_json::Value;

use super::html;
use super::items::{list, text};
use super::old_post::{OldMedia, OldPost, Skipped, host_of, printable, with_domain};
use crate::client::v2::Visibility;

/// The file with the posts.
pub(super) const OUTBOX: &str = "outbox.json";
/// The spellings of the audience "everybody".
const PUBLIC: [&str; 3] = ["https://www.w3.org/ns/activitystreams#Public", "as:Public", "Public"];

/// The post that an activity created.
pub(super) fn post(activity: &Value) -> Result<OldPost, Skipped> {
    let note = &activity["object"];
    let uri = note["id"].as_str().unwrap_or(text(&activity["id"])).to_owned();
    let skipped = |reason| Skipped { reason, uri: uri.clone() };
    match text(&activity["type"]) {
        "Create" if note["id"].is_string() => {}
        "Announce" => return Err(skipped("a boost")),
        _ => return Err(skipped("not a post")),
    }
    let published = note["published"].as_str().unwrap_or(text(&activity["published"])).parse::<jiff::Timestamp>();
    let micros = published.ok().and_then(|time| u64::try_from(time.as_microsecond()).ok());
    let (mut words, mut changes) = (html::to_text(text(&note["content"])), Vec::new());
    let options: String = list(&note["oneOf"]).iter().chain(list(&note["anyOf"])).map(poll_option).collect();
    if !options.is_empty() {
        words = format!("{words}\n{options}");
        changes.push("a poll became text".to_owned());
    }
    let visibility = visibility(activity);
    if visibility == Visibility::Direct {
        changes.push("a direct message is visible only to you".to_owned());
    }
    let media = |attachment: &Value| OldMedia {
        paths: vec![text(&attachment["url"]).to_owned()],
        description: text(&attachment["name"]).to_owned(),
    };
    Ok(OldPost {
        micros: micros.ok_or_else(|| skipped("it has no valid date"))?,
        parent: note["inReplyTo"].as_str().map(str::to_owned),
        text: with_domain(&words, &host_of(&uri).unwrap_or_else(|| "unknown.invalid".to_owned())),
        warning: printable(text(&note["summary"])),
        sensitive: note["sensitive"] == true,
        language: note["contentMap"].as_object().and_then(|by_language| by_language.keys().next().cloned()),
        visibility,
        media: list(&note["attachment"]).iter().map(media).collect(),
        changes,
        uri,
    })
}

fn poll_option(option: &Value) -> String {
    format!("\n- {} ({})", text(&option["name"]), option["replies"]["totalItems"].as_u64().unwrap_or(0))
}

/// An audience that is not recognised counts as the narrowest.
fn visibility(activity: &Value) -> Visibility {
    let note = &activity["object"];
    let names = |field: &str, audience: &[&str]| list(&note[field]).iter().any(|to| audience.contains(&text(to)));
    let followers = format!("{}/followers", note["attributedTo"].as_str().unwrap_or(text(&activity["actor"])));
    if names("to", &PUBLIC) {
        Visibility::Public
    } else if names("cc", &PUBLIC) {
        Visibility::Unlisted
    } else if names("to", &[followers.as_str()]) {
        Visibility::Private
    } else {
        Visibility::Direct
    }
}
