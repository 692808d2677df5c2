//! Turns the parser's events into tokens. The signs of emphasis stay in the text.

use std::ops::Range;

use pulldown_cmark::{CodeBlockKind, Event, LinkType, Tag, TagEnd};
use url::Url;

use super::literal;
use super::token::{self, DEPTH_MAX, Element, Token};

/// An open tag of the parser.
enum Open {
    Element(Element),
    /// With its target, its title, and the number of tokens before its text.
    Link(Url, String, usize),
    /// A link that leads nowhere, or is inside another, and so is shown with its target and its title.
    Target(String),
    /// A numbered list, with the number of its first item and that of its next. One of only `1.` is counted.
    Numbered {
        first: u64,
        next: u64,
        is_counted: bool,
    },
    /// The signs that end an emphasis.
    Signs(&'static str),
    Ignored,
}

pub(super) struct Reader<'a> {
    source: &'a str,
    tokens: Vec<Token>,
    open: Vec<Open>,
    /// The number of open blocks, and that of open links and code blocks.
    depth: usize,
    verbatim: usize,
    /// The end of the source that events have covered.
    covered: usize,
}

/// Whether a backslash escapes the sign at which a text event starts.
pub(super) fn is_escaped(source: &str, at: usize) -> bool {
    let backslashes = || source[..at].bytes().rev().take_while(|byte| *byte == b'\\').count();
    source[at..].starts_with(['@', '#', ':', '*', '_', '~']) && backslashes() % 2 == 1
}

/// An entity can stand for any control character, which no post may have.
fn printable(text: &str) -> String {
    literal::restore(text).replace(|char: char| char.is_control() && char != '\n', "\u{fffd}")
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the parser's extensions are off")]
impl<'a> Reader<'a> {
    pub(super) fn new(source: &'a str) -> Self {
        Self { source, tokens: Vec::new(), open: Vec::new(), depth: 0, verbatim: 0, covered: 0 }
    }

    pub(super) fn finish(mut self) -> Vec<Token> {
        self.show_definitions(self.source.len());
        self.tokens
    }

    pub(super) fn read(&mut self, event: Event<'_>, range: Range<usize>) {
        match &event {
            Event::Start(_) => self.show_definitions(range.start),
            Event::End(TagEnd::BlockQuote(_) | TagEnd::Item | TagEnd::List(_)) => self.show_definitions(range.end),
            Event::End(_) => self.covered = self.covered.max(range.end),
            _ => {
                self.show_definitions(range.start);
                self.covered = self.covered.max(range.end);
            }
        }

        let written = &self.source[range.clone()];
        match event {
            Event::Start(tag) => self.open(&tag, written),
            Event::End(_) => self.close(),
            // What an entity stands for is no markup.
            Event::Text(text) if written.starts_with('&') && text.starts_with(['*', '_', '~']) => self.verbatim(&text),
            Event::Text(text) => {
                let is_escaped = self.verbatim == 0 && is_escaped(self.source, range.start);
                let (sign, rest) = text.split_at(usize::from(is_escaped));
                self.verbatim(sign);
                self.words(rest);
            }
            Event::Html(text) | Event::InlineHtml(text) => self.lines(&text),
            Event::Code(code) => self.enclose(Element::Code, &code),
            Event::SoftBreak | Event::HardBreak => self.tokens.push(Token::LineBreak),
            Event::Rule => self.enclose(Element::Paragraph, "———"),
            _ => {}
        }
    }

    /// The parser has no event for the definition of a link, such as `[1]: https://example.org`. It is all that it skips with `]:`.
    fn show_definitions(&mut self, upto: usize) {
        let skipped = self.source.get(self.covered..upto).unwrap_or_default();
        self.covered = self.covered.max(upto);
        if let Some(start) = skipped.find('[').filter(|_| self.verbatim == 0 && skipped.contains("]:")) {
            self.tokens.push(Token::Open(Element::Paragraph));
            self.lines(skipped[start..].trim_end_matches([' ', '\n', '>']));
            self.tokens.push(Token::Close(Element::Paragraph));
        }
    }

    fn words(&mut self, text: &str) {
        let is_code = matches!(self.open.last(), Some(Open::Element(Element::CodeBlock)));
        let kind = if is_code { Token::Verbatim } else { Token::Words };
        token::push(&mut self.tokens, kind(printable(text)));
    }

    fn verbatim(&mut self, text: &str) {
        token::push(&mut self.tokens, Token::Verbatim(printable(text)));
    }

    /// Adds text that the parser has not read. An `@` there may be in code, so it mentions nobody.
    fn lines(&mut self, text: &str) {
        for (number, line) in text.split('\n').enumerate() {
            self.tokens.extend((number > 0).then_some(Token::LineBreak));
            if line.contains('@') { self.verbatim(line) } else { self.words(line) }
        }
    }

    fn enclose(&mut self, element: Element, text: &str) {
        self.tokens.extend([Token::Open(element.clone()), Token::Verbatim(printable(text)), Token::Close(element)]);
    }

    fn open(&mut self, tag: &Tag<'_>, written: &str) {
        let open = match tag {
            Tag::Emphasis | Tag::Strong => {
                let signs = if written.starts_with('*') { "**" } else { "__" };
                let signs = if *tag == Tag::Strong { signs } else { &signs[..1] };
                self.words(signs);
                Open::Signs(signs)
            }
            Tag::Link { link_type: LinkType::Email, dest_url, .. } => self.open_link(&format!("mailto:{dest_url}"), ""),
            Tag::Link { link_type: LinkType::Inline, dest_url, title, .. }
            | Tag::Image { link_type: LinkType::Inline, dest_url, title, .. } => self.open_link(dest_url, title),
            // Its text is its target already.
            Tag::Link { link_type: LinkType::Autolink, dest_url, .. } => {
                let link = self.open_link(dest_url, "");
                if matches!(link, Open::Target(_)) { Open::Ignored } else { link }
            }
            Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. } => self.open_link(dest_url, ""),
            Tag::CodeBlock(kind) => self.open_code(kind),
            Tag::Paragraph | Tag::HtmlBlock => self.open_block(Element::Paragraph),
            Tag::Heading { .. } => self.open_block(Element::Heading),
            Tag::Item => self.open_item(written),
            _ if self.depth >= DEPTH_MAX => Open::Ignored,
            Tag::BlockQuote(_) => self.open_block(Element::Quotation),
            Tag::List(None) => self.open_block(Element::List(None)),
            Tag::List(Some(first)) => {
                self.open_block(Element::List(Some(*first)));
                Open::Numbered { first: *first, next: *first, is_counted: has_only_ones(written) }
            }
            _ => Open::Ignored,
        };
        self.open.push(open);
    }

    fn open_block(&mut self, element: Element) -> Open {
        self.depth += 1;
        self.tokens.push(Token::Open(element.clone()));
        Open::Element(element)
    }

    /// One word after a fence names a language. More than that is shown.
    fn open_code(&mut self, kind: &CodeBlockKind<'_>) -> Open {
        let open = self.open_block(Element::CodeBlock);
        self.verbatim += 1;
        if let CodeBlockKind::Fenced(info) = kind
            && info.contains(char::is_whitespace)
        {
            self.verbatim(&format!("{info}\n"));
        }
        open
    }

    /// An item keeps its number, and so begins another list if that is not the next.
    fn open_item(&mut self, written: &str) -> Open {
        let marker = written.split_whitespace().next().unwrap_or_default();
        let number = marker.trim_end_matches(['.', ')']).parse::<u64>().ok();
        match (self.open.last_mut(), number) {
            (Some(Open::Numbered { first, next, is_counted }), Some(number)) => {
                if number != *next && !*is_counted {
                    self.tokens
                        .extend([Token::Close(Element::List(Some(*first))), Token::Open(Element::List(Some(number)))]);
                    *first = number;
                    *next = number;
                }
                *next += 1;
            }
            (Some(Open::Ignored), _) => {
                self.tokens.push(Token::LineBreak);
                self.verbatim(&format!("{marker} "));
                return Open::Ignored;
            }
            (_, _) => {}
        }
        self.open_block(Element::Item)
    }

    /// Begins a link, unless its target is relative or could run a script.
    fn open_link(&mut self, target: &str, title: &str) -> Open {
        let is_safe = |url: &Url| matches!(url.scheme(), "http" | "https" | "mailto");
        let target = &literal::restore(target);
        let Some(url) = Url::parse(target).ok().filter(|url| is_safe(url) && self.verbatim == 0) else {
            return Open::Target(format!("{target} {title}").trim().to_owned());
        };
        self.verbatim += 1;
        self.tokens.push(Token::Open(Element::Link(url.to_string())));
        Open::Link(url, title.to_owned(), self.tokens.len())
    }

    fn close(&mut self) {
        let element = match self.open.pop() {
            Some(Open::Element(element)) => element,
            Some(Open::Numbered { first, .. }) => Element::List(Some(first)),
            Some(Open::Link(url, title, start)) => {
                self.close_link(&url, start);
                return self.aside(&title);
            }
            Some(Open::Target(target)) => return self.aside(&target),
            Some(Open::Signs(signs)) => return self.words(signs),
            Some(Open::Ignored) | None => return,
        };

        self.depth -= 1;
        self.verbatim -= usize::from(element == Element::CodeBlock);
        if let (Element::CodeBlock, Some(Token::Verbatim(code))) = (&element, self.tokens.last_mut()) {
            code.truncate(code.trim_end_matches('\n').len());
        }
        self.tokens.pop_if(|last| *last == Token::LineBreak);
        self.tokens.push(Token::Close(element));
    }

    fn aside(&mut self, text: &str) {
        if !text.is_empty() {
            self.verbatim(&format!(" ({text})"));
        }
    }

    /// Ends a link whose text begins at a token. The reader learns where it leads if that text is empty or could mislead.
    fn close_link(&mut self, url: &Url, start: usize) {
        let text = |token: &Token| {
            if let Token::Words(text) | Token::Verbatim(text) = token { text.clone() } else { String::new() }
        };
        let label = String::from_iter(self.tokens[start..].iter().map(text)).replace(['*', '~'], "");
        let host = host_of(url);
        if label.trim().is_empty() {
            self.verbatim(url.as_str());
        } else if names_another_place(&label, host) {
            self.verbatim(&format!(" [{host}]"));
        }
        self.verbatim -= 1;
        self.tokens.push(Token::Close(Element::Link(url.to_string())));
    }
}

/// Whether every item in the source of a numbered list has the number 1.
fn has_only_ones(list: &str) -> bool {
    let number = |line: &str| {
        let marker = line.trim_start_matches([' ', '>']).split_whitespace().next()?;
        marker.strip_suffix(['.', ')'])?.parse::<u64>().ok()
    };
    list.lines().filter_map(number).all(|number| number == 1)
}

/// The host of a URL in ASCII and without `www.`, or the address of an e-mail link.
fn host_of(url: &Url) -> &str {
    let host = url.host_str().unwrap_or(url.path());
    host.strip_prefix("www.").unwrap_or(host)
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
    label
        .split_whitespace()
        .map(|word| word.trim_matches('_'))
        .any(|word| looks_like_address(word) && is_elsewhere(word))
}
