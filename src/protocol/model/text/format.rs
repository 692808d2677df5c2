//! The formats in which a post can be written, and where each of them has mentions.

use std::ops::Range;

use super::length::shorten_local_mentions;
use super::markdown::verbatim_ranges;
use super::markup::Markup;
use super::syntax::remote_mentions;
use gaggle_base::id::PostText;

/// How the text of a post is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Format {
    #[default]
    Plain,
    Markdown,
}

impl Format {
    pub const ALL: [Self; 2] = [Self::Plain, Self::Markdown];

    /// The format of a request or a preference with this flag.
    pub fn of(is_markdown: Option<bool>) -> Self {
        if is_markdown == Some(true) { Self::Markdown } else { Self::Plain }
    }

    /// The format with this media type, which may have parameters.
    pub fn named(media_type: &str) -> Option<Self> {
        let essence = media_type.split(';').next().unwrap_or_default().trim();
        Self::ALL.into_iter().find(|format| format.media_type().eq_ignore_ascii_case(essence))
    }

    pub fn media_type(self) -> &'static str {
        match self {
            Self::Plain => "text/plain",
            Self::Markdown => "text/markdown",
        }
    }

    /// The text that readers see, and its markup.
    pub fn render(self, source: &PostText) -> (PostText, Option<Box<Markup>>) {
        match self {
            Self::Plain => (source.clone(), None),
            Self::Markdown => Markup::render(source),
        }
    }

    /// Where a source has `@name@domain`, other than in code.
    pub fn remote_mentions(self, source: &str) -> Vec<Range<usize>> {
        let of_piece = |piece: Range<usize>| {
            let start = piece.start;
            remote_mentions(&source[piece]).into_iter().map(move |found| start + found.start..start + found.end)
        };
        self.prose(source).into_iter().flat_map(of_piece).collect()
    }

    /// Rewrites mentions of local accounts from `@ann@social.example` to `@ann`, other than in code.
    pub fn shorten_local_mentions(self, source: &str, is_local: impl Fn(&str) -> bool) -> String {
        let mut short = String::with_capacity(source.len());
        let mut end = 0;
        for piece in self.prose(source) {
            short.push_str(&source[end..piece.start]);
            end = piece.end;
            short.push_str(&shorten_local_mentions(&source[piece], &is_local));
        }
        short
    }

    /// The pieces of a source that can have mentions. The last one ends with the source.
    fn prose(self, source: &str) -> Vec<Range<usize>> {
        let verbatim =
            if self == Self::Markdown && source.contains('@') { verbatim_ranges(source) } else { Vec::new() };
        let mut pieces = Vec::new();
        let mut start = 0;
        for range in verbatim {
            pieces.extend((range.start >= start).then_some(start..range.start));
            start = start.max(range.end);
        }
        pieces.push(start..source.len());
        pieces
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handle_in_code_stays_as_it_is() {
        let source = "**@ann@here.example** `@bob@here.example` [`x` @cat@here.example](https://x.example) \\é";
        let short = Format::Markdown.shorten_local_mentions(source, |_| true);
        assert_eq!(short, source.replacen("@ann@here.example", "@ann", 1));
        assert_eq!(
            Vec::from_iter(Format::Markdown.remote_mentions(source).into_iter().map(|at| &source[at])),
            ["@ann@here.example"]
        );
        assert_eq!(Format::Plain.remote_mentions(source).len(), 3);
    }
}
