//! Converts the HTML of an archived post to plain text, or to Markdown if it has formatting.

use html5gum::Token;

use super::old_post::{host_of, printable};
use gaggle_base::id::PostText;
use gaggle_client::text::Markup;
use gaggle_federation::html::fragment_tokens;

/// Deeper elements are ignored.
const DEPTH_MAX: usize = 32;

/// The text of some HTML. A mention gets the domain of its link, and any other link whose label hides it is spelled out.
pub(super) fn to_text(html: &str) -> String {
    Writer::default().write(html)
}

/// The Markdown of a post's HTML; `None` if plain text loses nothing.
pub(super) fn to_markdown(html: &str) -> Option<String> {
    let is_formatting = |name: &[u8]| signs(name).is_some() || matches!(name, b"blockquote" | b"pre" | b"ol" | b"ul");
    let is_formatted =
        fragment_tokens(html).any(|token| matches!(token, Token::StartTag(tag) if is_formatting(&tag.name)));
    is_formatted.then(|| Writer { is_markdown: true, ..Writer::default() }.write(html))
}

/// The source of a post that looks like some HTML, and whether it is Markdown.
pub fn to_source(html: &str) -> (String, bool) {
    let markdown = to_markdown(html).filter(|markdown| is_faithful(markdown, html));
    markdown.map_or_else(|| (to_text(html), false), |markdown| (markdown, true))
}

/// Whether some Markdown shows all the text of its HTML, and no sign of its own.
pub(super) fn is_faithful(markdown: &str, html: &str) -> bool {
    let Ok(source) = PostText::stored(printable(markdown)) else { return false };
    let (shown, _) = Markup::render(&source);
    let mut written = String::new();
    for token in fragment_tokens(html) {
        if let Token::String(string) = token {
            written += &printable(&String::from_utf8_lossy(&string.value));
        }
    }

    let signs = |text: &str| text.matches(['*', '~', '`', '\\']).count() + text.matches("](").count();
    let mut rest = shown.as_str().chars();
    let is_whole = written.chars().filter(|char| !char.is_whitespace()).all(|char| rest.any(|other| other == char));
    is_whole && signs(shown.as_str()) == signs(&written)
}

/// The signs that enclose the text of an element.
fn signs(name: &[u8]) -> Option<&'static str> {
    Some(match name {
        b"em" | b"i" => "*",
        b"strong" | b"b" | [b'h', b'1'..=b'6'] => "**",
        b"del" | b"s" => "~~",
        b"code" => "`",
        _ => return None,
    })
}

#[derive(Default)]
struct Writer {
    is_markdown: bool,
    text: String,
    /// The open elements that change their text, each with where that starts, and a link with its target.
    open: Vec<(Vec<u8>, usize, String)>,
    /// The next number of each open list.
    numbers: Vec<Option<u64>>,
}

impl Writer {
    fn write(mut self, html: &str) -> String {
        for token in fragment_tokens(html) {
            if let Token::String(string) = &token {
                let string = String::from_utf8_lossy(&string.value);
                let is_verbatim = !self.is_markdown || [&b"a"[..], b"code", b"pre"].iter().any(|name| self.is_in(name));
                self.text += &if is_verbatim { string.into_owned() } else { escaped(&string, &self.text) };
            } else if let Token::StartTag(tag) = &token {
                let attribute =
                    |name: &str| tag.attributes.get(name.as_bytes()).map(|one| String::from_utf8_lossy(&one.value));
                self.open(&tag.name, attribute("href").or(attribute("start")).unwrap_or_default().into_owned());
            } else if let Token::EndTag(tag) = &token {
                self.close(&tag.name);
            }
        }
        self.text.trim().to_owned()
    }

    fn is_in(&self, name: &[u8]) -> bool {
        self.open.iter().any(|(open, ..)| open == name)
    }

    /// `attribute` is the target of a link, or the first number of a list.
    fn open(&mut self, name: &[u8], attribute: String) {
        match name {
            b"br" => self.text.push('\n'),
            b"blockquote" | b"pre" if self.is_markdown => self.end_line(2),
            b"ul" | b"ol" => {
                self.end_line(1);
                self.numbers.push((name == b"ol").then(|| attribute.parse().unwrap_or(1)));
            }
            _ => {}
        }
        let is_formatting = self.is_markdown && (signs(name).is_some() || matches!(name, b"blockquote" | b"pre"));
        if (is_formatting || matches!(name, b"a" | b"li")) && self.open.len() < DEPTH_MAX {
            self.open.push((name.to_vec(), self.text.len(), attribute));
        }
    }

    fn close(&mut self, name: &[u8]) {
        if let Some((_, start, href)) = self.open.pop_if(|(open, ..)| open == name) {
            let inner = self.text.split_off(start);
            let whole = self.enclosed(name, inner, &href);
            self.text += &whole;
        }
        match name {
            b"li" => self.end_line(1),
            b"ul" | b"ol" => {
                self.numbers.pop();
                self.end_line(2);
            }
            b"p" | b"div" | b"blockquote" | b"pre" | [b'h', b'1'..=b'6'] => self.end_line(2),
            _ => {}
        }
    }

    fn enclosed(&mut self, name: &[u8], inner: String, href: &str) -> String {
        let words = inner.trim();
        match (name, signs(name)) {
            (b"a", _) => self.link_text(inner, href),
            (b"li", _) => {
                let number = self.numbers.last_mut().and_then(|next| next.replace(next.as_ref()?.saturating_add(1)));
                let marker = number.map_or("- ".to_owned(), |number| format!("{number}. "));
                format!("{marker}{}", words.replace('\n', &format!("\n{}", " ".repeat(marker.len()))))
            }
            (b"blockquote", _) => format!("> {}", words.replace('\n', "\n> ")),
            (b"pre", _) => format!("```\n{}\n```", inner.trim_end()),
            (b"code", _) if words.contains('`') && !self.is_in(b"pre") => format!("`` {words} ``"),
            (_, Some(signs)) if !words.is_empty() && !self.is_in(b"pre") => {
                inner.replacen(words, &format!("{signs}{words}{signs}"), 1)
            }
            (_, _) => inner,
        }
    }

    fn link_text(&self, label: String, href: &str) -> String {
        let Some(host) = host_of(href) else { return label };
        match label.strip_prefix('@') {
            Some(name) if name.contains('@') => label,
            Some(_) => format!("{label}@{host}"),
            None if label.starts_with(['#', '＃']) => label,
            None if href.contains(label.trim_end_matches('…')) => href.to_owned(),
            None if self.is_markdown => format!("[{label}](<{href}>)"),
            None => format!("{label} ({href})"),
        }
    }

    /// Makes the text end with so many line breaks.
    fn end_line(&mut self, count: usize) {
        let breaks = self.text.bytes().rev().take(count).take_while(|byte| *byte == b'\n').count();
        self.text += &"\n".repeat(count - breaks);
    }
}

/// A text in which no sign is markup, if it follows `before`.
fn escaped(text: &str, before: &str) -> String {
    let mut result = String::new();
    let mut last = before.chars().next_back().unwrap_or('\n');
    for char in text.chars() {
        let is_markup = match char {
            '\\' | '*' | '`' | '[' | '~' | '&' => true,
            '_' => !last.is_alphanumeric() && last != ':',
            '>' | '-' | '+' | '#' | '=' => last == '\n',
            _ => false,
        };
        result.extend(is_markup.then_some('\\').into_iter().chain([char]));
        last = char;
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formatting_becomes_markdown() {
        let html = concat!(
            "<p>We meet on <del>Monday</del> <strong>Friday </strong>at 2*3</p><blockquote><p>a<br>b</p></blockquote>",
            r#"<ol start="3"><li>one <a href="https://x.example/">here</a><ul><li><code>x*</code></li></ul></li><li>two</li></ol>"#
        );
        let expected = "We meet on ~~Monday~~ **Friday** at 2\\*3\n\n> a\n> b\n\n3. one [here](<https://x.example/>)\n   - `x*`\n4. two";
        assert_eq!(to_markdown(html).unwrap(), expected);
        assert!(is_faithful(expected, html));
        assert_eq!(to_markdown("<p>2*3</p>"), None);
    }

    #[test]
    fn markdown_that_would_change_the_text_is_recognised() {
        for html in [
            "un<em>believ</em>able",
            "<h1><strong>T</strong></h1>",
            "<b>a<br><br>b</b>",
            r#"<b>Wow</b>!<a href="https://x.example/">look</a>"#,
            "<pre>a\n```\n*b*</pre>",
        ] {
            assert!(!is_faithful(&to_markdown(html).unwrap(), html), "{html}");
        }
    }

    #[test]
    fn paragraphs_mentions_hashtags_and_links_survive() {
        let html = concat!(
            r#"<p><span class="h-card"><a href="https://far.example/@ben">@<span>ben</span></a></span> 1 &lt; 2<br />"#,
            r##"<a href="https://old.example/tags/a">#<span>A</span></a></p><p><a href="https://x.example/long?a&amp;b">"##,
            r#"<span class="invisible">https://</span>x.example/lo<span class="invisible">ng?a&amp;b</span></a> "#,
            r#"<a href="https://y.example/">here</a></p>"#
        );
        assert_eq!(to_text(html), "@ben@far.example 1 < 2\n#A\n\nhttps://x.example/long?a&b here (https://y.example/)");
    }
}
