//! Reads the Markdown of a post as a flat list of tokens, from which both its plain text and its HTML are written.
//!
//! It differs from CommonMark where people who write posts would be surprised: a line break stays one, HTML is text, a
//! picture is a link, one tilde strikes nothing through, and no sign inside a name, hashtag, emoji or URL is markup. A
//! footnote such as `[1]: https://example.org` stays visible, and so defines no link.

use std::ops::Range;

use pulldown_cmark::{Event, LinkType, Options, Parser, Tag};
use url::Url;

use super::part::Part;
use super::syntax::{Syntax, remote_mentions};

/// The signs that can be hidden from the parser, each with its stand-in. No post has those, because they are controls.
const MASKS: [(char, char); 5] = [('_', '\u{1}'), ('*', '\u{2}'), ('~', '\u{3}'), ('<', '\u{4}'), (':', '\u{5}')];
/// Deeper elements are ignored, so that no reader's program runs out of stack.
const DEPTH_MAX: usize = 16;

/// What encloses a part of a post.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Element {
    Paragraph,
    Heading,
    Quotation,
    CodeBlock,
    /// With its first number, if it is numbered.
    List(Option<u64>),
    Item,
    Emphasis,
    Strong,
    Strikethrough,
    Code,
    /// With its URL, which is one of HTTP or e-mail.
    Link(String),
}

/// A piece of a post.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Token {
    Open(Element),
    /// Ends the innermost open element.
    Close(Element),
    /// Text that can have mentions, hashtags, links and emoji.
    Words(String),
    /// Text that has none: code, the text of a link, or an escaped sign.
    Verbatim(String),
    LineBreak,
}

/// The tokens of a text.
pub fn tokens(source: &str) -> Vec<Token> {
    let masked = masked(source);
    let mut reader = Reader::default();
    for (event, range) in parse(&masked) {
        reader.read(event, &masked[..range.start]);
    }
    reader.tokens
}

/// Where a text has code, links and escaped signs, in which nothing is a mention.
pub(super) fn verbatim_ranges(source: &str) -> Vec<Range<usize>> {
    let masked = masked(source);
    let verbatim = |(event, range): (Event<'_>, Range<usize>)| {
        let is_escaped = masked[..range.start].ends_with('\\') && masked[range.start..].starts_with('@');
        if matches!(event, Event::Text(_)) && is_escaped {
            return Some(range.start..range.start + 1);
        }
        let is_whole =
            matches!(event, Event::Code(_) | Event::Start(Tag::CodeBlock(_) | Tag::Link { .. } | Tag::Image { .. }));
        is_whole.then_some(range)
    };
    parse(&masked).filter_map(verbatim).collect()
}

fn parse(masked: &str) -> impl Iterator<Item = (Event<'_>, Range<usize>)> {
    Parser::new_ext(masked, Options::ENABLE_STRIKETHROUGH).into_offset_iter()
}

/// The text with stand-ins for the signs that are no markup. Each character keeps its position.
fn masked(source: &str) -> String {
    let mut names = names(source).into_iter().peekable();
    let mask = |(at, sign): (usize, char)| {
        let Some((_, stand_in)) = MASKS.iter().find(|(masked, _)| *masked == sign) else { return sign };
        while names.next_if(|name| name.end <= at).is_some() {}

        let before = &source[..at];
        let after = &source[at + 1..];
        if sign == ':' {
            return if before.ends_with(']') { *stand_in } else { sign };
        }
        let is_text = names.peek().is_some_and(|name| name.contains(&at))
            || (sign == '~' && !before.ends_with('~') && !after.starts_with('~'))
            || (sign == '<' && !after.starts_with("http://") && !after.starts_with("https://"));
        // The parser must see an escaped sign, to remove its backslash.
        if is_text && !before.ends_with('\\') { *stand_in } else { sign }
    };
    source.char_indices().map(mask).collect()
}

/// Where a text has mentions, hashtags, emoji and URLs, ordered by their starts.
fn names(source: &str) -> Vec<Range<usize>> {
    let mut found = remote_mentions(source);
    let mut at = 0;
    for part in Syntax::LongNames.parts(source) {
        let (text, name) = match part {
            Part::Plain(text) => (text, ""),
            Part::Mention(text) | Part::Hashtag(text) => (text, text),
            // In `[a](https://example.org)**b**`, the URL ends before the signs.
            Part::Link(text) => (text, text.split(")*").next().unwrap_or(text).trim_end_matches(['*', '_', '~'])),
        };
        found.push(at..at + name.len());
        at += text.len();
    }

    let is_shortcode = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let colons = Vec::from_iter(source.match_indices(':').map(|(at, _)| at));
    found.extend(colons.windows(2).map(|pair| pair[0] + 1..pair[1]).filter(|name| is_shortcode(&source[name.clone()])));
    found.sort_by_key(|name| name.start);
    found
}

/// Restores the masked signs. An entity can stand for any control character, which no post may have.
fn unmasked(text: &str) -> String {
    let restore = |char: char| match MASKS.iter().find(|(_, stand_in)| *stand_in == char) {
        Some((sign, _)) => *sign,
        None if char.is_control() && char != '\n' => char::REPLACEMENT_CHARACTER,
        None => char,
    };
    text.chars().map(restore).collect()
}

/// An open tag of the parser.
enum Open {
    Element(Element),
    /// A link that leads nowhere, and so is shown with its target.
    Target(String),
    Ignored,
}

#[derive(Default)]
struct Reader {
    tokens: Vec<Token>,
    /// Each with the number of tokens before its content.
    open: Vec<(Open, usize)>,
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the parser's other extensions are off")]
impl Reader {
    /// Takes an event that follows the text `before`.
    fn read(&mut self, event: Event<'_>, before: &str) {
        match event {
            Event::Start(tag) => self.open(&tag),
            Event::End(_) => self.close(),
            Event::Text(text) | Event::Html(text) | Event::InlineHtml(text) => {
                let text = unmasked(&text);
                let is_escaped = before.ends_with('\\') && text.starts_with(['@', '#', ':']);
                let (sign, rest) = text.split_at(usize::from(is_escaped));
                self.push(Token::Verbatim(sign.to_owned()));
                self.push(if self.is_verbatim() { Token::Verbatim } else { Token::Words }(rest.to_owned()));
            }
            Event::Code(code) => {
                self.tokens.extend([
                    Token::Open(Element::Code),
                    Token::Verbatim(unmasked(&code)),
                    Token::Close(Element::Code),
                ]);
            }
            Event::SoftBreak | Event::HardBreak => self.tokens.push(Token::LineBreak),
            Event::Rule => {
                let line = Token::Verbatim("———".to_owned());
                self.tokens.extend([Token::Open(Element::Paragraph), line, Token::Close(Element::Paragraph)]);
            }
            _ => {}
        }
    }

    /// Appends a text to the last token if that is of its kind.
    fn push(&mut self, token: Token) {
        match (self.tokens.last_mut(), token) {
            (_, Token::Words(text) | Token::Verbatim(text)) if text.is_empty() => {}
            (Some(Token::Words(last)), Token::Words(text)) | (Some(Token::Verbatim(last)), Token::Verbatim(text)) => {
                last.push_str(&text);
            }
            (_, token) => self.tokens.push(token),
        }
    }

    fn is_verbatim(&self) -> bool {
        let mut outer = self.open.iter().take(DEPTH_MAX);
        self.open.len() > DEPTH_MAX
            || outer.any(|(open, _)| matches!(open, Open::Element(Element::CodeBlock | Element::Link(_))))
    }

    fn open(&mut self, tag: &Tag<'_>) {
        let open = match tag {
            _ if self.open.len() >= DEPTH_MAX => Open::Ignored,
            Tag::Paragraph | Tag::HtmlBlock => Open::Element(Element::Paragraph),
            Tag::Heading { .. } => Open::Element(Element::Heading),
            Tag::BlockQuote(_) => Open::Element(Element::Quotation),
            Tag::CodeBlock(_) => Open::Element(Element::CodeBlock),
            Tag::List(first) => Open::Element(Element::List(*first)),
            Tag::Item => Open::Element(Element::Item),
            Tag::Emphasis => Open::Element(Element::Emphasis),
            Tag::Strong => Open::Element(Element::Strong),
            Tag::Strikethrough => Open::Element(Element::Strikethrough),
            // No link is inside another, and a bare URL becomes one later.
            _ if self.is_verbatim() => Open::Ignored,
            Tag::Link { link_type: LinkType::Autolink, .. } => Open::Ignored,
            Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. } => link(unmasked(dest_url)),
            _ => Open::Ignored,
        };
        if let Open::Element(element) = &open {
            self.tokens.push(Token::Open(element.clone()));
        }
        self.open.push((open, self.tokens.len()));
    }

    fn close(&mut self) {
        match self.open.pop() {
            Some((Open::Element(Element::Link(url)), start)) => self.close_link(url, start),
            Some((Open::Element(element), _)) => {
                if let (Element::CodeBlock, Some(Token::Verbatim(code))) = (&element, self.tokens.last_mut()) {
                    code.truncate(code.trim_end_matches('\n').len());
                }
                self.tokens.push(Token::Close(element));
            }
            Some((Open::Target(target), _)) => self.push(Token::Verbatim(format!(" ({target})"))),
            Some((Open::Ignored, _)) | None => {}
        }
    }

    /// Ends a link whose text begins at a token. The reader learns where it leads if that text is empty or could mislead.
    fn close_link(&mut self, url: String, start: usize) {
        let text = |token: &Token| if let Token::Verbatim(text) = token { text.clone() } else { String::new() };
        let label = String::from_iter(self.tokens[start..].iter().map(text));
        let host = host_of(&url);
        if label.trim().is_empty() {
            self.push(Token::Verbatim(url.clone()));
        } else if names_another_place(&label, &host) {
            self.push(Token::Verbatim(format!(" [{host}]")));
        }
        self.tokens.push(Token::Close(Element::Link(url)));
    }
}

/// A link, unless its target is relative or could run a script.
fn link(target: String) -> Open {
    match Url::parse(&target) {
        Ok(url) if matches!(url.scheme(), "http" | "https" | "mailto") => Open::Element(Element::Link(url.into())),
        Ok(_) | Err(_) => Open::Target(target),
    }
}

/// The host of a URL in ASCII and without `www.`, or the address of an e-mail link.
fn host_of(url: &str) -> String {
    let Ok(url) = Url::parse(url) else { return String::new() };
    let host = url.host_str().unwrap_or(url.path());
    host.strip_prefix("www.").unwrap_or(host).to_owned()
}

/// Whether the text of a link has a word that looks like an account, or like an address at another host.
fn names_another_place(label: &str, host: &str) -> bool {
    let has_inner_dot =
        |word: &str| word.trim_end_matches(|char: char| !char.is_alphanumeric()).contains(['.', '．', '․', '｡']);
    let is_elsewhere = |word: &str| {
        let address = word.split_once("://").map_or(word, |(_, rest)| rest).trim_end_matches(['.', ',']);
        let named = address.split(['/', '?', '#']).next().unwrap_or_default().to_ascii_lowercase();
        named.strip_prefix("www.").unwrap_or(&named) != host
    };
    let looks_like_address = |word: &str| word.starts_with('@') || word.contains("://") || has_inner_dot(word);
    label.split_whitespace().any(|word| looks_like_address(word) && is_elsewhere(word))
}
