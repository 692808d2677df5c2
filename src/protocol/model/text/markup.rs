//! A post in Markdown is stored as the text that a reader sees, with a [`Markup`] beside it.
//!
//! So filters, search and bots need no parser. Neither does the merge, whose indexes must not change with the
//! version of a library.

use minicbor::{Decode, Encode};

use super::markdown::{Element, Token, tokens};
use super::part::Part;
use super::syntax::{Syntax, remote_mentions};
use gaggle_base::convert::to_usize;
use gaggle_base::id::PostText;

/// What a post in Markdown has besides its text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Markup {
    /// What its author has written.
    #[n(0)]
    pub source: PostText,
    /// The ranges of the text that can have mentions, hashtags, links and emoji. Each is parsed on its own.
    #[n(1)]
    pub words: Vec<(u32, u32)>,
    /// The URL of each link that has a text, and where that text ends.
    #[n(2)]
    pub links: Vec<(u32, String)>,
}

impl Markup {
    /// The text and the markup of a post. Markdown that shows nothing is taken for plain text.
    pub fn render(source: &PostText) -> (PostText, Option<Box<Self>>) {
        let markup = Self { source: source.clone(), words: Vec::new(), links: Vec::new() };
        let mut writer = TextWriter {
            text: String::new(),
            markup,
            margins: Vec::new(),
            numbers: Vec::new(),
            numbered_end: None,
            breaks: 0,
        };
        tokens(source.as_str()).into_iter().for_each(|token| writer.write(token));

        match PostText::stored(writer.text) {
            Ok(text) if !text.as_str().trim().is_empty() => (text, Some(Box::new(writer.markup))),
            Ok(_) | Err(_) => (source.clone(), None),
        }
    }

    /// An upper bound of its encoded size.
    pub fn content_bytes(&self) -> usize {
        let links: usize = self.links.iter().map(|(_, url)| url.len() + 12).sum();
        self.source.as_str().len() + 12 * self.words.len() + links + 16
    }
}

/// Writes tokens as plain text.
struct TextWriter {
    text: String,
    markup: Markup,
    /// What each open quotation and item puts before its further lines.
    margins: Vec<&'static str>,
    /// The next number of each open list.
    numbers: Vec<Option<u64>>,
    /// Where the last list has ended, if it was numbered.
    numbered_end: Option<usize>,
    /// The line breaks that precede the next text.
    breaks: usize,
}

impl TextWriter {
    fn write(&mut self, token: Token) {
        match token {
            Token::Open(element) => self.open(&element),
            Token::Close(element) => self.close(element),
            Token::LineBreak => self.breaks = self.breaks.max(1),
            Token::Words(words) => {
                self.push("");
                let start = self.position();
                self.text.push_str(&words);
                if words.contains(['@', '#', '＃', ':']) {
                    self.markup.words.push((start, self.position()));
                }
            }
            Token::Verbatim(text) => {
                for (number, line) in text.split('\n').enumerate() {
                    self.breaks = self.breaks.max(usize::from(number > 0));
                    self.push(line);
                }
            }
        }
    }

    fn position(&self) -> u32 {
        u32::try_from(self.text.len()).unwrap_or(u32::MAX)
    }

    /// Appends a text after the line breaks that are due.
    fn push(&mut self, text: &str) {
        let breaks = std::mem::take(&mut self.breaks);
        if breaks > 0 && !self.text.is_empty() {
            self.text.push_str(&"\n".repeat(breaks));
            self.text.extend(self.margins.iter().copied());
        }
        self.text.push_str(text);
    }

    fn open(&mut self, element: &Element) {
        if *element == Element::Quotation {
            self.push("> ");
            self.margins.push("> ");
        } else if let Element::List(first) = element {
            let continues = first.is_some() && self.numbered_end == Some(self.text.len());
            self.breaks = if continues { 1 } else { self.breaks.max(usize::from(!self.numbers.is_empty())) };
            self.numbers.push(*first);
        } else if *element == Element::Item {
            let number = self.numbers.last_mut().and_then(|next| next.replace(next.as_ref()?.saturating_add(1)));
            self.push(&number.map_or("• ".to_owned(), |number| format!("{number}. ")));
            self.margins.push("  ");
        }
    }

    fn close(&mut self, element: Element) {
        match element {
            Element::Paragraph | Element::Heading | Element::CodeBlock => self.breaks = 2,
            Element::Quotation | Element::Item => {
                self.margins.pop();
                self.breaks = self.breaks.max(1);
            }
            Element::List(first) => {
                self.numbered_end = first.map(|_| self.text.len());
                self.numbers.pop();
                self.breaks = if self.numbers.is_empty() { 2 } else { self.breaks };
            }
            Element::Link(url) => self.markup.links.push((self.position(), url)),
            Element::Emphasis | Element::Strong | Element::Strikethrough | Element::Code => {}
        }
    }
}

/// The text of a post, with the rules by which it is parsed.
#[derive(Debug, Clone, Copy)]
pub struct Written<'a> {
    pub text: &'a str,
    pub syntax: Syntax,
    pub markup: Option<&'a Markup>,
}

impl<'a> Written<'a> {
    /// The same text under other rules.
    #[must_use]
    pub fn with_syntax(self, syntax: Syntax) -> Self {
        Self { syntax, ..self }
    }

    /// The pieces of the text that can have mentions, hashtags, links and emoji, each with its start.
    pub fn words(self) -> impl Iterator<Item = (usize, &'a str)> {
        let whole = self.markup.is_none().then_some((0, self.text));
        let piece =
            move |(start, end): &(u32, u32)| Some((to_usize(*start), self.text.get(to_usize(*start)..to_usize(*end))?));
        whole.into_iter().chain(self.markup.into_iter().flat_map(|markup| &markup.words).filter_map(piece))
    }

    /// Divides the text into its parts.
    pub fn parts(self) -> Vec<Part<'a>> {
        if self.markup.is_none() {
            return self.syntax.parts(self.text);
        }
        let plain = |text: Option<&'a str>| text.filter(|text| !text.is_empty()).map(Part::Plain);
        let mut parts = Vec::new();
        let mut end = 0;
        for (start, words) in self.words() {
            parts.extend(plain(self.text.get(end..start)));
            parts.extend(self.syntax.parts(words));
            end = start + words.len();
        }
        parts.extend(plain(self.text.get(end..)));
        parts
    }

    /// The names that it mentions, as written and without `@`.
    pub fn mentions(self) -> impl Iterator<Item = &'a str> {
        self.words().flat_map(move |(_, words)| self.syntax.mentions(words))
    }

    /// Each `@name@domain` that it has.
    pub fn handles(self) -> impl Iterator<Item = &'a str> {
        self.words().flat_map(|(_, words)| remote_mentions(words).into_iter().map(|range| &words[range]))
    }

    /// The web page that it links to first, with or without a text.
    pub fn first_link(self) -> Option<&'a str> {
        let url = |part| if let Part::Link(url) = part { Some(url) } else { None };
        let bare =
            self.words().find_map(|(start, words)| Some((start, self.syntax.parts(words).into_iter().find_map(url)?)));
        let mut links = self.markup.into_iter().flat_map(|markup| &markup.links);
        let named = links.find(|(_, url)| url.starts_with("http")).map(|(end, url)| (to_usize(*end), url.as_str()));
        named.into_iter().chain(bare).min_by_key(|(at, _)| *at).map(|(_, url)| url)
    }

    /// The text with the URL of each link after that link's text, for readers who cannot click.
    pub fn with_urls(self) -> String {
        let mut text = String::with_capacity(self.text.len());
        let mut done = 0;
        for (end, url) in self.markup.into_iter().flat_map(|markup| &markup.links) {
            let Some(before) = self.text.get(done..to_usize(*end)) else { continue };
            text.push_str(before);
            done += before.len();
            if !before.trim_end_matches('/').ends_with(url.trim_start_matches("mailto:").trim_end_matches('/')) {
                text.extend([" <", url, ">"]);
            }
        }
        text + &self.text[done..]
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn with<T>(source: &str, read: impl FnOnce(Written<'_>) -> T) -> T {
        let (text, markup) = Markup::render(&PostText::stored(source.to_owned()).unwrap());
        read(Written { text: text.as_str(), syntax: Syntax::Second, markup: markup.as_deref() })
    }

    #[test]
    fn the_text_is_what_a_reader_sees() {
        for (source, expected) in [
            ("**spoi**ler _and_ ~~not~~ `x`", "spoiler and not x"),
            ("one\ntwo\n\nthree", "one\ntwo\n\nthree"),
            ("# Title\n#tag", "Title\n\n#tag"),
            ("3. a\n4. b\n   - c\n\nend", "3. a\n4. b\n  • c\n\nend"),
            ("> a\n> b\n\nc", "> a\n> b\n\nc"),
            ("```rust\nlet a = *b;\n\n  c\n```\nafter", "let a = *b;\n\n  c\n\nafter"),
            ("<div>\n**a** <b>c</b>", "<div>\na <b>c</b>"),
            (
                "~5 to 10~ @_ann_ :_blob_: https://x.example/_a_/*b*/c",
                "~5 to 10~ @_ann_ :_blob_: https://x.example/_a_/*b*/c",
            ),
            ("**https://x.example** <https://y.example>", "https://x.example https://y.example"),
            (
                "[story](https://x.example/a) ![a pier](https://x.example/p)",
                "story <https://x.example/a> a pier <https://x.example/p>",
            ),
            ("[bank.example](https://x.example/)", "bank.example [x.example] <https://x.example/>"),
            (
                "[https://bank.example@x.example](https://x.example/)",
                "https://bank.example@x.example [x.example] <https://x.example/>",
            ),
            ("[www.x.example/a](https://x.example/b)", "www.x.example/a <https://x.example/b>"),
            ("[run](javascript:alert(1)) [](https://x.example/)", "run (javascript:alert(1)) https://x.example/"),
            ("&#27;[31m", "\u{fffd}[31m"),
            ("[note]: unused", "[note]: unused"),
            ("3. Mai\n17. Mai", "3. Mai\n17. Mai"),
        ] {
            assert_eq!(with(source, |written| written.with_urls()), expected);
        }
    }

    #[test]
    fn code_links_and_escapes_have_no_mentions_or_hashtags() {
        let source = "**@ann** @bob**by** `@cat #a` \\@dan \\#b [@eve #c](https://x.example)\n\n    @fay@far.example\n\n#d @gil@far.example";
        with(source, |written| {
            let is_named = |part: &Part<'_>| !matches!(part, Part::Plain(_));
            let named = Vec::from_iter(written.parts().into_iter().filter(is_named));
            assert_eq!(named, [Part::Mention("@ann"), Part::Mention("@bob"), Part::Hashtag("#d")]);
            assert_eq!(Vec::from_iter(written.handles()), ["@gil@far.example"]);
        });
    }

    #[test]
    fn an_escape_does_not_cut_a_name_and_nothing_turns_code_into_a_mention() {
        with(r"@bob\_lee @cat&#95;s #grey\_heron https://x.example/\~a\_b", |written| {
            let named = Vec::from_iter(written.parts().into_iter().filter(|part| !matches!(part, Part::Plain(_))));
            let link = Part::Link("https://x.example/~a_b");
            assert_eq!(named, [Part::Mention("@bob_lee"), Part::Mention("@cat_s"), Part::Hashtag("#grey_heron"), link]);
        });
        for before in ["<rant>\n", "<!-- ", "</p> ", "a <b title='", "[1]: ", "[1]: https://x.example/ '"] {
            for name in ["`@eve`", r"\@eve"] {
                assert_eq!(with(&format!("{before}{name}'>"), |written| written.mentions().count()), 0, "{before}");
                assert_eq!(with(&format!("{before}{name}'"), |written| written.mentions().count()), 0, "{before}");
            }
        }
    }

    #[test]
    fn the_first_link_may_have_a_text() {
        let first = |source| with(source, |written| written.first_link().map(str::to_owned)).unwrap();
        assert_eq!(first("`https://a.example` [b](https://b.example/) https://c.example"), "https://b.example/");
        assert_eq!(first("https://c.example [b](https://b.example/)"), "https://c.example");
    }

    proptest! {
        #[test]
        fn the_parts_of_any_markdown_are_its_text(source in "([*_~`>#@:<\\\\\\[\\]()! \n-]|a|é|1\\.|https://x\\.y|&#9;){1,60}") {
            with(&source, |written| {
                let text = |part| { let (Part::Plain(text) | Part::Mention(text) | Part::Hashtag(text) | Part::Link(text)) = part; text };
                assert_eq!(String::from_iter(written.parts().into_iter().map(text)), written.text);
            });
        }
    }
}
