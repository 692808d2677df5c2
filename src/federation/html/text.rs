//! Plain text: from HTML, to HTML, and without control characters.

use html5gum::{StartTag, Token};

use super::tokens::{fragment_tokens, page_tokens};

/// Escapes text for use as HTML content or in a double-quoted attribute.
pub fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if c == '"' { out += "&quot;" } else { escape_char(c, &mut out) }
    }
    out
}

/// Appends a character of HTML content, escaped as the HTML standard serialises it.
pub(super) fn escape_char(c: char, out: &mut String) {
    match c {
        '&' => *out += "&amp;",
        '<' => *out += "&lt;",
        '>' => *out += "&gt;",
        '\u{a0}' => *out += "&nbsp;",
        _ => out.push(c),
    }
}

pub(super) fn attribute(tag: &StartTag<()>, name: &str) -> Option<String> {
    tag.attributes.get(name.as_bytes()).map(|value| String::from_utf8_lossy(&value.value).into_owned())
}

pub(super) fn number(tag: &StartTag<()>, name: &str) -> Option<i32> {
    attribute(tag, name)?.trim().parse().ok()
}

/// The first number and the step of a list with so many items, if it is ordered.
fn numbering(list: &StartTag<()>, length: i32) -> Option<(i32, i32)> {
    let (first, step) = if attribute(list, "reversed").is_some() { (length, -1) } else { (1, 1) };
    (list.name.as_slice() == b"ol").then(|| (number(list, "start").unwrap_or(first), step))
}

/// The number of items in each list, in the order of their starts.
fn list_lengths(html: &str) -> Vec<i32> {
    let mut lengths = Vec::new();
    let mut open = Vec::new();
    for token in fragment_tokens(html) {
        if let Token::StartTag(tag) = &token {
            match (tag.name.as_slice(), open.last()) {
                (b"ol" | b"ul", _) => {
                    open.push(lengths.len());
                    lengths.push(0);
                }
                (b"li", Some(&list)) => lengths[list] += 1,
                (_, _) => {}
            }
        } else if matches!(&token, Token::EndTag(tag) if matches!(tag.name.as_slice(), b"ol" | b"ul")) {
            open.pop();
        }
    }
    lengths
}

/// Plain text as HTML paragraphs.
pub(crate) fn from_text(text: &str) -> String {
    let text = escape(&plain(text, usize::MAX));
    text.split("\n\n").map(|paragraph| format!("<p>{}</p>", paragraph.replace('\n', "<br>"))).collect()
}

/// Trimmed text of bounded length whose only control character is the newline.
pub(crate) fn plain(text: &str, chars_max: usize) -> String {
    let chars = text.trim().chars().map(|c| if c == '\t' { ' ' } else { c });
    chars.filter(|c| *c == '\n' || !c.is_control()).take(chars_max).collect::<String>().trim().into()
}

/// Like [`plain`], on one line.
pub(crate) fn line(text: &str, chars_max: usize) -> String {
    plain(text, chars_max).replace('\n', " ")
}

/// Converts sanitised HTML to text whose only control character is the newline.
///
/// A mention or hashtag becomes its label, and another link its target. A label that is not part of the target is kept
/// in front of it, so that search and keyword filters see every visible word. Lists and struck-out text are written as in
/// Markdown.
pub fn to_text(html: &str) -> String {
    // `link` has the open link's target, and the text before the link.
    let mut text = String::new();
    let mut link = None::<(String, String)>;
    let mut pre_depth = 0_usize;
    // The next number and the step of each open list, and where the marker of the last item ends.
    let mut lists = Vec::<Option<(i32, i32)>>::new();
    let mut marker_end = 0;
    let mut lengths = std::iter::once_with(|| list_lengths(html)).flatten();
    for token in fragment_tokens(html) {
        if let Token::String(string) = &token {
            let string = String::from_utf8_lossy(&string.value);
            if pre_depth > 0 { text += &string } else { push_collapsed(&string, &mut text) }
        } else if let Token::StartTag(tag) = &token {
            match tag.name.as_slice() {
                b"a" if link.is_none() => {
                    let is_mention = attribute(tag, "class").is_some_and(|class| class.contains("mention"));
                    let href = attribute(tag, "href").filter(|_| !is_mention);
                    link = href.map(|href| (href, std::mem::take(&mut text)));
                }
                b"br" => text.push('\n'),
                b"sup" => text.push('^'),
                b"s" | b"del" => text += "~~",
                b"ol" | b"ul" => lists.push(numbering(tag, lengths.next().unwrap_or_default())),
                b"li" => {
                    end_line(&mut text, 1);
                    match lists.last_mut() {
                        Some(Some((next, step))) => {
                            *next = number(tag, "value").unwrap_or(*next);
                            text += &format!("{next}. ");
                            *next = next.saturating_add(*step);
                        }
                        Some(None) | None => text += "- ",
                    }
                    marker_end = text.len();
                }
                b"p" | b"blockquote" if text.len() != marker_end => end_line(&mut text, 2),
                b"pre" => {
                    end_line(&mut text, 2);
                    pre_depth += 1;
                }
                _ => {}
            }
        } else if let Token::EndTag(tag) = &token {
            match tag.name.as_slice() {
                b"a" => text = close_link(link.take(), text),
                b"s" | b"del" => {
                    // The mark must not become part of a URL.
                    let is_after_url = text.rsplit([' ', '\n', '~']).next().is_some_and(|word| word.contains("://"));
                    text += if is_after_url { " ~~" } else { "~~" };
                }
                b"p" | b"blockquote" => end_line(&mut text, 2),
                b"ol" | b"ul" => {
                    lists.pop();
                    end_line(&mut text, 2);
                }
                b"pre" => {
                    end_line(&mut text, 2);
                    pre_depth = pre_depth.saturating_sub(1);
                }
                _ => {}
            }
        }
    }
    plain(&close_link(link, text), usize::MAX)
}

/// Appends text with each run of white space as one space, as a browser shows it.
fn push_collapsed(string: &str, text: &mut String) {
    for c in string.chars() {
        if !c.is_ascii_whitespace() {
            text.push(c);
        } else if !text.ends_with([' ', '\n']) {
            text.push(' ');
        }
    }
}

/// Makes the text end with at least this many newlines.
fn end_line(text: &mut String, newlines: usize) {
    text.truncate(text.trim_end_matches(' ').len());
    let present = text.bytes().rev().take(newlines).take_while(|byte| *byte == b'\n').count();
    text.extend(std::iter::repeat_n('\n', newlines - present));
}

fn close_link(link: Option<(String, String)>, label: String) -> String {
    let Some((href, before)) = link else { return label };
    let visible = label.trim().trim_end_matches(['…', '.']);
    if visible.starts_with(['@', '#', '＃']) {
        before + &label
    } else if href.contains(visible) || crate::origin::http_url(visible).is_some_and(|url| url.as_str() == href) {
        before + &href
    } else {
        before + &label + " (" + &href + ")"
    }
}

/// Whether a text has the form of a BCP 47 tag. RFC 5646 recommends space for 35 characters.
pub(crate) fn is_language_tag(tag: &str) -> bool {
    let is_subtag = |part: &str| (1..=8).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_alphanumeric());
    (2..=35).contains(&tag.len()) && tag.split('-').all(is_subtag)
}

/// An attribute of each `a` and `link` element of a page that has this relation.
pub fn related(page: &str, relation: &str, name: &str) -> Vec<String> {
    related_tags(page, relation).filter_map(|tag| attribute(&tag, name)).collect()
}

/// The target of a page's first `<link rel="alternate">` with a wanted media type.
pub fn alternate(page: &str, is_wanted: fn(&str) -> bool) -> Option<String> {
    related_tags(page, "alternate")
        .filter(|tag| tag.name.as_slice() == b"link" && attribute(tag, "type").is_some_and(|kind| is_wanted(&kind)))
        .find_map(|tag| attribute(&tag, "href"))
}

fn related_tags(page: &str, relation: &str) -> impl Iterator<Item = StartTag<()>> {
    page_tokens(page).filter_map(move |token| {
        let Token::StartTag(tag) = token else { return None };
        let is_related = attribute(&tag, "rel")?.split_ascii_whitespace().any(|one| one.eq_ignore_ascii_case(relation));
        (is_related && matches!(tag.name.as_slice(), b"a" | b"link")).then_some(tag)
    })
}
