//! Sanitises remote HTML, and converts between HTML and text.
//!
//! Sanitising takes two passes. The first rewrites the input as a bounded, properly nested fragment, because hostile
//! nesting can cost an HTML parser quadratic time and memory. `ammonia` then parses that as a browser would, and has the
//! last word on what is safe.

mod markdown;
mod normalise;
#[cfg(test)]
mod tests;
mod text;
mod tokens;

use std::sync::LazyLock;

use crate::limits::HTML_BYTES_MAX;
pub(crate) use markdown::from_markdown;
pub use text::{alternate, escape, related, to_text};
pub(crate) use text::{from_text, is_language_tag, line, plain};
pub use tokens::{fragment_tokens, page_tokens};

static CLEANER: LazyLock<ammonia::Builder<'static>> = LazyLock::new(|| {
    let mut cleaner = ammonia::Builder::empty();
    cleaner
        .add_tags(normalise::TAGS)
        .generic_attributes(["lang"].into())
        .tag_attributes([].into())
        .add_tag_attributes("a", ["href", "class"])
        .add_tag_attributes("p", ["class"])
        .add_tag_attributes("span", ["class"])
        .add_tag_attributes("ol", ["start", "reversed"])
        .add_tag_attributes("li", ["value"])
        .url_schemes(["http", "https"].into())
        .url_relative(ammonia::UrlRelative::Deny)
        .link_rel(Some(normalise::LINK_REL))
        .set_tag_attribute_value("a", "target", "_blank");
    cleaner
});

/// Reduces HTML to the tags and classes that apps can show, and to at most [`HTML_BYTES_MAX`] well-formed bytes.
///
/// Headings become bold paragraphs. Links are HTTP or HTTPS, and open in a new tab without a referrer.
pub fn sanitise(html: &str) -> String {
    sanitise_within(html, HTML_BYTES_MAX)
}

/// Like [`sanitise`], with another limit on the size.
pub fn sanitise_within(html: &str, bytes_max: usize) -> String {
    CLEANER.clean(&normalise::normalise(html, bytes_max)).to_string()
}
