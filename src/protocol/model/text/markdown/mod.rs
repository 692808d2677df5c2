//! Reads the Markdown of a post as a flat list of tokens, from which both its plain text and its HTML are written.
//!
//! A CommonMark parser finds the blocks, code and links. Every word and number of the source is in the result, except the
//! language of a code block. These steps differ from CommonMark where people who write posts would be surprised:
//!
//! | module | job |
//! |---|---|
//! | `literal` | takes HTML, and a line such as `[Ann]: hello`, for ordinary text |
//! | `sections` | ends a quotation with its last `>`, and takes a line such as `~~~ news ~~~` for text |
//! | `reader` | keeps line breaks, numbers, titles and footnotes, and makes a picture a link |
//! | `emphasis` | pairs `*`, `_` and `~~`, other than in names, addresses and the middle of words |

mod emphasis;
mod literal;
mod reader;
mod sections;
#[cfg(test)]
mod tests;
mod token;

use std::ops::Range;

use pulldown_cmark::{Event, Tag};

use reader::Reader;
pub use token::{Element, Token};

/// The tokens of a text.
pub fn tokens(source: &str) -> Vec<Token> {
    let source = &literal::protect(source);
    let mut reader = Reader::new(source);
    for (event, range) in sections::events(source) {
        reader.read(event, range);
    }
    emphasis::pair(reader.finish())
}

/// Where a text has code, links and escaped signs, in which nothing is a mention.
pub(super) fn verbatim_ranges(source: &str) -> Vec<Range<usize>> {
    let source = &literal::protect(source);
    let verbatim = |(event, range): (Event<'_>, Range<usize>)| {
        if matches!(event, Event::Text(_)) && reader::is_escaped(source, range.start) {
            return Some(range.start..range.start + 1);
        }
        let is_whole =
            matches!(event, Event::Code(_) | Event::Start(Tag::CodeBlock(_) | Tag::Link { .. } | Tag::Image { .. }));
        is_whole.then_some(range)
    };
    sections::events(source).into_iter().filter_map(verbatim).collect()
}
