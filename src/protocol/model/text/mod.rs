//! Users' text: its mentions, hashtags and links, its length, and which texts are equal. The API, the CLI and the cluster all
//! use this module.
//!
//! Parsing decides which index rows a post has, so the rules are versioned. A post or edit records the current rules only if
//! they read its text differently from those of the first release, or if it exceeds that release's length limit. Every other
//! entry keeps the bytes that older processes understand. `fuzz/src/text.rs` fuzzes the parser.

mod compose;
mod first;
mod fold;
mod format;
mod keyword;
mod language;
mod length;
mod link;
pub mod markdown;
mod marks;
mod markup;
mod part;
mod stored_fold;
mod syntax;
#[cfg(test)]
mod tests;
mod words;

pub use compose::NO_TEXT;
pub use compose::{TextError, TextLimit, compose};
pub use fold::{NON_JOINER, VARIANTS, fold, is_variant, tag_key};
pub use format::Format;
pub use keyword::{FilteredText, Keyword};
pub use language::is_in_language;
pub use length::length;
pub use length::{graphemes, shorten_local_mentions};
pub use markup::{Markup, Written};
use minicbor::{Decode, Decoder, Encode, Encoder, decode, encode};
pub use part::Part;
pub use stored_fold::{stored_fold, trend_name};
pub use syntax::{Syntax, remote_mentions};
pub use words::{has_word, terms};

/// Divides a text into its parts, by the current rules. Every hashtag starts with the ASCII `#`; one with the full-width sign
/// is plain text here.
///
/// For a stored post, prefer `PostView::parts`.
pub fn parts(text: &str) -> Vec<Part<'_>> {
    // Bots slice off the sign as one byte.
    let narrow = |part| match part {
        Part::Hashtag(tag) if !tag.starts_with('#') => Part::Plain(tag),
        Part::Plain(_) | Part::Mention(_) | Part::Hashtag(_) | Part::Link(_) => part,
    };
    Syntax::SecondWithHyphens.parts(text).into_iter().map(narrow).collect()
}

impl<C> Encode<C> for Syntax {
    fn encode<W: encode::Write>(&self, out: &mut Encoder<W>, _: &mut C) -> Result<(), encode::Error<W::Error>> {
        out.u8(*self as u8)?.ok()
    }
}

impl<'b, C> Decode<'b, C> for Syntax {
    fn decode(input: &mut Decoder<'b>, _: &mut C) -> Result<Self, decode::Error> {
        Self::ALL.get(usize::from(input.u8()?)).copied().ok_or_else(|| decode::Error::message("unknown parsing rules"))
    }
}
