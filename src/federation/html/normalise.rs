//! Rewrites HTML as a bounded fragment that an HTML parser reads without repairing it.
//!
//! The output is escaped as `ammonia` escapes it and already has the attributes that `ammonia` adds, so its size is final.

use html5gum::{StartTag, Token};

use super::text::{attribute, escape, escape_char, is_language_tag, number};
use super::tokens::page_tokens;
use crate::limits::HTML_DEPTH_MAX;
use crate::origin::http_url;

pub(super) const TAGS: [&str; 22] = [
    "a",
    "b",
    "blockquote",
    "br",
    "code",
    "del",
    "em",
    "i",
    "li",
    "ol",
    "p",
    "pre",
    "rp",
    "rt",
    "ruby",
    "s",
    "span",
    "strong",
    "sub",
    "sup",
    "u",
    "ul",
];
pub(super) const LINK_REL: &str = "nofollow noopener noreferrer";
/// Elements that are dropped together with their content.
const HIDDEN: [&str; 10] =
    ["iframe", "noembed", "noframes", "noscript", "script", "style", "svg", "template", "textarea", "title"];
/// Blocks that become paragraphs, so that their words do not run together.
const PARAGRAPHS: [&str; 19] = [
    "address",
    "article",
    "aside",
    "caption",
    "center",
    "dd",
    "details",
    "div",
    "dt",
    "figcaption",
    "figure",
    "footer",
    "header",
    "legend",
    "main",
    "nav",
    "section",
    "summary",
    "tr",
];

pub(super) fn normalise(html: &str, bytes_max: usize) -> String {
    let mut writer = Writer { out: String::new(), open: Vec::new(), bytes_max };
    let mut hidden = None;
    for token in page_tokens(html) {
        let written = match (token, hidden) {
            (Token::EndTag(tag), Some(name)) if find(&HIDDEN, &tag.name) == Some(name) => {
                hidden = None;
                Ok(())
            }
            (Token::StartTag(tag), None) => {
                hidden = find(&HIDDEN, &tag.name).filter(|name| *name != "svg" || !tag.self_closing);
                writer.start(&tag)
            }
            (Token::EndTag(tag), None) => {
                writer.close(output_name(&tag.name).unwrap_or_default());
                Ok(())
            }
            (Token::String(text), None) => writer.text(&String::from_utf8_lossy(&text.value)),
            _ => Ok(()),
        };
        if written.is_err() {
            break;
        }
    }
    writer.close_from(0);
    writer.out
}

fn find(names: &[&'static str], name: &[u8]) -> Option<&'static str> {
    names.iter().copied().find(|known| known.as_bytes() == name)
}

fn is_heading(name: &[u8]) -> bool {
    matches!(name, [b'h', b'1'..=b'6'])
}

fn output_name(name: &[u8]) -> Option<&'static str> {
    if name == b"strike" {
        return Some("s");
    }
    find(&TAGS, name).or_else(|| (is_heading(name) || find(&PARAGRAPHS, name).is_some()).then_some("p"))
}

/// The output has reached its limit.
struct Full;

struct Element {
    name: &'static str,
    /// The position of its start tag in the output.
    tag: std::ops::Range<usize>,
}

struct Writer {
    out: String,
    open: Vec<Element>,
    bytes_max: usize,
}

impl Writer {
    fn start(&mut self, tag: &StartTag<()>) -> Result<(), Full> {
        let Some(mut name) = output_name(&tag.name) else {
            return match tag.name.as_slice() {
                b"td" | b"th" => self.text(" "),
                b"hr" => self.write("<br>", 0),
                _ => Ok(()),
            };
        };
        // These are the cases in which a parser would close elements by itself.
        match name {
            "br" => return self.write("<br>", 0),
            "a" => self.close("a"),
            "li" => match self.open.iter().rposition(|element| matches!(element.name, "ol" | "ul")) {
                Some(list) => self.close_from(list + 1),
                None => name = "p",
            },
            "rp" | "rt" if self.open.last().is_none_or(|parent| parent.name != "ruby") => return Ok(()),
            _ => {}
        }
        if matches!(name, "blockquote" | "ol" | "p" | "pre" | "ul") {
            self.close("p");
        }
        let Some(attributes) = attributes(name, tag) else { return Ok(()) };
        let language = attribute(tag, "lang").filter(|code| is_language_tag(code));
        let language = language.map(|code| format!(r#" lang="{code}""#)).unwrap_or_default();
        self.open(name, &(language + &attributes))?;
        if is_heading(&tag.name) { self.open("strong", "") } else { Ok(()) }
    }

    fn open(&mut self, name: &'static str, attributes: &str) -> Result<(), Full> {
        if self.open.len() < HTML_DEPTH_MAX {
            let start = self.out.len();
            self.write(&format!("<{name}{attributes}>"), end_tag_bytes(name))?;
            self.open.push(Element { name, tag: start..self.out.len() });
        }
        Ok(())
    }

    fn close(&mut self, name: &str) {
        if let Some(depth) = self.open.iter().rposition(|element| element.name == name) {
            self.close_from(depth);
        }
    }

    fn close_from(&mut self, depth: usize) {
        for Element { name, tag } in self.open.drain(depth..).rev() {
            if name == "p" && self.out[tag.end..].trim_start().is_empty() {
                self.out.truncate(tag.start);
            } else {
                self.out.extend(["</", name, ">"]);
            }
        }
    }

    fn text(&mut self, text: &str) -> Result<(), Full> {
        // A parser drops one newline after `<pre>` each time, and a byte order mark at the start.
        let text = text.replace(|c: char| c == '\u{feff}' || c.is_control() && !matches!(c, '\n' | '\t'), "");
        let text = if self.out.ends_with("<pre>") { text.trim_start_matches('\n') } else { &text };
        let end = self.end();
        for c in text.chars() {
            let before = self.out.len();
            escape_char(c, &mut self.out);
            if self.out.len() > end {
                self.out.truncate(before);
                return Err(Full);
            }
        }
        Ok(())
    }

    fn write(&mut self, tag: &str, reserved_bytes: usize) -> Result<(), Full> {
        if self.out.len() + tag.len() + reserved_bytes > self.end() {
            return Err(Full);
        }
        self.out += tag;
        Ok(())
    }

    /// How long the output may grow and still leave space for the pending end tags.
    fn end(&self) -> usize {
        self.bytes_max - self.open.iter().map(|element| end_tag_bytes(element.name)).sum::<usize>()
    }
}

fn end_tag_bytes(name: &str) -> usize {
    name.len() + "</>".len()
}

/// The allowed attributes of a tag, or `None` for a link without an acceptable target.
fn attributes(name: &str, tag: &StartTag<()>) -> Option<String> {
    let classes = attribute(tag, "class").unwrap_or_default();
    let classes: Vec<&str> = classes.split_ascii_whitespace().filter(|class| is_allowed_class(class)).collect();
    let class = if classes.is_empty() { String::new() } else { format!(r#" class="{}""#, classes.join(" ")) };
    let numeric = |name| number(tag, name).map(|value| format!(r#" {name}="{value}""#)).unwrap_or_default();
    Some(match name {
        "a" => {
            let href = escape(http_url(&attribute(tag, "href")?)?.as_str());
            format!(r#" href="{href}"{class} target="_blank" rel="{LINK_REL}""#)
        }
        "p" | "span" => class,
        "ol" => numeric("start") + attribute(tag, "reversed").map_or("", |_| r#" reversed="""#),
        "li" => numeric("value"),
        _ => String::new(),
    })
}

/// Microformats, and the classes by which clients recognise mentions, hashtags, shortened links and quote fallbacks.
fn is_allowed_class(class: &str) -> bool {
    let is_microformat = matches!(class.split_once('-'), Some(("h" | "p" | "u" | "dt" | "e", _)))
        && class.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
    is_microformat || matches!(class, "mention" | "hashtag" | "ellipsis" | "invisible" | "quote-inline")
}
