//! Renders the site's documents from Markdown.
//!
//! Only the elements named here are written, and all text is escaped, HTML included. A picture becomes a link, so that
//! reading a document contacts nobody.

use maud::Render;
use pulldown_cmark::{Event, LinkType, Options, Parser, Tag, TextMergeStream};
use url::Url;

use crate::entities::content::Renderer;
use gaggle_client::text::Syntax;

/// The elements of headings, from a document's highest level down. The page that shows it has the `h1`.
const HEADINGS: [&str; 6] = ["h2", "h3", "h4", "h5", "h6", "h6"];

/// The HTML of a document. As in a post, line breaks are kept, and URLs and hashtags become links.
pub(super) fn render(text: &str, base: &str) -> String {
    let events = Vec::from_iter(TextMergeStream::new(Parser::new_ext(text, Options::ENABLE_STRIKETHROUGH)));
    let level = |event: &Event<'_>| {
        if let Event::Start(Tag::Heading { level, .. }) = event { Some(*level as usize) } else { None }
    };
    let top_level = events.iter().filter_map(level).min().unwrap_or(1);
    let mut writer = Writer { base, top_level, html: String::new(), open: Vec::new() };
    events.into_iter().for_each(|event| writer.write(event));
    writer.html
}

struct Writer<'a> {
    base: &'a str,
    /// The level of the document's highest heading.
    top_level: usize,
    html: String,
    /// The element of each open tag, if it has one.
    open: Vec<Option<&'static str>>,
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the parser's other extensions are off")]
impl Writer<'_> {
    fn write(&mut self, event: Event<'_>) {
        match event {
            Event::Start(tag) => {
                let element = self.element(&tag);
                self.html.extend(element.iter().flat_map(|(name, attributes)| ["<", name, attributes.as_str(), ">"]));
                self.open.push(element.map(|(name, _)| name));
            }
            Event::End(_) => self.html.extend(self.open.pop().flatten().into_iter().flat_map(|name| ["</", name, ">"])),
            Event::Text(text) if !self.is_in("a") && !self.is_in("pre") => {
                self.html.push_str(&Renderer::new(self.base, Syntax::Second, &|_| None).inline(&text).into_string());
            }
            Event::Text(text) | Event::Html(text) | Event::InlineHtml(text) => self.html.push_str(&escaped(&text)),
            Event::Code(code) => self.html.extend(["<code>", escaped(&code).as_str(), "</code>"]),
            Event::SoftBreak | Event::HardBreak => self.html.push_str("<br>"),
            Event::Rule => self.html.push_str("<hr>"),
            _ => {}
        }
    }

    fn is_in(&self, element: &'static str) -> bool {
        self.open.contains(&Some(element))
    }

    /// The name and the attributes of a tag's element.
    fn element(&self, tag: &Tag<'_>) -> Option<(&'static str, String)> {
        let name = match tag {
            Tag::Paragraph | Tag::HtmlBlock => "p",
            Tag::Heading { level, .. } => *HEADINGS.get(*level as usize - self.top_level)?,
            Tag::BlockQuote(_) => "blockquote",
            Tag::CodeBlock(_) => "pre",
            Tag::List(None) => "ul",
            Tag::List(Some(1)) => "ol",
            Tag::List(Some(start)) => return Some(("ol", format!(" start=\"{start}\""))),
            Tag::Item => "li",
            Tag::Emphasis => "em",
            Tag::Strong => "strong",
            Tag::Strikethrough => "del",
            Tag::Link { link_type: LinkType::Email, dest_url, .. } => return self.link(&format!("mailto:{dest_url}")),
            Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. } => return self.link(dest_url),
            _ => return None,
        };
        Some((name, String::new()))
    }

    /// The element of a link, unless its scheme could run a script or it is inside another link.
    fn link(&self, target: &str) -> Option<(&'static str, String)> {
        let url = Url::parse(self.base).ok()?.join(target).ok()?;
        let attributes = format!(r#" href="{}" target="_blank" rel="noopener noreferrer""#, escaped(url.as_str()));
        (matches!(url.scheme(), "http" | "https" | "mailto") && !self.is_in("a")).then_some(("a", attributes))
    }
}

fn escaped(text: &str) -> String {
    text.render().into_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The HTML without the attributes that every link has.
    fn html(text: &str) -> String {
        let html = render(text, "https://pond.test").replace("nofollow ", "");
        html.replace(r#" target="_blank" rel="noopener noreferrer""#, "")
    }

    #[test]
    fn markdown_becomes_html() {
        for (text, expected) in [
            ("### A\n#### B", "<h2>A</h2><h3>B</h3>"),
            ("*a* **b**\n~~c~~ `<d>`", "<p><em>a</em> <strong>b</strong><br><del>c</del> <code>&lt;d&gt;</code></p>"),
            ("- a\n\n3. b\n\n---", r#"<ul><li>a</li></ul><ol start="3"><li>b</li></ol><hr>"#),
            ("```\nhttps://a.test\n```", "<pre>https://a.test\n</pre>"),
            ("[us](/about)", r#"<p><a href="https://pond.test/about">us</a></p>"#),
            ("<a@b.test>", r#"<p><a href="mailto:a@b.test">a@b.test</a></p>"#),
            ("https://a.test/b_c", r#"<p><a href="https://a.test/b_c">https://a.test/b_c</a></p>"#),
        ] {
            assert_eq!(html(text), expected);
        }
    }

    #[test]
    fn a_document_runs_and_loads_nothing() {
        for (text, expected) in [
            ("<script>a</script>", "<p>&lt;script&gt;a&lt;/script&gt;</p>"),
            ("a <img src=x>", "<p>a &lt;img src=x&gt;</p>"),
            ("[a](JavaScript:b) [c](java&#9;script:d) [e](data:f)", "<p>a c e</p>"),
            ("![a](https://b.test/c.png)", r#"<p><a href="https://b.test/c.png">a</a></p>"#),
            (r#"[a](mailto:b"c)"#, r#"<p><a href="mailto:b&quot;c">a</a></p>"#),
        ] {
            assert_eq!(html(text), expected);
        }
    }
}
