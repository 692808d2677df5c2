//! Renders users' text as HTML: paragraphs, with links for URLs, mentions and hashtags. The templates escape all of it.

use std::ops::Range;

use maud::{Render, html};

use gaggle_base::id::{Hashtag, spelling};
use gaggle_base::limits;
use gaggle_client::text::markdown::{Element, Token, tokens};
use gaggle_client::text::{Part, Syntax, Written, remote_mentions};

/// Looks up the account that a mention names.
type Resolve<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Renders one text.
pub(super) struct Renderer<'a> {
    base: &'a str,
    syntax: Syntax,
    /// The handle of the account with this name, if there is one.
    resolve: Resolve<'a>,
    /// The URL of the remote account with this handle, if the text mentions it.
    resolve_remote: Option<Resolve<'a>>,
    /// The mentions and hashtags that may still become links. A post is not indexed under further ones, and each link
    /// would add about a hundred bytes.
    topics: Range<usize>,
    /// The `rel` of its links.
    relation: &'static str,
}

impl<'a> Renderer<'a> {
    /// A renderer that links the mentions that `resolve` knows.
    pub(super) fn new(base: &'a str, syntax: Syntax, resolve: Resolve<'a>) -> Self {
        Self {
            base,
            syntax,
            resolve,
            resolve_remote: None,
            topics: 0..limits::POST_TOPICS_MAX,
            relation: "nofollow noopener noreferrer",
        }
    }

    /// Marks the links as the user's own, as those in a profile field are.
    pub(super) fn for_field(self) -> Self {
        Self { relation: "nofollow noopener noreferrer me", ..self }
    }

    /// Also links the mentions of remote accounts that `resolve` knows.
    pub(super) fn with_remote(self, resolve: Option<Resolve<'a>>) -> Self {
        Self { resolve_remote: resolve, ..self }
    }

    /// Renders the text of a post in its format.
    pub(super) fn post(mut self, written: Written<'_>) -> String {
        let Some(markup) = written.markup else { return self.paragraphs(written.text) };
        let mut html = String::new();
        for token in tokens(markup.source.as_str()) {
            match token {
                Token::Open(element) => html.push_str(&self.start_tag(&element)),
                Token::Close(element) => html.push_str(tags(&element)[1]),
                Token::Words(words) => html.push_str(&self.inline(&words).0),
                Token::Verbatim(text) => Text(&text).render_to(&mut html),
                Token::LineBreak => html.push_str("<br />"),
            }
        }
        html
    }

    fn start_tag(&self, element: &Element) -> String {
        if let Element::Link(url) = element {
            return format!(r#"<a href="{}" target="_blank" rel="{}">"#, Text(url).render().0, self.relation);
        }
        if let Element::List(Some(first @ (0 | 2..))) = element {
            return format!(r#"<ol start="{first}">"#);
        }
        tags(element)[0].to_owned()
    }

    /// Renders a text as paragraphs.
    pub(super) fn paragraphs(mut self, text: &str) -> String {
        let text = text.trim();
        // Splitting is slow to set up, and most posts are one line.
        if !text.is_empty() && !text.contains('\n') {
            return html! { p { (self.inline(text)) } }.into_string();
        }
        // A mark that encloses a link may have begun in an earlier paragraph, so the text is parsed whole.
        let mut paragraphs = vec![Vec::new()];
        for part in self.syntax.parts(text) {
            let Part::Plain(plain) = part else {
                paragraphs.last_mut().into_iter().for_each(|last| last.push(part));
                continue;
            };
            let mut pieces = plain.split("\n\n");
            paragraphs.last_mut().into_iter().for_each(|last| last.extend(pieces.next().map(Part::Plain)));
            paragraphs.extend(pieces.map(|piece| vec![Part::Plain(piece.trim_start_matches('\n'))]));
        }
        paragraphs
            .retain(|parts| !parts.iter().all(|part| matches!(part, Part::Plain(text) if text.trim().is_empty())));
        html! { @for parts in paragraphs { p { (self.parts(parts)) } } }.into_string()
    }

    /// Renders a text without paragraphs.
    pub(super) fn inline(&mut self, text: &str) -> maud::Markup {
        self.parts(self.syntax.parts(text))
    }

    fn parts(&mut self, parts: Vec<Part<'_>>) -> maud::Markup {
        html! {
            @for part in parts {
                @match part {
                    Part::Plain(text) => (self.plain(text)),
                    Part::Mention(mention) => (self.mention(mention)),
                    Part::Hashtag(tag) => (self.hashtag(tag)),
                    Part::Link(url) => {
                        a href=(Text(url)) target="_blank" rel=(self.relation) { (Text(url)) }
                    }
                }
            }
        }
    }

    /// Text without links. The rules for parsing leave `@name@domain` in it.
    fn plain(&self, text: &str) -> maud::Markup {
        let Some(resolve) = self.resolve_remote else { return Text(text).render() };
        let mut html = String::new();
        let mut from = 0;
        for range in remote_mentions(text) {
            let handle = &text[range.start + 1..range.end];
            if let Some((url, (name, _))) = resolve(handle).zip(handle.split_once('@')) {
                Text(&text[from..range.start]).render_to(&mut html);
                mention_link(&url, name).render_to(&mut html);
                from = range.end;
            }
        }
        Text(&text[from..]).render_to(&mut html);
        maud::PreEscaped(html)
    }

    fn mention(&mut self, mention: &str) -> maud::Markup {
        let Some(name) = self.topics.next().and_then(|_| (self.resolve)(&mention[1..])) else {
            return mention.render();
        };
        mention_link(&format!("{}/@{name}", self.base), &name)
    }

    fn hashtag(&mut self, tag: &str) -> maud::Markup {
        if self.topics.next().is_none() {
            return tag.render();
        }
        html! {
            a href={ (self.base) "/tags/" (Hashtag::fold(tag)) } class="mention hashtag" rel="tag" {
                "#" span { (tag.trim_start_matches(spelling::SIGNS)) }
            }
        }
    }
}

/// The start and the end of an element, in tags that Mastodon's sanitiser keeps. It would turn a heading into the same.
fn tags(element: &Element) -> [&'static str; 2] {
    match element {
        Element::Paragraph => ["<p>", "</p>"],
        Element::Heading => ["<p><strong>", "</strong></p>"],
        Element::Quotation => ["<blockquote>", "</blockquote>"],
        Element::CodeBlock => ["<pre><code>", "</code></pre>"],
        Element::List(None) => ["<ul>", "</ul>"],
        Element::List(Some(_)) => ["<ol>", "</ol>"],
        // Some apps drop these tags, and would join the words of two items.
        Element::Item => ["<li>", " </li>"],
        Element::Emphasis => ["<em>", "</em>"],
        Element::Strong => ["<strong>", "</strong>"],
        Element::Strikethrough => ["<del>", "</del>"],
        Element::Code => ["<code>", "</code>"],
        Element::Link(_) => ["<a>", "</a>"],
    }
}

fn mention_link(url: &str, name: &str) -> maud::Markup {
    html! { span class="h-card" { a href=(url) class="u-url mention" { "@" span { (name) } } } }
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
        Renderer::new("http://g", Syntax::Second, &|name| (name == "Ann").then(|| "ann".to_owned())).paragraphs(text)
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
