//! Parses notes and polls, and converts articles, videos and events to posts.

use jiff::Timestamp;
use serde_json::Value;
use url::Url;

use super::property::{ParseError, Properties, addressing, link, page};
use super::{attachment, consent, tag};
use crate::html;
use crate::limits::{ATTACHMENTS_MAX, DESCRIPTION_CHARS_MAX, NAME_CHARS_MAX, POLL_OPTIONS_MAX};
use crate::model::{Note, Poll};
use crate::origin::same_origin;

/// Parses everything but `replies`.
pub(super) fn parse(type_name: &str, value: &Value) -> Result<Note, ParseError> {
    let id = value.required("id")?;
    let author = author(value).ok_or(ParseError::Missing("attributedTo"))?;
    if !same_origin(&id, &author) {
        return Err(ParseError::ForeignAuthor);
    }
    let (public, recipients) = addressing(value)?;
    let name = value.translated("name").map(|name| html::line(name, NAME_CHARS_MAX)).filter(|name| !name.is_empty());
    let in_reply_to = value.link("inReplyTo");
    let is_vote = type_name == "Note" && name.is_some() && in_reply_to.is_some() && content(value).is_none();
    let html = if is_vote { String::new() } else { html::sanitise(&body(type_name, value, name.as_deref())) };
    let has_warning = is_short_form(type_name) || value.flag("sensitive");
    let warning = value.translated("summary").filter(|_| has_warning).map(warning);
    Ok(Note {
        id,
        url: page(value),
        author,
        public,
        recipients,
        in_reply_to,
        quote: tag::quote(value),
        published: value.time("published"),
        updated: value.time("updated"),
        text: html::to_text(&html),
        html,
        name,
        warning: warning.filter(|text| !text.is_empty()),
        sensitive: value.flag("sensitive"),
        language: language(value),
        mentions: tag::mentions(value),
        hashtags: tag::hashtags(value),
        emojis: tag::emojis(value),
        attachments: attachment::all(value),
        poll: poll(value).filter(|_| type_name == "Question"),
        replies: None,
        link: value.all("attachment").find_map(attachment::page_link),
        option_names: options(value).map(|(name, _)| name.chars().take(NAME_CHARS_MAX).collect()).collect(),
        likes: value["likes"].number("totalItems"),
        shares: value["shares"].number("totalItems"),
        policy: consent::policy(value),
        asks_consent: value.has("quote"),
        stamp: value.link("quoteAuthorization"),
    })
}

/// Whether `summary` is always a content warning. In other types it is an abstract, unless the post is sensitive.
fn is_short_form(type_name: &str) -> bool {
    matches!(type_name, "Note" | "Question")
}

/// PeerTube attributes a video to both an account and its channel.
fn author(value: &Value) -> Option<Url> {
    let account = value.all("attributedTo").filter(|author| !author.is("Group")).find_map(link);
    account.or_else(|| value.link("attributedTo")).or_else(|| value.link("actor"))
}

/// The specification makes `summary` HTML, but Mastodon and Misskey send text. GoToSocial escapes it without markup.
fn warning(summary: &str) -> String {
    let is_entity = |rest: &str| ["amp;", "lt;", "gt;", "quot;", "#"].iter().any(|name| rest.starts_with(name));
    let is_escaped = summary.contains('&') && !summary.contains('<') && summary.split('&').skip(1).all(is_entity);
    if is_escaped || (summary.starts_with("<p>") && summary.trim_end().ends_with("</p>")) {
        return html::plain(&html::to_text(&html::sanitise(summary)), DESCRIPTION_CHARS_MAX);
    }
    html::plain(summary, DESCRIPTION_CHARS_MAX)
}

/// `content` as unsanitised HTML.
fn content(value: &Value) -> Option<String> {
    let content = value.translated("content")?;
    Some(match value.media_type() {
        Some("text/markdown") => html::from_markdown(content),
        Some("text/plain") => html::from_text(content),
        _ => content.into(),
    })
}

/// Everything that the post shows, as unsanitised HTML.
fn body(type_name: &str, value: &Value, title: Option<&str>) -> String {
    let mut body = title.map(|title| format!("<h1>{}</h1>", html::escape(title))).unwrap_or_default();
    if type_name == "Event" {
        body += &html::from_text(&event_details(value));
    }
    let summary = || value.translated("summary").filter(|_| !is_short_form(type_name)).map(String::from);
    let content = content(value).or_else(summary).unwrap_or_default();
    body += &content;
    // The first link of a note is its preview. That of a link post is its subject, and must show without a preview too.
    let previewed = usize::from(is_short_form(type_name) && !content.is_empty());
    for url in value.all("attachment").filter_map(attachment::page_link).take(ATTACHMENTS_MAX).skip(previewed) {
        let url = html::escape(url.as_str());
        if !content.contains(&url) {
            body += &format!(r#"<p><a href="{url}">{url}</a></p>"#);
        }
    }
    body
}

/// An event's time and place, on a line each.
fn event_details(value: &Value) -> String {
    let time = |name| {
        let time = Timestamp::from_microsecond(value.time(name)?.try_into().ok()?).ok()?;
        Some(time.strftime("%Y-%m-%d %H:%M UTC").to_string())
    };
    let times: Vec<String> = ["startTime", "endTime"].into_iter().filter_map(time).collect();
    let place = value.all("location").find_map(|place| place.as_str().or_else(|| place.text("name")));
    format!("{}\n{}", times.join(" – "), html::line(place.unwrap_or_default(), NAME_CHARS_MAX))
}

fn language(value: &Value) -> Option<String> {
    let mapped = value["contentMap"].as_object().and_then(|map| {
        let shown = value.translated("content");
        map.iter().find(|(_, text)| text.as_str() == shown).or_else(|| map.iter().next())
    });
    let tag = mapped.map(|(tag, _)| tag.as_str()).or_else(|| value["language"].text("identifier"))?;
    // `und` means undetermined.
    (tag != "und" && html::is_language_tag(tag)).then(|| tag.into())
}

/// The name and the votes of each option of a poll.
fn options(value: &Value) -> impl Iterator<Item = (&str, u32)> {
    let options = value.all(if value.has("oneOf") { "oneOf" } else { "anyOf" }).filter_map(|option| {
        let name = option.translated("name").or_else(|| option.translated("content"))?;
        Some((name, option["replies"].number("totalItems").unwrap_or(0)))
    });
    options.take(POLL_OPTIONS_MAX)
}

fn poll(value: &Value) -> Option<Poll> {
    let multiple = !value.has("oneOf");
    let options = Vec::from_iter(options(value).map(|(name, votes)| (html::line(name, NAME_CHARS_MAX), votes)));
    (!options.is_empty()).then(|| Poll {
        options,
        multiple,
        ends: value.time("closed").or_else(|| value.time("endTime")),
        closed: value.flag("closed"),
        voters: value.number("votersCount"),
    })
}
