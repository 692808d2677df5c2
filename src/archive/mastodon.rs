//! The items of `outbox.json` in a Mastodon archive, which are ActivityStreams activities.

use serde::Deserialize;
use serde_json::Value;

use super::html;
use super::items::{list, parse_micros, text};
use super::old_post::{OldMedia, OldPost, Skipped, host_of, printable, with_domain};
use super::old_profile::{Choices, OldProfile};
use gaggle_client::v2::{Collection, QuotePolicy, ReplyDefaults, ReplyPolicy, Visibility};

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
    let micros = parse_micros(note["published"].as_str().unwrap_or(text(&activity["published"])), &[]);
    let content = text(&note["content"]);
    let words = html::to_text(content);
    let markdown = html::to_markdown(content);
    let is_faithful = markdown.as_ref().is_none_or(|markdown| html::is_faithful(markdown, content));
    let mut ending = String::new();
    let mut changes = Vec::new();
    let options: String = list(&note["oneOf"]).iter().chain(list(&note["anyOf"])).map(poll_option).collect();
    if !options.is_empty() {
        ending = format!("\n{options}");
        changes.push("a poll became text".to_owned());
    }
    if let Some(quoted) = ["quote", "quoteUri", "quoteUrl", "_misskey_quote"].iter().find_map(|key| note[key].as_str())
    {
        if !words.contains(quoted) && !content.contains("quote-inline") {
            ending = format!("{ending}\n\n{quoted}");
        }
        changes.push("a quote became a link".to_owned());
    }
    if list(&note["tag"]).iter().any(|tag| tag["type"] == "Emoji") {
        changes.push("a custom emoji became its :name:".to_owned());
    }
    let visibility = visibility(activity);
    if visibility == Visibility::Direct {
        changes.push("a direct message is visible only to you".to_owned());
    }
    let media = |attachment: &Value| OldMedia {
        paths: vec![text(&attachment["url"]).to_owned()],
        description: text(&attachment["name"]).to_owned(),
        focus: hundredths(&attachment["focalPoint"][0]).zip(hundredths(&attachment["focalPoint"][1])),
    };
    let domain = host_of(&uri).unwrap_or_else(|| "unknown.invalid".to_owned());
    let whole = |words: &str| with_domain(&format!("{words}{ending}"), &domain);
    let mut post = OldPost {
        micros: micros.ok_or_else(|| skipped("it has no valid date"))?,
        parent: note["inReplyTo"].as_str().map(str::to_owned),
        text: whole(markdown.as_ref().unwrap_or(&words)),
        plain: markdown.is_some().then(|| whole(&words)),
        warning: printable(text(&note["summary"])),
        sensitive: note["sensitive"] == true,
        language: note["contentMap"].as_object().and_then(|by_language| by_language.keys().next().cloned()),
        visibility,
        quote_policy: quote_policy(activity),
        reply_policy: reply_policy(activity),
        media: list(&note["attachment"]).iter().map(media).collect(),
        changes,
        uri,
    };
    if !is_faithful {
        post.drop_formatting();
    }
    Ok(post)
}

fn hundredths(coordinate: &Value) -> Option<i8> {
    format!("{:.0}", coordinate.as_f64()?.clamp(-1.0, 1.0) * 100.0).parse().ok()
}

/// The profile in `actor.json`, with the settings in the `preferences.json` of a Gaggle archive.
pub(super) fn profile(actor: &Value, preferences: &Value) -> OldProfile {
    let domain = host_of(text(&actor["id"])).unwrap_or_else(|| "unknown.invalid".to_owned());
    let plain = |value: &Value| with_domain(&html::to_text(text(value)), &domain);
    let fields = list(&actor["attachment"]).iter().filter(|field| field["type"] == "PropertyValue");
    let toggles = [
        (Collection::SearchOptOut, actor["indexable"] == false),
        (Collection::NoIndex, preferences["noindex"] == true),
        (Collection::HiddenFollows, preferences["hide_collections"] == true),
    ];
    OldProfile {
        display_name: printable(text(&actor["name"])),
        bio: plain(&actor["summary"]),
        fields: fields.map(|field| (printable(text(&field["name"])), plain(&field["value"]))).collect(),
        choices: Choices {
            is_locked: actor["manuallyApprovesFollowers"] == true,
            toggles: toggles.into_iter().filter_map(|(collection, is_on)| is_on.then_some(collection)).collect(),
            web_visibility: Deserialize::deserialize(&preferences["web_visibility"]).unwrap_or_default(),
            visibility: Deserialize::deserialize(&preferences["privacy"]).unwrap_or_default(),
            quote_policy: Deserialize::deserialize(&preferences["quote_policy"]).unwrap_or_default(),
            replies: reply_defaults(&preferences["interaction_policies"]),
            members_only: preferences["members_only"].as_bool(),
            feed: preferences["enable_rss"].as_bool(),
        },
        opt_outs: ["discoverable"].into_iter().filter(|key| actor[key] == false).collect(),
        pictures: ["icon", "image"].map(|key| actor[key]["url"].as_str().map(str::to_owned)),
    }
}

fn poll_option(option: &Value) -> String {
    format!("\n- {} ({})", text(&option["name"]), option["replies"]["totalItems"].as_u64().unwrap_or(0))
}

/// An audience that is not recognised counts as the narrowest.
fn visibility(activity: &Value) -> Visibility {
    let note = &activity["object"];
    let names = |field: &str, audience: &[&str]| list(&note[field]).iter().any(|to| audience.contains(&text(to)));
    if names("to", &PUBLIC) {
        Visibility::Public
    } else if names("cc", &PUBLIC) {
        Visibility::Unlisted
    } else if names("to", &[&followers(activity)]) {
        Visibility::Private
    } else {
        Visibility::Direct
    }
}

fn followers(activity: &Value) -> String {
    format!("{}/followers", activity["object"]["attributedTo"].as_str().unwrap_or(text(&activity["actor"])))
}

/// Those who needed approval may not reply here.
fn reply_policy(activity: &Value) -> Option<ReplyPolicy> {
    let rule = activity["object"]["interactionPolicy"].get("canReply")?;
    let name = |uri: &Value| match text(uri) {
        uri if PUBLIC.contains(&uri) => Some("public"),
        uri => ["followers", "following"].into_iter().find(|name| uri.rsplit('/').next() == Some(name)),
    };
    let approved = list(rule.get("automaticApproval").unwrap_or(&rule["always"]));
    ReplyPolicy::named(approved.iter().filter_map(name)).ok()
}

fn reply_defaults(policies: &Value) -> ReplyDefaults {
    let of = |visibility: &str| {
        let names = policies[visibility]["can_reply"]["automatic_approval"].as_array();
        names.and_then(|names| ReplyPolicy::named(names.iter().map(text)).ok()).unwrap_or_default()
    };
    // All readers of a followers-only post are followers or mentioned.
    let private = Some(of("private")).filter(|policy| *policy != ReplyPolicy::Followers).unwrap_or_default();
    ReplyDefaults { public: of("public"), unlisted: of("unlisted"), private }
}

fn quote_policy(activity: &Value) -> Option<QuotePolicy> {
    let approved = list(&activity["object"]["interactionPolicy"].get("canQuote")?["automaticApproval"]);
    if approved.iter().any(|one| PUBLIC.contains(&text(one))) {
        Some(QuotePolicy::Public)
    } else if approved.iter().any(|one| text(one) == followers(activity)) {
        Some(QuotePolicy::Followers)
    } else {
        Some(QuotePolicy::Nobody)
    }
}
