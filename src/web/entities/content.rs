//! Renders users' text as HTML: paragraphs, with links for URLs, mentions and hashtags. The templates escape all of it.

use std::ops::Range;

use maud::{Render, html};

use crate::client::text::{Part, parts};
use crate::id::Hashtag;
use crate::limits;

/// Renders one text.
pub(super) struct Renderer<'a> {
    base: &'a str,
    /// The handle of the account with this name, if there is one.
    resolve: &'a dyn Fn(&str) -> Option<String>,
    /// The mentions and hashtags that may still become links. A post is not indexed under further ones, and each link
    /// would add about a hundred bytes.
    topics: Range<usize>,
}

impl<'a> Renderer<'a> {
    /// A renderer that links the mentions that `resolve` knows.
    pub(super) fn new(base: &'a str, resolve: &'a dyn Fn(&str) -> Option<String>) -> Self {
        Self { base, resolve, topics: 0..limits::POST_TOPICS_MAX }
    }

    /// A renderer that leaves mentions as text.
    pub(super) fn without_mentions(base: &'a str) -> Self {
        Self::new(base, &|_| None)
    }

    /// Renders a text as paragraphs.
    pub(super) fn paragraphs(mut self, text: &str) -> String {
        let text = text.trim();
        // Splitting is slow to set up, and most posts are one line.
        if !text.is_empty() && !text.contains('\n') {
            return html! { p { (self.inline(text)) } }.into_string();
        }
        let paragraphs = text.split("\n\n").filter(|text| !text.trim().is_empty());
        html! { @for text in paragraphs { p { (self.inline(text.trim_matches('\n'))) } } }.into_string()
    }

    /// Renders a text without paragraphs.
    pub(super) fn inline(&mut self, text: &str) -> maud::Markup {
        html! {
            @for part in parts(text) {
                @match part {
                    Part::Plain(text) => (Text(text)),
                    Part::Mention(mention) => (self.mention(mention)),
                    Part::Hashtag(tag) => (self.hashtag(tag)),
                    Part::Link(url) => {
                        a href=(Text(url)) target="_blank" rel="nofollow noopener noreferrer" { (Text(url)) }
                    }
                }
            }
        }
    }

    fn mention(&mut self, mention: &str) -> maud::Markup {
        let Some(name) = self.topics.next().and_then(|_| (self.resolve)(&mention[1..])) else {
            return mention.render();
        };
        html! {
            span class="h-card" { a href={ (self.base) "/@" (name) } class="u-url mention" { "@" span { (name) } } }
        }
    }

    fn hashtag(&mut self, tag: &str) -> maud::Markup {
        if self.topics.next().is_none() {
            return tag.render();
        }
        html! {
            a href={ (self.base) "/tags/" (Hashtag::fold(tag)) } class="mention hashtag" rel="tag" {
                "#" span { (&tag[1..]) }
            }
        }
    }
}

/// Escaped text, with line breaks and apostrophes written as Mastodon writes them.
struct Text<'a>(&'a str);

impl Render for Text<'_> {
    fn render_to(&self, html: &mut String) {
        let mut rest = self.0;
        html.reserve(rest.len());
        while let Some(at) = memchr::memchr2(b'\n', b'\'', rest.as_bytes()) {
            rest[..at].render_to(html);
            html.push_str(if rest[at..].starts_with('\n') { "<br />" } else { "&#39;" });
            rest = &rest[at + 1..];
        }
        rest.render_to(html);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn render(text: &str) -> String {
        Renderer::new("http://g", &|name| (name == "Ann").then(|| "ann".to_owned())).paragraphs(text)
    }

    #[test]
    fn markup_in_a_text_is_escaped() {
        let text = "<b>&\n#Tag @nobody\n\nhttp://x.example/?a=\"b\" it's";
        assert_eq!(
            render(text),
            "<p>&lt;b&gt;&amp;<br /><a href=\"http://g/tags/tag\" class=\"mention hashtag\" rel=\"tag\">#<span>Tag</span></a> \
             @nobody</p><p><a href=\"http://x.example/?a=\" target=\"_blank\" rel=\"nofollow noopener \
             noreferrer\">http://x.example/?a=</a>&quot;b&quot; it&#39;s</p>"
        );
    }

    #[test]
    fn a_known_mention_becomes_a_link() {
        let link = "<a href=\"http://g/@ann\" class=\"u-url mention\">@<span>ann</span></a>";
        assert_eq!(render("@Ann"), format!("<p><span class=\"h-card\">{link}</span></p>"));
        assert_eq!(render(" \n"), "");
    }

    #[test]
    fn only_indexed_hashtags_become_links() {
        assert_eq!(render(&"#a\n\n".repeat(200)).matches("<a ").count(), limits::POST_TOPICS_MAX);
    }
}
