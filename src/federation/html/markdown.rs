//! Renders Markdown content, which PeerTube sends.

use pulldown_cmark::{Event, Options, Parser, Tag};

use super::text::escape;
use crate::limits::HTML_BYTES_MAX;

/// Markdown as HTML that still needs sanitising. An image becomes a link.
pub(crate) fn from_markdown(markdown: &str) -> String {
    let mut html = String::new();
    let mut open = Vec::new();
    for event in Parser::new_ext(markdown, Options::ENABLE_STRIKETHROUGH) {
        // Each use of a link reference repeats its target, so the output can far exceed the input.
        if html.len() > 2 * HTML_BYTES_MAX {
            break;
        }
        match event {
            Event::Start(tag) => {
                let (name, attributes) = element(&tag);
                html += &format!("<{name}{attributes}>");
                open.push(name);
            }
            Event::End(_) => html.extend(["</", open.pop().unwrap_or("span"), ">"]),
            Event::Text(text) | Event::InlineMath(text) | Event::DisplayMath(text) => html += &escape(&text),
            Event::Code(code) => html.extend(["<code>", &escape(&code), "</code>"]),
            Event::Html(raw) | Event::InlineHtml(raw) => html += &raw,
            Event::SoftBreak | Event::HardBreak => html += "<br>",
            Event::Rule | Event::FootnoteReference(_) | Event::TaskListMarker(_) => {}
        }
    }
    html
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the other tags are raw HTML or extensions that are turned off")]
fn element(tag: &Tag<'_>) -> (&'static str, String) {
    let name = match tag {
        Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. } => {
            return ("a", format!(r#" href="{}""#, escape(dest_url)));
        }
        Tag::List(Some(start)) => return ("ol", format!(r#" start="{start}""#)),
        Tag::List(None) => "ul",
        Tag::Item => "li",
        Tag::Heading { .. } => "h1",
        Tag::BlockQuote(_) => "blockquote",
        Tag::CodeBlock(_) => "pre",
        Tag::Emphasis => "em",
        Tag::Strong => "strong",
        Tag::Strikethrough => "del",
        _ => "p",
    };
    (name, String::new())
}
